//! Known mistakes of storage engines that a scenario can switch on, so that a law can be seen to catch them.

use shardlab_storage::disk::Mistakes;

/// One mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A write is acknowledged before its log record is on the disk.
    AckBeforeSync,
    /// Filters do not know deleted keys.
    BlindFilter,
    /// A compaction drops tombstones though older values lie deeper.
    EarlyDrop,
    /// A table is listed before it is written.
    EarlyManifest,
    /// Pages are written to their places without a copy in the journal.
    NoJournal,
    /// The log is deleted before what it tells of is on the disk elsewhere.
    EarlyCut,
    /// Versions are collected though an open snapshot still reads them.
    EarlyCollect,
}

/// All of them, with the word that the language has for each and what it does.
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

/// What an engine is told of these.
#[must_use]
pub fn mistakes(bugs: &[Bug]) -> Mistakes {
    let has = |bug| bugs.contains(&bug);
    Mistakes {
        early_ack: has(Bug::AckBeforeSync),
        blind_filter: has(Bug::BlindFilter),
        early_drop: has(Bug::EarlyDrop),
        early_manifest: has(Bug::EarlyManifest),
        no_journal: has(Bug::NoJournal),
        early_cut: has(Bug::EarlyCut),
        early_collect: has(Bug::EarlyCollect),
    }
}
