//! The rows that a storage node holds in memory. A request for others first waits for the disk.

use super::shard::PendingCall;
use crate::Timer;
use crate::machine::ProcessContext;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::hash::StableHasher;
use shardlab_sql::Value;
use shardlab_sql::executor::ScannedRow;
use shardlab_sql::shard::Change;
use shardlab_storage::disk::{BlockAddr, cache::BlockCache};

/// The sizes of rows that are not in memory.
type Misses = BTreeMap<BlockAddr, u64>;

#[derive(Clone, Debug)]
pub(super) struct Memory {
    rows: BlockCache<()>,
    disk_reads: BTreeMap<u64, (PendingCall, Misses)>,
    last_read: u64,
}

/// A row's address, derived from its row ID, and its size.
fn locate(table: &str, row: &[Value]) -> (BlockAddr, u64) {
    let hash = StableHasher::of(&(table, row.last()));
    (
        BlockAddr { file: (hash >> 32) as u32, block: hash as u32 },
        row.iter().map(Value::size_bytes).sum(),
    )
}

impl Memory {
    pub(super) fn new(bytes: u64) -> Self {
        Self { rows: BlockCache::new(bytes), disk_reads: BTreeMap::new(), last_read: 0 }
    }

    /// Returns the call if all its rows are in memory, and otherwise starts a disk read.
    pub(super) fn fetch(
        &mut self,
        mut pending: PendingCall,
        rows: &[ScannedRow],
        ctx: &mut ProcessContext<'_>,
    ) -> Option<PendingCall> {
        let located = rows.iter().map(|ScannedRow { table, row }| locate(table, row));
        let misses: Misses = located.filter(|(addr, _)| self.rows.get(*addr).is_none()).collect();
        pending.memory_hit = Some(misses.is_empty());
        if misses.is_empty() {
            return Some(pending);
        }
        self.last_read += 1;
        ctx.read_disk(Timer::DiskRead(self.last_read), misses.values().sum());
        self.disk_reads.insert(self.last_read, (pending, misses));
        None
    }

    pub(super) fn finish_read(&mut self, id: u64) -> Option<PendingCall> {
        let (pending, misses) = self.disk_reads.remove(&id)?;
        for (addr, bytes) in misses {
            self.rows.put(addr, (), bytes);
        }
        Some(pending)
    }

    pub(super) fn on_commit(&mut self, changes: &[Rc<Change>]) {
        for (addr, bytes) in
            changes.iter().filter_map(|it| Some(locate(&it.table, it.after.row()?)))
        {
            self.rows.put(addr, (), bytes);
        }
    }
}
