//! Membership changes and learners.
//!
//! Nodes are numbered from 0, and commands are numbers. The main `TestNetwork` calls are
//! `propose(node, command)`, `deliver(from, to)` and `inject(from, to, term, body)`.
//! Log index 1 is the first leader's no-op, and every membership change takes an index too.
//! `heartbeat(leader)` sends one heartbeat round and delivers all resulting messages. `events`
//! holds (node, event) pairs. With `auto_leave`, the leader ends joint consensus by itself.

use super::net::{TestNetwork, ids};
use crate::membership::{MembershipChange, MembershipError};
use crate::{Body, Config, Durable, Index, Node, RaftError, RaftEvent, Role, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

fn reconfigure(
    net: &mut TestNetwork,
    node: u32,
    voters: &[u32],
    learners: &[u32],
) -> Result<Index, RaftError> {
    let (voters, learners) = (ids(voters), ids(learners));
    net.step(node, |node, ctx| node.reconfigure(&voters, &learners, ctx))
}

/// Starts a node that is not yet a member, and returns its number.
fn add_node(net: &mut TestNetwork) -> u32 {
    let config = Config { initial_members: Rc::default(), ..Config::default() };
    let rng_stream = net.nodes.len() as u64;
    let node = net.add(rng_stream, config, Durable::default());
    net.start(node);
    node
}

#[test]
fn changes_are_serial_and_need_commit_in_term() {
    let mut net = TestNetwork::new(3);
    net.expire_election_timer(0);
    // Deliver the pre-vote and vote rounds, stopping before the new leader can commit.
    for other in [1, 2, 1, 2] {
        if net.role(0) != Role::Leader {
            net.deliver(0, other);
            net.deliver(other, 0);
        }
    }
    assert_eq!(net.role(0), Role::Leader);
    assert_eq!(
        reconfigure(&mut net, 0, &[0, 1], &[]),
        Err(RaftError::NotReadyToReconfigure),
        "the leader has not yet committed in its term"
    );
    net.deliver_all();
    assert!(reconfigure(&mut net, 0, &[0, 1, 2], &[3]).is_ok());
    assert_eq!(
        reconfigure(&mut net, 0, &[0, 1], &[]),
        Err(RaftError::NotReadyToReconfigure),
        "another change is pending"
    );
    net.deliver_all();
    assert!(reconfigure(&mut net, 0, &[0, 1], &[]).is_ok());
    assert!(matches!(reconfigure(&mut net, 1, &[0], &[]), Err(RaftError::NotLeader(_))));
}

#[test]
fn new_leader_inherits_pending_change() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    reconfigure(&mut net, 0, &[0, 1, 2], &[3]).expect("the leader should accept the request");
    net.deliver(0, 1);
    net.crash(0);
    net.drop_all();
    net.expire_election_timer(1);
    // The two round trips are the pre-vote and the vote.
    net.deliver(1, 2);
    net.deliver(2, 1);
    net.deliver(1, 2);
    net.deliver(2, 1);
    assert_eq!((net.role(1), net.node(1).members().learners.len()), (Role::Leader, 1));
    assert_eq!(reconfigure(&mut net, 1, &[1, 2], &[]), Err(RaftError::NotReadyToReconfigure));
}

#[test]
fn last_voter_cannot_be_removed() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    let result = reconfigure(&mut net, 0, &[], &[0, 1, 2]);
    assert_eq!(result, Err(RaftError::InvalidMembership(MembershipError::NoVoters)));
    assert_eq!(net.node(0).members().voters.len(), 3);
}

#[test]
fn simple_changes_add_and_remove_voter() {
    let mut net = TestNetwork::new(3);
    let new_node = add_node(&mut net);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    reconfigure(&mut net, 0, &[0, 1, 2, new_node], &[])
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.nodes[3].applied, [1]);
    assert!(!net.events.iter().any(
        |(_, event)| matches!(event, RaftEvent::MembershipChanged { members, .. } if members.is_joint())
    ));
    reconfigure(&mut net, 0, &[0, 1, 2], &[]).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    net.propose(0, 2).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.nodes[3].applied, [1], "a removed node should receive no entries");
}

#[test]
fn leader_commits_alone_after_removing_the_only_other_voter() {
    let mut net = TestNetwork::new(2);
    net.elect(0);
    net.isolate(1);
    reconfigure(&mut net, 0, &[0], &[]).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.commit_index(0), 2, "the leader alone is a quorum of the new membership");
    net.propose(0, 8).expect("the leader should accept the request");
    assert_eq!(net.commit_index(0), 3);
}

#[test]
fn removed_leader_steps_down_after_removal_commits() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    reconfigure(&mut net, 0, &[1, 2], &[]).expect("the leader should accept the request");
    assert_eq!(net.role(0), Role::Leader);
    net.deliver(0, 1);
    net.deliver(1, 0);
    assert_eq!(
        (net.role(0), net.commit_index(0)),
        (Role::Leader, 1),
        "the removed leader must not count itself"
    );
    net.deliver_all();
    assert_eq!(net.role(0), Role::Follower);
    net.elect(1);
    assert_eq!(net.commit_index(1), 3);
}

#[test]
fn joint_change_auto_leaves_and_replaces_leader() {
    let mut net = TestNetwork::new(3);
    let new_nodes = [add_node(&mut net), add_node(&mut net), add_node(&mut net)];
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    reconfigure(&mut net, 0, &new_nodes, &[]).expect("the leader should accept the request");
    let members = net.node(0).members().clone();
    assert_eq!(
        (members.voters.clone(), members.learners.clone()),
        (ids(&[0, 1, 2]), ids(&new_nodes))
    );
    assert!(!members.is_joint(), "new voters should first catch up as learners");
    net.deliver_all();
    let enters_joint = |(node, event): &(u32, _)| matches!(event, RaftEvent::MembershipChanged { members, .. } if *node == 0 && members.is_joint());
    assert!(net.events.iter().any(enters_joint));
    assert_eq!(net.role(0), Role::Follower, "the removed leader should step down");
    net.elect(new_nodes[0]);
    net.propose(new_nodes[0], 2).expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(new_nodes[0]);
    for node in new_nodes {
        assert!(!net.node(node).members().is_joint());
        assert_eq!(net.node(node).members().voters, ids(&new_nodes));
    }
    assert_eq!(net.nodes[new_nodes[2] as usize].applied, [1, 2]);
}

#[test]
fn joint_change_waits_for_explicit_leave() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    let changes = [
        MembershipChange::MakeVoter(NodeId(3)),
        MembershipChange::Remove(NodeId(1)),
        MembershipChange::Remove(NodeId(2)),
    ];
    let auto_leave = false;
    net.step(0, |node, ctx| node.propose_membership_change(&changes, auto_leave, ctx))
        .expect("the leader should accept the request");
    // Node 3 is not running yet, so the incoming voters have no majority.
    net.deliver_all();
    let new_node = add_node(&mut net);
    let leave = |net: &mut TestNetwork| net.step(0, Node::leave_joint);
    assert_eq!(
        leave(&mut net),
        Err(RaftError::NotReadyToReconfigure),
        "the joint membership is not yet committed"
    );
    net.heartbeat(0);
    net.heartbeat(0);
    assert!(net.node(0).members().is_joint() && net.commit_index(0) == net.last_entry(0).index.0);
    assert!(leave(&mut net).is_ok());
    net.deliver_all();
    assert_eq!(net.node(new_node).members().voters, ids(&[0, 3]));
    assert_eq!(leave(&mut net), Err(RaftError::InvalidMembership(MembershipError::NotJoint)));
}

#[test]
fn joint_commits_elections_and_reads_need_both_majorities() {
    let mut net = TestNetwork::new(3);
    let new_nodes = [add_node(&mut net), add_node(&mut net), add_node(&mut net)];
    net.elect(0);
    let changes: Vec<MembershipChange> = new_nodes
        .iter()
        .map(|node| MembershipChange::MakeVoter(NodeId(*node)))
        .chain([1, 2].map(|node| MembershipChange::Remove(NodeId(node))))
        .collect();
    let auto_leave = false;
    net.step(0, |node, ctx| node.propose_membership_change(&changes, auto_leave, ctx))
        .expect("the leader should accept the request");
    for _ in 0..3 {
        net.heartbeat(0);
    }
    assert_eq!(net.commit_index(0), 2);
    // The outgoing voters are 0, 1 and 2; the incoming ones are 0, 3, 4 and 5.
    for (unreachable, has_quorum) in
        [(&[1, 2][..], false), (&[3, 4, 5][..], false), (&[2, 5][..], true)]
    {
        let others: Vec<u32> = (0..6).filter(|node| !unreachable.contains(node)).collect();
        net.partition(&others, unreachable);
        let commit = net.commit_index(0);
        let reads = net.nodes[0].reads.len();
        net.propose(0, 1).expect("the leader should accept the request");
        net.deliver_all();
        let (read_id, use_lease) = (7, false);
        net.read(0, read_id, use_lease);
        net.deliver_all();
        assert_eq!(net.commit_index(0) > commit, has_quorum, "{unreachable:?}");
        assert_eq!(net.nodes[0].reads.len() > reads, has_quorum, "{unreachable:?}");
        net.fire_timer(0, Timer::CheckQuorum);
        net.fire_timer(0, Timer::CheckQuorum);
        assert!(net.role(0) == Role::Follower, "no peer responded between the two quorum checks");
        net.expire_election_timer(0);
        net.deliver_all();
        assert_eq!(net.role(0) == Role::Leader, has_quorum, "{unreachable:?}");
        net.heal();
        if !has_quorum {
            net.elect(0);
        }
        for _ in 0..3 {
            net.heartbeat(0);
        }
    }
}

#[test]
fn demoted_voter_becomes_learner_after_leaving_joint() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    let changes =
        [MembershipChange::MakeLearner(NodeId(2)), MembershipChange::MakeVoter(NodeId(3))];
    let auto_leave = false;
    net.step(0, |node, ctx| node.propose_membership_change(&changes, auto_leave, ctx))
        .expect("the leader should accept the request");
    let members = net.node(0).members().clone();
    assert_eq!(members.learners_next, ids(&[2]));
    assert!(members.is_voter(NodeId(2)));
    add_node(&mut net);
    net.deliver_all();
    net.heartbeat(0);
    net.step(0, Node::leave_joint).expect("the joint membership should be committed");
    net.deliver_all();
    let members = net.node(0).members().clone();
    assert_eq!((members.learners.clone(), members.is_voter(NodeId(2))), (ids(&[2]), false));
}

#[test]
fn learner_replicates_without_counting_until_promoted() {
    let mut net = TestNetwork::with_config(3, |config| config.retained_entries = 0);
    net.elect(0);
    for number in 0..5 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.compact(0);
    let new_node = add_node(&mut net);
    reconfigure(&mut net, 0, &[0, 1, 2], &[new_node])
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(
        net.nodes[3].applied,
        [0, 1, 2, 3, 4],
        "the learner should catch up from a snapshot"
    );
    net.partition(&[1, 2], &[0, new_node]);
    net.propose(0, 9).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.last_entry(new_node), net.last_entry(0));
    assert!(
        net.commit_index(0) < net.last_entry(0).index.0,
        "one voter and a learner are not a quorum"
    );
    net.heal();
    net.heartbeat(0);
    reconfigure(&mut net, 0, &[0, 1, 2, new_node], &[])
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert!(net.node(new_node).is_promotable(), "the new voter should be able to campaign");
    net.elect(new_node);
}

#[test]
fn learner_grants_vote_requests() {
    // The learner has not yet received its promotion, but the election needs its vote.
    let mut net = TestNetwork::new(2);
    net.elect(0);
    reconfigure(&mut net, 0, &[0, 1], &[2]).expect("the leader should accept the request");
    let learner = add_node(&mut net);
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.node(learner).members().learners, ids(&[2]));
    net.partition(&[0], &[learner]);
    let promote = [MembershipChange::MakeVoter(NodeId(2))];
    let auto_leave = true;
    net.step(0, |node, ctx| node.propose_membership_change(&promote, auto_leave, ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.commit_index(1), 3, "two of the three voters should commit the promotion");
    net.crash(0);
    net.heal();
    net.elect(1);
    assert!(
        net.events.iter().any(|event| matches!(event, (2, RaftEvent::Voted { to: NodeId(1), .. })))
    );
}

#[test]
fn non_member_replies_are_ignored() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.isolate(0);
    net.propose(0, 1).expect("the leader should accept the request");
    for non_member in [7, 8, 9] {
        net.inject(non_member, 0, 1, Body::Appended { upto: Index(2) });
        net.inject(non_member, 0, 1, Body::HeartbeatReply { round: 9 });
        net.inject(
            non_member,
            0,
            1,
            Body::Rejected { prev: Index(2), hint: crate::EntryId::default(), prev_acked: false },
        );
    }
    assert_eq!(net.commit_index(0), 1);
    net.expire_election_timer(1);
    net.drop_all();
    for non_member in [7, 8] {
        net.inject(non_member, 1, 2, Body::Vote { pre_vote: true, granted: true });
    }
    assert_eq!(net.role(1), Role::PreCandidate);
}

/// Unavailable new voters do not block the group, and the change survives a leader change.
#[test]
fn new_voters_are_promoted_after_catch_up() {
    let mut net = TestNetwork::new(3);
    let new_nodes = [add_node(&mut net), add_node(&mut net)];
    for node in new_nodes {
        net.crash(node);
    }
    net.elect(0);
    reconfigure(&mut net, 0, &[0, new_nodes[0], new_nodes[1]], &[])
        .expect("the leader should accept the request");
    assert_eq!(
        reconfigure(&mut net, 0, &[0, 1, 2], &[]),
        Err(RaftError::NotReadyToReconfigure),
        "another change is pending"
    );
    for number in 0..5 {
        net.advance_time(Duration::millis(30));
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
        net.heartbeat(0);
    }
    assert_eq!((net.commit_index(0), net.nodes[1].applied.len()), (net.last_entry(0).index.0, 5));
    let (members, change_index) = (net.node(0).members().clone(), net.node(0).membership_index());
    assert_eq!(
        (members.voters.clone(), members.learners.clone()),
        (ids(&[0, 1, 2]), ids(&new_nodes))
    );
    // Repeating the request is a no-op.
    assert_eq!(reconfigure(&mut net, 0, &[0, new_nodes[0], new_nodes[1]], &[]), Ok(change_index));
    // Both start, one with a blank disk, and the leader changes.
    net.start(new_nodes[0]);
    net.nodes[new_nodes[1] as usize].durable = Durable::blank();
    net.start(new_nodes[1]);
    net.crash(0);
    net.elect(1);
    for _ in 0..8 {
        net.advance_time(Duration::millis(30));
        net.heartbeat(1);
    }
    assert_eq!(net.role(1), Role::Follower, "the removed leader should step down");
    let members = net.node(new_nodes[0]).members().clone();
    assert_eq!(
        (members.voters.clone(), members.is_joint()),
        (ids(&[0, new_nodes[0], new_nodes[1]]), false)
    );
    // `target` holds the requested membership only while new voters catch up.
    assert_eq!((members.target.clone(), members.learners.len()), (None, 0));
    // The membership records the new replica id that the node took because its disk was blank.
    assert_eq!(members.replica_of(NodeId(new_nodes[1])), net.node(new_nodes[1]).replica_id());
    assert_eq!(net.nodes[4].applied.len(), 5);
}

#[test]
fn trailing_follower_is_caught_up_only_if_lag_is_within_timeout() {
    // A follower that always trails counts as caught up if its lag is within the timeout.
    let lag = Duration::millis(100);
    for (timeout, caught_up) in [(Duration::millis(150), true), (Duration::millis(90), false)] {
        let mut progress =
            crate::progress::Progress::<super::TestPayload>::new(crate::ReplicaId::FIRST, Index(1));
        let mut now = shardlab_base::Time(0);
        let mut last = 0;
        for _ in 0..50 {
            // The leader appends 1,000 entries every 10 ms; the follower trails by 10,000.
            now += Duration::millis(10);
            last += 1_000;
            progress.record_contact(now);
            let trailing_batches = (lag.0 / Duration::millis(10).0).min(last / 1_000);
            progress.on_ack(Index(last - 1_000 * trailing_batches));
            progress.update_catch_up(Index(last), now, timeout);
        }
        // The follower is too many entries behind this commit index to qualify by distance alone.
        let commit = Index(last - 5_000);
        assert_eq!(progress.is_caught_up(commit, now, timeout), caught_up, "{timeout:?}");
        assert!(
            !progress.is_caught_up(commit, now + Duration::seconds(1), timeout),
            "an unresponsive follower is not caught up"
        );
    }
}
