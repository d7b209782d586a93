//! Pre-vote and check-quorum.
//!
//! Nodes are numbered from 0. The test network's helpers are called as `propose(node, payload)`,
//! `inject(from, to, term, body)` and `take_message(from, to)`; `from_logs` takes the entry terms
//! of each node's log. `with_config` and `from_logs` call their closure on each node's config in
//! turn. `heartbeat` also delivers all resulting messages. `entry_id(0, 0)` is the end of an empty
//! log. A vote request is `forced` only in a leadership transfer.
//!
//! Both features are on by default. Check-quorum includes *leader stickiness*: a node that recently
//! heard from a leader ignores vote requests. `election` defines *promotable*.

use super::net::{TestNetwork, entry_id};
use crate::{Body, Index, Role, Timer};
use shardlab_base::{Duration, NodeId};

/// A healed network, and the term that node 2 reached while it was isolated.
struct Rejoined {
    net: TestNetwork,
    isolated_term: u32,
}

/// Lagging node 2 times out while isolated, then rejoins.
fn rejoin_after_partition(pre_vote: bool, check_quorum: bool) -> Rejoined {
    let mut net = TestNetwork::with_config(3, |config| {
        config.pre_vote = pre_vote;
        config.check_quorum = check_quorum;
    });
    net.elect(0);
    net.isolate(2);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    for _ in 0..3 {
        net.expire_election_timer(2);
    }
    let isolated_term = net.term(2);
    net.heal();
    net.heartbeat(0);
    Rejoined { net, isolated_term }
}

#[test]
fn pre_vote_and_check_quorum_prevent_different_disruptions() {
    // With pre-vote, the node rejoins in the old term.
    for check_quorum in [false, true] {
        let Rejoined { net, isolated_term } =
            rejoin_after_partition(/* pre_vote */ true, check_quorum);
        assert_eq!((isolated_term, net.term(0), net.leaders()), (1, 1, [0].to_vec()));
    }
    // Without it, the higher term deposes the leader.
    for check_quorum in [false, true] {
        let Rejoined { mut net, isolated_term } =
            rejoin_after_partition(/* pre_vote */ false, check_quorum);
        assert_eq!((isolated_term, net.term(0), net.role(0)), (4, 4, Role::Follower));
        net.elect(1);
        assert_eq!(net.leaders(), [1]);
        net.heartbeat(1);
        assert_eq!(net.last_entry(2), net.last_entry(1));
    }
    // With check-quorum, nodes with an active leader ignore vote requests.
    for pre_vote in [false, true] {
        for check_quorum in [false, true] {
            let mut net = TestNetwork::with_config(3, |config| {
                config.pre_vote = pre_vote;
                config.check_quorum = check_quorum;
            });
            net.elect(0);
            net.heartbeat(0);
            net.isolate(2);
            net.expire_election_timer(2);
            net.heal();
            // Only node 1 gets this heartbeat, which renews its leader stickiness.
            net.fire_timer(0, Timer::Heartbeat);
            net.deliver(0, 1);
            net.drop_all();
            // A pre-candidate asks about the next term; a candidate has already entered it.
            let term = net.term(2) + u32::from(pre_vote);
            let body = Body::RequestVote { pre_vote, last: net.last_entry(2), forced: false };
            net.inject(2, 1, term, body.clone());
            net.inject(2, 0, term, body);
            net.deliver_all();
            // Pre-vote alone stops only lagging nodes, and node 2 is up to date.
            let disrupted = !check_quorum;
            assert_eq!(net.term(1) > 1, disrupted, "{pre_vote} {check_quorum}");
            assert_eq!(net.leaders() == [0], !disrupted, "{pre_vote} {check_quorum}");
        }
    }
}

#[test]
fn pre_vote_changes_neither_term_nor_vote() {
    let mut net = TestNetwork::new(3);
    net.advance_time(Duration::seconds(1));
    net.inject(0, 1, 1, Body::RequestVote { pre_vote: true, last: entry_id(0, 0), forced: false });
    assert_eq!(
        net.take_message(1, 0).map(|message| message.body),
        Some(Body::Vote { pre_vote: true, granted: true })
    );
    assert_eq!((net.term(1), net.node(1).vote()), (0, None));
    // A pre-vote may be granted to several candidates.
    net.inject(2, 1, 1, Body::RequestVote { pre_vote: true, last: entry_id(0, 0), forced: false });
    assert_eq!(
        net.take_message(1, 2).map(|message| message.body),
        Some(Body::Vote { pre_vote: true, granted: true })
    );
    assert_eq!(net.nodes[1].durable.hard_state, crate::HardState::default());
}

#[test]
fn pre_vote_is_ignored_while_leader_is_active() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.heartbeat(0);
    let request_pre_vote = |net: &mut TestNetwork| {
        let body = Body::RequestVote { pre_vote: true, last: net.last_entry(2), forced: false };
        net.inject(2, 1, 2, body);
        net.take_message(1, 2).map(|message| message.body)
    };
    assert_eq!(request_pre_vote(&mut net), None, "the follower has an active leader");
    // A leader counts as active for the minimum election timeout of 150 ms.
    net.advance_time(Duration::millis(149));
    assert_eq!(request_pre_vote(&mut net), None);
    net.advance_time(Duration::millis(1));
    assert_eq!(request_pre_vote(&mut net), Some(Body::Vote { pre_vote: true, granted: true }));
}

#[test]
fn stale_pre_vote_learns_higher_term() {
    let mut net = TestNetwork::from_logs(&[&[1, 3], &[1], &[1, 3]], |_| {});
    // Node 1 has a stale log and term. Rejections must update its term, or it would retry forever.
    net.expire_election_timer(1);
    net.deliver_all();
    assert_eq!(net.role(1), Role::Follower);
    assert_eq!(net.term(1), 3, "node 1 should adopt the higher term");
    net.elect(0);
    net.heartbeat(0);
    assert_eq!(net.last_entry(1), net.last_entry(0));
}

#[test]
fn simultaneous_pre_votes_elect_at_most_one_leader() {
    let mut net = TestNetwork::new(4);
    net.advance_time(Duration::seconds(1));
    net.fire_timer(0, Timer::Election);
    net.fire_timer(1, Timer::Election);
    net.deliver_all();
    // Both win the pre-vote; at most one wins the election.
    assert!(net.leaders().len() <= 1);
    net.elect(2);
    assert_eq!(net.leaders(), [2]);
}

#[test]
fn pre_candidate_has_no_leader() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    assert_eq!(net.node(1).leader(), Some(NodeId(0)));
    net.expire_election_timer(1);
    assert_eq!((net.role(1), net.node(1).leader()), (Role::PreCandidate, None));
    // Two pre-candidates can replace a crashed leader.
    net.crash(0);
    net.deliver_all();
    net.expire_election_timer(2);
    net.deliver_all();
    assert_eq!(net.leaders().len(), 1);
}

#[test]
fn mixed_pre_vote_cluster_elects() {
    for pre_vote in [[true, false, false], [true, true, false], [false, true, true]] {
        let next_node = core::cell::Cell::new(0);
        let mut net = TestNetwork::with_config(3, |config| {
            config.pre_vote = pre_vote[next_node.get()];
            next_node.set(next_node.get() + 1);
        });
        for node in [0, 1, 2] {
            net.elect(node);
            net.heartbeat(node);
        }
        // A node that raised its term in isolation recovers on first contact.
        net.isolate(2);
        for _ in 0..3 {
            net.expire_election_timer(2);
        }
        net.elect(0);
        net.heal();
        net.heartbeat(0);
        net.deliver_all();
        if net.leaders().is_empty() {
            net.elect(0);
        }
        net.heartbeat(net.leaders()[0]);
        assert_eq!(net.term(0), net.term(2));
        assert_eq!(net.leaders().len(), 1);
    }
}

#[test]
fn leader_steps_down_only_without_active_quorum() {
    for has_quorum in [true, false] {
        let mut net = TestNetwork::new(5);
        net.elect(0);
        net.fire_timer(0, Timer::CheckQuorum);
        assert_eq!(net.role(0), Role::Leader, "a new leader should pass its first quorum check");
        let unreachable: &[u32] = if has_quorum { &[3, 4] } else { &[2, 3, 4] };
        net.partition(&[0, 1], unreachable);
        if has_quorum {
            net.partition(&[2], unreachable);
        }
        net.heartbeat(0);
        net.fire_timer(0, Timer::CheckQuorum);
        assert_eq!(net.role(0) == Role::Leader, has_quorum);
    }
}

#[test]
fn node_with_higher_term_rejoins_despite_leader_stickiness() {
    for pre_vote in [false, true] {
        let mut net = TestNetwork::with_config(3, |config| config.pre_vote = pre_vote);
        net.elect(0);
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        // Node 2 has a higher term, but leader stickiness blocks its vote requests.
        let hard_state = crate::HardState { term: crate::Term(6), vote: None };
        net.nodes[2].durable.hard_state = hard_state;
        net.restart(2);
        net.heartbeat(0);
        assert_eq!(net.term(0), 6, "the rejected heartbeat should reveal the higher term");
        assert_eq!(net.role(0), Role::Follower);
        net.elect(0);
        net.heartbeat(0);
        assert_eq!((net.role(2), net.term(2)), (Role::Follower, 7));
        assert_eq!(net.commit_index(2), net.commit_index(0));
    }
}

#[test]
fn non_promotable_node_still_votes() {
    let mut net = TestNetwork::new(2);
    net.nodes[1].durable = crate::Durable::default();
    // The default config has an empty membership, so the added node may not campaign.
    let config = crate::Config::default();
    let rng_stream = 7;
    let non_member = net.add(rng_stream, config, crate::Durable::default());
    net.start(non_member);
    net.advance_time(Duration::seconds(1));
    assert!(!net.node(non_member).is_promotable());
    net.inject(
        0,
        non_member,
        3,
        Body::RequestVote { pre_vote: false, last: entry_id(0, 0), forced: false },
    );
    let vote = net.take_message(non_member, 0).map(|message| message.body);
    assert_eq!(vote, Some(Body::Vote { pre_vote: false, granted: true }));
}

#[test]
fn heartbeat_commit_is_capped_at_match_index() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.isolate(2);
    for number in 0..5 {
        net.propose(0, number).expect("the leader should accept the request");
    }
    net.deliver_all();
    net.heal();
    net.fire_timer(0, Timer::Heartbeat);
    let heartbeat = net.in_flight_between(0, 2)[0].body.clone();
    // Node 2 has only entry 1, from the election; it missed the five committed proposals.
    assert!(
        matches!(heartbeat, Body::Heartbeat { commit: crate::EntryId { index: Index(1), .. }, .. }),
        "{heartbeat:?}"
    );
}
