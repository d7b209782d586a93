//! Scenario keywords for client events, metrics and invariants.

use shardlab_base::text::KeywordDoc;

pub const EVENTS: &[KeywordDoc] =
    &[("failed", "an operation got no answer in time, or was rolled back")];

pub const METRICS: &[KeywordDoc] = &[
    ("operations", "operations that ended; each key of a batch is one"),
    (
        "failed",
        "operations that got no answer in time or were rolled back, and reads that were refused",
    ),
    ("not-begun", "operations that a client could not begin: too many of its own were open"),
    (
        "available",
        "the share of operations that was answered and has not failed; one that is open counts once it has waited longer than the timeout, with those in line behind it",
    ),
    (
        "wrong",
        "reads that missed a write acknowledged before they began: of two writes that overlapped the store's \
         newer one is the later, else the one that began when the other was acknowledged, whatever clocks say",
    ),
    (
        "latency",
        "the mean time from wanting something to its answer, with the wait in the client's own line",
    ),
    ("p50", "half of all operations were faster"),
    ("p99", "of a hundred operations, one was slower"),
    ("p999", "of a thousand operations, one was slower"),
    ("read-p50", "half of all reads were faster, from the first message to the answer"),
    ("read-p99", "of a hundred reads, one was slower"),
    ("read-p999", "of a thousand reads, one was slower"),
    ("staleness", "how long before a read began its value had been overwritten, in the mean"),
    ("staleness-p50", "half of all reads found something younger; zero is fresh"),
    ("staleness-p99", "of a hundred reads, one found something older"),
    ("staleness-p999", "of a thousand reads, one found something older"),
    ("staleness-max", "how old the oldest value was that a read found"),
    (
        "messages-per-read",
        "messages that reads caused, for each read answered: calls and answers, questions to the \
         leader, heartbeats begun for reads, appends by their share of reads, what answers these",
    ),
    (
        "throughput",
        "operations answered in a second, from the first request on; each key of a batch is one",
    ),
    ("redirects", "times that a client was sent elsewhere"),
    ("retries", "times that a client tried again"),
];

/// Metrics that summaries omit while they are zero.
pub const HIDDEN_IF_ZERO: &[&str] = &["not-begun"];

/// Reference descriptions of percentiles, which state the histogram's error bound.
pub const PERCENTILES: &[KeywordDoc] = &[
    ("p50", "half of all operations were faster; told by steps, up to 3.1 % too long"),
    ("p99", "of a hundred operations, one was slower; told by steps, up to 3.1 % too long"),
    ("p999", "of a thousand operations, one was slower; told by steps, up to 3.1 % too long"),
    (
        "read-p50",
        "half of all reads were faster, from the first message to the answer; told by steps, up to 3.1 % too long",
    ),
    ("read-p99", "of a hundred reads, one was slower; told by steps, up to 3.1 % too long"),
    ("read-p999", "of a thousand reads, one was slower; told by steps, up to 3.1 % too long"),
    (
        "staleness-p50",
        "half of all reads found something younger; zero is fresh; told by steps, up to 3.1 % too long",
    ),
    (
        "staleness-p99",
        "of a hundred reads, one found something older; told by steps, up to 3.1 % too long",
    ),
    (
        "staleness-p999",
        "of a thousand reads, one found something older; told by steps, up to 3.1 % too long",
    ),
    (
        "staleness-max",
        "how old the oldest value was that a read found; told by steps, up to 3.1 % too long",
    ),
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
    ("available", "every key has a running owner and every operation an answer"),
    (
        "durable",
        "no acknowledged write is lost: of each key the newest, as the store orders them, is there; one that loses \
         to an older one by a wrong clock is found by fresh and linearizable",
    ),
    ("replicated", "every key has all its copies, at the end"),
    (
        "fresh",
        "no read misses a write that was acknowledged before it began; of writes that did not overlap the later one \
         counts, whatever the clocks of a store say",
    ),
    ("linearizable", "one order of all operations explains what every client saw, at the end"),
];
