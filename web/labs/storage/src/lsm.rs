//! The LSM tree diagram: memtable, WAL, levels and compactions.

use leptos::prelude::*;
use shardlab_lab_storage::inspect::{LsmLevelView, LsmView};

use super::labels::{bytes, scaled_width};
use super::{BAR_LEFT, BAR_WIDTH, DIAGRAM_WIDTH, bar};

/// Pairs of CSS class and label. The gauges reuse the classes for their colors.
pub const LEGEND: &[(&str, &str)] =
    &[("memory", "in memory"), ("table", "SSTable"), ("merging", "being compacted")];

const ROW_HEIGHT: u32 = 26;
const RUN_HEIGHT: u32 = 8;
/// The height of a level's bar, unless its runs need more.
const MIN_LEVEL_HEIGHT: u32 = 18;
const EMPTY_GAUGE: (u64, u64) = (0, 1);

pub fn diagram(lsm: &LsmView, wal_bytes: u64) -> impl IntoView + use<> {
    let mut y = 2;
    let mut allocate_row = |height: u32| {
        y += height;
        y - height
    };
    let format_usage = |(part, total): (u64, u64)| format!("{} of {}", bytes(part), bytes(total));
    // `bar` draws a gauge from its top edge, a title, a pair, a CSS class and a caption. The pair
    // is bytes used and capacity, or work done and total work.
    let memtable = lsm.memtable;
    let (_, memtable_capacity) = memtable;
    // The WAL has no fixed capacity; its gauge is scaled to two memtables.
    let wal_gauge_bytes = memtable_capacity * 2;
    let mut gauges = vec![
        bar(allocate_row(ROW_HEIGHT), "memtable", memtable, "memory", format_usage(memtable)),
        bar(
            allocate_row(ROW_HEIGHT),
            "WAL",
            (wal_bytes, wal_gauge_bytes),
            "table",
            bytes(wal_bytes),
        ),
        bar(allocate_row(ROW_HEIGHT), "cache", lsm.cache, "memory", format_usage(lsm.cache)),
    ];
    // Idle rows stay visible to keep the layout stable.
    let flush = lsm.flush.unwrap_or(EMPTY_GAUGE);
    let label =
        lsm.flush.map_or_else(String::new, |(_, total)| format!("writing {}", bytes(total)));
    gauges.push(bar(allocate_row(ROW_HEIGHT), "flush", flush, "merging", label));
    let (source_level, compaction_progress) = lsm.compaction.unwrap_or((0, EMPTY_GAUGE));
    let label = lsm
        .compaction
        .map_or_else(String::new, |_| format!("level {source_level} into {}", source_level + 1));
    gauges.push(bar(allocate_row(ROW_HEIGHT), "compact", compaction_progress, "merging", label));
    let mut levels = Vec::new();
    for (number, level_view) in lsm.levels.iter().enumerate() {
        let height = (level_view.runs.len() as u32 * RUN_HEIGHT).max(MIN_LEVEL_HEIGHT) + 8;
        levels.push(level(allocate_row(height), number, level_view));
    }
    let height = allocate_row(0);
    let label = format!("An LSM tree with {} levels", lsm.levels.len());
    view! {
        <svg class="engine-drawing" viewBox=format!("0 0 {DIAGRAM_WIDTH} {height}") role="img" aria-label=label data-role="engine-drawing">
            {gauges}
            {levels}
        </svg>
    }
}

/// One row per sorted run, with table widths proportional to their size.
fn level(y: u32, number: usize, level: &LsmLevelView) -> impl IntoView + use<> {
    let (size, size_limit) = level.bytes;
    let largest_run_bytes =
        level.runs.iter().map(|run| run.iter().map(|(size, _)| *size).sum()).max();
    let full_width_bytes = size_limit.unwrap_or(0).max(largest_run_bytes.unwrap_or(0)).max(1);
    let height = if level.runs.len() == 1 { MIN_LEVEL_HEIGHT } else { RUN_HEIGHT - 2 };
    let mut tables = Vec::new();
    for (run, run_index) in level.runs.iter().zip(0..) {
        let mut offset_bytes = 0;
        for (size, is_compacting) in run {
            let (from, until) = (
                scaled_width(offset_bytes, full_width_bytes, BAR_WIDTH),
                scaled_width(offset_bytes + size, full_width_bytes, BAR_WIDTH),
            );
            offset_bytes += size;
            let class = if *is_compacting { "merging" } else { "table" };
            let width = (until - from).saturating_sub(1).max(1);
            tables.push(view! {
                <rect class=class x=BAR_LEFT + from y=y + run_index * RUN_HEIGHT width=width height=height></rect>
            });
        }
    }
    let runs = level.runs.len();
    let label = match size_limit {
        Some(size_limit) => format!("{} of {}", bytes(size), bytes(size_limit)),
        None if runs == 1 => format!("{}, 1 run", bytes(size)),
        None => format!("{}, {runs} runs", bytes(size)),
    };
    view! {
        <text x="0" y=y + 13>{format!("level {number}")}</text>
        <rect class="engine-track" x=BAR_LEFT y=y width=BAR_WIDTH height=(runs as u32 * RUN_HEIGHT).max(MIN_LEVEL_HEIGHT)></rect>
        {tables}
        <text class="annotation" x=BAR_LEFT + BAR_WIDTH + 6 y=y + 13>{label}</text>
    }
}
