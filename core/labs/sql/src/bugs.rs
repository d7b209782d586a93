//! Planted bugs at the seams between the layers. A scenario enables them to test the checkers.

use crate::parts::bugs::{BugDoc, PART_BUGS, PartBug};

/// A deliberate error in the database or in one of its parts. [`BUGS`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    HiddenPartialResults,
    EarlyAck,
    ReadPastPrepared,
    AbortWithoutRecord,
    ReapplyRetransmissions,
    CommitBelowReads,
    UnclosedFollowerReads,
    StaleLocalSnapshots,
    IgnorePins,
    ReadAfterHandover,
    ServeAfterDiskRead,
    MoveDropsLocks,
    RoundPartitionsUp,
    SkipFinalCatchUp,
    RewriteLosesRow,
    RollbackPreparedCommits,
    Part(PartBug),
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &{
    // Concatenates the two tables by hand, because a constant cannot use iterators.
    let mut all = [DATABASE_BUGS[0]; DATABASE_BUGS.len() + PART_BUGS.len()];
    let (database, parts) = all.split_at_mut(DATABASE_BUGS.len());
    database.copy_from_slice(DATABASE_BUGS);
    let mut index = 0;
    while index < parts.len() {
        let BugDoc { bug, keyword, help } = PART_BUGS[index];
        parts[index] = (Bug::Part(bug), keyword, help);
        index += 1;
    }
    all
};

const DATABASE_BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::HiddenPartialResults,
        "silent-partial-results",
        "the gateway omits the rows of unresponsive shards without marking the result as partial",
    ),
    (Bug::EarlyAck, "shard-ack-before-sync", "a shard acknowledges a write before it is durable"),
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
        Bug::StaleLocalSnapshots,
        "stale-local-snapshots",
        "with local timestamps, a shard reads at the gateway's last timestamp instead of its own",
    ),
    (Bug::IgnorePins, "ignore-pins", "the controller moves a pinned shard to another region"),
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
