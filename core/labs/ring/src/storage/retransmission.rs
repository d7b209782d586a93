//! Resends unacknowledged writes without overloading the peer that has failed to acknowledge them.
//!
//! A missing acknowledgement means either that a message was lost or that the peer is slow. If every
//! overdue write were resent at a fixed interval, a slow peer would receive more work the further
//! it fell behind. For example, 100 overdue writes would cause 500 messages a second. A peer that
//! can process 250 would then never catch up, even after the cause of its slowness had gone. This
//! is a *metastable failure* (Bronson et al., HotOS 2021).
//!
//! A peer with many overdue writes therefore counts as *congested*, and is sent only one of them per
//! interval, as a probe. Each write that it acknowledges releases two more, as in TCP's slow start,
//! so a peer that was merely cut off receives its backlog within a few round trips.
//!
//! Invariant: a congested peer's overdue writes take turns, so that one which the peer declines to
//! acknowledge cannot starve the others.

use super::{RETRANSMIT_INTERVAL, Storage};
use crate::machine::ProcessContext;
use alloc::collections::{BTreeMap, VecDeque};
use shardlab_base::{NodeId, Time};

/// A peer with more overdue writes than this is congested.
const MAX_RESENT_WRITES: usize = 12;
const RESENDS_PER_PROBE: usize = 1;
pub(super) const RESENDS_PER_ACK: usize = 2;

/// For each congested peer, the request IDs of the writes that await their turn to be resent.
pub(super) type ResendQueues = BTreeMap<NodeId, VecDeque<u32>>;

impl Storage {
    /// Resends the overdue writes, except that a congested peer receives only a probe.
    pub(super) fn retransmit_writes(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        let congested = self.congested_peers(me, ctx.now);
        let epoch = self.cluster_map.epoch;
        for (request_id, write) in self.pending_writes.iter_mut() {
            if ctx.now.since(write.sent_at) >= RETRANSMIT_INTERVAL {
                write.sent_at = ctx.now;
                let peers = write.awaiting_acks.iter().filter(|node| **node != me);
                for &peer in peers.filter(|peer| !congested.contains_key(*peer)) {
                    ctx.send(peer, write.replicate_message(*request_id, epoch));
                }
            }
        }
        self.resend_queues.retain(|peer, queue| congested.contains_key(peer) && !queue.is_empty());
        for (peer, overdue) in congested {
            self.resend_queues.entry(peer).or_insert(overdue);
            self.resend_queued(peer, RESENDS_PER_PROBE, ctx);
        }
    }

    /// The congested peers, each with all of its overdue writes.
    fn congested_peers(&self, me: NodeId, now: Time) -> ResendQueues {
        let mut overdue = ResendQueues::new();
        for (request_id, write) in &self.pending_writes {
            if now.since(write.sent_at) >= RETRANSMIT_INTERVAL {
                for &peer in write.awaiting_acks.iter().filter(|node| **node != me) {
                    overdue.entry(peer).or_default().push_back(*request_id);
                }
            }
        }
        overdue.retain(|_, writes| writes.len() > MAX_RESENT_WRITES);
        overdue
    }

    /// Sends `peer` the next `count` writes in its queue that it has still not acknowledged.
    pub(super) fn resend_queued(
        &mut self,
        peer: NodeId,
        mut count: usize,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(queue) = self.resend_queues.get_mut(&peer) else { return };
        while count > 0 {
            let Some(request_id) = queue.pop_front() else { return };
            if let Some(write) = self.pending_writes.get(&request_id)
                && write.awaiting_acks.contains(&peer)
            {
                ctx.send(peer, write.replicate_message(request_id, self.cluster_map.epoch));
                count -= 1;
            }
        }
    }
}
