//! Leadership transfer.
//!
//! `TimeoutNow` tells the target to start an election at once. `net.inject(from, to, term, body)`
//! delivers a hand-made message. `net.propose(node, value)` proposes an integer, and `applied`
//! lists the integers that a node has applied. `reconfigure` takes the new voters, then the
//! learners. `net.heartbeat(node)` sends a round of heartbeats and delivers all resulting messages.

use super::net::{TestNetwork, ids};
use crate::{Body, Index, RaftError, RaftEvent, Role, Timer};
use shardlab_base::NodeId;

fn transfer(net: &mut TestNetwork, from: u32, to: u32) -> Result<(), RaftError> {
    net.step(from, |node, ctx| node.transfer_leadership(NodeId(to), ctx))
}

/// A cluster of `count` nodes in which node 0 leads term 1 and has committed the value 1.
fn with_leader(count: u32) -> TestNetwork {
    let mut net = TestNetwork::new(count);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    net
}

#[test]
fn transfer_overrides_leader_stickiness() {
    let mut net = with_leader(3);
    // Followers that have just heard from a leader normally refuse to vote (leader stickiness).
    net.heartbeat(0);
    transfer(&mut net, 0, 1).expect("the leader should accept the request");
    assert_eq!(net.in_flight_between(0, 1).len(), 1);
    net.deliver_all();
    assert_eq!((net.leaders(), net.term(0)), ([1].to_vec(), 2));
    // Transfer back to node 0.
    transfer(&mut net, 1, 0).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!((net.leaders(), net.term(0)), ([0].to_vec(), 3));
}

#[test]
fn lagging_target_catches_up_before_transfer() {
    let mut net = with_leader(3);
    net.isolate(2);
    net.propose(0, 2).expect("the leader should accept the request");
    net.deliver_all();
    net.heal();
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    assert!(
        net.in_flight_between(0, 2).iter().all(|message| message.body != Body::TimeoutNow),
        "`TimeoutNow` should wait until the target has caught up"
    );
    net.heartbeat(0);
    net.heartbeat(0);
    assert_eq!(net.leaders(), [2]);
    assert_eq!(net.nodes[2].applied, [1, 2]);
}

#[test]
fn transfer_completes_after_target_installs_snapshot() {
    // Compaction keeps no log entries, so a lagging follower needs the snapshot.
    let mut net = TestNetwork::with_config(3, |config| config.retained_entries = 0);
    net.elect(0);
    net.isolate(2);
    for number in 0..5 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.compact(0);
    net.heal();
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    net.heartbeat(0);
    net.heartbeat(0);
    assert_eq!(net.leaders(), [2]);
}

#[test]
fn transfer_to_self_or_non_voter_does_nothing() {
    let mut net = with_leader(3);
    assert_eq!(transfer(&mut net, 0, 0), Ok(()));
    assert_eq!(net.node(0).transferee(), None);
    assert_eq!(transfer(&mut net, 0, 9), Err(RaftError::IneligibleTransferTarget));
    assert_eq!(transfer(&mut net, 1, 2), Err(RaftError::NotLeader(Some(NodeId(0)))));
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), &ids(&[2]), ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(
        transfer(&mut net, 0, 2),
        Err(RaftError::IneligibleTransferTarget),
        "a learner cannot be the target"
    );
    assert_eq!((net.node(0).transferee(), net.leaders()), (None, [0].to_vec()));
    assert!(net.propose(0, 2).is_ok(), "proposals should not be blocked");
}

#[test]
fn transfer_blocks_proposals_until_timeout() {
    let mut net = with_leader(3);
    net.isolate(2);
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    assert_eq!(net.propose(0, 5), Err(RaftError::Transferring));
    let result = net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), &[], ctx));
    assert_eq!(result, Err(RaftError::Transferring));
    net.fire_timer(0, Timer::Transfer);
    assert_eq!(net.node(0).transferee(), None);
    assert!(net.events.iter().any(|event| matches!(event, (0, RaftEvent::TransferAborted))));
    assert!(net.propose(0, 5).is_ok());
    net.deliver_all();
    // The log holds the leader's no-op and the values 1 and 5.
    assert_eq!((net.leaders(), net.commit_index(0)), ([0].to_vec(), 3));
}

#[test]
fn transfer_is_idempotent_and_can_be_retargeted() {
    let mut net = with_leader(3);
    net.isolate(2);
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    let event_count = net.events.len();
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    assert_eq!(net.events.len(), event_count);
    transfer(&mut net, 0, 1).expect("the leader should accept the request");
    assert_eq!(net.node(0).transferee(), Some(NodeId(1)));
    net.deliver_all();
    assert_eq!(net.leaders(), [1]);
}

#[test]
fn higher_term_aborts_transfer() {
    let mut net = with_leader(3);
    net.isolate(2);
    transfer(&mut net, 0, 2).expect("the leader should accept the request");
    let last = net.last_entry(1);
    // `forced` marks an election started by a transfer, which bypasses leader stickiness.
    net.inject(1, 0, 5, Body::RequestVote { pre_vote: false, last, forced: true });
    assert_eq!((net.role(0), net.node(0).transferee()), (Role::Follower, None));
}

#[test]
fn removing_target_aborts_transfer() {
    for learners in [&[][..], &[2][..]] {
        // A target that was already removed, or demoted to a learner, is rejected.
        let mut net = with_leader(3);
        net.isolate(2);
        let changed = net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), &ids(learners), ctx));
        changed.expect("the leader should accept the request");
        assert_eq!(transfer(&mut net, 0, 2), Err(RaftError::IneligibleTransferTarget));

        // Removing the target during a transfer aborts the transfer.
        let mut net = with_leader(3);
        net.isolate(2);
        transfer(&mut net, 0, 2).expect("the leader should accept the request");
        net.deliver_all();
        // Remove the target by appending directly; `reconfigure` is rejected during a transfer.
        let members = net.node(0).members().as_ref().clone();
        let next = crate::Membership { voters: ids(&[0, 1]), ..members };
        net.step(0, |node, ctx| {
            node.append_as_leader(alloc::vec![crate::EntryData::Members(next.into())], ctx);
        });
        net.deliver_all();
        assert_eq!((net.node(0).transferee(), net.role(0)), (None, Role::Leader));
        assert!(net.propose(0, 3).is_ok());
    }
}

#[test]
fn stale_or_misdirected_timeout_now_is_ignored() {
    let mut net = with_leader(3);
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), &ids(&[2]), ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    net.inject(0, 2, 1, Body::TimeoutNow);
    assert_eq!(net.role(2), Role::Follower, "a learner should ignore `TimeoutNow`");
    let term = net.term(0);
    // The first check clears the record of responsive followers; the second deposes the leader.
    net.fire_timer(0, Timer::CheckQuorum);
    net.fire_timer(0, Timer::CheckQuorum);
    net.elect(1);
    net.inject(0, 1, term, Body::TimeoutNow);
    assert_eq!(
        (net.role(1), net.term(1)),
        (Role::Leader, term + 1),
        "a stale `TimeoutNow` should be ignored"
    );
    // A node that already leads ignores it too, even in the current term.
    net.inject(0, 1, term + 1, Body::TimeoutNow);
    assert_eq!(net.role(1), Role::Leader);
}

#[test]
fn new_leader_commits_pending_entries() {
    let mut net = with_leader(3);
    net.propose(0, 2).expect("the leader should accept the request");
    transfer(&mut net, 0, 1).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.leaders(), [1]);
    net.heartbeat(1);
    for node in &net.nodes[..3] {
        assert_eq!(node.applied, [1, 2]);
    }
    // Two proposals, plus one no-op from each leader.
    assert_eq!(net.commit_index(2), Index(4).0);
}
