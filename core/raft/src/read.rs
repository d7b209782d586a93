//! Linearizable reads without log entries: ReadIndex and leases (Ongaro's thesis, §6.4).
//!
//! The leader records its commit index and confirms its leadership with a later heartbeat round.
//! The read may be served once that index is applied. Followers request the index from the leader.
//!
//! Two planted bugs can be enabled to test the checkers. `Bug::EarlyRead` serves reads before the
//! leader has committed in its term. `Bug::ReusedReadContext` tags heartbeats with a caller's token (the
//! client ID) instead of a fresh round number, so old acknowledgements confirm new reads.

use super::bug::Bug;
use super::entry::Payload;
use super::entry_id::Index;
use super::message::{Body, RaftError};
use super::node::{Node, NodeContext, Role};
use super::quorum::{self, VoteResult};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Rng};

/// A read id and the index to apply before serving the read. The error `NotLeader(None)` gives no
/// hint of who the leader is.
pub(super) type ReadResult = (u64, Result<Index, RaftError>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadOrigin {
    Local { read_id: u64 },
    Remote { follower: NodeId, message_id: u64 },
}

#[derive(Clone, Copy, Debug)]
struct PendingRead {
    origin: ReadOrigin,
    /// The confirming heartbeat round; `None` until the leader has committed in its term.
    round: Option<u64>,
    index: Index,
    /// Used only by `Bug::ReusedReadContext`.
    client_token: u64,
}

#[derive(Clone, Debug)]
pub(super) struct PendingReads {
    /// Reads that this node, as leader, has yet to confirm.
    pending: VecDeque<PendingRead>,
    /// Reads forwarded to the leader: message id and read id.
    forwarded: Vec<(u64, u64)>,
    pub completed: VecDeque<ReadResult>,
    /// Random high bits of message ids, so that replies from before a restart are ignored.
    incarnation: u64,
    /// Counter that supplies the low bits of message ids.
    last_seq: u64,
    /// For `Bug::ReusedReadContext`: client tokens and the nodes that acknowledged them.
    token_acks: Vec<(u64, NodeId)>,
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

    pub(super) fn fail_forwarded(&mut self) {
        for (_, read_id) in self.forwarded.drain(..) {
            self.completed.push_back((read_id, Err(RaftError::NotLeader(None))));
        }
    }

    pub(super) fn fail_pending(&mut self) {
        self.token_acks.clear();
        for pending in self.pending.drain(..) {
            if let ReadOrigin::Local { read_id } = pending.origin {
                self.completed.push_back((read_id, Err(RaftError::NotLeader(None))));
            }
        }
    }
}

impl<P: Payload> Node<P> {
    /// Requests a read index, which `next_read` returns under `read_id`. With `allow_lease_read`, a
    /// leader skips the heartbeat round if its lease is valid and it has committed in its term.
    /// Only `Bug::ReusedReadContext` uses `client_token`.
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
                self.reads.completed.push_back((read_id, Ok(self.commit)));
            } else {
                self.enqueue_read(ReadOrigin::Local { read_id }, client_token, ctx);
            }
        } else if let Some(leader) = self.leader {
            self.reads.last_seq += 1;
            let id = self.reads.incarnation | self.reads.last_seq;
            if self.reads.forwarded.len() >= MAX_FORWARDED_READS {
                let (_, oldest) = self.reads.forwarded.remove(0);
                self.reads.completed.push_back((oldest, Err(RaftError::BacklogFull)));
            }
            self.reads.forwarded.push((id, read_id));
            self.send(leader, Body::ReadIndex { id }, ctx);
        } else {
            self.reads.completed.push_back((read_id, Err(RaftError::NotLeader(None))));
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
        let Some(position) =
            self.reads.forwarded.iter().position(|(forwarded, _)| *forwarded == id)
        else {
            return;
        };
        let (_, read_id) = self.reads.forwarded.swap_remove(position);
        let result = index.ok_or(RaftError::NotLeader(None));
        self.reads.completed.push_back((read_id, result));
    }

    /// Until this holds, the leader's commit index may trail its predecessor's.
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
        let members = self.members();
        let leader_state = &self.leader_state;
        let acked_round = |node: NodeId| {
            if node == self.id {
                return leader_state.round;
            }
            let peer = leader_state.progress.iter().find(|(id, _)| *id == node);
            // A follower does not count if it lost its data or is not the listed replica.
            peer.filter(|(node, progress)| self.counts_toward_quorum(*node, progress))
                .map_or(0, |(_, progress)| progress.acked_heartbeat_round)
        };
        // The highest round acknowledged by a quorum, computed like a commit index. During joint
        // consensus, that includes a majority of the old (`outgoing`) voters.
        let confirmed_round =
            quorum::joint_majority_index(&members.voters, &members.outgoing, acked_round).0;
        while let Some((_, sent_at)) =
            self.leader_state.pending_rounds.front().filter(|(round, _)| *round <= confirmed_round)
        {
            let until = self.config.lease.map(|lease| *sent_at + lease);
            self.leader_state.lease_until = self.leader_state.lease_until.max(until);
            self.leader_state.confirmed_round_sent_at =
                self.leader_state.confirmed_round_sent_at.max(Some(*sent_at));
            self.leader_state.pending_rounds.pop_front();
        }
        let is_confirmed =
            |pending: &PendingRead| pending.round.is_some_and(|round| round <= confirmed_round);
        if self.reads.pending.iter().any(is_confirmed) {
            let mut remaining = VecDeque::new();
            for pending in core::mem::take(&mut self.reads.pending) {
                match is_confirmed(&pending) {
                    true => self.complete_read(pending, ctx),
                    false => remaining.push_back(pending),
                }
            }
            self.reads.pending = remaining;
        }
        let latest_round = self.leader_state.round;
        let awaits_future_round = |pending: &PendingRead| {
            pending.round.is_some_and(|round| round > latest_round && round != CONFIRMED_BY_TOKEN)
        };
        let needs_new_round = self.reads.pending.iter().any(awaits_future_round);
        if needs_new_round && self.leader_state.pending_rounds.is_empty() {
            self.start_heartbeat_round(ctx);
        }
    }

    fn complete_read(&mut self, pending: PendingRead, ctx: &mut NodeContext<'_, P>) {
        match pending.origin {
            ReadOrigin::Local { read_id } => {
                self.reads.completed.push_back((read_id, Ok(pending.index)));
            }
            ReadOrigin::Remote { follower: node, message_id: id } => {
                let index = Some(pending.index);
                self.send(node, Body::ReadIndexReply { id, index }, ctx);
            }
        }
    }

    /// Implements `Bug::ReusedReadContext`: any past acknowledgement of a token counts for every read with
    /// that token.
    #[cold]
    pub(super) fn confirm_by_client_token(
        &mut self,
        from: NodeId,
        client_token: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let token_acks = &mut self.reads.token_acks;
        if !token_acks.contains(&(client_token, from)) {
            token_acks.push((client_token, from));
        }
        let token_acks = core::mem::take(&mut self.reads.token_acks);
        let (confirmed_reads, remaining): (Vec<PendingRead>, Vec<PendingRead>) =
            self.reads.pending.iter().copied().partition(|pending| {
                let acked = |node| {
                    Some(
                        node == self.id
                            || token_acks.contains(&(pending.client_token.max(1), node)),
                    )
                };
                pending.round.is_some() && self.tally(acked) == VoteResult::Won
            });
        self.reads.token_acks = token_acks;
        self.reads.pending = remaining.into();
        for pending in confirmed_reads {
            self.complete_read(pending, ctx);
        }
    }
}

const MAX_FORWARDED_READS: usize = 1_024;

const MAX_CONCURRENT_READ_ROUNDS: usize = 4;
/// Placeholder round of a read under `Bug::ReusedReadContext`, which no heartbeat round confirms.
const CONFIRMED_BY_TOKEN: u64 = u64::MAX;
