//! Scenario keywords for client events, metrics and invariants.

use shardlab_base::text::KeywordDoc;

pub const EVENTS: &[KeywordDoc] = &[("failed", "an operation timed out or was rolled back")];

pub const METRICS: &[KeywordDoc] = &[
    ("operations", "completed operations; each key of a batch counts as one"),
    ("failed", "operations that timed out or were rolled back, and reads that were refused"),
    (
        "shed-operations",
        "operations that a client rejected without sending, for example because its \
     queue was full",
    ),
    (
        "available",
        "fraction of operations that succeeded; an operation pending for longer than the timeout \
         counts as failed, as do those queued behind it",
    ),
    (
        "stale-reads",
        "stale reads, which missed a write acknowledged before they began; concurrent writes are \
         ordered by version, all others by real time",
    ),
    ("latency", "mean latency of answered operations, including time in the client's queue"),
    ("p50", "median latency of answered operations"),
    ("p99", "99th percentile latency of answered operations"),
    ("p999", "99.9th percentile latency of answered operations"),
    ("read-p50", "median read latency, excluding time in the client's queue"),
    ("read-p99", "99th percentile of read latency"),
    ("read-p999", "99.9th percentile of read latency"),
    (
        "staleness",
        "mean time from the overwrite of a value to the start of a read that still returned it",
    ),
    ("staleness-p50", "median read staleness; zero means fresh"),
    ("staleness-p99", "99th percentile of read staleness"),
    ("staleness-p999", "99.9th percentile of read staleness"),
    ("staleness-max", "maximum read staleness"),
    (
        "messages-per-read",
        "messages per answered read: client requests, queries to the leader, heartbeats \
         triggered by reads, log appends in proportion to the reads they carry, and all \
         responses to these",
    ),
    (
        "throughput",
        "operations answered per second since the first request; each key of a batch counts as one",
    ),
    ("redirects", "client requests redirected to another node"),
    ("retries", "client requests retried"),
];

/// Metrics that summaries omit while they are zero.
pub const HIDDEN_IF_ZERO: &[&str] = &["shed-operations"];

/// Longer descriptions of percentiles for the language reference, with the histogram's error bound.
pub const PERCENTILES: &[KeywordDoc] = &[
    ("p50", "median latency of answered operations; histogram estimate, up to 3.1% too high"),
    (
        "p99",
        "99th percentile latency of answered operations; histogram estimate, up to 3.1% too high",
    ),
    (
        "p999",
        "99.9th percentile latency of answered operations; histogram estimate, up to 3.1% too high",
    ),
    (
        "read-p50",
        "median read latency, excluding time in the client's queue; histogram estimate, up to \
         3.1% too high",
    ),
    ("read-p99", "99th percentile of read latency; histogram estimate, up to 3.1% too high"),
    ("read-p999", "99.9th percentile of read latency; histogram estimate, up to 3.1% too high"),
    (
        "staleness-p50",
        "median read staleness; zero means fresh; histogram estimate, up to 3.1% too high",
    ),
    ("staleness-p99", "99th percentile of read staleness; histogram estimate, up to 3.1% too high"),
    (
        "staleness-p999",
        "99.9th percentile of read staleness; histogram estimate, up to 3.1% too high",
    ),
    ("staleness-max", "maximum read staleness; histogram estimate, up to 3.1% too high"),
];

pub const DURATION_METRICS: &[&str] = &[
    "latency",
    "p50",
    "p99",
    "p999",
    "read-p50",
    "read-p99",
    "read-p999",
    "staleness",
    "staleness-p50",
    "staleness-p99",
    "staleness-p999",
    "staleness-max",
];

pub const INVARIANTS: &[KeywordDoc] = &[
    (
        "available",
        "every key has enough running replicas to be served, and every operation is answered",
    ),
    (
        "durable",
        "no acknowledged write is lost: the highest acknowledged version of each key is still \
         stored, as are its siblings; writes misordered by clock skew are detected by `fresh` and \
         `linearizable` instead",
    ),
    ("replicated", "every key is fully replicated on running nodes at the end of the run"),
    (
        "fresh",
        "no read misses a write that was acknowledged before it began; non-concurrent writes are \
         ordered by real time, regardless of the store's timestamps",
    ),
    ("linearizable", "the client history is linearizable; checked at the end of the run"),
];
