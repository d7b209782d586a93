//! Snapshot transfer.
//!
//! The helpers take `entry_id(index, term)` and `net.inject(from, to, term, body)`. `from_logs`
//! takes the terms of each node's entries, and a closure that may adjust the configuration.
//! `net.deliver(from, to)` delivers one message. `net.heartbeat(leader)` fires the heartbeat timer
//! and delivers all resulting messages.
//!
//! Chunks are simulated: `InstallSnapshot` gives an `offset` and a size in `bytes`, and the last
//! chunk carries the whole `snapshot`. A snapshot's state is the list of applied commands.
//! `Snapshot::new` takes the last included entry, the membership and that state.
//! `Body::Appended` acknowledges that the follower's log matches the leader's through `upto`.

use super::TestPayload;
use super::net::{TestNetwork, entry_id, ids};
use crate::progress::ProgressState;
use crate::{Body, Index, Membership, RaftEvent, Role, Snapshot, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Duration;

/// Node 2 lacks entries that the others have compacted. Node 0 leads, and its snapshot ends at
/// index 11: one no-op and ten proposals.
fn with_lagging_follower() -> TestNetwork {
    let mut net = TestNetwork::with_config(3, |config| {
        config.retained_entries = 0;
        config.snapshot_chunk_bytes = 16;
    });
    net.elect(0);
    net.isolate(2);
    for number in 0..10 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.compact(0);
    net.compact(1);
    net.heal();
    net
}

/// Delivers messages until the first chunk is in flight from node 0 to node 2.
fn start_transfer(net: &mut TestNetwork) {
    net.fire_timer(0, Timer::Heartbeat);
    while net
        .in_flight_between(0, 2)
        .iter()
        .all(|message| !matches!(message.body, Body::InstallSnapshot { .. }))
    {
        let (from, to, message) =
            net.in_flight.pop_front().expect("the leader should send a snapshot chunk");
        net.deliver_message(from, to, message);
    }
}

/// Whether node 0 is sending a snapshot to node 2, the second of its followers.
fn is_sending_snapshot(net: &TestNetwork) -> bool {
    let progress = &net.node(0).progress()[1].progress;
    matches!(progress.state, ProgressState::Snapshot { .. })
}

fn count_events(net: &TestNetwork, predicate: impl Fn(&RaftEvent<TestPayload>) -> bool) -> usize {
    net.events.iter().filter(|(_, event)| predicate(event)).count()
}

#[test]
fn snapshot_is_sent_in_chunks_before_log() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    assert!(is_sending_snapshot(&net));
    net.propose(0, 77).expect("the leader should accept the request");
    assert!(
        net.in_flight_between(0, 2)
            .iter()
            .all(|message| !matches!(message.body, Body::Append { .. })),
        "appends should pause during a snapshot transfer"
    );
    net.delivered_count = 0;
    net.deliver_all();
    assert!(
        net.delivered_count > 6,
        "the 56-byte snapshot should take four 16-byte chunks, each with a reply"
    );
    assert!(!is_sending_snapshot(&net));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
    assert_eq!(net.nodes[2].applied.last(), Some(&77));
    assert_eq!(count_events(&net, |event| matches!(event, RaftEvent::SnapshotInstalled { .. })), 1);
    assert_eq!(net.nodes[2].durable.log.base(), entry_id(11, 1));
    net.restart(2);
    assert_eq!(net.commit_index(2), 11);
}

#[test]
fn active_transfer_delays_compaction() {
    let mut net = with_lagging_follower();
    assert!(!net.node(0).is_log_needed_for_catch_up(net.now));
    start_transfer(&mut net);
    // The follower will need the entries after the snapshot, so the leader postpones compaction. It
    // stops waiting once the follower has been silent for a few seconds.
    assert!(net.node(0).is_log_needed_for_catch_up(net.now + Duration::seconds(1)));
    assert!(!net.node(0).is_log_needed_for_catch_up(net.now + Duration::seconds(4)));
    net.deliver_all();
    assert!(!net.node(0).is_log_needed_for_catch_up(net.now));
}

#[test]
fn compaction_during_transfer_retains_a_bounded_log() {
    for (max_inflight_bytes, expected_transfers) in [(4 << 20, 1), (16, 2)] {
        let mut net = with_lagging_follower();
        Rc::make_mut(&mut net.node_mut(0).config).max_inflight_bytes = max_inflight_bytes;
        start_transfer(&mut net);
        net.isolate(2);
        for number in 20..40 {
            net.propose(0, number).expect("the leader should accept the request");
            net.deliver_all();
            net.compact(0);
        }
        net.heal();
        net.advance_time(Duration::millis(200));
        net.heartbeat(0);
        assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
        let transfers = count_events(&net, |event| matches!(event, RaftEvent::SnapshotSent { .. }));
        assert_eq!(transfers, expected_transfers);
        net.compact(0);
        assert!(net.node(0).log().is_empty());
    }
}

#[test]
fn gap_in_window_is_resent_without_a_timeout() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    for _ in 0..2 {
        net.deliver(0, 2);
        net.deliver(2, 0);
    }
    assert_eq!(net.in_flight_between(0, 2).len(), 2, "the window should have doubled");
    net.take_message(0, 2);
    net.deliver_all();
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn lost_chunk_is_resent() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    net.deliver(0, 2);
    net.deliver(2, 0);
    net.drop_all();
    net.heartbeat(0);
    assert!(is_sending_snapshot(&net), "the retransmission timeout has not elapsed");
    net.advance_time(Duration::millis(200));
    net.heartbeat(0);
    assert!(!is_sending_snapshot(&net));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn tolerates_duplicate_and_reordered_chunks() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    let mut duplicates = Vec::new();
    while let Some((from, to, message)) = net.in_flight.pop_front() {
        if matches!(message.body, Body::InstallSnapshot { .. } | Body::SnapshotAck { .. }) {
            duplicates.push((from, to, message.clone()));
            // Each duplicate may provoke more messages, so their number is capped.
            if duplicates.len() < 40 {
                net.deliver_message(from, to, message.clone());
            }
        }
        net.deliver_message(from, to, message);
    }
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
    for (from, to, message) in duplicates.into_iter().rev() {
        net.deliver_message(from, to, message);
        net.deliver_all();
    }
    assert_eq!(count_events(&net, |event| matches!(event, RaftEvent::SnapshotInstalled { .. })), 1);
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn crash_restarts_transfer() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    for _ in 0..2 {
        net.deliver(0, 2);
        net.deliver(2, 0);
    }
    assert!(net.node(2).incoming_snapshot().is_some_and(|incoming| incoming.received_bytes > 0));
    net.restart(2);
    assert!(net.node(2).incoming_snapshot().is_none());
    net.deliver_all();
    net.advance_time(Duration::millis(200));
    net.heartbeat(0);
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn new_leader_restarts_snapshot_transfer() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    net.deliver(0, 2);
    net.crash(0);
    net.drop_all();
    net.elect(1);
    for _ in 0..3 {
        net.heartbeat(1);
    }
    assert_eq!(net.nodes[2].applied, net.nodes[1].applied);
    assert_eq!(net.commit_index(2), net.commit_index(1));
}

#[test]
fn interrupted_snapshot_does_not_block_campaign() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    net.deliver(0, 2);
    assert!(net.node(2).incoming_snapshot().is_some());
    net.drop_all();
    // A partial snapshot leaves the log intact, so the node may campaign.
    assert!(net.node(2).is_promotable());
    net.elect(1);
    assert!(
        net.node(2).incoming_snapshot().is_none(),
        "the old leader's partial snapshot should be discarded"
    );
}

/// After a restart mid-transfer, a duplicate of the first chunk arrives before the next one.
#[test]
fn late_duplicate_chunk_does_not_stall_transfer() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    // Skip the empty opening chunk.
    net.deliver(0, 2);
    net.deliver(2, 0);
    let (from, to, first_chunk) =
        net.in_flight.back().cloned().expect("the first chunk should be in flight");
    for _ in 0..2 {
        net.deliver(0, 2);
        net.deliver(2, 0);
    }
    net.drop_all();
    net.restart(2);
    net.deliver_message(from, to, first_chunk);
    net.drop_all();
    for _ in 0..3 {
        net.advance_time(Duration::millis(200));
        net.heartbeat(0);
    }
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn ack_at_snapshot_index_ends_transfer() {
    for extra_entries in [0, 1] {
        let mut net = with_lagging_follower();
        start_transfer(&mut net);
        net.drop_all();
        assert!(is_sending_snapshot(&net));
        // The injected acks pretend that the follower caught up without the snapshot.
        net.propose(0, 5).expect("the leader should accept the request");
        net.inject(2, 0, 1, Body::Appended { upto: Index(10) });
        assert!(is_sending_snapshot(&net), "the ack is below the snapshot index");
        net.inject(2, 0, 1, Body::Appended { upto: Index(11 + extra_entries) });
        assert!(!is_sending_snapshot(&net));
    }
}

#[test]
fn obsolete_snapshot_is_ignored() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    for number in 0..4 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    let snapshot = Rc::new(Snapshot::new(entry_id(3, 1), Rc::default(), alloc::vec![9]));
    let body = |last_included, snapshot| Body::InstallSnapshot {
        last_included,
        offset: 0,
        bytes: 99,
        snapshot: Some(snapshot),
    };
    net.inject(0, 1, 1, body(entry_id(3, 1), snapshot));
    assert_eq!((net.commit_index(1), net.last_entry(1)), (5, entry_id(5, 1)));
    assert_eq!(net.nodes[1].applied, [0, 1, 2, 3]);
    let sent = net.take_message(1, 0).map(|message| message.body);
    assert_eq!(sent, Some(Body::Appended { upto: Index(5) }));
}

#[test]
fn matching_snapshot_only_advances_commit() {
    let mut net = TestNetwork::from_logs(&[&[1, 1, 1], &[1, 1, 1], &[]], |_| {});
    let snapshot =
        Rc::new(Snapshot::new(entry_id(2, 1), net.node(0).members().clone(), Vec::new()));
    let body = Body::InstallSnapshot {
        last_included: entry_id(2, 1),
        offset: 0,
        bytes: 99,
        snapshot: Some(snapshot),
    };
    net.inject(1, 0, 1, body);
    assert_eq!((net.commit_index(0), net.last_entry(0)), (2, entry_id(3, 1)));
}

#[test]
fn snapshot_replaces_divergent_log() {
    let mut net = TestNetwork::from_logs(&[&[1, 1, 1], &[1, 2, 2, 2, 2, 2], &[]], |_| {});
    let members = Rc::new(Membership {
        voters: ids(&[0, 2]),
        outgoing: ids(&[0, 1, 2]),
        learners: ids(&[4]),
        learners_next: ids(&[1]),
        auto_leave: true,
        readmitted: Vec::new(),
        target: None,
    });
    let snapshot = Rc::new(Snapshot::new(entry_id(4, 3), members.clone(), alloc::vec![7, 8]));
    let body = Body::InstallSnapshot {
        last_included: entry_id(4, 3),
        offset: 0,
        bytes: 99,
        snapshot: Some(snapshot),
    };
    net.inject(0, 1, 3, body);
    assert_eq!((net.last_entry(1), net.commit_index(1)), (entry_id(4, 3), 4));
    assert_eq!(*net.node(1).members(), members, "the full joint membership should be restored");
    assert_eq!(net.nodes[1].applied, [7, 8]);
    net.restart(1);
    assert_eq!((net.last_entry(1), net.commit_index(1)), (entry_id(4, 3), 4));
    assert_eq!(*net.node(1).members(), members);
}

#[test]
fn stale_term_snapshot_is_rejected() {
    let mut net = TestNetwork::from_logs(&[&[1, 3], &[1, 3], &[]], |_| {});
    let snapshot = Rc::new(Snapshot::new(entry_id(9, 2), Rc::default(), Vec::new()));
    let body = Body::InstallSnapshot {
        last_included: entry_id(9, 2),
        offset: 0,
        bytes: 99,
        snapshot: Some(snapshot),
    };
    net.inject(1, 0, 2, body);
    assert_eq!(net.last_entry(0), entry_id(2, 3));
    assert_eq!(
        net.take_message(0, 1).map(|message| message.term.0),
        Some(3),
        "the rejection should carry the current term"
    );
}

#[test]
fn unreachable_snapshot_recipient_does_not_block_commits() {
    let mut net = with_lagging_follower();
    start_transfer(&mut net);
    net.isolate(2);
    for number in 20..30 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    assert_eq!(net.commit_index(0), net.last_entry(0).index.0);
    net.fire_timer(0, Timer::CheckQuorum);
    net.heartbeat(0);
    assert_eq!(net.role(0), Role::Leader);
    net.drop_all();
    for _ in 0..5 {
        net.advance_time(Duration::millis(200));
        net.fire_timer(0, Timer::Heartbeat);
        assert!(net.in_flight.len() <= 2, "chunks should not accumulate");
        net.deliver_all();
    }
}

#[test]
fn periodic_compaction_bounds_log_size() {
    let mut net = TestNetwork::with_config(3, |config| config.retained_entries = 4);
    net.elect(0);
    for number in 0..200 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
        if number % 10 == 9 {
            for node in 0..3 {
                net.compact(node);
            }
        }
        for node in 0..3 {
            assert!(net.node(node).log().bytes() < 2_000);
            assert!(net.nodes[node as usize].durable.log.len() <= 16);
        }
    }
    // Restart all nodes twice without a new snapshot.
    for _ in 0..2 {
        for node in 0..3 {
            net.restart(node);
        }
        net.drop_all();
    }
    net.elect(2);
    net.heartbeat(2);
    for node in &net.nodes[..3] {
        assert_eq!(node.applied, (0..200).collect::<Vec<u32>>());
    }
}
