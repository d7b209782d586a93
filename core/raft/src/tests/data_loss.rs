//! Data loss and readmission.
//!
//! A node that has lost acknowledged data takes a new `ReplicaId` and counts toward no quorum until
//! the leader *readmits* it by recording that id in the membership.
//!
//! `TestNetwork` methods take node numbers first: `propose(node, command)` and
//! `inject(from, to, term, body)`. `net.events` holds `(node, event)` pairs.
//!
//! `is_promotable` means that a node may campaign. `prev_acked`, in an append and its rejection,
//! means that the follower had acknowledged `prev`; only then does a rejection prove data loss.
//!
//! The network and disk are driven by hand. `drop_all` discards the messages in flight. After
//! `stall_writes`, a node's writes stay pending: `resume_writes` completes them, whereas
//! `unstall_disk` only lets later ones through. `entry_id` takes an index and a term.

use super::TestPayload;
use super::net::{TestMessage, TestNetwork, entry_id, ids};
use crate::{Body, Durable, Index, RaftError, RaftEvent, ReplicaId, Role, Term, Timer, Write};
use shardlab_base::{Duration, NodeId, Rng};

/// A cluster in which node 0 leads and has committed `entries` commands.
fn three_node_cluster(entries: u32) -> TestNetwork {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    for number in 0..entries {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.heartbeat(0);
    net
}

fn run_heartbeats(net: &mut TestNetwork, count: u32) {
    for _ in 0..count {
        net.advance_time(Duration::millis(30));
        net.heartbeat(0);
    }
}

fn wipe(net: &mut TestNetwork, node: u32) {
    net.crash(node);
    net.nodes[node as usize].durable = Durable::blank();
    net.start(node);
}

#[test]
fn wiped_node_is_readmitted() {
    let mut net = three_node_cluster(5);
    wipe(&mut net, 2);
    assert!(net.node(2).needs_readmission() && !net.node(2).is_promotable());
    run_heartbeats(&mut net, 8);
    let members = net.node(0).members().clone();
    assert_eq!(members.voters, ids(&[0, 1, 2]));
    assert_eq!(members.replica_of(NodeId(2)), net.node(2).replica_id());
    assert_ne!(net.node(2).replica_id(), ReplicaId::FIRST);
    assert!(!net.node(2).needs_readmission() && net.node(2).is_promotable());
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
    let is_demotion = |event: &(u32, RaftEvent<TestPayload>)| matches!(&event.1, RaftEvent::MembershipChanged { members, .. } if members.learners == ids(&[2]));
    assert!(net.events.iter().any(is_demotion), "node 2 should rejoin as a learner");
    // The new replica id survives a restart.
    net.restart(2);
    assert!(!net.node(2).needs_readmission());
}

#[test]
fn second_barrier_waits_for_the_first() {
    let mut net = three_node_cluster(3);
    // The stored term is behind the log, so recovery rewrites the disk. That is the first barrier.
    net.crash(2);
    net.nodes[2].durable.hard_state.term = Term(0);
    net.stall_writes(2);
    net.start(2);
    net.heartbeat(0);
    assert_eq!(net.pending_write_count(2), 1);

    // A delayed notice makes the node take a new replica id, which is the second barrier.
    let term = net.term(0);
    net.inject(0, 2, term, Body::DataLost);
    let new_id = net.node(2).replica_id();
    assert_ne!(new_id, ReplicaId::FIRST);
    assert_eq!(net.pending_write_count(2), 1, "only the rewrite should be in flight");

    net.complete_write(2);
    assert_eq!(net.pending_write_count(2), 1, "the new id should be in flight");
    assert!(net.node(2).has_write_barrier());
    net.complete_write(2);
    assert!(!net.node(2).has_write_barrier());
    assert_eq!(net.nodes[2].durable.replica, Some(new_id));
}

#[test]
fn wiped_node_is_excluded_from_quorums() {
    let mut net = three_node_cluster(3);
    net.isolate(1);
    wipe(&mut net, 2);
    net.propose(0, 9).expect("the leader should accept the request");
    let commit = net.commit_index(0);
    run_heartbeats(&mut net, 2);
    assert_eq!(net.commit_index(0), commit, "the wiped node must not count toward the quorum");
    // Node 1 campaigns; only node 2 could vote, and must not.
    net.crash(0);
    net.heal();
    net.drop_all();
    for _ in 0..5 {
        net.advance_time(Duration::millis(400));
        net.step(1, crate::Node::campaign);
        net.deliver_all();
    }
    assert_ne!(net.role(1), Role::Leader);
    // With the old leader back, two intact replicas can readmit node 2.
    net.start(0);
    net.elect(0);
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn leader_detects_lying_disk() {
    let mut net = three_node_cluster(6);
    // The disk silently loses three entries that it reported durable.
    net.crash(2);
    net.nodes[2].durable.log.truncate(Index(4));
    net.start(2);
    assert!(!net.node(2).needs_readmission(), "the node cannot detect the loss itself");
    net.propose(0, 9).expect("the leader should accept the request");
    let before = net.delivered_count;
    net.deliver_all();
    assert!(
        net.delivered_count - before < 30,
        "rejections must not cause an endless exchange: {} messages",
        net.delivered_count - before
    );
    let data_lost = |event: &(u32, RaftEvent<TestPayload>)| {
        matches!(event, (0, RaftEvent::FollowerLostData { node: NodeId(2), .. }))
    };
    assert!(net.events.iter().any(data_lost));
    assert!(net.node(2).needs_readmission());
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn data_loss_notice_is_resent() {
    let mut net = three_node_cluster(6);
    net.crash(2);
    net.nodes[2].durable.log.truncate(Index(4));
    net.start(2);
    net.propose(0, 9).expect("the leader should accept the request");
    while let Some((from, to, message)) = net.in_flight.pop_front() {
        if !matches!(message.body, Body::DataLost) {
            net.deliver_message(from, to, message);
        }
    }
    assert!(!net.node(2).needs_readmission());
    run_heartbeats(&mut net, 10);
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn replies_from_old_replica_are_ignored() {
    let mut net = three_node_cluster(4);
    let last = net.last_entry(0).index;
    wipe(&mut net, 2);
    run_heartbeats(&mut net, 1);
    let replica = net.node(2).replica_id();
    // `inject` sends as `ReplicaId::FIRST`, the id that node 2 had before the wipe.
    net.inject(2, 0, 1, Body::Appended { upto: last });
    net.inject(2, 0, 1, Body::HeartbeatReply { round: 1 });
    let peer = net.node(0).progress().iter().find(|peer| peer.node == NodeId(2));
    assert_eq!(peer.map(|peer| peer.progress.replica), Some(replica));
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().replica_of(NodeId(2)), replica);
}

#[test]
fn stale_rejection_is_not_data_loss() {
    let mut net = three_node_cluster(4);
    net.inject(2, 0, 1, Body::Rejected { prev: Index(3), hint: entry_id(1, 1), prev_acked: false });
    net.deliver_all();
    let data_lost = |event: &(u32, RaftEvent<TestPayload>)| {
        matches!(event.1, RaftEvent::FollowerLostData { .. })
    };
    assert!(!net.events.iter().any(data_lost));
}

#[test]
fn corruption_covered_by_snapshot_is_harmless() {
    let mut net = three_node_cluster(20);
    let applied = net.node(2).applied_index();
    // The snapshot's state, `[1]`, is arbitrary.
    net.step(2, |node, ctx| node.compact(applied, alloc::vec![1], ctx));
    net.propose(0, 99).expect("the leader should accept the request");
    net.deliver_all();
    let base = net.nodes[2].durable.log.base().index;
    assert!(base < applied, "compaction should retain entries before the snapshot index");
    net.crash(2);
    net.nodes[2].durable.corruption.entries.push(base.next());
    net.start(2);
    assert!(!net.node(2).needs_readmission());
    assert_eq!(net.last_entry(2), net.last_entry(0), "entries after the snapshot should be intact");
    assert_eq!(net.nodes[2].durable.log, *net.node(2).log());
    net.propose(0, 100).expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.nodes[2].durable.log, *net.node(2).log());
    assert_eq!(net.nodes[2].durable.log.last(), net.last_entry(0));
}

#[test]
fn recovery_reconciles_memory_and_disk() {
    let mut rng = Rng::derive(11, 4);
    let (mut runs_with_loss, mut intact_runs) = (0, 0);
    for _ in 0..2_000 {
        let mut net = three_node_cluster(rng.between(1, 12) as u32);
        // Compact in half of the runs; the probability is in parts per million.
        if rng.bernoulli(500_000) {
            let applied = Index(rng.between(1, net.node(2).applied_index().0));
            net.step(2, |node, ctx| node.compact(applied, alloc::vec![1], ctx));
            net.propose(0, 50).expect("the leader should accept the request");
            net.deliver_all();
        }
        net.crash(2);
        let before = net.nodes[2].durable.clone();
        for _ in 0..rng.below(3) {
            net.nodes[2].durable.corrupt(&mut rng);
        }
        let corruption = net.nodes[2].durable.corruption.clone();
        net.start(2);
        let disk = &net.nodes[2].durable;
        assert_eq!(disk.log, *net.node(2).log(), "{corruption:?}");
        assert_eq!(disk.hard_state.term, net.node(2).term());
        assert_eq!(disk.replica, Some(net.node(2).replica_id()));
        assert_eq!(disk.corruption, super::super::disk::Corruption::default());
        if net.node(2).needs_readmission() {
            runs_with_loss += 1;
        } else {
            assert!(
                disk.covers(before.log.last()) && disk.hard_state == before.hard_state,
                "{corruption:?}"
            );
            intact_runs += 1;
        }
        run_heartbeats(&mut net, 8);
        assert_eq!(net.last_entry(2), net.last_entry(0), "{corruption:?}");
        assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]), "{corruption:?}");
    }
    assert!(
        runs_with_loss > 200 && intact_runs > 200,
        "{runs_with_loss} runs with data loss, {intact_runs} without"
    );
}

#[test]
fn any_subset_of_inflight_writes_may_survive() {
    let mut rng = Rng::derive(12, 4);
    let mut multi_write_runs = 0;
    for run in 0..2_000 {
        // Each list holds the terms of a node's entries. Node 1's log conflicts with node 0's.
        let mut net = TestNetwork::from_logs(&[&[1, 1, 3], &[1, 1, 2, 2], &[1, 1]], |_config| {});
        net.stall_writes(1);
        net.elect(0);
        // Node 1's writes complete only on demand. Complete the first two and a random share of the
        // rest, while the leader overwrites the conflicting entries and sends new ones.
        for number in 0..2 + rng.below(6) as u32 {
            if number < 2 || rng.below(3) == 0 {
                net.complete_write(1);
                net.deliver_all();
            }
            net.heartbeat(0);
            net.propose(0, number).expect("the leader should accept the request");
            net.deliver_all();
        }
        let durable_before_crash = net.nodes[1].durable.clone();
        let writes: alloc::vec::Vec<Write<TestPayload>> = net.take_writes(1);
        multi_write_runs += u32::from(writes.len() > 1);
        net.crash(1);
        for write in writes {
            // Each in-flight write completes, is torn or is lost.
            match rng.below(3) {
                0 => write.apply(&mut net.nodes[1].durable),
                1 => {
                    if let Some(surviving) = write.tear(&mut rng) {
                        surviving.apply(&mut net.nodes[1].durable);
                    }
                }
                _ => {}
            }
        }
        net.nodes[1].unstall_disk();
        net.start(1);
        assert!(!net.node(1).needs_readmission(), "no acknowledged data should be lost");
        assert!(net.node(1).term() >= durable_before_crash.hard_state.term);
        assert_eq!(net.nodes[1].durable.log, *net.node(1).log(), "{run}");
        run_heartbeats(&mut net, 4);
        assert_eq!(net.log_terms(1), net.log_terms(0), "{run}");
    }
    assert!(multi_write_runs > 500, "{multi_write_runs}");
}

#[test]
fn wiped_new_voter_does_not_block_joint_change() {
    let mut net = TestNetwork::new(5);
    net.elect(0);
    net.propose(0, 7).expect("the leader should accept the request");
    net.deliver_all();
    net.step(0, |node, ctx| node.reconfigure(&ids(&[0, 1, 4]), /* learners */ &[], ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(0);
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 4]));
    wipe(&mut net, 2);
    wipe(&mut net, 3);
    // Propose the change directly; `reconfigure` would first wait for the new voters to catch up.
    let changes = net.node(0).members().changes_to(&ids(&[0, 2, 3]), /* learners */ &[]);
    // With `auto_leave`, the leader ends the joint configuration without a further request.
    let auto_leave = true;
    net.step(0, |node, ctx| node.propose_membership_change(&changes, auto_leave, ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    assert!(net.node(0).members().is_joint(), "the two wiped incoming voters must not count yet");
    run_heartbeats(&mut net, 8);
    let members = net.node(0).members().clone();
    assert!(!members.is_joint());
    assert_eq!(members.voters, ids(&[0, 2, 3]));
    assert_eq!(members.replica_of(NodeId(3)), net.node(3).replica_id());
    assert_eq!(net.nodes[3].applied, net.nodes[0].applied);
    // During a joint change, only a voter that is absent from the old (outgoing) configuration may
    // have its replica id replaced. Node 2 is in both configurations.
    let joint =
        members.enter_joint(&[crate::membership::MembershipChange::Remove(NodeId(0))], auto_leave);
    let joint = joint.expect("two voters should remain");
    assert_eq!(joint.with_incoming_replica(NodeId(2), ReplicaId(5)), None);
    assert_eq!(joint.replica_of(NodeId(2)), net.node(2).replica_id());
}

#[test]
fn outgoing_voter_keeps_replica_id() {
    let mut net = three_node_cluster(2);
    wipe(&mut net, 2);
    run_heartbeats(&mut net, 8);
    let replica = net.node(2).replica_id();
    let members = net.node(0).members().clone();
    let auto_leave = true;
    let joint = members.enter_joint(
        &[
            crate::membership::MembershipChange::Remove(NodeId(2)),
            crate::membership::MembershipChange::MakeVoter(NodeId(5)),
        ],
        auto_leave,
    );
    let joint = joint.expect("voters should remain");
    assert!(joint.outgoing.contains(&NodeId(2)));
    assert_eq!(joint.replica_of(NodeId(2)), replica);
}

#[test]
fn messages_to_old_replica_are_ignored() {
    let mut net = TestNetwork::with_config(3, |config| config.retained_entries = 0);
    net.elect(0);
    for number in 0..4 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.compact(0);
    net.propose(0, 8).expect("the leader should accept the request");
    net.deliver_all();
    let old_replica = ReplicaId::FIRST;
    let (term, last) = (net.node(0).term(), net.last_entry(0));
    let snapshot = net.node(0).snapshot.clone().expect("the leader should have a snapshot");
    let (entries, last_included) =
        (net.node(0).log().slice(Index(6), /* max_bytes */ 100), snapshot.last_included);
    wipe(&mut net, 2);
    let delayed_messages = [
        Body::Heartbeat { commit: last, round: 0, timestamp: net.now },
        Body::Append {
            prev: entry_id(0, 0),
            entries: entries.clone(),
            commit: last.index,
            prev_acked: false,
        },
        Body::Append { prev: last, entries, commit: last.index, prev_acked: true },
        Body::InstallSnapshot { last_included, offset: 0, bytes: 9, snapshot: Some(snapshot) },
        Body::DataLost,
        Body::TimeoutNow,
    ];
    let replica = net.node(2).replica_id();
    for body in delayed_messages {
        // `replica` is the sender's id and `to` the receiver's. Both began as `ReplicaId::FIRST`.
        let message = TestMessage { term, replica: old_replica, to: old_replica, body };
        net.deliver_message(0, 2, message);
        assert_eq!((net.last_entry(2), net.commit_index(2)), (entry_id(0, 0), 0));
        // An accepted heartbeat could set `safe_time`, which bounds follower reads' staleness.
        assert_eq!((net.node(2).safe_time(), net.node(2).replica_id()), (None, replica));
        assert_eq!(net.role(2), Role::Follower);
        assert!(net.in_flight.is_empty(), "the new replica should not reply");
    }
    // The leader learns the new id from heartbeat replies.
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().replica_of(NodeId(2)), replica);
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn new_replica_id_is_durable_before_use() {
    let mut net = three_node_cluster(5);
    net.crash(2);
    net.nodes[2].durable.corruption.entries.push(Index(3));
    net.stall_writes(2);
    net.start(2);
    let replica = net.node(2).replica_id();
    net.propose(0, 9).expect("the leader should accept the request");
    run_heartbeats(&mut net, 3);
    assert!(net.node(2).log().last().index > Index(0));
    // The write of the new id is stalled, so the leader must not have heard of that id.
    let peer = net.node(0).progress().iter().find(|peer| peer.node == NodeId(2));
    assert_eq!(peer.map(|peer| peer.progress.replica), Some(ReplicaId::FIRST));
    // A single `Reset` write stores the recovered state with the new id. It is atomic: tearing it
    // leaves nothing.
    let writes = net.take_writes(2);
    assert!(matches!(writes.as_slice(), [Write::Reset(_)]), "{writes:?}");
    let mut rng = Rng::derive(3, 4);
    assert!(writes.into_iter().all(|write| write.tear(&mut rng).is_none()));
    // The next recovery finds the same corruption and picks another id.
    net.crash(2);
    net.start(2);
    assert!(net.node(2).needs_readmission());
    assert_ne!(net.node(2).replica_id(), replica);
    net.resume_writes(2);
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    assert_eq!(net.node(0).members().replica_of(NodeId(2)), net.node(2).replica_id());
    assert_eq!(net.nodes[2].durable.log, *net.node(2).log());
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn crash_before_new_id_is_durable_does_not_hide_loss() {
    let mut net = three_node_cluster(6);
    net.crash(2);
    net.nodes[2].durable.log.truncate(Index(4));
    net.start(2);
    net.stall_writes(2);
    net.propose(0, 9).expect("the leader should accept the request");
    run_heartbeats(&mut net, 2);
    assert!(net.node(2).needs_readmission(), "the leader should have reported the loss");
    let known_replica_and_loss_flag = |net: &TestNetwork| {
        let peer = net.node(0).progress().iter().find(|peer| peer.node == NodeId(2));
        peer.map(|peer| (peer.progress.replica, peer.progress.data_lost))
    };
    assert_eq!(
        known_replica_and_loss_flag(&net),
        Some((ReplicaId::FIRST, true)),
        "the leader should not know the new replica id"
    );
    net.crash(2);
    net.nodes[2].unstall_disk();
    net.start(2);
    assert!(!net.node(2).needs_readmission());
    assert_eq!(known_replica_and_loss_flag(&net), Some((ReplicaId::FIRST, true)));
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().replica_of(NodeId(2)), net.node(2).replica_id());
    assert_ne!(net.node(2).replica_id(), ReplicaId::FIRST);
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}

#[test]
fn follower_with_data_loss_cannot_confirm_or_take_leadership() {
    let mut net = three_node_cluster(6);
    net.isolate(1);
    net.crash(2);
    net.nodes[2].durable.log.truncate(Index(4));
    net.start(2);
    net.stall_writes(2);
    net.propose(0, 9).expect("the leader should accept the request");
    net.deliver_all();
    let (read_id, use_lease) = (1, false);
    net.read(0, read_id, use_lease);
    run_heartbeats(&mut net, 1);
    // Node 1 is isolated and node 2 does not count, so no quorum confirms the read.
    assert_eq!(net.nodes[0].reads, []);
    let result = net.step(0, |node, ctx| node.transfer_leadership(NodeId(2), ctx));
    assert_eq!(result, Err(RaftError::IneligibleTransferTarget));
    net.fire_timer(0, Timer::CheckQuorum);
    net.deliver_all();
    net.fire_timer(0, Timer::CheckQuorum);
    assert_eq!(net.role(0), Role::Follower, "the leader has no active quorum");
}

/// Node 2 is wiped and then refilled with conflicting entries by the stale leader, node 0. The
/// current leader, node 1, still believes that node 2's log matches its own, so its heartbeat
/// carries a commit index that node 2 must ignore.
#[test]
fn heartbeat_to_old_replica_commits_nothing() {
    let mut net = TestNetwork::with_config(3, |config| config.check_quorum = false);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver_all();
    net.partition(&[0], &[1, 2]);
    net.elect(1);
    net.propose(1, 7).expect("the leader should accept the request");
    net.deliver_all();
    net.heartbeat(1);
    let committed = net.last_entry(1);
    assert_eq!(net.commit_index(2), committed.index.0);
    for number in 8..12 {
        net.propose(0, number).expect("the stale leader should still accept proposals");
    }
    net.heal();
    net.isolate(1);
    wipe(&mut net, 2);
    run_heartbeats(&mut net, 3);
    let follower_entry_term = |net: &TestNetwork| net.node(2).log().term(committed.index);
    assert!(follower_entry_term(&net).is_some_and(|term| term < committed.term));
    net.heal();
    net.drop_all();
    net.fire_timer(1, crate::Timer::Heartbeat);
    net.deliver(1, 2);
    assert!(net.commit_index(2) < committed.index.0, "the conflicting entry must not be committed");
    net.deliver_all();
    run_heartbeats(&mut net, 8);
    assert_eq!(follower_entry_term(&net), Some(committed.term));
    assert_eq!(net.nodes[2].applied, net.nodes[1].applied);
}

#[test]
fn wiped_node_with_higher_term_is_readmitted() {
    let mut net = three_node_cluster(3);
    wipe(&mut net, 2);
    // A long-isolated node campaigns with a high term.
    net.inject(1, 2, 9, Body::RequestVote { pre_vote: false, last: entry_id(0, 0), forced: false });
    net.drop_all();
    assert_eq!((net.term(2), net.term(0)), (9, 1));
    run_heartbeats(&mut net, 1);
    assert_eq!(
        (net.role(0), net.term(0)),
        (Role::Follower, 9),
        "the rejection should carry the higher term"
    );
    net.advance_time(Duration::seconds(1));
    net.elect(0);
    run_heartbeats(&mut net, 8);
    assert_eq!(net.node(0).members().replica_of(NodeId(2)), net.node(2).replica_id());
    assert_eq!(net.node(0).members().voters, ids(&[0, 1, 2]));
    assert_eq!(net.nodes[2].applied, net.nodes[0].applied);
}
