//! Resends unacknowledged messages, as far as each peer's `RetransmissionPolicy` allows.
//!
//! Unlike a client's request, a replicated write has no deadline, so a peer that was slow or cut off
//! can have hundreds of them overdue. They wait in a queue for that peer's budget. Each
//! acknowledgement releases another, so the peer receives its backlog as fast as it can take it.
//!
//! Invariant: a peer's overdue writes take turns, so that one which the peer declines to acknowledge
//! cannot starve the others.
//!
//! Batches and offers need no such queue, because a window limits how many are in flight. Their
//! round trips are measured apart from those of writes, since they take far longer on a slow link.

use super::{MAX_BATCH_TIMEOUT, Storage};
use crate::system::machine::ProcessContext;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::RetransmissionPolicy;

/// For each peer, the request IDs of the overdue writes that await their turn to be resent.
pub(super) type ResendQueues = BTreeMap<NodeId, VecDeque<u32>>;

/// The sending times of a batch or an offer that awaits its acknowledgement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transmission {
    first_sent_at: Time,
    pub(super) last_sent_at: Time,
    /// A repeated message gives the congestion window no delay sample, because it is unknown which
    /// copy a reply answers.
    pub(super) was_repeated: bool,
}

impl Transmission {
    pub(super) fn new(now: Time) -> Self {
        Self { first_sent_at: now, last_sent_at: now, was_repeated: false }
    }

    /// The `peers` that get another copy now, which is charged to their budgets.
    pub(super) fn retransmit_to(
        &mut self,
        peers: &[NodeId],
        policy: &mut RetransmissionPolicy,
        now: Time,
    ) -> Vec<NodeId> {
        // A large batch may take longer than the first timeout, so each copy doubles the wait.
        let has_backed_off = now.since(self.last_sent_at)
            >= self.last_sent_at.since(self.first_sent_at).min(MAX_BATCH_TIMEOUT);
        let mut recipients = peers.to_vec();
        recipients.retain(|&peer| {
            has_backed_off
                && policy.is_overdue(peer, self.last_sent_at, now)
                && policy.try_retransmit(peer, now)
        });
        if !recipients.is_empty() {
            (self.last_sent_at, self.was_repeated) = (now, true);
        }
        recipients
    }

    /// Measures the round trip from the first copy. On a link so slow that every batch is repeated,
    /// ignoring the repeated ones would keep the timeout too short for ever.
    pub(super) fn on_answer(self, peer: NodeId, policy: &mut RetransmissionPolicy, now: Time) {
        policy.on_answer(peer);
        policy.on_dequeued(peer, self.first_sent_at, now);
        policy.on_round_trip(peer, now.since(self.first_sent_at));
    }
}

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
