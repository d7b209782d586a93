//! Scenario keywords of the quorum lab.

use shardlab_base::text::KeywordDoc;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[(
    "quorum",
    "a store without a leader: each key has N homes, a write waits for W, a read for R",
)];

pub const EXAMPLES: &[KeywordDoc] =
    &[("quorum", "quorum   5 nodes, 3 replicas, read 2, write 2, sloppy")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("nodes", "how many nodes: 5 nodes"),
    ("replicas", "copies of each key, N: 3 replicas"),
    ("read", "copies that a read waits for, R: read 2"),
    ("write", "copies that a write waits for, W: write 2"),
    ("siblings", "values that did not see each other stay side by side"),
    ("lww", "last write wins, by the wall clocks of clients"),
    ("sloppy", "a node that stands in for a home counts for a write"),
    ("anti-entropy", "how often a node compares hashes with another: anti-entropy every 1s"),
    (
        "tombstones",
        "how long deletes are remembered at least, beside while a node is away: tombstones keep 10s",
    ),
    ("hints", "how long hints for a home are kept: hints keep 8s"),
    ("wait", "how long a coordinator waits for copies: wait 50ms"),
    ("timeout", "how long a client waits for one answer: timeout 250ms"),
    ("deadline", "how long a client tries in all: deadline 1s"),
    ("no", "without: no read-repair, no anti-entropy, no hints"),
];

pub const CONSISTENCY_LEVELS: &[KeywordDoc] = &[
    ("ANY", "for a write: anybody, even if it only keeps a hint"),
    ("ONE", "one copy"),
    ("TWO", "two copies"),
    ("THREE", "three copies"),
    ("QUORUM", "more than half of all copies"),
    ("LOCAL_QUORUM", "more than half of the copies in the coordinator's region"),
    ("ALL", "every copy"),
];

/// Options that `no` can disable.
pub const NEGATABLE_OPTIONS: &[KeywordDoc] = &[
    ("read-repair", "reads repair no copies"),
    ("anti-entropy", "nodes never compare what they hold"),
    ("hints", "nobody keeps anything for a home that is away"),
];

pub const COMMANDS: &[KeywordDoc] =
    &[("repair", "let nodes compare what they hold with all others, now: repair n2")];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("hinted", "a node keeps a hint for a home that is away"),
    ("handed-over", "a home is given what was kept for it"),
    ("siblings", "a read finds values that did not see each other"),
    ("read-repair", "a read repairs copies that are behind"),
    ("unmet", "a coordinator has too few answers"),
    ("collected", "a tombstone is forgotten"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("siblings", "values that a read found side by side, at most"),
    ("read-repairs", "reads that repaired copies"),
    ("hints", "hints that were kept for homes that were away"),
    ("handed-over", "hints that their homes were given"),
    ("expired-hints", "hints that were given up for their age"),
    ("compared", "times that two nodes compared hashes"),
    ("repaired-records", "records that repairs and anti-entropy brought to copies"),
    ("collected", "tombstones that were forgotten, counting each copy"),
    ("unmet", "operations for which a coordinator had too few answers"),
    ("behind", "keys whose homes hold different values now"),
    ("judged-reads", "reads that had to see the last acknowledged write"),
    ("missed-reads", "of these, reads that missed it"),
];

/// Metrics that are meaningless without client operations.
pub const OPERATION_METRICS: &[&str] = &["judged-reads", "missed-reads"];

pub const INVARIANTS: &[KeywordDoc] = &[
    (
        "sees-last",
        "a read whose copies overlap those of the last acknowledged write, which no write overlapped, sees it",
    ),
    ("kept", "no acknowledged write is lost while fewer copies are lost than had it"),
    ("converged", "the homes of each key hold the same values, at the end"),
    ("deleted-stays", "no read that overlaps an acknowledged delete finds what it deleted"),
];

pub const SUGGESTED_EXPECTATION: &str = "expect sees-last";
