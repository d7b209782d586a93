//! Evaluates moving hot values to dedicated nodes.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::advice::BALANCED;
use super::jump;

const VALUES_MAX: usize = 3;
/// Isolating another value must cut the peak load below this fraction.
const WORTH: f64 = 0.9;

#[derive(Clone, Debug, PartialEq)]
pub struct Large {
    pub value: String,
    /// Fraction of all rows.
    pub share: f64,
    pub nodes: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Apart {
    /// Largest first.
    pub large: Vec<Large>,
    /// Max/mean load after isolation.
    pub balance: f64,
}

/// Isolates the largest values if one exceeds the mean node load or the key is skewed. Returns
/// `None` if that does not help. `rows` holds sorted (hash, row index) pairs.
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
