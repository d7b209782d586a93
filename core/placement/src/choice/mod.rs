//! Which column of a table should be its shard key: every column and every pair is placed, and the queries are asked.
//!
//! ```text
//! rows ─▶ Sample ─▶ Candidate for each column and pair ─▶ Advice
//!                    spread over the nodes, and asked by each Query
//! ```
//!
//! Rows are placed by [`jump`], the most even of all ways: what it cannot spread, no way that hashes can. A column is
//! hashed as `place jump` hashes it, so that the lab finds the same figures. A column of which a query gives a range is
//! also tried in its own order, cut into equal parts.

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

/// The most nodes that rows are spread over.
pub const NODES_MAX: u32 = 1_000;

/// What decides where a row lies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    /// A column, or a pair of them.
    pub columns: Vec<usize>,
    /// Rows lie in its order, and not by its hash.
    pub by_range: bool,
}

impl Key {
    /// The hash of these columns.
    #[must_use]
    pub fn hashed(columns: &[usize]) -> Self {
        Self { columns: columns.to_vec(), by_range: false }
    }

    /// Ranges of a column.
    #[must_use]
    pub fn ranges(column: usize) -> Self {
        Self { columns: vec![column], by_range: true }
    }
}

/// A key, with what was measured of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    /// The key.
    pub key: Key,
    /// How many different values there are among the rows that were looked at.
    pub distinct: usize,
    /// Whether no two of these rows have the same value.
    pub is_unique: bool,
    /// The value that most rows have, and their share.
    pub top: (String, f64),
    /// The rows of the fullest node against the mean.
    pub balance: f64,
    /// Values that are too large to share a node, and what nodes of their own would make of it.
    pub apart: Option<Apart>,
    /// How many times its rows the top value may have before its node is [`BALANCED`] no more; none if it never is.
    pub room: Option<f64>,
    /// The share of rows that change their node when their number becomes the other one.
    pub moved: f64,
    /// How many bytes those of them have that were looked at.
    pub moved_bytes: u64,
    /// Whether the top value is among them.
    pub top_moves: bool,
    /// How many nodes a query asks, in the mean.
    pub asked: f64,
    /// The share of queries that one node answers.
    pub alone: f64,
    /// The share of queries that the fullest node answers, if each value is asked for as often as it has rows. This
    /// weighs what is asked against the balance.
    pub busiest: f64,
    /// Whether it grows from row to row.
    pub rises: bool,
}

/// What a key is wanted for.
#[derive(Clone, Debug, PartialEq)]
pub struct Wish {
    /// How many nodes there are.
    pub nodes: u32,
    /// And how many there will be.
    pub then: u32,
    /// How the table is asked.
    pub queries: Vec<Query>,
    /// Whether that is only a guess.
    pub guessed: bool,
}

/// Every column, the ranges that a query asks for, and the pairs that one gives whole, or every pair: of sixteen columns
/// there are 120.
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

/// Whether a key may be advised. A pair that no query gives whole would send every query to every node, however evenly
/// it spreads the rows.
fn is_eligible(key: &Key, queries: &[Query]) -> bool {
    key.columns.len() == 1 || queries.iter().any(|query| query.finds(key))
}

/// Where a value lies among so many equal ranges, if so many of all rows come before its middle one, and whether it moves
/// when their number becomes the other one: each node gives up what it has beyond its new part, or the last nodes go.
fn in_ranges(before: usize, all: usize, nodes: u32, then: u32) -> (u32, bool) {
    let place = before as f64 / all as f64 * f64::from(nodes);
    let node = place as u32;
    (node, node >= then || place - f64::from(node) >= f64::from(nodes) / f64::from(then))
}

/// Measures one candidate; nothing if there are no rows.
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

/// How many times its rows a value may have before its node holds too much: with `more` rows of it, the node has
/// `held + more` of `total + more`.
fn room(held: f64, total: f64, rows: f64, nodes: u32) -> Option<f64> {
    let share = BALANCED / f64::from(nodes);
    let more = (share * total - held) / (1.0 - share);
    (share < 1.0).then_some(1.0 + more.max(0.0) / rows)
}

/// A value as it is shown; a long one is cut.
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
