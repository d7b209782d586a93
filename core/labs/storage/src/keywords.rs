//! Scenario keywords of this lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] =
    &[("engine", "a single-node storage engine with a built-in workload, separate from sql")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("engine", "engine   a: lsm levelled, 10000 keys, 8 workers, reads 50%")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("memtable", "LSM memtable size that triggers a flush: memtable 64kB"),
    ("fanout", "size ratio between LSM levels (levelled) or runs per level (tiered): fanout 4"),
    ("filter", "Bloom filter bits per key: filter 10"),
    ("page", "B-tree page size: page 4kB"),
    ("log", "WAL size that triggers a B-tree checkpoint: log 1MB"),
    ("cache", "block cache or buffer pool size: cache 256kB"),
    ("keys", "number of keys in the workload: 10000 keys"),
    ("value", "value size: value 100B"),
    ("workers", "number of concurrent workers, each running one operation at a time: 8 workers"),
    ("reads", "percentage of point reads: reads 50%"),
    ("scans", "percentage of scans, and keys per scan: scans 5% of 20"),
    ("deletes", "percentage of deletes: deletes 5%"),
    ("zipf", "Zipfian key distribution with this exponent: zipf 0.99"),
    ("ycsb", "YCSB workload a to f, after a load phase that writes each key once: ycsb e"),
    ("mvcc", "a teaching model that stores each write as a version and collects obsolete ones"),
    ("snapshot", "enables MVCC and holds a snapshot open during this interval: snapshot 1s..3s"),
    ("sequential", "accesses keys in ascending order"),
    ("think", "think time between a worker's operations: think 100us"),
];

/// Events that a scenario's `when` statement can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    ("stalled", "a write stall began"),
    ("flushed", "a memtable was flushed"),
    ("merged", "a compaction finished merging LSM tables"),
    ("checkpointed", "a B-tree checkpoint completed"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("write-amplification", "bytes written to disk per byte written by the workload"),
    ("read-amplification", "mean number of blocks or pages accessed per point read"),
    ("space-amplification", "bytes on disk per byte of live data"),
    ("cache-hits", "hit rate of the block cache or buffer pool"),
    ("stalls", "number of write stalls"),
    ("stalled-time", "total duration of write stalls"),
    ("write-p99", "99th percentile write latency; histogram buckets overestimate by up to 3.1%"),
    ("slowest-write", "maximum write latency"),
    ("compaction-debt", "bytes by which LSM levels exceed their target sizes"),
    ("retained-versions", "number of stored MVCC versions"),
    ("lost-writes", "acknowledged writes missing after crash recovery"),
    (
        "wrong-reads",
        "reads that missed a previously acknowledged write or deviated from their snapshot",
    ),
];

pub const DURATION_METRICS: &[&str] = &["stalled-time", "write-p99", "slowest-write"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "read-p99"];

pub const CRASH_SAFE: &str = "crash-safe";

pub const CORRECT_READS: &str = "correct-reads";

pub const INVARIANTS: &[KeywordDoc] = &[
    (CRASH_SAFE, "acknowledged writes survive a crash"),
    (
        CORRECT_READS,
        "a read returns the last write acknowledged before it began, or a newer one; snapshot \
         reads are repeatable",
    ),
];

pub const SUGGESTED_EXPECTATION: &str = "expect correct-reads";
