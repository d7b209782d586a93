//! The least evidence that each invariant of this lab accepts.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence};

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
