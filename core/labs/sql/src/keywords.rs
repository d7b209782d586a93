//! Scenario keywords of the SQL lab.

use shardlab_base::text::KeywordDoc;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] =
    &[("sql", "tables that are spread over shards, with a gateway that answers SQL")];

pub const EXAMPLES: &[KeywordDoc] = &[("sql", "sql      a: 4 shards, row 1us")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("shards", "over how many nodes tables are spread: 4 shards"),
    (
        "replicas",
        "on how many nodes each shard is: 2 replicas. All take each change, one answers a question",
    ),
    (
        "hedge",
        "when a question goes to another replica, too: hedge 10ms, or hedge p95 of what was measured",
    ),
    ("partial", "a query is answered without the shards that are silent, and says so"),
    ("row", "how long a node works on each row that it reads: row 1us"),
    ("timeout", "how long the gateway waits for its shards: timeout 1s"),
];

pub const COMMANDS: &[KeywordDoc] =
    &[("run", "somebody runs SQL at the gateway: ann: run \"select count(*) from orders\"")];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    ("answered", "a statement of SQL has its answer"),
    ("unanswered", "a shard was silent, so a statement of SQL has no answer"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("shards-touched", "shards that the last statement asked, of all or of one person"),
    ("rows-moved", "rows that travelled for the last statement, of all or of one person"),
    ("bytes-moved", "bytes that travelled for the last statement, of all or of one person"),
    ("rows-read", "rows that shards went through for the last statement, of all or of one person"),
    ("query-time", "how long the last statement took, of all or of one person"),
    ("answer", "the first value of the last answer, if it is a number: answer(ann)"),
    ("questions", "questions of queries to shards, of all or of one person"),
    ("scatters", "statements that read from all shards, of all or of one person"),
    ("hedges", "questions that went to another replica, too, of all or of one person"),
    ("hedges-won", "questions that the other replica answered first, of all or of one person"),
    ("incomplete", "answers without the rows of silent shards, of all or of one person"),
    ("unanswered", "statements without an answer, as a shard was silent, of all or of one person"),
];

pub const DURATION_METRICS: &[&str] = &["query-time"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed"];

pub const RIGHT_ANSWERS: &str = "right-answers";

pub const INVARIANTS: &[KeywordDoc] =
    &[(RIGHT_ANSWERS, "every answer is what one machine with all rows would have given")];

pub const SUGGESTED_EXPECTATION: &str = "expect right-answers";
