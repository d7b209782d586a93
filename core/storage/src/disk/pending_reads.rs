//! Operations that wait for blocks from the disk.
//!
//! An engine cannot block on a cache miss. It parks the operation here, asks its caller for the
//! block, and runs the operation again when the block arrives. Operations that miss the same block
//! share one read.
//!
//! For example, if two gets both miss block 7, only the first causes a read. Both run again when it
//! completes.

use super::engine::{IoCost, StorageOp};
use super::entry::{Entry, Key};
use super::files::{BlockAddr, BlockRead};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// A data block of an SSTable that was read for a task.
#[derive(Clone, Debug)]
pub struct PinnedBlock {
    pub addr: BlockAddr,
    pub entries: Rc<[Entry]>,
}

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
    /// The LSM blocks that were read for this task. Keeping them guarantees progress even if the
    /// cache evicts them before the task has all that it needs.
    pub pinned_blocks: Vec<PinnedBlock>,
}

impl Task {
    #[must_use]
    pub fn new(op_id: u32, op: StorageOp) -> Self {
        Self {
            op_id,
            op,
            cost: IoCost::default(),
            scan_results: Vec::new(),
            resume_key: op.key(),
            pinned_blocks: Vec::new(),
        }
    }
}

/// A block that is being read, and the tasks that wait for it.
#[derive(Clone, Debug)]
pub struct PendingRead {
    pub addr: BlockAddr,
    pub tasks: Vec<Task>,
}

/// The reads in flight on behalf of operations.
#[derive(Clone, Debug, Default)]
pub struct PendingReads {
    /// By read ID.
    in_flight: BTreeMap<u32, PendingRead>,
    last_read_id: u32,
}

impl PendingReads {
    /// Allocates an ID. Compaction also takes its IDs from here, so that they do not collide.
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
        if let Some(pending) = self.in_flight.values_mut().find(|pending| pending.addr == addr) {
            pending.tasks.push(task);
            return;
        }
        let id = self.next_read_id();
        reads.push(BlockRead { id, first_block: addr, count: 1, bytes });
        self.in_flight.insert(id, PendingRead { addr, tasks: Vec::from([task]) });
    }

    /// The tasks that wait for a block.
    pub fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.in_flight.values().flat_map(|read| &read.tasks)
    }

    /// Removes a read that has completed, so that its tasks can run again.
    pub fn take(&mut self, id: u32) -> Option<PendingRead> {
        self.in_flight.remove(&id)
    }
}
