//! The LSM tree diagram: the write-ahead log and the memtable above the levels of files.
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
/// The height of a level that does not exist yet.
const FUTURE_LEVEL_HEIGHT: f64 = 12.0;
/// The log and the memtable are *buffers*: both hold the writes since the last flush.
const BUFFER_HEIGHT: f64 = 48.0;
const BUFFER_BAR_HEIGHT: f64 = 5.0;
const ARROW_WIDTH: f64 = 24.0;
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
    draw_write_path(&mut figure, lsm.memtable, wal_bytes, width);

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
        Gauge { label: format!("cache {}", bytes(cached_bytes)), value: Some(lsm.cache) },
        Gauge {
            label: "compaction".to_owned(),
            value: lsm.compaction.map(|compaction| compaction.progress),
        },
    ];
    draw_gauges(&mut figure, width, gauges);
    figure
}

/// Draws the log, which a write reaches first, and the memtable, which lies above the flush arrow.
fn draw_write_path(figure: &mut Figure, memtable: PartOfTotal, wal_bytes: u64, width: f64) {
    let log = Rect {
        x: 1.0,
        y: 2.0,
        width: (width * 0.42 - ARROW_WIDTH).max(0.0),
        height: BUFFER_HEIGHT,
    };
    let size = bytes(wal_bytes);
    figure.rect("box", log, 3.0);
    label_buffer(
        figure,
        log,
        15.0,
        &[&format!("write-ahead log: {size}"), &format!("log: {size}"), "log"],
    );
    label_buffer(figure, log, 32.0, &["on disk, replayed after a crash", "on disk"]);

    let x = log.x + log.width + ARROW_WIDTH;
    figure.text("ink", x - ARROW_WIDTH / 2.0, log.center().y, "→");
    let table = Rect { x, width: (width - x - 1.0).max(0.0), ..log };
    let PartOfTotal { part: used, total: capacity } = memtable;
    let title = format!("memtable: {}", bytes(used));
    figure.rect("box good", table, 3.0);
    label_buffer(
        figure,
        table,
        15.0,
        &[&format!("{title} of {}", bytes(capacity)), &title, "memtable"],
    );
    label_buffer(figure, table, 32.0, &["in memory, lost in a crash", "in memory"]);
    let fill_bar = Rect {
        x,
        y: table.y + BUFFER_HEIGHT - BUFFER_BAR_HEIGHT,
        width: table.width * fraction(used, capacity),
        height: BUFFER_BAR_HEIGHT,
    };
    figure.rect("solid good", fill_bar, 0.0);
    figure.height = BUFFER_HEIGHT + 4.0;
}

/// Writes the first wording that fits the box, `offset` pixels below its top.
fn label_buffer(figure: &mut Figure, bounds: Rect, offset: f64, wordings: &[&str]) {
    if let Some(wording) = wordings.iter().find(|wording| text_width(wording) < bounds.width) {
        figure.text("ink", bounds.center().x, bounds.y + offset, *wording);
    }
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
    let height = if level.is_some() { LEVEL_HEIGHT } else { FUTURE_LEVEL_HEIGHT };
    figure.rect("trough", Rect { x: 0.0, y: top, width, height }, 3.0);
    figure.height += height;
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
            let labels = [format!("keys {first}–{last}"), format!("{first}–{last}")];
            let fitting = labels.into_iter().find(|label| text_width(label) + 4.0 < bounds.width);
            if bounds.height >= MIN_LABELLED_HEIGHT
                && let Some(label) = fitting
            {
                figure.text("small", bounds.center().x, y, label);
            }
        }
    }
}
