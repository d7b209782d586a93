//! Shard key advisor: samples a table, measures each candidate key against a query mix, and ranks
//! them.
//!
//! Rows are placed by jump hash, the most even hashing strategy, using the same hash as `place
//! jump` so that the lab reproduces the metrics. Columns with range queries are also tried with
//! equal-sized ranges.

mod advice;
mod apart;
pub mod example;
pub mod invented;
mod query;
mod sample;

pub use advice::{Advice, BALANCED, advise, fault, name};
pub use apart::{Apart, Large};
pub use query::{Query, queries, usual};
pub use sample::{COLUMNS_MAX, KEPT_MAX, Sample};

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::Spot;
use super::jump::jump;

pub const NODES_MAX: u32 = 1_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    /// A column, or a pair of them.
    pub columns: Vec<usize>,
    /// Range partitioning instead of hashing.
    pub by_range: bool,
}

impl Key {
    #[must_use]
    pub fn hashed(columns: &[usize]) -> Self {
        Self { columns: columns.to_vec(), by_range: false }
    }

    #[must_use]
    pub fn ranges(column: usize) -> Self {
        Self { columns: vec![column], by_range: true }
    }
}

/// A shard key and its metrics on the sample.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    pub key: Key,
    pub distinct: usize,
    pub is_unique: bool,
    /// The most frequent value and its share of rows.
    pub top: (String, f64),
    /// Max/mean rows per node.
    pub balance: f64,
    pub apart: Option<Apart>,
    /// Factor by which the top value can grow before its node exceeds `MAX_IMBALANCE`; `None` if
    /// unlimited.
    pub room: Option<f64>,
    /// Share of rows that move when resizing to `target_nodes`.
    pub moved: f64,
    /// Size of the sampled rows that move.
    pub moved_bytes: u64,
    pub top_moves: bool,
    pub asked: f64,
    pub alone: f64,
    /// Share of queries served by the fullest node, assuming values are queried in proportion to
    /// their rows. Combines locality and balance.
    pub busiest: f64,
    pub rises: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Wish {
    pub nodes: u32,
    /// Node count after resizing.
    pub then: u32,
    pub queries: Vec<Query>,
    /// Whether `queries` was guessed from column names.
    pub guessed: bool,
}

/// Lists each column, each range-queried column, and each pair that a query fully specifies (or all
/// pairs, up to 120).
#[must_use]
pub fn candidates(columns: usize, queries: &[Query], every_pair: bool) -> Vec<Key> {
    let columns = columns.min(COLUMNS_MAX);
    let mut all: Vec<Key> = (0..columns).map(|column| Key::hashed(&[column])).collect();
    let is_ranged = |column: &usize| queries.iter().any(|query| query.ranged.contains(column));
    all.extend((0..columns).filter(is_ranged).map(Key::ranges));
    for one in 0..columns {
        all.extend((one + 1..columns).map(|other| Key::hashed(&[one, other])));
    }
    all.retain(|key| every_pair || is_eligible(key, queries));
    all
}

/// A pair that no query fully specifies is never recommended: every query would scatter.
fn is_eligible(key: &Key, queries: &[Query]) -> bool {
    key.columns.len() == 1 || queries.iter().any(|query| query.finds(key))
}

/// Returns the equal-sized range containing `rank`, and whether that row moves on resize. Growing
/// takes the tail of every range; shrinking removes the last nodes.
fn in_ranges(before: usize, all: usize, nodes: u32, then: u32) -> (u32, bool) {
    let place = before as f64 / all as f64 * f64::from(nodes);
    let node = place as u32;
    (node, node >= then || place - f64::from(node) >= f64::from(nodes) / f64::from(then))
}

/// Returns `None` for an empty sample.
#[must_use]
pub fn measure(sample: &Sample, key: &Key, wish: &Wish) -> Option<Candidate> {
    let columns = &key.columns[..];
    let (nodes, then) = (wish.nodes.clamp(1, NODES_MAX), wish.then.clamp(1, NODES_MAX));
    let mut text = Vec::new();
    let mut hash = |cells: &mut dyn Iterator<Item = &[u8]>| {
        text.clear();
        for (at, cell) in cells.enumerate() {
            if at > 0 {
                // Keeps `ab, c` apart from `a, bc`.
                text.extend_from_slice(&(text.len() as u64).to_le_bytes());
            }
            text.extend_from_slice(cell);
        }
        Spot::of(&text).position
    };
    let mut rows: Vec<(u64, u32)> = match key.by_range {
        true => sample.ranks(*columns.first()?),
        false => {
            (0..).zip(sample.cells(columns)).map(|(at, mut row)| (hash(&mut row), at)).collect()
        }
    };
    rows.sort();
    let total = rows.len() as f64;
    let mut loads = vec![0_u32; nodes as usize];
    let (mut distinct, mut moved, mut moved_bytes) = (0, 0, 0);
    let mut top: &[(u64, u32)] = &[];
    let lies = |group: &[(u64, u32)]| match key.by_range {
        true => in_ranges(group[0].0 as usize + group.len() / 2, rows.len(), nodes, then),
        false => (jump(group[0].0, nodes), jump(group[0].0, nodes) != jump(group[0].0, then)),
    };
    for group in rows.chunk_by(|one, next| one.0 == next.0) {
        let (node, moves) = lies(group);
        loads[node as usize] += group.len() as u32;
        distinct += 1;
        if moves {
            moved += group.len();
            moved_bytes += group.iter().map(|row| sample.bytes(row.1)).sum::<u64>();
        }
        if group.len() > top.len() {
            top = group;
        }
    }
    let first = top.first()?;
    let words = |at: u32| {
        let cells = sample.cells(columns).nth(at as usize).into_iter().flatten();
        cells.map(shown).collect::<Vec<_>>().join(" + ")
    };
    let mean = total / f64::from(nodes);
    let fullest = f64::from(loads.iter().copied().max().unwrap_or_default());
    let held = f64::from(loads[lies(top).0 as usize]);
    let alone = wish.queries.iter().filter(|it| it.finds(key)).map(|it| it.share).sum();
    let balance = fullest / mean;
    Some(Candidate {
        key: key.clone(),
        distinct,
        is_unique: distinct == rows.len(),
        top: (words(first.1), top.len() as f64 / total),
        balance,
        apart: (!key.by_range).then(|| apart::apart(&rows, nodes, balance, words)).flatten(),
        room: room(held, total, top.len() as f64, nodes),
        moved: moved as f64 / total,
        moved_bytes,
        top_moves: lies(top).1,
        asked: wish.queries.iter().map(|query| query.share * query.asks(key, nodes)).sum(),
        alone,
        busiest: 1.0 - alone * (1.0 - fullest / total),
        rises: columns.len() == 1 && sample.rises(columns[0]),
    })
}

/// Solves `(node_load + extra) / (total + extra) = MAX_IMBALANCE / nodes` for the value's growth
/// factor.
fn room(held: f64, total: f64, rows: f64, nodes: u32) -> Option<f64> {
    let share = BALANCED / f64::from(nodes);
    let more = (share * total - held) / (1.0 - share);
    (share < 1.0).then_some(1.0 + more.max(0.0) / rows)
}

fn shown(cell: &[u8]) -> String {
    const LONG: usize = 24;
    let text = String::from_utf8_lossy(cell);
    match text.char_indices().nth(LONG) {
        _ if text.is_empty() => String::from("(empty)"),
        Some((end, _)) => alloc::format!("{}…", &text[..end]),
        None => text.into_owned(),
    }
}

#[cfg(test)]
mod tests;
