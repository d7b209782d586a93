//! The life of a disk write, from `Effect::Persist` until it is durable. See the [crate's
//! terms](crate#terms).
//!
//! When a write is issued, the disk model decides when it will be acknowledged, and the write joins
//! the node's pending writes with the effects that wait for it. Writes complete in order, so a
//! `WriteDone` event always refers to the oldest. A fence is an entry of that queue without a
//! write.
//!
//! Completion normally makes the write durable. With a lying fsync, it only releases the effects,
//! and a later `Synced` event applies the write. For example, a node may then acknowledge a value
//! at 1 ms that becomes durable at 100 ms, and a crash in between loses it.

use super::World;
use super::slot::{DelayedSync, NodeSlot, PendingWrite, ScheduledEvent, UnsyncedWrite};
use crate::disk::TransferSize;
use crate::trace::{Event, Fault, SimEventKind};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::{Effect, Input, Machine, WriteError};

const MAX_POOLED_BUFFERS: usize = 16;
/// Passed to `sync` to make every acknowledged write durable.
const ALL_WRITES: u32 = u32::MAX;

impl<M: Machine> World<M> {
    /// Queues a write on the node's disk, and defers the remaining effects until it completes.
    pub(super) fn begin_write(&mut self, node: NodeId, write: M::Write, cause: u32) {
        let deferred_effects = self.take_remaining_effects();
        let slot = &mut self.nodes[node.index()];
        let size = TransferSize { bytes: M::write_bytes(&write), seeks: M::write_seeks(&write) };
        let timing = slot.disk.write(self.now, size, slot.slowdown_percent, &mut slot.rng);
        // Wrap at 2^31, so that no write's number equals the `ALL_WRITES` sentinel.
        slot.write_seq = slot.write_seq.wrapping_add(1) & (u32::MAX >> 1);
        let fsync_lies = slot.disk.profile.durability_lag.is_some();
        let delayed_sync = fsync_lies
            .then_some(DelayedSync { write_seq: slot.write_seq, durable_at: timing.durable_at });
        let error = slot.decide_write_error(size.bytes);
        slot.pending_writes.push_back(PendingWrite {
            write: Some(write),
            deferred_effects,
            cause,
            bytes: size.bytes.min(u64::from(u32::MAX)) as u32,
            delayed_sync,
            error,
        });
        let incarnation = slot.incarnation;
        self.queue.push(timing.acked_at, ScheduledEvent::WriteDone { node, incarnation });
    }

    /// Defers the remaining effects until the disk acknowledges the node's latest write.
    pub(super) fn begin_fence(&mut self, node: NodeId, cause: u32) {
        let deferred_effects = self.take_remaining_effects();
        let slot = &mut self.nodes[node.index()];
        slot.pending_writes.push_back(PendingWrite {
            write: None,
            deferred_effects,
            cause,
            bytes: 0,
            delayed_sync: None,
            error: None,
        });
        let due = slot.disk.acked_at().max(self.now);
        let incarnation = slot.incarnation;
        self.queue.push(due, ScheduledEvent::WriteDone { node, incarnation });
    }

    /// Completes the node's oldest pending write or fence, and executes the effects behind it.
    pub(super) fn complete_write(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let slot = &mut self.nodes[node.index()];
        let Some(pending) = slot.pending_writes.pop_front() else { return };
        let PendingWrite { write, deferred_effects, cause, bytes, delayed_sync, error } = pending;
        let Some(write) = write else {
            // An entry without a write is a fence.
            return self.run_deferred_effects(node, cause, deferred_effects, out);
        };
        if let Some(reason) = error {
            return self.fail_write(node, write, reason, cause, out);
        }
        slot.completed_writes = slot.completed_writes.wrapping_add(1);
        match delayed_sync {
            None => {
                // A scenario can make a lying disk honest while some writes are still unsynced.
                // They are older than this write, so they must be applied before it.
                sync(slot, ALL_WRITES);
                M::apply_write(&mut slot.durable, write);
            }
            // This disk lies about fsync: it acknowledges the write before it is durable.
            Some(DelayedSync { write_seq, durable_at }) => {
                slot.unsynced.push_back(UnsyncedWrite { write_seq, write });
                let incarnation = slot.incarnation;
                self.queue
                    .push(durable_at, ScheduledEvent::Synced { node, incarnation, write_seq });
            }
        }
        let cause =
            self.trace.write(out, self.now, node, cause, SimEventKind::WriteCompleted { bytes });
        self.run_deferred_effects(node, cause, deferred_effects, out);
    }

    /// Reports a failed write to the machine. The effects that waited for it never run.
    fn fail_write(
        &mut self,
        node: NodeId,
        write: M::Write,
        reason: WriteError,
        cause: u32,
        out: &mut Vec<Event<M>>,
    ) {
        let slot = &mut self.nodes[node.index()];
        slot.last_write_error = Some(reason);
        // Every queued fence waits for this write too, so its effects must not run either.
        for fence in slot.pending_writes.iter_mut().filter(|pending| pending.is_fence()) {
            fence.deferred_effects.clear();
        }
        let fault = SimEventKind::Fault(Fault::WriteFailed(reason));
        let cause = self.trace.write(out, self.now, node, cause, fault);
        // Unlike a full disk, an I/O error may leave the write partly or fully applied.
        if reason == WriteError::Failed {
            self.tear_writes(node, cause, core::iter::once(write), out);
        }
        self.dispatch(node, cause, Input::WriteFailed(reason), out);
    }

    /// Executes the effects deferred behind a write or fence.
    fn run_deferred_effects(
        &mut self,
        node: NodeId,
        cause: u32,
        mut deferred: Vec<Effect<M>>,
        out: &mut Vec<Event<M>>,
    ) {
        // `effects` is empty between steps, so the swap leaves an empty buffer in `deferred`.
        core::mem::swap(&mut self.effects, &mut deferred);
        if self.buffer_pool.len() < MAX_POOLED_BUFFERS {
            self.buffer_pool.push(deferred);
        }
        self.execute_effects(node, cause, out);
    }

    fn take_remaining_effects(&mut self) -> Vec<Effect<M>> {
        core::mem::replace(&mut self.effects, self.buffer_pool.pop().unwrap_or_default())
    }
}

/// Makes acknowledged writes durable, up to and including `max_write_seq`.
pub(super) fn sync<M: Machine>(slot: &mut NodeSlot<M>, max_write_seq: u32) {
    while slot.unsynced.front().is_some_and(|oldest| oldest.write_seq <= max_write_seq) {
        if let Some(oldest) = slot.unsynced.pop_front() {
            M::apply_write(&mut slot.durable, oldest.write);
        }
    }
}
