//! The least evidence that each invariant of this lab accepts, and data loss that no event reveals.

use shardlab_runtime::session::Outcome;
use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence, verdict_on};

use crate::LABS;

/// Builds a scenario of three seconds. The groups are on n1 to n3, and the controllers are n4 to
/// n6.
macro_rules! store {
    ($options:literal $(, $line:expr)* $(,)?) => {
        concat!(
            "network latency 2ms\nend 3s\nshards 3 machines, 2 groups, poll 20ms, ",
            $options,
            $("\n", $line,)*
        )
    };
}

#[test]
fn invariants_need_evidence() {
    let runs = [
        EmptiestRun {
            invariant: "one-owner",
            holds: store!("2 shards", "at 1s move s0 to g2"),
            insufficient: &[
                store!("2 shards"),
                // The controller decides on the migration, but no group is there to perform it.
                store!("2 shards", "at 900ms crash n1 n2 n3", "at 1s move s0 to g2"),
            ],
        },
        EmptiestRun {
            invariant: "settled",
            holds: store!("2 shards", "at 1s move s0 to g2"),
            insufficient: &[
                store!("2 shards"),
                store!("2 shards", "at 900ms crash n1 n2 n3", "at 1s move s0 to g2"),
                // The groups or the controllers lose their disks after the migration.
                store!("2 shards", "at 1s move s0 to g2", "at 2s wipe n1 n2 n3"),
                store!("2 shards", "at 1s move s0 to g2", "at 2s wipe n4 n5 n6"),
                // The only disk that is left predates the migration.
                store!("2 shards", "at 500ms crash n3", "at 1s move s0 to g2", "at 2s wipe n1 n2"),
                // The controllers crash before they have persisted the second command.
                store!(
                    "2 shards",
                    "at 1s move s0 to g2\nat 2s move s0 to g1",
                    "at 2s crash n4 n5 n6\nat 2100ms restart n4 n5 n6",
                ),
            ],
        },
        EmptiestRun {
            invariant: "stable-snapshots",
            holds: store!(
                "1 region, versions 1s",
                "at 1s c1: put x 1",
                "at 2s c1: get x by snapshot"
            ),
            insufficient: &[
                store!("1 region, versions 1s", "at 1s c1: put x 1"),
                store!("1 region, versions 1s", "at 1s c1: put x 1", "at 2s c1: get y by snapshot"),
                // The read is refused, because its version has been collected.
                store!(
                    "1 region, versions 100ms",
                    "at 1s c1: put x 1\nat 1200ms c1: put x 2",
                    "at 2s c1: get x by snapshot 900ms ago",
                ),
            ],
        },
    ];
    assert_all_need_evidence(LABS, &runs);
}

#[test]
fn durable_depends_on_what_the_surviving_disks_hold() {
    for (faults, expected) in [
        ("at 2s wipe n1 n2", Outcome::Held),
        ("at 2s crash n1 n2 n3", Outcome::Held),
        ("at 500ms crash n3\nat 2s wipe n1", Outcome::Held),
        ("disk n1 n2 lie 5s\nat 2s crash n1\nat 2100ms wipe n3", Outcome::Held),
        // The surviving replica missed the write, or has itself just been replaced.
        ("at 500ms crash n3\nat 2s wipe n1 n2", Outcome::Failed),
        ("at 2s wipe n1\nat 2s restart n1\nat 2100ms wipe n2 n3", Outcome::Failed),
        // All disks had only pretended to sync the write.
        ("at 1s disk n1 n2 n3 lie 5s\nat 2s crash n1 n2 n3", Outcome::Failed),
        // The two that forgot the write elect a leader, whose log replaces the last copy.
        (
            "at 1s disk n1 n2 lie 5s\nat 2s crash n1 n2 n3\nat 2s disk n1 n2 lie 1us\n\
             at 2100ms restart n1 n2",
            Outcome::Failed,
        ),
    ] {
        let scenario = format!("{}\nat 1500ms c1: put x 1\n{faults}", store!("2 shards"));
        let verdict = verdict_on(LABS, "durable", &scenario);
        assert_eq!(verdict.outcome(), expected, "{}\n{scenario}", verdict.reason);
    }
}
