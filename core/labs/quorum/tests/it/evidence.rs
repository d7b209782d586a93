//! The emptiest runs in which the invariants of the leaderless store hold.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence};

use crate::LABS;

const IDLE: &str = "quorum 3 nodes\nend 2s";
const ONE_WRITE: &str = "quorum 3 nodes\nat 1s c1: put x 1\nend 2s";
const WRITE_THEN_READ: &str = "quorum 3 nodes\nat 1s c1: put x 1\nat 1.5s c1: get x\nend 2s";
const ABSENT_READ: &str = "quorum 3 nodes\nat 1s c1: get x\nend 2s";
/// The write reaches one replica, which is too few.
const ONLY_FAILURES: &str =
    "quorum 3 nodes\nat 0.1s crash n2 n3\nat 0.5s c1: put x 1\nat 2s c1: get x\nend 4s";
const WIPED_AT_END: &str = "quorum 3 nodes\nat 1s c1: put x 1\nat 1.5s wipe n1 n2 n3\nend 2s";
const CORRUPTED_AT_END: &str =
    "quorum 3 nodes\nat 1s c1: put x 1\nat 1.5s corrupt n1 n2 n3\nend 2s";
const UNSYNCED_AT_END: &str =
    "quorum 3 nodes\ndisk lie 2s\nat 1s c1: put x 1\nat 1.5s crash n1 n2 n3\nend 2s";

/// n3 misses a write and receives it later.
macro_rules! repaired_then {
    ($ending:literal) => {
        concat!(
            "quorum 3 nodes\nat 0.1s crash n3\nat 0.5s c1: put x 1\nat 2s restart n3\nend 5s\n",
            $ending
        )
    };
}

const RUNS: &[EmptiestRun<'_>] = &[
    EmptiestRun {
        invariant: "quorum-intersection",
        holds: WRITE_THEN_READ,
        insufficient: &[
            IDLE,
            ONE_WRITE,
            ABSENT_READ,
            ONLY_FAILURES,
            "quorum 3 nodes, read 1, write 1\nat 1s c1: put x 1\nat 1.5s c1: get x\nend 2s",
        ],
    },
    EmptiestRun {
        invariant: "no-lost-writes",
        holds: "quorum 3 nodes\nat 1s c1: put x 1\nat 1.5s wipe n1\nend 2s",
        insufficient: &[
            IDLE,
            ONE_WRITE,
            ONLY_FAILURES,
            WIPED_AT_END,
            UNSYNCED_AT_END,
            "quorum 3 nodes\nat 1s c1: put x 1\nat 1.5s wipe n1 n2 n3\nat 2s restart n1 n2 n3\nend 3s",
            // One lost copy is rebuilt, but then the write survives only in the nodes' memory.
            "quorum 3 nodes\nat 0.1s c1: put x 1\nat 0.3s wipe n1\nat 0.4s restart n1\n\
             at 3s corrupt n1 n2 n3\nend 4s",
        ],
    },
    EmptiestRun {
        invariant: "converged",
        holds: repaired_then!(""),
        insufficient: &[
            IDLE,
            ONE_WRITE,
            repaired_then!("at 4.5s wipe n1"),
            repaired_then!("at 4.5s wipe n1 n2 n3"),
        ],
    },
    EmptiestRun {
        invariant: "no-resurrection",
        holds: "quorum 3 nodes\nat 0.5s c1: put x 1\nat 1s c1: delete x\nat 1.5s c1: get x\nend 2s",
        insufficient: &[
            IDLE,
            WRITE_THEN_READ,
            "quorum 3 nodes\nat 0.5s c1: put x 1\nat 1s c1: delete x\nend 2s",
            "quorum 3 nodes\nat 1s c1: delete x\nat 1.5s c1: get x\nend 2s",
        ],
    },
    EmptiestRun {
        invariant: "membership-converged",
        holds: "quorum 3 nodes, gossip 100ms\nat 0.5s crash n3\nend 3s",
        insufficient: &[
            "quorum 3 nodes, gossip 100ms\nend 3s",
            "quorum 3 nodes, gossip 100ms\nat 0.5s crash n3\nat 2.5s crash n1 n2\nend 3s",
        ],
    },
    EmptiestRun {
        invariant: "available",
        holds: ABSENT_READ,
        insufficient: &[IDLE, ONLY_FAILURES, WIPED_AT_END],
    },
    EmptiestRun {
        invariant: "durable",
        holds: ONE_WRITE,
        insufficient: &[
            IDLE,
            ABSENT_READ,
            ONLY_FAILURES,
            WIPED_AT_END,
            CORRUPTED_AT_END,
            UNSYNCED_AT_END,
            // The delete is lost, and the value survives on n3.
            "quorum 3 nodes\nat 0.5s c1: put x 1\nat 1s crash n3\nat 2s c1: delete x\nat 3s wipe n1 n2\nend 4s",
        ],
    },
    EmptiestRun {
        invariant: "replicated",
        holds: ONE_WRITE,
        insufficient: &[IDLE, ONLY_FAILURES, WIPED_AT_END, CORRUPTED_AT_END],
    },
    EmptiestRun {
        invariant: "fresh",
        holds: WRITE_THEN_READ,
        insufficient: &[IDLE, ONE_WRITE, ABSENT_READ, ONLY_FAILURES],
    },
    EmptiestRun {
        invariant: "linearizable",
        holds: ONE_WRITE,
        insufficient: &[IDLE, ONLY_FAILURES],
    },
];

#[test]
fn no_invariant_holds_without_evidence() {
    assert_all_need_evidence(LABS, RUNS);
}
