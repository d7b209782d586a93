//! Tracks keys with pending disk writes.
//!
//! Memory is updated before the disk, so reads and acknowledgements of these keys must wait behind
//! a fence, which delays a node's replies until its earlier writes are durable. A key is identified
//! by its hash, which is its position on the ring.
//!
//! Disk writes complete in order, so it is enough to number them and to remember the last number
//! for each key. For example, if writes 4 and 6 are to x and five have completed, x is unsynced.

use super::Storage;
use crate::system::machine::ProcessContext;
use crate::system::message::Write;
use alloc::collections::{BTreeMap, VecDeque};

/// One key of a disk write that has not completed.
#[derive(Clone, Copy, Debug)]
struct PendingKey {
    seq: u32,
    position: u64,
}

/// The keys whose latest value is in memory, but not yet on disk.
#[derive(Clone, Debug, Default)]
pub(super) struct UnsyncedWrites {
    /// Sequence number of the last issued write. Writes are numbered from 1 after each boot.
    last_seq: u32,
    /// Sequence number of the latest pending write to each ring position.
    latest_by_position: BTreeMap<u64, u32>,
    /// The keys of all pending writes, oldest first.
    queue: VecDeque<PendingKey>,
}

impl UnsyncedWrites {
    /// Forgets the writes up to the sequence number `durable_seq`.
    pub(super) fn mark_durable(&mut self, durable_seq: u32) {
        while let Some(PendingKey { seq, position }) = self.queue.front().copied() {
            if seq > durable_seq {
                return;
            }
            self.queue.pop_front();
            if self.latest_by_position.get(&position) == Some(&seq) {
                self.latest_by_position.remove(&position);
            }
        }
    }

    pub(super) fn contains(&self, position: u64) -> bool {
        self.latest_by_position.contains_key(&position)
    }

    fn record(&mut self, write: &Write) {
        self.last_seq += 1;
        let seq = self.last_seq;
        let mut track = |position| {
            self.latest_by_position.insert(position, seq);
            self.queue.push_back(PendingKey { seq, position });
        };
        match write {
            Write::Item { item, .. } => track(item.key.position()),
            Write::Batch { batch, .. } => {
                batch.items.iter().for_each(|item| track(item.key.position()));
            }
            Write::DeleteKeys(keys) => keys.iter().for_each(|key| track(key.position())),
            Write::Format(_) | Write::ControllerState(_) => {}
        }
    }
}

impl Storage {
    /// Issues a disk write. Whatever the step does afterwards waits until the write is durable.
    ///
    /// A step must not write once it awaits the disk. That write would be in memory but not yet in
    /// the disk's queue, where fences would miss it and a later step's write could overtake it.
    pub(super) fn persist(&mut self, write: Write, ctx: &mut ProcessContext<'_>) {
        self.unsynced.record(&write);
        self.step_awaits_disk = true;
        ctx.persist(write);
    }
}
