//! Replication flow control.
//!
//! `Progress` is the leader's record of one follower. The tests call it with literal arguments:
//! `new(incarnation, next_index)`, `on_append_sent(last_index, bytes)`,
//! `on_reject(prev_index, hint)`, `is_paused(max_appends, max_bytes)` and
//! `on_heartbeat_reply(max_appends, max_bytes, leader_last_index)`. A `hint` is the last index at
//! which the logs may match. `on_ack` and `on_reject` return false for a stale reply.
//!
//! As in etcd, the leader sends one append at a time in the `Probe` state, until it finds where the
//! logs match. In `Replicate`, it pipelines a *window* of unacknowledged appends.
//!
//! `TestNetwork` is built from a node count and numbers nodes from zero. `propose` takes a node and
//! a value, `take_message` a sender and a receiver, and `entry_id` an index and a term. `heartbeat`
//! also delivers all resulting messages. Index 1 holds the leader's initial no-op entry.

use super::TestPayload;
use super::net::{TestNetwork, entry_id};
use crate::progress::{Progress, ProgressState, SendWindow};
use crate::{Body, Index, Snapshot};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;

type TestProgress = Progress<TestPayload>;

/// A follower in the `Replicate` state that has acknowledged index 1.
fn replicating() -> TestProgress {
    let mut progress = TestProgress::new(crate::ReplicaId::FIRST, Index(1));
    progress.on_append_sent(Index(1), 10);
    assert!(progress.on_ack(Index(1)));
    assert_eq!(progress.state, ProgressState::Replicate);
    progress
}

#[test]
fn probe_sends_one_append_at_a_time() {
    let mut progress = TestProgress::new(crate::ReplicaId::FIRST, Index(5));
    assert!(!progress.is_paused(9, 999));
    progress.on_append_sent(Index(7), 10);
    assert!(progress.is_paused(9, 999));
    assert_eq!(progress.next, Index(5), "probing should not advance the next index");
    assert!(progress.on_reject(Index(4), Index(2)));
    assert_eq!((progress.next, progress.is_paused(9, 999)), (Index(3), false));
    progress.on_append_sent(Index(7), 10);
    assert!(!progress.on_reject(Index(4), Index(1)), "a stale rejection should be ignored");
    assert!(progress.on_ack(Index(7)));
    assert_eq!((progress.next, &progress.state), (Index(8), &ProgressState::Replicate));
}

#[test]
fn window_limits_appends_and_bytes() {
    let mut progress = replicating();
    for index in 2..5 {
        assert!(!progress.is_paused(3, 1_000));
        progress.on_append_sent(Index(index), 100);
    }
    assert!(progress.is_paused(3, 1_000), "the append limit is reached");
    assert!(progress.is_paused(9, 300), "the byte limit is reached");
    assert!(!progress.is_paused(9, 301));
    assert!(progress.on_ack(Index(3)));
    assert_eq!(progress.inflight_count(), 1, "acks are cumulative");
    assert!(!progress.is_paused(3, 1_000));
    assert!(!progress.on_ack(Index(2)), "a stale ack should not advance the match index");
    assert_eq!((progress.matched, progress.inflight_count()), (Index(3), 1));
}

#[test]
fn heartbeat_reply_frees_one_slot() {
    // Otherwise, losing every append in a full window would stall replication forever.
    let mut progress = replicating();
    for index in 2..5 {
        progress.on_append_sent(Index(index), 10);
    }
    progress.on_heartbeat_reply(3, 1_000, Index(4));
    assert_eq!((progress.inflight_count(), progress.is_paused(3, 1_000)), (2, false));
    progress.on_heartbeat_reply(3, 1_000, Index(4));
    assert_eq!(progress.inflight_count(), 2, "no slot should be freed unless the window is full");
    let mut probe = TestProgress::new(crate::ReplicaId::FIRST, Index(5));
    probe.on_append_sent(Index(5), 10);
    probe.on_heartbeat_reply(3, 1_000, Index(9));
    assert!(!probe.is_paused(3, 1_000));
}

#[test]
fn acks_reopen_window() {
    let mut net = TestNetwork::with_config(3, |config| config.max_inflight_appends = 2);
    net.elect(0);
    net.partition(&[0], &[2]);
    for number in 0..6 {
        net.propose(0, number).expect("the leader should accept the request");
    }
    let appends = |net: &TestNetwork| {
        net.in_flight_between(0, 1)
            .iter()
            .filter(|message| matches!(message.body, Body::Append { .. }))
            .count()
    };
    assert_eq!(appends(&net), 2);
    net.deliver_all();
    assert_eq!(net.nodes[1].applied, (0..6).collect::<Vec<u32>>());
    net.heal();
    net.heartbeat(0);
    net.heartbeat(0);
    assert_eq!(net.nodes[2].applied, net.nodes[1].applied);
}

#[test]
fn heartbeat_detects_lost_append() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.drop_all();
    net.propose(0, 2).expect("the leader should accept the request");
    // Both followers lost the first append. Node 1 loses the second one as well.
    net.take_message(0, 1).expect("an append should be in flight");
    net.deliver_all();
    assert_eq!(net.commit_index(0), 3, "node 2 should reject the second append, then receive both");
    assert_eq!(net.last_entry(1), entry_id(1, 1), "node 1 should have neither entry");
    net.heartbeat(0);
    assert_eq!(net.last_entry(1), net.last_entry(0));
}

#[test]
fn caught_up_follower_leaves_probe() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.deliver_all();
    // The leader holds a `(node, progress)` pair for each follower; use the first.
    net.node_mut(0).leader_state.peers[0].progress.become_probe(Index(2));
    assert!(matches!(net.node(0).progress()[0].progress.state, ProgressState::Probe { .. }));
    net.heartbeat(0);
    assert_eq!(net.node(0).progress()[0].progress.state, ProgressState::Replicate);
}

#[test]
fn stale_rejection_is_ignored() {
    let mut progress = replicating();
    progress.on_append_sent(Index(2), 10);
    assert!(progress.on_ack(Index(2)));
    assert!(!progress.on_reject(Index(2), Index(0)));
    assert_eq!(progress.state, ProgressState::Replicate);
    progress.on_append_sent(Index(3), 10);
    progress.on_append_sent(Index(4), 10);
    assert!(
        progress.on_reject(Index(3), Index(2)),
        "a rejection above the match index reveals a lost append"
    );
    assert_eq!(progress.next, Index(3));
    assert_eq!(progress.state, ProgressState::Probe { paused: false });
}

#[test]
fn snapshot_pauses_appends() {
    let mut progress = replicating();
    let (membership, state) = (Rc::default(), Vec::new());
    let snapshot = Snapshot::new(entry_id(9, 1), membership, state);
    let snapshot: Rc<Snapshot<TestPayload>> = Rc::new(snapshot);
    progress.state = ProgressState::Snapshot { snapshot, window: SendWindow::new(Time(0)).into() };
    assert!(progress.is_paused(9, 999));
    progress.on_append_sent(Index(4), 10);
    assert_eq!(progress.inflight_count(), 0);
    assert!(!progress.on_reject(Index(3), Index(1)));
    // Acks of earlier appends may still arrive. An ack of the snapshot's index ends the
    // transfer.
    assert!(progress.on_ack(Index(8)));
    assert!(progress.is_paused(9, 999));
    assert!(progress.on_ack(Index(9)));
    assert_eq!((progress.next, &progress.state), (Index(10), &ProgressState::Replicate));
}

#[test]
fn retained_entries_avoid_snapshot() {
    // Compaction keeps `retained` entries before the snapshot index; node 2 falls 8 entries behind.
    for (retained, expected_snapshots) in [(16, 0), (2, 1)] {
        let mut net = TestNetwork::with_config(3, |config| config.retained_entries = retained);
        net.elect(0);
        net.isolate(2);
        for number in 0..8 {
            net.propose(0, number).expect("the leader should accept the request");
            net.deliver_all();
        }
        net.compact(0);
        net.heal();
        for _ in 0..3 {
            net.heartbeat(0);
        }
        assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
        let is_snapshot_sent =
            |(_node, event): &&(u32, _)| matches!(event, crate::RaftEvent::SnapshotSent { .. });
        assert_eq!(
            net.events.iter().filter(is_snapshot_sent).count(),
            expected_snapshots,
            "{retained} retained entries"
        );
    }
}

#[test]
fn a_busy_leader_announces_a_commit_with_its_next_heartbeat() {
    let mut net = TestNetwork::with_config(3, |config| config.piggybacks_commits = true);
    net.elect(0);
    let commit_one = |net: &mut TestNetwork| {
        net.propose(/* node */ 0, /* command */ 1).unwrap();
        net.deliver_all();
        net.commit_index(0) - net.commit_index(1)
    };
    for _ in 0..20 {
        assert_eq!(commit_one(&mut net), 0, "the leader does not know yet that it is busy");
    }
    net.heartbeat(0);
    assert_eq!(commit_one(&mut net), 1);
    net.heartbeat(0);
    assert_eq!(net.commit_index(1), net.commit_index(0));
    assert_eq!(commit_one(&mut net), 0, "the load has ended");
}
