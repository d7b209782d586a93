//! Log replication, commitment and recovery.
//!
//! Nodes are numbered from zero, and a log is written as the terms of its entries. The helpers take
//! `inject(from, to, term, body)`, `propose(node, command)` and `entry_id(index, term)`.
//! `Body::Appended` acknowledges an append. In an append, `prev_acked` says that the follower has
//! already acknowledged `prev`. Probabilities are in parts per million.
//!
//! Every new leader appends a no-op, so the first command in a new cluster has index 2. `net.step`
//! runs a closure on a node. After `stall_writes`, a node's disk writes stay pending until
//! `complete_write` finishes one or `resume_writes` finishes all.
//!
//! `from_logs` takes one log per node and a closure that adjusts the `Config`; `|_| {}` keeps the
//! defaults. `deliver` and `take_message` take `(from, to)`. `net.events` holds `(node, event)`.

use super::TestPayload;
use super::net::{TestNetwork, entry_id};
use crate::{
    Body, Entry, EntryData, Index, Log, Node, RaftError, RaftEvent, Role, Term, Timer, Write,
};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Rng};

fn entries(terms: &[u32]) -> Rc<[Entry<TestPayload>]> {
    terms.iter().map(|term| Entry::new(Term(*term), EntryData::Command(*term))).collect()
}

/// Figure 8 of the Raft paper: n0 and n1 hold an entry of term 2; only n4 holds one of term 3.
const FIGURE_8: [&[u32]; 5] = [&[1, 2], &[1, 2], &[1], &[1], &[1, 3]];

#[test]
fn an_entry_of_an_old_term_is_not_committed_by_counting() {
    let mut net = TestNetwork::from_logs(&FIGURE_8, |config| config.pre_vote = false);
    net.partition(&[0, 1, 2], &[3, 4]);
    for node in 0..3 {
        net.nodes[node].durable.hard_state.term = Term(3);
        net.restart(node as u32);
    }
    net.expire_election_timer(0);
    // Deliver the votes, then acknowledge only the old entry, not the leader's no-op.
    for node in [1, 2] {
        net.deliver(0, node);
        net.deliver(node, 0);
    }
    assert_eq!((net.role(0), net.term(0)), (Role::Leader, 4));
    net.drop_all();
    net.inject(1, 0, 4, Body::Appended { upto: Index(2) });
    net.inject(2, 0, 4, Body::Appended { upto: Index(2) });
    assert_eq!(net.commit_index(0), 0, "an old-term entry on a majority may still be overwritten");
    net.inject(1, 0, 4, Body::Appended { upto: Index(3) });
    assert_eq!(net.commit_index(0), 0, "only two of five nodes have the no-op");
    net.inject(2, 0, 4, Body::Appended { upto: Index(3) });
    assert_eq!(net.commit_index(0), 3, "committing the no-op commits all earlier entries");
}

#[test]
fn divergent_logs_converge() {
    // Figure 7 of the Raft paper: the leader and six followers.
    let leader: &[u32] = &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
    let followers: [&[u32]; 6] = [
        &[1, 1, 1, 4, 4, 5, 5, 6, 6],
        &[1, 1, 1, 4],
        &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
        &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
        &[1, 1, 1, 4, 4, 4, 4],
        &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
    ];
    for follower_log in followers {
        // A third node has the leader's log and supplies the deciding vote.
        let mut net = TestNetwork::from_logs(&[leader, follower_log, leader], |_| {});
        for node in &mut net.nodes {
            node.durable.hard_state.term = Term(7);
        }
        for node in 0..3 {
            net.restart(node);
        }
        net.elect(0);
        net.heartbeat(0);
        assert_eq!(net.log_terms(0), [leader, &[8]].concat());
        assert_eq!(net.log_terms(1), net.log_terms(0), "{follower_log:?}");
        assert_eq!(net.commit_index(1), 11);
        assert_eq!(net.nodes[1].applied, net.nodes[0].applied);
    }
}

#[test]
fn append_requires_matching_prev() {
    // `prev` is an index and a term. The receiver, node 0, holds (1, 1) and (2, 2).
    for (prev, accepted) in
        [((0, 0), true), ((1, 1), true), ((2, 2), true), ((1, 2), false), ((3, 2), false)]
    {
        let mut net = TestNetwork::from_logs(&[&[1, 2], &[], &[]], |_| {});
        let (prev_index, prev_term) = prev;
        let body = Body::Append {
            prev: entry_id(prev_index, prev_term),
            entries: entries(&[2]),
            commit: Index(0),
            prev_acked: false,
        };
        net.inject(1, 0, 2, body);
        let sent = net.take_message(0, 1).map(|message| message.body);
        assert_eq!(matches!(sent, Some(Body::Appended { .. })), accepted, "{prev:?} {sent:?}");
        assert_eq!(matches!(sent, Some(Body::Rejected { .. })), !accepted, "{prev:?} {sent:?}");
    }
}

#[test]
fn backtracking_takes_few_round_trips() {
    // The follower has hundreds of entries of terms that the leader has never seen.
    let mut follower_log: Vec<u32> = alloc::vec![1];
    let mut leader_log: Vec<u32> = alloc::vec![1];
    for term in 0..6 {
        follower_log.extend(alloc::vec![2 + 2 * term; 50]);
        leader_log.extend(alloc::vec![3 + 2 * term; 60]);
    }
    let mut net = TestNetwork::from_logs(&[&leader_log, &follower_log, &leader_log], |_| {});
    net.elect(0);
    let event_count = net.events.len();
    assert!(event_count > 0);
    net.delivered_count = 0;
    net.heartbeat(0);
    assert_eq!(net.log_terms(1), net.log_terms(0));
    // Repeat the election message by message. Each rejection should skip a term, not one entry.
    let mut rerun = TestNetwork::from_logs(&[&leader_log, &follower_log, &leader_log], |_| {});
    rerun.expire_election_timer(0);
    let mut rejections = 0;
    while let Some((from, to, message)) = rerun.in_flight.pop_front() {
        rejections += u32::from(matches!(message.body, Body::Rejected { .. }));
        rerun.deliver_message(from, to, message);
    }
    // Allow one rejection for each of the 13 terms in the two logs, and one to spare.
    assert!(
        (1..=14).contains(&rejections),
        "{rejections} rejections for 300 entries across 6 terms"
    );
}

#[test]
fn tolerates_duplicate_and_delayed_messages() {
    let mut rng = Rng::derive(/* seed */ 9, /* stream */ 9);
    for round in 0..60 {
        let mut net = TestNetwork::with_config(3, |config| config.max_append_bytes = 40);
        net.elect(0);
        let mut duplicates = Vec::new();
        for number in 0..30 {
            if net.role(0) == Role::Leader {
                let _ = net.propose(0, number);
            }
            for _ in 0..rng.below(6) {
                if net.in_flight.is_empty() {
                    break;
                }
                let position = rng.below(net.in_flight.len() as u64) as usize;
                let Some(envelope) = net.in_flight.remove(position) else { break };
                if rng.bernoulli(300_000) {
                    duplicates.push(envelope.clone());
                }
                if rng.bernoulli(800_000) {
                    let (from, to, message) = envelope;
                    net.deliver_message(from, to, message);
                }
            }
            if rng.bernoulli(100_000) {
                net.fire_timer(0, Timer::Heartbeat);
            }
        }
        for (from, to, message) in duplicates {
            net.deliver_message(from, to, message);
        }
        net.deliver_all();
        for _ in 0..4 {
            net.heartbeat(0);
        }
        assert_eq!(net.leaders(), [0]);
        for node in 1..3 {
            assert_eq!(net.commit_index(node), 31, "round {round}");
            assert_eq!(net.nodes[node as usize].applied, net.nodes[0].applied);
        }
    }
}

#[test]
fn stale_append_does_not_truncate() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    let delayed_append = net.in_flight_between(0, 1)[0].clone();
    net.deliver_all();
    net.propose(0, 2).expect("the leader should accept the request");
    net.deliver_all();
    let before = net.last_entry(1);
    net.deliver_message(0, 1, delayed_append);
    assert_eq!((net.last_entry(1), net.commit_index(1)), (before, 3));
}

#[test]
fn follower_commit_is_bounded_and_monotonic() {
    let mut net = TestNetwork::from_logs(&[&[1, 1, 1], &[1, 1, 1], &[1]], |_| {});
    // The append confirms node 0's log only through index 1. Later entries might differ from the
    // leader's, so they must not be committed.
    let body = Body::Append {
        prev: entry_id(1, 1),
        entries: Rc::new([]),
        commit: Index(3),
        prev_acked: false,
    };
    net.inject(1, 0, 1, body);
    assert_eq!(net.commit_index(0), 1);
    let body = Body::Append {
        prev: entry_id(1, 1),
        entries: entries(&[1]),
        commit: Index(3),
        prev_acked: false,
    };
    net.inject(1, 0, 1, body);
    assert_eq!(net.commit_index(0), 2);
    // `safe_time` is the leader's time as of which a follower is up to date. The follower takes it
    // from a heartbeat's `timestamp`, but only if its log has the heartbeat's committed entry.
    net.inject(1, 0, 1, Body::Heartbeat { commit: entry_id(1, 1), round: 0, timestamp: net.now });
    assert_eq!((net.commit_index(0), net.node(0).safe_time()), (2, Some(net.now)));
    // The heartbeat names an acknowledged entry that the follower's disk has lost.
    net.inject(1, 2, 1, Body::Heartbeat { commit: entry_id(9, 1), round: 0, timestamp: net.now });
    assert_eq!((net.commit_index(2), net.node(2).safe_time()), (0, None));
    let mut net = TestNetwork::from_logs(&[&[1, 1], &[1, 2], &[1, 2]], |_| {});
    net.inject(1, 0, 2, Body::Heartbeat { commit: entry_id(2, 2), round: 0, timestamp: net.now });
    assert_eq!(
        (net.commit_index(0), net.node(0).safe_time()),
        (0, None),
        "the follower has a conflicting entry at that index"
    );
    net.inject(1, 0, 2, Body::Heartbeat { commit: entry_id(1, 1), round: 0, timestamp: net.now });
    assert_eq!((net.commit_index(0), net.node(0).safe_time()), (1, Some(net.now)));
}

/// A leader can contradict committed entries only if a quorum has lost synced writes. The follower
/// then keeps its entries and reports `CommitConflict`.
#[test]
fn committed_entries_are_never_truncated() {
    let mut net = TestNetwork::from_logs(&[&[1, 1, 1], &[1, 1], &[1]], |_| {});
    net.inject(1, 0, 1, Body::Heartbeat { commit: entry_id(2, 1), round: 0, timestamp: net.now });
    let append = |after: u64| Body::Append {
        prev: entry_id(after, 1),
        entries: entries(&[2]),
        commit: Index(0),
        prev_acked: false,
    };
    let has_conflict = |net: &TestNetwork| {
        net.events.contains(&(0, RaftEvent::CommitConflict { after: Index(1) }))
    };
    net.inject(1, 0, 2, append(2));
    assert_eq!((net.log_terms(0), has_conflict(&net)), (alloc::vec![1, 1, 2], false));
    net.inject(1, 0, 2, append(1));
    assert_eq!((net.log_terms(0), has_conflict(&net)), (alloc::vec![1, 1, 2], true));
    assert_eq!(net.nodes[0].durable.log, *net.node(0).log());
}

#[test]
fn follower_that_acks_late_learns_commit_index_without_a_periodic_heartbeat() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.deliver(0, 1);
    net.deliver(1, 0);
    assert_eq!(net.commit_index(0), 2);
    net.deliver_all();
    assert_eq!(
        (net.commit_index(1), net.commit_index(2)),
        (2, 2),
        "followers should commit without waiting for a heartbeat"
    );
}

#[test]
fn restart_restores_persistent_state() {
    let mut net = TestNetwork::with_config(3, |config| config.retained_entries = 1);
    net.elect(0);
    for number in 0..6 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    for node in 0..3 {
        net.compact(node);
    }
    net.propose(0, 9).expect("the leader should accept the request");
    net.deliver_all();
    let before: Vec<_> = (0..3)
        .map(|node| {
            let raft = net.node(node);
            (raft.term(), raft.vote(), raft.log().clone(), raft.members().clone())
        })
        .collect();
    for node in 0..3 {
        net.restart(node);
        let raft = net.node(node);
        let after = (raft.term(), raft.vote(), raft.log().clone(), raft.members().clone());
        assert_eq!(after, before[node as usize]);
        assert_eq!(raft.commit_index(), Index(7), "entries covered by the snapshot are committed");
    }
    net.elect(1);
    net.heartbeat(1);
    let applied: Vec<u32> = (0..6).chain([9]).collect();
    for node in &net.nodes[..3] {
        assert_eq!(node.applied, applied);
    }
}

#[test]
fn unsynced_entries_are_resent() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.stall_writes(1);
    for number in 0..4 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    net.complete_write(1);
    net.crash(1);
    net.nodes[1].unstall_disk();
    net.start(1);
    assert!(net.last_entry(1).index < net.last_entry(0).index);
    net.heartbeat(0);
    net.heartbeat(0);
    assert_eq!(net.last_entry(1), net.last_entry(0));
    assert_eq!(net.nodes[1].applied, net.nodes[0].applied);
}

#[test]
fn uncommitted_bytes_are_bounded() {
    let mut net = TestNetwork::with_config(3, |config| config.max_uncommitted_bytes = 100);
    net.elect(0);
    net.isolate(0);
    let mut accepted = 0;
    while net.propose(0, accepted).is_ok() {
        accepted += 1;
        assert!(accepted < 50);
    }
    assert_eq!(accepted, 6, "at 20 bytes each, the sixth entry is the first to exceed the limit");
    assert_eq!(net.propose(0, 99), Err(RaftError::BacklogFull));
    net.heal();
    net.heartbeat(0);
    net.heartbeat(0);
    assert_eq!(
        net.propose(0, 7).map(|entry_id| entry_id.index),
        Ok(Index(8)),
        "committing should free capacity"
    );
    // An oversized entry is accepted if nothing else is uncommitted.
    let mut net = TestNetwork::with_config(3, |config| config.max_uncommitted_bytes = 1);
    net.elect(0);
    assert!(net.propose(0, 1).is_ok());
    assert_eq!(net.propose(0, 2), Err(RaftError::BacklogFull));
    // A new leader recomputes the uncommitted bytes.
    net.deliver_all();
    net.elect(1);
    assert!(net.propose(1, 3).is_ok());
}

#[test]
fn follower_returns_leader_hint() {
    let mut net = TestNetwork::new(3);
    assert_eq!(net.propose(1, 1), Err(RaftError::NotLeader(None)));
    net.elect(0);
    assert_eq!(net.propose(1, 1), Err(RaftError::NotLeader(Some(NodeId(0)))));
    assert_eq!(net.last_entry(1), entry_id(1, 1));
}

#[test]
fn overwritten_write_is_not_acked_in_new_term() {
    // The same index is written in three terms before the first write completes.
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.stall_writes(1);
    let append = |term: u32| Body::Append {
        prev: entry_id(1, 1),
        entries: entries(&[term]),
        commit: Index(0),
        prev_acked: false,
    };
    net.inject(0, 1, 1, append(1));
    net.inject(2, 1, 2, append(2));
    net.inject(0, 1, 3, append(1));
    assert_eq!(
        net.last_entry(1),
        entry_id(2, 1),
        "the in-memory log should reflect the last append"
    );
    net.drop_all();
    for _ in 0..2 {
        net.complete_write(1);
        for (_, to, message) in core::mem::take(&mut net.in_flight) {
            // These acks carry older terms, so the term 3 leader ignores them.
            assert!(message.term < Term(3), "{to} {message:?}");
        }
    }
    net.resume_writes(1);
    let last = net.take_message(1, 0).expect("the last append should be acknowledged");
    assert_eq!((last.term, last.body), (Term(3), Body::Appended { upto: Index(2) }));
    assert_eq!(net.nodes[1].durable.log.last(), entry_id(2, 1));
}

#[test]
fn redundant_append_writes_nothing_but_its_ack_waits_for_pending_writes() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.stall_writes(1);
    let append = |prev: u64, terms: &[u32]| Body::Append {
        prev: entry_id(prev, 1),
        entries: entries(terms),
        commit: Index(0),
        prev_acked: false,
    };
    let take_ack = |net: &mut TestNetwork| net.take_message(1, 0).map(|sent| sent.body);
    net.inject(0, 1, 1, append(1, &[1]));
    net.inject(0, 1, 1, append(2, &[1]));
    assert_eq!((net.pending_write_count(1), take_ack(&mut net)), (2, None));
    // A durable prefix is acknowledged immediately.
    net.inject(0, 1, 1, append(1, &[]));
    assert_eq!(take_ack(&mut net), Some(Body::Appended { upto: Index(1) }));
    // A duplicate append and an empty one write nothing, but their acks cover entries that are not
    // yet durable.
    net.inject(0, 1, 1, append(1, &[1]));
    net.inject(0, 1, 1, append(3, &[]));
    assert_eq!(
        (net.pending_write_count(1), take_ack(&mut net)),
        (2, None),
        "no empty write should be issued"
    );
    net.complete_write(1);
    assert_eq!(
        take_ack(&mut net),
        Some(Body::Appended { upto: Index(2) }),
        "the first write should be acknowledged"
    );
    assert_eq!(take_ack(&mut net), None);
    net.complete_write(1);
    // These answer the second append, the duplicate and the empty append.
    let remaining_acks = [3, 2, 3].map(|upto| Some(Body::Appended { upto: Index(upto) }));
    assert_eq!([(); 3].map(|()| take_ack(&mut net)), remaining_acks);
    net.inject(0, 1, 1, append(3, &[]));
    assert_eq!(
        (net.pending_write_count(1), take_ack(&mut net)),
        (0, Some(Body::Appended { upto: Index(3) }))
    );
    // Node 2 overwrites index 3 durably, then appends index 4, whose write stays pending. An ack
    // through index 3 need not wait for that write.
    net.inject(
        2,
        1,
        2,
        Body::Append {
            prev: entry_id(2, 1),
            entries: entries(&[2]),
            commit: Index(0),
            prev_acked: false,
        },
    );
    net.drop_all();
    net.complete_write(1);
    net.drop_all();
    net.inject(
        2,
        1,
        2,
        Body::Append {
            prev: entry_id(2, 1),
            entries: entries(&[2, 2]),
            commit: Index(0),
            prev_acked: false,
        },
    );
    net.inject(
        2,
        1,
        2,
        Body::Append {
            prev: entry_id(3, 2),
            entries: entries(&[]),
            commit: Index(0),
            prev_acked: false,
        },
    );
    let sent = net.take_message(1, 2).map(|sent| sent.body);
    assert_eq!(sent, Some(Body::Appended { upto: Index(3) }));
    assert_eq!(net.take_message(1, 2).map(|sent| sent.body), None);
}

#[test]
fn reelected_leader_ignores_truncated_writes() {
    // n0 wrote index 2 in term 1, had it overwritten, and leads again in term 3.
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.stall_writes(0);
    net.propose(0, 1).expect("the leader should accept the request");
    net.drop_all();
    net.inject(
        1,
        0,
        2,
        Body::Append {
            prev: entry_id(1, 1),
            entries: entries(&[2]),
            commit: Index(1),
            prev_acked: false,
        },
    );
    net.drop_all();
    net.advance_time(Duration::seconds(1));
    net.step(0, Node::campaign);
    net.inject(1, 0, 3, Body::Vote { pre_vote: true, granted: true });
    net.complete_write(0);
    net.complete_write(0);
    assert_eq!(net.role(0), Role::Candidate);
    net.resume_writes(0);
    net.inject(1, 0, 3, Body::Vote { pre_vote: false, granted: true });
    assert_eq!(net.role(0), Role::Leader);
    assert_eq!(net.log_terms(0), [1, 2, 3]);
    assert_eq!(net.commit_index(0), 1, "no follower has acknowledged an entry of this term");
}

#[test]
fn replication_sends_each_entry_once_per_follower() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.heartbeat(0);
    for number in 0..10 {
        net.delivered_count = 0;
        net.propose(0, number).expect("the leader should accept the request");
        let bytes: u64 = net.in_flight.iter().map(|(_, _, message)| message.bytes()).sum();
        assert_eq!(
            bytes,
            2 * (32 + 16 + 4),
            "one message header, entry header and command per follower"
        );
        net.deliver_all();
        assert_eq!(net.delivered_count, 6, "two appends, two acks and two commit notifications");
    }
    // A batch takes as many messages as a single entry.
    net.delivered_count = 0;
    net.step(0, |node, ctx| node.propose((0..64).collect(), ctx))
        .expect("the leader should accept the request");
    net.deliver_all();
    assert_eq!(net.delivered_count, 6);
}

#[test]
fn minority_leader_commits_nothing_and_steps_down() {
    let mut net = TestNetwork::new(5);
    net.elect(0);
    net.partition(&[0, 1], &[2, 3, 4]);
    let commit = net.commit_index(0);
    for number in 0..5 {
        net.propose(0, number).expect("the leader should accept the request");
        net.deliver_all();
    }
    assert_eq!(net.commit_index(0), commit);
    net.elect(2);
    net.propose(2, 77).expect("the leader should accept the request");
    net.deliver_all();
    net.heal();
    net.heartbeat(2);
    net.heartbeat(2);
    assert_eq!(net.leaders(), [2]);
    for node in 0..5 {
        assert_eq!(net.nodes[node].applied, [77]);
        assert_eq!(net.log_terms(node as u32), [1, 2, 2]);
    }
}

#[test]
fn log_handles_boundary_indexes() {
    let mut log = Log::<TestPayload>::default();
    log.append(&entries(&[1, 1, 2, 2, 5]));
    assert_eq!(log.last(), entry_id(5, 5));
    for (index, term) in [(0, Some(0)), (1, Some(1)), (3, Some(2)), (5, Some(5)), (6, None)] {
        assert_eq!(log.term(Index(index)), term.map(Term));
    }
    assert!(log.get(Index(0)).is_none() && log.get(Index(6)).is_none());
    // The second argument of `slice` is a byte limit. Each entry takes 20 bytes.
    assert_eq!(log.slice(Index(2), 0).len(), 1, "a slice holds at least one entry");
    assert_eq!(log.slice(Index(2), 40).len(), 2);
    assert_eq!(log.slice(Index(2), 1_000).len(), 4);
    assert_eq!(log.slice(Index(9), 1_000).len(), 0);
    // Finds the last entry whose index and term are at most the given ones.
    assert_eq!(log.find_conflict_by_term(Index(9), Term(4)), entry_id(4, 2));
    assert_eq!(log.find_conflict_by_term(Index(2), Term(9)), entry_id(2, 1));
    log.compact(Index(3));
    assert_eq!((log.base(), log.len()), (entry_id(3, 2), 2));
    assert_eq!((log.term(Index(2)), log.term(Index(3))), (None, Some(Term(2))));
    assert_eq!(log.slice(Index(2), 1_000).len(), 0);
    log.compact(Index(9));
    assert_eq!(log.base(), entry_id(3, 2), "compacting past the end should do nothing");
    log.truncate(Index(1));
    assert_eq!(log.last(), entry_id(3, 2), "truncation should stop at the base");
    assert_eq!(log.bytes(), 0);
    log.reset(entry_id(7, 6));
    assert_eq!((log.last(), log.is_empty()), (entry_id(7, 6), true));
}

#[test]
fn append_write_requires_matching_prev() {
    let mut durable = crate::Durable::<TestPayload>::default();
    let write = |prev: crate::EntryId, terms: &[u32]| Write::Append {
        hard_state: None,
        prev,
        entries: entries(terms),
    };
    write(entry_id(0, 0), &[1, 1, 1]).apply(&mut durable);
    write(entry_id(1, 1), &[2]).apply(&mut durable);
    assert_eq!(durable.log.last(), entry_id(2, 2));
    write(entry_id(5, 2), &[9]).apply(&mut durable);
    assert_eq!(durable.log.last(), entry_id(2, 2));
    // Same index, different term: the preceding write was lost.
    write(entry_id(2, 3), &[3]).apply(&mut durable);
    assert_eq!(durable.log.last(), entry_id(2, 2));
}

#[test]
fn truncation_reverts_membership() {
    let mut net = TestNetwork::new(3);
    net.elect(0);
    net.isolate(0);
    net.step(0, |node, ctx| node.reconfigure(&super::net::ids(&[0, 1]), &[], ctx))
        .expect("the leader should accept the request");
    assert_eq!(net.node(0).members().voters.len(), 2);
    net.elect(1);
    net.heal();
    net.heartbeat(1);
    assert_eq!(net.node(0).members().voters.len(), 3);
    assert!(
        net.events
            .iter()
            .any(|event| matches!(event, (0, RaftEvent::Truncated { after: Index(1) })))
    );
}
