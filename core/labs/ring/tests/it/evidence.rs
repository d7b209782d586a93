//! The emptiest runs in which the invariants shared by all key-value stores hold on a ring.

use shardlab_runtime::client::keywords::INVARIANTS;
use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence};
use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

const IDLE: &str = "ring 1 node\nend 3s";
const ONE_WRITE: &str = "ring 1 node\nat 1s c1: put x 1\nend 3s";
const WRITE_THEN_READ: &str = "ring 1 node\nat 1s c1: put x 1\nat 2s c1: get x\nend 3s";
const ABSENT_READ: &str = "ring 1 node\nat 1s c1: get x\nend 3s";
const ONLY_DELETE: &str = "ring 1 node\nat 1s c1: delete x\nat 2s c1: get x\nend 3s";
const ONLY_FAILURES: &str =
    "ring 1 node\nat 0.5s crash n1\nat 1s c1: put x 1\nat 1s c1: get x\nend 3s";
/// The write reaches the node, but no reply reaches the client.
const UNACKNOWLEDGED: &str = "ring 1 node\nat 0.5s partition n1 -> c1\nat 1s c1: put x 1\nend 3s";
const WIPED_AT_END: &str =
    "ring 1 node\nat 1s c1: put x 1\nat 2s c1: get x\nat 2.5s wipe n1\nend 3s";
const DOWN_AT_END: &str = "ring 1 node\nat 1s c1: put x 1\nat 2s crash n1\nend 3s";

const RUNS: &[EmptiestRun<'_>] = &[
    EmptiestRun {
        invariant: "available",
        holds: ABSENT_READ,
        insufficient: &[
            IDLE,
            ONLY_FAILURES,
            DOWN_AT_END,
            // The only operation is still in flight.
            "ring 1 node\nload 5 keys \"k{n}\"\nat 0.5s partition n1 | c1\nat 1s c1: get k1\nend 1.5s",
            // The second operation hangs, but its deadline lies beyond the end of the run.
            "ring 1 node, deadline 60s\nat 1s c1: put x 1\nat 2s partition n1 | c1\nat 3s c1: get x\nend 9s",
        ],
    },
    EmptiestRun {
        invariant: "durable",
        holds: ONE_WRITE,
        insufficient: &[
            IDLE,
            ABSENT_READ,
            ONLY_DELETE,
            ONLY_FAILURES,
            UNACKNOWLEDGED,
            WIPED_AT_END,
            // Only n1 stores the delete, so its loss brings back the value on n2.
            "ring 2 nodes, 2 replicas\nat 0.5s c1: put x 1\nat 1s crash n2\nat 2s c1: delete x\nat 3s wipe n1\nend 4s",
            "ring 1 node\nat 1s c1: put x 1\nat 2s corrupt n1\nend 3s",
            "ring 1 node\ndisk n1 lie 2s\nat 1s c1: put x 1\nat 2s crash n1\nend 3s",
        ],
    },
    EmptiestRun {
        invariant: "replicated",
        holds: ONE_WRITE,
        insufficient: &[IDLE, ONLY_DELETE, UNACKNOWLEDGED, WIPED_AT_END, DOWN_AT_END],
    },
    EmptiestRun {
        invariant: "fresh",
        holds: WRITE_THEN_READ,
        insufficient: &[
            IDLE,
            ONE_WRITE,
            ABSENT_READ,
            ONLY_DELETE,
            ONLY_FAILURES,
            // A delete with an unknown outcome would excuse any absence.
            "ring 1 node\nat 0.5s c1: put x 1\nat 0.6s partition n1 -> c2\nat 1s c2: delete x\nat 2.5s c1: get x\nend 3s",
        ],
    },
    EmptiestRun {
        invariant: "linearizable",
        holds: ONE_WRITE,
        insufficient: &[IDLE, ONLY_FAILURES, UNACKNOWLEDGED],
    },
];

#[test]
fn no_invariant_holds_without_evidence() {
    for keyword in INVARIANTS.iter().map(|invariant| invariant.keyword) {
        assert!(RUNS.iter().any(|run| run.invariant == keyword), "`{keyword}` has no entry");
    }
    assert_all_need_evidence(LABS, RUNS);
}

#[test]
fn the_share_of_several_nodes_is_the_sum_of_their_shares() {
    assert_holds(&run_headless(
        LABS,
        "ring 3 nodes\ngroup trio: n1 n2 n3\nload 300 keys \"k{n}\"\nend 1s\nexpect share(trio) = 100%",
    ));
}
