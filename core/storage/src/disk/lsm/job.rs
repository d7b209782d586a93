//! Flushes and compactions, divided into small steps of I/O.
//!
//! A compaction reads its input tables, merges them, keeping only the newest entry of each key, and
//! writes the result as new tables. For example, merging `a=2, b=deleted` with the older `a=1, b=1,
//! c=1` gives `a=2, c=1`, provided that no deeper level can contain `b`. A flush has its entries in
//! memory and only writes.
//!
//! A `Job` hands out these reads and writes one at a time, so that client operations can use the
//! disk in between. The parent module issues them, writes the manifest and deletes the inputs. It
//! also defines the terms.

use super::super::engine::StorageBugs;
use super::super::entry::{Entry, sort_and_keep_newest};
use super::super::files::{Block, BlockAddr, BlockRead, FileChange};
use super::LsmConfig;
use super::levels::{CompactionPlan, Levels, SortedRun};
use super::table::SsTable;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Bounded so that foreground I/O can interleave.
const BLOCKS_PER_IO: u32 = 16;

/// The parts of the tree that a job needs in order to build tables.
#[derive(Debug)]
pub struct JobContext<'a> {
    pub config: &'a LsmConfig,
    pub bugs: StorageBugs,
    /// The next file ID to allocate.
    pub next_file: &'a mut u32,
}

/// How far a job has come, counting both the bytes to read and those to write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobProgress {
    pub done_bytes: u64,
    pub total_bytes: u64,
}

/// A flush or compaction in progress.
#[derive(Clone, Debug)]
pub struct Job {
    /// `None` for a flush.
    pub compaction_plan: Option<CompactionPlan>,
    /// The new tables. For a compaction, this is empty until the merge.
    pub output: SortedRun,
    /// For a flush, the first WAL segment still needed afterwards.
    pub first_wal_segment: Option<u32>,
    /// The job waits for a read or write, and issues nothing else meanwhile.
    pub io_in_flight: bool,
    /// A durable manifest references the output.
    pub installed: bool,
    /// Bytes to read plus bytes to write.
    total_bytes: u64,
    done_bytes: u64,
    reads: VecDeque<BlockRead>,
    input_entries: Vec<Entry>,
    write_batches: VecDeque<Vec<FileChange>>,
}

impl Job {
    fn new(compaction_plan: Option<CompactionPlan>, first_wal_segment: Option<u32>) -> Self {
        Self {
            compaction_plan,
            output: SortedRun::new(),
            first_wal_segment,
            io_in_flight: false,
            installed: false,
            total_bytes: 0,
            done_bytes: 0,
            reads: VecDeque::new(),
            input_entries: Vec::new(),
            write_batches: VecDeque::new(),
        }
    }

    /// Flushes a memtable whose WAL ends before `first_wal_segment`.
    pub fn flush(entries: &[Entry], first_wal_segment: u32, context: &mut JobContext<'_>) -> Self {
        let mut job = Self::new(None, Some(first_wal_segment));
        job.build_tables(entries, context);
        job
    }

    /// Plans the reads of a compaction. Its writes are known only after the merge. A table that
    /// can move down a level as it is needs neither.
    pub fn compaction(plan: CompactionPlan) -> Self {
        let mut reads = VecDeque::new();
        // Under levelled compaction, the inputs include all overlapping tables, so a single input
        // overlaps nothing. A table with tombstones is still rewritten, so that the merge can
        // drop them.
        let no_overlap = plan.source_level > 0 && plan.inputs.len() == 1;
        if no_overlap && plan.inputs.iter().all(|table| table.tombstone_count == 0) {
            // Trivial move: the table changes level without a rewrite.
            let output = plan.inputs.clone();
            return Self { output, ..Self::new(Some(plan), None) };
        }
        let mut total_bytes = 0;
        for table in &plan.inputs {
            let blocks = table.block_first_keys.len() as u32;
            total_bytes += table.bytes;
            for block in (0..blocks).step_by(BLOCKS_PER_IO as usize) {
                let count = BLOCKS_PER_IO.min(blocks - block);
                let bytes = table.bytes * u64::from(count) / u64::from(blocks.max(1));
                let first_block = BlockAddr { file: table.file, block };
                // The engine assigns the ID when it issues the read.
                reads.push_back(BlockRead { id: 0, first_block, count, bytes });
            }
        }
        // Until the merge, assume that the output is as large as the input.
        Self { reads, total_bytes: total_bytes * 2, ..Self::new(Some(plan), None) }
    }

    /// Splits entries into SSTables and queues their writes.
    fn build_tables(&mut self, mut entries: &[Entry], context: &mut JobContext<'_>) {
        while !entries.is_empty() {
            let mut bytes = 0;
            let fits = |entry: &&Entry| {
                bytes += entry.bytes();
                // A flush produces one table. A compaction cuts its tables at the memtable size.
                self.compaction_plan.is_none() || bytes <= context.config.memtable_bytes
            };
            let count = entries.iter().take_while(fits).count().max(1);
            let (table_entries, rest) = entries.split_at(count);
            let file = *context.next_file;
            *context.next_file += 1;
            let built = SsTable::build(
                file,
                table_entries,
                context.config,
                context.bugs.filter_omits_tombstones,
            );
            self.output.push(built.table);
            for chunk in built.changes.chunks(BLOCKS_PER_IO as usize) {
                self.write_batches.push_back(chunk.to_vec());
            }
            entries = rest;
        }
        let bytes = |chunk: &Vec<FileChange>| chunk.iter().map(FileChange::bytes).sum::<u64>();
        self.total_bytes = self.done_bytes + self.write_batches.iter().map(bytes).sum::<u64>();
    }

    pub fn next_read(&mut self) -> Option<BlockRead> {
        self.reads.pop_front()
    }

    /// Buffers input blocks and merges them after the last read.
    pub fn on_read_complete(
        &mut self,
        blocks: &[Block],
        levels: &Levels,
        context: &mut JobContext<'_>,
    ) {
        for block in blocks {
            if let Block::Data(entries) = block {
                self.done_bytes += block.bytes();
                self.input_entries.extend_from_slice(entries);
            }
        }
        if !self.reads.is_empty() {
            return;
        }
        let mut entries = core::mem::take(&mut self.input_entries);
        sort_and_keep_newest(&mut entries);
        if let Some(plan) = &self.compaction_plan {
            // A tombstone is kept only if it may hide an entry in a deeper level.
            let keeps_tombstone =
                |key| !context.bugs.early_tombstone_drop && levels.may_exist_below(key, plan);
            entries.retain(|entry| !entry.is_tombstone() || keeps_tombstone(entry.key));
        }
        self.build_tables(&entries, context);
    }

    #[must_use]
    pub fn progress(&self) -> JobProgress {
        JobProgress { done_bytes: self.done_bytes, total_bytes: self.total_bytes }
    }

    /// The next blocks of the output to write.
    pub fn next_write(&mut self) -> Option<Vec<FileChange>> {
        let chunk = self.write_batches.pop_front()?;
        self.done_bytes += chunk.iter().map(FileChange::bytes).sum::<u64>();
        Some(chunk)
    }

    /// Whether all table I/O has been issued, leaving only the manifest update.
    #[must_use]
    pub fn is_table_io_issued(&self) -> bool {
        self.reads.is_empty() && self.write_batches.is_empty()
    }
}
