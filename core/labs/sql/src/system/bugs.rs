//! Planted bugs at the seams between the layers. A scenario enables them to test the checkers.

use crate::parts::bugs::{PART_BUGS, PartBug};
use shardlab_runtime::lab::BugDoc;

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
    SkipDeleteOnly,
    AllowThreeVersions,
    BlindBackfill,
    RewriteLosesRow,
    RollbackPreparedCommits,
    Part(PartBug),
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &{
    // Concatenates the two tables by hand, because a constant cannot use iterators.
    let mut all = [DATABASE_BUGS[0]; DATABASE_BUGS.len() + PART_BUGS.len()];
    let (database, parts) = all.split_at_mut(DATABASE_BUGS.len());
    database.copy_from_slice(DATABASE_BUGS);
    let mut index = 0;
    while index < parts.len() {
        let BugDoc { bug, keyword, help } = PART_BUGS[index];
        parts[index] = BugDoc { bug: Bug::Part(bug), keyword, help };
        index += 1;
    }
    all
};

const DATABASE_BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::HiddenPartialResults,
        keyword: "silent-partial-results",
        help: "the gateway omits the rows of unresponsive shards without marking the result as partial",
    },
    BugDoc {
        bug: Bug::EarlyAck,
        keyword: "shard-ack-before-sync",
        help: "a shard acknowledges a write before it is durable",
    },
    BugDoc {
        bug: Bug::RewriteLosesRow,
        keyword: "rewrite-loses-row",
        help: "a schema change that rewrites a table omits the last row of each page",
    },
    BugDoc {
        bug: Bug::RollbackPreparedCommits,
        keyword: "rollback-prepared-commits",
        help: "a gateway handles ROLLBACK PREPARED as if it were COMMIT PREPARED",
    },
    BugDoc {
        bug: Bug::ReadPastPrepared,
        keyword: "read-past-prepared",
        help: "a read does not wait for a prepared transaction that may commit below its snapshot",
    },
    BugDoc {
        bug: Bug::AbortWithoutRecord,
        keyword: "abort-without-record",
        help: "an abandoned transaction is rolled back without consulting its record",
    },
    BugDoc {
        bug: Bug::ReapplyRetransmissions,
        keyword: "reapply-retransmissions",
        help: "a shard executes a retransmitted write a second time",
    },
    BugDoc {
        bug: Bug::CommitBelowReads,
        keyword: "commit-below-reads",
        help: "a one-phase commit may take a timestamp below a snapshot that the shard has served",
    },
    BugDoc {
        bug: Bug::UnclosedFollowerReads,
        keyword: "unclosed-follower-reads",
        help: "a follower serves a snapshot above its closed timestamp",
    },
    BugDoc {
        bug: Bug::StaleLocalSnapshots,
        keyword: "stale-local-snapshots",
        help: "with local timestamps, a shard reads at the gateway's last timestamp instead of its own",
    },
    BugDoc {
        bug: Bug::IgnorePins,
        keyword: "ignore-pins",
        help: "the controller moves a pinned shard to another region",
    },
    BugDoc {
        bug: Bug::ReadAfterHandover,
        keyword: "read-after-handover",
        help: "with follow-the-sun, a former leader keeps serving reads",
    },
    BugDoc {
        bug: Bug::ServeAfterDiskRead,
        keyword: "serve-after-disk-read",
        help: "a read that has waited for the disk skips the check for commits in progress",
    },
    BugDoc {
        bug: Bug::MoveDropsLocks,
        keyword: "move-drops-row-locks",
        help: "a shard moves to another group without its lock table",
    },
    BugDoc {
        bug: Bug::RoundPartitionsUp,
        keyword: "round-partitions-up",
        help: "dropping old partitions includes the one that is only partly past its retention",
    },
    BugDoc {
        bug: Bug::SkipFinalCatchUp,
        keyword: "skip-final-catch-up",
        help: "resharding omits the writes made between verification and cut-over",
    },
    BugDoc {
        bug: Bug::SkipDeleteOnly,
        keyword: "skip-delete-only",
        help: "a new index gets entries while some statements do not yet know that it exists",
    },
    BugDoc {
        bug: Bug::AllowThreeVersions,
        keyword: "allow-three-versions",
        help: "an index build does not wait for the transactions that use an old version of the table",
    },
    BugDoc {
        bug: Bug::BlindBackfill,
        keyword: "blind-backfill",
        help: "a backfill writes an index entry although its row has changed since it was read",
    },
];
