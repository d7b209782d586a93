//! Incremental flush and compaction jobs: read the inputs, merge, write SSTables, write the
//! manifest, delete the inputs.

use super::super::engine::Mistakes;
use super::super::entry::{Entry, newest};
use super::super::files::{Block, Change, Place, Read};
use super::Setting;
use super::levels::{Levels, Pick, Run};
use super::table::Table;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Bounded so that foreground I/O can interleave.
const STRETCH: u32 = 16;

#[derive(Clone, Debug)]
pub struct Job {
    /// `None` for a flush.
    pub pick: Option<Pick>,
    pub output: Run,
    /// For a flush, the first WAL segment still needed afterwards.
    pub log: Option<u32>,
    /// An I/O is in flight.
    pub busy: bool,
    /// A durable manifest references the output.
    pub listed: bool,
    /// Bytes to read plus bytes to write.
    pub all: u64,
    pub done: u64,
    reads: VecDeque<Read>,
    read: Vec<Entry>,
    chunks: VecDeque<Vec<Change>>,
}

impl Job {
    fn new(pick: Option<Pick>, log: Option<u32>) -> Self {
        let (output, read) = (Run::new(), Vec::new());
        let (reads, chunks) = (VecDeque::new(), VecDeque::new());
        Self { pick, output, log, busy: false, listed: false, all: 0, done: 0, reads, read, chunks }
    }

    /// Flushes a memtable whose WAL ends before segment `log`.
    pub fn flush(
        entries: &[Entry],
        log: u32,
        set: (&Setting, Mistakes),
        file: &mut impl FnMut() -> u32,
    ) -> Self {
        let mut job = Self::new(None, Some(log));
        job.build(entries, set, file);
        job
    }

    pub fn merge(pick: Pick) -> Self {
        let mut reads = VecDeque::new();
        let meets_nothing = pick.from > 0 && pick.inputs.len() == 1;
        if meets_nothing && pick.inputs.iter().all(|table| table.tombstones == 0) {
            // Trivial move: the table changes level without a rewrite.
            let output = pick.inputs.clone();
            return Self { output, ..Self::new(Some(pick), None) };
        }
        let mut all = 0;
        for table in &pick.inputs {
            let blocks = table.index.len() as u32;
            all += table.bytes;
            for block in (0..blocks).step_by(STRETCH as usize) {
                let count = STRETCH.min(blocks - block);
                let bytes = table.bytes * u64::from(count) / u64::from(blocks.max(1));
                let from = Place { file: table.file, block };
                reads.push_back(Read { id: 0, from, count, bytes });
            }
        }
        Self { reads, all: all * 2, ..Self::new(Some(pick), None) }
    }

    /// Splits entries into SSTables and queues their writes.
    fn build(
        &mut self,
        mut entries: &[Entry],
        (setting, mistakes): (&Setting, Mistakes),
        file: &mut impl FnMut() -> u32,
    ) {
        while !entries.is_empty() {
            let mut bytes = 0;
            let fits = |entry: &&Entry| {
                bytes += entry.bytes();
                // A flush always produces a single table.
                self.pick.is_none() || bytes <= setting.memtable
            };
            let count = entries.iter().take_while(fits).count().max(1);
            let (own, rest) = entries.split_at(count);
            let built = Table::build(file(), own, setting, mistakes.blind_filter);
            self.output.push(built.table);
            for chunk in built.changes.chunks(STRETCH as usize) {
                self.chunks.push_back(chunk.to_vec());
            }
            entries = rest;
        }
        let bytes = |chunk: &Vec<Change>| chunk.iter().map(Change::bytes).sum::<u64>();
        self.all = self.done + self.chunks.iter().map(bytes).sum::<u64>();
    }

    pub fn next_read(&mut self) -> Option<Read> {
        self.reads.pop_front()
    }

    /// Buffers input blocks and merges them after the last read.
    pub fn fetched(
        &mut self,
        blocks: &[Block],
        levels: &Levels,
        set: (&Setting, Mistakes),
        file: &mut impl FnMut() -> u32,
    ) {
        for block in blocks {
            if let Block::Data(entries) = block {
                self.done += block.bytes();
                self.read.extend_from_slice(entries);
            }
        }
        if !self.reads.is_empty() {
            return;
        }
        let mut entries = core::mem::take(&mut self.read);
        newest(&mut entries);
        if let Some(pick) = &self.pick {
            let stays = |entry: &Entry| {
                entry.len.is_some() || !set.1.early_drop && levels.lies_deeper(entry.key, pick)
            };
            entries.retain(stays);
        }
        self.build(&entries, set, file);
    }

    pub fn next_write(&mut self) -> Option<Vec<Change>> {
        let chunk = self.chunks.pop_front()?;
        self.done += chunk.iter().map(Change::bytes).sum::<u64>();
        Some(chunk)
    }

    /// True if it has nothing more to read or write but the manifest.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.reads.is_empty() && self.chunks.is_empty()
    }
}
