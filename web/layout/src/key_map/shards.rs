//! Logical shards that cannot be drawn as boxes, as a grid of squares.
//!
//! Thousands of boxes would be slow and unreadable. The squares of one color form a single path,
//! whose area still shows the owner's share.

use crate::palette::HUES;
use std::collections::BTreeMap;

use shardlab_base::NodeId;

use super::{Scene, Scheme, Subject};
use crate::point::{Point, Rect};

/// If the squares would be more or smaller than this, one stands for several shards.
const MAX_CELLS: usize = 2_048;
const MIN_CELL_AREA: f64 = 64.0;
const MIN_WIDTH_FOR_LEGEND: f64 = 260.0;

/// Each square has its owner's color. `owners` is indexed by shard.
pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, owners: &[NodeId], area: Rect) {
    let has_legend =
        area.width >= MIN_WIDTH_FOR_LEGEND && matches!(subject.map.scheme, Scheme::Shards(_));
    let height = (area.height - if has_legend { 24.0 } else { 0.0 }).max(1.0);
    let capacity = ((area.width * height / MIN_CELL_AREA) as usize).clamp(1, MAX_CELLS);
    let stride = owners.len().div_ceil(capacity).max(1);
    let count = owners.len().div_ceil(stride);
    // Square cells fill the area best if columns / rows equals width / height.
    let columns = (count as f64 * area.width / height).sqrt().ceil().max(1.0) as usize;
    let pitch = (area.width / columns as f64).min(height / count.div_ceil(columns) as f64);
    let (left, side) = (area.center().x - pitch * columns as f64 / 2.0, pitch * 0.84);
    let mut paths: BTreeMap<usize, String> = BTreeMap::new();
    for (cell, owner) in owners.iter().step_by(stride).enumerate() {
        let Some(index) = subject.map.node_index(*owner) else { continue };
        let Point { x, y } = Point::new(
            left + pitch * (cell % columns) as f64,
            area.y + pitch * (cell / columns) as f64,
        );
        let square = format!("M{x:.1} {y:.1}h{side:.1}v{side:.1}H{x:.1}z");
        paths.entry(index % HUES).or_default().push_str(&square);
    }
    for (hue, data) in paths {
        scene.stroke(&hue.to_string(), "area", Some(hue), data);
    }
    if !has_legend {
        return;
    }
    let legend =
        format!("Each square stands for {}.", crate::unit::quantity(stride as u64, "shards"));
    scene.label("legend", Rect { y: area.y + height + 4.0, height: 20.0, ..area }, &legend);
}
