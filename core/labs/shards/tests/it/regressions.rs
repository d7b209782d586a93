//! Regression scenarios for the controller, the placement driver and the circuit breaker.
//!
//! `balance group-per-shard` enables the placement driver, which gives each shard its own Raft
//! group and balances leaders and replicas across nodes. A region is a shard that holds a key
//! range. `breaker 2` opens a client's circuit breaker for a group after two consecutive timeouts.

use shardlab_runtime::session::Session;
use shardlab_testkit::run_to_end;

use crate::LABS;

const CLIENTS: &str = "traffic c: 60/s, 50% get 50% put, keys uniform of 100, 5 clients";

fn run_checked(lines: &[&str]) -> Session {
    let text = format!(
        "seed 1\nnetwork latency 1ms..3ms\nload 100 keys \"k{{n3}}\"\n{}\nexpect linearizable",
        lines.join("\n")
    );
    let session = run_to_end(LABS, &text);
    let violated = session.verdicts().into_iter().find(|verdict| verdict.holds != Some(true));
    assert_eq!(violated, None, "{text}");
    session
}

fn count_events(session: &Session, kind: &str) -> usize {
    session.events(0, u32::MAX).iter().filter(|event| event.kind == kind).count()
}

#[test]
fn removed_group_is_not_reused_on_down_nodes() {
    // With one region, the second group (n4 to n6) is empty and is removed. The region later splits
    // at 40 requests per second, and one half must migrate to a group on live nodes.
    run_checked(&[
        "shards 6 machines, 2 groups, 1 region, split-load 40/s, balance group-per-shard",
        "at 4s crash n4 n5 n6",
        &format!("at 5s {CLIENTS}"),
        "end 20s",
        "expect group-count >= 2",
        "expect shard-moves >= 1",
    ]);
}

#[test]
fn leader_hands_over_before_its_replica_is_removed() {
    // The only replica is the leader, so the placement driver cannot transfer the leadership first.
    run_checked(&[
        "shards 2 machines, 1 group, 1 shard, 1 replica, balance group-per-shard, election 1s..1.5s",
        &format!("at 3s {CLIENTS}"),
        "at 5s drain n1",
        "end 10s",
        "expect replica-moves = 1",
        "expect settled",
        // An election would fail requests and delay others by over a second.
        "expect failed = 0",
        "expect worst-p99 < 500ms",
    ]);
}

#[test]
fn replica_moved_off_down_node_is_not_recreated_on_restart() {
    let session = run_checked(&[
        "shards 4 machines, 1 group, 1 shard, balance group-per-shard",
        CLIENTS,
        "at 1s crash n1",
        // By now n1's replica has moved. Otherwise this second crash would cost the quorum.
        "at 9s crash n2",
        "at 12s restart n1",
        "at 13s crash n1",
        "at 13100ms restart n1",
        "end 13900ms",
        "expect replica-moves = 1",
        "expect failed = 0",
    ]);
    assert_eq!(count_events(&session, "replica-removed"), 1);
}

#[test]
fn steady_load_causes_few_moves_and_failed_leader_transfers_back_off() {
    let store = "shards 5 machines, 7 groups, 7 shards, balance group-per-shard";
    run_checked(&[
        store,
        CLIENTS,
        "end 60s",
        "expect leader-moves <= 3",
        "expect replica-moves <= 2",
    ]);
    let store = "shards 3 machines, 3 groups, 3 shards, balance group-per-shard";
    let session = run_checked(&[store, CLIENTS, "at 1s partition n1 | n2", "end 30s"]);
    assert!(count_events(&session, "leader-transfer") <= 4);
}

#[test]
fn breaker_opens_mid_scan_and_on_quorum_loss() {
    let timeouts = "timeout 200ms, deadline 3s, breaker 2";
    run_checked(&[
        &format!("shards 4 machines, 4 groups, 4 regions, 1 replica, balance off, {timeouts}"),
        &CLIENTS.replace("50% get 50% put", "40% get 40% put 20% scan"),
        "at 500ms crash n3",
        "end 12s",
        "expect p99 < 1s",
    ]);
    run_checked(&[
        &format!("shards 6 machines, 2 groups, 2 shards, {timeouts}"),
        CLIENTS,
        "at 2s partition n1 | n2",
        "at 2s partition n1 | n3",
        "at 2s partition n2 | n3",
        "end 12s",
        // Operations that were slow or failed only because they fanned out to a leaderless group or
        // queued behind a request to one.
        "expect affected-indirectly < 5%",
    ]);
}

#[test]
fn group_removed_by_the_operator_stays_removed() {
    let session = run_checked(&[
        "shards 4 machines, 2 groups, 2 shards, balance group-per-shard",
        CLIENTS,
        "at 1s leave g2",
        "end 6s",
        "expect group-count = 2",
        "expect settled",
    ]);
    let joins =
        |text: &str| session.events(0, u32::MAX).iter().any(|event| event.text.ends_with(text));
    assert!(joins("g3 joins") && !joins("g2 joins"));
}

#[test]
fn replica_move_to_an_unreachable_node_is_abandoned() {
    // The controllers, n6 to n8, reach n4 and choose it first, but the group does not reach it.
    let session = run_checked(&[
        "shards 5 machines, 1 group, 1 shard, balance group-per-shard",
        "at 1s c1: put k001 v",
        "partition n4 | n1 n2 n3",
        "at 1s drain n1",
        "end 12s",
        "expect replica-moves = 2",
        "expect settled",
    ]);
    let events = session.events(0, u32::MAX);
    assert!(events.iter().any(|event| event.text.contains("the group cannot reach the node")));
}

#[test]
fn servers_stop_polling_an_isolated_controller() {
    // The servers still reach n4, which never learns of the moves from the other controllers.
    run_checked(&[
        "shards 3 machines, 2 groups, 4 shards",
        "at 1s c1: put k001 v",
        "at 1s partition n4 | n5 n6",
        "at 3s move s0 to g2",
        "at 3s move s3 to g1",
        "end 8s",
        "expect settled",
    ]);
}

#[test]
fn write_during_a_cancellation_is_not_reported_lost_when_its_shard_returns() {
    run_checked(&[
        "shards 6 machines, 2 groups, 1 shard",
        "traffic c: 500/s, 100% put, keys uniform of 10000, 5 clients",
        "at 1s pause-move s0",
        "at 1200ms move s0 to g2",
        "at 1500ms cancel-move s0",
        "at 2s move s0 to g2",
        "at 2500ms move s0 to g1",
        "end 4s",
        "expect cancelled-moves = 1",
        "expect durable",
    ]);
}
