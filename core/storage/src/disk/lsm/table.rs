//! Immutable sorted tables (SSTables), and the manifest that lists them.
//!
//! An SSTable is a file of data blocks in key order, followed by a footer. The footer stays in
//! memory. It has the first key of each block and a Bloom filter, so a lookup reads at most one
//! block. For example, if the blocks begin at keys 10, 40 and 70, only the second can hold key 55.
//!
//! Writing a table does not yet make it part of the tree. That happens atomically, when a manifest
//! that lists it becomes durable.

use super::super::entry::{self, Entry, Key};
use super::super::files::{Block, BlockAddr, FileChange};
use super::bloom::BloomFilter;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Simulated size of the fixed part of a footer or manifest. Nothing is actually serialized.
const HEADER_BYTES: u64 = 32;
/// Simulated size of each key, block address or length in a footer or manifest.
const FIELD_BYTES: u64 = 8;

/// SSTable metadata, stored in the footer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SsTable {
    pub file: u32,
    pub first_key: Key,
    pub last_key: Key,
    /// The first key of each block.
    pub block_first_keys: Vec<Key>,
    pub filter: BloomFilter,
    pub entry_count: u32,
    pub tombstone_count: u32,
    /// Total size of the entries.
    pub bytes: u64,
}

/// A new SSTable that has not been written yet.
#[derive(Clone, Debug)]
pub struct BuiltTable {
    pub table: Rc<SsTable>,
    /// The writes that create the table's file: its data blocks, then the footer.
    pub changes: Vec<FileChange>,
}

impl SsTable {
    /// Divides `entries`, which must be sorted and non-empty, into blocks.
    /// `filter_omits_tombstones` enables a planted bug that leaves tombstones out of the Bloom
    /// filter.
    #[must_use]
    pub fn build(
        file: u32,
        entries: &[Entry],
        config: &super::LsmConfig,
        filter_omits_tombstones: bool,
    ) -> BuiltTable {
        let mut changes = Vec::new();
        let mut block_first_keys = Vec::new();
        let mut rest = entries;
        while let Some(first) = rest.first() {
            let mut bytes = 0;
            let fits = |entry: &&Entry| {
                bytes += entry.bytes();
                bytes <= u64::from(config.block_bytes)
            };
            // An entry that is larger than a block gets one to itself.
            let count = rest.iter().take_while(fits).count().max(1);
            let (block, tail) = rest.split_at(count);
            let addr = BlockAddr { file, block: block_first_keys.len() as u32 };
            changes.push(FileChange::Write(addr, Block::Data(block.into())));
            block_first_keys.push(first.key);
            rest = tail;
        }
        let filter_keys: Vec<Key> = entries
            .iter()
            .filter(|entry| !filter_omits_tombstones || !entry.is_tombstone())
            .map(|entry| entry.key)
            .collect();
        let table = Rc::new(Self {
            file,
            first_key: entries.first().map_or(0, |entry| entry.key),
            last_key: entries.last().map_or(0, |entry| entry.key),
            filter: BloomFilter::new(filter_keys.into_iter(), config.bloom_bits_per_key),
            entry_count: entries.len() as u32,
            tombstone_count: entries.iter().filter(|entry| entry.is_tombstone()).count() as u32,
            bytes: entry::bytes(entries),
            block_first_keys,
        });
        changes.push(FileChange::Write(table.footer_addr(), Block::SsTableFooter(table.clone())));
        BuiltTable { table, changes }
    }

    #[must_use]
    pub fn footer_addr(&self) -> BlockAddr {
        BlockAddr { file: self.file, block: self.block_first_keys.len() as u32 }
    }

    #[must_use]
    pub fn footer_bytes(&self) -> u64 {
        HEADER_BYTES + self.block_first_keys.len() as u64 * FIELD_BYTES + self.filter.bytes()
    }

    /// Whether the table's key range intersects `first..=last`.
    #[must_use]
    pub fn overlaps(&self, first: Key, last: Key) -> bool {
        self.first_key <= last && first <= self.last_key
    }

    /// The data block that covers `key`.
    #[must_use]
    pub fn block(&self, key: Key) -> BlockAddr {
        let upper = self.block_first_keys.partition_point(|first| *first <= key);
        BlockAddr { file: self.file, block: upper.saturating_sub(1) as u32 }
    }
}

/// The live SSTables and the start of WAL replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The manifest's version. Recovery uses the manifest with the highest one.
    pub version: u32,
    /// Recovery replays the WAL from this segment.
    pub first_wal_segment: u32,
    /// Upper bound on the sequence numbers in the tables.
    pub max_seq: u32,
    /// Each table's footer address, indexed by level, sorted run (newest first) and table.
    pub levels: Vec<Vec<Vec<BlockAddr>>>,
}

impl Manifest {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        // A run is stored as its length followed by one address per table.
        let run_bytes = |run: &Vec<BlockAddr>| (1 + run.len() as u64) * FIELD_BYTES;
        HEADER_BYTES + self.levels.iter().flatten().map(run_bytes).sum::<u64>()
    }
}
