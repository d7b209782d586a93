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
fn drop_early_is_caught_late() {
    assert_caught_late(
        "drop-early",
        "network latency 1ms..2ms, bandwidth 500kB/s\n\
         ring 4 nodes, 150 vnodes\n\
         load 8000 keys \"user:{n}\", values 1kB\n\
         at 221s join n5\n\
         at 221.3s wipe n5\n\
         expect durable",
    );
}

#[test]
fn early_ack_is_caught_late() {
    assert_caught_late(
        "early-ack",
        "disk write 200us, sync 20ms\n\
         ring 3 nodes, 64 vnodes\n\
         at 220s traffic c: 200/s, 100% put, keys uniform of 200, 20 clients\n\
         at 221s stop-traffic c\n\
         at 221s crash n2\n\
         at 222s restart n2\n\
         at 224s traffic r: 300/s, 100% get, keys uniform of 200\n\
         expect fresh",
    );
}

#[test]
fn no_forward_is_caught_late() {
    assert_caught_late(
        "no-forward",
        "network latency 1ms..2ms, bandwidth 500kB/s\n\
         ring 4 nodes, 150 vnodes\n\
         load 8000 keys \"user:{n}\", values 1kB\n\
         at 220s traffic c: 200/s, 20% get 80% put, keys hot 10% gets 90%, 10 clients\n\
         at 221s join n5\n\
         expect durable",
    );
}

#[test]
fn no_lease_is_caught_late() {
    assert_caught_late(
        "no-lease",
        "ring 3 nodes, 3 replicas\n\
         at 1s c1: put x 0\n\
         at 2s c1: put x 1\n\
         at 221.5s c2: get x\n\
         at 222s partition n1 c2 | others\n\
         at 224.5s c1: put x 2\n\
         at 225.5s c2: get x\n\
         at 225.5s c1: get x\n\
         expect fresh",
    );
}

#[test]
fn volatile_map_is_caught_late() {
    assert_caught_late(
        "volatile-map",
        "directory 3 nodes\n\
         load 600 keys \"{tenant}:{n}\", values 200B\n\
         at 220s traffic app: 100/s, 90% get 10% put, keys uniform, 8 clients\n\
         at 221s move t1 to n3\n\
         at 223s crash controller\n\
         at 223.5s restart controller\n\
         at 225s crash n2\n\
         at 225.5s restart n2\n\
         expect failed = 0",
    );
}

/// The owners ignore new writes after the first minute of the partition.
#[test]
fn writes_resume_after_a_long_partition_between_owners() {
    assert_holds(&run_headless(
        LABS,
        "ring 2 nodes, 2 replicas\n\
         traffic c: 1/s, 100% put, keys uniform of 8\n\
         at 1s partition n1 | n2\n\
         at 200s heal\n\
         at 202s traffic r: 20/s, 100% get, keys uniform of 8\n\
         end 215s\n\
         expect durable\n\
         expect fresh\n\
         expect eventually available within 5s",
    ));
}
