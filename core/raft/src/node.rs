//! Raft node state and message dispatch.
//!
//! Handlers queue disk writes with `queue_write`, and `flush` issues them at the end of a step.
//! Each `Bug` is a planted bug that a scenario can enable to test the invariant checkers.

mod accessors;
mod persistence;
mod role;

use super::bug::Bug;
use super::config::Config;
use super::disk::{Durable, Recovered, Write};
use super::entry::{Entry, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::log::Log;
use super::membership::{Membership, ReplicaId};
use super::message::{Body, Message, RaftError, RaftEvent, Timer};
use super::progress::Progress;
use super::quorum;
use super::read::PendingReads;
use super::snapshot::IncomingSnapshot;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
pub(super) use persistence::WriteState;
use shardlab_base::machine::Context;
use shardlab_base::{Duration, NodeId, Time};
use smallvec::SmallVec;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[repr(u8)]
pub enum Role {
    Follower = 0,
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
}

impl Role {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        }
    }
}

/// The current election timeout, on the local clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct ElectionTimer {
    pub started_at: Time,
    pub timeout: Duration,
}

/// A leadership transfer in progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub to: NodeId,
    pub timeout_now_sent: bool,
}

/// One member of a Raft group.
// The fields that a heartbeat touches come first, to minimize cache misses when a host steps
// hundreds of nodes.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Node<P: Payload> {
    pub(super) id: NodeId,
    /// Identifies this node's persistent state. A node that loses data takes a new replica id, so
    /// that it is not credited with its earlier votes and acknowledgements.
    pub(super) replica: ReplicaId,
    pub(super) term: Term,
    pub(super) role: Role,
    pub(super) leader: Option<NodeId>,
    pub(super) config: Rc<Config>,
    /// When a leader was last heard from, on the local clock.
    pub(super) last_leader_contact: Option<Time>,
    pub(super) election_timer: ElectionTimer,
    /// This node has every entry committed before this time, measured on the leader's clock.
    pub(super) safe_time: Option<Time>,
    pub(super) commit: Index,
    pub(super) applied: Index,
    /// A snapshot that the application has yet to restore.
    pub(super) unapplied_snapshot: Option<Rc<Snapshot<P>>>,
    /// Memberships by log index, oldest first. The last one is in effect.
    pub(super) memberships: SmallVec<[(Index, Rc<Membership>); 1]>,
    pub(super) log: Log<P>,
    pub(super) write_state: WriteState<P>,
    /// Used only while leading, except for `durable_index`, which is updated in every role.
    pub(super) leader_state: LeaderState<P>,
    pub(super) reads: PendingReads,
    pub(super) vote: Option<NodeId>,
    pub(super) snapshot: Option<Rc<Snapshot<P>>>,
    /// Responses in the current election: the voter and whether it granted its vote.
    pub(super) votes: Vec<(NodeId, bool)>,
    pub(super) incoming_snapshot: Option<IncomingSnapshot>,
}

#[derive(Clone, Debug)]
pub(super) struct LeaderState<P: Payload> {
    pub progress: Vec<(NodeId, Progress<P>)>,
    /// The last index known to be on this node's own disk; an installed snapshot counts at once.
    /// Updated in every role and kept on stepping down. It is 0 after a restart.
    pub durable_index: Index,
    /// The index of the first entry of this leader's term.
    pub term_start_index: Index,
    pub uncommitted_bytes: u64,
    /// Heartbeat rounds (numbered broadcasts) that no quorum has acknowledged, with send times.
    pub pending_rounds: VecDeque<(u64, Time)>,
    /// Number of the latest heartbeat round.
    pub round: u64,
    pub lease_until: Option<Time>,
    /// Send time of the latest round acknowledged by a quorum.
    pub confirmed_round_sent_at: Option<Time>,
    /// Set once `TimeoutNow` is sent. Its recipient can be elected without waiting for the lease to
    /// expire, and the message may arrive late, so leases are unsafe for the rest of the term.
    pub lease_revoked: bool,
    pub transfer: Option<Transfer>,
    /// The first index and entries of the last batch sent, reused for followers at that index.
    pub cached_batch: Option<(Index, Rc<[Entry<P>]>)>,
}

impl<P: Payload> Default for LeaderState<P> {
    fn default() -> Self {
        Self {
            progress: Vec::new(),
            durable_index: Index(0),
            term_start_index: Index(0),
            uncommitted_bytes: 0,
            pending_rounds: VecDeque::new(),
            round: 0,
            lease_until: None,
            confirmed_round_sent_at: None,
            lease_revoked: false,
            transfer: None,
            cached_batch: None,
        }
    }
}

pub(super) type NodeContext<'a, P> = Context<'a, Node<P>>;

impl<P: Payload> Node<P> {
    /// Recovers from `durable` and starts as a follower.
    pub fn start(config: &Rc<Config>, durable: &Durable<P>, ctx: &mut NodeContext<'_, P>) -> Self {
        let Recovered { mut durable, mut data_lost, needs_rewrite } = durable.recover();
        if config.bugs.has(Bug::Amnesia) {
            // Planted bug: keep the old replica id, and thus keep voting, despite the lost data.
            data_lost = false;
        }
        let stored_id = durable.replica.unwrap_or(ReplicaId::FIRST);
        let replica =
            if data_lost { super::readmit::new_replica_id(stored_id, ctx.rng) } else { stored_id };
        let id_changed = durable.replica.replace(replica) != Some(replica);
        let base_membership = match &durable.snapshot {
            Some(snapshot) => (snapshot.last_included.index, snapshot.members.clone()),
            None => (Index(0), config.initial_members.clone()),
        };
        let (snapshot_index, _) = base_membership;
        let log = durable.log.clone();
        let mut node = Self {
            id: ctx.id,
            replica,
            config: config.clone(),
            term: durable.hard_state.term,
            vote: durable.hard_state.vote,
            role: Role::Follower,
            leader: None,
            log,
            snapshot: durable.snapshot.clone(),
            memberships: SmallVec::from([base_membership.clone()]),
            commit: snapshot_index,
            applied: snapshot_index,
            votes: Vec::new(),
            last_leader_contact: None,
            election_timer: ElectionTimer { started_at: ctx.now, timeout: Duration::ZERO },
            write_state: WriteState::default(),
            leader_state: LeaderState::default(),
            incoming_snapshot: None,
            unapplied_snapshot: durable.snapshot.clone(),
            reads: PendingReads::new(ctx.rng),
            safe_time: None,
        };
        let changes: Vec<_> =
            node.log.iter_from(snapshot_index.next()).filter_map(as_membership_change).collect();
        node.memberships.extend(changes);
        // A leader's lease may rest on a heartbeat that this node acknowledged before the crash.
        // Pretending to have just heard from it withholds votes until that lease has expired.
        node.last_leader_contact =
            (config.lease.is_some() && node.term > Term(0)).then_some(ctx.now);
        node.reset_election_timer(ctx);
        ctx.trace(RaftEvent::RoleChanged {
            role: node.role,
            term: node.term,
            last: node.log.last(),
        });
        if data_lost {
            ctx.trace(RaftEvent::DiskLost { replica, last: node.log.last() });
        }
        if needs_rewrite || id_changed {
            // Persist the recovered state before any other write.
            node.queue_barrier_write(Write::Reset(Rc::new(durable)));
            node.flush(ctx);
        }
        node
    }

    /// Whether committed entries or a snapshot are waiting to be applied.
    #[must_use]
    pub fn has_unapplied(&self) -> bool {
        self.applied < self.commit || self.unapplied_snapshot.is_some()
    }

    /// Returns the next committed entry and marks it applied.
    pub fn take_next_committed(&mut self) -> Option<(Index, &Entry<P>)> {
        if self.applied >= self.commit || self.unapplied_snapshot.is_some() {
            return None;
        }
        let index = self.applied.next();
        let entry = self.log.get(index)?;
        self.applied = index;
        Some((index, entry))
    }

    /// Takes a snapshot that the application must restore before applying more entries.
    pub fn take_unapplied_snapshot(&mut self) -> Option<Rc<Snapshot<P>>> {
        self.unapplied_snapshot.take()
    }

    /// Pops a completed read: its id and read index.
    pub fn take_completed_read(&mut self) -> Option<(u64, Result<Index, RaftError>)> {
        self.reads.completed.pop_front()
    }

    /// Compacts the log: replaces the entries up to `upto` with a snapshot of the applied state.
    pub fn compact(&mut self, upto: Index, state: P::State, ctx: &mut NodeContext<'_, P>) {
        let upto = upto.min(self.applied);
        let Some(term) = self.log.term(upto).filter(|_| upto > self.log.base().index) else {
            return;
        };
        let entry_id = EntryId::new(upto, term);
        let members = match self.has_bug(Bug::ForgetMembers) {
            // Planted bug: the snapshot records the initial membership.
            true => self.config.initial_members.clone(),
            false => self.members_at(upto),
        };
        let snapshot = Rc::new(Snapshot::new(entry_id, members, state));
        // Retain some entries for slow followers.
        let new_base =
            Index(upto.0.saturating_sub(self.config.retained_entries)).max(self.log.base().index);
        ctx.trace(RaftEvent::Compacted { last_included: entry_id, bytes: snapshot.bytes() });
        self.snapshot = Some(snapshot.clone());
        let new_base = self.retain_log_for_catch_up(new_base, ctx.now);
        self.log.compact(new_base);
        self.compact_memberships(new_base);
        self.queue_write(Write::Compact(snapshot, new_base));
        self.flush(ctx);
    }

    /// Drops the memberships superseded as of `upto`.
    pub(super) fn compact_memberships(&mut self, upto: Index) {
        let first_retained =
            self.memberships.partition_point(|(from, _)| *from <= upto).saturating_sub(1);
        self.memberships.drain(..first_retained);
    }

    pub fn receive(&mut self, from: NodeId, message: &Message<P>, ctx: &mut NodeContext<'_, P>) {
        // `replica` is the sender's replica id, and `to` is the one it believes this node has.
        let Message { term, replica, to, ref body } = *message;
        let is_sender_replica_current = self.is_from_current_replica(from, replica, body);
        // Adopt a higher term even if the sender's replica id is not the expected one. Otherwise
        // the sender would keep rejecting this node's messages for their stale term.
        if term > self.term {
            if !self.on_higher_term(from, term, body, ctx) {
                return;
            }
        } else if term < self.term && !self.on_stale_term(from, body, ctx) {
            return;
        }
        let addresses_current_replica = to == self.replica;
        match *body {
            _ if !is_sender_replica_current => {}
            // Never vote on behalf of a previous replica id.
            Body::RequestVote { pre_vote, .. } if !addresses_current_replica => {
                self.send(from, Body::Vote { pre_vote, granted: false }, ctx);
            }
            Body::RequestVote { pre_vote, last, forced } => {
                self.on_request_vote(from, term, pre_vote, last, forced, ctx);
            }
            Body::Vote { pre_vote, granted } => self.on_vote(from, pre_vote, granted, ctx),
            // The leader has yet to learn that this node lost data. Ignore its entries and commit
            // index, but answer heartbeats, because the reply carries the new replica id.
            Body::Append { .. } | Body::InstallSnapshot { .. } if !addresses_current_replica => {
                self.on_leader_contact(from, ctx);
            }
            Body::Heartbeat { round, .. } if !addresses_current_replica => {
                self.on_leader_contact(from, ctx);
                self.reply_to_heartbeat(from, round, ctx);
            }
            // `DataLost` is the leader's notice that this node has lost acknowledged entries.
            Body::DataLost | Body::TimeoutNow if !addresses_current_replica => {}
            // `prev_acked` says that this node once acknowledged `prev`, so lacking it proves loss.
            Body::Append { prev, ref entries, commit, prev_acked } => {
                self.on_leader_contact(from, ctx);
                self.on_append(from, prev, entries, commit, prev_acked, ctx);
            }
            Body::Heartbeat { commit, round, timestamp } => {
                self.on_leader_contact(from, ctx);
                self.on_heartbeat(from, commit, round, timestamp, ctx);
            }
            Body::InstallSnapshot { last_included: entry_id, offset, bytes, ref snapshot } => {
                self.on_leader_contact(from, ctx);
                self.on_snapshot_chunk(from, entry_id, offset, bytes, snapshot.clone(), ctx);
            }
            Body::Appended { upto } => self.on_append_ack(from, upto, ctx),
            Body::Rejected { prev, hint, prev_acked } => {
                self.on_rejected(from, prev, hint, prev_acked, ctx);
            }
            Body::DataLost => self.on_data_loss_notice(from, ctx),
            Body::HeartbeatReply { round } => self.on_heartbeat_reply(from, replica, round, ctx),
            Body::SnapshotAck { index, offset, chunk_offset } => {
                self.on_snapshot_ack(from, index, offset, chunk_offset, ctx);
            }
            Body::TimeoutNow => self.on_timeout_now(ctx),
            Body::ReadIndex { id } => self.on_read_index(from, id, ctx),
            Body::ReadIndexReply { id, index } => self.on_read_index_reply(id, index),
        }
        self.flush(ctx);
    }

    pub fn on_timer(&mut self, timer: Timer, ctx: &mut NodeContext<'_, P>) {
        match timer {
            Timer::Election => self.on_election_timeout(ctx),
            Timer::Heartbeat => self.on_heartbeat_timer(ctx),
            Timer::CheckQuorum => self.check_quorum(ctx),
            Timer::Transfer => self.abort_transfer(ctx),
            Timer::Stored(write_seq) => self.on_write_completed(write_seq, ctx),
        }
        self.flush(ctx);
    }

    /// Returns whether to process the message further.
    #[cold]
    fn on_higher_term(
        &mut self,
        from: NodeId,
        term: Term,
        body: &Body<P>,
        ctx: &mut NodeContext<'_, P>,
    ) -> bool {
        match body {
            // Ignore candidates while a leader is active, except in a leadership transfer
            // (`forced`).
            Body::RequestVote { forced, .. } if !*forced && self.has_active_leader(ctx.now) => {
                false
            }
            // These carry a term that is only proposed, so it is not adopted.
            Body::RequestVote { pre_vote: true, .. }
            | Body::Vote { pre_vote: true, granted: true } => true,
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.become_follower(term, Some(from), ctx);
                true
            }
            _ => {
                self.become_follower(term, None, ctx);
                true
            }
        }
    }

    /// Returns whether to process the message further.
    #[cold]
    fn on_stale_term(
        &mut self,
        from: NodeId,
        body: &Body<P>,
        ctx: &mut NodeContext<'_, P>,
    ) -> bool {
        match body {
            // Planted bug: accept entries from a deposed leader.
            Body::Append { .. } if self.has_bug(Bug::StaleAppend) && self.role != Role::Leader => {
                true
            }
            // Reply so that a stale leader or candidate learns the current term.
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                let hint = self.log.last();
                // Only the reply's term matters; `prev` and `prev_acked` are placeholders.
                self.send(
                    from,
                    Body::Rejected { prev: Index(u64::MAX), hint, prev_acked: false },
                    ctx,
                );
                false
            }
            Body::RequestVote { pre_vote, .. } => {
                self.send(from, Body::Vote { pre_vote: *pre_vote, granted: false }, ctx);
                false
            }
            _ => false,
        }
    }

    /// Whether leader stickiness currently forbids voting (Ongaro's dissertation, §4.2.3).
    pub(super) fn has_active_leader(&self, now: Time) -> bool {
        if !self.config.check_quorum {
            return false;
        }
        // A leader counts as active until check-quorum deposes it.
        self.role == Role::Leader
            || self.last_leader_contact.is_some_and(|last_contact| {
                now.since(last_contact) < self.config.min_election_timeout()
            })
    }

    pub(super) fn append_in_memory(&mut self, entries: &Rc<[Entry<P>]>) {
        let previous_last = self.log.last().index;
        self.log.append(entries);
        if entries.iter().any(|entry| matches!(entry.data, super::entry::EntryData::Members(_))) {
            let changes: Vec<_> =
                self.log.iter_from(previous_last.next()).filter_map(as_membership_change).collect();
            self.memberships.extend(changes);
        }
    }

    pub(super) fn truncate(&mut self, after: Index, ctx: &mut NodeContext<'_, P>) {
        if self.log.last().index <= after {
            return;
        }
        self.log.truncate(after);
        // `durable_index` describes this node's own disk in every role, not only as leader.
        self.leader_state.durable_index = self.leader_state.durable_index.min(after);
        // In-flight writes of truncated entries must not count as durable, even if the same entries
        // are appended again.
        self.write_state.inflight_appends.retain(|(_, entry_id)| entry_id.index <= after);
        while self.memberships.len() > 1 && self.membership_index() > after {
            self.memberships.pop();
        }
        ctx.trace(RaftEvent::Truncated { after });
    }

    /// Counts votes. During joint consensus, the old (`outgoing`) voters also need a majority.
    pub(super) fn tally(&self, vote: impl Fn(NodeId) -> Option<bool>) -> quorum::VoteResult {
        let members = self.members();
        quorum::joint_tally(&members.voters, &members.outgoing, vote)
    }

    pub(super) fn ensure_leader(&self) -> Result<(), RaftError> {
        if self.role == Role::Leader { Ok(()) } else { Err(RaftError::NotLeader(self.leader)) }
    }
}

fn as_membership_change<P: Payload>(
    (index, entry): (Index, &Entry<P>),
) -> Option<(Index, Rc<Membership>)> {
    match &entry.data {
        super::entry::EntryData::Members(members) => Some((index, members.clone())),
        super::entry::EntryData::Noop | super::entry::EntryData::Command(_) => None,
    }
}
