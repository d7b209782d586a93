//! The LSM tree diagram: memtable, WAL, levels and compactions.

use leptos::prelude::*;
use shardlab_lab_storage::fact::{LevelFact, LsmFact};

use super::word::{bytes, of};
use super::{ALL, LEFT, WIDTH, bar};

/// Pairs of CSS class and label.
pub const KEY: &[(&str, &str)] =
    &[("memory", "in memory"), ("table", "a table of a sorted run"), ("merging", "being merged")];

const LINE: u32 = 26;
const RUN: u32 = 8;

pub fn drawing(fact: &LsmFact, log: u64) -> impl IntoView + use<> {
    let mut at = 2;
    let mut next = |high: u32| {
        at += high;
        at - high
    };
    let full = |(part, all): (u64, u64)| format!("{} of {}", bytes(part), bytes(all));
    let memtable = fact.memtable;
    let mut lines = vec![
        bar(next(LINE), "memtable", memtable, "memory", full(memtable)),
        bar(next(LINE), "log", (log, memtable.1 * 2), "table", bytes(log)),
        bar(next(LINE), "cache", fact.cache, "memory", full(fact.cache)),
    ];
    // Idle rows stay visible to keep the layout stable.
    let flush = fact.flush.unwrap_or((0, 1));
    let said = fact.flush.map_or_else(String::new, |all| format!("writes {}", bytes(all.1)));
    lines.push(bar(next(LINE), "flush", flush, "merging", said));
    let (from, merge) = fact.merge.unwrap_or((0, (0, 1)));
    let said = fact.merge.map_or_else(String::new, |_| format!("level {from} into {}", from + 1));
    lines.push(bar(next(LINE), "merge", merge, "merging", said));
    let mut levels = Vec::new();
    for (number, fact) in fact.levels.iter().enumerate() {
        let high = (fact.runs.len() as u32 * RUN).max(18) + 8;
        levels.push(level(next(high), number, fact));
    }
    let high = next(0);
    let label = format!("An LSM with {} levels", fact.levels.len());
    view! {
        <svg class="engine-drawing" viewBox=format!("0 0 {ALL} {high}") role="img" aria-label=label data-role="engine-drawing">
            {lines}
            {levels}
        </svg>
    }
}

/// One row per sorted run, with table widths proportional to their size.
fn level(at: u32, number: usize, fact: &LevelFact) -> impl IntoView + use<> {
    let (size, bound) = fact.bytes;
    let longest = fact.runs.iter().map(|run| run.iter().map(|table| table.0).sum()).max();
    let all = bound.unwrap_or(0).max(longest.unwrap_or(0)).max(1);
    let high = if fact.runs.len() == 1 { 18 } else { RUN - 2 };
    let mut tables = Vec::new();
    for (run, line) in fact.runs.iter().zip(0..) {
        let mut before = 0;
        for (size, merging) in run {
            let (from, until) = (of(before, all, WIDTH), of(before + size, all, WIDTH));
            before += size;
            let class = if *merging { "merging" } else { "table" };
            let wide = (until - from).saturating_sub(1).max(1);
            tables.push(view! {
                <rect class=class x=LEFT + from y=at + line * RUN width=wide height=high></rect>
            });
        }
    }
    let runs = fact.runs.len();
    let said = match bound {
        Some(bound) => format!("{} of {}", bytes(size), bytes(bound)),
        None if runs == 1 => format!("{}, 1 run", bytes(size)),
        None => format!("{}, {runs} runs", bytes(size)),
    };
    view! {
        <text x="0" y=at + 13>{format!("level {number}")}</text>
        <rect class="bed" x=LEFT y=at width=WIDTH height=(runs as u32 * RUN).max(18)></rect>
        {tables}
        <text class="said" x=LEFT + WIDTH + 6 y=at + 13>{said}</text>
    }
}
