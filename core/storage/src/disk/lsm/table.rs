//! Immutable sorted tables (SSTables) and the manifest.

use super::super::entry::{self, Entry, Key};
use super::super::files::{Block, Change, Place};
use super::bloom::Bloom;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// SSTable metadata, stored in the footer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    pub file: u32,
    pub first: Key,
    pub last: Key,
    /// The first key of each block.
    pub index: Vec<Key>,
    pub filter: Bloom,
    pub entries: u32,
    pub tombstones: u32,
    /// Total size of the entries.
    pub bytes: u64,
}

#[derive(Clone, Debug)]
pub struct Built {
    pub table: Rc<Table>,
    /// Data blocks followed by the footer.
    pub changes: Vec<Change>,
}

impl Table {
    /// `entries` must be sorted and non-empty.
    #[must_use]
    pub fn build(file: u32, entries: &[Entry], setting: &super::Setting, blind: bool) -> Built {
        let mut changes = Vec::new();
        let mut index = Vec::new();
        let mut rest = entries;
        while let Some(first) = rest.first() {
            let mut bytes = 0;
            let fits = |entry: &&Entry| {
                bytes += entry.bytes();
                bytes <= u64::from(setting.block)
            };
            let count = rest.iter().take_while(fits).count().max(1);
            let (block, behind) = rest.split_at(count);
            let place = Place { file, block: index.len() as u32 };
            changes.push(Change::Write(place, Block::Data(block.into())));
            index.push(first.key);
            rest = behind;
        }
        let known: Vec<Key> = entries
            .iter()
            .filter(|entry| !blind || entry.len.is_some())
            .map(|entry| entry.key)
            .collect();
        let table = Rc::new(Self {
            file,
            first: entries.first().map_or(0, |entry| entry.key),
            last: entries.last().map_or(0, |entry| entry.key),
            filter: Bloom::new(known.into_iter(), setting.filter),
            entries: entries.len() as u32,
            tombstones: entries.iter().filter(|entry| entry.len.is_none()).count() as u32,
            bytes: entry::bytes(entries),
            index,
        });
        changes.push(Change::Write(table.place(), Block::Table(table.clone())));
        Built { table, changes }
    }

    #[must_use]
    pub fn place(&self) -> Place {
        Place { file: self.file, block: self.index.len() as u32 }
    }

    #[must_use]
    pub fn own_bytes(&self) -> u64 {
        32 + self.index.len() as u64 * 8 + self.filter.bytes()
    }

    #[must_use]
    pub fn meets(&self, first: Key, last: Key) -> bool {
        self.first <= last && first <= self.last
    }

    /// The data block that covers `key`.
    #[must_use]
    pub fn block(&self, key: Key) -> Place {
        let behind = self.index.partition_point(|first| *first <= key);
        Place { file: self.file, block: behind.saturating_sub(1) as u32 }
    }
}

/// The live SSTables and the start of WAL replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// Recovery uses the highest number.
    pub number: u32,
    /// The first file of the log that is still needed.
    pub log: u32,
    /// Upper bound on the sequence numbers in the tables.
    pub seq: u32,
    /// Footer addresses by level and run, newest run first.
    pub levels: Vec<Vec<Vec<Place>>>,
}

impl Manifest {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        32 + self.levels.iter().flatten().map(|run| 8 + run.len() as u64 * 8).sum::<u64>()
    }
}
