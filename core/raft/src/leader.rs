//! Log replication, commitment (paper §5.3, §5.4.2) and check-quorum on the leader. See the
//! [crate's terms](crate#terms).
//!
//! The leader appends a proposal to its log and sends it to the followers while it writes its own
//! copy. For each follower it keeps a `Progress`, which says how much of the log that follower has
//! stored and how much more may be sent. The highest index that a quorum has stored is committed.
//! For example, if three voters have stored the log up to 9, 7 and 4, the commit index is 7.
//!
//! That rule holds only for an entry of the leader's own term. An older entry can be on a majority
//! and still be overwritten, by a node whose last entry has a later term (Figure 8 of the paper).
//! Older entries are therefore committed only indirectly, together with a newer one.
//!
//! Heartbeat rounds keep the followers from starting elections, and their replies prompt the leader
//! to resend lost appends. With check-quorum, a leader that hears from no quorum for an election
//! timeout steps down, so that its clients look for another.

use super::bug::Bug;
use super::disk::Write;
use super::entry::{Entry, EntryData, Payload};
use super::entry_id::{EntryId, Index};
use super::membership::ReplicaId;
use super::message::{Body, RaftError, RaftEvent, Timer};
use super::node::{CachedBatch, HeartbeatRound, LeaderState, Node, NodeContext, Role};
use super::progress::{Peer, Progress, ProgressState};
use super::quorum::{self, VoteResult};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// Maximum number of unconfirmed heartbeat rounds whose start times are kept. Forgetting
/// one is safe: a late quorum for it then merely fails to extend the lease and the safe time.
const MAX_PENDING_ROUNDS: usize = 64;
/// A leader counts as busy after a heartbeat interval with this many appends.
const MIN_BUSY_APPENDS: u32 = 4;

impl<P: Payload> Node<P> {
    /// Sets up the state and the timers of a node that has just won an election.
    pub(super) fn init_leader_state(&mut self, ctx: &mut NodeContext<'_, P>) {
        let next = self.log.last().index.next();
        // With no append to the local disk in flight, the whole log is durable.
        if self.write_state.inflight_appends.is_empty() {
            self.durable_index = self.log.last().index;
        }
        let uncommitted_bytes =
            self.log.iter_from(self.commit.next()).map(|indexed| indexed.entry.bytes()).sum();
        self.leader_state =
            LeaderState { term_start_index: next, uncommitted_bytes, ..LeaderState::default() };
        self.sync_progress(next);
        ctx.set_timer(Timer::Heartbeat, self.config.heartbeat_interval);
        if self.config.check_quorum {
            ctx.set_timer(Timer::CheckQuorum, self.config.min_election_timeout());
        }
    }

    /// Makes `LeaderState::peers` match the membership. New peers are probed from `next`.
    pub(super) fn sync_progress(&mut self, next: Index) {
        let members = self.members().clone();
        self.leader_state.peers.retain(|peer| members.contains(peer.node));
        for node in members.all_nodes().filter(|node| *node != self.id) {
            if let Err(position) = self.find_peer(node) {
                let mut progress = Progress::new(members.replica_of(node), next);
                // A new peer has had no time to reply, so it passes the next quorum check.
                progress.recently_active = true;
                self.leader_state.peers.insert(position, Peer { node, progress });
            }
        }
    }

    /// The position of `node` in `LeaderState::peers`, which is called its `peer_index`, or else
    /// the position at which it would be inserted.
    fn find_peer(&self, node: NodeId) -> Result<usize, usize> {
        self.leader_state.peers.binary_search_by_key(&node, |peer| peer.node)
    }

    /// `None` unless this node leads and `node` is another member.
    pub(super) fn progress_of(&self, node: NodeId) -> Option<&Progress<P>> {
        let peer = self.leader_state.peers.iter().find(|peer| peer.node == node);
        peer.map(|peer| &peer.progress)
    }

    pub(super) fn progress_mut(&mut self, node: NodeId) -> Option<&mut Progress<P>> {
        let peer = self.leader_state.peers.iter_mut().find(|peer| peer.node == node);
        peer.map(|peer| &mut peer.progress)
    }

    /// Appends and replicates all of `commands`, or none. Returns the id of the last entry.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, is transferring leadership, or exceeds
    /// `max_uncommitted_bytes`.
    pub fn propose(
        &mut self,
        commands: Vec<P::Command>,
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<EntryId, RaftError> {
        self.ensure_leader()?;
        if self.leader_state.transfer.is_some() {
            return Err(RaftError::Transferring);
        }
        if self.leader_state.uncommitted_bytes > self.config.max_uncommitted_bytes {
            return Err(RaftError::BacklogFull);
        }
        self.append_as_leader(commands.into_iter().map(EntryData::Command).collect(), ctx);
        self.flush(ctx);
        Ok(self.log.last())
    }

    /// Appends entries in the current term, sends them to the followers and queues the local write.
    pub(super) fn append_as_leader(
        &mut self,
        payloads: Vec<EntryData<P>>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let term = self.term;
        let prev = self.log.last();
        let after = prev.index;
        let entries: Rc<[Entry<P>]> =
            payloads.into_iter().map(|data| Entry::new(term, data)).collect();
        self.leader_state.uncommitted_bytes += entries.iter().map(Entry::bytes).sum::<u64>();
        self.append_in_memory(&entries);
        self.leader_state.recent_appends += 1;
        // A membership takes effect as soon as it is appended.
        if self.membership_index() > after {
            self.trace_membership(ctx);
            self.sync_progress(after.next());
            // The new quorum may already confirm pending reads.
            self.confirm_leadership(ctx);
        }
        ctx.trace(RaftEvent::Appended { after, entries: entries.clone() });
        self.leader_state.cached_batch =
            Some(CachedBatch { first_index: after.next(), entries: entries.clone() });
        // Replicate in parallel with the local write (dissertation §10.2.1).
        self.broadcast_appends(ctx);
        let hard_state = self.take_dirty_hard_state();
        let write_seq = self.queue_write(Write::Append { hard_state, prev, entries });
        let last = self.log.last();
        if self.has_bug(Bug::AckUnsynced) {
            // The planted bug counts the leader's own copy before it is durable.
            self.durable_index = last.index;
            self.maybe_commit(ctx);
        } else {
            self.write_state.track_append(write_seq, last);
        }
    }

    pub(super) fn broadcast_appends(&mut self, ctx: &mut NodeContext<'_, P>) {
        for peer_index in 0..self.leader_state.peers.len() {
            self.send_appends(peer_index, ctx);
        }
    }

    pub(super) fn replicate_to(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        if let Ok(peer_index) = self.find_peer(node) {
            self.send_appends(peer_index, ctx);
        }
    }

    /// Sends missing entries until flow control pauses the peer.
    fn send_appends(&mut self, peer_index: usize, ctx: &mut NodeContext<'_, P>) {
        let last = self.log.last().index;
        loop {
            let Some(Peer { node, progress }) = self.leader_state.peers.get(peer_index) else {
                return;
            };
            let (node, next) = (*node, progress.next);
            if progress.is_paused(self.config.max_inflight_appends, self.config.max_inflight_bytes)
                || next > last
            {
                return;
            }
            // An append needs the entry `next` and the term of the one before it. If compaction has
            // discarded them, the peer needs a snapshot.
            if next <= self.log.base().index {
                self.send_snapshot(peer_index, ctx);
                return;
            }
            // The log knows the term of every index from its base to its end.
            let Some(term) = self.log.term(next.prev()) else { return };
            let entries = self.entries_from(next);
            let prev = EntryId::new(next.prev(), term);
            let upto = Index(prev.index.0 + entries.len() as u64);
            let bytes = entries.iter().map(Entry::bytes).sum();
            let commit = self.commit;
            let progress = &mut self.leader_state.peers[peer_index].progress;
            let prev_acked = prev.index <= progress.matched;
            progress.on_append_sent(upto, bytes);
            // The follower can adopt the commit index only as far as this append reaches.
            progress.sent_commit = progress.sent_commit.max(commit.min(upto));
            self.send(node, Body::Append { prev, entries, commit, prev_acked }, ctx);
        }
    }

    /// The next batch to send. Followers at the same index share one allocation.
    fn entries_from(&mut self, from: Index) -> Rc<[Entry<P>]> {
        let last = self.log.last().index;
        if let Some(CachedBatch { first_index, entries }) = &self.leader_state.cached_batch {
            let is_whole_tail = *first_index == from && from.0 + entries.len() as u64 == last.0 + 1;
            let fits_one_message = || {
                entries.len() == 1
                    || entries.iter().map(Entry::bytes).sum::<u64>() <= self.config.max_append_bytes
            };
            if is_whole_tail && fits_one_message() {
                return entries.clone();
            }
        }
        let entries = self.log.slice(from, self.config.max_append_bytes);
        self.leader_state.cached_batch =
            Some(CachedBatch { first_index: from, entries: entries.clone() });
        entries
    }

    pub(super) fn start_heartbeat_round(&mut self, ctx: &mut NodeContext<'_, P>) {
        self.leader_state.round += 1;
        let round = self.leader_state.round;
        self.leader_state
            .pending_rounds
            .push_back(HeartbeatRound { number: round, sent_at: ctx.now });
        while self.leader_state.pending_rounds.len() > MAX_PENDING_ROUNDS {
            self.leader_state.pending_rounds.pop_front();
        }
        self.broadcast_heartbeat(round, ctx);
        // A leader that is the only voter confirms the round by itself.
        self.confirm_leadership(ctx);
    }

    pub(super) fn broadcast_heartbeat(&mut self, round: u64, ctx: &mut NodeContext<'_, P>) {
        for peer_index in 0..self.leader_state.peers.len() {
            let commit = self.commit_for_peer(peer_index);
            let Peer { node, progress } = &mut self.leader_state.peers[peer_index];
            progress.sent_commit = progress.sent_commit.max(commit.index);
            let node = *node;
            let safe_time = self.safe_time_for_peer(peer_index);
            self.send(node, Body::Heartbeat { commit, round, timestamp: safe_time }, ctx);
        }
    }

    /// The last committed entry that the peer has acknowledged. Returns the zero id if the leader
    /// has compacted that entry and so no longer knows its term.
    fn commit_for_peer(&self, peer_index: usize) -> EntryId {
        let peer = self.leader_state.peers.get(peer_index);
        let matched = peer.map_or(Index(0), |peer| peer.progress.matched);
        let index = self.commit.min(matched);
        self.log.term(index).map_or(EntryId::default(), |term| EntryId::new(index, term))
    }

    /// A time as of which the peer has every committed entry: the send time of the last heartbeat
    /// round that a quorum confirmed. It tells the peer how stale its state can be. Zero if the
    /// peer lags, or the leader has not committed in its term yet.
    fn safe_time_for_peer(&self, peer_index: usize) -> Time {
        let peer = self.leader_state.peers.get(peer_index);
        let caught_up = peer.is_some_and(|peer| peer.progress.matched >= self.commit);
        if !caught_up || !self.has_committed_in_term() {
            return Time::ZERO;
        }
        self.leader_state.confirmed_round_sent_at.unwrap_or(Time::ZERO)
    }

    pub(super) fn on_heartbeat_timer(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Leader {
            ctx.set_timer(Timer::Heartbeat, self.config.heartbeat_interval);
            let appends = core::mem::take(&mut self.leader_state.recent_appends);
            self.leader_state.is_busy = appends >= MIN_BUSY_APPENDS;
            self.start_heartbeat_round(ctx);
            self.advance_readmission(ctx);
            self.advance_reconfiguration(ctx);
        }
    }

    /// Handles a follower's report that its log durably matches this one up to `upto`.
    pub(super) fn on_append_ack(
        &mut self,
        from: NodeId,
        upto: Index,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let last = self.log.last().index;
        if self.role != Role::Leader || upto > last {
            return;
        }
        let election_timeout = self.config.min_election_timeout();
        let Some(progress) = self.progress_mut(from) else { return };
        progress.record_contact(ctx.now);
        let advanced = progress.on_ack(upto);
        progress.update_catch_up(last, ctx.now, election_timeout);
        if advanced {
            self.maybe_commit(ctx);
        }
        self.advance_reconfiguration(ctx);
        // The leader has stepped down if the commit completed its own removal.
        if self.role == Role::Leader {
            self.replicate_to(from, ctx);
            self.send_commit_to(from, ctx);
            self.maybe_send_timeout_now(from, ctx);
        }
    }

    /// Handles a rejected append. `prev` and `prev_acked` echo that append: the index before its
    /// entries, and whether the follower had already acknowledged that index when it was sent.
    #[cold]
    pub(super) fn on_rejected(
        &mut self,
        from: NodeId,
        prev: Index,
        hint: EntryId,
        prev_acked: bool,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        if prev_acked {
            // The follower now lacks an entry that it had acknowledged.
            self.on_follower_data_loss(from, ctx);
            return;
        }
        // Skip local entries with terms above the hint's, which cannot match.
        let possible_match = self.log.find_conflict_by_term(hint.index, hint.term);
        let Some(progress) = self.progress_mut(from) else { return };
        progress.record_contact(ctx.now);
        if progress.on_reject(prev, possible_match.index) {
            self.replicate_to(from, ctx);
        }
    }

    /// Counts the reply toward its round, and resends whatever a lagging follower may have missed.
    /// `replica` is the follower's replica id.
    pub(super) fn on_heartbeat_reply(
        &mut self,
        from: NodeId,
        replica: ReplicaId,
        round: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        // This resets the follower's progress if the reply announces a new replica id.
        self.observe_replica(from, replica, round, ctx);
        if self.progress_of(from).is_none_or(|progress| progress.replica != replica) {
            return;
        }
        let (max_appends, max_bytes) =
            (self.config.max_inflight_appends, self.config.max_inflight_bytes);
        let last = self.log.last().index;
        let Some(progress) = self.progress_mut(from) else { return };
        progress.record_contact(ctx.now);
        progress.on_heartbeat_reply(max_appends, max_bytes, last);
        if round <= progress.acked_heartbeat_round && self.has_bug(Bug::ReusedReadContext) {
            // The planted bug labels a read's round with a token that the client reuses, so a stale
            // reply can confirm a new read.
            self.confirm_by_client_token(from, round, ctx);
        }
        // Ignore replies to rounds that have not started. The planted bug numbers rounds by client
        // token instead of a counter, so it has to accept any round.
        let valid_round = round <= self.leader_state.round || self.has_bug(Bug::ReusedReadContext);
        let Some(progress) = self.progress_mut(from) else { return };
        let caught_up =
            progress.matched >= last && matches!(progress.state, ProgressState::Replicate);
        if valid_round && round > progress.acked_heartbeat_round {
            progress.acked_heartbeat_round = round;
            self.confirm_leadership(ctx);
        }
        if caught_up {
            return;
        }
        // The follower is reachable but behind, so some message may have been lost. Each of these
        // calls does nothing unless the follower is in the state that it repairs.
        self.retry_snapshot_chunk(from, ctx);
        self.replicate_to(from, ctx);
        self.probe_tail(from, ctx);
        self.notify_data_loss(from, ctx);
    }

    /// Sends an empty append at the end of the log; a rejection reveals lost appends.
    fn probe_tail(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        let last = self.log.last();
        let commit = self.commit;
        let Some(progress) = self.progress_mut(node) else { return };
        let can_probe =
            !progress.data_lost && !matches!(progress.state, ProgressState::Snapshot { .. });
        // Everything has been sent, so no later append would expose the gap.
        let is_tail_unacknowledged = progress.next > last.index && progress.matched < last.index;
        if can_probe && is_tail_unacknowledged {
            let entries: Rc<[Entry<P>]> = Rc::new([]);
            self.send(node, Body::Append { prev: last, entries, commit, prev_acked: false }, ctx);
        }
    }

    /// The highest index that is durable on a quorum.
    fn quorum_index(&self) -> Index {
        let members = self.members();
        let matched = |node: NodeId| {
            if node == self.id {
                return self.durable_index.0;
            }
            self.counted_progress(node).map_or(0, |progress| progress.matched.0)
        };
        if self.has_bug(Bug::CountLearnersInQuorum) {
            return self.quorum_index_with_learners(matched);
        }
        quorum::joint_majority_index(&members.voters, &members.outgoing, matched)
    }

    /// Implements `Bug::CountLearnersInQuorum`: learners' copies count toward a majority of the
    /// voters.
    #[cold]
    fn quorum_index_with_learners(&self, matched: impl Fn(NodeId) -> u64) -> Index {
        let members = self.members();
        let mut indexes: Vec<u64> = members.all_nodes().map(matched).collect();
        indexes.sort_by_key(|index| core::cmp::Reverse(*index));
        let needed = quorum::majority(members.voters.len());
        Index(indexes.get(needed.saturating_sub(1)).copied().unwrap_or(0))
    }

    /// Commits the quorum index if its entry is from the current term. A later leader could still
    /// overwrite an older entry that a majority holds (Figure 8 of the Raft paper). The planted bug
    /// `CommitOldTerms` omits this condition.
    pub(super) fn maybe_commit(&mut self, ctx: &mut NodeContext<'_, P>) {
        let quorum_index = self.quorum_index();
        let in_current_term =
            self.log.term(quorum_index) == Some(self.term) || self.has_bug(Bug::CommitOldTerms);
        if quorum_index <= self.commit || !in_current_term {
            return;
        }
        let committed_bytes: u64 = self
            .log
            .iter_from(self.commit.next())
            .take_while(|indexed| indexed.index <= quorum_index)
            .map(|indexed| indexed.entry.bytes())
            .sum();
        self.leader_state.uncommitted_bytes =
            self.leader_state.uncommitted_bytes.saturating_sub(committed_bytes);
        let quorum_members = Some(self.members().clone());
        self.commit_to(quorum_index, quorum_members, ctx);
        self.broadcast_commit(ctx);
        // Start the reads that were waiting for the first commit of this term.
        self.start_deferred_reads(ctx);
        self.finish_membership_change(ctx);
    }

    /// Sends the commit index to peers that lack it, without waiting for the next heartbeat.
    fn broadcast_commit(&mut self, ctx: &mut NodeContext<'_, P>) {
        for peer_index in 0..self.leader_state.peers.len() {
            self.send_commit_to_peer_index(peer_index, ctx);
        }
    }

    /// Sends the commit index to a follower whose acknowledgement arrived after the commit.
    fn send_commit_to(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        if let Ok(peer_index) = self.find_peer(node) {
            self.send_commit_to_peer_index(peer_index, ctx);
        }
    }

    fn send_commit_to_peer_index(&mut self, peer_index: usize, ctx: &mut NodeContext<'_, P>) {
        if self.config.piggybacks_commits && self.leader_state.is_busy {
            return;
        }
        let commit = self.commit_for_peer(peer_index);
        let Some(Peer { node, progress }) = self.leader_state.peers.get_mut(peer_index) else {
            return;
        };
        if commit.index > progress.sent_commit
            && !matches!(progress.state, ProgressState::Snapshot { .. })
        {
            progress.sent_commit = commit.index;
            let node = *node;
            let safe_time = self.safe_time_for_peer(peer_index);
            // Round 0 requests no reply.
            self.send(node, Body::Heartbeat { commit, round: 0, timestamp: safe_time }, ctx);
        }
    }

    /// Steps down unless a quorum was active since the last check.
    pub(super) fn check_quorum(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role != Role::Leader {
            return;
        }
        // The election tally serves as a quorum test, in which an active node votes yes.
        let is_active = |node: NodeId| {
            let has_responded =
                self.counted_progress(node).is_some_and(|progress| progress.recently_active);
            Some(node == self.id || has_responded)
        };
        if self.tally(is_active) != VoteResult::Won {
            ctx.trace(RaftEvent::QuorumLost { term: self.term });
            self.become_follower(self.term, /* leader */ None, ctx);
            return;
        }
        for Peer { progress, .. } in &mut self.leader_state.peers {
            progress.recently_active = false;
        }
        ctx.set_timer(Timer::CheckQuorum, self.config.min_election_timeout());
    }
}
