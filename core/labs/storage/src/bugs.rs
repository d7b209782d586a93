//! Planted storage engine bugs that scenarios enable to exercise the invariant checkers.

use shardlab_storage::disk::StorageBugs;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// Acknowledges a write before its WAL record is durable.
    AckBeforeSync,
    /// Omits tombstones from Bloom filters.
    BlindFilter,
    /// Drops tombstones while deeper levels still hold older values.
    EarlyDrop,
    /// Adds a table to the manifest before writing it.
    EarlyManifest,
    /// Overwrites pages in place without a double-write journal.
    NoJournal,
    /// Truncates the WAL before its contents are durable elsewhere.
    EarlyCut,
    /// Collects versions that an open snapshot still needs.
    EarlyCollect,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::AckBeforeSync,
        "ack-before-sync",
        "a write is acknowledged before its log record is on the disk",
    ),
    (
        Bug::BlindFilter,
        "blind-filter",
        "a Bloom filter does not know deleted keys, so that reads skip their tombstones",
    ),
    (
        Bug::EarlyDrop,
        "drop-tombstones",
        "a compaction drops tombstones though older values lie in deeper levels",
    ),
    (Bug::EarlyManifest, "early-manifest", "a sorted run is listed before it is written"),
    (
        Bug::NoJournal,
        "no-journal",
        "a B-tree writes pages to their places without a copy, and a crash leaves half of them",
    ),
    (
        Bug::EarlyCut,
        "early-log-cut",
        "the log is deleted before what it tells of is on the disk elsewhere",
    ),
    (
        Bug::EarlyCollect,
        "ignore-snapshots",
        "an engine collects versions though an open snapshot still reads them",
    ),
];

#[must_use]
pub fn engine_flags(bugs: &[Bug]) -> StorageBugs {
    let has = |bug| bugs.contains(&bug);
    StorageBugs {
        early_ack: has(Bug::AckBeforeSync),
        filter_omits_tombstones: has(Bug::BlindFilter),
        early_tombstone_drop: has(Bug::EarlyDrop),
        early_manifest: has(Bug::EarlyManifest),
        no_journal: has(Bug::NoJournal),
        early_wal_truncation: has(Bug::EarlyCut),
        early_gc: has(Bug::EarlyCollect),
    }
}
