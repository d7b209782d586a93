//! Scenario keywords of the SQL lab.
//!
//! A `KeywordDoc` pairs a keyword with its help text, which may end in an example after a colon.

use shardlab_base::text::KeywordDoc;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[("sql", "a sharded SQL database with one gateway")];

pub const EXAMPLES: &[KeywordDoc] = &[("sql", "sql      a: 4 shards, row 1us")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("shards", "number of shards: 4 shards"),
    ("replicas", "replicas per shard; writes go to all, reads to one: 2 replicas"),
    (
        "hedge",
        "delay or latency percentile after which a read is also sent to another replica: hedge \
         10ms, hedge p95",
    ),
    ("partial", "return results without the rows of unresponsive shards, marked as partial"),
    ("row", "processing time per row: row 1us"),
    ("timeout", "statement timeout: timeout 1s"),
];

pub const COMMANDS: &[KeywordDoc] =
    &[("run", "a client sends SQL to the gateway: ann: run \"select count(*) from orders\"")];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    ("statement-completed", "a SQL statement returns a result"),
    ("statement-timed-out", "a SQL statement times out"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("shards-touched", "shards contacted by the last statement, overall or per client"),
    ("rows-moved", "rows transferred by the last statement, overall or per client"),
    ("bytes-moved", "bytes transferred by the last statement, overall or per client"),
    ("rows-read", "rows scanned by the last statement, overall or per client"),
    ("query-time", "latency of the last statement, overall or per client"),
    ("result", "first value of the named client's last result, if numeric"),
    ("shard-reads", "read requests sent to shards, overall or per client"),
    ("scatters", "statements that read from all shards, overall or per client"),
    ("hedges", "reads also sent to a second replica, overall or per client"),
    ("hedges-won", "hedged reads where the second replica responded first, overall or per client"),
    ("incomplete", "partial results that omit unresponsive shards, overall or per client"),
    ("statement-timeouts", "statements that timed out, overall or per client"),
];

pub const DURATION_METRICS: &[&str] = &["query-time"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed"];

pub const CORRECT_RESULTS: &str = "correct-results";

pub const INVARIANTS: &[KeywordDoc] =
    &[(CORRECT_RESULTS, "every result matches that of a single-node reference database")];

pub const SUGGESTED_EXPECTATION: &str = "expect correct-results";
