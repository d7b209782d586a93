//! Corrupt disks, slow followers, and the faults that the nemesis may combine.

use shardlab_runtime::scenario::nemesis::expand_source;
use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

#[test]
fn a_node_with_a_corrupt_log_is_repaired_from_the_others() {
    for seed in 1..=5 {
        assert_holds(&run_headless(
            LABS,
            &format!(
                "seed {seed}\n\
                 raft 3 nodes\n\
                 traffic c: 30/s, 50% get 50% put, keys uniform of 5\n\
                 at 2s corrupt n2\n\
                 at 2s restart n2\n\
                 at 5s stop-traffic c\n\
                 end 6s\n\
                 expect agreement\n\
                 expect linearizable\n\
                 expect durable\n\
                 expect replicated"
            ),
        ));
    }
}

#[test]
fn a_wiped_log_leaves_the_chart() {
    let text = "raft 3 nodes\nat 1s c1: put x 1\nat 2s wipe n1 n2 n3\nend 3s";
    let lengths = run_headless(LABS, text).series("log").unwrap_or_default().values;
    assert!(lengths.iter().any(|length| *length > 0.0));
    assert_eq!(lengths.last(), Some(&0.0));
}

/// The writes arrive several times faster than the link to n3 can carry them, and then stop.
#[test]
fn a_follower_on_a_saturated_link_is_reported_and_catches_up_afterwards() {
    let scenario = |end: &str, expectation: &str| {
        format!(
            "raft 3 nodes, snapshot every 4kB\n\
             load 50 keys \"k{{n}}\", values 1kB\n\
             traffic c: 60/s, 100% put, values 1kB\n\
             at 1ms crash n3\n\
             at 2s link n1 n2 -> n3 bandwidth 20kB/s\n\
             at 2s restart n3\n\
             at 6s stop-traffic c\n\
             end {end}\n\
             expect {expectation}"
        )
    };
    assert_holds(&run_headless(LABS, &scenario("6s", "not replicated")));
    assert_holds(&run_headless(LABS, &scenario("60s", "replicated")));
}

#[test]
fn the_nemesis_never_crashes_the_leader_while_a_disk_lies() {
    let (mut leader_crashes, mut lies) = (0, 0);
    for seed in 1..=20 {
        let scenario = format!(
            "seed {seed}\nraft 5 nodes\nend 30s\n\
             nemesis crash lie, every 200ms..600ms, lasting 300ms..1s, until 25s, target leader"
        );
        let mut lying_disks = 0;
        for line in expand_source(LABS, &scenario).expect("the scenario has a nemesis").lines() {
            if line.starts_with("at ") && line.contains(" lie ") {
                lying_disks += 1;
                lies += 1;
            } else if line.ends_with(" honest") {
                lying_disks -= 1;
            } else if line.ends_with("crash leader") {
                assert_eq!(lying_disks, 0, "seed {seed}: {line}");
                leader_crashes += 1;
            }
        }
    }
    assert!(leader_crashes > 20 && lies > 20, "{leader_crashes} crashes, {lies} lying disks");
}
