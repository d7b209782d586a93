//! Configurations visited by the linearizability search (Lowe, 2017), extended with dominance.
//!
//! A configuration is a state and the set of linearized operations. Completed operations, in call
//! order, are encoded as a *frontier* (one past the last linearized operation) and the unlinearized
//! *holes* before it, whose number is bounded by the concurrency. Open operations, which never
//! returned, are grouped by effect and encoded as a use count per group. Of two otherwise equal
//! configurations, one *dominates* the other if it used no more operations of any group. Open
//! operations are optional, so it can continue in every way that the other can.

use super::space::StateId;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// Offset into `Memo::words`.
pub(super) type ConfigId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MemoInsert {
    New(ConfigId),
    /// An equal or dominating configuration was already visited.
    Dominated,
    /// The memory limit is reached.
    Full,
}

#[derive(Clone, Debug)]
pub(super) struct Memo {
    /// Record layout: next record with the same key, frontier, state, hole count, group count,
    /// holes, (group, use count) pairs.
    words: Vec<u32>,
    /// Open-addressing table keyed by frontier, state and holes: fingerprint and newest record.
    table: Vec<(u32, ConfigId)>,
    occupied: usize,
    max_words: usize,
}

// Offsets of the header fields within a record.
const NEXT_RECORD: usize = 0;
const FRONTIER: usize = 1;
const STATE: usize = 2;
const HOLE_COUNT: usize = 3;
const GROUP_COUNT: usize = 4;
const HEADER_WORDS: usize = 5;
/// The `ConfigId` that marks an empty table slot or the end of a chain of records.
const NONE: u32 = u32::MAX;

/// Zobrist hash of a hole; combined by XOR.
pub(super) fn hole_hash(hole: u32) -> u64 {
    mix(u64::from(hole) + 1)
}

impl Memo {
    /// `max_words` is in 32-bit words.
    pub(super) fn new(max_words: usize) -> Self {
        Self { words: Vec::new(), table: alloc::vec![(0, NONE); 64], occupied: 0, max_words }
    }

    /// Returns the frontier, state and holes.
    pub(super) fn read(&self, config: ConfigId) -> (u32, StateId, &[u32]) {
        let offset = config as usize;
        let holes = &self.words[offset + HEADER_WORDS
            ..offset + HEADER_WORDS + self.words[offset + HOLE_COUNT] as usize];
        (self.words[offset + FRONTIER], self.words[offset + STATE], holes)
    }

    /// Memory used, in 32-bit words.
    fn used_words(&self) -> usize {
        self.words.len() + 2 * self.table.len()
    }

    /// Inserts a configuration unless it is dominated or would exceed the memory limit.
    /// `external_words` is memory used outside the memo that also counts towards the limit. Each
    /// dominance test adds one to `work`. `holes_hash` is the XOR of `hole_hash` over `holes`, and
    /// `use_counts` is indexed by group.
    pub(super) fn insert(
        &mut self,
        (frontier, state, holes): (u32, StateId, &[u32]),
        holes_hash: u64,
        use_counts: &[u32],
        external_words: usize,
        work: &mut u64,
    ) -> MemoInsert {
        let hash = mix(u64::from(frontier) << 32 | u64::from(state)) ^ holes_hash;
        let fingerprint = (hash >> 32) as u32;
        let mask = self.table.len() - 1;
        let mut slot = fingerprint as usize & mask;
        let mut chain_head = NONE;
        while self.table[slot].1 != NONE {
            let (slot_fingerprint, offset) = self.table[slot];
            if slot_fingerprint == fingerprint && self.read(offset) == (frontier, state, holes) {
                chain_head = offset;
                break;
            }
            slot = (slot + 1) & mask;
        }
        let mut record = chain_head;
        while record != NONE {
            *work += 1;
            if self.dominates(record, use_counts) {
                return MemoInsert::Dominated;
            }
            record = self.words[record as usize + NEXT_RECORD];
        }
        let config = self.words.len();
        if external_words + self.used_words() + HEADER_WORDS + holes.len() + 2 * use_counts.len()
            > self.max_words
        {
            return MemoInsert::Full;
        }
        let groups = use_counts.iter().filter(|count| **count > 0).count() as u32;
        self.words.extend([chain_head, frontier, state, holes.len() as u32, groups]);
        self.words.extend_from_slice(holes);
        for (group, count) in (0..).zip(use_counts).filter(|(_, count)| **count > 0) {
            self.words.extend([group, *count]);
        }
        self.table[slot] = (fingerprint, config as u32);
        if chain_head == NONE {
            self.occupied += 1;
            if self.occupied * 2 > self.table.len() {
                self.grow();
            }
        }
        MemoInsert::New(config as u32)
    }

    /// Whether `config` used no open operation beyond those in `use_counts`.
    fn dominates(&self, config: ConfigId, use_counts: &[u32]) -> bool {
        let offset = config as usize;
        let pairs_start = offset + HEADER_WORDS + self.words[offset + HOLE_COUNT] as usize;
        let pairs =
            &self.words[pairs_start..pairs_start + 2 * self.words[offset + GROUP_COUNT] as usize];
        pairs.chunks_exact(2).all(|pair| {
            let (group, stored_count) = (pair[0], pair[1]);
            stored_count <= use_counts[group as usize]
        })
    }

    fn grow(&mut self) {
        let size = self.table.len() * 2;
        let old_table = core::mem::replace(&mut self.table, alloc::vec![(0, NONE); size]);
        for entry in old_table.into_iter().filter(|(_, config)| *config != NONE) {
            let (fingerprint, _) = entry;
            let mut slot = fingerprint as usize & (size - 1);
            while self.table[slot].1 != NONE {
                slot = (slot + 1) & (size - 1);
            }
            self.table[slot] = entry;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn using_more_open_operations_is_dominated() {
        let mut memo = Memo::new(1_000);
        let mut work = 0;
        let (frontier, external_words) = (5, 0);
        let mut insert = |state, holes: &[u32], use_counts: &[u32]| {
            let holes_hash = holes.iter().fold(0, |holes_hash, hole| holes_hash ^ hole_hash(*hole));
            matches!(
                memo.insert(
                    (frontier, state, holes),
                    holes_hash,
                    use_counts,
                    external_words,
                    &mut work
                ),
                MemoInsert::New(_)
            )
        };
        assert!(insert(1, &[3], &[1, 1]));
        assert!(!insert(1, &[3], &[1, 1]));
        assert!(!insert(1, &[3], &[2, 1]));
        assert!(insert(1, &[3], &[2, 0]));
        assert!(insert(1, &[3], &[0, 2]));
        assert!(!insert(1, &[3], &[2, 2]));
        assert!(insert(2, &[3], &[2, 2]));
        assert!(insert(1, &[4], &[2, 2]));
        assert!(insert(1, &[], &[0, 0]));
        assert!(work > 0);
    }

    #[test]
    fn grows_until_memory_limit() {
        let mut memo = Memo::new(30_000);
        let mut work = 0;
        let mut insert = |memo: &mut Memo, state: StateId| {
            // Each configuration gets one hole, arbitrarily numbered like its state.
            let (frontier, hole, external_words) = (1, state, 0);
            memo.insert((frontier, state, &[hole]), hole_hash(hole), &[], external_words, &mut work)
        };
        for state in 0..2_000 {
            assert!(matches!(insert(&mut memo, state), MemoInsert::New(_)));
        }
        for state in 0..2_000 {
            assert_eq!(insert(&mut memo, state), MemoInsert::Dominated);
        }
        let full = (2_000..4_000).any(|state| insert(&mut memo, state) == MemoInsert::Full);
        assert!(full && memo.used_words() <= 30_000);
    }
}
