//! Write batching, and deferral of messages until the state they depend on is durable.
//!
//! The context holds back every effect that follows `persist` or `fence` until the writes are
//! durable. A *replica id* identifies a node's disk contents and changes when it loses data.
//! The *hard state* is the term and vote. Write sequence numbers wrap around, so they are compared
//! by the sign of their difference.

use super::{Node, NodeContext, Role};
use crate::bug::Bug;
use crate::disk::{HardState, Write};
use crate::entry::Payload;
use crate::entry_id::{EntryId, Index};
use crate::message::{Body, Message, RaftEvent, Timer};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

/// Queued and in-flight writes, and the effects that wait for them.
// For cache locality, the fields that a heartbeat touches come first.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct WriteState<P: Payload> {
    pub hard_state_dirty: bool,
    /// Set between `begin_batch` and `end_batch`.
    pub batching: bool,
    /// The latest write that carries the hard state or the replica id.
    pub hard_state_seq: u32,
    /// Sequence number of the last issued write.
    pub issued_seq: u32,
    /// Sequence number of the last durable write.
    pub durable_seq: u32,
    /// Queued for the next flush.
    pub writes: Vec<Write<P>>,
    /// Sent once the queued and in-flight writes are durable.
    pub deferred_messages: Vec<(NodeId, Message<P>)>,
    /// Trace events to emit after the queued writes.
    pub deferred_events: Vec<RaftEvent<P>>,
    /// Sequence number of a write that must complete before another is issued.
    pub barrier_seq: Option<u32>,
    /// In-flight appends: sequence number and last entry.
    pub inflight_appends: VecDeque<(u32, EntryId)>,
    /// In-flight log writes: sequence number and first modified index.
    pub inflight_log_changes: VecDeque<(u32, Index)>,
    /// The write that persists a candidate's own vote.
    pub self_vote_seq: Option<u32>,
}

impl<P: Payload> Default for WriteState<P> {
    fn default() -> Self {
        Self {
            hard_state_dirty: false,
            hard_state_seq: 0,
            barrier_seq: None,
            batching: false,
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
        let vote = self.vote.filter(|_| !self.has_bug(Bug::ForgetVote));
        HardState { term: self.term, vote }
    }

    /// The hard state to include in the next write, if it changed.
    pub(crate) fn take_dirty_hard_state(&mut self) -> Option<HardState> {
        if !core::mem::take(&mut self.write_state.hard_state_dirty) {
            return None;
        }
        self.write_state.hard_state_seq = self.write_state.issued_seq.wrapping_add(1);
        Some(self.hard_state())
    }

    /// Queues a write that must be durable before later writes are issued or messages sent. A crash
    /// may keep any subset of in-flight writes, so a later write could otherwise survive without
    /// this one, and a message could carry a replica id that the crash reverts.
    pub(crate) fn queue_barrier_write(&mut self, write: Write<P>) {
        let write_seq = self.queue_write(write);
        self.write_state.barrier_seq = Some(write_seq);
        self.write_state.hard_state_seq = write_seq;
    }

    /// Whether a crash would revert the term, vote or replica id.
    fn is_hard_state_pending(&self) -> bool {
        self.write_state.hard_state_dirty
            || self.write_state.hard_state_seq.wrapping_sub(self.write_state.durable_seq) as i32 > 0
    }

    pub(crate) fn mark_hard_state_dirty(&mut self) {
        self.write_state.hard_state_dirty = true;
    }

    /// Queues a write and returns the sequence number of its batch.
    pub(crate) fn queue_write(&mut self, write: Write<P>) -> u32 {
        let write_seq = self.write_state.issued_seq.wrapping_add(1);
        if let Some(from) = write.first_modified_index() {
            self.write_state.inflight_log_changes.push_back((write_seq, from));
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
        let defer = self.write_state.inflight_log_changes.iter().any(|(_, from)| *from <= upto);
        self.send_or_defer(defer || self.is_hard_state_pending(), to, Body::Appended { upto }, ctx);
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
            self.write_state.deferred_messages.push((to, message));
        } else {
            ctx.send(to, message);
        }
    }

    pub(crate) fn message(&self, to: NodeId, body: Body<P>) -> Message<P> {
        let peer = self.leader_state.progress.iter().find(|(node, _)| *node == to);
        let to_replica =
            peer.map_or_else(|| self.members().replica_of(to), |(_, progress)| progress.replica);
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
        if !(self.write_state.batching
            || self.write_state.has_nothing_to_flush()
            || self.write_state.barrier_seq == Some(self.write_state.issued_seq))
        {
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
            self.write_state.issued_seq = self.write_state.issued_seq.wrapping_add(1);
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
        for (to, message) in self.write_state.deferred_messages.drain(..) {
            ctx.send(to, message);
        }
    }

    pub(crate) fn on_write_completed(&mut self, write_seq: u32, ctx: &mut NodeContext<'_, P>) {
        self.write_state.durable_seq = write_seq;
        self.write_state.barrier_seq =
            self.write_state.barrier_seq.filter(|barrier| *barrier != write_seq);
        let mut last_durable = None;
        while self
            .write_state
            .inflight_appends
            .front()
            .is_some_and(|(seq, _)| seq.wrapping_sub(write_seq) as i32 <= 0)
        {
            last_durable =
                self.write_state.inflight_appends.pop_front().map(|(_, entry_id)| entry_id);
        }
        while self
            .write_state
            .inflight_log_changes
            .front()
            .is_some_and(|(seq, _)| seq.wrapping_sub(write_seq) as i32 <= 0)
        {
            self.write_state.inflight_log_changes.pop_front();
        }
        // The entry may have been truncated from the log while its write was in flight.
        if let Some(entry_id) = last_durable.filter(|entry_id| self.log.contains(*entry_id)) {
            // `durable_index` describes this node's own disk in every role, not only as leader.
            self.leader_state.durable_index = self.leader_state.durable_index.max(entry_id.index);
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
