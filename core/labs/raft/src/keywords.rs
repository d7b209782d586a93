//! Scenario keywords of the Raft lab, with their help texts.
//!
//! In `OPTIONS` and `COMMANDS`, the text after the colon is a usage example.

use shardlab_base::text::KeywordDoc;
use shardlab_runtime::lab::shared_keywords;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[("raft", "a key-value store replicated with Raft")];

/// A sample declaration for each statement. `reads index` selects a mode from `READ_MODES`.
pub const EXAMPLES: &[KeywordDoc] = &[("raft", "raft     5 nodes, reads index")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("nodes", "number of voters: 5 nodes"),
    ("learner", "number of non-voting replicas: 1 learner"),
    ("election", "range of the randomized election timeout: election 150ms..300ms"),
    ("heartbeat", "heartbeat interval: heartbeat 30ms"),
    ("reads", "default read mode: reads index"),
    ("lease", "duration of the leader's read lease: lease 100ms"),
    ("snapshot", "log size that triggers compaction: snapshot every 10kB"),
    ("chunk", "snapshot chunk size: chunk 1kB"),
    ("window", "maximum in-flight appends per follower: window 64"),
    ("timeout", "client timeout per attempt: timeout 500ms"),
    ("deadline", "client deadline across all attempts: deadline 5s"),
    ("no", "disable a feature: no pre-vote, no check-quorum, no snapshots"),
];

pub const COMMANDS: &[KeywordDoc] = &[
    ("members", "change the membership of a Raft group: members n1 n2 n3"),
    ("transfer", "transfer leadership to a node: transfer leader to n2"),
    ("campaign", "make a node start an election: campaign n3"),
    ("snapshot", "make a node compact its log into a snapshot: snapshot n1"),
];

pub const READ_MODES: &[KeywordDoc] = &[
    ("log", "committed through the log, like a write"),
    ("index", "ReadIndex; served by the leader after a quorum confirms its leadership"),
    ("lease", "served locally by the leader while its lease is valid"),
    ("follower", "served by any replica after obtaining a read index from the leader"),
    (
        "within",
        "bounded staleness; served by any replica that was up to date within the given time",
    ),
    ("session", "read-your-writes; served by any replica that has applied the client's last write"),
    (
        "monotonic",
        "monotonic reads; served by any replica that has applied everything the client has seen",
    ),
    ("local", "served immediately by any replica, with unbounded staleness"),
];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[
    shared_keywords::LEADER,
    ("candidate", "a node starts an election"),
    ("follower", "a node becomes a follower"),
    ("compacted", "a node compacts its log into a snapshot"),
    ("installed", "a node installs a snapshot from the leader"),
    ("truncated", "a node truncates conflicting entries from its log"),
    ("members", "the membership of a Raft group changes"),
    ("disk-lost", "a node detects that its disk lost acknowledged data"),
    ("violated", "a Raft invariant is violated"),
];

/// Options that can follow `no`.
pub const NEGATABLE_OPTIONS: &[KeywordDoc] = &[
    ("pre-vote", "nodes start elections without a pre-vote round"),
    ("check-quorum", "a leader does not step down when it loses contact with a quorum"),
    ("snapshots", "logs are never compacted"),
];

pub const METRICS: &[KeywordDoc] = &[
    shared_keywords::ELECTIONS,
    ("terms", "highest term"),
    ("committed", "committed log entries"),
    ("idle", "time since the last commit"),
    ("truncated", "log truncations"),
    ("snapshots", "snapshots taken to compact a log"),
    ("installed", "snapshots installed from a leader"),
    ("log", "peak log length on any node, in entries"),
    ("deduplicated", "duplicate commands skipped by deduplication, summed over all nodes"),
];

/// Metrics whose values are durations rather than counts.
pub const DURATION_METRICS: &[&str] = &["idle"];

/// Metrics that are meaningless in a run without client operations.
pub const OPERATION_METRICS: &[&str] = &["deduplicated", "committed"];

pub const INVARIANTS: &[KeywordDoc] = &[
    ("agreement", "all of Raft's safety invariants hold"),
    ("election-safety", "at most one leader is elected per term"),
    ("one-vote", "a node votes at most once per term"),
    ("leader-append-only", "a leader only appends to its own log"),
    ("log-matching", "logs that share an index and term match up to that index"),
    ("leader-completeness", "a leader has all entries committed in earlier terms"),
    ("state-machine-safety", "no two nodes commit different entries at the same index"),
    ("committed-entries-retained", "a node never truncates an entry that it knows is committed"),
    ("monotonic-term-and-commit", "a running node's term and commit index never decrease"),
    ("majority-durable", "an entry is durable on a quorum when the leader commits it"),
    ("same-digest", "replicas that have applied the log up to the same index hold the same state"),
];

pub const SUGGESTED_EXPECTATION: &str = "expect linearizable";
