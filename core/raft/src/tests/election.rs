//! Elections and terms.
//!
//! The helpers take plain numbers: `entry_id(index, term)` and `net.inject(from, to, term, body)`.
//! `from_logs` takes the terms of each node's entries. A *promotable* node may campaign, and a
//! `forced` vote request belongs to a leadership transfer.
//! `prev_acked` says that the follower has already acknowledged an append's `prev` entry.
//! `net.propose(node, command)` takes an arbitrary number as the command, and `deliver` and
//! `take_message` take `(from, to)`.

use super::TestPayload;
use super::net::{TestNetwork, entry_id, ids};
use crate::{Body, Config, ElectionTimeout, Index, RaftEvent, Role, Term, Timer, VoteResponse};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

#[test]
fn starts_as_follower_with_random_timeout() {
    let mut timeouts = Vec::new();
    let ElectionTimeout { min: low, max: high } = Config::default().election_timeout;
    for node in 0..5 {
        let mut net = TestNetwork::new(5);
        for _ in 0..40 {
            assert_eq!((net.role(node), net.term(node)), (Role::Follower, 0));
            let timeout = net
                .node(node)
                .election_deadline()
                .expect("the node should be promotable")
                .since(net.now);
            assert!(low <= timeout && timeout <= high, "{timeout}");
            timeouts.push(timeout);
            net.restart(node);
        }
    }
    timeouts.sort_unstable();
    timeouts.dedup();
    assert!(timeouts.len() > 150, "only {} of 200 timeouts are distinct", timeouts.len());
}

#[test]
fn all_roles_adopt_higher_term() {
    for role in [Role::Follower, Role::PreCandidate, Role::Candidate, Role::Leader] {
        let mut net =
            TestNetwork::with_config(3, |config| config.pre_vote = role == Role::PreCandidate);
        match role {
            Role::Follower => {}
            Role::PreCandidate | Role::Candidate => net.expire_election_timer(0),
            Role::Leader => net.elect(0),
        }
        assert_eq!(net.role(0), role);
        let body = Body::Append {
            prev: entry_id(0, 0),
            entries: Rc::new([]),
            commit: Index(0),
            prev_acked: false,
        };
        net.inject(1, 0, 7, body);
        assert_eq!((net.role(0), net.term(0)), (Role::Follower, 7));
        assert_eq!(net.node(0).leader(), Some(NodeId(1)));
        assert_eq!(net.nodes[0].durable.hard_state.term, Term(7));
    }
}

#[test]
fn stale_term_messages_are_ignored() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.propose(0, 5).expect("the leader should accept the request");
    net.deliver_all();
    net.elect(1);
    let (term, last, commit) = (net.term(2), net.last_entry(2), net.node(2).commit_index());
    let append = Body::Append {
        prev: entry_id(0, 0),
        entries: Rc::new([]),
        commit: Index(9),
        prev_acked: false,
    };
    for body in [
        append,
        Body::Heartbeat { commit: entry_id(9, 1), round: 3, timestamp: net.now },
        Body::RequestVote { pre_vote: false, last: entry_id(99, 99), forced: true },
        Body::Vote { pre_vote: false, granted: true },
        Body::Appended { upto: Index(9) },
        Body::TimeoutNow,
    ] {
        for node in [1, 2] {
            let role = net.role(node);
            net.inject(0, node, 1, body.clone());
            assert_eq!((net.role(node), net.term(node)), (role, term));
            assert_eq!((net.last_entry(node), net.node(node).commit_index()), (last, commit));
        }
    }
}

#[test]
fn votes_once_per_term_across_restart() {
    let mut net = TestNetwork::with_config(3, |config| config.check_quorum = false);
    let request = Body::RequestVote { pre_vote: false, last: entry_id(0, 0), forced: false };
    let request_vote = |net: &mut TestNetwork, from: u32, term: u32| {
        net.drop_all();
        net.inject(from, 2, term, request.clone());
        net.take_message(2, from).map(|message| message.body)
    };
    let yes = Some(Body::Vote { pre_vote: false, granted: true });
    let no = Some(Body::Vote { pre_vote: false, granted: false });
    assert_eq!(request_vote(&mut net, 0, 1), yes);
    assert_eq!(request_vote(&mut net, 1, 1), no, "the node already voted in this term");
    assert_eq!(request_vote(&mut net, 0, 1), yes, "a repeated request should be granted");
    net.restart(2);
    assert_eq!(request_vote(&mut net, 1, 1), no, "the vote should survive a restart");
    assert_eq!(request_vote(&mut net, 1, 2), yes);
}

#[test]
fn vote_requires_up_to_date_log() {
    // Each case gives the (index, term) of the candidate's last entry. The voter's is (2, 2).
    for (candidate_last, should_grant) in [
        ((0, 0), false),
        ((1, 2), false),
        ((2, 2), true),
        ((3, 2), true),
        ((9, 1), false),
        ((1, 3), true),
    ] {
        for role in [Role::Follower, Role::Candidate] {
            let mut net =
                TestNetwork::from_logs(&[&[1, 2], &[], &[]], |config| config.pre_vote = false);
            if role == Role::Candidate {
                net.expire_election_timer(0);
                net.drop_all();
            }
            let last = entry_id(candidate_last.0, candidate_last.1);
            net.inject(1, 0, 9, Body::RequestVote { pre_vote: false, last, forced: false });
            let expected_vote = Body::Vote { pre_vote: false, granted: should_grant };
            assert_eq!(
                net.take_message(0, 1).map(|message| message.body),
                Some(expected_vote),
                "{candidate_last:?}"
            );
        }
    }
}

#[test]
fn role_follows_tally_for_all_vote_combinations() {
    // Each base-3 digit of `pattern` is one peer's response: 0 denies, 1 grants, 2 is no reply.
    for size in [1_u32, 3, 5] {
        for pattern in 0..3_u32.pow(size - 1) {
            let mut net = TestNetwork::with_config(size, |config| config.pre_vote = false);
            net.expire_election_timer(0);
            net.drop_all();
            let digits: Vec<u32> =
                (0..size - 1).map(|voter| pattern / 3_u32.pow(voter) % 3).collect();
            for (voter, digit) in digits.iter().enumerate().filter(|(_, digit)| **digit < 2) {
                net.inject(
                    voter as u32 + 1,
                    0,
                    1,
                    Body::Vote { pre_vote: false, granted: *digit == 1 },
                );
            }
            let yes = 1 + digits.iter().filter(|digit| **digit == 1).count() as u32;
            let no = digits.iter().filter(|digit| **digit == 0).count() as u32;
            let expected = match (yes > size / 2, no > size / 2) {
                (true, _) => Role::Leader,
                (_, true) => Role::Follower,
                _ => Role::Candidate,
            };
            assert_eq!(net.role(0), expected, "{digits:?}");
        }
    }
}

#[test]
fn split_vote_resolves_in_next_term() {
    let mut net = TestNetwork::with_config(4, |config| config.pre_vote = false);
    net.advance_time(Duration::seconds(1));
    net.fire_timer(0, Timer::Election);
    net.fire_timer(1, Timer::Election);
    net.deliver(0, 2);
    net.deliver(1, 3);
    net.deliver_all();
    assert_eq!(net.leaders(), [], "each candidate has only two of four votes");
    assert_eq!((net.term(0), net.term(1)), (1, 1));
    net.elect(0);
    assert_eq!(net.term(0), 2);
}

#[test]
fn a_candidate_concedes_to_the_leader_of_its_term() {
    for heartbeat in [false, true] {
        let mut net = TestNetwork::with_config(3, |config| config.pre_vote = false);
        net.expire_election_timer(0);
        net.drop_all();
        let body = match heartbeat {
            true => Body::Heartbeat { commit: entry_id(0, 0), round: 1, timestamp: net.now },
            false => Body::Append {
                prev: entry_id(0, 0),
                entries: Rc::new([]),
                commit: Index(0),
                prev_acked: false,
            },
        };
        net.inject(1, 0, 1, body);
        assert_eq!((net.role(0), net.node(0).leader()), (Role::Follower, Some(NodeId(1))));
    }
}

#[test]
fn duelling_candidates_end_with_one_leader() {
    let mut net = TestNetwork::with_config(3, |config| config.pre_vote = false);
    net.partition(&[0], &[2]);
    net.advance_time(Duration::seconds(1));
    net.fire_timer(0, Timer::Election);
    net.fire_timer(2, Timer::Election);
    net.deliver_all();
    assert_eq!(net.leaders(), [0], "node 0's request reached node 1 first");
    assert_eq!(net.role(2), Role::Candidate);
    net.heal();
    net.heartbeat(0);
    assert_eq!((net.leaders(), net.role(2)), ([0].to_vec(), Role::Follower));
}

#[test]
fn a_new_leader_overwrites_newer_entries_that_are_not_committed() {
    for pre_vote in [false, true] {
        // Only n3 has entries of term 2, and only n4 of term 3; n0 to n2 form a majority.
        let logs: [&[u32]; 5] = [&[1], &[1], &[1], &[1, 2, 2], &[1, 3]];
        let mut net = TestNetwork::from_logs(&logs, |config| config.pre_vote = pre_vote);
        net.partition(&[3, 4], &[0, 1, 2]);
        net.elect(0);
        // Nodes with newer entries would refuse, but the quorum does not need them.
        net.heal();
        // A higher term on the other side may depose node 0; if so, elect it again.
        for _ in 0..4 {
            net.heartbeat(0);
            if net.leaders() != [0] {
                net.partition(&[3, 4], &[0, 1, 2]);
                net.elect(0);
                net.heal();
            }
        }
        let terms = net.log_terms(0);
        for node in 1..5 {
            assert_eq!(net.log_terms(node), terms, "pre-vote {pre_vote}, node {node}");
        }
        assert_eq!(&terms[..1], [1]);
    }
}

#[test]
fn late_self_vote_is_ignored() {
    let mut net = TestNetwork::with_config(3, |config| config.pre_vote = false);
    net.stall_writes(0);
    net.expire_election_timer(0);
    assert_eq!(net.role(0), Role::Candidate);
    assert_eq!(net.node(0).votes(), [], "the self-vote is not yet durable");
    // Node 1 wins the same term.
    net.inject(1, 0, 1, Body::Heartbeat { commit: entry_id(0, 0), round: 1, timestamp: net.now });
    net.resume_writes(0);
    assert_eq!(net.role(0), Role::Follower);
    net.inject(2, 0, 1, Body::Vote { pre_vote: false, granted: true });
    assert_eq!(net.role(0), Role::Follower, "a peer's late vote should also be ignored");
    // The previous term's self-vote becomes durable during the next candidacy.
    let mut net = TestNetwork::with_config(3, |config| config.pre_vote = false);
    net.stall_writes(0);
    net.expire_election_timer(0);
    net.expire_election_timer(0);
    assert_eq!(net.term(0), 2);
    net.complete_write(0);
    assert_eq!(net.node(0).votes(), []);
    net.complete_write(0);
    // `votes` lists (voter, granted) pairs.
    assert_eq!(net.node(0).votes(), [VoteResponse { voter: NodeId(0), granted: true }]);
}

#[test]
fn reelection_with_earlier_writes_in_flight_keeps_log_and_disk_consistent() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.stall_writes(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.drop_all();
    let entry = crate::Entry::new(Term(2), crate::EntryData::Command(9));
    let prev = net.node(0).log().last();
    let prev = entry_id(prev.index.0 - 1, 1);
    let body =
        Body::Append { prev, entries: Rc::new([entry]), commit: Index(0), prev_acked: false };
    net.inject(1, 0, 2, body);
    assert_eq!(net.last_entry(0), entry_id(2, 2), "the new leader should overwrite the entry");
    net.advance_time(Duration::seconds(1));
    net.drop_all();
    // Campaign again while writes from earlier terms are still in flight.
    net.fire_timer(0, Timer::Election);
    net.resume_writes(0);
    for _ in 0..2 {
        net.deliver_all();
    }
    assert_eq!(net.role(0), Role::Leader);
    assert_eq!(net.commit_index(0), net.last_entry(0).index.0);
    assert_eq!(
        net.log_terms(0),
        net.nodes[0]
            .durable
            .log
            .iter_from(Index(1))
            .map(|indexed| indexed.entry.term.0)
            .collect::<Vec<_>>()
    );
}

#[test]
fn non_voters_do_not_campaign() {
    let mut net = TestNetwork::new(4);
    net.elect(0);
    let (voters, learners) = (ids(&[0, 1]), ids(&[2]));
    net.step(0, |node, ctx| node.reconfigure(&voters, &learners, ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.node(2).members().learners, learners);
    net.expire_election_timer(2);
    assert_eq!(net.role(2), Role::Follower);
    assert!(!net.node(2).is_promotable());
    // Node 3 was removed and never learns that the change finished, but its timeout deposes no one.
    net.heartbeat(0);
    net.fire_timer(3, Timer::Election);
    net.deliver_all();
    assert_eq!((net.leaders(), net.term(0), net.term(3)), ([0].to_vec(), 1, 1));
    let config = Config { initial_members: Rc::default(), ..Config::default() };
    let rng_stream = 9;
    let non_member = net.add(rng_stream, config, crate::Durable::default());
    net.start(non_member);
    net.expire_election_timer(non_member);
    assert_eq!((net.role(non_member), net.term(non_member)), (Role::Follower, 0));
}

#[test]
fn unapplied_membership_blocks_campaign() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.step(0, |node, ctx| {
        node.reconfigure(&ids(&[0, 1, 2]), /* learners */ &ids(&[3]), ctx)
    })
    .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    // Simulate a committed but unapplied change.
    let test_node = &mut net.nodes[1];
    let node = test_node.node.as_mut().expect("the node should be running");
    let change_index = node.membership_index();
    assert!(change_index > Index(0) && node.commit_index() >= change_index);
    node.applied = change_index.prev();
    net.advance_time(Duration::seconds(1));
    let mut effects = Vec::new();
    let mut rng = shardlab_base::Rng::derive(/* seed */ 1, /* stream */ 1);
    let mut ctx = shardlab_base::machine::Context::new(NodeId(1), net.now, &mut rng, &mut effects);
    let node = net.nodes[1].node.as_mut().expect("the node should be running");
    node.on_timer(Timer::Election, &mut ctx);
    assert_eq!(node.role(), Role::Follower);
    // Taking the committed entries marks them as applied.
    while node.take_next_committed().is_some() {}
    let mut ctx = shardlab_base::machine::Context::new(
        NodeId(1),
        net.now + Duration::seconds(1),
        &mut rng,
        &mut effects,
    );
    node.on_timer(Timer::Election, &mut ctx);
    assert_eq!(node.role(), Role::PreCandidate);
}

#[test]
fn removed_voter_may_campaign_until_commit() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.partition(&[1, 2], &[0]);
    net.step(0, |node, ctx| node.reconfigure(&ids(&[1, 2]), /* learners */ &[], ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    // The isolated leader steps down, holding the only copy of its own removal. That takes two
    // quorum checks, because a new leader always passes its first.
    net.fire_timer(0, Timer::CheckQuorum);
    net.fire_timer(0, Timer::CheckQuorum);
    assert_eq!(net.role(0), Role::Follower);
    assert!(!net.node(0).members().is_voter(NodeId(0)) && net.node(0).is_promotable());
    net.heal();
    net.expire_election_timer(0);
    net.deliver_all();
    let is_reelection = |event: &(u32, RaftEvent<TestPayload>)| {
        matches!(event, (0, RaftEvent::RoleChanged { role: Role::Leader, term: Term(2), .. }))
    };
    assert!(net.events.iter().any(is_reelection), "node 0 should be re-elected");
    assert_eq!(net.role(0), Role::Follower, "node 0 should step down once its removal commits");
    assert_eq!(net.commit_index(1), net.last_entry(0).index.0);
    net.elect(1);
    assert!(!net.node(0).is_promotable());
}

#[test]
fn timeout_is_redrawn_only_on_term_change() {
    let mut net = TestNetwork::new(3);
    let follower_timeout = |net: &TestNetwork| net.node(2).election_timer.timeout;
    for leader in [0, 1, 0] {
        let previous = follower_timeout(&net);
        net.elect(leader);
        let redrawn = follower_timeout(&net);
        assert_ne!(redrawn, previous);
        net.heartbeat(leader);
        assert_eq!(follower_timeout(&net), redrawn);
    }
}
