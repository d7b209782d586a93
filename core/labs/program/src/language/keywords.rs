//! Scenario keywords of the program lab, with their help texts.

use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, Listing, MetricDoc,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::lab::shared_keywords;

pub const PROGRAM: &str = "program";

pub(crate) const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    PROGRAM,
    "nodes that run your JavaScript, which follows in a block between lines of `\"\"\"`",
)];

pub(crate) const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new(PROGRAM, "program  3 nodes, raft")];

pub(crate) const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!(
        "nodes",
        "the number of nodes that run the first block (a block opens with `\"\"\"` at the end of a \
         line, and closes at the next line that begins with `\"\"\"`)",
        "3 nodes"
    ),
    keyword_doc!("raft", "the nodes form a Raft group, which the program can use", "raft"),
    keyword_doc!("groups", "the nodes are divided evenly among Raft groups", "3 groups"),
    keyword_doc!(
        "isolation",
        "the isolation level that `isolated-history` checks",
        "isolation snapshot-isolation"
    ),
    keyword_doc!("clients", "test clients, whose program follows in a block", "2 clients"),
    keyword_doc!("service", "a named node, whose program follows in a block", "service oracle"),
];

pub(crate) const COMMANDS: &[CommandDoc] = &[command_doc!(
    "stall-apply",
    "keep a program's node from applying committed commands for a while",
    "stall-apply n2 400ms"
)];

pub(crate) const HALTED: &str = "halted";

pub(crate) const EVENTS: &[KeywordDoc] = &[
    shared_keywords::LEADER,
    KeywordDoc::new(HALTED, "a program throws an exception or exceeds a limit"),
];

pub const NO_PROGRAM_ERRORS: &str = "no-program-errors";
pub const CORRECT_REPLIES: &str = "correct-replies";
pub const TESTS_FINISHED: &str = "tests-finished";
pub const ISOLATED_HISTORY: &str = "isolated-history";

pub(crate) const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: NO_PROGRAM_ERRORS,
        help: "no program throws an exception or exceeds a limit",
        held: "every program ran without an error",
        violated: "a program halted with an error",
    },
    InvariantDoc {
        keyword: CORRECT_REPLIES,
        help: "every check that the test clients make passes",
        held: "the clients found nothing wrong with the replies",
        violated: "a client received a wrong reply",
    },
    InvariantDoc {
        keyword: TESTS_FINISHED,
        help: "at the end of the run, the test clients have finished all of their tasks",
        held: "the clients finished their tests",
        violated: "a client was still waiting when the run ended",
    },
    InvariantDoc {
        keyword: ISOLATED_HISTORY,
        help: "the test clients' transactions satisfy the cluster's `isolation` level",
        held: "the transactions were isolated as promised",
        violated: "the transactions violated their isolation level",
    },
];

/// The metrics of the shared client that the test clients report too.
pub(crate) const CLIENT_METRICS: &[&str] =
    &["operations", "failed", "throughput", "latency", "p50", "p99"];

pub(crate) const METRICS: &[MetricDoc] = &[
    MetricDoc::fraction(
        "success-rate",
        "the fraction of the test clients' ended operations that succeeded",
        "{value} of the operations succeeded",
    )
    .with_example(">= 90%"),
    shared_keywords::ABORT_RATE,
    MetricDoc::count(
        "peer-messages",
        "messages that the nodes' programs sent to other nodes and to services",
        "the nodes sent each other {count} message[s]",
    )
    .with_example("< 100"),
    MetricDoc::bytes(
        "peer-bytes",
        "the size of the messages that the nodes' programs sent to other nodes and to services",
        "the nodes sent each other {value}",
    ),
    MetricDoc::count(
        "messages-per-operation",
        "all messages of a program's cluster, including Raft's, for each successful operation",
        "an operation took {value} message[s] on average",
    )
    .with_example("< 10"),
    MetricDoc::count(
        "proposals",
        "commands that programs appended to Raft's log",
        "the program proposed {count} command[s]",
    )
    .with_listing(Listing::UnlessZero),
    MetricDoc::count(
        "leader-checks",
        "calls of `raft.confirmLeader` on a leader",
        "the program confirmed its leadership {count} time[s]",
    )
    .with_listing(Listing::UnlessZero),
    MetricDoc::count(
        "longest-log",
        "the most entries that the Raft log of a program's node has held",
        "the longest log held {count} [entry|entries]",
    )
    .with_example("< 200")
    .with_listing(Listing::UnlessZero),
];
