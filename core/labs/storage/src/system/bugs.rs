//! Planted storage engine bugs that scenarios enable to exercise the invariant checkers.

use shardlab_runtime::lab::BugDoc;
use shardlab_storage::disk::StorageBugs;

/// A deliberate error in an engine, which a scenario enables with `bug`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// Acknowledges a write before its WAL record is durable.
    AckBeforeSync,
    /// Omits tombstones from Bloom filters.
    FilterOmitsTombstones,
    /// Drops tombstones while deeper levels still hold older values.
    EarlyTombstoneDrop,
    /// Adds a table to the manifest before writing it.
    EarlyManifest,
    /// Overwrites pages in place without a double-write journal.
    NoJournal,
    /// Truncates the WAL before its contents are durable elsewhere.
    EarlyWalTruncation,
    /// Collects versions that an open MVCC snapshot still needs.
    GcIgnoresSnapshots,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::AckBeforeSync,
        keyword: "ack-before-sync",
        help: "a write is acknowledged before its WAL record is durable",
    },
    BugDoc {
        bug: Bug::FilterOmitsTombstones,
        keyword: "bloom-omits-tombstones",
        help: "Bloom filters omit tombstones, so reads can return deleted values",
    },
    BugDoc {
        bug: Bug::EarlyTombstoneDrop,
        keyword: "drop-tombstones",
        help: "compaction drops tombstones while deeper levels still hold older values",
    },
    BugDoc {
        bug: Bug::EarlyManifest,
        keyword: "early-manifest",
        help: "the manifest references an SSTable before it is written",
    },
    BugDoc {
        bug: Bug::NoJournal,
        keyword: "no-journal",
        help: "a B-tree overwrites pages without a doublewrite journal, so a crash can tear them",
    },
    BugDoc {
        bug: Bug::EarlyWalTruncation,
        keyword: "early-wal-truncation",
        help: "the WAL is truncated before its data is flushed or checkpointed",
    },
    BugDoc {
        bug: Bug::GcIgnoresSnapshots,
        keyword: "ignore-snapshots",
        help: "garbage collection removes versions that an open snapshot still needs",
    },
];

/// Translates the enabled bugs into the switches that the engines read.
#[must_use]
pub fn engine_flags(bugs: &[Bug]) -> StorageBugs {
    let has = |bug| bugs.contains(&bug);
    StorageBugs {
        early_ack: has(Bug::AckBeforeSync),
        filter_omits_tombstones: has(Bug::FilterOmitsTombstones),
        early_tombstone_drop: has(Bug::EarlyTombstoneDrop),
        early_manifest: has(Bug::EarlyManifest),
        no_journal: has(Bug::NoJournal),
        early_wal_truncation: has(Bug::EarlyWalTruncation),
        gc_ignores_snapshots: has(Bug::GcIgnoresSnapshots),
    }
}
