//! Raft node state and message dispatch.

mod known;
mod role;
mod saving;

use super::bug::Bug;
use super::config::Config;
use super::disk::{Durable, Recovered, Write};
use super::entry::{Entry, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::log::Log;
use super::membership::{Membership, ReplicaId};
use super::message::{Body, Message, Note, Refusal, Timer};
use super::progress::Progress;
use super::quorum;
use super::read::PendingReads;
use super::snapshot::Incoming;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
pub(super) use saving::Disk;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span, Time};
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
    pub fn word(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        }
    }
}

/// A node.
// What a heartbeat needs comes first and lies together: a host steps through hundreds of nodes that are not in the cache.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Node<P: Payload> {
    pub(super) id: NodeId,
    pub(super) replica: ReplicaId,
    pub(super) term: Term,
    pub(super) role: Role,
    pub(super) leader: Option<NodeId>,
    pub(super) config: Rc<Config>,
    /// On the local clock.
    pub(super) heard_at: Option<Time>,
    /// Start and duration of the current election timeout.
    pub(super) waits: (Time, Span),
    /// Time on the leader's clock as of which this node has every committed entry.
    pub(super) fresh: Option<Time>,
    pub(super) commit: Index,
    pub(super) applied: Index,
    pub(super) installed: Option<Rc<Snapshot<P>>>,
    /// Memberships by log index, oldest first. The last one is in effect.
    pub(super) memberships: SmallVec<[(Index, Rc<Membership>); 1]>,
    pub(super) log: Log<P>,
    pub(super) disk: Disk<P>,
    pub(super) leading: LeaderState<P>,
    pub(super) reading: PendingReads,
    pub(super) vote: Option<NodeId>,
    pub(super) snapshot: Option<Rc<Snapshot<P>>>,
    pub(super) votes: Vec<(NodeId, bool)>,
    pub(super) incoming: Option<Incoming>,
}

#[derive(Clone, Debug)]
pub(super) struct LeaderState<P: Payload> {
    pub progress: Vec<(NodeId, Progress<P>)>,
    pub stored: Index,
    pub start: Index,
    pub uncommitted: u64,
    /// Unconfirmed heartbeat rounds and their send times.
    pub rounds: VecDeque<(u64, Time)>,
    pub round: u64,
    pub lease_until: Option<Time>,
    /// Send time of the latest round acknowledged by a quorum.
    pub led_at: Option<Time>,
    /// Set once `TimeoutNow` is sent; leases are unsafe for the rest of the term.
    pub lease_void: bool,
    /// The transfer target, and whether it was sent `TimeoutNow`.
    pub transfer: Option<(NodeId, bool)>,
    /// The last batch sent, reused for followers at the same index.
    pub slice: Option<(Index, Rc<[Entry<P>]>)>,
}

impl<P: Payload> Default for LeaderState<P> {
    fn default() -> Self {
        Self {
            progress: Vec::new(),
            stored: Index(0),
            start: Index(0),
            uncommitted: 0,
            rounds: VecDeque::new(),
            round: 0,
            lease_until: None,
            led_at: None,
            lease_void: false,
            transfer: None,
            slice: None,
        }
    }
}

pub(super) type NodeTurn<'a, P> = Turn<'a, Node<P>>;

impl<P: Payload> Node<P> {
    /// Recovers from `durable` and starts as a follower.
    pub fn start(config: &Rc<Config>, durable: &Durable<P>, turn: &mut NodeTurn<'_, P>) -> Self {
        let Recovered { mut durable, mut lost, changed } = durable.recover();
        if config.bugs.has(Bug::Amnesia) {
            lost = false;
        }
        let known = durable.replica.unwrap_or(ReplicaId::FIRST);
        let replica = if lost { super::readmit::another(known, turn.rng) } else { known };
        let renamed = durable.replica.replace(replica) != Some(replica);
        let base = match &durable.snapshot {
            Some(snapshot) => (snapshot.mark.index, snapshot.members.clone()),
            None => (Index(0), config.members.clone()),
        };
        let log = durable.log.clone();
        let mut node = Self {
            id: turn.id,
            replica,
            config: config.clone(),
            term: durable.hard.term,
            vote: durable.hard.vote,
            role: Role::Follower,
            leader: None,
            log,
            snapshot: durable.snapshot.clone(),
            memberships: SmallVec::from([base.clone()]),
            commit: base.0,
            applied: base.0,
            votes: Vec::new(),
            heard_at: None,
            waits: (turn.now, Span::ZERO),
            disk: Disk::default(),
            leading: LeaderState::default(),
            incoming: None,
            installed: durable.snapshot.clone(),
            reading: PendingReads::new(turn.rng),
            fresh: None,
        };
        let changes: Vec<_> = node.log.from(base.0.next()).filter_map(membership_at).collect();
        node.memberships.extend(changes);
        // A lease granted before the crash may still be valid.
        node.heard_at = (config.lease.is_some() && node.term > Term(0)).then_some(turn.now);
        node.wait_again(turn);
        turn.note(Note::Became { role: node.role, term: node.term, last: node.log.last() });
        if lost {
            turn.note(Note::DiskLost { replica, last: node.log.last() });
        }
        if changed || renamed {
            // Persist the recovered state before any other write.
            node.seal(Write::Reset(Rc::new(durable)));
            node.finish(turn);
        }
        node
    }

    /// Whether committed entries or a snapshot are waiting to be applied.
    #[must_use]
    pub fn has_committed(&self) -> bool {
        self.applied < self.commit || self.installed.is_some()
    }

    /// Returns the next committed entry and marks it applied.
    pub fn next_committed(&mut self) -> Option<(Index, &Entry<P>)> {
        if self.applied >= self.commit || self.installed.is_some() {
            return None;
        }
        let index = self.applied.next();
        let entry = self.log.get(index)?;
        self.applied = index;
        Some((index, entry))
    }

    /// Takes a snapshot that the owner must restore before applying more entries.
    pub fn next_installed(&mut self) -> Option<Rc<Snapshot<P>>> {
        self.installed.take()
    }

    /// Pops a completed read: its id and read index.
    pub fn next_read(&mut self) -> Option<(u64, Result<Index, Refusal>)> {
        self.reading.answers.pop_front()
    }

    /// Compacts the log: replaces the entries up to `upto` with a snapshot of the applied state.
    pub fn compact(&mut self, upto: Index, state: P::State, turn: &mut NodeTurn<'_, P>) {
        let upto = upto.min(self.applied);
        let Some(term) = self.log.term(upto).filter(|_| upto > self.log.base().index) else {
            return;
        };
        let mark = EntryId::new(upto, term);
        let members = match self.makes(Bug::ForgetMembers) {
            true => self.config.members.clone(),
            false => self.members_at(upto),
        };
        let snapshot = Rc::new(Snapshot::new(mark, members, state));
        // Retain some entries for slow followers.
        let cut = Index(upto.0.saturating_sub(self.config.kept)).max(self.log.base().index);
        turn.note(Note::Compacted { mark, bytes: snapshot.bytes() });
        self.log.compact(cut);
        for (_, progress) in &mut self.leading.progress {
            progress.catches_up = false;
        }
        self.forget_memberships(cut);
        self.snapshot = Some(snapshot.clone());
        self.save(Write::Compact(snapshot, cut));
        self.finish(turn);
    }

    /// Drops the memberships superseded as of `upto`.
    pub(super) fn forget_memberships(&mut self, upto: Index) {
        let kept = self.memberships.partition_point(|(from, _)| *from <= upto).saturating_sub(1);
        self.memberships.drain(..kept);
    }

    pub fn receive(&mut self, from: NodeId, message: &Message<P>, turn: &mut NodeTurn<'_, P>) {
        let Message { term, replica, to, ref body } = *message;
        let known = self.is_from_known(from, replica, body);
        // Adopt a higher term even from an unknown replica, which would otherwise reject this
        // leader forever.
        if term > self.term {
            if !self.meet_newer(from, term, body, turn) {
                return;
            }
        } else if term < self.term && !self.meet_older(from, body, turn) {
            return;
        }
        let meant = to == self.replica;
        match *body {
            _ if !known => {}
            // Never vote on behalf of a previous replica id.
            Body::RequestVote { pre, .. } if !meant => {
                self.say(from, Body::Vote { pre, granted: false }, turn);
            }
            Body::RequestVote { pre, last, forced } => {
                self.on_request_vote(from, term, pre, last, forced, turn);
            }
            Body::Vote { pre, granted } => self.on_vote(from, pre, granted, turn),
            Body::Append { .. } | Body::InstallSnapshot { .. } if !meant => self.follow(from, turn),
            Body::Heartbeat { round, .. } if !meant => {
                self.follow(from, turn);
                self.answer_beat(from, round, turn);
            }
            Body::Forgotten | Body::TimeoutNow if !meant => {}
            Body::Append { prev, ref entries, commit, acked } => {
                self.follow(from, turn);
                self.on_append(from, prev, entries, commit, acked, turn);
            }
            Body::Heartbeat { commit, round, stamp } => {
                self.follow(from, turn);
                self.on_heartbeat(from, commit, round, stamp, turn);
            }
            Body::InstallSnapshot { mark, offset, bytes, ref whole } => {
                self.follow(from, turn);
                self.on_piece(from, mark, offset, bytes, whole.clone(), turn);
            }
            Body::Appended { upto } => self.on_appended(from, upto, turn),
            Body::Rejected { prev, hint, acked } => self.on_rejected(from, prev, hint, acked, turn),
            Body::Forgotten => self.on_forgotten(from, turn),
            Body::HeartbeatReply { round } => self.on_alive(from, replica, round, turn),
            Body::SnapshotTaken { index, offset, piece } => {
                self.on_taken(from, index, offset, piece, turn);
            }
            Body::TimeoutNow => self.on_timeout_now(turn),
            Body::ReadIndex { id } => self.on_read_index(from, id, turn),
            Body::ReadIndexReply { id, index } => self.on_read_index_reply(id, index),
        }
        self.finish(turn);
    }

    pub fn ring(&mut self, timer: Timer, turn: &mut NodeTurn<'_, P>) {
        match timer {
            Timer::Election => self.on_election(turn),
            Timer::Heartbeat => self.on_beat(turn),
            Timer::Quorum => self.on_quorum(turn),
            Timer::Transfer => self.end_transfer(turn),
            Timer::Stored(number) => self.stored(number, turn),
        }
        self.finish(turn);
    }

    /// Returns whether to process the message further.
    #[cold]
    fn meet_newer(
        &mut self,
        from: NodeId,
        term: Term,
        body: &Body<P>,
        turn: &mut NodeTurn<'_, P>,
    ) -> bool {
        match body {
            Body::RequestVote { forced, .. } if !*forced && self.hears_leader(turn.now) => false,
            Body::RequestVote { pre: true, .. } | Body::Vote { pre: true, granted: true } => true,
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.become_follower(term, Some(from), turn);
                true
            }
            _ => {
                self.become_follower(term, None, turn);
                true
            }
        }
    }

    /// Returns whether to process the message further.
    #[cold]
    fn meet_older(&mut self, from: NodeId, body: &Body<P>, turn: &mut NodeTurn<'_, P>) -> bool {
        match body {
            Body::Append { .. } if self.makes(Bug::StaleAppend) && self.role != Role::Leader => {
                true
            }
            // Reply so that a stale leader or candidate learns the current term.
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                let hint = self.log.last();
                self.say(from, Body::Rejected { prev: Index(u64::MAX), hint, acked: false }, turn);
                false
            }
            Body::RequestVote { pre, .. } => {
                self.say(from, Body::Vote { pre: *pre, granted: false }, turn);
                false
            }
            _ => false,
        }
    }

    /// Whether leader stickiness currently forbids voting (dissertation §4.2.3).
    pub(super) fn hears_leader(&self, now: Time) -> bool {
        if !self.config.check_quorum {
            return false;
        }
        // A leader counts as active until check-quorum deposes it.
        self.role == Role::Leader
            || self.heard_at.is_some_and(|heard| now.since(heard) < self.config.election.0)
    }

    pub(super) fn take_entries(&mut self, entries: &Rc<[Entry<P>]>) {
        let before = self.log.last().index;
        self.log.append(entries);
        if entries.iter().any(|entry| matches!(entry.what, super::entry::What::Members(_))) {
            let changes: Vec<_> = self.log.from(before.next()).filter_map(membership_at).collect();
            self.memberships.extend(changes);
        }
    }

    pub(super) fn truncate(&mut self, after: Index, turn: &mut NodeTurn<'_, P>) {
        if self.log.last().index <= after {
            return;
        }
        self.log.truncate(after);
        self.leading.stored = self.leading.stored.min(after);
        // In-flight writes of truncated entries must not count as durable, even if the same entries
        // are appended again.
        self.disk.appends.retain(|(_, mark)| mark.index <= after);
        while self.memberships.len() > 1 && self.members_since() > after {
            self.memberships.pop();
        }
        turn.note(Note::Truncated { after });
    }

    pub(super) fn tally(&self, vote: impl Fn(NodeId) -> Option<bool>) -> quorum::Tally {
        let members = self.members();
        quorum::joint_tally(&members.voters, &members.outgoing, vote)
    }

    pub(super) fn must_lead(&self) -> Result<(), Refusal> {
        if self.role == Role::Leader { Ok(()) } else { Err(Refusal::NotLeader(self.leader)) }
    }
}

fn membership_at<P: Payload>(
    (index, entry): (Index, &Entry<P>),
) -> Option<(Index, Rc<Membership>)> {
    match &entry.what {
        super::entry::What::Members(members) => Some((index, members.clone())),
        super::entry::What::Nothing | super::entry::What::Command(_) => None,
    }
}
