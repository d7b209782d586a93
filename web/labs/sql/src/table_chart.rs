//! A bar chart of a table's rows per shard. All sizes are in pixels.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_sql::inspect::{PartitionSize, TableView};
use shardlab_layout::unit;

const MAX_BAR_HEIGHT: u64 = 16;
/// The foot of the bars. Row counts are above the bars, and shard names below.
const BASELINE: u64 = 30;
const NAME_BASELINE: u64 = 42;
const HEIGHT: u64 = 46;
/// Horizontal distance between the starts of labeled bars.
const BAR_PITCH: usize = 44;
/// With more shards, the bars share `DENSE_WIDTH` and only the largest is labeled.
const MAX_LABELED_BARS: usize = 8;
const DENSE_WIDTH: usize = 256;

type Partitions = [Option<PartitionSize>];

pub(crate) fn table_chart(table: &TableView) -> impl IntoView + use<> {
    let partitions = &table.partitions[..];
    let is_dense = partitions.len() > MAX_LABELED_BARS;
    let width = if is_dense { DENSE_WIDTH } else { partitions.len() * BAR_PITCH };
    let bytes = || partitions.iter().flatten().map(|it| it.bytes);
    let [total, max] = [bytes().sum(), bytes().max().unwrap_or(0)].map(|it| unit::bytes(it as f64));
    let labels = if is_dense {
        dense_labels(partitions).into_any()
    } else {
        bar_labels(partitions).into_any()
    };
    view! {
        <p>"Rows "{table.sharding.clone()}{balance(partitions)}</p>
        <p data-role="sql-bytes">{format!("{total} total, {max} on the largest shard")}</p>
        <svg viewBox=format!("0 0 {width} {HEIGHT}") width=width role="img" aria-label=format!("Rows of {} per shard, {}", table.name, describe(partitions))>
            <path d=bars(partitions, width) />
            {labels}
        </svg>
    }
}

/// The shard with the most rows, and their number.
fn largest(partitions: &Partitions) -> (usize, u64) {
    let rows = partitions.iter().map(|it| it.unwrap_or_default().rows);
    rows.enumerate().rev().max_by_key(|(_, rows)| *rows).unwrap_or_default()
}

fn balance(partitions: &Partitions) -> Option<String> {
    let (count, offline) = (partitions.len(), partitions.iter().filter(|it| it.is_none()).count());
    if offline > 0 {
        return Some(format!("; {offline} of {count} shards offline and not counted"));
    }
    let total: u64 = partitions.iter().flatten().map(|it| it.rows).sum();
    let (_, max) = largest(partitions);
    (total > 0).then(|| format!("; max/mean {:.2}", max as f64 * count as f64 / total as f64))
}

fn row_count(size: Option<PartitionSize>) -> String {
    size.map_or_else(|| "offline".to_owned(), |it| unit::count(it.rows as f64))
}

fn describe(partitions: &Partitions) -> String {
    if partitions.len() > MAX_LABELED_BARS {
        let (shard, rows) = largest(partitions);
        return format!("largest: s{shard} with {}", unit::rows(rows));
    }
    let counts =
        partitions.iter().enumerate().map(|(shard, it)| format!("s{shard}: {}", row_count(*it)));
    counts.collect::<Vec<_>>().join(", ")
}

fn bar_tops(partitions: &Partitions) -> impl Iterator<Item = (usize, u64)> {
    let max = largest(partitions).1.max(1);
    let rows = partitions.iter().map(|it| it.unwrap_or_default().rows);
    rows.map(move |rows| BASELINE - (rows * MAX_BAR_HEIGHT).div_ceil(max)).enumerate()
}

/// One path for all bars, since there may be hundreds.
fn bars(partitions: &Partitions, width: usize) -> String {
    let pitch = width as f64 / partitions.len() as f64;
    let bar_width = (pitch * 0.9).max(1.0);
    bar_tops(partitions).fold(String::new(), |mut path, (shard, top)| {
        let left = (shard as f64 + 0.05) * pitch;
        let _ = write!(path, "M{left:.1} {BASELINE}V{top}h{bar_width:.1}V{BASELINE}z");
        path
    })
}

fn bar_labels(partitions: &Partitions) -> impl IntoView + use<> {
    let labels = bar_tops(partitions).map(|(shard, top)| {
        let middle = shard * BAR_PITCH + BAR_PITCH / 2;
        view! {
            <text x=middle y=top - 3>{row_count(partitions[shard])}</text>
            <text x=middle y=NAME_BASELINE>{format!("s{shard}")}</text>
        }
    });
    labels.collect_view()
}

fn dense_labels(partitions: &Partitions) -> impl IntoView + use<> {
    view! {
        <text class="start" y=BASELINE - MAX_BAR_HEIGHT - 3>{describe(partitions)}</text>
        <text class="start" y=NAME_BASELINE>"s0"</text>
        <text class="end" x=DENSE_WIDTH y=NAME_BASELINE>{format!("s{}", partitions.len() - 1)}</text>
    }
}
