//! Planted bugs at the seams between the layers. A scenario enables them to test the checkers.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    HiddenPartialResults,
    EarlyAck,
    BackfillStaleValues,
    BackupReadCommitted,
    UnboundedBurst,
    EarlyPoolRelease,
    RetriesEarnBudget,
    RetryUnknownOutcome,
    ReadPastPrepared,
    AbortWithoutRecord,
    ReapplyRetransmissions,
    CursorAfterEffects,
    StandbySkipsDeletes,
    CommitBelowReads,
    UnclosedFollowerReads,
    IgnoreSketchError,
    SaltBeforeSubKeys,
    MergeSkipsSubKey,
    CopyWithoutDualWrite,
    UnrevokedCacheLease,
    ClearBufferAfterFlush,
    StaleLocalSnapshots,
    IgnorePins,
    TrustCachedHome,
    IgnoreUserRegion,
    ReversedEgressPrices,
    ReadAfterHandover,
    ServeAfterDiskRead,
    MoveDropsLocks,
    SagaProgressApart,
    ExpireWithoutRecheck,
    RoundPartitionsUp,
    SkipFinalCatchUp,
    RewriteLosesRow,
    RollbackPreparedCommits,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::HiddenPartialResults,
        "silent-partial-results",
        "the gateway omits the rows of unresponsive shards without marking the result as partial",
    ),
    (Bug::EarlyAck, "shard-ack-before-sync", "a shard acknowledges a write before it is durable"),
    (Bug::UnboundedBurst, "unbounded-burst", "a throttle saves up unused capacity without limit"),
    (
        Bug::EarlyPoolRelease,
        "early-pool-release",
        "a connection returns to its pool before the shard has replied",
    ),
    (
        Bug::RetriesEarnBudget,
        "retries-earn-budget",
        "a retry adds to the retry budget as if it were a new statement",
    ),
    (
        Bug::RetryUnknownOutcome,
        "retry-unknown-outcome",
        "a client repeats a write that may have committed",
    ),
    (
        Bug::RewriteLosesRow,
        "rewrite-loses-row",
        "a schema change that rewrites a table omits each shard's last row",
    ),
    (
        Bug::RollbackPreparedCommits,
        "rollback-prepared-commits",
        "a gateway handles ROLLBACK PREPARED as if it were COMMIT PREPARED",
    ),
    (
        Bug::BackfillStaleValues,
        "backfill-stale-values",
        "a backfill writes the values that it read earlier, over any dual write since",
    ),
    (
        Bug::BackupReadCommitted,
        "backup-read-committed",
        "a backup runs at READ COMMITTED, so each statement takes a new snapshot",
    ),
    (
        Bug::ReadPastPrepared,
        "read-past-prepared",
        "a read does not wait for a prepared transaction that may commit below its snapshot",
    ),
    (
        Bug::AbortWithoutRecord,
        "abort-without-record",
        "an abandoned transaction is rolled back without consulting its record",
    ),
    (
        Bug::ReapplyRetransmissions,
        "reapply-retransmissions",
        "a shard executes a retransmitted write a second time",
    ),
    (
        Bug::CursorAfterEffects,
        "cursor-after-effects",
        "a consumer saves its cursor in a later transaction than its effects",
    ),
    (
        Bug::StandbySkipsDeletes,
        "standby-skips-deletes",
        "a standby copies inserts and updates, but not deletions",
    ),
    (
        Bug::CommitBelowReads,
        "commit-below-reads",
        "a one-phase commit may take a timestamp below a snapshot that the shard has served",
    ),
    (
        Bug::UnclosedFollowerReads,
        "unclosed-follower-reads",
        "a follower serves a snapshot above its closed timestamp",
    ),
    (
        Bug::IgnoreSketchError,
        "ignore-sketch-error",
        "the hot key detector takes the overestimates of its sketch for exact counts",
    ),
    (
        Bug::SaltBeforeSubKeys,
        "salt-before-sub-keys",
        "increments go to sub-keys that do not exist yet, and are acknowledged",
    ),
    (
        Bug::MergeSkipsSubKey,
        "merge-skips-sub-key",
        "a read of a salted counter omits the last sub-key",
    ),
    (
        Bug::CopyWithoutDualWrite,
        "copy-without-dual-write",
        "writes ignore the copies of a hot row while these are being created",
    ),
    (
        Bug::UnrevokedCacheLease,
        "unrevoked-cache-lease",
        "an invalidation deletes a cache entry but leaves its lease valid",
    ),
    (
        Bug::ClearBufferAfterFlush,
        "clear-buffer-after-flush",
        "a write buffer discards the increments that arrived during a flush",
    ),
    (
        Bug::StaleLocalSnapshots,
        "stale-local-snapshots",
        "with local timestamps, a shard reads at the gateway's last timestamp instead of its own",
    ),
    (Bug::IgnorePins, "ignore-pins", "the controller moves a pinned shard to another region"),
    (
        Bug::TrustCachedHome,
        "trust-cached-home",
        "a user who is not in the presumed home region is not looked for elsewhere",
    ),
    (
        Bug::IgnoreUserRegion,
        "ignore-user-region",
        "a user's statements go to any gateway, even one in another region",
    ),
    (
        Bug::ReversedEgressPrices,
        "reversed-egress-prices",
        "a region's prices apply to the data that it receives instead of the data that it sends",
    ),
    (
        Bug::ReadAfterHandover,
        "read-after-handover",
        "with follow-the-sun, a former leader keeps serving reads",
    ),
    (
        Bug::ServeAfterDiskRead,
        "serve-after-disk-read",
        "a read that has waited for the disk skips the check for commits in progress",
    ),
    (
        Bug::MoveDropsLocks,
        "move-drops-row-locks",
        "a shard moves to another group without its lock table",
    ),
    (
        Bug::SagaProgressApart,
        "saga-progress-apart",
        "a saga commits a step first and its progress afterwards, so a crash repeats the step",
    ),
    (
        Bug::ExpireWithoutRecheck,
        "expire-without-recheck",
        "row expiry deletes the rows that it selected, even if they were refreshed meanwhile",
    ),
    (
        Bug::RoundPartitionsUp,
        "round-partitions-up",
        "dropping old partitions includes the one that is only partly past its retention",
    ),
    (
        Bug::SkipFinalCatchUp,
        "skip-final-catch-up",
        "resharding omits the writes made between verification and cut-over",
    ),
];
