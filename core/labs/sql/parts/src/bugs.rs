//! Planted bugs of the parts. A scenario enables one to show that the part's observer detects it.

/// A deliberate error in a part. [`PART_BUGS`] describes each of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartBug {
    UnboundedBurst,
    EarlyPoolRelease,
    RetriesEarnBudget,
    RetryUnknownOutcome,
    BackfillStaleValues,
    BackupReadCommitted,
    CursorAfterEffects,
    StandbySkipsDeletes,
    IgnoreSketchError,
    SaltBeforeSubKeys,
    MergeSkipsSubKey,
    CopyWithoutDualWrite,
    UnrevokedCacheLease,
    ClearBufferAfterFlush,
    TrustCachedHome,
    IgnoreUserRegion,
    ReversedEgressPrices,
    SagaProgressApart,
    ExpireWithoutRecheck,
}

/// Each bug with its scenario keyword and description.
pub const PART_BUGS: &[(PartBug, &str, &str)] = &[
    (
        PartBug::UnboundedBurst,
        "unbounded-burst",
        "a throttle saves up unused capacity without limit",
    ),
    (
        PartBug::EarlyPoolRelease,
        "early-pool-release",
        "a connection returns to its pool before the shard has replied",
    ),
    (
        PartBug::RetriesEarnBudget,
        "retries-earn-budget",
        "a retry adds to the retry budget as if it were a new statement",
    ),
    (
        PartBug::RetryUnknownOutcome,
        "retry-unknown-outcome",
        "a client repeats a write that may have committed",
    ),
    (
        PartBug::BackfillStaleValues,
        "backfill-stale-values",
        "a backfill writes the values that it read earlier, over any dual write since",
    ),
    (
        PartBug::BackupReadCommitted,
        "backup-read-committed",
        "a backup runs at READ COMMITTED, so each statement takes a new snapshot",
    ),
    (
        PartBug::CursorAfterEffects,
        "cursor-after-effects",
        "a consumer saves its cursor in a later transaction than its effects",
    ),
    (
        PartBug::StandbySkipsDeletes,
        "standby-skips-deletes",
        "a standby copies inserts and updates, but not deletions",
    ),
    (
        PartBug::IgnoreSketchError,
        "ignore-sketch-error",
        "the hot key detector takes the overestimates of its sketch for exact counts",
    ),
    (
        PartBug::SaltBeforeSubKeys,
        "salt-before-sub-keys",
        "increments go to sub-keys that do not exist yet, and are acknowledged",
    ),
    (
        PartBug::MergeSkipsSubKey,
        "merge-skips-sub-key",
        "a read of a salted counter omits the last sub-key",
    ),
    (
        PartBug::CopyWithoutDualWrite,
        "copy-without-dual-write",
        "writes ignore the copies of a hot row while these are being created",
    ),
    (
        PartBug::UnrevokedCacheLease,
        "unrevoked-cache-lease",
        "an invalidation deletes a cache entry but leaves its lease valid",
    ),
    (
        PartBug::ClearBufferAfterFlush,
        "clear-buffer-after-flush",
        "a write buffer discards the increments that arrived during a flush",
    ),
    (
        PartBug::TrustCachedHome,
        "trust-cached-home",
        "a user who is not in the presumed home region is not looked for elsewhere",
    ),
    (
        PartBug::IgnoreUserRegion,
        "ignore-user-region",
        "a user's statements go to any gateway, even one in another region",
    ),
    (
        PartBug::ReversedEgressPrices,
        "reversed-egress-prices",
        "a region's prices apply to the data that it receives instead of the data that it sends",
    ),
    (
        PartBug::SagaProgressApart,
        "saga-progress-apart",
        "a saga commits a step first and its progress afterwards, so a crash repeats the step",
    ),
    (
        PartBug::ExpireWithoutRecheck,
        "expire-without-recheck",
        "row expiry deletes the rows that it selected, even if they were refreshed meanwhile",
    ),
];
