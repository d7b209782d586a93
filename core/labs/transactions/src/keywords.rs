//! Scenario keywords of the transactions lab.

use shardlab_base::text::KeywordDoc;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] =
    &[("database", "rows on one machine, and sessions that work on them in transactions")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("rows", "so many rows, each with the same value: 100 rows = 10"),
    (
        "replicas",
        "so many machines hold it, and a majority must have what is committed: 3 replicas",
    ),
    ("election", "how long each of these waits for one that leads, on slow links: election 1s..2s"),
    ("clients", "clients that do one transaction after the other: 32 clients increment"),
    ("deadlocks", "detect them, or prevent them by wound-wait or wait-die: deadlocks wound-wait"),
    ("timestamps", "from an oracle, or from a hybrid logical clock: timestamps hybrid"),
    ("zipf", "the first rows are asked for most: zipf 0.99"),
    (
        "backoff",
        "who was refused pauses, up to this at first, and up to that in the end: backoff 1ms..50ms",
    ),
];

pub const EXAMPLES: &[KeywordDoc] = &[("database", "database a: repeatable-read, x = 10, y = 20")];

pub const COMMANDS: &[KeywordDoc] = &[
    (
        "begin",
        "a session begins a transaction at a level of its own, read only, deferrable, or as of a commit or time: t1: begin serializable",
    ),
    ("read", "a session reads rows, and may lock them: t1: read x y"),
    ("write", "a session changes rows that are there: t1: write x = x + 5"),
    ("insert", "a session adds a row: t1: insert z = 30"),
    ("remove", "a session deletes rows: t1: remove where value = 20"),
    ("commit", "a session ends its transaction and keeps what it did: t1: commit"),
    ("abort", "a session ends its transaction and takes back what it did: t1: abort"),
    ("savepoint", "a session sets a point to which it can go back: t1: savepoint a"),
    ("rollback", "a session takes back what it did since a savepoint, or all: t1: rollback to a"),
    ("release", "a session forgets a savepoint and keeps what it did since: t1: release a"),
];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    ("blocked", "a session waits for the end of another one's transaction"),
    ("committed", "a transaction was committed"),
    ("aborted", "a transaction ended, and nothing of it was kept"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("commits", "transactions that were committed, of all or of one session"),
    ("aborts", "transactions of which nothing was kept, of all or of one session"),
    ("refusals", "transactions that the database ended by itself, of all or of one session"),
    ("blocks", "statements that had to wait for another transaction, of all or of one session"),
    ("anomalies", "kinds of what no order of the transactions explains"),
    ("total", "what all committed rows hold together: it stays the same where money is only moved"),
    (
        "drift",
        "how far the sum of all rows is from what the clients' transactions make together: updates that got lost",
    ),
    (
        "abort-rate",
        "the share of the clients' tries that were refused, or given up before their commit",
    ),
    ("unknown-commits", "commits that a client asked for without learning whether they happened"),
    (
        "tracked-reads",
        "reads that the database has tracked to keep its clients serializable by SSI",
    ),
    ("wasted", "the share of the clients' statements that such tries had asked for"),
    ("value", "what a row holds: value(x)"),
    ("seen", "what a session saw last of a row: seen(t1.x)"),
];

/// Generic client metrics that workloads also report.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// The durability invariant. All others are isolation levels.
pub const RECOVERED: &str = "recovered";

pub const STRICT_SERIALIZABLE: &str = "strict-serializable";

pub const INVARIANTS: &[KeywordDoc] = &[
    ("read-uncommitted", "transactions replace each other's writes in one order"),
    ("read-committed", "nobody saw what was taken back, or was not through"),
    ("cursor-stability", "beside that, no update was lost"),
    ("monotonic-view", "read committed, and no statement missed what an earlier one had seen"),
    ("monotonic-snapshot-read", "beside that, each statement read one snapshot"),
    (
        "consistent-view",
        "no update was lost, and nobody saw one part of a transaction and missed another",
    ),
    (RECOVERED, "what was committed is there after the database was off"),
    ("snapshot-isolation", "beside that, all saw writes in one order"),
    (
        "serializable",
        "some order of the transactions, one after the other, explains all that they saw",
    ),
    (
        STRICT_SERIALIZABLE,
        "beside that, a transaction comes after all that had committed before it began",
    ),
];

pub const SUGGESTED_EXPECTATION: &str = "expect serializable";
