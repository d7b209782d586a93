//! Damaged disks, dead coordinators, expired hints and writes that outlive a tombstone.

use shardlab_testkit::{assert_holds, run_headless, run_strict};

use crate::LABS;

#[track_caller]
fn check(scenario: &str) {
    assert_holds(&run_headless(LABS, scenario));
}

/// Only n1 and n2 store the write. With n1 down, the corrupt n2 and n3 must not form a read quorum.
#[test]
fn a_corrupt_record_is_not_read_as_absent() {
    check(
        "quorum 3 nodes, no hints, no anti-entropy\n\
         at 0.1s crash n3\n\
         at 0.5s c1: put x 1\n\
         at 2s corrupt n2\n\
         at 2s crash n1\n\
         at 2s restart n2 n3\n\
         at 3s c1: get x\n\
         at 5s restart n1\n\
         at 6s c1: get x\n\
         end 7s\n\
         expect fresh\n\
         expect quorum-intersection\n\
         expect failed = 1",
    );
}

#[test]
fn a_single_node_serves_again_after_a_wipe() {
    check(
        "quorum 1 node, 1 replica\n\
         at 0.5s wipe n1\n\
         at 1s restart n1\n\
         at 1.5s c1: put x 1\n\
         at 2s restart n1\n\
         at 2.5s c1: get x\n\
         end 3s\n\
         expect fresh\n\
         expect failed = 0",
    );
}

#[test]
fn a_write_at_any_succeeds_while_one_node_is_up() {
    for key in ["a", "b", "c", "d", "e", "f"] {
        check(&format!(
            "quorum 8 nodes\n\
             at 0.5s crash n1 n2 n3 n4 n5 n6 n7\n\
             at 1s c1: put {key} 1 by ANY\n\
             end 3s\n\
             expect failed = 0\n\
             expect durable"
        ));
    }
}

/// A hint that expired in flight must not keep later hints to one batch per handoff interval.
#[test]
fn expired_hints_do_not_slow_down_later_handoffs() {
    check(
        "quorum 3 nodes, hints keep 2s, no anti-entropy, no read-repair\n\
         at 0.1s crash n3\n\
         at 0.2s traffic early: 20/s, 100% put, keys uniform of 1\n\
         at 1s stop-traffic early\n\
         at 5s traffic late: 400/s, 100% put, keys uniform of 1000\n\
         at 5.5s stop-traffic late\n\
         at 6s restart n3\n\
         end 6.6s\n\
         expect expired-hints > 0\n\
         expect hints-delivered > 150",
    );
}

#[test]
fn a_write_that_outlives_its_tombstone_is_reported() {
    assert_holds(&run_strict(
        LABS,
        "quorum 1 node, 1 replica, tombstones keep 400ms\n\
         network latency 5ms\n\
         at 100ms c1: put x 1\n\
         at 101ms duplicate c1 -> n1\n\
         at 101ms delay c1 -> n1 by 3s\n\
         at 1s c1: delete x\n\
         at 4s c1: get x\n\
         end 5s\n\
         expect not no-resurrection\n\
         expect not fresh",
    ));
}
