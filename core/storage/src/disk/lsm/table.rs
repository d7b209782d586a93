//! Tables: sorted entries in blocks, with an index and a filter. A table is never changed once it is written.

use super::super::entry::{self, Entry, Key};
use super::super::files::{Block, Change, Place};
use super::bloom::Bloom;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// What is known of a table without reading its entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// Its file.
    pub file: u32,
    /// Its first key.
    pub first: Key,
    /// Its last key.
    pub last: Key,
    /// The first key of each block.
    pub index: Vec<Key>,
    /// Which keys are surely not in it.
    pub filter: Bloom,
    /// How many entries it has.
    pub entries: u32,
    /// How many of them say that a key is deleted.
    pub tombstones: u32,
    /// How many bytes its entries take.
    pub bytes: u64,
}

/// A table that is to be written.
#[derive(Clone, Debug)]
pub struct Built {
    /// What is known of it.
    pub table: Rc<Table>,
    /// Its blocks, with their places; the last one is the table's own.
    pub changes: Vec<Change>,
}

impl Table {
    /// Makes a table of entries, which are in the order of their keys and not none.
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

    /// Where its own block lies, behind all others.
    #[must_use]
    pub fn place(&self) -> Place {
        Place { file: self.file, block: self.index.len() as u32 }
    }

    /// How many bytes its own block takes.
    #[must_use]
    pub fn own_bytes(&self) -> u64 {
        32 + self.index.len() as u64 * 8 + self.filter.bytes()
    }

    /// True if it has keys within these.
    #[must_use]
    pub fn meets(&self, first: Key, last: Key) -> bool {
        self.first <= last && first <= self.last
    }

    /// The block in which a key lies or would lie.
    #[must_use]
    pub fn block(&self, key: Key) -> Place {
        let behind = self.index.partition_point(|first| *first <= key);
        Place { file: self.file, block: behind.saturating_sub(1) as u32 }
    }
}

/// Which tables count, and where the log begins that tells what is in none of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The number of the manifest: the larger one counts.
    pub number: u32,
    /// The first file of the log that is still needed.
    pub log: u32,
    /// The number of the last write that may be in a table.
    pub seq: u32,
    /// The levels, each with its runs, the newest one first; each run with the places of its tables' own blocks.
    pub levels: Vec<Vec<Vec<Place>>>,
}

impl Manifest {
    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        32 + self.levels.iter().flatten().map(|run| 8 + run.len() as u64 * 8).sum::<u64>()
    }
}
