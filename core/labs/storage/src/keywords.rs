//! Scenario keywords of this lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] =
    &[("engine", "a storage engine on one machine, and workers that write and read")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("engine", "engine   a: lsm levelled, 10000 keys, 8 workers, reads 50%")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("memtable", "an LSM writes a sorted run once so much has come: memtable 64kB"),
    (
        "fanout",
        "each level is so many times as large as the one above, or has so many runs: fanout 4",
    ),
    ("filter", "bits of a Bloom filter for each key: filter 10"),
    ("page", "the size of a page of a B-tree: page 4kB"),
    ("log", "a B-tree writes its changed pages once the log has so much: log 1MB"),
    ("cache", "memory for blocks or pages: cache 256kB"),
    ("keys", "among how many keys workers choose: 10000 keys"),
    ("value", "how long values are: value 100B"),
    ("workers", "how many work at once, each on one operation: 8 workers"),
    ("reads", "the share of reads: reads 50%"),
    ("scans", "the share of scans, and how many keys each reads: scans 5% of 20"),
    ("deletes", "the share of deletes: deletes 5%"),
    ("zipf", "some keys are asked for more: zipf 0.99"),
    ("ycsb", "a workload of YCSB, a to f; workers first write each key once: ycsb e"),
    ("mvcc", "each write is a version of its own; those that nobody can read are collected"),
    ("snapshot", "mvcc, and a reader keeps a snapshot open for so long: snapshot 1s..3s"),
    ("sequential", "one key after the other"),
    ("think", "how long a worker thinks between two operations: think 100us"),
];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("stalled", "writes have to wait for the engine"),
    ("flushed", "a memtable was written to the disk"),
    ("merged", "runs were merged into a deeper level"),
    ("checkpointed", "the changed pages of a B-tree are in their places"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("write-amplification", "bytes that went to the disk for each byte that workers wrote"),
    ("read-amplification", "blocks or pages that a read looked into, on average"),
    ("space-amplification", "bytes on the disk for each byte that is still of use"),
    ("cache-hits", "the share of blocks and pages that were in memory when they were needed"),
    ("stalls", "how often writes had to wait for the engine"),
    ("stalled-time", "how long writes had to wait for the engine, in all"),
    ("write-p99", "of a hundred writes, one was slower; told by steps, up to 3.1 % too long"),
    ("slowest-write", "how long the slowest write took"),
    ("compaction-debt", "by how many bytes levels are larger than they should be"),
    ("kept-versions", "versions that an engine with mvcc holds"),
    ("lost-writes", "acknowledged writes that were not on the disk after a crash"),
    ("wrong-reads", "reads that missed what had been acknowledged before they began"),
];

pub const DURATION_METRICS: &[&str] = &["stalled-time", "write-p99", "slowest-write"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "read-p99"];

pub const CRASH_SAFE: &str = "crash-safe";

pub const RIGHT_READS: &str = "right-reads";

pub const INVARIANTS: &[KeywordDoc] = &[
    (CRASH_SAFE, "what was acknowledged is on the disk after a crash"),
    (
        RIGHT_READS,
        "a read gives what was acknowledged last before it began, or something newer; a snapshot stays as it was",
    ),
];

pub const SUGGESTED_EXPECTATION: &str = "expect right-reads";
