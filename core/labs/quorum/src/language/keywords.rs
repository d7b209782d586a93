//! The scenario keywords of the quorum lab, with their help texts.
//!
//! The runtime uses these tables for the language reference, for completion and error messages, and
//! for the sentences of verdicts. In a metric's sentence, `{count}`, `{value}` and `{subject}` are
//! placeholders, and `[s]` or `[one|many]` follows the number.

use shardlab_base::text::{CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc};
use shardlab_base::{command_doc, keyword_doc};

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "quorum",
    "a leaderless store with N replicas per key, write quorum W and read quorum R",
)];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("quorum", "quorum   5 nodes, 3 replicas, read 2, write 2, sloppy")];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("nodes", "node count", "5 nodes"),
    keyword_doc!("replicas", "replication factor N", "3 replicas"),
    keyword_doc!("read", "read quorum R", "read 2"),
    keyword_doc!("write", "write quorum W", "write 2"),
    KeywordDoc::new("siblings", "keep concurrent writes as sibling values"),
    KeywordDoc::new("lww", "last write wins, by client wall-clock timestamps"),
    KeywordDoc::new("sloppy", "sloppy quorum, in which hints on fallback nodes count toward W"),
    keyword_doc!(
        "anti-entropy",
        "interval between Merkle tree comparisons",
        "anti-entropy every 1s"
    ),
    keyword_doc!(
        "tombstones",
        "minimum tombstone lifetime, extended while a node is down",
        "tombstones keep 10s"
    ),
    keyword_doc!("hints", "lifetime of undelivered hints", "hints keep 8s"),
    keyword_doc!(
        "gossip",
        "interval at which a node swaps heartbeats with a random peer",
        "gossip 100ms"
    ),
    keyword_doc!(
        "suspect-rounds",
        "silent gossip rounds before a peer is marked down",
        "suspect-rounds 10"
    ),
    keyword_doc!("wait", "coordinator timeout for replica responses", "wait 50ms"),
    keyword_doc!("timeout", "client timeout per attempt", "timeout 250ms"),
    keyword_doc!("deadline", "client deadline across all attempts", "deadline 1s"),
    keyword_doc!("no", "disable a feature", "no read-repair", "no anti-entropy, no hints"),
];

pub const CONSISTENCY_LEVELS: &[KeywordDoc] = &[
    KeywordDoc::new("ANY", "any one node, even if it only stores a hint; writes only"),
    KeywordDoc::new("ONE", "one replica"),
    KeywordDoc::new("TWO", "two replicas"),
    KeywordDoc::new("THREE", "three replicas"),
    KeywordDoc::new("QUORUM", "a majority of all replicas"),
    KeywordDoc::new("LOCAL_QUORUM", "a majority of the replicas in the coordinator's region"),
    KeywordDoc::new("ALL", "all replicas"),
];

/// Options that `no` can disable.
pub const NEGATABLE_OPTIONS: &[KeywordDoc] = &[
    KeywordDoc::new("read-repair", "reads do not repair stale replicas"),
    KeywordDoc::new("anti-entropy", "nodes do not compare Merkle trees periodically"),
    KeywordDoc::new("hints", "no hints are stored for unreachable replicas"),
];

pub const COMMANDS: &[CommandDoc] = &[
    command_doc!("repair", "run anti-entropy with all peers immediately", "repair n2"),
    command_doc!(
        "consistency",
        "set the consistency levels of all later gets and puts that name none",
        "consistency read ONE, write QUORUM"
    ),
];

/// Events that can trigger a scenario's `when` statement.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("marked-down", "gossip makes a node consider a peer down"),
    KeywordDoc::new("hinted", "a node stores a hint for an unreachable replica"),
    KeywordDoc::new("hint-delivered", "a hint is delivered to its replica"),
    KeywordDoc::new("siblings", "a read returns concurrent values"),
    KeywordDoc::new("read-repair", "a read repairs stale replicas"),
    KeywordDoc::new("quorum-failed", "a coordinator fails to reach a quorum"),
    KeywordDoc::new("tombstone-purged", "a tombstone is purged"),
];

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "siblings",
        "maximum number of siblings returned by one read",
        "the largest read returned {count} sibling version[s]",
    ),
    MetricDoc::count(
        "read-repairs",
        "reads that triggered read repair",
        "{count} read[s] triggered a repair",
    ),
    MetricDoc::count(
        "hints",
        "hints stored for unreachable replicas",
        "{subject} stored {count} hint[s] for unreachable replicas",
    )
    .requiring_operations(),
    MetricDoc::count(
        "hints-delivered",
        "hints delivered to their replicas",
        "{subject} delivered {count} hint[s]",
    ),
    MetricDoc::count(
        "expired-hints",
        "hints that expired before delivery",
        "{count} hint[s] expired before delivery",
    )
    .requiring_operations(),
    MetricDoc::count(
        "merkle-comparisons",
        "Merkle tree comparisons",
        "replicas compared Merkle trees {value} time[s]",
    ),
    MetricDoc::count(
        "repaired-records",
        "records updated by read repair or anti-entropy",
        "{subject} repaired {count} record[s]",
    ),
    MetricDoc::count(
        "tombstones-purged",
        "tombstones purged, summed over all replicas",
        "{subject} purged {count} tombstone[s]",
    ),
    MetricDoc::count(
        "quorum-failures",
        "attempts in which a coordinator failed to reach a quorum",
        "{count} attempt[s] failed to reach a quorum",
    )
    .requiring_operations(),
    MetricDoc::time(
        "convergence-time",
        "longest time until gossip told every node of a crash or restart",
        "{subject} took {value} to agree on a crash or restart",
    ),
    MetricDoc::count(
        "false-suspicions",
        "times that gossip made a node suspect a peer that had not crashed",
        "{subject} marked a running node down {value} time[s]",
    ),
    MetricDoc::count(
        "divergent-keys",
        "keys whose replicas currently diverge",
        "replicas disagreed on {count} key[s]",
    ),
    MetricDoc::count(
        "checked-reads",
        "reads required by quorum intersection to observe the latest acknowledged write",
        "{count} [read was|reads were] guaranteed to see the latest write",
    )
    .requiring_operations(),
    MetricDoc::count(
        "missed-reads",
        "reads that missed the latest acknowledged write despite quorum intersection",
        "{count} read[s] missed the latest write despite overlapping quorums",
    )
    .requiring_operations(),
];

pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "quorum-intersection",
        help: "a read observes the latest acknowledged write if their quorums intersect and no \
               other write was concurrent",
        held: "reads saw the latest write whenever quorums overlapped",
        violated: "a read missed the latest write although the quorums should overlap",
    },
    InvariantDoc {
        keyword: "no-lost-writes",
        help: "an acknowledged write is on as many disks as acknowledged it, and survives while \
               fewer of them fail",
        held: "writes were as durable as their acknowledgements promised",
        violated: "an acknowledged write was lost, or was on too few disks",
    },
    InvariantDoc {
        keyword: "membership-converged",
        help: "at the end of the run, gossip has told every node which are down or paused",
        held: "every node knew which were down",
        violated: "a node misjudged which were down",
    },
    InvariantDoc {
        keyword: "converged",
        help: "the replicas of each key hold the same values at the end of the run",
        held: "all replicas held the same values",
        violated: "replicas held different values",
    },
    InvariantDoc {
        keyword: "no-resurrection",
        help: "a read whose quorum intersects that of an acknowledged delete never returns the \
               deleted value",
        held: "deleted values stayed deleted",
        violated: "a deleted value came back",
    },
];

pub const SUGGESTED_EXPECTATION: &str = "expect quorum-intersection";
