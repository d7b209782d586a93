//! The LSM tree diagram: the memtable above levels of files, each spanning its key range.

use shardlab_lab_storage::inspect::{LsmLevelView, LsmView, TableView};
use shardlab_layout::figure::{Figure, centered, text_width};
use shardlab_layout::point::Rect;

use super::gauges;
use super::labels::{bytes, fraction};

/// Pairs of CSS class and label.
pub const LEGEND: &[(&str, &str)] =
    &[("good", "in memory"), ("moved", "sorted file (SSTable)"), ("waiting", "being compacted")];

/// Fixed, so that the levels stay in place while runs come and go.
const LEVEL_HEIGHT: f64 = 48.0;
const HEADING_HEIGHT: f64 = 24.0;

#[must_use]
pub fn diagram(lsm: &LsmView, wal_bytes: u64, width: f64) -> Figure {
    let description = format!("An LSM tree with {} levels", lsm.levels.len());
    let mut figure = Figure { description, ..Figure::default() };
    draw_memtable(&mut figure, lsm.memtable, width);
    let tables = lsm.levels.iter().flat_map(|level| level.runs.iter().flatten());
    let max_key = tables.map(|table| table.key_range.1).max().unwrap_or(0);
    for (number, level) in lsm.levels.iter().enumerate() {
        let (class, inflow) = match (number, lsm.compaction) {
            (0, _) if lsm.flush.is_some() => ("strong waiting", "↓ flushing"),
            (0, _) => ("small", "↓ flush"),
            (_, Some((source, _))) if source + 1 == number => ("strong waiting", "↓ compacting"),
            _ => ("small", "↓ compact"),
        };
        let y = figure.height + HEADING_HEIGHT / 2.0 + 1.0;
        figure.text("start strong", 0.0, y, format!("Level {number}"));
        figure.text(class, width / 2.0, y, inflow);
        figure.text("end small", width, y, size_label(level));
        figure.height += HEADING_HEIGHT;
        draw_level(&mut figure, level, max_key, width);
    }
    if max_key > 0 {
        figure.text("start small", 0.0, figure.height + 11.0, "key 0");
        figure.text("end small", width, figure.height + 11.0, format!("key {max_key}"));
    }
    figure.height += HEADING_HEIGHT;
    // The WAL has no fixed capacity; its gauge is scaled to two memtables.
    gauges(
        &mut figure,
        width,
        [
            (format!("WAL {}", bytes(wal_bytes)), Some((wal_bytes, lsm.memtable.1 * 2))),
            (format!("cache {}", bytes(lsm.cache.0)), Some(lsm.cache)),
            ("compaction".to_owned(), lsm.compaction.map(|(_, progress)| progress)),
        ],
    );
    figure
}

fn draw_memtable(figure: &mut Figure, (used, capacity): (u64, u64), width: f64) {
    let bounds = centered(width / 2.0, 19.0, 230.0, 34.0);
    figure.rect("box good", bounds, 3.0);
    figure.rect(
        "solid good",
        Rect { y: 31.0, height: 5.0, width: bounds.width * fraction(used, capacity), ..bounds },
        0.0,
    );
    figure.text(
        "ink",
        width / 2.0,
        17.0,
        format!("memtable: {} of {}", bytes(used), bytes(capacity)),
    );
    figure.height = 38.0;
}

fn size_label(level: &LsmLevelView) -> String {
    match (level.bytes, level.runs.len()) {
        ((size, Some(limit)), _) => format!("{} / {}", bytes(size), bytes(limit)),
        ((size, None), 1) => format!("{}, 1 run", bytes(size)),
        ((size, None), runs) => format!("{}, {runs} runs", bytes(size)),
    }
}

/// One row per sorted run, newest on top.
fn draw_level(figure: &mut Figure, level: &LsmLevelView, max_key: u64, width: f64) {
    let top = figure.height;
    figure.rect("trough", Rect { x: 0.0, y: top, width, height: LEVEL_HEIGHT }, 3.0);
    let pitch = LEVEL_HEIGHT / level.runs.len().max(1) as f64;
    for (index, run) in level.runs.iter().enumerate() {
        for &TableView { key_range: (first, last), is_compacting } in run {
            let [left, right] = [first, last].map(|key| fraction(key, max_key) * width);
            let y = top + (index as f64 + 0.5) * pitch;
            let bounds =
                centered(left.midpoint(right), y, (right - left - 3.0).max(1.0), pitch * 0.8);
            figure.rect(
                if is_compacting { "box waiting dashed" } else { "box moved" },
                bounds,
                2.0,
            );
            let label = format!("{first}–{last}");
            if bounds.height >= 12.0 && text_width(&label) + 4.0 < bounds.width {
                figure.text("small", bounds.center().x, y, label);
            }
        }
    }
    figure.height += LEVEL_HEIGHT;
}
