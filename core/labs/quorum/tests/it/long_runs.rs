//! The checkers catch each planted bug when it first does harm after three passes of pruning.

use shardlab_testkit::{assert_holds, run_headless, violations};

use crate::LABS;

/// Gives the checkers records to prune at 150, 180 and 210 s.
const WARM_UP: &str = "traffic warm: 2/s, 50% get 50% put, keys uniform of 8, 2 clients\n\
                       at 215s stop-traffic warm";

#[track_caller]
fn assert_caught_late(bug: &str, scenario: &str) {
    let correct = format!("{scenario}\n{WARM_UP}\nend 230s");
    assert_holds(&run_headless(LABS, &correct));
    let faulty = run_headless(LABS, &format!("{correct}\nbug {bug}"));
    assert!(!violations(&faulty).is_empty(), "{:#?}", faulty.verdicts());
}

#[test]
fn drop_hints_is_caught_late() {
    assert_caught_late(
        "drop-hints",
        "quorum 6 nodes, 3 replicas, sloppy, no anti-entropy\n\
         at 220s traffic c: 80/s, 100% put, keys uniform of 80, 4 clients\n\
         at 221s crash n1 n2 n3\n\
         at 223s stop-traffic c\n\
         at 224s restart n1 n2 n3\n\
         at 228s wipe n4\n\
         expect no-lost-writes",
    );
}

#[test]
fn hints_count_as_replicas_is_caught_late() {
    assert_caught_late(
        "hints-count-as-replicas",
        "quorum 6 nodes, 3 replicas, sloppy, no anti-entropy\n\
         at 220s traffic c: 100/s, 60% get 40% put, keys uniform of 60, 6 clients\n\
         at 221s crash n1 n2\n\
         at 224s crash n3 n4 n5 n6\n\
         at 224001ms restart n1 n2\n\
         expect quorum-intersection",
    );
}

#[test]
fn no_tombstones_is_caught_late() {
    assert_caught_late(
        "no-tombstones",
        "quorum 3 nodes, 3 replicas, no hints\n\
         at 1s c1: put x one\n\
         at 2s crash n3\n\
         at 3s c1: put x two\n\
         at 5s c1: delete x\n\
         at 224s restart n3\n\
         at 228s c2: get x\n\
         expect no-resurrection",
    );
}

#[test]
fn repair_ignores_versions_is_caught_late() {
    assert_caught_late(
        "repair-ignores-versions",
        "quorum 3 nodes, 3 replicas, no hints, no anti-entropy\n\
         at 220s traffic w: 20/s, 100% put, keys uniform of 8, 2 clients\n\
         at 221s crash n2\n\
         at 223s stop-traffic w\n\
         at 224s restart n2\n\
         at 225s traffic r: 20/s, 100% get, keys uniform of 8, 2 clients\n\
         expect quorum-intersection",
    );
}

#[test]
fn stale_gossip_is_caught_late() {
    assert_caught_late(
        "stale-gossip",
        "quorum 6 nodes, gossip 100ms\n\
         at 226s crash n3\n\
         expect membership-converged",
    );
}
