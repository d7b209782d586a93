//! The least evidence that each invariant of this lab accepts.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence, verdict_on};

use crate::LABS;

#[test]
fn invariants_need_evidence() {
    let runs = [EmptiestRun {
        invariant: "unique",
        holds: "ids snowflake, 1 nodes, 10/s each\nend 250ms",
        insufficient: &[
            // One ID cannot collide with another.
            "ids snowflake, 1 nodes, 10/s each\nend 150ms",
            // The generators are down, or cannot record the IDs that they would issue.
            "ids snowflake, 2 nodes, 10/s each\nat 1ms crash n1 n2\nend 1s",
            "ids snowflake, 2 nodes, 10/s each\ndisk fails 100%\nend 1s",
        ],
    }];
    assert_all_need_evidence(LABS, &runs);
}

#[test]
fn metrics_that_compare_ids_need_two_of_them() {
    for assertion in ["collisions = 0", "out-of-order = 0"] {
        let verdict_at = |end: &str| {
            verdict_on(LABS, assertion, &format!("ids snowflake, 1 nodes, 10/s each\nend {end}"))
        };
        assert!(verdict_at("150ms").is_untested(), "{assertion}");
        assert_eq!(verdict_at("250ms").holds, Some(true), "{assertion}");
    }
}
