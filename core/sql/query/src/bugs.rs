//! Planted bugs: deliberate errors that a scenario can switch on, to show that a checker detects
//! them. They are defined in this crate because they travel to the shards in `Settings`.

/// One switch for each planted bug. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlantedBugs {
    /// Reads do not wait for prepared transactions that may commit below their snapshot.
    pub read_past_prepared: bool,
    /// A local transaction reads at its gateway's last timestamp instead of the shard's.
    pub stale_local_snapshots: bool,
    /// An abandoned transaction is rolled back without consulting its record.
    pub abort_without_record: bool,
    /// Dropping partitions includes the one that contains the bound.
    pub round_partitions_up: bool,
    /// A shard executes a retransmitted command again.
    pub reapply_retransmissions: bool,
    /// Resharding omits the changes made between verification and cut-over.
    pub skip_final_catch_up: bool,
    /// A new index becomes write-only at once, while some statements do not know it.
    pub skip_delete_only: bool,
    /// A job publishes a table's next version without waiting for the leases on the previous one.
    pub allow_three_versions: bool,
    /// A backfill writes its entries even if a transaction has changed them since they were read.
    pub blind_backfill: bool,
}
