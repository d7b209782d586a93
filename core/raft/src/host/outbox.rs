//! Batches the messages, disk writes and replies of all Raft groups on one host (a Multi-Raft
//! server). A "node" here is the Raft state machine of one group's replica on this host.
//!
//! Each flush sends `Envelope`s of batched messages and makes at most one disk write. An envelope
//! carries the host's `incarnation`, which changes on restart, and may carry a `liveness` heartbeat
//! that stands for the whole host rather than for one group.

use super::{
    App, Envelope, GroupId, GroupMessage, GroupWrite, HostContext, HostEvent, LivenessHeartbeat,
    Reply, Timer, Write,
};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::RequestId;
use shardlab_base::{Duration, NodeId};
use smallvec::SmallVec;

#[derive(Clone, Debug)]
struct PeerBatch<A: App> {
    to: NodeId,
    liveness: Option<LivenessHeartbeat>,
    items: Vec<(GroupId, GroupMessage<A>)>,
}

#[derive(Clone, Debug, Default)]
struct PeerBatches<A: App> {
    /// The first `active` are in use, sorted by peer. The rest are kept for their allocations.
    batches: Vec<PeerBatch<A>>,
    active: usize,
}

impl<A: App> PeerBatches<A> {
    #[inline]
    fn batch_for(&mut self, peer: NodeId) -> &mut PeerBatch<A> {
        let active = &self.batches[..self.active];
        let position = active.iter().take_while(|batch| batch.to < peer).count();
        if active.get(position).is_none_or(|batch| batch.to != peer) {
            if self.active == self.batches.len() {
                self.batches.push(PeerBatch { to: peer, liveness: None, items: Vec::new() });
            }
            // Move the first unused batch down to `position`.
            (position..self.active)
                .rev()
                .for_each(|position| self.batches.swap(position, position + 1));
            self.batches[position].to = peer;
            self.active += 1;
        }
        &mut self.batches[position]
    }

    fn send_all(&mut self, incarnation: u64, ctx: &mut HostContext<'_, A>) {
        for PeerBatch { to, liveness, items } in
            &mut self.batches[..core::mem::take(&mut self.active)]
        {
            let items = match items.len() {
                0 if liveness.is_none() => continue,
                0 | 1 => items.pop().map_or_else(SmallVec::new, |item| SmallVec::from([item])),
                // `split_off` preserves the batch's capacity.
                _ => SmallVec::from_vec(items.split_off(0)),
            };
            ctx.send(*to, Rc::new(Envelope { incarnation, liveness: liveness.take(), items }));
        }
    }
}

/// Group, replica generation and the node's write sequence number. The generation distinguishes
/// successive replicas of one group on this host.
type NodeWriteId = (GroupId, u32, u32);

#[derive(Clone, Debug)]
pub(super) struct Outbox<A: App> {
    immediate: PeerBatches<A>,
    writes: Vec<(GroupId, GroupWrite<A>)>,
    /// Sent once `writes` are durable.
    deferred: PeerBatches<A>,
    /// Set if deferred messages must wait for an earlier write that is still in flight. A new write
    /// implies that wait. Without one, `flush` issues a *fence*, which holds back all later effects
    /// until the writes in flight are durable.
    pub needs_fence: bool,
    events: VecDeque<HostEvent<A>>,
    replies: VecDeque<(RequestId, Reply)>,
    /// Oldest first, each with the `write_seq` of the host's disk write that contains it.
    inflight_writes: VecDeque<(u32, NodeWriteId)>,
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
            writes: Vec::new(),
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
    #[inline]
    pub(super) fn send(
        &mut self,
        to: NodeId,
        group: GroupId,
        item: GroupMessage<A>,
        after_write: bool,
    ) {
        let batches = if after_write { &mut self.deferred } else { &mut self.immediate };
        batches.batch_for(to).items.push((group, item));
    }

    pub(super) fn send_liveness(&mut self, to: NodeId, heartbeat: LivenessHeartbeat) {
        self.immediate.batch_for(to).liveness = Some(heartbeat);
    }

    pub(super) fn write(&mut self, group: GroupId, change: GroupWrite<A>) {
        self.writes.push((group, change));
    }

    /// Records that a node's write `seq` completes with the host's next disk write.
    pub(super) fn track_write(&mut self, group: GroupId, generation: u32, seq: u32) {
        self.inflight_writes.push_back((self.write_seq.wrapping_add(1), (group, generation, seq)));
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
            batch.items.retain(|(item_group, _)| *item_group != group);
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
        if linger == Duration::ZERO || self.flush_due || self.halted || self.is_empty() {
            // The caller will flush now. An armed timer stays pending unless it has just fired.
            self.flush_timer_armed &= !self.flush_due;
            self.flush_due = false;
            return false;
        }
        if !core::mem::replace(&mut self.flush_timer_armed, true) {
            ctx.set_timer(Timer::Flush, linger);
        }
        true
    }

    pub(super) fn flush(&mut self, incarnation: u64, ctx: &mut HostContext<'_, A>) {
        if self.immediate.active > 0 {
            self.immediate.send_all(incarnation, ctx);
        }
        if !self.writes.is_empty() {
            self.write_seq = self.write_seq.wrapping_add(1);
            ctx.persist(Write { parts: core::mem::take(&mut self.writes) });
            // Effects after a write are held until it is durable, so this timer signals completion.
            ctx.set_timer(Timer::Stored(self.write_seq), Duration::ZERO);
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
            .pop_front_if(|(batch_seq, _)| batch_seq.wrapping_sub(seq) as i32 <= 0);
        completed.map(|(_, completed)| completed)
    }
}
