//! The scenario keywords of the sharded key-value store, each with its help text. The parser, the
//! editor's completions and the language reference are built from these tables.
//!
//! In the help of an option, the text after a colon is a usage example. A metric has a name, a help
//! text and the sentence that reports its value in a verdict. The [crate documentation](crate)
//! defines the terms.

use shardlab_base::keyword_doc;
use shardlab_base::text::{
    InvariantDoc, KeywordDoc, KeywordExample, Listing, MetricDoc, StallEffect,
};
use shardlab_runtime::concat_keywords;
use shardlab_sharding::keywords as sharding;

pub const STATEMENTS: &[KeywordDoc] =
    &[KeywordDoc::new("shards", "a sharded store of Raft groups with online shard migration")];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("shards", "shards   5 machines, 3 groups, 10 shards, 3 replicas")];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("machines", "number of storage nodes", "5 machines"),
    keyword_doc!("groups", "initial number of Raft groups", "3 groups"),
    keyword_doc!("shards", "number of hash shards", "10 shards"),
    keyword_doc!(
        "regions",
        "initial number of key ranges, for range sharding instead of hash sharding",
        "3 regions"
    ),
    keyword_doc!("split-size", "size above which a range splits", "split-size 64kB"),
    keyword_doc!("split-load", "request rate at which a range splits", "split-load 100/s"),
    keyword_doc!(
        "balance",
        "automatic balancing policy",
        "balance load",
        "balance count, balance size, balance off; balance group-per-shard gives each shard its \
         own group and moves leaders and replicas by load",
    ),
    keyword_doc!("replicas", "replicas per group", "3 replicas"),
    keyword_doc!(
        "controllers",
        "number of additional nodes that form the shard controller",
        "3 controllers"
    ),
    keyword_doc!(
        "election",
        "election timeout, by default 5 to 10 round trips and at least 150ms",
        "election 1s..2s"
    ),
    keyword_doc!(
        "heartbeat",
        "heartbeat interval, by default one round trip and at least 30ms",
        "heartbeat 100ms"
    ),
    keyword_doc!("poll", "interval at which nodes poll for new configurations", "poll 100ms"),
    // `stop-copy` stops serving the shard while it is copied. `catch-up` copies it live, then sends
    // the writes made meanwhile. Under `on-demand`, the target serves at once and fetches missing
    // keys. `dual-write` sends writes to both groups. `atomic-slot` streams writes after a snapshot
    // and pauses them while the stream drains.
    keyword_doc!(
        "moves",
        "shard migration strategy",
        "moves stop-copy",
        "moves catch-up, moves on-demand, moves dual-write, moves atomic-slot"
    ),
    KeywordDoc::new(
        "verify",
        "verify each migration by checksum before the source deletes the shard, and copy it \
         again on a mismatch",
    ),
    KeywordDoc::new(
        "forward",
        "instead of rejecting requests for a migrating shard, the source forwards them and the \
         target holds them",
    ),
    keyword_doc!("versions", "retention time of old MVCC versions", "versions 5s"),
    keyword_doc!(
        "reads",
        "clients read a snapshot, timestamped by their own clock",
        "reads snapshot 2s ago"
    ),
    keyword_doc!("snapshot", "Raft log size that triggers a snapshot", "snapshot every 64kB"),
    keyword_doc!(
        "breaker",
        "consecutive timeouts that open a client's circuit breaker for a group for two seconds",
        "breaker 3"
    ),
    sharding::REQUEST_COST,
    sharding::PREFERRED_LEADERS,
    keyword_doc!("timeout", "client timeout per attempt", "timeout 500ms"),
    keyword_doc!("deadline", "client time limit per operation, including retries", "deadline 5s"),
];

pub const READ_MODES: &[KeywordDoc] =
    &[keyword_doc!("snapshot", "read an MVCC snapshot", "snapshot 2s ago")];

/// Events on which a scenario's `when` statement can trigger an action.
pub const EVENTS: &[KeywordDoc] = concat_keywords!(sharding::EVENTS, STORE_EVENTS);

const STORE_EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("region-split", "a range splits"),
    KeywordDoc::new("region-merged", "two ranges merge"),
];

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "configurations",
        "number of committed configurations",
        "{subject} committed {count} configuration[s]",
    ),
    sharding::SHARD_MOVES,
    MetricDoc::count(
        "cancelled-moves",
        "cancelled shard migrations",
        "{subject} cancelled {count} shard move[s]",
    ),
    MetricDoc::count(
        "verified-moves",
        "migrations that passed checksum verification",
        "{count} shard move[s] passed checksum verification",
    ),
    MetricDoc::count(
        "checksum-mismatches",
        "copies that failed checksum verification and were restarted",
        "{count} shard [copy|copies] failed checksum verification",
    ),
    MetricDoc::bytes(
        "shard-bytes",
        "bytes copied by completed migrations",
        "shard moves copied {value}",
    ),
    sharding::SHARD_DOWNTIME,
    MetricDoc::time(
        "key-downtime",
        "longest time from the first blocked request for a migrating key until the key was \
         available again",
        "the longest wait for a moving key was {value}",
    ),
    MetricDoc::count(
        "wrong-shard-errors",
        "requests rejected because the group did not serve the shard",
        "{count} [request was|requests were] rejected for reaching the wrong group",
    )
    .requiring_operations(),
    MetricDoc::count(
        "forwarded",
        "requests forwarded to another group during a migration",
        "{subject} forwarded {count} request[s] to another group",
    )
    .requiring_operations(),
    sharding::COLLECTED_VERSIONS,
    MetricDoc::count(
        "snapshot-too-old",
        "snapshot reads rejected for being below the GC horizon",
        "{count} snapshot [read was|reads were] rejected as too old",
    ),
    MetricDoc::time(
        "write-outage",
        "longest time that a shard was unwritable because its group had no reachable leader; \
         startup counts if it takes over a second",
        "the longest write outage lasted {value}",
    ),
    MetricDoc::fraction(
        "keys-affected",
        "fraction of preloaded keys affected by a write outage longer than one second",
        "{value} of the keys were unwritable for over a second",
    ),
    MetricDoc::fraction(
        "affected-directly",
        "fraction of operations that failed or took over a second on a group that lost its leader",
        "{value} of the operations failed or stalled on a leaderless group",
    )
    .with_stall_effect(StallEffect::RaisesShare)
    .requiring_operations(),
    MetricDoc::fraction(
        "affected-indirectly",
        "fraction of operations that failed or took over a second because they fanned out to a \
         leaderless group or were queued behind a request to one",
        "{value} of the operations were held up indirectly by a leaderless group",
    )
    .with_stall_effect(StallEffect::RaisesShare)
    .requiring_operations(),
    // A gauge is a health metric with an alert threshold: `size-variance` through `hot-shard`.
    MetricDoc::count(
        "alerts",
        "number of times a gauge exceeded its alert threshold",
        "{count} alert[s] fired",
    )
    .with_stall_effect(StallEffect::RaisesCount),
    MetricDoc::fraction(
        "size-variance",
        "peak coefficient of variation (not variance) of group sizes relative to capacity, \
         sampled once per second; alerts above 20%",
        "the variation in group size peaked at {value}",
    )
    .requiring_keys(),
    MetricDoc::time(
        "replica-lag",
        "peak time between the oldest entry missing on a replica and its group's newest entry; \
         alerts above 30s",
        "replica lag peaked at {value}",
    )
    .requiring_operations(),
    MetricDoc::fraction(
        "scatter-ratio",
        "peak fraction of operations sent to all groups in one second; alerts above 5%",
        "the share of operations sent to every group peaked at {value}",
    )
    .requiring_operations(),
    MetricDoc::time(
        "worst-p99",
        "peak one-second p99 latency, overestimated by up to 3.1% by histogram buckets; alerts \
         above 1s",
        "the p99 latency in the worst second was {value}",
    )
    // A stalled request may be the only one that ends in its second, and so set that second's p99.
    .with_latency_per_mille(1_000)
    .requiring_operations(),
    MetricDoc::bytes(
        "migration-rate",
        "peak bytes migrated per second; alerts if an unthrottled migration runs while client \
         throughput exceeds 1.5 times its mean so far",
        "migration traffic peaked at {value} per second",
    ),
    MetricDoc::fraction(
        "hot-shard",
        "peak load of the busiest group (not of a single shard) relative to the mean, per unit of \
         capacity; alerts above 150%",
        "the busiest group peaked at {value} of the average load",
    )
    .requiring_operations(),
    MetricDoc::count(
        "unserved",
        "shards that no group currently serves",
        "{count} [shard was|shards were] left unserved",
    ),
    MetricDoc::count("region-count", "current number of ranges", "{subject} had {count} range[s]"),
    MetricDoc::count(
        "region-splits",
        "number of range splits",
        "{subject} made {count} range split[s]",
    ),
    MetricDoc::count(
        "region-merges",
        "number of range merges",
        "{subject} made {count} range merge[s]",
    ),
    MetricDoc::count(
        "group-count",
        "current number of groups",
        "{subject} had {count} replica group[s]",
    ),
    MetricDoc::count(
        "shards-per-group",
        "most shards that one group currently owns",
        "the fullest group owned {count} shard[s]",
    )
    .with_listing(Listing::Never),
    MetricDoc::count(
        "leader-moves",
        "leadership transfers completed at the controller's request",
        "the controller moved {count} leader[s]",
    ),
    MetricDoc::count(
        "replica-moves",
        "replicas that the controller moved to another node",
        "the controller moved {count} replica[s]",
    ),
    MetricDoc::ratio(
        "group-load",
        "load of the busiest group relative to the mean over the last two seconds",
        "the busiest group carried {value} times the average load",
    ),
];

pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "one-owner",
        help: "a shard is served by at most one group at a time",
        held: "no shard had two owners at once",
        violated: "two groups served the same shard at once",
    },
    InvariantDoc {
        keyword: "settled",
        help: "at the end, every group has the latest configuration and all migrations have \
               finished",
        held: "every group caught up and no shard was left moving",
        violated: "a shard move or configuration change was left unfinished",
    },
    InvariantDoc {
        keyword: "stable-snapshots",
        help: "a snapshot read sees exactly the writes up to its timestamp, and no later write \
               commits at or below it",
        held: "every snapshot read matched the committed history",
        violated: "a snapshot read disagreed with the committed history",
    },
];

/// The `expect` line to suggest when a scenario has none.
pub const SUGGESTED_EXPECTATION: &str = "expect linearizable";
