//! The LSM tree diagram: the memtable above the levels of files.
//!
//! The horizontal axis is the key space, so each file is a box that spans its key range. A level
//! has one row for each sorted run, which is a sequence of files that do not overlap. Boxes that
//! lie above one another are therefore files that a read of one key may all have to search.
//!
//! The figure grows downward: each step draws at `figure.height` and then increases it.

use shardlab_lab_storage::inspect::{
    KeyRange, LevelBytes, LsmLevelView, LsmView, PartOfTotal, TableView,
};
use shardlab_layout::figure::{Figure, centered, text_width};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;

use super::labels::{bytes, fraction};
use super::{Gauge, draw_gauges};

/// Pairs of CSS class and label.
pub const LEGEND: &[(&str, &str)] =
    &[("good", "in memory"), ("moved", "sorted file (SSTable)"), ("waiting", "being compacted")];

/// Levels are drawn before they exist, so that a young tree shows where its data will go.
const MIN_LEVELS: usize = 3;
/// Fixed, so that the levels stay in place while runs come and go.
const LEVEL_HEIGHT: f64 = 56.0;
const HEADING_HEIGHT: f64 = 24.0;
const MEMTABLE_WIDTH: f64 = 230.0;
/// Includes a margin of 2 pixels above and below the box.
const MEMTABLE_ROW_HEIGHT: f64 = 38.0;
const MEMTABLE_BAR_HEIGHT: f64 = 5.0;
/// The horizontal gap between the boxes of adjacent files.
const FILE_GAP: f64 = 3.0;
/// The part of its row's height that a file's box fills.
const FILE_HEIGHT_FRACTION: f64 = 0.8;
const MIN_LABELLED_HEIGHT: f64 = 12.0;

#[must_use]
pub fn diagram(lsm: &LsmView, wal_bytes: u64, width: f64) -> Figure {
    let description =
        format!("An LSM tree with {}", unit::quantity(lsm.levels.len() as u64, "levels"));
    let mut figure = Figure { description, ..Figure::default() };
    let PartOfTotal { part: memtable_bytes, total: memtable_capacity } = lsm.memtable;
    draw_memtable(&mut figure, memtable_bytes, memtable_capacity, width);

    let tables = lsm.levels.iter().flat_map(|level| level.runs.iter().flatten());
    let last_keys = tables.map(|table| table.key_range.last);
    let max_key = last_keys.max().unwrap_or(0);
    for number in 0..lsm.levels.len().max(MIN_LEVELS) {
        let level = lsm.levels.get(number);
        // The heading names the task that feeds this level, highlighted while that task runs.
        let (class, inflow) = match (number, lsm.compaction) {
            (0, _) if lsm.flush.is_some() => ("strong waiting", "↓ flushing"),
            (0, _) => ("small", "↓ flush"),
            (_, Some(compaction)) if compaction.source_level + 1 == number => {
                ("strong waiting", "↓ compacting")
            }
            _ => ("small", "↓ compact"),
        };
        let y = figure.height + HEADING_HEIGHT / 2.0 + 1.0;
        figure.text("start strong", 0.0, y, format!("Level {number}"));
        figure.text(class, width / 2.0, y, inflow);
        figure.text("end small", width, y, level.map_or_else(|| "empty".to_owned(), size_label));
        figure.height += HEADING_HEIGHT;
        draw_level(&mut figure, level, max_key, width);
    }
    if max_key > 0 {
        figure.text("start small", 0.0, figure.height + 11.0, "key 0");
        figure.text("end small", width, figure.height + 11.0, format!("key {max_key}"));
    }
    figure.height += HEADING_HEIGHT;

    let cached_bytes = lsm.cache.part;
    let gauges = [
        // The WAL has no fixed capacity; its gauge is scaled to two memtables.
        Gauge {
            label: format!("WAL {}", bytes(wal_bytes)),
            value: Some(PartOfTotal { part: wal_bytes, total: memtable_capacity * 2 }),
        },
        Gauge { label: format!("cache {}", bytes(cached_bytes)), value: Some(lsm.cache) },
        Gauge {
            label: "compaction".to_owned(),
            value: lsm.compaction.map(|compaction| compaction.progress),
        },
    ];
    draw_gauges(&mut figure, width, gauges);
    figure
}

/// Draws the memtable as a box with a fill bar along its bottom edge.
fn draw_memtable(figure: &mut Figure, used: u64, capacity: u64, width: f64) {
    let (x, y) = (width / 2.0, MEMTABLE_ROW_HEIGHT / 2.0);
    let bounds = centered(x, y, MEMTABLE_WIDTH, MEMTABLE_ROW_HEIGHT - 4.0);
    figure.rect("box good", bounds, 3.0);
    let fill_bar = Rect {
        x: bounds.x,
        y: bounds.y + bounds.height - MEMTABLE_BAR_HEIGHT,
        width: bounds.width * fraction(used, capacity),
        height: MEMTABLE_BAR_HEIGHT,
    };
    figure.rect("solid good", fill_bar, 0.0);
    figure.text("ink", x, y - 2.0, format!("memtable: {} of {}", bytes(used), bytes(capacity)));
    figure.height = MEMTABLE_ROW_HEIGHT;
}

/// A level's size, with its target size if it has one and otherwise with its number of runs.
fn size_label(level: &LsmLevelView) -> String {
    let LevelBytes { size, target_size } = level.bytes;
    match (target_size, level.runs.len()) {
        (Some(target_size), _) => format!("{} / {}", bytes(size), bytes(target_size)),
        (None, 1) => format!("{}, 1 run", bytes(size)),
        (None, runs) => format!("{}, {runs} runs", bytes(size)),
    }
}

/// One row per sorted run, newest on top.
fn draw_level(figure: &mut Figure, level: Option<&LsmLevelView>, max_key: u64, width: f64) {
    let top = figure.height;
    figure.rect("trough", Rect { x: 0.0, y: top, width, height: LEVEL_HEIGHT }, 3.0);
    figure.height += LEVEL_HEIGHT;
    let Some(level) = level else { return };
    let pitch = LEVEL_HEIGHT / level.runs.len().max(1) as f64;
    for (index, run) in level.runs.iter().enumerate() {
        for &TableView { key_range: KeyRange { first, last }, is_compacting } in run {
            let [left, right] = [first, last].map(|key| fraction(key, max_key) * width);
            let y = top + (index as f64 + 0.5) * pitch;
            let file_width = (right - left - FILE_GAP).max(1.0);
            let bounds =
                centered(left.midpoint(right), y, file_width, pitch * FILE_HEIGHT_FRACTION);
            let class = if is_compacting { "box waiting dashed" } else { "box moved" };
            figure.rect(class, bounds, 2.0);
            let label = format!("{first}–{last}");
            if bounds.height >= MIN_LABELLED_HEIGHT && text_width(&label) + 4.0 < bounds.width {
                figure.text("small", bounds.center().x, y, label);
            }
        }
    }
}
