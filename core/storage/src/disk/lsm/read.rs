//! Gets and scans in an LSM tree.
//!
//! A key may have entries in the memtables and in several runs, and only the newest counts. A get
//! therefore searches them from newest to oldest and stops at the first entry, skipping the tables
//! whose Bloom filter rules the key out. If that entry is a tombstone, the key is absent.
//!
//! A scan has to merge all of them. It works in rounds, each of which takes one block per run. For
//! example, if the next blocks of two runs begin at keys 40 and 25, the round's result is complete
//! only up to 24, and the next round starts at 25.
//!
//! A read that needs an uncached block is parked, and runs again once the block is loaded. Its
//! response waits until the writes that it has observed are durable (see `wal`). The parent module
//! defines the terms.

use super::super::engine::{EngineOutput, StorageOp, StorageResponse};
use super::super::entry::{Entry, Key, sort_and_keep_newest};
use super::super::files::BlockAddr;
use super::super::pending_reads::{PinnedBlock, Task};
use super::{Lsm, Memtable};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Entries taken from each memtable per scan round.
const SCAN_BATCH: usize = 64;

/// The inputs of one round of a scan.
struct ScanRound {
    /// The entries taken from the memtables.
    entries: Vec<Entry>,
    /// One block of each run that has keys left to scan.
    blocks: Vec<BlockAddr>,
    /// The inputs hold every entry up to this key. A later key must wait for another round, since
    /// its newest entry may be among those that this round does not read.
    complete_through: Key,
}

impl Lsm {
    /// Runs a read until it completes or misses the cache.
    pub(super) fn read(&mut self, mut task: Task, out: &mut EngineOutput) {
        let result = match task.op {
            StorageOp::Scan { start, limit } => self.try_scan(&mut task, start, limit, out),
            // Writes never take this path.
            op => self.try_get(&mut task, op.key(), out),
        };
        if let Err(uncached_block) = result {
            let bytes = u64::from(self.config.block_bytes);
            self.pending_reads.wait_for_block(task, uncached_block, bytes, &mut out.reads);
        }
    }

    /// Answers a get. `Err` is an uncached block that must be read first.
    fn try_get(
        &mut self,
        task: &mut Task,
        key: Key,
        out: &mut EngineOutput,
    ) -> Result<(), BlockAddr> {
        // Each attempt starts from the beginning, so only the last one counts.
        task.cost.blocks_accessed = 0;
        let newest = self.find(key, &task.pinned_blocks, &mut task.cost.blocks_accessed)?;
        let response = StorageResponse::GetResult(newest.filter(|entry| !entry.is_tombstone()));
        let unsynced_seq = self.wal.last_unsynced(key, key);
        self.wal.respond_when_durable(task.op_id, response, task.cost, unsynced_seq, out);
        Ok(())
    }

    /// Answers a scan. `Err` is an uncached block that must be read first.
    fn try_scan(
        &mut self,
        task: &mut Task,
        start: Key,
        limit: u32,
        out: &mut EngineOutput,
    ) -> Result<(), BlockAddr> {
        self.scan(task, limit as usize)?;
        let found = core::mem::take(&mut task.scan_results);
        let unsynced_seq = self.wal.last_unsynced_in_scan(start, limit, &found);
        let response = StorageResponse::Scanned(found);
        self.wal.respond_when_durable(task.op_id, response, task.cost, unsynced_seq, out);
        Ok(())
    }

    /// A block that the task has pinned or the cache holds. `Err` is its address otherwise.
    fn block_in_memory(
        &mut self,
        addr: BlockAddr,
        pinned: &[PinnedBlock],
    ) -> Result<Rc<[Entry]>, BlockAddr> {
        if let Some(block) = pinned.iter().find(|block| block.addr == addr) {
            return Ok(block.entries.clone());
        }
        self.cache.get(addr).cloned().ok_or(addr)
    }

    /// The key's newest entry. `Err` is an uncached block that must be read from disk first.
    fn find(
        &mut self,
        key: Key,
        pinned: &[PinnedBlock],
        blocks_accessed: &mut u32,
    ) -> Result<Option<Entry>, BlockAddr> {
        let tables = [Some(&self.memtable), self.frozen.as_deref()];
        let in_memory = |table: &Memtable| table.entries.get(&key).copied();
        if let Some(entry) = tables.into_iter().flatten().find_map(in_memory) {
            return Ok(Some(entry));
        }
        let may_contain = |table: &&Rc<super::table::SsTable>| {
            table.overlaps(key, key) && table.filter.may_contain(key)
        };
        let addrs = self.levels.tables().filter(may_contain).map(|table| table.block(key));
        let addrs: Vec<BlockAddr> = addrs.collect();
        for addr in addrs {
            let block = self.block_in_memory(addr, pinned)?;
            *blocks_accessed += 1;
            if let Ok(index) = block.binary_search_by_key(&key, |entry| entry.key) {
                return Ok(Some(block[index]));
            }
        }
        Ok(None)
    }

    /// Collects up to `count` entries in `task.scan_results`, one round after another. `Err` is an
    /// uncached block that must be read first.
    fn scan(&mut self, task: &mut Task, count: usize) -> Result<(), BlockAddr> {
        loop {
            let from = task.resume_key;
            let ScanRound { mut entries, blocks, complete_through } = self.plan_scan_round(from);
            // A miss leaves the task unchanged, so that the round can be repeated.
            for addr in &blocks {
                let block = self.block_in_memory(*addr, &task.pinned_blocks)?;
                entries.extend(block.iter().filter(|entry| entry.key >= from));
            }
            entries.retain(|entry| entry.key <= complete_through);
            sort_and_keep_newest(&mut entries);
            task.scan_results.extend(entries.iter().filter(|entry| !entry.is_tombstone()));
            task.cost.blocks_accessed += blocks.len() as u32;
            if task.scan_results.len() >= count || complete_through == Key::MAX {
                task.scan_results.truncate(count);
                return Ok(());
            }
            task.resume_key = complete_through + 1;
            task.pinned_blocks.clear();
        }
    }

    /// Chooses the inputs of the round that starts at the key `from`.
    fn plan_scan_round(&self, from: Key) -> ScanRound {
        let mut complete_through = Key::MAX;
        let mut entries: Vec<Entry> = Vec::new();
        for table in [Some(&self.memtable), self.frozen.as_deref()].into_iter().flatten() {
            let previous_len = entries.len();
            entries.extend(table.entries.range(from..).take(SCAN_BATCH).map(|(_, entry)| *entry));
            let may_have_more = entries.len() - previous_len == SCAN_BATCH;
            if may_have_more && let Some(last_taken) = entries.last() {
                complete_through = complete_through.min(last_taken.key);
            }
        }
        let mut blocks = Vec::new();
        for run in self.levels.runs_by_level.iter().flatten() {
            let index = run.partition_point(|table| table.last_key < from);
            let Some(table) = run.get(index) else { continue };
            let addr = table.block(from);
            blocks.push(addr);
            // The run's next block is in the same table, or else is the first of the next table.
            let next_in_table = table.block_first_keys.get(addr.block as usize + 1).copied();
            let next_table = run.get(index + 1).map(|next| next.first_key);
            if let Some(next_block_start) = next_in_table.or(next_table) {
                complete_through = complete_through.min(next_block_start.saturating_sub(1));
            }
        }
        ScanRound { entries, blocks, complete_through }
    }
}
