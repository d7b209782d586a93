//! Resends unacknowledged writes, as far as each peer's `RetransmissionPolicy` allows.
//!
//! Unlike a client's request, a replicated write has no deadline, so a peer that was slow or cut off
//! can have hundreds of them overdue. They wait in a queue for that peer's budget. Each
//! acknowledgement releases another, so the peer receives its backlog as fast as it can take it.
//!
//! Invariant: a peer's overdue writes take turns, so that one which the peer declines to acknowledge
//! cannot starve the others.

use super::Storage;
use crate::system::machine::ProcessContext;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// For each peer, the request IDs of the overdue writes that await their turn to be resent.
pub(super) type ResendQueues = BTreeMap<NodeId, VecDeque<u32>>;

impl Storage {
    /// Queues the overdue writes of each peer whose earlier ones have all had their turn.
    pub(super) fn retransmit_writes(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        let mut overdue = ResendQueues::new();
        for (request_id, write) in &self.pending_writes {
            for &peer in write.awaiting_acks.iter().filter(|node| **node != me) {
                if ctx.now.since(write.sent_at) >= self.retransmission.timeout(peer) {
                    overdue.entry(peer).or_default().push_back(*request_id);
                }
            }
        }
        self.resend_queues.retain(|peer, queue| overdue.contains_key(peer) && !queue.is_empty());
        for (peer, writes) in overdue {
            self.resend_queues.entry(peer).or_insert(writes);
        }
        for peer in Vec::from_iter(self.resend_queues.keys().copied()) {
            self.resend_queued(peer, ctx);
        }
    }

    /// Sends `peer` the next writes in its queue, until its budget is spent.
    pub(super) fn resend_queued(&mut self, peer: NodeId, ctx: &mut ProcessContext<'_>) {
        let Some(queue) = self.resend_queues.get_mut(&peer) else { return };
        while let Some(&request_id) = queue.front() {
            if let Some(write) = self.pending_writes.get_mut(&request_id)
                && write.awaiting_acks.contains(&peer)
            {
                if !self.retransmission.try_retransmit(peer, ctx.now) {
                    return;
                }
                write.sent_at = ctx.now;
                ctx.send(peer, write.replicate_message(request_id, self.cluster_map.epoch));
            }
            queue.pop_front();
        }
    }
}
