//! Scenario keywords of the transactions lab.
//!
//! A help text may end in a colon and an example, where `t1:` names the session that runs a
//! command. G0, G1 and G-single are anomalies as named by Adya (1999).

use shardlab_base::text::KeywordDoc;
use shardlab_runtime::lab::shared_keywords;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] =
    &[("database", "a teaching model of real products' isolation levels, separate from sql")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("rows", "the number of generated rows and their initial value: 100 rows = 10"),
    ("replicas", "the number of Raft replicas; commits require a majority: 3 replicas"),
    (
        "election",
        "the Raft election timeout range, which must exceed the round-trip time: election 1s..2s",
    ),
    ("clients", "closed-loop clients and their workload: 32 clients increment"),
    ("deadlocks", "the deadlock policy (detect, wound-wait or wait-die): deadlocks wound-wait"),
    ("timestamps", "the timestamp source (an oracle or a hybrid logical clock): timestamps hybrid"),
    ("zipf", "the Zipf exponent that skews access toward the first rows: zipf 0.99"),
    ("backoff", "the initial and maximum retry backoff after an abort: backoff 1ms..50ms"),
];

pub const EXAMPLES: &[KeywordDoc] = &[("database", "database a: repeatable-read, x = 10, y = 20")];

pub const COMMANDS: &[KeywordDoc] = &[
    (
        "begin",
        "begins a transaction, optionally with an isolation level, read only, deferrable, or as \
         of a commit or time: t1: begin serializable",
    ),
    ("read", "reads rows, optionally locking them for update: t1: read x y"),
    ("write", "updates existing rows: t1: write x = x + 5"),
    ("insert", "inserts a row: t1: insert z = 30"),
    ("remove", "deletes rows: t1: remove where value = 20"),
    ("commit", "commits the session's transaction: t1: commit"),
    ("abort", "rolls back the session's transaction: t1: abort"),
    ("savepoint", "sets a savepoint: t1: savepoint a"),
    ("rollback", "rolls back to a savepoint, or the whole transaction: t1: rollback to a"),
    ("release", "releases a savepoint and keeps the work done since: t1: release a"),
];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    ("blocked", "a statement blocked on another transaction"),
    ("committed", "a transaction was committed"),
    ("aborted", "a transaction was aborted"),
];

pub const METRICS: &[KeywordDoc] = &[
    shared_keywords::COMMITS,
    ("aborts", "aborted transactions, in total or for one session"),
    ("forced-aborts", "transactions aborted by the database, in total or for one session"),
    (
        "lock-waits",
        "scripted statements that blocked on another transaction, in total or for one session",
    ),
    ("anomalies", "distinct kinds of isolation anomaly in the history"),
    ("total", "the sum of all committed row values, which transfers should preserve"),
    (
        "drift",
        "the difference between the actual and expected sum of all rows; reveals lost updates",
    ),
    shared_keywords::ABORT_RATE,
    shared_keywords::UNKNOWN_COMMITS,
    ("unfinished-transactions", "client transactions in progress, or with an unknown outcome"),
    ("starved-transactions", "transactions, finished or not, whose client waited a second or more"),
    ("tracked-reads", "reads tracked by serializable snapshot isolation (SSI) during the workload"),
    ("wasted", "the fraction of client statements spent on aborted or timed-out attempts"),
    ("value", "the committed value of the row named in parentheses"),
    ("last-read", "the value that a session last read from a row: last-read(t1.x)"),
];

/// Generic client metrics that workloads also report.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// The durability invariant. All other entries of `INVARIANTS` are isolation levels.
pub const DURABILITY_INVARIANT: &str = "recovered";

pub const STRICT_SERIALIZABLE: &str = "strict-serializable";

pub const INVARIANTS: &[KeywordDoc] = &[
    ("read-uncommitted", "no dirty writes (G0)"),
    (
        "read-committed",
        "no dirty writes, aborted or intermediate reads, or circular information flow (G0, G1)",
    ),
    ("cursor-stability", "read committed, and no lost updates"),
    (
        "monotonic-view",
        "read committed, and no statement misses a transaction that an earlier statement observed",
    ),
    ("monotonic-snapshot-read", "monotonic view, and each statement reads from a single snapshot"),
    (
        "consistent-view",
        "no lost updates, and no transaction observes only part of another (G-single)",
    ),
    (DURABILITY_INVARIANT, "committed writes survive a restart or failover"),
    (
        "snapshot-isolation",
        "consistent view, and all transactions observe commits in the same order",
    ),
    (
        "serializable",
        "the history is equivalent to a serial execution of its committed transactions",
    ),
    (STRICT_SERIALIZABLE, "serializable, in an order that respects real time"),
];

pub const SUGGESTED_EXPECTATION: &str = "expect serializable";
