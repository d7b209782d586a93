//! A directory that cannot be drawn as boxes, as a table of its entries.
//!
//! Boxes stand inside a single owner and need room, so this table replaces them if tenants have
//! replicas or are many.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use shardlab_placement_view::Partition;

use super::{Mark, Scene, Subject};
use crate::figure::centered;
use crate::point::Rect;
use crate::unit;

/// Small enough for a dozen entries to fit above the cards of a narrow scene.
const MIN_ROW_PITCH: f64 = 19.0;
const MAX_ROW_PITCH: f64 = 42.0;
/// A table that cannot show everything has only this many rows, as examples.
const EXAMPLE_ROWS: usize = 8;

/// A centered table of three columns. Row 0 holds the headings.
struct Table {
    frame: Rect,
    widths: [f64; 3],
    /// The distance from one row to the next.
    pitch: f64,
    /// The number of entries that have a row.
    shown: usize,
}

impl Table {
    /// If not all `entries` fit, the table shows a few and reserves a last row to mention the rest.
    fn new(area: Rect, widths: [f64; 3], entries: usize) -> Self {
        let capacity = ((area.height / MIN_ROW_PITCH) as usize).saturating_sub(1);
        let shown = if entries <= capacity {
            entries
        } else {
            EXAMPLE_ROWS.min(capacity.saturating_sub(1))
        };
        let rows = (1 + shown + usize::from(shown < entries)) as f64;
        let pitch = (area.height / rows).min(MAX_ROW_PITCH);
        let frame = centered(area.center().x, area.center().y, widths.iter().sum(), pitch * rows);
        Self { frame, widths, pitch, shown }
    }

    fn cell(&self, row: usize, column: usize) -> Rect {
        Rect {
            x: self.frame.x + self.widths[..column].iter().sum::<f64>(),
            y: self.frame.y + self.pitch * row as f64,
            width: self.widths[column],
            height: self.pitch * 0.88,
        }
    }

    fn draw_headings(&self, scene: &mut Scene, subject: Subject<'_>, headings: [&str; 3]) {
        for (column, heading) in headings.into_iter().enumerate() {
            scene.label(format!("heading {column}"), self.cell(0, column), heading);
        }
        let outline = Mark::new("table", "label", self.frame, "");
        scene.marks.push(Mark { is_highlighted: subject.is_highlighted("table"), ..outline });
    }
}

/// One row for each tenant, with its size and owner. If rows are scarce, the largest come first.
/// The sizes of a sampled map are estimated shares.
pub(super) fn draw_directory(
    scene: &mut Scene,
    subject: Subject<'_>,
    tenants: &[Partition],
    area: Rect,
) {
    let map = subject.map;
    let mut sizes: BTreeMap<&str, u64> = BTreeMap::new();
    for key in &map.keys {
        *sizes.entry(key.tenant()).or_default() += 1;
    }
    let size_of = |tenant: &Partition| sizes.get(tenant.label.as_str()).copied().unwrap_or(0);
    let table = Table::new(area, [130.0, 150.0, 90.0], tenants.len());
    table.draw_headings(scene, subject, ["entry", "size", "node"]);
    let mut entries = Vec::from_iter(tenants.iter().enumerate());
    if entries.len() > table.shown {
        entries.sort_by_key(|(_, tenant)| Reverse(size_of(tenant)));
        scene.label("table rest", table.cell(table.shown + 1, 1), "+ smaller entries");
    }
    for ((index, tenant), row) in entries.into_iter().zip(1..=table.shown) {
        let mut owner =
            subject.partition_box(index, tenant.owner, &tenant.label, table.cell(row, 2));
        owner.is_highlighted |= subject.is_highlighted(&format!("row {}", tenant.label))
            || map
                .keys
                .iter()
                .any(|key| key.tenant() == tenant.label && subject.is_key_highlighted(key));
        let size = if map.is_sampled() {
            format!("about {:.0}%", 100.0 * size_of(tenant) as f64 / map.keys.len() as f64)
        } else {
            unit::quantity(size_of(tenant), "keys")
        };
        scene.label(format!("{} size", owner.id), table.cell(row, 1), &size);
        let name =
            Mark::new(format!("{} name", owner.id), "chip", table.cell(row, 0), &tenant.label);
        scene.marks.push(Mark {
            hue: map.node_index(tenant.owner),
            is_highlighted: owner.is_highlighted,
            ..name
        });
        scene.marks.push(owner);
    }
}
