//! The state of a Raft node, its startup, and the dispatch of its inputs. See the [crate's
//! terms](crate#terms).
//!
//! [`Node::receive`] first compares the message's term with the node's own. A higher term makes the
//! node a follower in that term, and a lower one marks the message as stale. For example, a leader
//! of term 3 that gets a rejection from term 4 steps down before it looks at the contents. The
//! message then goes to its handler, in `election.rs`, `leader.rs`, `follower.rs`, `snapshot.rs` or
//! `read.rs`. Handlers only queue their disk writes, and `flush` issues them at the end of the
//! step.
//!
//! The node does not call the application. Its owner pulls committed entries, snapshots and
//! completed reads with the `take_` methods.

mod accessors;
mod persistence;
mod role;

use super::bug::Bug;
use super::config::Config;
use super::disk::{Durable, Recovered, Write};
use super::entry::{Entry, EntryData, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::log::{IndexedEntry, Log};
use super::membership::{Membership, ReplicaId};
use super::message::{Body, Message, RaftError, RaftEvent, Timer};
use super::progress::Peer;
use super::quorum;
use super::read::{CompletedRead, PendingReads};
use super::snapshot::IncomingSnapshot;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
pub(super) use persistence::{DeferredMessage, WriteState};
use shardlab_base::machine::Context;
use shardlab_base::{Duration, NodeId, Time};
use smallvec::SmallVec;

/// A node's part in the current term. A learner is always a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[repr(u8)]
pub enum Role {
    Follower = 0,
    /// The node is running a pre-vote, and has not raised its term.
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

/// A voter's answer to a candidate or pre-candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteResponse {
    pub voter: NodeId,
    pub granted: bool,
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
    /// The target has caught up and has been told to start its election.
    pub timeout_now_sent: bool,
}

/// A membership with the log index from which it applies.
#[derive(Clone, Debug)]
pub(super) struct MembershipEntry {
    pub index: Index,
    pub members: Rc<Membership>,
}

/// A heartbeat round that the leader has started.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeartbeatRound {
    pub number: u64,
    pub sent_at: Time,
}

/// Consecutive log entries, in the form in which an append carries them.
#[derive(Clone, Debug)]
pub(super) struct CachedBatch<P: Payload> {
    pub first_index: Index,
    pub entries: Rc<[Entry<P>]>,
}

/// One member of a Raft group.
// The fields that a heartbeat touches come first, to minimize cache misses when a host steps
// hundreds of nodes.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Node<P: Payload> {
    pub(super) id: NodeId,
    /// Changes when the node loses data, so that it is not credited with its earlier promises.
    pub(super) replica: ReplicaId,
    pub(super) term: Term,
    pub(super) role: Role,
    /// The leader of the current term, if known.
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
    /// The memberships in the log, oldest first, and the one that precedes them. Never empty. The
    /// last is in effect, and the others are kept because truncating the log can bring them back.
    pub(super) memberships: SmallVec<MembershipEntry, 1>,
    pub(super) log: Log<P>,
    pub(super) write_state: WriteState<P>,
    /// The last index known to be on this node's own disk; an installed snapshot counts at once. It
    /// is 0 after a restart.
    pub(super) durable_index: Index,
    /// Used only while leading.
    pub(super) leader_state: LeaderState<P>,
    pub(super) reads: PendingReads,
    pub(super) vote: Option<NodeId>,
    pub(super) snapshot: Option<Rc<Snapshot<P>>>,
    /// The responses in the current election or pre-vote, at most one per voter.
    pub(super) votes: Vec<VoteResponse>,
    pub(super) incoming_snapshot: Option<IncomingSnapshot>,
}

/// What a node keeps track of while it leads.
#[derive(Clone, Debug)]
pub(super) struct LeaderState<P: Payload> {
    /// The other members, sorted by node.
    pub peers: Vec<Peer<P>>,
    /// The index of the first entry of this leader's term.
    pub term_start_index: Index,
    /// The size of the entries after the commit index, which `Config::max_uncommitted_bytes`
    /// limits.
    pub uncommitted_bytes: u64,
    /// The heartbeat rounds that no quorum has acknowledged yet, oldest first.
    pub pending_rounds: VecDeque<HeartbeatRound>,
    /// Number of the latest heartbeat round.
    pub round: u64,
    /// The end of the lease, on the local clock.
    pub lease_until: Option<Time>,
    /// Send time of the latest round acknowledged by a quorum.
    pub confirmed_round_sent_at: Option<Time>,
    /// Set once `TimeoutNow` is sent. Its recipient can be elected without waiting for the lease to
    /// expire, and the message may arrive late, so leases are unsafe for the rest of the term.
    pub lease_revoked: bool,
    pub transfer: Option<Transfer>,
    /// The last batch sent, which is reused for other followers at the same index.
    pub cached_batch: Option<CachedBatch<P>>,
    /// The number of appends to the leader's log since its latest periodic heartbeat.
    pub recent_appends: u32,
    /// The next append is expected soon enough to carry the commit index.
    pub is_busy: bool,
}

impl<P: Payload> Default for LeaderState<P> {
    fn default() -> Self {
        Self {
            peers: Vec::new(),
            term_start_index: Index(0),
            uncommitted_bytes: 0,
            pending_rounds: VecDeque::new(),
            round: 0,
            lease_until: None,
            confirmed_round_sent_at: None,
            lease_revoked: false,
            transfer: None,
            cached_batch: None,
            recent_appends: 0,
            is_busy: false,
        }
    }
}

/// Supplies a node with the time and random numbers, and collects its effects.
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
        let id_changed = durable.replica != Some(replica);
        durable.replica = Some(replica);
        let base_membership = match &durable.snapshot {
            Some(snapshot) => MembershipEntry {
                index: snapshot.last_included.index,
                members: snapshot.members.clone(),
            },
            None => MembershipEntry { index: Index(0), members: config.initial_members.clone() },
        };
        // The commit index is not persisted. Only the snapshot is known to be committed.
        let snapshot_index = base_membership.index;
        let mut node = Self {
            id: ctx.id,
            replica,
            config: config.clone(),
            term: durable.hard_state.term,
            vote: durable.hard_state.vote,
            role: Role::Follower,
            leader: None,
            log: durable.log.clone(),
            snapshot: durable.snapshot.clone(),
            memberships: SmallVec::from([base_membership]),
            commit: snapshot_index,
            applied: snapshot_index,
            votes: Vec::new(),
            last_leader_contact: None,
            election_timer: ElectionTimer { started_at: ctx.now, timeout: Duration::ZERO },
            write_state: WriteState::default(),
            durable_index: Index(0),
            leader_state: LeaderState::default(),
            incoming_snapshot: None,
            unapplied_snapshot: durable.snapshot.clone(),
            reads: PendingReads::new(ctx.rng),
            safe_time: None,
        };
        node.load_memberships_from(snapshot_index.next());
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

    /// Returns the next committed entry with its index, and marks it applied. Returns `None` while
    /// a snapshot is waiting to be restored.
    pub fn take_next_committed(&mut self) -> Option<IndexedEntry<'_, P>> {
        if self.applied >= self.commit || self.unapplied_snapshot.is_some() {
            return None;
        }
        let index = self.applied.next();
        let entry = self.log.get(index)?;
        self.applied = index;
        Some(IndexedEntry { index, entry })
    }

    /// Takes a snapshot that the application must restore before applying more entries.
    pub fn take_unapplied_snapshot(&mut self) -> Option<Rc<Snapshot<P>>> {
        self.unapplied_snapshot.take()
    }

    /// Pops the oldest result of `request_read_index`.
    pub fn take_completed_read(&mut self) -> Option<CompletedRead> {
        self.reads.completed.pop_front()
    }

    /// Compacts the log: replaces the entries up to `upto` with a snapshot of the applied state.
    pub fn compact(&mut self, upto: Index, state: P::State, ctx: &mut NodeContext<'_, P>) {
        let upto = upto.min(self.applied);
        if upto <= self.log.base().index {
            return;
        }
        let Some(term) = self.log.term(upto) else { return };
        let entry_id = EntryId::new(upto, term);
        let members = if self.has_bug(Bug::ForgetMembers) {
            self.config.initial_members.clone()
        } else {
            self.members_at(upto)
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
        let first_retained = self.membership_position(upto);
        self.memberships.drain(..first_retained);
    }

    /// Handles a message from another node of the group.
    pub fn receive(&mut self, from: NodeId, message: &Message<P>, ctx: &mut NodeContext<'_, P>) {
        let Message { term, replica, ref body, .. } = *message;
        let is_sender_replica_current = self.is_from_current_replica(from, replica, body);
        // Adopt a higher term even if the sender's replica id is not the expected one. Otherwise
        // the sender would keep rejecting this node's messages for their stale term.
        let should_handle = match term.cmp(&self.term) {
            Ordering::Greater => self.on_higher_term(from, term, body, ctx),
            Ordering::Less => self.on_stale_term(from, body, ctx),
            Ordering::Equal => true,
        };
        if !should_handle {
            return;
        }
        // A vote or an acknowledgement from a replica that has since lost its data must not count.
        if is_sender_replica_current {
            self.dispatch(from, message, ctx);
        }
        self.flush(ctx);
    }

    /// Passes a message whose term and sender have been checked to its handler.
    #[inline]
    fn dispatch(&mut self, from: NodeId, message: &Message<P>, ctx: &mut NodeContext<'_, P>) {
        let Message { term, replica, to, ref body } = *message;
        // `to` is the replica id that the sender believes this node has.
        let addresses_current_replica = to == self.replica;
        match *body {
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
            // These were meant for the old replica, which had a different log.
            Body::DataLost | Body::TimeoutNow if !addresses_current_replica => {}
            Body::Append { prev, ref entries, commit, prev_acked } => {
                self.on_leader_contact(from, ctx);
                self.on_append(from, prev, entries, commit, prev_acked, ctx);
            }
            Body::Heartbeat { commit, round, timestamp } => {
                self.on_leader_contact(from, ctx);
                self.on_heartbeat(from, commit, round, timestamp, ctx);
            }
            Body::InstallSnapshot { last_included, offset, bytes, ref snapshot } => {
                self.on_leader_contact(from, ctx);
                self.on_snapshot_chunk(from, last_included, offset, bytes, snapshot.clone(), ctx);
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

    /// Adopts the term of a message if the rules allow it, and returns whether to handle the
    /// message.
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
                self.become_follower(term, /* leader */ None, ctx);
                true
            }
        }
    }

    /// Rejects a message from an earlier term, and returns whether to handle it nevertheless.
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
                let rejection = Body::Rejected { prev: Index(u64::MAX), hint, prev_acked: false };
                self.send(from, rejection, ctx);
                false
            }
            Body::RequestVote { pre_vote, .. } => {
                self.send(from, Body::Vote { pre_vote: *pre_vote, granted: false }, ctx);
                false
            }
            _ => false,
        }
    }

    /// Whether this node has heard from a leader so recently that it refuses to vote, which is
    /// known as leader stickiness (dissertation §4.2.3).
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

    /// Extends the log, without a disk write. A membership among the entries takes effect at once.
    pub(super) fn append_in_memory(&mut self, entries: &Rc<[Entry<P>]>) {
        let previous_last = self.log.last().index;
        self.log.append(entries);
        if entries.iter().any(|entry| matches!(entry.data, EntryData::Members(_))) {
            self.load_memberships_from(previous_last.next());
        }
    }

    /// Adds the membership changes that the log holds from index `first` on to `memberships`.
    fn load_memberships_from(&mut self, first: Index) {
        for IndexedEntry { index, entry } in self.log.iter_from(first) {
            if let EntryData::Members(members) = &entry.data {
                self.memberships.push(MembershipEntry { index, members: members.clone() });
            }
        }
    }

    /// Discards the entries after index `after` from memory, along with their memberships.
    pub(super) fn truncate(&mut self, after: Index, ctx: &mut NodeContext<'_, P>) {
        if self.log.last().index <= after {
            return;
        }
        self.log.truncate(after);
        self.durable_index = self.durable_index.min(after);
        // In-flight writes of truncated entries must not count as durable, even if the same entries
        // are appended again.
        self.write_state.inflight_appends.retain(|append| append.last.index <= after);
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
