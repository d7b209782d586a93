//! A small bar chart of a table's rows per shard, which shows how evenly its shard key spreads
//! them.
//!
//! Up to eight shards, each bar is labelled with its shard and row count. With more, the chart is
//! *dense*: the bars share a fixed width and a single label names the largest. All sizes are in
//! pixels.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::{PartitionSize, TableView};
use shardlab_layout::unit;

const MAX_BAR_HEIGHT: u64 = 16;
/// The foot of the bars. Row counts are above the bars, and shard names below.
const BASELINE: u64 = 30;
const NAME_BASELINE: u64 = 42;
const HEIGHT: u64 = 46;
/// Horizontal distance between the starts of labeled bars.
const BAR_PITCH: usize = 48;
/// With more shards, the bars share `DENSE_WIDTH` and only the largest is labeled.
const MAX_LABELED_BARS: usize = 8;
const DENSE_WIDTH: usize = 256;

/// The size of the table on each shard, by shard ID; `None` if the shard is offline.
type Partitions = [Option<PartitionSize>];

/// The part of its slot that a bar fills, and the margin on each of its sides.
const BAR_FILL: f64 = 0.9;
const BAR_MARGIN: f64 = 0.05;

pub(crate) fn table_chart(table: &TableView) -> impl IntoView + use<> {
    let partitions = &table.partitions[..];
    let is_dense = partitions.len() > MAX_LABELED_BARS;
    let width = if is_dense { DENSE_WIDTH } else { partitions.len() * BAR_PITCH };
    let bytes = || partitions.iter().flatten().map(|size| size.bytes);
    let total = unit::bytes(bytes().sum::<u64>() as f64);
    let max = unit::bytes(bytes().max().unwrap_or(0) as f64);
    let labels = if is_dense {
        dense_labels(partitions).into_any()
    } else {
        bar_labels(partitions).into_any()
    };
    view! {
        <p>"Rows "{table.sharding.clone()}{balance(partitions)}</p>
        <p data-role="sql-bytes">{format!("{total} total, {max} on the largest shard")}</p>
        <svg viewBox=format!("0 0 {width} {HEIGHT}") width=width role="img"
            aria-label=format!("Rows of {} per shard, {}", table.name, describe(partitions))
        >
            <path d=bars(partitions, width) />
            {labels}
        </svg>
    }
}

/// Each shard's number of rows, counting an offline shard as empty.
fn rows_per_shard(partitions: &Partitions) -> impl Iterator<Item = u64> {
    partitions.iter().map(|size| size.unwrap_or_default().rows)
}

fn max_rows(partitions: &Partitions) -> u64 {
    rows_per_shard(partitions).max().unwrap_or(0)
}

/// A remark on the skew: the largest shard's rows divided by the mean, which is 1 at best.
fn balance(partitions: &Partitions) -> Option<String> {
    let count = partitions.len();
    let offline = partitions.iter().filter(|size| size.is_none()).count();
    if offline > 0 {
        return Some(format!("; {offline} of {count} shards offline and not counted"));
    }
    let total: u64 = rows_per_shard(partitions).sum();
    let max = max_rows(partitions);
    (total > 0).then(|| format!("; max/mean {:.2}", max as f64 * count as f64 / total as f64))
}

fn row_count(size: Option<PartitionSize>) -> String {
    size.map_or_else(|| "offline".to_owned(), |size| unit::count(size.rows as f64))
}

/// The chart as text: every shard's rows or, if it is dense, those of the first of the largest.
fn describe(partitions: &Partitions) -> String {
    if partitions.len() > MAX_LABELED_BARS {
        let rows = max_rows(partitions);
        let shard = rows_per_shard(partitions).position(|count| count == rows).unwrap_or(0);
        return format!("largest: Shard {shard} with {}", unit::rows(rows));
    }
    let counts = partitions
        .iter()
        .enumerate()
        .map(|(shard, size)| format!("Shard {shard}: {}", row_count(*size)));
    counts.collect::<Vec<_>>().join(", ")
}

/// The y coordinate of the top of each shard's bar. Rounding up keeps a small shard visible.
fn bar_tops(partitions: &Partitions) -> impl Iterator<Item = u64> {
    let max = max_rows(partitions).max(1);
    rows_per_shard(partitions).map(move |rows| BASELINE - (rows * MAX_BAR_HEIGHT).div_ceil(max))
}

/// One path for all bars, since there may be hundreds.
fn bars(partitions: &Partitions, width: usize) -> String {
    let pitch = width as f64 / partitions.len() as f64;
    let bar_width = (pitch * BAR_FILL).max(1.0);
    let mut path = String::new();
    for (shard, top) in bar_tops(partitions).enumerate() {
        let left = (shard as f64 + BAR_MARGIN) * pitch;
        let _ = write!(path, "M{left:.1} {BASELINE}V{top}h{bar_width:.1}V{BASELINE}z");
    }
    path
}

fn bar_labels(partitions: &Partitions) -> impl IntoView + use<> {
    let labels = bar_tops(partitions).enumerate().map(|(shard, top)| {
        let middle = shard * BAR_PITCH + BAR_PITCH / 2;
        view! {
            <text x=middle y=top - 3>{row_count(partitions[shard])}</text>
            <text x=middle y=NAME_BASELINE>{format!("Shard {shard}")}</text>
        }
    });
    labels.collect_view()
}

fn dense_labels(partitions: &Partitions) -> impl IntoView + use<> {
    view! {
        <text class="start" y=BASELINE - MAX_BAR_HEIGHT - 3>{describe(partitions)}</text>
        <text class="start" y=NAME_BASELINE>"Shard 0"</text>
        <text class="end" x=DENSE_WIDTH y=NAME_BASELINE>
            {format!("Shard {}", partitions.len() - 1)}
        </text>
    }
}
