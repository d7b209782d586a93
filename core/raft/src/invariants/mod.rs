//! Checks Raft's invariants against the nodes' trace events. See the [crate's terms](crate#terms).
//!
//! No node can tell whether its group is safe, but an observer of all nodes can. [`RaftChecker`]
//! rebuilds each node's term, log and commit index from its events, and compares every new event
//! with what the others have done. For example, if n1 has committed `5@2` and n3 later commits
//! `5@3`, the checker reports the second event and points to the first.
//!
//! Copies of all logs would be too large. Log Matching is checked on every append, though, so two
//! logs that end in the same index and term are known to be equal, and the checker needs only each
//! log's terms. It also keeps a *history* of the entries that any node appended at the last
//! `MAX_INDEXES` indexes, each with its digest and its predecessor's term. After a restart, it
//! rebuilds a node's log by following that history back from the last entry.
//! `pruning.rs` explains what the checker forgets in a long run.
//!
//! Events must be observed in emission order; `seq` is an event's sequence number in the trace.
//! Corrupt disks and lying disks (which lose writes that they reported durable) are outside Raft's
//! fault model; they are exempt from the durability check, but not from the other invariants.

mod availability;
mod commits;
mod completeness;
mod definitions;
mod durability;
mod entries;
mod forks;
mod logs;
mod memberships;
mod pruning;
mod state;
mod terms;
mod variants;

use crate::{Durable, EntryId, Index, Log, Payload, RaftEvent, ReplicaId, Role, Term};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
pub use availability::{has_leader_with_quorum, has_reachable_quorum};
pub use definitions::{RaftCoverage, RaftInvariant, Violation};
use entries::EntryHistory;
use forks::Fork;
use memberships::LoggedMemberships;
use pruning::Mark;
use shardlab_base::{NodeId, Time};
use state::DigestHistory;
use terms::TermRuns;
use variants::Variants;

/// A node's state, as reconstructed from its events.
#[derive(Clone, Debug, Default)]
struct ObservedNode {
    /// The node has booted, and its next `RoleChanged` event reports the last recovered entry.
    just_started: bool,
    is_leader: bool,
    term: Term,
    log: TermRuns,
    /// The entries of this log that differ from the first one seen under their id.
    variants: Variants,
    /// The end of the last installed snapshot, which does not show the payloads that it covers.
    installed_upto: Index,
    commit: ObservedCommit,
    /// Recent votes. Kept across disk loss, because no replica id may ever vote twice in a term.
    votes: Vec<ObservedVote>,
    /// The highest term of a vote that has been dropped from `votes`.
    forgotten_vote_term: Option<Term>,
    /// Last durable entry.
    last_durable: EntryId,
    /// The highest `last_durable` before a wipe or corruption.
    lost_up_to: EntryId,
    /// The disk lost writes that it had reported durable.
    disk_lied: bool,
}

/// A node's commit index and the event that set it.
#[derive(Clone, Copy, Debug, Default)]
struct ObservedCommit {
    index: Index,
    seq: u32,
}

/// An election that was won.
#[derive(Clone, Debug)]
struct ObservedLeader {
    term: Term,
    node: NodeId,
    seq: u32,
    /// The leader's log when it was elected.
    log: Rc<TermRuns>,
}

/// The first commit made during a term.
#[derive(Clone, Copy, Debug)]
struct FirstCommit {
    /// The lowest index that this commit newly covered.
    index: Index,
    term: Term,
    seq: u32,
}

#[derive(Clone, Copy, Debug)]
struct ObservedVote {
    candidate: NodeId,
    term: Term,
    /// The voter's replica id, which changes when the node loses its data.
    replica: ReplicaId,
    seq: u32,
}

/// Observes one group, and records the violations of its invariants.
#[derive(Clone, Debug, Default)]
pub struct RaftChecker {
    /// Indexed by node id.
    nodes: Vec<ObservedNode>,
    /// The most recent elections, oldest first.
    leaders: Vec<ObservedLeader>,
    /// The highest term of an election that has been dropped from `leaders`.
    forgotten_leader_term: Option<Term>,
    entries: EntryHistory,
    /// The longest prefix committed by any node.
    committed: TermRuns,
    committed_variants: Variants,
    /// The history that has replaced `committed`, if a leader has overwritten committed entries.
    fork: Option<Fork>,
    memberships: LoggedMemberships,
    /// One per term in which entries were committed, in order.
    first_commits: Vec<FirstCommit>,
    /// Counts of what the run exercised, to show that the invariants did not hold vacuously.
    coverage: RaftCoverage,
    exempt_commits: u64,
    violations: Rc<Vec<Violation>>,
    violation_count: u32,
    state_digests: DigestHistory,
    mark: Mark,
    skipped_checks: u64,
}

/// Violations recorded per invariant; further ones are only counted.
const MAX_VIOLATIONS: usize = 32;
/// Limit on remembered leaders, and on votes per node.
const MAX_TERMS: usize = 1_024;
/// Nodes with higher ids are ignored.
const MAX_NODES: usize = 4_096;
/// The `conflicting_seq` of a violation that is evident from a single event.
const NO_EARLIER_EVENT: Option<u32> = None;

impl RaftChecker {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The earliest violations, in order.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// The number of all violations, including those that were not recorded.
    #[must_use]
    pub fn violation_count(&self) -> u32 {
        self.violation_count
    }

    #[must_use]
    pub fn coverage(&self) -> RaftCoverage {
        self.coverage
    }

    /// The number of commits that passed the durability check only because of exempt disks.
    #[must_use]
    pub fn exempt_commits(&self) -> u64 {
        self.exempt_commits
    }

    /// The highest index committed by any node.
    #[must_use]
    pub fn highest_commit_index(&self) -> Index {
        self.committed.last()
    }

    /// Reports that a node has booted. Call this before observing its events.
    pub fn on_started(&mut self, node: NodeId) {
        if let Some(observed) = self.node_mut(node) {
            observed.just_started = true;
            observed.is_leader = false;
            observed.commit = ObservedCommit::default();
        }
    }

    /// Reports that a node's disk was erased.
    pub fn on_wiped(&mut self, node: NodeId) {
        if let Some(observed) = self.node_mut(node) {
            let lost_up_to = observed.lost_up_to.max(observed.last_durable);
            let votes = core::mem::take(&mut observed.votes);
            *observed = ObservedNode {
                lost_up_to,
                votes,
                forgotten_vote_term: observed.forgotten_vote_term,
                disk_lied: observed.disk_lied,
                ..ObservedNode::default()
            };
        }
    }

    /// Exempts the node from later durability checks.
    pub fn on_disk_lied(&mut self, node: NodeId) {
        if let Some(observed) = self.node_mut(node) {
            observed.disk_lied = true;
        }
    }

    /// Reports that the log on the node's disk now ends at `last`.
    pub fn on_persisted(&mut self, node: NodeId, last: EntryId) {
        if let Some(observed) = self.node_mut(node) {
            observed.last_durable = last;
        }
    }

    /// The last index up to which `disk` holds the committed log.
    #[must_use]
    pub fn committed_prefix_end<P: Payload>(&self, disk: &Durable<P>) -> Index {
        let snapshot =
            disk.snapshot.as_ref().map_or(Index(0), |snapshot| snapshot.last_included.index);
        self.committed_log_end(&disk.log, snapshot)
    }

    /// The last index up to which `log` agrees with the committed log, given that it does so up to
    /// `known_committed`.
    #[must_use]
    pub fn committed_log_end<P: Payload>(&self, log: &Log<P>, known_committed: Index) -> Index {
        let committed = self.current_committed_log();
        let mut index = log.last().index.min(committed.last());
        // Skip a suffix whose terms are known to differ from the committed ones.
        let diverges = |index: Index| match (log.term(index), committed.term_at(index)) {
            (Some(term), Some(committed_term)) => term != committed_term,
            _ => false,
        };
        while index > known_committed && diverges(index) {
            index = index.prev();
        }
        index.max(known_committed)
    }

    /// The state of a node, created on first use. `None` beyond `MAX_NODES`.
    fn node_mut(&mut self, node: NodeId) -> Option<&mut ObservedNode> {
        let position = node.index();
        if position >= MAX_NODES {
            return None;
        }
        if self.nodes.len() <= position {
            self.nodes.resize(position + 1, ObservedNode::default());
        }
        self.nodes.get_mut(position)
    }

    /// Records a violation. `conflicting_seq` is the earlier event that `origin` contradicts, if
    /// any.
    fn report(
        &mut self,
        invariant: RaftInvariant,
        origin: EventOrigin,
        conflicting_seq: Option<u32>,
        message: String,
    ) {
        self.violation_count = self.violation_count.saturating_add(1);
        let recorded =
            self.violations.iter().filter(|recorded| recorded.invariant == invariant).count();
        if recorded < MAX_VIOLATIONS {
            let EventOrigin { at, seq, node } = origin;
            let violation = Violation { invariant, at, seq, conflicting_seq, node, message };
            Rc::make_mut(&mut self.violations).push(violation);
        }
    }

    /// Checks the trace event with number `seq`, which `node` emitted at time `at`.
    pub fn observe<P: Payload>(&mut self, at: Time, seq: u32, node: NodeId, event: &RaftEvent<P>) {
        if self.node_mut(node).is_none() {
            self.skipped_checks += 1;
            return;
        }
        self.prune_if_due(at, seq);
        let origin = EventOrigin { at, seq, node };
        let coverage = &mut self.coverage;
        match event {
            RaftEvent::RoleChanged { role, term, last } => {
                self.on_role_changed(origin, *role, *term, *last);
            }
            RaftEvent::Voted { to, term, replica } => self.on_voted(origin, *to, *term, *replica),
            RaftEvent::Appended { after, entries } => self.on_appended(origin, *after, entries),
            RaftEvent::Truncated { after } => self.on_truncated(origin, *after),
            RaftEvent::Committed { upto, .. } => self.on_committed(origin, *upto),
            RaftEvent::SnapshotInstalled { last_included: entry_id, .. } => {
                self.on_snapshot_installed(origin, *entry_id);
            }
            RaftEvent::Compacted { .. } => coverage.compactions += 1,
            RaftEvent::MembershipChanged { members, .. } => {
                coverage.membership_changes += 1;
                coverage.joint_memberships += u32::from(members.is_joint());
            }
            RaftEvent::Transferring { .. } => coverage.leadership_transfers += 1,
            RaftEvent::QuorumLost { .. } => coverage.quorums_lost += 1,
            RaftEvent::SnapshotSent { .. } => coverage.snapshots_sent += 1,
            RaftEvent::DiskLost { .. } => self.on_disk_lost(origin),
            RaftEvent::FollowerLostData { .. } => coverage.losses_detected += 1,
            RaftEvent::TransferAborted | RaftEvent::CommitConflict { .. } => {}
        }
    }

    fn on_role_changed(&mut self, origin: EventOrigin, role: Role, term: Term, last: EntryId) {
        let EventOrigin { seq, node, .. } = origin;
        if core::mem::take(&mut self.nodes[node.index()].just_started) {
            let log = self.reconstruct_log(last);
            let observed = &mut self.nodes[node.index()];
            observed.term = term;
            observed.log = log;
            observed.variants.truncate(last.index);
            self.coverage.restarts_with_log += u32::from(last.index > Index(0));
        }
        let observed = &mut self.nodes[node.index()];
        let previous_term = core::mem::replace(&mut observed.term, term);
        observed.is_leader = role == Role::Leader;
        if term < previous_term {
            let message =
                format!("{node} went from term {} back to term {}", previous_term.0, term.0);
            self.report(RaftInvariant::Monotonicity, origin, NO_EARLIER_EVENT, message);
        }
        match role {
            Role::Follower => {}
            Role::PreCandidate => self.coverage.pre_votes_started += 1,
            Role::Candidate => self.coverage.elections_started += 1,
            Role::Leader => {
                self.coverage.leaders_elected += 1;
                self.skipped_checks += u64::from(Some(term) <= self.forgotten_leader_term);
                self.check_election_safety(origin, term);
                self.check_leader_completeness(origin, term);
                if self.leaders.len() >= MAX_TERMS {
                    self.forget_leaders(1);
                }
                let log = Rc::new(self.nodes[node.index()].log.clone());
                self.leaders.push(ObservedLeader { term, node, seq, log });
            }
        }
    }

    fn on_disk_lost(&mut self, origin: EventOrigin) {
        self.coverage.disks_lost += 1;
        let observed = &mut self.nodes[origin.node.index()];
        observed.lost_up_to = observed.lost_up_to.max(observed.last_durable);
    }

    fn check_election_safety(&mut self, origin: EventOrigin, term: Term) {
        let node = origin.node;
        let other = self.leaders.iter().find(|leader| leader.term == term && leader.node != node);
        if let Some(&ObservedLeader { node: other, seq, .. }) = other {
            let message = format!("{node} and {other} are both leaders in term {}", term.0);
            self.report(RaftInvariant::ElectionSafety, origin, Some(seq), message);
        }
    }

    fn on_voted(&mut self, origin: EventOrigin, candidate: NodeId, term: Term, replica: ReplicaId) {
        let node = origin.node;
        self.coverage.votes += u32::from(candidate != node);
        let voter = &mut self.nodes[node.index()];
        self.skipped_checks += u64::from(Some(term) <= voter.forgotten_vote_term);
        let conflicts = |vote: &&ObservedVote| {
            (vote.term, vote.replica) == (term, replica) && vote.candidate != candidate
        };
        let other = voter.votes.iter().find(conflicts).copied();
        if voter.votes.len() >= MAX_TERMS {
            voter.forget_votes(1);
        }
        voter.votes.push(ObservedVote { candidate, term, replica, seq: origin.seq });
        if let Some(earlier_vote) = other {
            let message = format!(
                "{node} votes for {candidate} in term {} after voting for {}",
                term.0, earlier_vote.candidate
            );
            self.report(RaftInvariant::OneVote, origin, Some(earlier_vote.seq), message);
        }
    }
}

/// The time, trace sequence number and node of the event being checked.
#[derive(Clone, Copy, Debug)]
struct EventOrigin {
    at: Time,
    seq: u32,
    node: NodeId,
}

#[cfg(test)]
mod planted_bugs;
#[cfg(test)]
mod tests;
