//! Online resharding: changing a shard key, or splitting off a new logical shard.
//!
//! Both operations move rows between shards, and blocking all clients for the whole copy would take
//! too long. The gateway therefore copies the rows from a snapshot while traffic continues. It then
//! replays later commits from the change feed until few remain, and verifies the copies by
//! checksum. Only the final *cut-over* holds back transactions: it replays the last changes and
//! commits the new catalog, and each shard deletes the rows that no longer belong on it.
//!
//! For example, suppose `ALTER CLUSTER SPLIT SHARD s0` assigns row 7 to the new shard s4. The row
//! is copied to s4, but clients still use it on s0. If one of them updates it, the change feed
//! carries the new version to s4. After the cut-over, statements go to s4 and s0 has deleted the
//! row.
//!
//! The copies are part of one schema change, so a cancellation or a crash simply discards them.
//!
//! `plan` computes the new catalog and the tables whose rows may move. `copy` then takes the
//! statement through the phases of `ReshardPhase`.

pub(super) mod copy;
mod plan;

/// The stage that a resharding statement has reached. The stages run in the order listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ReshardPhase {
    /// Copying the rows of the initial snapshot, page by page.
    #[default]
    Copy,
    /// Replaying the changes that clients have committed since the snapshot.
    CatchUp,
    Verify,
    /// Draining other transactions, replaying the last changes and committing the new catalog.
    CutOver,
}

/// How far a resharding statement has come, as reported by `Job::progress`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReshardProgress {
    pub phase: ReshardPhase,
    /// The planner's estimate of the rows to scan.
    pub total_rows: u64,
    pub scanned_rows: u64,
    /// The copies made by the initial scan. A scanned row that stays on its shard needs none.
    pub copied_rows: u64,
    pub replayed_changes: u64,
}
