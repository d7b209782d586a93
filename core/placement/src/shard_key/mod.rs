//! Shard key advisor: samples a table, measures each candidate key against a query mix, and ranks
//! them.
//!
//! Rows are placed by jump hash, the most even hashing strategy. Keys are hashed as in a scenario
//! with `place jump`, so running such a scenario reproduces the advisor's numbers. Columns with
//! range queries are also tried with equal-sized ranges.

mod advice;
pub mod example;
mod hot_values;
mod query;
mod sample;
pub mod synthetic;

pub use advice::{Advice, MAX_IMBALANCE, advise, candidate_name, describe_flaw};
pub use hot_values::{HotValue, HotValueIsolation};
pub use query::{QueryPattern, guess_queries, parse_queries};
pub use sample::{MAX_COLUMNS, MAX_SAMPLE_ROWS, TableSample};

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::HashedKey;
use super::jump::jump;

pub const MAX_NODES: u32 = 1_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardKey {
    /// Indexes of the one or two columns that form the key.
    pub columns: Vec<usize>,
    /// Range partitioning instead of hashing.
    pub by_range: bool,
}

impl ShardKey {
    #[must_use]
    pub fn hashed(columns: &[usize]) -> Self {
        Self { columns: columns.to_vec(), by_range: false }
    }

    #[must_use]
    pub fn range_partitioned(column: usize) -> Self {
        Self { columns: vec![column], by_range: true }
    }
}

/// A shard key and its metrics on the sample.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    pub key: ShardKey,
    pub distinct_values: usize,
    pub is_unique: bool,
    /// The most frequent value and its share of rows.
    pub top_value: (String, f64),
    /// Rows on the fullest node divided by the mean rows per node.
    pub imbalance: f64,
    /// The effect of moving the most frequent values to dedicated nodes.
    pub hot_value_isolation: Option<HotValueIsolation>,
    /// Factor by which the top value can grow before its node exceeds `MAX_IMBALANCE`; `None` if
    /// unlimited.
    pub top_value_headroom: Option<f64>,
    /// Share of rows that move when resizing to `target_nodes`.
    pub moved_share: f64,
    /// Size of the sampled rows that move.
    pub moved_bytes: u64,
    /// Whether the most frequent value changes nodes when resizing.
    pub top_value_moves: bool,
    /// Mean number of nodes that a query contacts.
    pub mean_fan_out: f64,
    /// Share of queries that can be routed to one node.
    pub single_node_share: f64,
    /// Share of queries that reach the node with the most rows: all multi-node queries, plus the
    /// single-node ones in proportion to its rows. Lower is better.
    pub busiest_node_query_share: f64,
    /// Whether values mostly increase, which makes the last range a write hotspot.
    pub is_monotonic: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ShardingRequirements {
    pub nodes: u32,
    /// Node count after resizing.
    pub target_nodes: u32,
    pub queries: Vec<QueryPattern>,
    /// Whether `queries` was guessed from column names.
    pub queries_guessed: bool,
}

/// Lists the keys to evaluate: a hash of each column, ranges of each range-queried column, and each
/// column pair that a query fully specifies. With `every_pair`, all pairs are included.
/// Only the first `MAX_COLUMNS` columns are considered.
#[must_use]
pub fn candidates(
    column_count: usize,
    queries: &[QueryPattern],
    every_pair: bool,
) -> Vec<ShardKey> {
    let column_count = column_count.min(MAX_COLUMNS);
    let mut keys: Vec<ShardKey> =
        (0..column_count).map(|column| ShardKey::hashed(&[column])).collect();
    let is_ranged =
        |column: &usize| queries.iter().any(|query| query.range_columns.contains(column));
    keys.extend((0..column_count).filter(is_ranged).map(ShardKey::range_partitioned));
    for first in 0..column_count {
        keys.extend((first + 1..column_count).map(|second| ShardKey::hashed(&[first, second])));
    }
    keys.retain(|key| every_pair || is_eligible(key, queries));
    keys
}

/// A pair that no query fully specifies is never recommended: every query would scatter.
fn is_eligible(key: &ShardKey, queries: &[QueryPattern]) -> bool {
    key.columns.len() == 1 || queries.iter().any(|query| query.routes_to_one_node(key))
}

/// Returns the node of the row at sorted position `rank` of `total`, given one equal-sized range
/// per node, and whether that row moves on resize. Growing hands the tail of every range to the new
/// nodes; shrinking removes the last nodes.
fn locate_in_ranges(rank: usize, total: usize, nodes: u32, target_nodes: u32) -> (u32, bool) {
    let position = rank as f64 / total as f64 * f64::from(nodes);
    let node = position as u32;
    (
        node,
        node >= target_nodes
            || position - f64::from(node) >= f64::from(nodes) / f64::from(target_nodes),
    )
}

/// Returns `None` for an empty sample.
#[must_use]
pub fn measure(
    sample: &TableSample,
    key: &ShardKey,
    requirements: &ShardingRequirements,
) -> Option<Candidate> {
    let columns = &key.columns[..];
    let (nodes, target_nodes) =
        (requirements.nodes.clamp(1, MAX_NODES), requirements.target_nodes.clamp(1, MAX_NODES));
    let mut text = Vec::new();
    let mut hash = |cells: &mut dyn Iterator<Item = &[u8]>| {
        text.clear();
        for (index, cell) in cells.enumerate() {
            if index > 0 {
                // Keeps `ab, c` apart from `a, bc`.
                text.extend_from_slice(&(text.len() as u64).to_le_bytes());
            }
            text.extend_from_slice(cell);
        }
        HashedKey::new(&text).position
    };
    // (hash or rank, row index) pairs. A rank is the number of rows with a smaller key, so equal
    // keys have equal ranks.
    let mut rows: Vec<(u64, u32)> = match key.by_range {
        true => sample.ranks(*columns.first()?),
        false => (0..)
            .zip(sample.cells(columns))
            .map(|(index, mut row)| (hash(&mut row), index))
            .collect(),
    };
    rows.sort();
    let total = rows.len() as f64;
    let mut loads = vec![0_u32; nodes as usize];
    let (mut distinct_values, mut moved_rows, mut moved_bytes) = (0, 0, 0);
    let mut top_value_rows: &[(u64, u32)] = &[];
    // Returns the node of a group of rows with equal keys, and whether the group moves on resize.
    let locate = |group: &[(u64, u32)]| match key.by_range {
        true => {
            // Equal keys stay together, on the node of their middle row.
            let (rank, _) = group[0];
            locate_in_ranges(rank as usize + group.len() / 2, rows.len(), nodes, target_nodes)
        }
        false => {
            let (key_hash, _) = group[0];
            let node = jump(key_hash, nodes);
            (node, node != jump(key_hash, target_nodes))
        }
    };
    for group in rows.chunk_by(|row, next| row.0 == next.0) {
        let (node, moves) = locate(group);
        loads[node as usize] += group.len() as u32;
        distinct_values += 1;
        if moves {
            moved_rows += group.len();
            moved_bytes += group.iter().map(|&(_, index)| sample.row_bytes(index)).sum::<u64>();
        }
        if group.len() > top_value_rows.len() {
            top_value_rows = group;
        }
    }
    let &(_, top_row_index) = top_value_rows.first()?;
    let format_value = |index: u32| {
        let cells = sample.cells(columns).nth(index as usize).into_iter().flatten();
        cells.map(format_cell).collect::<Vec<_>>().join(" + ")
    };
    let mean = total / f64::from(nodes);
    let max_load = f64::from(loads.iter().copied().max().unwrap_or_default());
    let (top_value_node, top_value_moves) = locate(top_value_rows);
    let node_load = f64::from(loads[top_value_node as usize]);
    let single_node_share = requirements
        .queries
        .iter()
        .filter(|it| it.routes_to_one_node(key))
        .map(|it| it.share)
        .sum();
    let imbalance = max_load / mean;
    Some(Candidate {
        key: key.clone(),
        distinct_values,
        is_unique: distinct_values == rows.len(),
        top_value: (format_value(top_row_index), top_value_rows.len() as f64 / total),
        imbalance,
        hot_value_isolation: (!key.by_range)
            .then(|| hot_values::isolate_hot_values(&rows, nodes, imbalance, format_value))
            .flatten(),
        top_value_headroom: growth_headroom(node_load, total, top_value_rows.len() as f64, nodes),
        moved_share: moved_rows as f64 / total,
        moved_bytes,
        top_value_moves,
        mean_fan_out: requirements
            .queries
            .iter()
            .map(|query| query.share * query.fan_out(key, nodes))
            .sum(),
        single_node_share,
        busiest_node_query_share: 1.0 - single_node_share * (1.0 - max_load / total),
        is_monotonic: columns.len() == 1 && sample.is_monotonic(columns[0]),
    })
}

/// The factor by which a value with `value_rows` rows can grow. The `extra` rows that its node can
/// take satisfy `(node_load + extra) / (total + extra) = MAX_IMBALANCE / nodes`.
fn growth_headroom(node_load: f64, total: f64, value_rows: f64, nodes: u32) -> Option<f64> {
    let max_node_share = MAX_IMBALANCE / f64::from(nodes);
    let extra = (max_node_share * total - node_load) / (1.0 - max_node_share);
    (max_node_share < 1.0).then_some(1.0 + extra.max(0.0) / value_rows)
}

fn format_cell(cell: &[u8]) -> String {
    const MAX_CHARS: usize = 24;
    let text = String::from_utf8_lossy(cell);
    match text.char_indices().nth(MAX_CHARS) {
        _ if text.is_empty() => String::from("(empty)"),
        Some((end, _)) => alloc::format!("{}…", &text[..end]),
        None => text.into_owned(),
    }
}

#[cfg(test)]
mod tests;
