//! The emptiest runs in which the invariants of the Raft lab hold.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence};

use crate::LABS;

/// A leader is elected and commits the empty entry with which every term begins.
const ELECTION: &str = "raft 3 nodes\nend 1s";
const NO_LEADER: &str = "raft 3 nodes\nat 1ms crash n2 n3\nat 500ms c1: put x 1\nend 2s";
const ALL_DOWN: &str = "raft 3 nodes\nat 1ms crash n1 n2 n3\nend 1s";
const SINGLE_NODE: &str = "raft 1 node\nat 500ms c1: put x 1\nend 1s";
const ONE_WRITE: &str = "raft 3 nodes\nat 1s c1: put x 1\nend 2s";
const ABSENT_READ: &str = "raft 3 nodes\nat 1s c1: get x\nend 2s";
const WIPED_AT_END: &str = "raft 3 nodes\nat 1s c1: put x 1\nat 1.5s wipe n1 n2 n3\nend 2s";
const LOADED_AND_WIPED: &str = "raft 3 nodes\nload 5 keys \"k{n}\"\nat 1s wipe n1 n2 n3\nend 2s";

const fn needs_election(invariant: &'static str) -> EmptiestRun<'static> {
    EmptiestRun { invariant, holds: ELECTION, insufficient: &[NO_LEADER, ALL_DOWN] }
}

/// An invariant that compares replicas with each other.
const fn needs_two_replicas(invariant: &'static str) -> EmptiestRun<'static> {
    EmptiestRun { invariant, holds: ONE_WRITE, insufficient: &[NO_LEADER, ALL_DOWN, SINGLE_NODE] }
}

const RUNS: &[EmptiestRun<'_>] = &[
    needs_election("agreement"),
    needs_election("election-safety"),
    needs_election("one-vote"),
    needs_election("leader-append-only"),
    needs_election("committed-entries-retained"),
    needs_election("monotonic-term-and-commit"),
    needs_two_replicas("log-matching"),
    needs_two_replicas("state-machine-safety"),
    needs_two_replicas("same-digest"),
    EmptiestRun {
        invariant: "leader-completeness",
        holds: "raft 3 nodes\nat 1s crash leader\nend 2s",
        insufficient: &[NO_LEADER, ELECTION, ONE_WRITE],
    },
    EmptiestRun {
        invariant: "majority-durable",
        holds: ELECTION,
        insufficient: &[NO_LEADER, "raft 3 nodes\ndisk lie 5s\nat 1s c1: put x 1\nend 2s"],
    },
    EmptiestRun {
        invariant: "available",
        holds: ABSENT_READ,
        insufficient: &[
            NO_LEADER,
            WIPED_AT_END,
            "raft 3 nodes\nload 5 keys \"k{n}\"\nat 1ms crash n2 n3\nat 900ms c1: get k1\nend 1s",
        ],
    },
    EmptiestRun {
        invariant: "durable",
        holds: ONE_WRITE,
        insufficient: &[ELECTION, NO_LEADER, ABSENT_READ, WIPED_AT_END, LOADED_AND_WIPED],
    },
    EmptiestRun {
        invariant: "replicated",
        // Full replication refers to the current members.
        holds: "raft 3 nodes\nat 1s members n1 n2\nat 2s c1: put x 1\nend 4s",
        insufficient: &[
            ELECTION,
            NO_LEADER,
            WIPED_AT_END,
            "raft 3 nodes\nload 5 keys \"k{n}\"\nat 1s wipe n3\nend 2s",
            "raft 3 nodes\nat 1s c1: put x 1\nat 1.5s crash n1 n2 n3\nend 2s",
            "raft 3 nodes\nat 1s join n4\nat 2s partition n4 | others\nat 2.5s c1: put x 1\nend 4s",
        ],
    },
    EmptiestRun {
        invariant: "fresh",
        holds: "raft 3 nodes\nat 1s c1: put x 1\nat 1.5s c1: get x\nend 2s",
        insufficient: &[NO_LEADER, ONE_WRITE, ABSENT_READ],
    },
    EmptiestRun {
        invariant: "linearizable",
        holds: ONE_WRITE,
        insufficient: &[ELECTION, NO_LEADER],
    },
];

#[test]
fn no_invariant_holds_without_evidence() {
    assert_all_need_evidence(LABS, RUNS);
}
