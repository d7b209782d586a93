//! Linearizable reads without a log entry: ReadIndex and leases (dissertation §6.4). See the
//! [crate's terms](crate#terms).
//!
//! A leader cannot simply answer from its own state, because it may have been replaced without
//! knowing it. So it notes its commit index, confirms with a new heartbeat round that a quorum
//! still follows it, and lets the read be served once that *read index* has been applied. A
//! follower can serve a read too, after asking the leader for the read index.
//!
//! For example, if n1 is cut off and n2 is elected, n1's heartbeats reach no quorum. Its reads then
//! wait and fail, instead of returning a value that n2 has since overwritten.
//!
//! A *lease* saves the heartbeat round by trusting clocks. A follower that acknowledges a round
//! refuses to vote for the minimum election timeout. Once a quorum has acknowledged the round, no
//! other leader can exist for that long after its start. The lease is shorter, to allow for drift.
//!
//! Invariant: a new leader serves no read until it has committed an entry of its own term, since
//! its commit index may lag until then.

use super::bug::Bug;
use super::entry::Payload;
use super::entry_id::Index;
use super::message::{Body, RaftError};
use super::node::{Node, NodeContext, Role};
use super::quorum::{self, VoteResult};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Rng};

/// A follower fails one of its forwarded reads rather than wait for more replies than this.
const MAX_FORWARDED_READS: usize = 1_024;
/// While this many heartbeat rounds are unconfirmed, a read does not start another. This keeps a
/// burst of reads from causing a burst of heartbeats.
const MAX_CONCURRENT_READ_ROUNDS: usize = 4;
/// Placeholder round of a read under `Bug::ReusedReadContext`, which no heartbeat round confirms.
const CONFIRMED_BY_TOKEN: u64 = u64::MAX;

/// The answer to `Node::request_read_index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedRead {
    /// The id that the caller chose for the read.
    pub read_id: u64,
    /// The index to apply before serving the read, or why the read failed.
    pub result: Result<Index, RaftError>,
}

/// Who is waiting for a read index: the leader's own caller, or a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadOrigin {
    Local { read_id: u64 },
    Remote { follower: NodeId, message_id: u64 },
}

/// A read for which the leader has yet to confirm its leadership.
#[derive(Clone, Copy, Debug)]
struct PendingRead {
    origin: ReadOrigin,
    /// The confirming heartbeat round; `None` until the leader has committed in its term.
    round: Option<u64>,
    index: Index,
    /// Used only by `Bug::ReusedReadContext`.
    client_token: u64,
}

/// A read for which a follower has asked the leader.
#[derive(Clone, Copy, Debug)]
struct ForwardedRead {
    message_id: u64,
    read_id: u64,
}

/// For `Bug::ReusedReadContext`: a node's reply to a heartbeat that carried a client's token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TokenAck {
    client_token: u64,
    node: NodeId,
}

/// The reads of one node, from their request until the caller takes their result.
#[derive(Clone, Debug)]
pub(super) struct PendingReads {
    /// Reads that this node, as leader, has yet to confirm.
    pending: VecDeque<PendingRead>,
    /// Reads that this node, as follower, has asked the leader about; in no particular order.
    forwarded: Vec<ForwardedRead>,
    pub completed: VecDeque<CompletedRead>,
    /// Random high bits of message ids, so that replies from before a restart are ignored.
    incarnation: u64,
    /// Counter that supplies the low bits of message ids.
    last_seq: u64,
    token_acks: Vec<TokenAck>,
}

impl PendingReads {
    pub(super) fn new(rng: &mut Rng) -> Self {
        Self {
            pending: VecDeque::new(),
            forwarded: Vec::new(),
            completed: VecDeque::new(),
            incarnation: rng.next_u64() << 32,
            last_seq: 0,
            token_acks: Vec::new(),
        }
    }

    pub(super) fn pending_count(&self) -> usize {
        self.pending.len() + self.forwarded.len()
    }

    fn complete(&mut self, read_id: u64, result: Result<Index, RaftError>) {
        self.completed.push_back(CompletedRead { read_id, result });
    }

    /// Fails the reads that were forwarded to a leader that is no longer followed.
    pub(super) fn fail_forwarded(&mut self) {
        for ForwardedRead { read_id, .. } in core::mem::take(&mut self.forwarded) {
            self.complete(read_id, Err(RaftError::NotLeader(None)));
        }
    }

    /// Fails the unconfirmed reads of a leader that steps down. Followers are not told, because
    /// they fail their own reads when their leader or term changes.
    pub(super) fn fail_pending(&mut self) {
        self.token_acks.clear();
        for pending in core::mem::take(&mut self.pending) {
            if let ReadOrigin::Local { read_id } = pending.origin {
                self.complete(read_id, Err(RaftError::NotLeader(None)));
            }
        }
    }
}

impl<P: Payload> Node<P> {
    /// Requests a read index, which `take_completed_read` returns under `read_id`. With
    /// `allow_lease_read`, a leader skips the heartbeat round if its lease is valid and it has
    /// committed in its term. Only `Bug::ReusedReadContext` uses `client_token`.
    pub fn request_read_index(
        &mut self,
        read_id: u64,
        client_token: u64,
        allow_lease_read: bool,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if self.role == Role::Leader {
            let lease_valid = self.lease_until().is_some_and(|until| ctx.now < until);
            if allow_lease_read && lease_valid && self.has_committed_in_term() {
                self.reads.complete(read_id, Ok(self.commit));
            } else {
                self.enqueue_read(ReadOrigin::Local { read_id }, client_token, ctx);
            }
        } else if let Some(leader) = self.leader {
            self.reads.last_seq += 1;
            let id = self.reads.incarnation | self.reads.last_seq;
            if self.reads.forwarded.len() >= MAX_FORWARDED_READS {
                let evicted = self.reads.forwarded.remove(0);
                self.reads.complete(evicted.read_id, Err(RaftError::BacklogFull));
            }
            self.reads.forwarded.push(ForwardedRead { message_id: id, read_id });
            self.send(leader, Body::ReadIndex { id }, ctx);
        } else {
            self.reads.complete(read_id, Err(RaftError::NotLeader(None)));
        }
    }

    pub(super) fn on_read_index(&mut self, from: NodeId, id: u64, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Leader {
            let origin = ReadOrigin::Remote { follower: from, message_id: id };
            self.enqueue_read(origin, /* client_token */ id, ctx);
        } else {
            self.send(from, Body::ReadIndexReply { id, index: None }, ctx);
        }
    }

    pub(super) fn on_read_index_reply(&mut self, id: u64, index: Option<Index>) {
        let position = self.reads.forwarded.iter().position(|read| read.message_id == id);
        let Some(position) = position else { return };
        let read_id = self.reads.forwarded.swap_remove(position).read_id;
        let result = index.ok_or(RaftError::NotLeader(None));
        self.reads.complete(read_id, result);
    }

    /// Whether the leader has committed an entry of its own term. Until then, its commit index may
    /// trail its predecessor's.
    pub(super) fn has_committed_in_term(&self) -> bool {
        self.commit >= self.leader_state.term_start_index || self.has_bug(Bug::EarlyRead)
    }

    fn enqueue_read(
        &mut self,
        origin: ReadOrigin,
        client_token: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let mut pending = PendingRead { origin, round: None, index: self.commit, client_token };
        if !self.has_committed_in_term() {
            self.reads.pending.push_back(pending);
            return;
        }
        if self.has_bug(Bug::ReusedReadContext) {
            // The planted bug labels the heartbeats with the client's token instead of a fresh
            // round number, so replies to an earlier read of that client confirm this one.
            pending.round = Some(CONFIRMED_BY_TOKEN);
            self.reads.pending.push_back(pending);
            // A heartbeat with round 0 would request no reply.
            self.broadcast_heartbeat(client_token.max(1), ctx);
            self.confirm_by_client_token(self.id, client_token.max(1), ctx);
            return;
        }
        self.assign_round(&mut pending, ctx);
        self.reads.pending.push_back(pending);
        self.confirm_leadership(ctx);
    }

    /// Only a round started after a read arrived can confirm it. If too many rounds are in flight,
    /// the read waits for the next one to start, and shares it with other reads.
    fn assign_round(&mut self, pending: &mut PendingRead, ctx: &mut NodeContext<'_, P>) {
        pending.round = Some(self.leader_state.round + 1);
        if self.leader_state.pending_rounds.len() < MAX_CONCURRENT_READ_ROUNDS {
            self.start_heartbeat_round(ctx);
        }
    }

    /// Starts the reads that arrived before the first commit of the term.
    pub(super) fn start_deferred_reads(&mut self, ctx: &mut NodeContext<'_, P>) {
        if !self.has_committed_in_term()
            || self.reads.pending.iter().all(|read| read.round.is_some())
        {
            return;
        }
        for pending in core::mem::take(&mut self.reads.pending) {
            match pending.round {
                Some(_) => self.reads.pending.push_back(pending),
                None => self.enqueue_read(pending.origin, pending.client_token, ctx),
            }
        }
    }

    /// Renews the lease and completes reads for the rounds that a quorum has acknowledged.
    pub(super) fn confirm_leadership(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.leader_state.pending_rounds.is_empty() && self.reads.pending.is_empty() {
            return;
        }
        let confirmed_round = self.confirmed_round();
        self.retire_rounds(confirmed_round);
        let is_confirmed =
            |pending: &PendingRead| pending.round.is_some_and(|round| round <= confirmed_round);
        if self.reads.pending.iter().any(is_confirmed) {
            for pending in core::mem::take(&mut self.reads.pending) {
                if is_confirmed(&pending) {
                    self.complete_read(pending, ctx);
                } else {
                    self.reads.pending.push_back(pending);
                }
            }
        }
        // Reads that found too many rounds in flight get a round of their own once those have
        // ended.
        let latest_round = self.leader_state.round;
        let awaits_future_round = |pending: &PendingRead| {
            pending.round.is_some_and(|round| round > latest_round && round != CONFIRMED_BY_TOKEN)
        };
        let needs_new_round = self.reads.pending.iter().any(awaits_future_round);
        if needs_new_round && self.leader_state.pending_rounds.is_empty() {
            self.start_heartbeat_round(ctx);
        }
    }

    /// The highest heartbeat round that a quorum has acknowledged, computed like a commit index.
    fn confirmed_round(&self) -> u64 {
        let acked_round = |node: NodeId| {
            if node == self.id {
                return self.leader_state.round;
            }
            self.counted_progress(node).map_or(0, |progress| progress.acked_heartbeat_round)
        };
        let members = self.members();
        quorum::joint_majority_index(&members.voters, &members.outgoing, acked_round).0
    }

    /// Removes the pending rounds up to `confirmed_round`, and extends the lease. The lease counts
    /// from the sending of a round, because no follower can have received it earlier.
    fn retire_rounds(&mut self, confirmed_round: u64) {
        let state = &mut self.leader_state;
        while let Some(round) =
            state.pending_rounds.pop_front_if(|round| round.number <= confirmed_round)
        {
            let lease_end = self.config.lease.map(|lease| round.sent_at + lease);
            state.lease_until = state.lease_until.max(lease_end);
            state.confirmed_round_sent_at = state.confirmed_round_sent_at.max(Some(round.sent_at));
        }
    }

    fn complete_read(&mut self, pending: PendingRead, ctx: &mut NodeContext<'_, P>) {
        match pending.origin {
            ReadOrigin::Local { read_id } => {
                self.reads.complete(read_id, Ok(pending.index));
            }
            ReadOrigin::Remote { follower, message_id: id } => {
                let index = Some(pending.index);
                self.send(follower, Body::ReadIndexReply { id, index }, ctx);
            }
        }
    }

    /// Implements `Bug::ReusedReadContext`: any past acknowledgement of a token counts for every
    /// read with that token.
    #[cold]
    pub(super) fn confirm_by_client_token(
        &mut self,
        from: NodeId,
        client_token: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let ack = TokenAck { client_token, node: from };
        if !self.reads.token_acks.contains(&ack) {
            self.reads.token_acks.push(ack);
        }
        let is_confirmed = |pending: &PendingRead| {
            let client_token = pending.client_token.max(1);
            let has_acked = |node: NodeId| {
                let ack = TokenAck { client_token, node };
                Some(node == self.id || self.reads.token_acks.contains(&ack))
            };
            pending.round.is_some() && self.tally(has_acked) == VoteResult::Won
        };
        let (confirmed_reads, remaining): (Vec<PendingRead>, Vec<PendingRead>) =
            self.reads.pending.iter().copied().partition(is_confirmed);
        self.reads.pending = remaining.into();
        for pending in confirmed_reads {
            self.complete_read(pending, ctx);
        }
    }
}
