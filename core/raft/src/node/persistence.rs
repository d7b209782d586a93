//! Batches a node's disk writes, and holds back each message until the state that it promises is
//! durable. See the [crate's terms](crate#terms).
//!
//! A vote or an acknowledgement must survive a crash, but making every message wait for the disk
//! would delay heartbeats too. Handlers therefore queue their writes, and defer only the messages
//! that depend on a write. At the end of the step, `flush` issues the queued writes as one numbered
//! batch, followed by the deferred messages. The context holds back whatever follows a write until
//! that write is durable, and a `Timer::Stored` tells the node when it is.
//!
//! For example, a follower appends entry 8 in batch 5 and defers its acknowledgement. If a
//! duplicate of the append arrives meanwhile, there is nothing new to write, but the second
//! acknowledgement must wait too. It is sent behind a *fence*, an effect that waits for all writes
//! in flight. The reply to a heartbeat promises nothing about the log, and leaves at once.
//!
//! Several batches may be in flight, and a crash can keep any subset of them. That is not safe for
//! a write that later ones build on, such as the rewrite of the disk after recovery. Such a write
//! is a *barrier*: `flush` issues nothing more until the batch that contains it is durable.

use super::{Node, NodeContext, Role};
use crate::bug::Bug;
use crate::disk::{HardState, Write};
use crate::entry::Payload;
use crate::entry_id::{EntryId, Index};
use crate::message::{Body, Message, RaftEvent, Timer};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

/// Whether write `seq` was issued no later than write `other`. Sequence numbers wrap around, so
/// they are compared by the sign of their difference.
#[inline(always)]
fn is_at_or_before(seq: u32, other: u32) -> bool {
    seq.wrapping_sub(other) as i32 <= 0
}

/// An append to the local disk that has not completed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InflightAppend {
    pub write_seq: u32,
    /// The entry up to which the log is durable once the write completes.
    pub last: EntryId,
}

/// A write that changes the log and has not completed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InflightLogChange {
    pub write_seq: u32,
    /// Entries before this index can be acknowledged without waiting for the write.
    pub first_modified: Index,
}

/// Queued and in-flight writes, and the effects that wait for them.
// For cache locality, the fields that a heartbeat touches come first.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct WriteState<P: Payload> {
    /// The term or the vote has changed, and no queued write carries the change yet.
    pub hard_state_dirty: bool,
    /// Set between `begin_batch` and `end_batch`.
    pub batching: bool,
    /// The queued writes contain a barrier, while `barrier_seq` still names an earlier one that is
    /// in flight.
    pub has_next_barrier: bool,
    /// The latest write that carries the hard state or the replica id.
    pub hard_state_seq: u32,
    /// Sequence number of the last issued write.
    pub issued_seq: u32,
    /// Sequence number of the last durable write.
    pub durable_seq: u32,
    /// Queued for the next flush.
    pub writes: Vec<Write<P>>,
    /// Sent once the queued and in-flight writes are durable.
    pub deferred_messages: Vec<DeferredMessage<P>>,
    /// Trace events to emit after the queued writes.
    pub deferred_events: Vec<RaftEvent<P>>,
    /// Sequence number of a write that must complete before another is issued.
    pub barrier_seq: Option<u32>,
    /// Oldest first. Their completion advances `Node::durable_index`.
    pub inflight_appends: VecDeque<InflightAppend>,
    /// Oldest first. They determine which acknowledgements must be deferred.
    pub inflight_log_changes: VecDeque<InflightLogChange>,
    /// The write that persists a candidate's own vote.
    pub self_vote_seq: Option<u32>,
}

/// A message that may not leave before the node's writes are durable.
#[derive(Clone, Debug)]
pub(crate) struct DeferredMessage<P: Payload> {
    pub to: NodeId,
    pub message: Message<P>,
}

impl<P: Payload> Default for WriteState<P> {
    fn default() -> Self {
        Self {
            hard_state_dirty: false,
            hard_state_seq: 0,
            barrier_seq: None,
            batching: false,
            has_next_barrier: false,
            writes: Vec::new(),
            deferred_messages: Vec::new(),
            deferred_events: Vec::new(),
            issued_seq: 0,
            durable_seq: 0,
            inflight_appends: VecDeque::new(),
            inflight_log_changes: VecDeque::new(),
            self_vote_seq: None,
        }
    }
}

impl<P: Payload> WriteState<P> {
    /// The sequence number that the next flush will give to the queued writes.
    pub(crate) fn next_seq(&self) -> u32 {
        self.issued_seq.wrapping_add(1)
    }

    /// Notes that the log is durable up to `last` once write `write_seq` completes.
    pub(crate) fn track_append(&mut self, write_seq: u32, last: EntryId) {
        self.inflight_appends.push_back(InflightAppend { write_seq, last });
    }

    /// No batch is issued after a barrier in flight, so that barrier is the last issued write.
    fn is_barrier_in_flight(&self) -> bool {
        self.barrier_seq == Some(self.issued_seq)
    }

    /// Forgets the writes up to `write_seq`, and returns the last entry that they appended. Unless
    /// the node crashes, its writes complete in the order in which they were issued.
    fn complete_up_to(&mut self, write_seq: u32) -> Option<EntryId> {
        self.durable_seq = write_seq;
        if self.barrier_seq == Some(write_seq) {
            let has_next_barrier = core::mem::take(&mut self.has_next_barrier);
            self.barrier_seq = has_next_barrier.then_some(self.next_seq());
        }
        let is_durable = |seq: u32| is_at_or_before(seq, write_seq);
        while self
            .inflight_log_changes
            .pop_front_if(|change| is_durable(change.write_seq))
            .is_some()
        {}
        let mut last_durable = None;
        while let Some(append) =
            self.inflight_appends.pop_front_if(|append| is_durable(append.write_seq))
        {
            last_durable = Some(append.last);
        }
        last_durable
    }

    fn has_nothing_to_flush(&self) -> bool {
        !self.hard_state_dirty
            && self.writes.is_empty()
            && self.deferred_messages.is_empty()
            && self.deferred_events.is_empty()
    }
}

impl<P: Payload> Node<P> {
    pub(crate) fn hard_state(&self) -> HardState {
        // `ForgetVote` is a deliberate defect that tests the checkers: the vote is not persisted.
        let vote = if self.has_bug(Bug::ForgetVote) { None } else { self.vote };
        HardState { term: self.term, vote }
    }

    /// The hard state to include in the next write, if it changed.
    pub(crate) fn take_dirty_hard_state(&mut self) -> Option<HardState> {
        if !core::mem::take(&mut self.write_state.hard_state_dirty) {
            return None;
        }
        self.write_state.hard_state_seq = self.write_state.next_seq();
        Some(self.hard_state())
    }

    /// Queues a write that must be durable before later batches are issued or messages sent. A
    /// later batch could otherwise survive a crash without this write, and a message could carry a
    /// replica id that the crash reverts. Writes queued before the next flush share its batch.
    pub(crate) fn queue_barrier_write(&mut self, write: Write<P>) {
        let write_seq = self.queue_write(write);
        if self.write_state.is_barrier_in_flight() {
            // The earlier barrier must keep holding back the queued writes, including this one.
            self.write_state.has_next_barrier = true;
        } else {
            self.write_state.barrier_seq = Some(write_seq);
        }
        self.write_state.hard_state_seq = write_seq;
    }

    /// Whether a crash would revert the term, vote or replica id.
    fn is_hard_state_pending(&self) -> bool {
        self.write_state.hard_state_dirty
            || !is_at_or_before(self.write_state.hard_state_seq, self.write_state.durable_seq)
    }

    pub(crate) fn mark_hard_state_dirty(&mut self) {
        self.write_state.hard_state_dirty = true;
    }

    /// Queues a write and returns the sequence number of its batch.
    pub(crate) fn queue_write(&mut self, write: Write<P>) -> u32 {
        let write_seq = self.write_state.next_seq();
        if let Some(first_modified) = write.first_modified_index() {
            let change = InflightLogChange { write_seq, first_modified };
            self.write_state.inflight_log_changes.push_back(change);
        }
        self.write_state.writes.push(write);
        write_seq
    }

    /// Sends once the hard state is durable. Every message carries the sender's term, and receivers
    /// assume that a crash cannot revert it.
    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    pub(crate) fn send(&mut self, to: NodeId, body: Body<P>, ctx: &mut NodeContext<'_, P>) {
        self.send_or_defer(self.is_hard_state_pending(), to, body, ctx);
    }

    /// Acknowledges the log through `upto`, immediately if that prefix and the hard state are
    /// already durable.
    pub(crate) fn acknowledge(&mut self, to: NodeId, upto: Index, ctx: &mut NodeContext<'_, P>) {
        let changes = &self.write_state.inflight_log_changes;
        let is_prefix_pending = changes.iter().any(|change| change.first_modified <= upto);
        let defer = is_prefix_pending || self.is_hard_state_pending();
        self.send_or_defer(defer, to, Body::Appended { upto }, ctx);
    }

    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    fn send_or_defer(
        &mut self,
        defer: bool,
        to: NodeId,
        body: Body<P>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let message = self.message(to, body);
        if defer {
            self.write_state.deferred_messages.push(DeferredMessage { to, message });
        } else {
            ctx.send(to, message);
        }
    }

    /// Adds the term and both replica ids to `body`. A leader may know a newer id of the receiver
    /// than the membership lists.
    pub(crate) fn message(&self, to: NodeId, body: Body<P>) -> Message<P> {
        let to_replica = match self.progress_of(to) {
            Some(progress) => progress.replica,
            None => self.members().replica_of(to),
        };
        Message { term: self.term, replica: self.replica, to: to_replica, body }
    }

    /// Suspends flushing until `end_batch`, so that several operations share one write.
    pub fn begin_batch(&mut self) {
        self.write_state.batching = true;
    }

    pub fn end_batch(&mut self, ctx: &mut NodeContext<'_, P>) {
        self.write_state.batching = false;
        self.flush(ctx);
    }

    /// Issues the queued writes, then the deferred messages. If no write is queued, a fence makes
    /// the messages wait for those in flight. Does nothing while a barrier write is in flight.
    ///
    /// The writes form one batch to keep their order. With two `persist` calls, the context would
    /// hold back the second until the first is durable, and a write from a later step of this node
    /// could reach the disk between them.
    #[inline]
    pub(crate) fn flush(&mut self, ctx: &mut NodeContext<'_, P>) {
        let state = &self.write_state;
        if state.batching || state.has_nothing_to_flush() {
            return;
        }
        if !state.is_barrier_in_flight() {
            self.flush_pending(ctx);
        }
    }

    #[inline(never)]
    fn flush_pending(&mut self, ctx: &mut NodeContext<'_, P>) {
        // The hard state goes last, to override any older one that the queued writes carry.
        if let Some(hard_state) = self.take_dirty_hard_state() {
            self.write_state.writes.push(Write::HardState(hard_state));
        }
        let write = match self.write_state.writes.len() {
            0 | 1 => self.write_state.writes.pop(),
            _ => Some(Write::Batch(core::mem::take(&mut self.write_state.writes))),
        };
        if let Some(write) = write {
            self.write_state.issued_seq = self.write_state.next_seq();
            ctx.persist(write);
            // The timer is held back by the write, so it fires when the write is durable.
            ctx.set_timer(Timer::Stored(self.write_state.issued_seq), Duration::ZERO);
        } else if !self.write_state.deferred_messages.is_empty()
            && self.write_state.issued_seq != self.write_state.durable_seq
        {
            ctx.fence();
        }
        for event in self.write_state.deferred_events.drain(..) {
            ctx.trace(event);
        }
        for DeferredMessage { to, message } in self.write_state.deferred_messages.drain(..) {
            ctx.send(to, message);
        }
    }

    /// Handles `Timer::Stored`. A leader may now count its own copy of new entries, and a candidate
    /// its own vote.
    pub(crate) fn on_write_completed(&mut self, write_seq: u32, ctx: &mut NodeContext<'_, P>) {
        let last_durable = self.write_state.complete_up_to(write_seq);
        // The entry may have been truncated from the log while its write was in flight.
        if let Some(entry_id) = last_durable.filter(|entry_id| self.log.contains(*entry_id)) {
            self.durable_index = self.durable_index.max(entry_id.index);
            if self.role == Role::Leader {
                self.maybe_commit(ctx);
            }
        }
        if self.write_state.self_vote_seq == Some(write_seq) {
            self.write_state.self_vote_seq = None;
            self.count_own_vote(ctx);
        }
    }
}
