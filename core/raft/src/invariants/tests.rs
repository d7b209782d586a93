//! Tests each invariant with a violating history and a similar valid one.
//!
//! The `History` helpers take the acting node first, except for `votes_as`. `last` is the
//! `(index, term)` of the node's last log entry, and `after` is the log index after which it
//! appends or truncates.

use super::*;
use crate::{Entry, EntryData, Membership};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
struct TestPayload;

impl Payload for TestPayload {
    type Command = u32;
    type State = ();
    fn command_bytes(_: &u32) -> u64 {
        4
    }
    fn state_bytes((): &()) -> u64 {
        0
    }
    fn state_digest((): &()) -> u64 {
        0
    }
}

fn entry_at(index: u64, term: u32) -> EntryId {
    EntryId::new(Index(index), Term(term))
}

/// Feeds trace events to a checker, numbering them from 0. Entry ids are `(index, term)`.
struct History {
    checker: RaftChecker,
    seq: u32,
    now: Time,
}

impl History {
    /// Starts each node with one event, so a test's first own event has sequence number `nodes`.
    fn new(nodes: u32) -> Self {
        let mut history = Self { checker: RaftChecker::new(), seq: 0, now: Time::ZERO };
        for node in 0..nodes {
            history.start(node, 0, entry_at(0, 0));
        }
        history
    }

    fn observe(&mut self, node: u32, event: &RaftEvent<TestPayload>) -> &mut Self {
        self.checker.observe(Time(self.now.0 + u64::from(self.seq)), self.seq, NodeId(node), event);
        self.seq += 1;
        self
    }

    fn start(&mut self, node: u32, term: u32, last: EntryId) -> &mut Self {
        self.checker.on_started(NodeId(node));
        self.changes_role(node, Role::Follower, term, last)
    }

    fn changes_role(&mut self, node: u32, role: Role, term: u32, last: EntryId) -> &mut Self {
        self.observe(node, &RaftEvent::RoleChanged { role, term: Term(term), last })
    }

    fn becomes_leader(&mut self, node: u32, term: u32, last: EntryId) -> &mut Self {
        self.changes_role(node, Role::Leader, term, last)
    }

    fn votes(&mut self, node: u32, to: u32, term: u32) -> &mut Self {
        self.votes_as(/* replica */ 0, node, to, term)
    }

    /// `replica` identifies the node's incarnation, which changes when it loses its disk.
    fn votes_as(&mut self, replica: u32, node: u32, to: u32, term: u32) -> &mut Self {
        let replica = ReplicaId(replica);
        self.observe(node, &RaftEvent::Voted { to: NodeId(to), term: Term(term), replica })
    }

    /// Each entry is `(term, command)`.
    fn appends(&mut self, node: u32, after: u64, entries: &[(u32, u32)]) -> &mut Self {
        let entry =
            |(term, command): &(u32, u32)| Entry::new(Term(*term), EntryData::Command(*command));
        let entries = entries.iter().map(entry).collect();
        self.observe(node, &RaftEvent::Appended { after: Index(after), entries })
    }

    fn truncates(&mut self, node: u32, after: u64) -> &mut Self {
        self.observe(node, &RaftEvent::Truncated { after: Index(after) })
    }

    fn commits(&mut self, node: u32, upto: u64) -> &mut Self {
        self.observe(node, &RaftEvent::Committed { upto: Index(upto), quorum_members: None })
    }

    fn installs_snapshot(&mut self, node: u32, entry_id: EntryId) -> &mut Self {
        self.observe(node, &RaftEvent::SnapshotInstalled { last_included: entry_id, digest: 1 })
    }

    /// Each invariant is paired with the sequence number of the earlier, conflicting event.
    #[track_caller]
    fn assert_violations(&self, expected: &[(RaftInvariant, Option<u32>)]) {
        let found: Vec<_> = self
            .checker
            .violations()
            .iter()
            .map(|violation| (violation.invariant, violation.conflicting_seq))
            .collect();
        assert_eq!(found, expected, "{:#?}", self.checker.violations());
        if let Some(last) = self.checker.violations().last() {
            assert_eq!(last.seq, self.seq - 1, "the last event should cause the violation");
            assert!(last.message.starts_with(&format!("{}", last.node)), "{}", last.message);
        }
    }
}

#[test]
fn rejects_two_leaders_in_term() {
    let mut history = History::new(3);
    history
        .becomes_leader(0, 1, entry_at(0, 0))
        .becomes_leader(1, 2, entry_at(0, 0))
        .assert_violations(&[]);
    history
        .becomes_leader(2, 2, entry_at(0, 0))
        .assert_violations(&[(RaftInvariant::ElectionSafety, Some(4))]);
}

#[test]
fn rejects_double_vote_across_restart() {
    let mut history = History::new(3);
    history
        .votes(0, 1, 1)
        .votes(0, 2, 2)
        .votes(0, 2, 2)
        .start(0, 2, entry_at(0, 0))
        .assert_violations(&[]);
    history.votes(0, 1, 2).assert_violations(&[(RaftInvariant::OneVote, Some(4))]);
    let mut history = History::new(3);
    history.votes(0, 1, 1).checker.on_wiped(NodeId(0));
    history.votes_as(/* replica */ 7, 0, 2, 1).assert_violations(&[]);
    let disk_lost = RaftEvent::DiskLost { replica: ReplicaId(8), last: EntryId::default() };
    // Votes count per replica id: 7 may repeat its vote, and the new id 8 may vote differently.
    history
        .observe(0, &disk_lost)
        .votes_as(/* replica */ 7, 0, 2, 1)
        .votes_as(/* replica */ 8, 0, 1, 1)
        .assert_violations(&[]);
    // The checker still remembers that replica id 0 voted for node 1 in this term.
    history.votes(0, 2, 1).assert_violations(&[(RaftInvariant::OneVote, Some(3))]);
}

#[test]
fn rejects_leader_truncation() {
    let mut history = History::new(3);
    history
        .becomes_leader(0, 1, entry_at(0, 0))
        .appends(0, 0, &[(1, 1), (1, 2)])
        .appends(0, 2, &[(1, 3)])
        .assert_violations(&[]);
    history.truncates(0, 2).assert_violations(&[(RaftInvariant::LeaderAppendOnly, None)]);
    let mut history = History::new(3);
    history.becomes_leader(0, 1, entry_at(0, 0)).appends(0, 0, &[(1, 1)]).changes_role(
        0,
        Role::Follower,
        2,
        entry_at(1, 1),
    );
    history.truncates(0, 0).assert_violations(&[]);
    let mut history = History::new(3);
    history
        .becomes_leader(0, 1, entry_at(0, 0))
        .installs_snapshot(0, entry_at(4, 1))
        .assert_violations(&[(RaftInvariant::LeaderAppendOnly, None)]);
}

#[test]
fn rejects_different_entries_with_same_id() {
    let mut history = History::new(3);
    history
        .appends(0, 0, &[(1, 7), (1, 8)])
        .appends(1, 0, &[(1, 7)])
        .appends(1, 1, &[(1, 8)])
        .assert_violations(&[]);
    history.appends(2, 0, &[(1, 9)]).assert_violations(&[(RaftInvariant::LogMatching, Some(3))]);
}

#[test]
fn rejects_different_predecessors() {
    let mut history = History::new(3);
    history.appends(0, 0, &[(1, 7), (3, 8)]).appends(1, 0, &[(2, 7)]).assert_violations(&[]);
    history.appends(1, 1, &[(3, 8)]).assert_violations(&[(RaftInvariant::LogMatching, Some(3))]);
}

#[test]
fn rejects_log_gap() {
    let mut history = History::new(1);
    history.appends(0, 0, &[(1, 7)]).assert_violations(&[]);
    history.appends(0, 3, &[(1, 8)]).assert_violations(&[(RaftInvariant::LogMatching, None)]);
}

#[test]
fn rejects_incomplete_leader() {
    let mut history = History::new(3);
    history.becomes_leader(0, 1, entry_at(0, 0)).appends(0, 0, &[(1, 7), (1, 8)]).appends(
        1,
        0,
        &[(1, 7), (1, 8)],
    );
    history.commits(0, 2).becomes_leader(1, 2, entry_at(2, 1)).assert_violations(&[]);
    history
        .becomes_leader(2, 3, entry_at(0, 0))
        .assert_violations(&[(RaftInvariant::LeaderCompleteness, Some(6))]);
    // A longer log can still be incomplete.
    let mut history = History::new(3);
    history.becomes_leader(0, 2, entry_at(0, 0)).appends(0, 0, &[(2, 7)]).commits(0, 1);
    history.appends(1, 0, &[(1, 3), (1, 4), (1, 5)]).becomes_leader(1, 3, entry_at(3, 1));
    history.assert_violations(&[(RaftInvariant::LeaderCompleteness, Some(5))]);
}

#[test]
fn stale_leader_may_lack_later_commits() {
    let mut history = History::new(3);
    history
        .becomes_leader(0, 2, entry_at(0, 0))
        .appends(0, 0, &[(2, 7)])
        .appends(1, 0, &[(2, 7)])
        .commits(0, 1);
    history.becomes_leader(2, 1, entry_at(0, 0)).assert_violations(&[]);
}

#[test]
fn rejects_conflicting_commit() {
    let mut history = History::new(3);
    history.appends(0, 0, &[(1, 7), (1, 8)]).commits(0, 2).appends(1, 0, &[(1, 7), (2, 8)]);
    history.commits(1, 1).assert_violations(&[]);
    history.commits(1, 2).assert_violations(&[(RaftInvariant::StateMachineSafety, Some(4))]);
    let mut history = History::new(1);
    history.commits(0, 1).assert_violations(&[(RaftInvariant::StateMachineSafety, None)]);
}

#[test]
fn rejects_truncating_committed_entries() {
    let mut history = History::new(2);
    history
        .appends(0, 0, &[(1, 7), (1, 8), (1, 9)])
        .commits(0, 2)
        .truncates(0, 2)
        .assert_violations(&[]);
    history.truncates(0, 1).assert_violations(&[(RaftInvariant::CommitStability, Some(3))]);
    let mut history = History::new(2);
    history.appends(0, 0, &[(1, 7), (1, 8)]).commits(0, 2).installs_snapshot(0, entry_at(1, 1));
    history.assert_violations(&[(RaftInvariant::CommitStability, Some(3))]);
}

#[test]
fn rejects_term_or_commit_regression() {
    let mut history = History::new(1);
    // A restart may lower the term or the commit index; only a running node must not.
    history
        .changes_role(0, Role::Follower, 4, entry_at(0, 0))
        .start(0, 3, entry_at(0, 0))
        .assert_violations(&[]);
    history
        .changes_role(0, Role::Follower, 2, entry_at(0, 0))
        .assert_violations(&[(RaftInvariant::Monotonicity, None)]);
    let mut history = History::new(1);
    history
        .appends(0, 0, &[(1, 7), (1, 8)])
        .commits(0, 2)
        .start(0, 1, entry_at(2, 1))
        .commits(0, 1)
        .assert_violations(&[]);
    history
        .commits(0, 2)
        .commits(0, 1)
        .assert_violations(&[(RaftInvariant::Monotonicity, Some(5))]);
}

#[test]
fn reconstructs_log_after_restart() {
    let mut history = History::new(2);
    history.appends(0, 0, &[(1, 7), (1, 8)]).commits(0, 1).appends(1, 0, &[(1, 7), (1, 8)]);
    // The overwrite was not durable, so the restart restores the old suffix.
    history
        .truncates(1, 1)
        .appends(1, 1, &[(2, 9)])
        .start(1, 2, entry_at(2, 1))
        .commits(1, 2)
        .assert_violations(&[]);
    history.commits(0, 2).assert_violations(&[]);
    assert_eq!(history.checker.coverage().restarts_with_log, 1);
    assert_eq!(history.checker.coverage().commits, 2);
}

#[test]
fn snapshot_covers_log_prefix() {
    let mut history = History::new(3);
    history
        .becomes_leader(0, 1, entry_at(0, 0))
        .appends(0, 0, &[(1, 7), (1, 8), (1, 9)])
        .commits(0, 3);
    history
        .installs_snapshot(1, entry_at(2, 1))
        .commits(1, 2)
        .appends(1, 2, &[(1, 9)])
        .commits(1, 3)
        .assert_violations(&[]);
    history.becomes_leader(1, 2, entry_at(3, 1)).assert_violations(&[]);
    history
        .installs_snapshot(2, entry_at(2, 2))
        .commits(2, 2)
        .assert_violations(&[(RaftInvariant::StateMachineSafety, Some(5))]);
}

#[test]
fn counts_coverage() {
    let mut history = History::new(2);
    let members = Rc::new(
        Membership::from_voters([NodeId(0)])
            .enter_joint(/* changes */ &[], /* leader ends joint consensus */ true)
            .expect("a voter should remain"),
    );
    let entry_id = EntryId::new(Index(1), Term(1));
    history.changes_role(0, Role::PreCandidate, 0, entry_at(0, 0)).changes_role(
        0,
        Role::Candidate,
        1,
        entry_at(0, 0),
    );
    history
        .votes(0, 0, 1)
        .votes(1, 0, 1)
        .becomes_leader(0, 1, entry_at(0, 0))
        .appends(0, 0, &[(1, 7)])
        .commits(0, 1);
    history.observe(0, &RaftEvent::MembershipChanged { index: Index(1), members }).truncates(1, 0);
    history
        .observe(0, &RaftEvent::Compacted { last_included: entry_id, bytes: 3 })
        .observe(0, &RaftEvent::QuorumLost { term: Term(1) });
    history
        .observe(0, &RaftEvent::SnapshotSent { to: NodeId(1), last_included: entry_id, bytes: 3 })
        .installs_snapshot(1, entry_at(1, 1));
    history
        .observe(0, &RaftEvent::Transferring { to: NodeId(1) })
        .observe(0, &RaftEvent::TransferAborted)
        .assert_violations(&[]);
    let expected = RaftCoverage {
        leaders_elected: 1,
        elections_started: 1,
        pre_votes_started: 1,
        // A candidate's vote for itself is not counted.
        votes: 1,
        quorums_lost: 1,
        appends: 1,
        truncations: 1,
        commits: 1,
        compactions: 1,
        snapshots_sent: 1,
        snapshots_installed: 1,
        membership_changes: 1,
        joint_memberships: 1,
        leadership_transfers: 1,
        restarts_with_log: 0,
        replicated_entries: 0,
        leaders_after_commit: 0,
        repeated_commits: 0,
        durability_checks: 0,
        state_comparisons: 0,
        disks_lost: 0,
        losses_detected: 0,
    };
    assert_eq!(history.checker.coverage(), expected);
}

#[test]
fn tolerates_many_violations_and_extreme_indexes() {
    let mut history = History::new(1);
    for _ in 0..100 {
        history.commits(0, 9).commits(0, 1);
    }
    // The checker stores up to `MAX_VIOLATIONS` per invariant, so one cannot crowd out another.
    let invariants = [RaftInvariant::StateMachineSafety, RaftInvariant::Monotonicity];
    let stored_count = |invariant| {
        history
            .checker
            .violations()
            .iter()
            .filter(|violation| violation.invariant == invariant)
            .count()
    };
    assert_eq!(invariants.map(stored_count), [MAX_VIOLATIONS; 2]);
    assert!(history.checker.violation_count() > MAX_VIOLATIONS as u32);
    // Extreme node ids and indexes must not make the checker panic or hang.
    history.commits(u32::MAX, u64::MAX).truncates(0, u64::MAX).appends(
        0,
        u64::MAX - 1,
        &[(1, 1), (2, 2)],
    );
    history.installs_snapshot(0, entry_at(u64::MAX, u32::MAX)).start(
        0,
        u32::MAX,
        entry_at(u64::MAX, u32::MAX),
    );
    history.appends(0, 0, &[(1, 1)]).commits(0, u64::MAX);
}

/// Node 0 logs a membership at index 1, and then commits 100 entries in each of 100 terms, with a
/// pruning before each. Nodes 1 and 2 take no part.
fn pruned_history() -> History {
    let mut history = History::new(3);
    let members = Rc::new(Membership::from_voters((0..3).map(NodeId)));
    let entries = core::iter::once(Entry::new(Term(1), EntryData::Members(members))).collect();
    history.observe(0, &RaftEvent::Appended { after: Index(0), entries });
    let mut last = 1;
    for term in 2..=101 {
        history.now += pruning::PRUNING_INTERVAL;
        history.votes(0, 0, term).becomes_leader(0, term, entry_at(last, term - 1));
        history.appends(0, last, &[(term, 7); 100]).commits(0, last + 100);
        for _ in 0..100 {
            last += 1;
            history.checker.on_applied(history.now, history.seq, NodeId(0), Index(last), last);
        }
    }
    history.assert_violations(&[]);
    history
}

#[test]
fn pruning_bounds_the_state_and_keeps_the_membership() {
    let mut history = pruned_history();
    let checker = &history.start(0, 101, entry_at(10_001, 101)).checker;
    assert!(checker.entries.first_index() > Index(9_500));
    for len in [checker.leaders.len(), checker.first_commits.len(), checker.nodes[0].votes.len()] {
        assert!(len <= pruning::MIN_TERMS + 2, "{len}");
    }
    assert_eq!(checker.skipped_checks(), 0);
    assert!(checker.logged_membership(NodeId(0)).is_some());
    assert!(checker.logged_membership(NodeId(1)).is_none());
}

#[test]
fn violations_are_found_after_pruning() {
    let mut history = pruned_history();
    history.votes(0, 1, 101).becomes_leader(1, 101, entry_at(0, 0));
    history.start(2, 101, entry_at(10_000, 101)).appends(2, 10_000, &[(101, 8)]);
    // The digest of this entry is gone, but its term is still known.
    history.start(2, 101, entry_at(8_000, 3)).commits(2, 8_000);
    history.checker.on_applied(history.now, history.seq, NodeId(2), Index(10_001), 0);
    let violations = history.checker.violations().iter();
    let found: Vec<_> = violations.map(|violation| violation.invariant).collect();
    let expected = [
        RaftInvariant::OneVote,
        RaftInvariant::ElectionSafety,
        RaftInvariant::LeaderCompleteness,
        RaftInvariant::LogMatching,
        RaftInvariant::StateMachineSafety,
        RaftInvariant::ReplicaConsistency,
    ];
    assert_eq!(found, expected);
}

#[test]
fn checks_of_the_forgotten_past_are_counted_as_skipped() {
    let mut history = pruned_history();
    history.start(1, 2, entry_at(50, 2)).appends(1, 50, &[(2, 7)]).commits(1, 51);
    history.checker.on_applied(history.now, history.seq, NodeId(1), Index(9_000), 9_000);
    assert_eq!(history.checker.skipped_checks(), 3);
    // Delayed votes elect a leader of an ancient term, which need not have the later entries.
    history.becomes_leader(2, 1, entry_at(0, 0)).assert_violations(&[]);
    assert_eq!(history.checker.skipped_checks(), 5);
}
