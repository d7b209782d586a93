//! Which node stores which key, for lessons in which it does not matter how a key finds its node.
//!
//! Nodes are columns, and a key has the same row in every column. Sharding therefore looks like a
//! staircase, replication fills whole rows, and a key survives as long as its row has a chip.

use super::{CHIP_HEIGHT, Mark, Scene, Subject, cards};
use crate::figure::centered;
use crate::picture::shape::inset;
use crate::point::Rect;
use crate::unit;

const MAX_COLUMN_WIDTH: f64 = 270.0;
/// A narrower chip has no room for a note such as `from n2`.
const MIN_WIDTH_FOR_NOTE: f64 = 120.0;

/// Draws the columns, or ordinary cards if the keys are too many for a row each.
pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, area: Rect) {
    let map = subject.map;
    if !map.has_named_keys() || map.keys.len() as f64 * CHIP_HEIGHT > area.height {
        cards::draw(scene, subject, &cards::as_rows(map, area));
        return;
    }
    let width = area.width.min(map.nodes.len() as f64 * MAX_COLUMN_WIDTH);
    let table = centered(area.center().x, area.center().y, width, area.height);
    let columns = cards::as_tall_columns(map, table);
    for (index, column) in columns.iter().enumerate() {
        let copies = map.nodes[index].copies;
        let amounts = [unit::quantity(copies, "keys"), copies.to_string()];
        let card = inset(*column, column.width * 0.02, 0.0);
        let contents = cards::draw_column(scene, subject, index, card, &amounts);
        for (key, row) in map.keys.iter().zip(cards::grid(contents, map.keys.len(), 1)) {
            let slot_id = format!("node {index:02} slot {}", key.name);
            scene.marks.push(Mark::new(slot_id, "slot", row, ""));
            let Some(chip) = cards::chip(subject, index, key) else { continue };
            let has_room = row.width >= MIN_WIDTH_FOR_NOTE;
            let note = if has_room { chip.short_note.clone() } else { String::new() };
            scene.marks.push(Mark { note, ..chip.placed(row, &columns) });
        }
    }
    cards::count_hidden(scene, map, columns.len());
}
