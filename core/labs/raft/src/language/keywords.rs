//! Scenario keywords of the Raft lab, with their help texts.
//!
//! The runtime uses these tables for the language reference, for completion and error messages, and
//! for the sentences of verdicts. In `OPTIONS`, the text after the colon is a usage example. In a
//! metric's sentence, `{count}`, `{value}` and `{subject}` are placeholders, and `[s]` or
//! `[one|many]` follows the number.

use shardlab_base::text::{
    ChartUnit, CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::lab::shared_keywords;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] =
    &[KeywordDoc::new("raft", "a key-value store replicated with Raft")];

/// A sample declaration for each statement. `reads index` selects a mode from `READ_MODES`.
pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("raft", "raft     5 nodes, reads index")];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("nodes", "number of voters", "5 nodes"),
    keyword_doc!("learner", "number of non-voting replicas", "1 learner"),
    keyword_doc!("election", "range of the randomized election timeout", "election 150ms..300ms"),
    keyword_doc!("heartbeat", "heartbeat interval", "heartbeat 30ms"),
    keyword_doc!("reads", "default read mode", "reads index"),
    keyword_doc!("lease", "duration of the leader's read lease", "lease 100ms"),
    keyword_doc!("snapshot", "log size that triggers compaction", "snapshot every 10kB"),
    keyword_doc!("chunk", "snapshot chunk size", "chunk 1kB"),
    keyword_doc!("batch", "size limit of one append to a follower", "batch 4kB"),
    keyword_doc!("window", "maximum in-flight appends per follower", "window 64"),
    keyword_doc!("timeout", "client timeout per attempt", "timeout 500ms"),
    keyword_doc!("deadline", "client deadline across all attempts", "deadline 5s"),
    keyword_doc!("no", "disable a feature", "no pre-vote", "no check-quorum, no snapshots"),
];

pub const COMMANDS: &[CommandDoc] = &[
    command_doc!("members", "change the membership of a Raft group", "members n1 n2 n3"),
    command_doc!("transfer", "transfer leadership to a node", "transfer leader to n2"),
    command_doc!("campaign", "make a node start an election", "campaign n3"),
    command_doc!("snapshot", "make a node compact its log into a snapshot", "snapshot n1"),
    command_doc!("learner", "add non-voting members that replicate the log", "learner n6"),
    command_doc!(
        "edit",
        "change the term or value in an in-flight message",
        "edit n1 -> n2 term 9"
    ),
];

pub const READ_MODES: &[KeywordDoc] = &[
    KeywordDoc::new("log", "committed through the log, like a write"),
    KeywordDoc::new(
        "index",
        "ReadIndex; served by the leader after a quorum confirms its leadership",
    ),
    KeywordDoc::new("lease", "served locally by the leader while its lease is valid"),
    KeywordDoc::new(
        "follower",
        "served by any replica after obtaining a read index from the leader",
    ),
    KeywordDoc::new(
        "within",
        "bounded staleness; served by any replica that was up to date within the given time",
    ),
    KeywordDoc::new(
        "session",
        "read-your-writes; served by any replica that has applied the client's last write",
    ),
    KeywordDoc::new(
        "monotonic",
        "monotonic reads; served by any replica that has applied everything the client has seen",
    ),
    KeywordDoc::new("local", "served immediately by any replica, with unbounded staleness"),
];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[
    shared_keywords::LEADER,
    KeywordDoc::new("candidate", "a node starts an election"),
    KeywordDoc::new("follower", "a node becomes a follower"),
    KeywordDoc::new("appended", "a node appends entries to its log"),
    KeywordDoc::new("compacted", "a node compacts its log into a snapshot"),
    KeywordDoc::new("installed", "a node installs a snapshot from the leader"),
    KeywordDoc::new("truncated", "a node truncates conflicting entries from its log"),
    KeywordDoc::new("members", "the membership of a Raft group changes"),
    KeywordDoc::new("disk-lost", "a node detects that its disk lost acknowledged data"),
    KeywordDoc::new("violated", "a Raft invariant is violated"),
];

/// Options that can follow `no`.
pub const NEGATABLE_OPTIONS: &[KeywordDoc] = &[
    KeywordDoc::new("pre-vote", "nodes start elections without a pre-vote round"),
    KeywordDoc::new(
        "check-quorum",
        "a leader does not step down when it loses contact with a quorum",
    ),
    KeywordDoc::new("snapshots", "logs are never compacted"),
];

pub const METRICS: &[MetricDoc] = &[
    shared_keywords::ELECTIONS,
    MetricDoc::count("terms", "highest term", "the highest term was {value}").with_example("< 5"),
    // A new leader commits an entry of its own, so `committed` also rises without clients.
    MetricDoc::count(
        "committed",
        "committed log entries",
        "{subject} committed {count} log [entry|entries]",
    )
    .with_chart_unit(ChartUnit::count("entries"))
    .rising_when_idle()
    .with_example("> 100")
    .requiring_operations(),
    MetricDoc::time("idle", "time since the last commit", "the latest commit was {value} old"),
    MetricDoc::count("truncated", "log truncations", "logs were truncated {value} time[s]"),
    MetricDoc::count(
        "snapshots",
        "snapshots taken to compact a log",
        "{subject} took {count} snapshot[s]",
    )
    .with_example("> 1"),
    MetricDoc::count(
        "installed",
        "snapshots installed from a leader",
        "{count} [snapshot was|snapshots were] installed from a leader",
    ),
    MetricDoc::count(
        "log",
        "peak log length on any node, in entries",
        "the longest log held {count} [entry|entries]",
    )
    .with_chart_unit(ChartUnit::count("entries"))
    .with_example("< 100"),
    MetricDoc::count(
        "deduplicated",
        "duplicate commands skipped by deduplication, summed over all nodes",
        "{subject} skipped {count} duplicate command[s]",
    )
    .requiring_operations(),
];

pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "agreement",
        help: "all of Raft's safety invariants hold",
        held: "all of Raft's safety guarantees held",
        violated: "a Raft safety guarantee was broken",
    },
    InvariantDoc {
        keyword: "election-safety",
        help: "at most one leader is elected per term",
        held: "no term had two leaders",
        violated: "two leaders were elected in one term",
    },
    InvariantDoc {
        keyword: "one-vote",
        help: "a node votes at most once per term",
        held: "no node voted twice in a term",
        violated: "a node voted twice in one term",
    },
    InvariantDoc {
        keyword: "leader-append-only",
        help: "a leader only appends to its own log",
        held: "leaders only appended to their logs",
        violated: "a leader rewrote its own log",
    },
    InvariantDoc {
        keyword: "log-matching",
        help: "logs that share an index and term match up to that index",
        held: "logs that shared an entry matched up to it",
        violated: "two logs shared an index and term but did not match",
    },
    InvariantDoc {
        keyword: "leader-completeness",
        help: "a leader has all entries committed in earlier terms",
        held: "every leader had all committed entries",
        violated: "a leader was elected without a committed entry",
    },
    InvariantDoc {
        keyword: "state-machine-safety",
        help: "no two nodes commit different entries at the same index",
        held: "nodes agreed on every committed entry",
        violated: "two nodes committed different entries at one index",
    },
    InvariantDoc {
        keyword: "committed-entries-retained",
        help: "a node never truncates an entry that it knows is committed",
        held: "no node discarded a committed entry",
        violated: "a node discarded a committed entry",
    },
    InvariantDoc {
        keyword: "monotonic-term-and-commit",
        help: "a running node's term and commit index never decrease",
        held: "no term or commit index went backwards",
        violated: "a node's term or commit index went backwards",
    },
    InvariantDoc {
        keyword: "majority-durable",
        help: "an entry is durable on a quorum when the leader commits it",
        held: "every committed entry was on a majority of disks",
        violated: "a committed entry was not on a majority of disks",
    },
    InvariantDoc {
        keyword: "same-digest",
        help: "replicas that have applied the log up to the same index hold the same state",
        held: "replicas with the same log had the same state",
        violated: "replicas applied the same log but reached different states",
    },
];

pub const SUGGESTED_EXPECTATION: &str = "expect linearizable";
