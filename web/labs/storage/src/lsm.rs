//! The LSM tree diagram: memtable, WAL, levels and compactions.

use leptos::prelude::*;
use shardlab_lab_storage::fact::{LsmLevelView, LsmView};

use super::labels::{bytes, scaled_width};
use super::{BAR_LEFT, BAR_WIDTH, DIAGRAM_WIDTH, bar};

/// Pairs of CSS class and label.
pub const LEGEND: &[(&str, &str)] =
    &[("memory", "in memory"), ("table", "SSTable"), ("merging", "being compacted")];

const ROW_HEIGHT: u32 = 26;
const RUN_HEIGHT: u32 = 8;

pub fn diagram(lsm: &LsmView, log: u64) -> impl IntoView + use<> {
    let mut y = 2;
    let mut next = |height: u32| {
        y += height;
        y - height
    };
    let full = |(part, total): (u64, u64)| format!("{} of {}", bytes(part), bytes(total));
    let memtable = lsm.memtable;
    let mut lines = vec![
        bar(next(ROW_HEIGHT), "memtable", memtable, "memory", full(memtable)),
        bar(next(ROW_HEIGHT), "WAL", (log, memtable.1 * 2), "table", bytes(log)),
        bar(next(ROW_HEIGHT), "cache", lsm.cache, "memory", full(lsm.cache)),
    ];
    // Idle rows stay visible to keep the layout stable.
    let flush = lsm.flush.unwrap_or((0, 1));
    let label = lsm.flush.map_or_else(String::new, |(_, total)| format!("writing {}", bytes(total)));
    lines.push(bar(next(ROW_HEIGHT), "flush", flush, "merging", label));
    let (from, merge) = lsm.compaction.unwrap_or((0, (0, 1)));
    let label =
        lsm.compaction.map_or_else(String::new, |_| format!("level {from} into {}", from + 1));
    lines.push(bar(next(ROW_HEIGHT), "compact", merge, "merging", label));
    let mut levels = Vec::new();
    for (number, lsm) in lsm.levels.iter().enumerate() {
        let height = (lsm.runs.len() as u32 * RUN_HEIGHT).max(18) + 8;
        levels.push(level(next(height), number, lsm));
    }
    let height = next(0);
    let label = format!("An LSM tree with {} levels", lsm.levels.len());
    view! {
        <svg class="engine-drawing" viewBox=format!("0 0 {DIAGRAM_WIDTH} {height}") role="img" aria-label=label data-role="engine-drawing">
            {lines}
            {levels}
        </svg>
    }
}

/// One row per sorted run, with table widths proportional to their size.
fn level(y: u32, number: usize, fact: &LsmLevelView) -> impl IntoView + use<> {
    let (size, bound) = fact.bytes;
    let longest = fact.runs.iter().map(|run| run.iter().map(|table| table.0).sum()).max();
    let total = bound.unwrap_or(0).max(longest.unwrap_or(0)).max(1);
    let height = if fact.runs.len() == 1 { 18 } else { RUN_HEIGHT - 2 };
    let mut tables = Vec::new();
    for (run, line) in fact.runs.iter().zip(0..) {
        let mut before = 0;
        for (size, merging) in run {
            let (from, until) = (
                scaled_width(before, total, BAR_WIDTH),
                scaled_width(before + size, total, BAR_WIDTH),
            );
            before += size;
            let class = if *merging { "merging" } else { "table" };
            let width = (until - from).saturating_sub(1).max(1);
            tables.push(view! {
                <rect class=class x=BAR_LEFT + from y=y + line * RUN_HEIGHT width=width height=height></rect>
            });
        }
    }
    let runs = fact.runs.len();
    let label = match bound {
        Some(bound) => format!("{} of {}", bytes(size), bytes(bound)),
        None if runs == 1 => format!("{}, 1 run", bytes(size)),
        None => format!("{}, {runs} runs", bytes(size)),
    };
    view! {
        <text x="0" y=y + 13>{format!("level {number}")}</text>
        <rect class="bed" x=BAR_LEFT y=y width=BAR_WIDTH height=(runs as u32 * RUN_HEIGHT).max(18)></rect>
        {tables}
        <text class="said" x=BAR_LEFT + BAR_WIDTH + 6 y=y + 13>{label}</text>
    }
}
