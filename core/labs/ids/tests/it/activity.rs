//! The measurements that the strip and the stage show for ID generators.

use shardlab_base::{Duration, Time};
use shardlab_lab_ids::view::view_model::{IdOrder, generators};
use shardlab_runtime::session::{ActivityBucket, Session};
use shardlab_testkit::{metric, run_strict};

use crate::LABS;

/// One of two clocks is set back by a second after two seconds.
fn run_with_policy(policy: &str) -> Session {
    let cluster = format!("ids snowflake, 2 nodes, 100/s each, unlimited ids, backwards {policy}");
    run_strict(LABS, &format!("{cluster}\nat 2s skew n1 -1s\nend 5s"))
}

fn buckets(session: &Session, from_millis: u64, to_millis: u64) -> Vec<ActivityBucket> {
    session.activity(0, Time(from_millis * 1_000), Time(to_millis * 1_000)).buckets
}

#[test]
fn waiting_for_the_clock_shows_as_unserved_load_and_then_as_latency() {
    let session = run_with_policy("wait");
    let stalled = buckets(&session, 2_250, 2_500)[0];
    assert_eq!((stalled.offered, stalled.completed, stalled.failed), (Some(50), 25, 0));
    let worst_p99 = |from, to| {
        let latencies = buckets(&session, from, to).into_iter().filter_map(|bucket| bucket.p99);
        latencies.max().expect("some request should complete")
    };
    assert!(worst_p99(0, 2_000) < Duration::millis(20));
    assert!((950_000..1_050_000).contains(&worst_p99(2_750, 3_250).0));
}

#[test]
fn anomalies_follow_their_cause_and_add_up_to_the_metrics() {
    let session = run_with_policy("trust");
    let after = buckets(&session, 2_000, 6_000);
    let duplicates: u64 = after.iter().map(|bucket| bucket.duplicate_ids).sum();
    let out_of_order: u64 = after.iter().map(|bucket| bucket.out_of_order_ids).sum();
    assert!(duplicates > 90 && out_of_order > 290);
    assert_eq!(duplicates as i64, metric(&session, "collisions"));
    assert_eq!(out_of_order as i64, metric(&session, "out-of-order"));
}

#[test]
fn the_view_marks_the_ids_and_pages_that_a_slow_clock_affects() {
    let view = generators(&run_with_policy("refuse"), 0).expect("the cluster should exist");
    assert_eq!(view.recent.len(), 12);
    assert!(view.recent.iter().all(|id| (id.order == IdOrder::OutOfOrder) == (id.worker_id == 1)));
    assert!(!view.leaves[0].was_halved && view.leaves.iter().any(|leaf| leaf.was_halved));
}
