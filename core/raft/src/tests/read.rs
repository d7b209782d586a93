//! ReadIndex and lease reads.
//!
//! `net.read(node, read_id, ..)` starts a read. `net.nodes[node].reads` lists the completed ones as
//! `(read id, read index)`. Index 1 is the leader's no-op, so the first proposal has index 2.
//! `net.node(node)` is the Raft node itself, whose own `reads` field tracks the pending ones.
//!
//! `net.propose(node, command)` proposes an arbitrary number, and `net.step(node, action)` calls a
//! method of the node. `net.deliver(from, to)` delivers queued traffic, `net.heartbeat(node)` runs
//! a whole heartbeat round, and `net.inject(from, to, term, body)` forges a message.

use super::net::{TestNetwork, entry_id, ids};
use crate::config::RaftConfigError;
use crate::{Body, Config, Index, Node, RaftError, Role, Timer};
use shardlab_base::{Duration, NodeId, Time};

const NOT_LEADER: Result<Index, RaftError> = Err(RaftError::NotLeader(None));
const ALLOW_LEASE: bool = true;
const NO_LEASE: bool = false;

fn with_leader() -> TestNetwork {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    net
}

fn with_lease() -> TestNetwork {
    let mut net = TestNetwork::with_config(3, |config| config.lease = Some(Duration::millis(100)));
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    net
}

#[test]
fn read_waits_for_later_heartbeat_round() {
    let mut net = with_leader();
    net.read(0, 7, NO_LEASE);
    assert_eq!(net.nodes[0].reads, [], "no follower has acknowledged the round yet");
    net.deliver_all();
    assert_eq!(net.nodes[0].reads, [(7, Ok(Index(2)))]);
    // A read that arrives during a heartbeat round waits for the next round.
    net.fire_timer(0, Timer::Heartbeat);
    net.read(0, 8, NO_LEASE);
    net.deliver(0, 1);
    net.deliver(1, 0);
    assert_eq!(net.nodes[0].reads.len(), 1, "the acknowledged round started before the read");
    net.deliver_all();
    assert_eq!(net.nodes[0].reads.len(), 2);
}

#[test]
fn read_requires_quorum() {
    let mut net = with_leader();
    net.isolate(0);
    net.read(0, 7, NO_LEASE);
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.nodes[0].reads, []);
    net.elect(1);
    net.propose(1, 2).expect("the leader should accept the request");
    net.deliver_all();
    net.heal();
    net.heartbeat(0);
    assert_eq!(
        net.nodes[0].reads,
        [(7, NOT_LEADER)],
        "the read should fail when the leader steps down"
    );
}

#[test]
fn followers_and_learners_request_read_index() {
    let mut net = with_leader();
    // Nodes 0 and 1 stay voters, and node 2 becomes a learner. This entry has index 3.
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), &ids(&[2]), ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    for node in [1, 2] {
        net.read(node, 9, ALLOW_LEASE);
        net.deliver_all();
        assert_eq!(net.nodes[node as usize].reads, [(9, Ok(Index(3)))]);
    }
    // Without a known leader, the read fails.
    net.isolate(1);
    net.expire_election_timer(1);
    net.read(1, 10, NO_LEASE);
    assert_eq!(net.nodes[1].reads.last(), Some(&(10, NOT_LEADER)));
}

#[test]
fn forwarded_read_fails_when_same_leader_is_reelected() {
    let mut net = with_leader();
    net.read(1, 9, NO_LEASE);
    // Node 1 misses the election, and learns of the new term from a heartbeat.
    let heartbeat = Body::Heartbeat { commit: entry_id(2, 1), round: 1, timestamp: Time::ZERO };
    net.inject(0, 1, 2, heartbeat);
    assert_eq!(net.nodes[1].reads, [(9, NOT_LEADER)]);
}

#[test]
fn reads_wait_for_commit_in_term() {
    let mut net = with_leader();
    net.crash(0);
    net.expire_election_timer(1);
    // Deliver the pre-vote and the vote, then drop the new leader's appends.
    for _ in 0..2 {
        net.deliver(1, 2);
        net.deliver(2, 1);
    }
    assert_eq!(net.role(1), Role::Leader);
    net.drop_all();
    net.read(1, 5, NO_LEASE);
    net.inject(2, 1, 2, Body::HeartbeatReply { round: 1 });
    assert_eq!(net.nodes[1].reads, [], "the leader has not yet committed in its term");
    net.heartbeat(1);
    net.heartbeat(1);
    assert_eq!(
        net.nodes[1].reads,
        [(5, Ok(Index(3)))],
        "the queued read should complete after the first commit"
    );
}

#[test]
fn stale_replies_confirm_no_later_read() {
    let mut net = with_leader();
    net.fire_timer(0, Timer::Heartbeat);
    net.deliver(0, 1);
    let stale_reply = net.take_message(1, 0).expect("the follower should reply");
    net.deliver_all();
    net.isolate(0);
    // A new leader commits an entry.
    net.elect(1);
    net.propose(1, 2).expect("the leader should accept the request");
    net.deliver_all();
    // The read ID repeats on purpose: neither duplicate reads nor duplicate replies may help.
    net.read(0, 5, NO_LEASE);
    net.read(0, 5, NO_LEASE);
    for _ in 0..3 {
        net.deliver_message(1, 0, stale_reply.clone());
    }
    assert_eq!(net.nodes[0].reads, [], "the reply predates the reads");
}

#[test]
fn reads_with_the_same_id_stay_distinct_even_across_restart() {
    let mut net = with_leader();
    net.read(1, 5, NO_LEASE);
    let first = net.in_flight_between(1, 0)[0].body.clone();
    net.read(1, 5, NO_LEASE);
    let second = net.in_flight_between(1, 0)[1].body.clone();
    assert_ne!(first, second, "forwarded reads should get distinct message ids");
    net.deliver_all();
    assert_eq!(net.nodes[1].reads, [(5, Ok(Index(2))), (5, Ok(Index(2)))]);
    // A reply from before the restart is ignored.
    net.read(1, 6, NO_LEASE);
    net.deliver(1, 0);
    net.deliver(0, 2);
    net.deliver(2, 0);
    let reply = net.take_message(0, 1);
    net.restart(1);
    net.nodes[1].reads.clear();
    net.heartbeat(0);
    net.read(1, 6, NO_LEASE);
    for message in reply.into_iter().chain(net.take_message(0, 1)) {
        net.deliver_message(0, 1, message);
    }
    assert_eq!(net.nodes[1].reads, []);
}

#[test]
fn pending_reads_fail_on_leader_change() {
    let mut net = with_leader();
    net.isolate(0);
    for read_id in 0..50 {
        net.read(0, read_id, NO_LEASE);
    }
    // The first check still counts replies from before the isolation.
    net.fire_timer(0, Timer::CheckQuorum);
    net.fire_timer(0, Timer::CheckQuorum);
    assert_eq!(net.role(0), Role::Follower);
    assert_eq!(net.nodes[0].reads.len(), 50);
    assert!(net.nodes[0].reads.iter().all(|(_, reply)| *reply == NOT_LEADER));
    assert_eq!(net.node(0).reads.pending_count(), 0);
    // Reads forwarded to a deposed leader fail too.
    let mut net = with_leader();
    net.read(1, 3, NO_LEASE);
    net.drop_all();
    net.elect(2);
    assert_eq!(net.nodes[1].reads, [(3, NOT_LEADER)]);
    assert_eq!(net.node(1).reads.pending_count(), 0);
    // A former leader replies without an index.
    net.inject(1, 0, net.term(0), Body::ReadIndex { id: 4 });
    let sent = net.take_message(0, 1).map(|message| message.body);
    assert_eq!(sent, Some(Body::ReadIndexReply { id: 4, index: None }));
}

#[test]
fn forwarded_reads_are_bounded() {
    const MAX_FORWARDED_READS: usize = 1_024;
    let mut net = with_leader();
    for read_id in 0..3_000 {
        net.read(1, read_id, NO_LEASE);
    }
    assert!(net.node(1).reads.pending_count() <= MAX_FORWARDED_READS);
    assert_eq!(
        net.nodes[1].reads.len(),
        3_000 - MAX_FORWARDED_READS,
        "the oldest reads should fail"
    );
}

#[test]
fn lease_requires_check_quorum_and_margin() {
    let validate =
        |check_quorum, lease| Config { check_quorum, lease, ..Config::default() }.validate();
    assert_eq!(
        validate(false, Some(Duration::millis(100))),
        Err(RaftConfigError::LeaseWithoutCheckQuorum)
    );
    // A lease must be shorter than the minimum election timeout, 150 ms by default.
    assert_eq!(validate(true, Some(Duration::millis(150))), Err(RaftConfigError::LeaseTooLong));
    assert_eq!(validate(true, Some(Duration::millis(149))), Ok(()));
    assert_eq!(validate(false, None), Ok(()));
}

#[test]
fn lease_serves_reads_until_expiry() {
    let mut net = with_lease();
    net.read(0, 1, ALLOW_LEASE);
    assert_eq!(net.nodes[0].reads, [(1, Ok(Index(2)))], "a lease read should need no messages");
    net.advance_time(Duration::millis(99));
    net.read(0, 2, ALLOW_LEASE);
    assert_eq!(net.nodes[0].reads.len(), 2);
    net.advance_time(Duration::millis(1));
    net.isolate(0);
    net.read(0, 3, ALLOW_LEASE);
    net.deliver_all();
    assert_eq!(net.nodes[0].reads.len(), 2, "an expired lease requires a heartbeat round");
}

#[test]
fn lease_starts_at_heartbeat_send_time() {
    let mut net = with_lease();
    net.advance_time(Duration::millis(100));
    net.fire_timer(0, Timer::Heartbeat);
    let sent_at = net.now;
    net.advance_time(Duration::millis(60));
    net.deliver_all();
    assert_eq!(net.node(0).lease_until(), Some(sent_at + Duration::millis(100)));
}

#[test]
fn timeout_now_revokes_lease() {
    let mut net = with_lease();
    net.step(0, |node, ctx| node.transfer_leadership(NodeId(1), ctx))
        .expect("the leader should accept the request");
    let timeout_now = net.take_message(0, 1).expect("the leader should send `TimeoutNow`");
    assert_eq!(timeout_now.body, Body::TimeoutNow);
    // The transfer times out, but the withheld `TimeoutNow` could still arrive.
    net.fire_timer(0, Timer::Transfer);
    assert_eq!(
        net.node(0).lease_until(),
        None,
        "the lease should stay revoked after the transfer aborts"
    );
    net.heartbeat(0);
    assert_eq!(net.node(0).lease_until(), None);
    // A delayed `TimeoutNow` elects node 1 within the lease period.
    net.partition(&[0], &[1, 2]);
    net.deliver_message(0, 1, timeout_now);
    net.deliver_all();
    assert_eq!(net.role(1), Role::Leader);
    net.propose(1, 9).expect("the leader should accept the request");
    net.deliver_all();
    net.read(0, 4, ALLOW_LEASE);
    assert_eq!(net.nodes[0].reads, []);
}

#[test]
fn restarted_node_honors_lease() {
    let mut net = with_lease();
    net.isolate(0);
    net.restart(1);
    net.restart(2);
    // The restarted followers have forgotten when they last heard from the leader, so they must
    // assume that its lease is still valid.
    net.advance_time(Duration::millis(50));
    net.step(1, Node::campaign);
    net.deliver_all();
    assert_eq!(net.role(1), Role::Follower, "a node must not vote for itself during the lease");
    net.read(0, 1, ALLOW_LEASE);
    assert_eq!(
        net.nodes[0].reads,
        [(1, Ok(Index(2)))],
        "the lease read is safe: there is no other leader"
    );
    net.drop_all();
    net.advance_time(Duration::millis(101));
    net.elect(1);
    net.read(0, 2, ALLOW_LEASE);
    assert_eq!(net.nodes[0].reads.len(), 1, "the lease should have expired");
}

#[test]
fn smaller_quorum_completes_reads() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.partition(&[0], &[2]);
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1]), /* learners */ &[], ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    net.partition(&[0], &[1]);
    net.read(0, 5, NO_LEASE);
    net.deliver_all();
    assert_eq!(net.nodes[0].reads, []);
    // Node 1's removal makes the leader its own majority.
    net.heal();
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0]), /* learners */ &[], ctx))
        .expect("the leader should accept the request");
    net.drop_all();
    net.deliver_all();
    assert_eq!(net.nodes[0].reads, [(5, Ok(Index(2)))]);
}
