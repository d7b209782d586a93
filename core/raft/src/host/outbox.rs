//! Batches the messages, disk writes and replies of all groups on one host. See the [module's
//! terms](super#terms).
//!
//! Batching must keep each node's guarantee that a message which follows a write is not sent before
//! that write is durable. The outbox therefore has two sets of messages. A flush sends the
//! immediate ones, issues all the writes as one, and then emits the deferred ones, which the
//! simulator holds back until that write completes.
//!
//! For example, in one step group 1 answers a heartbeat, and groups 2 and 3 each append an entry
//! and acknowledge it, all to the same peer. The flush sends one envelope with the heartbeat reply,
//! makes one write with both entries, and sends a second envelope with both acknowledgements.

use super::{
    App, Envelope, EnvelopeItem, GroupId, GroupMessage, GroupWrite, HostContext, HostEvent,
    LivenessHeartbeat, Reply, Timer, Write, WritePart,
};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::RequestId;
use shardlab_base::{Duration, NodeId};
use smallvec::SmallVec;

/// The contents of the next envelope to one peer.
#[derive(Clone, Debug)]
struct PeerBatch<A: App> {
    to: NodeId,
    liveness: Option<LivenessHeartbeat>,
    items: Vec<EnvelopeItem<A>>,
}

/// An envelope in preparation for each peer that has something to receive.
#[derive(Clone, Debug, Default)]
struct PeerBatches<A: App> {
    /// The first `active` are in use, sorted by peer. The rest are kept for their allocations.
    batches: Vec<PeerBatch<A>>,
    active: usize,
}

impl<A: App> PeerBatches<A> {
    /// The batch for `peer`, which is taken into use if necessary.
    #[inline]
    fn batch_for(&mut self, peer: NodeId) -> &mut PeerBatch<A> {
        let active = &self.batches[..self.active];
        let position = active.iter().take_while(|batch| batch.to < peer).count();
        if active.get(position).is_none_or(|batch| batch.to != peer) {
            if self.active == self.batches.len() {
                self.batches.push(PeerBatch { to: peer, liveness: None, items: Vec::new() });
            }
            // Move the first unused batch down to `position`.
            for index in (position..self.active).rev() {
                self.batches.swap(index, index + 1);
            }
            self.batches[position].to = peer;
            self.active += 1;
        }
        &mut self.batches[position]
    }

    fn send_all(&mut self, incarnation: u64, ctx: &mut HostContext<'_, A>) {
        let active = core::mem::take(&mut self.active);
        for PeerBatch { to, liveness, items } in &mut self.batches[..active] {
            let items = match items.len() {
                // `discard_deferred` has emptied this batch.
                0 if liveness.is_none() => continue,
                // A single item is stored inline, without an allocation.
                0 | 1 => items.pop().map_or_else(SmallVec::new, |item| SmallVec::from([item])),
                // `split_off` preserves the batch's capacity.
                _ => SmallVec::from_vec(items.split_off(0)),
            };
            ctx.send(*to, Rc::new(Envelope { incarnation, liveness: liveness.take(), items }));
        }
    }
}

/// Identifies a write of one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeWriteId {
    pub group: GroupId,
    /// Distinguishes successive replicas of the group on this host.
    pub generation: u32,
    /// The node's own sequence number for the write.
    pub write_seq: u32,
}

/// A node's write, with the sequence number of the host's disk write that contains it.
#[derive(Clone, Copy, Debug)]
struct InflightWrite {
    batch_seq: u32,
    id: NodeWriteId,
}

/// The effects of a host's groups since the last flush.
#[derive(Clone, Debug)]
pub(super) struct Outbox<A: App> {
    immediate: PeerBatches<A>,
    writes: SmallVec<WritePart<A>, 1>,
    /// Sent once `writes` are durable.
    deferred: PeerBatches<A>,
    /// Set if deferred messages must wait for an earlier write that is still in flight. A new write
    /// implies that wait. Without one, `flush` issues a *fence*, which holds back all later effects
    /// until the writes in flight are durable.
    pub needs_fence: bool,
    /// Trace events that follow a write, and so must wait for it.
    events: VecDeque<HostEvent<A>>,
    replies: VecDeque<(RequestId, Reply)>,
    /// Oldest first.
    inflight_writes: VecDeque<InflightWrite>,
    /// Sequence number of the host's latest disk write. Wraps around.
    write_seq: u32,
    flush_timer_armed: bool,
    /// Set by the host when the flush timer fires.
    pub flush_due: bool,
    /// A node hit a fatal error, so the next flush stops the whole host.
    pub halted: bool,
}

impl<A: App> Default for Outbox<A> {
    fn default() -> Self {
        Self {
            immediate: PeerBatches::default(),
            writes: SmallVec::new(),
            deferred: PeerBatches::default(),
            needs_fence: false,
            events: VecDeque::new(),
            replies: VecDeque::new(),
            inflight_writes: VecDeque::new(),
            write_seq: 0,
            flush_timer_armed: false,
            flush_due: false,
            halted: false,
        }
    }
}

impl<A: App> Outbox<A> {
    /// Queues a message. With `after_write`, it leaves only when the pending writes are durable.
    #[inline]
    pub(super) fn send(
        &mut self,
        to: NodeId,
        group: GroupId,
        item: GroupMessage<A>,
        after_write: bool,
    ) {
        let batches = if after_write { &mut self.deferred } else { &mut self.immediate };
        batches.batch_for(to).items.push(EnvelopeItem { group, message: item });
    }

    pub(super) fn send_liveness(&mut self, to: NodeId, heartbeat: LivenessHeartbeat) {
        self.immediate.batch_for(to).liveness = Some(heartbeat);
    }

    pub(super) fn write(&mut self, group: GroupId, change: GroupWrite<A>) {
        self.writes.push(WritePart { group, change });
    }

    /// Records that a node's write completes with the host's next disk write.
    pub(super) fn track_write(&mut self, id: NodeWriteId) {
        let batch_seq = self.write_seq.wrapping_add(1);
        self.inflight_writes.push_back(InflightWrite { batch_seq, id });
    }

    pub(super) fn event(&mut self, event: HostEvent<A>) {
        self.events.push_back(event);
    }

    pub(super) fn reply(&mut self, id: RequestId, reply: Reply) {
        self.replies.push_back((id, reply));
    }

    /// Drops a destroyed replica's unsent votes and acknowledgements: they promise durable state
    /// that is being deleted.
    pub(super) fn discard_deferred(&mut self, group: GroupId) {
        for batch in &mut self.deferred.batches {
            batch.items.retain(|item| item.group != group);
        }
    }

    fn is_empty(&self) -> bool {
        self.immediate.active == 0
            && self.deferred.active == 0
            && self.writes.is_empty()
            && self.events.is_empty()
            && self.replies.is_empty()
    }

    /// Returns whether to keep batching, for at most `linger`. Arms the flush timer if needed.
    pub(super) fn defer_flush(&mut self, linger: Duration, ctx: &mut HostContext<'_, A>) -> bool {
        let has_timer_fired = core::mem::take(&mut self.flush_due);
        if has_timer_fired {
            self.flush_timer_armed = false;
        }
        let must_flush = linger == Duration::ZERO || has_timer_fired || self.halted;
        // An empty outbox has nothing to hold back, and so must not start the timer.
        if must_flush || self.is_empty() {
            return false;
        }
        if !self.flush_timer_armed {
            self.flush_timer_armed = true;
            ctx.set_timer(Timer::Flush, linger);
        }
        true
    }

    /// Emits everything. The order matters, because whatever follows the write waits for it.
    pub(super) fn flush(&mut self, incarnation: u64, ctx: &mut HostContext<'_, A>) {
        if self.immediate.active > 0 {
            self.immediate.send_all(incarnation, ctx);
        }
        if !self.writes.is_empty() {
            self.write_seq = self.write_seq.wrapping_add(1);
            ctx.persist(Write { parts: core::mem::take(&mut self.writes) });
            // Effects after a write are held until it is durable, so this signals its completion.
            ctx.notify(Timer::Stored(self.write_seq));
        } else if self.needs_fence {
            ctx.fence();
        }
        self.needs_fence = false;
        while let Some(event) = self.events.pop_front() {
            ctx.trace(event);
        }
        while let Some((id, reply)) = self.replies.pop_front() {
            ctx.reply(id, reply);
        }
        if self.deferred.active > 0 {
            self.deferred.send_all(incarnation, ctx);
        }
        if self.halted {
            ctx.halt();
        }
    }

    /// Pops the next node write that is durable, given that the host's writes up to `seq` are.
    pub(super) fn pop_completed(&mut self, seq: u32) -> Option<NodeWriteId> {
        // Tests `batch_seq <= seq` in a way that survives wraparound.
        let completed = self
            .inflight_writes
            .pop_front_if(|write| write.batch_seq.wrapping_sub(seq) as i32 <= 0);
        completed.map(|write| write.id)
    }
}
