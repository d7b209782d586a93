//! Operations that wait for blocks from the disk.

use super::engine::{IoCost, StorageOp};
use super::entry::{Entry, Key};
use super::files::{BlockAddr, BlockRead};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The state of an in-progress operation, kept across block reads.
#[derive(Clone, Debug)]
pub struct Task {
    pub op_id: u32,
    pub op: StorageOp,
    pub cost: IoCost,
    /// Scan results so far.
    pub scan_results: Vec<Entry>,
    /// Resume key of a scan.
    pub resume_key: Key,
    /// Immutable blocks already read, pinned against cache eviction.
    pub pinned_blocks: Vec<(BlockAddr, Rc<[Entry]>)>,
}

impl Task {
    #[must_use]
    pub fn new(op_id: u32, op: StorageOp) -> Self {
        let (scan_results, pinned_blocks) = (Vec::new(), Vec::new());
        Self {
            op_id,
            op,
            cost: IoCost::default(),
            scan_results,
            resume_key: op.key(),
            pinned_blocks,
        }
    }
}

/// In-flight reads; requests for the same block are coalesced.
#[derive(Clone, Debug, Default)]
pub struct PendingReads {
    /// By read ID: the block being read and the tasks waiting for it.
    in_flight: BTreeMap<u32, (BlockAddr, Vec<Task>)>,
    last_read_id: u32,
}

impl PendingReads {
    pub fn next_read_id(&mut self) -> u32 {
        self.last_read_id = self.last_read_id.wrapping_add(1);
        self.last_read_id
    }

    /// Parks `task` until the block arrives. Appends a request to `reads` unless one is in flight.
    pub fn wait_for_block(
        &mut self,
        mut task: Task,
        addr: BlockAddr,
        bytes: u64,
        reads: &mut Vec<BlockRead>,
    ) {
        task.cost.cache_misses += 1;
        if let Some((_, tasks)) = self.in_flight.values_mut().find(|(pending, _)| *pending == addr)
        {
            tasks.push(task);
            return;
        }
        let id = self.next_read_id();
        reads.push(BlockRead { id, first_block: addr, count: 1, bytes });
        self.in_flight.insert(id, (addr, Vec::from([task])));
    }

    pub fn take(&mut self, id: u32) -> Option<(BlockAddr, Vec<Task>)> {
        self.in_flight.remove(&id)
    }
}
