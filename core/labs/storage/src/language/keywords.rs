//! Scenario keywords of this lab, with their help texts.

use shardlab_base::keyword_doc;
use shardlab_base::text::{InvariantDoc, KeywordDoc, KeywordExample, MetricDoc};

pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "engine",
    "a single-node storage engine with a built-in workload, separate from sql",
)];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("engine", "engine   a: lsm levelled, 10000 keys, 8 workers, reads 50%")];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("memtable", "LSM memtable size that triggers a flush", "memtable 64kB"),
    keyword_doc!(
        "fanout",
        "size ratio between LSM levels (levelled) or runs per level (tiered)",
        "fanout 4"
    ),
    keyword_doc!("filter", "Bloom filter bits per key", "filter 10"),
    keyword_doc!("page", "B-tree page size", "page 4kB"),
    keyword_doc!("log", "WAL size that triggers a B-tree checkpoint", "log 1MB"),
    keyword_doc!("cache", "block cache or buffer pool size", "cache 256kB"),
    keyword_doc!("keys", "number of keys in the workload", "10000 keys"),
    keyword_doc!("value", "value size", "value 100B"),
    keyword_doc!(
        "workers",
        "number of concurrent workers, each running one operation at a time",
        "8 workers"
    ),
    keyword_doc!("reads", "percentage of point reads", "reads 50%"),
    keyword_doc!("scans", "percentage of scans, and keys per scan", "scans 5% of 20"),
    keyword_doc!("deletes", "percentage of deletes", "deletes 5%"),
    keyword_doc!("zipf", "Zipfian key distribution with this exponent", "zipf 0.99"),
    keyword_doc!(
        "ycsb",
        "YCSB workload a to f, after a load phase that writes each key once",
        "ycsb e"
    ),
    KeywordDoc::new(
        "mvcc",
        "a teaching model that stores each write as a version and collects obsolete ones",
    ),
    keyword_doc!(
        "snapshot",
        "enables MVCC and holds a snapshot open during this interval",
        "snapshot 1s..3s"
    ),
    KeywordDoc::new("sequential", "accesses keys in ascending order"),
    keyword_doc!("think", "think time between a worker's operations", "think 100us"),
];

/// Events that a scenario's `when` statement can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("stalled", "a write stall began"),
    KeywordDoc::new("flushed", "a memtable was flushed"),
    KeywordDoc::new("merged", "a compaction finished merging LSM tables"),
    KeywordDoc::new("checkpointed", "a B-tree checkpoint completed"),
];

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::ratio(
        "write-amplification",
        "bytes written to disk per byte written by the workload",
        "{subject} wrote {value} byte[s] to disk per byte of input",
    ),
    MetricDoc::ratio(
        "read-amplification",
        "mean number of blocks or pages accessed per point read",
        "{subject} accessed {value} block[s] per read",
    ),
    MetricDoc::ratio(
        "space-amplification",
        "bytes on disk per byte of live data",
        "{subject} used {value} byte[s] of disk per byte of live data",
    ),
    MetricDoc::fraction(
        "cache-hits",
        "hit rate of the block cache or buffer pool",
        "the cache hit rate was {value}",
    )
    .compared_per_cluster(),
    MetricDoc::count("stalls", "number of write stalls", "{subject} had {count} write stall[s]"),
    MetricDoc::time(
        "stalled-time",
        "total duration of write stalls",
        "writes stalled for {value} in total",
    ),
    MetricDoc::time(
        "write-p99",
        "99th percentile write latency; histogram buckets overestimate by up to 3.1%",
        "the p99 write latency was {value}",
    )
    .with_latency_per_mille(990),
    MetricDoc::time("slowest-write", "maximum write latency", "the slowest write took {value}")
        .with_latency_per_mille(1_000),
    MetricDoc::bytes(
        "compaction-debt",
        "bytes by which LSM levels exceed their target sizes",
        "compaction was {value} behind",
    ),
    MetricDoc::count(
        "retained-versions",
        "number of stored MVCC versions",
        "{subject} kept {count} version[s]",
    ),
    MetricDoc::count(
        "lost-writes",
        "acknowledged writes missing after crash recovery",
        "{subject} lost {count} acknowledged write[s]",
    ),
    MetricDoc::count(
        "wrong-reads",
        "reads that missed a previously acknowledged write or deviated from their snapshot",
        "{count} read[s] returned a wrong value",
    ),
];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "read-p99"];

pub const CRASH_SAFE: &str = "crash-safe";

pub const CORRECT_READS: &str = "correct-reads";

pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: CRASH_SAFE,
        help: "acknowledged writes survive a crash",
        held: "no acknowledged write was lost in a crash",
        violated: "a crash destroyed acknowledged data ({value})",
    },
    InvariantDoc {
        keyword: CORRECT_READS,
        help: "a read returns the last write acknowledged before it began, or a newer one; \
               snapshot reads are repeatable",
        held: "every read returned the right value",
        violated: "the engine returned wrong data ({value})",
    },
];

pub const SUGGESTED_EXPECTATION: &str = "expect correct-reads";

/// The options of `change-workload`.
pub const CHANGE_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("reads", "the share of reads in the new mix", "reads 20%"),
    keyword_doc!("scans", "the share of scans in the new mix", "scans 20%"),
    keyword_doc!("deletes", "the share of deletes in the new mix", "deletes 20%"),
    keyword_doc!("ycsb", "the mix and keys of a YCSB workload", "ycsb b"),
    keyword_doc!("zipf", "the skew of the keys, where 0 is uniform", "zipf 1.2"),
    keyword_doc!("sequential", "keys in ascending order", "sequential"),
];
