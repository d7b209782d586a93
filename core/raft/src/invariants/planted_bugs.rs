//! Tests that the planted bugs do harm. With its bug enabled, a script either violates an invariant
//! of the checker, or serves a stale read, which only a client can see. Without the bug it passes.
//! The last script stops a clock instead. See the [crate's terms](crate#terms).
//!
//! Nodes are numbered from zero, and a log is written as the terms of its entries. The helpers are
//! called as `inject(from, to, term, body)`, `deliver(from, to)`, `propose(node, command)`,
//! `read(node, read_id, use_lease)` and `entry_id(index, term)`. `heartbeat(leader)` sends a
//! heartbeat and delivers all resulting messages.

use super::{RaftChecker, RaftInvariant};
use crate::bug::Bugs;
use crate::tests::net::{TestNetwork, entry_id, ids};
use crate::{Body, Bug, Config, Durable, Index, Role, Term, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

fn violated_invariants(net: &TestNetwork) -> Vec<RaftInvariant> {
    let mut checker = RaftChecker::new();
    // The event at each of these positions in `net.events` is its node's first after a boot.
    let mut starts = net.boot_event_positions.iter().peekable();
    for (seq, (node, event)) in net.events.iter().enumerate() {
        while starts.next_if(|start| **start == seq).is_some() {
            checker.on_started(NodeId(*node));
        }
        checker.observe(Time(seq as u64), seq as u32, NodeId(*node), event);
    }
    let mut violations: Vec<RaftInvariant> =
        checker.violations().iter().map(|violation| violation.invariant).collect();
    violations.sort_unstable();
    violations.dedup();
    violations
}

#[track_caller]
fn assert_caught(bug: Bug, invariant: RaftInvariant, script: impl Fn(Bugs) -> TestNetwork) {
    assert_eq!(
        violated_invariants(&script(Bugs::default())),
        [],
        "the script should pass without the planted bug"
    );
    let violations = violated_invariants(&script(Bugs::default().with(bug)));
    assert!(violations.contains(&invariant), "{bug:?}: {violations:?}");
}

fn with_leader(count: u32, bugs: Bugs) -> TestNetwork {
    let mut net = TestNetwork::with_config(count, |config| config.bugs = bugs);
    net.elect(0);
    net
}

fn add_node(net: &mut TestNetwork, bugs: Bugs) -> u32 {
    let config = Config { initial_members: Rc::default(), bugs, ..Config::default() };
    let rng_stream = net.nodes.len() as u64;
    let node = net.add(rng_stream, config, Durable::default());
    net.start(node);
    node
}

/// Campaigns up to twice, because the first attempt may only discover a higher term.
fn try_to_elect(net: &mut TestNetwork, node: u32) {
    for _ in 0..2 {
        if net.role(node) != Role::Leader {
            net.expire_election_timer(node);
            net.deliver_all();
        }
    }
}

#[test]
fn detects_old_term_entry_committed_by_counting_replicas() {
    // Figure 8 of the paper: n0 and n1 hold an entry of term 2; only n4 holds one of term 3.
    assert_caught(Bug::CommitOldTerms, RaftInvariant::LeaderCompleteness, |bugs| {
        let logs: [&[u32]; 5] = [&[1, 2], &[1, 2], &[1], &[1], &[1, 3]];
        let mut net = TestNetwork::from_logs(&logs, |config| {
            config.pre_vote = false;
            config.check_quorum = false;
            config.bugs = bugs;
        });
        for node in 0..3 {
            net.nodes[node].durable.hard_state.term = Term(3);
            net.restart(node as u32);
        }
        // n0 leads term 4 and replicates its old entry to n2, but not its no-op.
        net.expire_election_timer(0);
        for node in [1, 2] {
            net.deliver(0, node);
            net.deliver(node, 0);
        }
        assert_eq!((net.role(0), net.term(0)), (Role::Leader, 4));
        net.drop_all();
        let old_entry = net.node(0).log().get(Index(2)).cloned();
        let entries: Vec<_> = old_entry.into_iter().collect();
        let body = Body::Append {
            prev: entry_id(1, 1),
            entries: entries.into(),
            commit: Index(0),
            prev_acked: false,
        };
        net.inject(0, 2, 4, body);
        net.deliver(2, 0);
        // n1 already holds the entry. Its reply is forged, since a real one would cover the no-op.
        net.inject(1, 0, 4, Body::Appended { upto: Index(2) });
        net.drop_all();
        // n0 crashes; n4 wins with n2 and n3 and replicates its term 3 entry.
        net.crash(0);
        net.crash(1);
        net.elect(4);
        net.heartbeat(4);
        net
    });
}

#[test]
fn detects_vote_for_outdated_log() {
    assert_caught(Bug::SkipUpToDateCheck, RaftInvariant::LeaderCompleteness, |bugs| {
        let mut net = with_leader(3, bugs);
        net.isolate(2);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        net.heal();
        net.crash(0);
        try_to_elect(&mut net, 2);
        net
    });
}

#[test]
fn detects_vote_forgotten_on_restart() {
    assert_caught(Bug::ForgetVote, RaftInvariant::OneVote, |bugs| {
        let mut net = TestNetwork::with_config(3, |config| config.bugs = bugs);
        let request = Body::RequestVote { pre_vote: false, last: entry_id(0, 0), forced: false };
        net.inject(0, 2, 1, request.clone());
        net.restart(2);
        net.inject(1, 2, 1, request);
        net
    });
}

#[test]
fn detects_append_acknowledged_before_sync() {
    // The followers lose a committed entry in a crash, and then elect a leader that lacks it.
    assert_caught(Bug::AckUnsynced, RaftInvariant::LeaderCompleteness, |bugs| {
        let mut net = with_leader(3, bugs);
        net.stall_writes(1);
        net.stall_writes(2);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        for node in [1, 2] {
            net.crash(node);
            net.nodes[node as usize].unstall_disk();
            net.start(node);
        }
        net.crash(0);
        net.drop_all();
        try_to_elect(&mut net, 1);
        net
    });
}

#[test]
fn detects_log_truncated_by_duplicate_append() {
    assert_caught(Bug::TruncateMatching, RaftInvariant::CommitStability, |bugs| {
        let mut net = with_leader(3, bugs);
        net.propose(0, 1).expect("the leader should accept the request");
        let delayed_append = net.in_flight_between(0, 1)[0].clone();
        net.deliver_all();
        net.propose(0, 2).expect("the leader should accept the request");
        net.deliver_all();
        net.deliver_message(0, 1, delayed_append);
        net
    });
}

#[test]
fn detects_snapshot_with_initial_membership() {
    assert_caught(Bug::ForgetMembers, RaftInvariant::StateMachineSafety, |bugs| {
        let mut net = TestNetwork::with_config(3, |config| {
            config.bugs = bugs;
            config.retained_entries = 0;
        });
        add_node(&mut net, bugs);
        add_node(&mut net, bugs);
        net.elect(0);
        let voters = ids(&[0, 1, 2, 3, 4]);
        net.step(0, |node, ctx| node.reconfigure(&voters, /* learners */ &[], ctx))
            .expect("the leader should accept the request");
        net.deliver_all();
        net.heartbeat(0);
        net.heartbeat(0);
        // n1 and n2 restart from their snapshots and are partitioned from the rest. With the bug,
        // they revert to the initial three voters, of which they form a majority.
        for node in [1, 2] {
            net.compact(node);
            net.restart(node);
        }
        net.partition(&[1, 2], &[0, 3, 4]);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        try_to_elect(&mut net, 1);
        net.deliver_all();
        net
    });
}

#[test]
fn detects_reconfiguration_without_joint_consensus() {
    // n1 and n2 are a majority of the old voters and the rest are the new ones, so both commit.
    assert_caught(Bug::SkipJointConsensus, RaftInvariant::StateMachineSafety, |bugs| {
        let mut net = with_leader(3, bugs);
        add_node(&mut net, bugs);
        add_node(&mut net, bugs);
        net.partition(&[1, 2], &[0, 3, 4]);
        let new_voters = ids(&[0, 3, 4]);
        net.step(0, |node, ctx| node.reconfigure(&new_voters, /* learners */ &[], ctx))
            .expect("the leader should accept the request");
        net.deliver_all();
        net.heartbeat(0);
        net.heartbeat(0);
        try_to_elect(&mut net, 1);
        net.deliver_all();
        net
    });
}

#[test]
fn detects_accepted_append_from_earlier_term() {
    // The deposed leader's delayed append overwrites an entry that its successor has committed.
    assert_caught(Bug::StaleAppend, RaftInvariant::CommitStability, |bugs| {
        let mut net = with_leader(3, bugs);
        net.propose(0, 1).expect("the leader should accept the request");
        let delayed_append = net.in_flight_between(0, 2)[0].clone();
        net.drop_all();
        net.partition(&[0], &[1, 2]);
        net.elect(1);
        net.heartbeat(1);
        net.deliver_message(0, 2, delayed_append);
        net
    });
}

#[test]
fn detects_learners_counted_in_quorum() {
    // n0 commits with only the learners, while the other two voters elect a leader of their own.
    assert_caught(Bug::CountLearnersInQuorum, RaftInvariant::LeaderCompleteness, |bugs| {
        let mut net = with_leader(3, bugs);
        add_node(&mut net, bugs);
        add_node(&mut net, bugs);
        let (voters, learners) = (ids(&[0, 1, 2]), ids(&[3, 4]));
        net.step(0, |node, ctx| node.reconfigure(&voters, &learners, ctx))
            .expect("the leader should accept the request");
        net.deliver_all();
        net.heartbeat(0);
        net.partition(&[0, 3, 4], &[1, 2]);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        try_to_elect(&mut net, 1);
        net
    });
}

/// Whether `node` completed a read at a log index below `committed`.
fn has_stale_read(net: &TestNetwork, node: u32, committed: u64) -> bool {
    assert_eq!(violated_invariants(net), [], "a stale read should violate no log invariant");
    let reads = &net.nodes[node as usize].reads;
    reads.iter().any(|(_, result)| result.is_ok_and(|index| index.0 < committed))
}

#[test]
fn early_read_bug_causes_stale_read_before_first_commit_of_term() {
    let script = |bugs| {
        let mut net = with_leader(3, bugs);
        net.propose(0, 1).expect("the leader should accept the request");
        // Only the leader learns that the entry is committed.
        for node in [1, 2] {
            net.deliver(0, node);
            net.deliver(node, 0);
        }
        assert_eq!((net.commit_index(0), net.commit_index(1)), (2, 1));
        net.drop_all();
        net.crash(0);
        net.expire_election_timer(1);
        // One round trip for the pre-vote, and one for the vote.
        for _ in 0..2 {
            net.deliver(1, 2);
            net.deliver(2, 1);
        }
        assert_eq!(net.role(1), Role::Leader);
        net.drop_all();
        net.read(1, 5, /* use_lease */ false);
        // Confirm n1's leadership, although the no-op of its term was dropped and is uncommitted.
        // Reply to each heartbeat round that the read could be waiting for.
        for round in 1..4 {
            net.inject(2, 1, 2, Body::HeartbeatReply { round });
        }
        has_stale_read(&net, 1, 2)
    };
    assert!(!script(Bugs::default()));
    assert!(script(Bugs::default().with(Bug::EarlyRead)));
}

#[test]
fn reused_read_bug_causes_stale_read() {
    let script = |bugs| {
        let mut net = with_leader(3, bugs);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        net.read(0, 1, /* use_lease */ false);
        net.deliver_all();
        net.isolate(0);
        net.elect(1);
        net.propose(1, 2).expect("the leader should accept the request");
        net.deliver_all();
        // The client reuses its read ID. The bug makes that ID the ReadIndex context, so replies
        // to the first read confirm the second.
        net.read(0, 1, /* use_lease */ false);
        net.deliver_all();
        assert_eq!(violated_invariants(&net), []);
        // The second read is stale if the deposed leader completed it.
        let is_served = net.nodes[0].reads.get(1).is_some_and(|(_, result)| result.is_ok());
        is_served && net.commit_index(0) < net.commit_index(1)
    };
    assert!(!script(Bugs::default()));
    assert!(script(Bugs::default().with(Bug::ReusedReadContext)));
}

#[test]
fn lease_read_with_stopped_clock_is_stale() {
    // Leases assume bounded clock drift. Here the old leader's clock stops.
    let script = |clock_stopped: bool| {
        let mut net =
            TestNetwork::with_config(3, |config| config.lease = Some(Duration::millis(100)));
        net.elect(0);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        net.heartbeat(0);
        let lease_start = net.now;
        net.isolate(0);
        net.elect(1);
        net.propose(1, 2).expect("the leader should accept the request");
        net.deliver_all();
        if clock_stopped {
            net.now = lease_start;
        }
        net.fire_timer(0, Timer::Heartbeat);
        net.read(0, 5, /* use_lease */ true);
        has_stale_read(&net, 0, net.commit_index(1))
    };
    assert!(!script(false));
    assert!(script(true));
}
