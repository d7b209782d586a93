//! The scenario keywords of the transactions lab, with their help texts. The runtime uses these
//! tables to parse scenarios, to complete words in the editor and to print the reference. The crate
//! root defines the terms.

use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, Listing, MetricDoc, StallEffect,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::shared_keywords;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "database",
    "a teaching model of real products' isolation levels, separate from sql",
)];

/// The options of the `database` statement. Each text ends with a usage example after the colon.
pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("rows", "the number of generated rows and their initial value", "100 rows = 10"),
    keyword_doc!(
        "replicas",
        "the number of Raft replicas; commits require a majority",
        "3 replicas"
    ),
    keyword_doc!(
        "election",
        "the Raft election timeout range, which must exceed the round-trip time",
        "election 1s..2s"
    ),
    keyword_doc!("clients", "closed-loop clients and their workload", "32 clients increment"),
    keyword_doc!(
        "deadlocks",
        "the deadlock policy (detect, wound-wait or wait-die)",
        "deadlocks wound-wait"
    ),
    keyword_doc!(
        "timestamps",
        "the timestamp source (an oracle or a hybrid logical clock)",
        "timestamps hybrid"
    ),
    keyword_doc!("zipf", "the Zipf exponent that skews access toward the first rows", "zipf 0.99"),
    keyword_doc!(
        "backoff",
        "the initial and maximum retry backoff after an abort",
        "backoff 1ms..50ms"
    ),
];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("database", "database a: repeatable-read, x = 10, y = 20")];

/// The kinds of step. In each example, `t1:` names the session that runs it.
pub const STEPS: &[CommandDoc] = &[
    command_doc!(
        "begin",
        "begins a transaction, optionally with an isolation level, read only, deferrable, or as of \
         a commit or time",
        "t1: begin serializable"
    ),
    command_doc!("read", "reads rows, optionally locking them for update", "t1: read x y"),
    command_doc!("write", "updates existing rows", "t1: write x = x + 5"),
    command_doc!("insert", "inserts a row", "t1: insert z = 30"),
    command_doc!("remove", "deletes rows", "t1: remove where value = 20"),
    command_doc!("commit", "commits the session's transaction", "t1: commit"),
    command_doc!("abort", "rolls back the session's transaction", "t1: abort"),
    command_doc!("savepoint", "sets a savepoint", "t1: savepoint a"),
    command_doc!(
        "rollback",
        "rolls back to a savepoint, or the whole transaction",
        "t1: rollback to a"
    ),
    command_doc!("release", "releases a savepoint and keeps the work done since", "t1: release a"),
];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("blocked", "a scripted statement blocked on another transaction"),
    KeywordDoc::new("committed", "a scripted transaction was committed"),
    KeywordDoc::new("aborted", "a scripted transaction was aborted"),
];

/// Each metric's keyword, its help text and the sentence that reports it in a verdict. In that
/// sentence, brackets enclose the plural ending, or the singular and plural forms.
pub const METRICS: &[MetricDoc] = &[
    shared_keywords::COMMITS,
    MetricDoc::count(
        "aborts",
        "aborted transactions, in total or for one session",
        "{count} transaction[s] aborted",
    ),
    MetricDoc::count(
        "forced-aborts",
        "transactions aborted by the database, in total or for one session",
        "the database aborted {count} transaction[s]",
    ),
    MetricDoc::count(
        "lock-waits",
        "scripted statements that blocked on another transaction, in total or for one session",
        "{count} statement[s] waited for another transaction",
    ),
    MetricDoc::count(
        "anomalies",
        "distinct kinds of isolation anomaly in the history",
        "{subject} showed {count} [kind|kinds] of anomaly",
    )
    .with_sentence_at(0, "{subject} showed no anomalies"),
    MetricDoc::count(
        "write-skews",
        "the kinds of anomaly in the history that are write skew, on rows or by phantoms",
        "{subject} showed {count} [kind|kinds] of write skew",
    )
    .with_listing(Listing::Never),
    MetricDoc::count(
        "serialization-failures",
        "scripted statements that failed in order to keep the history serializable",
        "{count} statement[s] ended in a serialization failure",
    )
    .with_listing(Listing::Never),
    MetricDoc::count(
        "total",
        "the sum of all committed row values, which transfers should preserve",
        "the rows added up to {value}",
    ),
    MetricDoc::count(
        "drift",
        "the difference between the actual and expected sum of all rows; reveals lost updates",
        "the sum of all rows was off by {value}",
    )
    .with_sentence_at(0, "the sum of all rows was correct"),
    shared_keywords::ABORT_RATE,
    shared_keywords::UNKNOWN_COMMITS,
    MetricDoc::count(
        "unfinished-transactions",
        "client transactions in progress, or with an unknown outcome",
        "{count} [transaction was|transactions were] left unfinished",
    ),
    MetricDoc::count(
        "starved-transactions",
        "transactions, finished or not, whose client waited a second or more",
        "{count} transaction[s] took a second or more",
    ),
    MetricDoc::count(
        "tracked-reads",
        "reads tracked by serializable snapshot isolation (SSI) during the workload",
        "{subject} tracked {count} read[s] to detect conflicts",
    ),
    MetricDoc::fraction(
        "wasted",
        "the fraction of client statements spent on aborted or timed-out attempts",
        "{subject} wasted {value} of the statements on failed attempts",
    )
    .with_stall_effect(StallEffect::RaisesShare),
    MetricDoc::count(
        "value",
        "the committed value of the row named in parentheses",
        "the committed value of {subject} was {value}",
    ),
    MetricDoc::count(
        "last-read",
        "the value that a session last read from a row: last-read(t1.x)",
        "{subject} last read {row} as {value}",
    ),
];

/// Generic client metrics that workloads also report.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// The durability invariant. All other entries of `INVARIANTS` are isolation levels.
pub const DURABILITY_INVARIANT: &str = "recovered";

/// The only level that depends on the real-time order of transactions.
pub const STRICT_SERIALIZABLE: &str = "strict-serializable";

/// The invariants that `expect` can name. G0, G1 and G-single are Adya's names (1999) for the
/// anomalies that `verdict::Phenomenon` describes.
pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "read-uncommitted",
        help: "no dirty writes (G0)",
        held: "no transaction overwrote uncommitted data",
        violated: "a transaction overwrote uncommitted data",
    },
    InvariantDoc {
        keyword: "read-committed",
        help: "no dirty writes, aborted or intermediate reads, or circular information flow (G0, \
               G1)",
        held: "transactions used only committed data",
        violated: "a transaction used uncommitted data ({value})",
    },
    InvariantDoc {
        keyword: "cursor-stability",
        help: "read committed, and no lost updates",
        held: "no update was lost",
        violated: "transactions interfered with each other ({value})",
    },
    InvariantDoc {
        keyword: "monotonic-view",
        help: "read committed, and no statement misses a transaction that an earlier statement \
               observed",
        held: "no transaction lost sight of a commit that it had seen",
        violated: "a transaction's view was not monotonic ({value})",
    },
    InvariantDoc {
        keyword: "monotonic-snapshot-read",
        help: "monotonic view, and each statement reads from a single snapshot",
        held: "each statement read from one snapshot",
        violated: "a statement did not read from a consistent snapshot ({value})",
    },
    InvariantDoc {
        keyword: "consistent-view",
        help: "no lost updates, and no transaction observes only part of another (G-single)",
        held: "every transaction saw a consistent state",
        violated: "a transaction worked from an inconsistent view ({value})",
    },
    InvariantDoc {
        keyword: DURABILITY_INVARIANT,
        help: "committed writes survive a restart or failover",
        held: "every committed write survived recovery",
        violated: "a committed write was lost in recovery",
    },
    InvariantDoc {
        keyword: "snapshot-isolation",
        help: "consistent view, and all transactions observe commits in the same order",
        held: "snapshot isolation held",
        violated: "snapshot isolation was broken ({value})",
    },
    InvariantDoc {
        keyword: "serializable",
        help: "the history is conflict-equivalent to a serial execution of its committed transactions",
        held: "transactions behaved as if run one at a time",
        violated: "transactions were not serializable ({value})",
    },
    InvariantDoc {
        keyword: STRICT_SERIALIZABLE,
        help: "serializable, in an order that respects real time",
        held: "transactions behaved as if run one at a time, in real-time order",
        violated: "transactions fit no serial order that respects real time",
    },
];

pub const SUGGESTED_EXPECTATION: &str = "expect serializable";

/// All commands of the lab.
pub const COMMANDS: &[CommandDoc] = concat_keywords!(STEPS, WORKLOAD_COMMANDS);

const WORKLOAD_COMMANDS: &[CommandDoc] = &[shared_keywords::CHANGE_WORKLOAD];

/// The options of `change-workload`.
pub const CHANGE_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("zipf", "the skew of the keys, where 0 is uniform", "zipf 1.2"),
    keyword_doc!("ycsb", "the mix and keys of a YCSB workload", "ycsb b"),
    keyword_doc!("rows", "confines the clients to the first rows", "8 rows"),
];
