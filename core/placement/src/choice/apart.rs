//! Values that have too many rows to share a node with others: what becomes of a key if they get nodes of their own.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::advice::BALANCED;
use super::jump;

/// More values than this are too many to look after one by one.
const VALUES_MAX: usize = 3;
/// One more value must make the fullest node so much emptier.
const WORTH: f64 = 0.9;

/// A value that has nodes of its own.
#[derive(Clone, Debug, PartialEq)]
pub struct Large {
    /// The value.
    pub value: String,
    /// Its share of all rows.
    pub share: f64,
    /// How many nodes it takes.
    pub nodes: u32,
}

/// Large values on nodes of their own.
#[derive(Clone, Debug, PartialEq)]
pub struct Apart {
    /// These values, the largest first.
    pub large: Vec<Large>,
    /// The rows of the fullest node against the mean then.
    pub balance: f64,
}

/// Sets the largest values apart, if one has more rows than a node's share or the key is uneven; nothing if that
/// does not help. The rows come by the hash of their value, each with its number.
pub(super) fn apart(
    rows: &[(u64, u32)],
    nodes: u32,
    balance: f64,
    words: impl Fn(u32) -> String,
) -> Option<Apart> {
    let mean = rows.len() as f64 / f64::from(nodes);
    let groups = || rows.chunk_by(|one, next| one.0 == next.0);
    let mut large: Vec<&[(u64, u32)]> =
        groups().filter(|group| 2.0 * group.len() as f64 >= mean).collect();
    large.sort_by_key(|group| (usize::MAX - group.len(), group[0].0));
    if large.first().is_none_or(|top| balance <= BALANCED && (top.len() as f64) < mean) {
        return None;
    }
    large.truncate(VALUES_MAX);
    let (mut best, mut own, mut fullest) = (None, 0, 0.0_f64);
    for (at, group) in large.iter().enumerate() {
        let needed = ((group.len() as f64 / mean + 0.5) as u32).max(1);
        own += needed;
        let Some(shared) = nodes.checked_sub(own).filter(|left| *left > 0) else { break };
        fullest = fullest.max(group.len() as f64 / f64::from(needed));
        let mut loads = vec![0_u32; shared as usize];
        for other in groups().filter(|other| !large[..=at].iter().any(|it| it[0].0 == other[0].0)) {
            loads[jump(other[0].0, shared) as usize] += other.len() as u32;
        }
        let others = f64::from(loads.iter().copied().max().unwrap_or_default());
        let after = fullest.max(others) / mean;
        if after < WORTH * best.map_or(balance, |(_, best)| best) {
            best = Some((at + 1, after));
        }
    }
    let (count, balance) = best?;
    let told = |group: &&[(u64, u32)]| Large {
        value: words(group[0].1),
        share: group.len() as f64 / rows.len() as f64,
        nodes: ((group.len() as f64 / mean + 0.5) as u32).max(1),
    };
    Some(Apart { large: large[..count].iter().map(told).collect(), balance })
}
