//! Simulates a storage node whose rows do not all fit in memory (the option `memory`).
//!
//! The shard's store really holds every row, so only the delay is simulated. A cache of limited
//! size records which rows count as being in memory, without their contents. A request that needs
//! other rows waits for one disk read of their total size, after which they are cached. A committed
//! write caches its row too. A skewed workload thus stays fast, whereas a scan of a large table
//! waits.
//!
//! For example, a request for three rows, of which one is cached, waits for one read of the other
//! two. If they all fit in the cache, repeating the request needs no read.

use super::shard::PendingCall;
use crate::Timer;
use crate::system::machine::ProcessContext;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_sql::Value;
use shardlab_sql::executor::ScannedRow;
use shardlab_sql::shard::SharedChange;
use shardlab_storage::disk::{BlockAddr, cache::BlockCache};

/// The working set is taken to be this many of the latest rows read, so one scan can replace it.
const WORKING_SET_READS: usize = 100;

/// The sizes of rows that are not in memory.
type Misses = BTreeMap<BlockAddr, u64>;

/// The rows that a storage node holds in memory, and its disk reads in progress.
#[derive(Clone, Debug)]
pub(super) struct Memory {
    /// Each row is one block of the storage engine's cache.
    rows: BlockCache<()>,
    disk_reads: BTreeMap<u64, DiskRead>,
    /// The number of the latest disk read, which identifies its timer.
    last_read: u64,
    /// The rows of the latest reads, oldest first. They are kept only for display.
    recently_read: VecDeque<BlockAddr>,
}

/// Where a stored row is, and whether it is in regular use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct RowResidence {
    pub is_in_memory: bool,
    pub is_in_working_set: bool,
}

#[derive(Clone, Debug)]
struct DiskRead {
    pending: PendingCall,
    misses: Misses,
}

/// A row's address in the cache: a hash of its table and its row ID, which is its last value.
fn address(table: &str, row: &[Value]) -> BlockAddr {
    let hash = StableHasher::of(&(table, row.last()));
    BlockAddr { file: (hash >> 32) as u32, block: hash as u32 }
}

fn size_bytes(row: &[Value]) -> u64 {
    row.iter().map(Value::size_bytes).sum()
}

impl Memory {
    pub(super) fn new(bytes: u64) -> Self {
        Self {
            rows: BlockCache::new(bytes),
            disk_reads: BTreeMap::new(),
            last_read: 0,
            recently_read: VecDeque::new(),
        }
    }

    pub(super) fn residences(
        &self,
        table: &str,
        rows: impl Iterator<Item = impl AsRef<[Value]>>,
    ) -> Vec<RowResidence> {
        // A lookup marks its row as referenced, which would change the later evictions.
        let mut cached = self.rows.clone();
        let residence = |addr| RowResidence {
            is_in_memory: cached.get(addr).is_some(),
            is_in_working_set: self.recently_read.contains(&addr),
        };
        rows.map(|row| address(table, row.as_ref())).map(residence).collect()
    }

    /// Returns the call if all its rows are in memory, and otherwise starts a disk read.
    pub(super) fn fetch(
        &mut self,
        mut pending: PendingCall,
        rows: &[ScannedRow],
        ctx: &mut ProcessContext<'_>,
    ) -> Option<PendingCall> {
        let mut misses = Misses::new();
        for ScannedRow { table, row } in rows {
            let addr = address(table, row);
            if self.recently_read.len() == WORKING_SET_READS {
                self.recently_read.pop_front();
            }
            self.recently_read.push_back(addr);
            if self.rows.get(addr).is_none() {
                misses.insert(addr, size_bytes(row));
            }
        }
        pending.memory_hit = Some(misses.is_empty());
        if misses.is_empty() {
            return Some(pending);
        }
        self.last_read += 1;
        ctx.read_disk(Timer::DiskRead(self.last_read), misses.values().sum());
        self.disk_reads.insert(self.last_read, DiskRead { pending, misses });
        None
    }

    /// Caches the rows of a completed disk read, and returns the call that waited for it.
    pub(super) fn finish_read(&mut self, id: u64) -> Option<PendingCall> {
        let DiskRead { pending, misses } = self.disk_reads.remove(&id)?;
        for (addr, bytes) in misses {
            self.rows.put(addr, (), bytes);
        }
        Some(pending)
    }

    /// Caches the rows that a commit has written.
    pub(super) fn on_commit(&mut self, changes: &[SharedChange]) {
        for change in changes {
            if let Some(row) = change.after.row() {
                self.rows.put(address(&change.table, row), (), size_bytes(row));
            }
        }
    }
}
