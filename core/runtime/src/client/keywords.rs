//! The scenario keywords for the shared client's events, metrics and invariants, with their help
//! texts.
//!
//! The parser, the editor's completion and the language reference read these tables. The values are
//! computed in [`super::metrics`] and [`super::invariants`].

use shardlab_base::text::{
    ChartUnit, InvariantDoc, KeywordDoc, Listing, MetricDoc, OutcomeRole, StallEffect,
};

/// The client events that a `when` clause can wait for.
pub const EVENTS: &[KeywordDoc] =
    &[KeywordDoc::new("failed", "an operation timed out or was rolled back")];

/// The metrics that `expect` can compare. Each has a keyword, a help text, and a template for the
/// sentence that reports its verdict; see [`MetricDoc`] for the placeholders.
pub const METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "operations",
        "completed operations; each key of a batch counts as one",
        "{subject} completed {count} operation[s]",
    )
    .with_example("> 100"),
    MetricDoc::count(
        "failed",
        "operations that timed out or were rolled back, and reads that were refused",
        "{count} operation[s] failed",
    )
    .with_chart_unit(ChartUnit::PER_SECOND)
    .with_outcome_role(OutcomeRole::AwaitsOutcome)
    .with_stall_effect(StallEffect::RaisesCount),
    MetricDoc::count(
        "shed-operations",
        "operations that a client rejected without sending, for example because its queue was full",
        "clients dropped {count} operation[s] before sending",
    )
    .with_listing(Listing::UnlessZero),
    MetricDoc::fraction(
        "available",
        "fraction of operations that succeeded; an operation pending for longer than the timeout \
         counts as failed, as do those queued behind it",
        "{value} of the operations succeeded",
    )
    .with_stall_effect(StallEffect::LowersAvailability)
    .with_example("> 99%"),
    MetricDoc::count(
        "stale-reads",
        "stale reads, which missed a write acknowledged before they began; concurrent writes are \
         ordered by version, all others by real time",
        "{count} read[s] returned stale data",
    )
    .with_label("stale reads"),
    MetricDoc::time(
        "latency",
        "mean latency of answered operations, including time in the client's queue",
        "the mean latency was {value}",
    )
    .with_chart_unit(ChartUnit::MILLISECONDS)
    .with_latency_per_mille(990),
    MetricDoc::time(
        "p50",
        "median latency of answered operations",
        "the median latency was {value}",
    )
    .with_latency_per_mille(500)
    .estimated_by_histogram(),
    MetricDoc::time(
        "p99",
        "99th percentile latency of answered operations",
        "the p99 latency was {value}",
    )
    .with_latency_per_mille(990)
    .estimated_by_histogram(),
    MetricDoc::time(
        "p999",
        "99.9th percentile latency of answered operations",
        "the p99.9 latency was {value}",
    )
    .with_latency_per_mille(999)
    .estimated_by_histogram(),
    MetricDoc::time(
        "read-p50",
        "median read latency, excluding time in the client's queue",
        "the median read took {value}",
    )
    .with_latency_per_mille(500)
    .estimated_by_histogram(),
    MetricDoc::time(
        "read-p99",
        "99th percentile of read latency",
        "the p99 read latency was {value}",
    )
    .with_latency_per_mille(990)
    .estimated_by_histogram(),
    MetricDoc::time(
        "read-p999",
        "99.9th percentile of read latency",
        "the p99.9 read latency was {value}",
    )
    .with_latency_per_mille(999)
    .estimated_by_histogram(),
    MetricDoc::time(
        "staleness",
        "mean time from the overwrite of a value to the start of a read that still returned it",
        "the mean staleness of reads was {value}",
    ),
    MetricDoc::time(
        "staleness-p50",
        "median read staleness; zero means fresh",
        "the median read was {value} out of date",
    )
    .estimated_by_histogram(),
    MetricDoc::time(
        "staleness-p99",
        "99th percentile of read staleness",
        "the p99 staleness of reads was {value}",
    )
    .estimated_by_histogram(),
    MetricDoc::time(
        "staleness-p999",
        "99.9th percentile of read staleness",
        "the p99.9 staleness of reads was {value}",
    )
    .estimated_by_histogram(),
    MetricDoc::time(
        "staleness-max",
        "maximum read staleness",
        "the stalest read was {value} out of date",
    )
    .with_sentence_at(0, "no read was out of date")
    .estimated_by_histogram(),
    MetricDoc::ratio(
        "messages-per-read",
        "messages per answered read: client requests, queries to the leader, heartbeats triggered \
         by reads, log appends in proportion to the reads they carry, and all responses to these",
        "{subject} sent {count} message[s] per read",
    )
    .with_example("< 4"),
    MetricDoc::rate(
        "throughput",
        "operations answered per second since the first request; each key of a batch counts as one",
        "{subject} completed {value} operation[s] per second",
    )
    .with_chart_unit(ChartUnit::PER_SECOND)
    .with_outcome_role(OutcomeRole::AwaitsOutcome)
    .with_example("> 50"),
    MetricDoc::count(
        "redirects",
        "client requests redirected to another node",
        "clients followed {count} redirect[s]",
    )
    .with_outcome_role(OutcomeRole::AwaitsOutcome),
    MetricDoc::count(
        "retries",
        "client requests retried",
        "clients needed {count} [retry|retries]",
    )
    .with_outcome_role(OutcomeRole::AwaitsOutcome),
];

/// The invariants that `expect` can assert, each with the sentences that report its two verdicts.
pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "available",
        help: "every key has enough running replicas to be served, and every operation is answered",
        held: "every key stayed available",
        violated: "some keys or requests went unserved",
    },
    InvariantDoc {
        keyword: "durable",
        help: "no acknowledged write is lost: the highest acknowledged version of each key is \
               still stored, as are its siblings; writes misordered by clock skew are detected by \
               `fresh` and `linearizable` instead",
        held: "no acknowledged write was lost",
        violated: "acknowledged writes were not all stored safely ({value})",
    },
    InvariantDoc {
        keyword: "replicated",
        help: "every key is fully replicated on running nodes at the end of the run",
        held: "every key was fully replicated",
        violated: "some keys were short of replicas",
    },
    InvariantDoc {
        keyword: "fresh",
        help: "no read misses a write that was acknowledged before it began; concurrent writes are \
               ordered by version, and all others by real time, regardless of the store's timestamps",
        held: "no read returned stale data",
        violated: "clients saw outdated data ({value})",
    },
    InvariantDoc {
        keyword: "linearizable",
        help: "the client history is linearizable; checked as the run goes on",
        held: "clients saw one consistent copy of the data (linearizable)",
        violated: "clients saw results that no single copy could give (not linearizable)",
    },
];
