//! Remembers the configurations that the search has visited (Lowe, 2017).
//!
//! Many orders of the same operations lead to the same state, and what can follow depends only on
//! that state and on the set of operations. The search therefore explores each such configuration
//! once. The parent module defines the terms.
//!
//! A bit set of the linearized operations would grow with the history. But rows are linearized
//! roughly in call order, so the set is stored as a *frontier*, the row after the last linearized
//! one, and the unlinearized *holes* before it. For example, if rows 0, 1 and 3 are linearized, the
//! frontier is 4 and row 2 is the only hole. The number of holes is bounded by the concurrency.
//!
//! Of the open operations, only the number used from each group is stored. Of two otherwise equal
//! configurations, one *dominates* the other if it used no more operations of any group. Open
//! operations are optional, so it can continue in every way that the other can, and the other need
//! not be explored.

use super::space::StateId;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// Identifies a stored configuration by the offset of its record in `Memo::words`.
pub(super) type ConfigId = u32;

/// A configuration without its use of open operations. Dominance relates only configurations with
/// equal keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConfigKey<'a> {
    pub(super) frontier: u32,
    pub(super) state: StateId,
    /// In ascending order.
    pub(super) holes: &'a [u32],
}

/// The result of offering a configuration to the memo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MemoInsert {
    New(ConfigId),
    /// An equal or dominating configuration was already visited.
    Dominated,
    /// The memory limit is reached.
    Full,
}

/// The visited configurations. There may be millions, so they are packed into one vector.
#[derive(Clone, Debug)]
pub(super) struct Memo {
    /// One record per configuration. A record consists of the header described below, the holes,
    /// and a group index and use count for each group that was used. Records with equal keys form a
    /// chain.
    words: Vec<u32>,
    /// A hash table of the chains, with linear probing. It doubles when it is half full.
    table: Vec<Slot>,
    /// The number of slots in use.
    occupied: usize,
    max_words: usize,
}

/// An entry of `Memo::table`.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// Half of the key's hash. It rules out most other keys without a look at their records.
    fingerprint: u32,
    /// The newest record with the key, or `NONE` if the slot is free.
    chain_head: ConfigId,
}

const FREE_SLOT: Slot = Slot { fingerprint: 0, chain_head: NONE };
const INITIAL_SLOTS: usize = 64;
const WORDS_PER_SLOT: usize = 2;
/// A group index and its use count.
const WORDS_PER_GROUP: usize = 2;

// Offsets of the header fields within a record.
const NEXT_RECORD: usize = 0;
const FRONTIER: usize = 1;
const STATE: usize = 2;
const HOLE_COUNT: usize = 3;
const GROUP_COUNT: usize = 4;
const HEADER_WORDS: usize = 5;
/// The `ConfigId` that marks an empty table slot or the end of a chain of records.
const NONE: u32 = u32::MAX;

/// The hash of one hole. A set of holes hashes to the XOR of these (Zobrist hashing), which the
/// search can update in constant time when a hole comes or goes.
pub(super) fn hole_hash(hole: u32) -> u64 {
    mix(u64::from(hole) + 1)
}

impl Memo {
    /// `max_words` is in 32-bit words.
    pub(super) fn new(max_words: usize) -> Self {
        Self {
            words: Vec::new(),
            table: alloc::vec![FREE_SLOT; INITIAL_SLOTS],
            occupied: 0,
            max_words,
        }
    }

    pub(super) fn read(&self, config: ConfigId) -> ConfigKey<'_> {
        let record = &self.words[config as usize..];
        let holes = &record[HEADER_WORDS..][..record[HOLE_COUNT] as usize];
        ConfigKey { frontier: record[FRONTIER], state: record[STATE], holes }
    }

    /// Memory used, in 32-bit words.
    fn used_words(&self) -> usize {
        self.words.len() + WORDS_PER_SLOT * self.table.len()
    }

    /// Inserts a configuration unless it is dominated or would exceed the memory limit.
    /// `external_words` is memory used outside the memo that also counts towards the limit. Each
    /// dominance test adds one to `work`. `holes_hash` is the XOR of `hole_hash` over the holes,
    /// and `use_counts` is indexed by group.
    pub(super) fn insert(
        &mut self,
        key: ConfigKey<'_>,
        holes_hash: u64,
        use_counts: &[u32],
        external_words: usize,
        work: &mut u64,
    ) -> MemoInsert {
        let ConfigKey { frontier, state, holes } = key;
        let hash = mix(u64::from(frontier) << 32 | u64::from(state)) ^ holes_hash;
        let fingerprint = (hash >> 32) as u32;
        let slot = self.find_slot(key, fingerprint);
        let chain_head = self.table[slot].chain_head;

        let mut record = chain_head;
        while record != NONE {
            *work += 1;
            if self.dominates(record, use_counts) {
                return MemoInsert::Dominated;
            }
            record = self.words[record as usize + NEXT_RECORD];
        }
        let config = self.words.len();
        let max_record_words = HEADER_WORDS + holes.len() + WORDS_PER_GROUP * use_counts.len();
        let must_grow = chain_head == NONE && (self.occupied + 1) * 2 > self.table.len();
        let growth_words = if must_grow { WORDS_PER_SLOT * self.table.len() } else { 0 };
        if external_words + self.used_words() + max_record_words + growth_words > self.max_words {
            return MemoInsert::Full;
        }
        let groups = use_counts.iter().filter(|count| **count > 0).count() as u32;
        self.words.extend([chain_head, frontier, state, holes.len() as u32, groups]);
        self.words.extend_from_slice(holes);
        for (group, count) in (0..).zip(use_counts).filter(|(_, count)| **count > 0) {
            self.words.extend([group, *count]);
        }
        self.table[slot] = Slot { fingerprint, chain_head: config as u32 };
        if chain_head == NONE {
            self.occupied += 1;
        }
        if must_grow {
            self.grow();
        }
        MemoInsert::New(config as u32)
    }

    /// The slot of the chain for `key`, or the free slot where that chain belongs.
    fn find_slot(&self, key: ConfigKey<'_>, fingerprint: u32) -> usize {
        let mask = self.table.len() - 1;
        let mut index = fingerprint as usize & mask;
        loop {
            let slot = self.table[index];
            let is_free = slot.chain_head == NONE;
            if is_free || (slot.fingerprint == fingerprint && self.read(slot.chain_head) == key) {
                return index;
            }
            index = (index + 1) & mask;
        }
    }

    /// Whether `config` used no open operation beyond those in `use_counts`.
    fn dominates(&self, config: ConfigId, use_counts: &[u32]) -> bool {
        let record = &self.words[config as usize..];
        let pairs_start = HEADER_WORDS + record[HOLE_COUNT] as usize;
        let pairs = &record[pairs_start..][..WORDS_PER_GROUP * record[GROUP_COUNT] as usize];
        let (pairs, _) = pairs.as_chunks::<WORDS_PER_GROUP>();
        pairs.iter().all(|&[group, stored_count]| stored_count <= use_counts[group as usize])
    }

    fn grow(&mut self) {
        let size = self.table.len() * 2;
        let old_table = core::mem::replace(&mut self.table, alloc::vec![FREE_SLOT; size]);
        for entry in old_table.into_iter().filter(|entry| entry.chain_head != NONE) {
            let mut slot = entry.fingerprint as usize & (size - 1);
            while self.table[slot].chain_head != NONE {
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
                    ConfigKey { frontier, state, holes },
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
            let key = ConfigKey { frontier, state, holes: &[hole] };
            memo.insert(key, hole_hash(hole), &[], external_words, &mut work)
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

    #[test]
    fn doubling_the_table_counts_towards_the_memory_limit() {
        // The records that fill half of the initial table fit, but a larger table does not.
        let max_words = 350;
        let mut memo = Memo::new(max_words);
        let (holes_hash, external_words) = (0, 0);
        for state in 0..INITIAL_SLOTS as StateId {
            let key = ConfigKey { frontier: 1, state, holes: &[] };
            memo.insert(key, holes_hash, &[], external_words, &mut 0);
        }
        assert!(memo.used_words() <= max_words);
    }
}
