//! The cost model's constants. They are judgments, in units of one call to one shard.
//!
//! The values are not measured, but checked against schemas whose keys are known. For scale, a
//! scatter over eight shards costs 7 more than a call that gives its key.

/// Per input of a join that must move between shards.
pub(super) const DISTRIBUTED_JOIN: f64 = 2.0;
/// Per call of a transaction that writes and spans shards.
pub(super) const TWO_PHASE_COMMIT: f64 = 1.0;
/// Per call of a read-only transaction that spans shards.
pub(super) const CROSS_SHARD_READ: f64 = 0.2;
/// The extra cost of finding the shard through a global index.
pub(super) const INDEX_LOOKUP: f64 = 1.2;
/// Per global index that a call must update.
pub(super) const INDEX_WRITE: f64 = 2.0;
/// Per global index, so that a rare statement does not justify one.
pub(super) const INDEX_UPKEEP: f64 = 0.005;
/// Per further copy of a reference table.
pub(super) const REPLICATED_WRITE: f64 = 2.0;
/// Per call on a table that needs a backfill.
pub(super) const BACKFILL: f64 = 0.15;
/// Per call on a table whose primary key must be widened.
pub(super) const WIDENED_PRIMARY_KEY: f64 = 0.03;
/// Per call on a table whose key may be NULL.
pub(super) const NULLABLE_KEY: f64 = 0.05;
/// Per call on a table whose key has several columns.
pub(super) const COMPOSITE_KEY: f64 = 0.05;
/// The largest part of a statement's cost that is waived because the key can be added to it.
pub(super) const REPAIR_DISCOUNT: f64 = 0.9;
/// The calls that each table is assumed to receive beyond those in the log.
pub(super) const ASSUMED_CALLS: f64 = 1.5;
/// Assumed calls per logged call, which stand in for the transactions that the input lacks.
pub(super) const ASSUMED_PER_UNTRACED_CALL: f64 = 0.25;
/// Assumed calls per logged call if the input shows its transactions.
pub(super) const ASSUMED_PER_TRACED_CALL: f64 = 0.05;
/// A backfill whose parent lacks the key. Exceeds the cost of every valid design.
pub(super) const INFEASIBLE: f64 = 1e6;

// The risks of a key, in scatters per call on its table.
pub(super) const DOUBTFUL_KEY: f64 = 0.2;
pub(super) const PERSONAL_KEY: f64 = 0.2;
/// An e-mail address is personal, and it also changes, varies in case and is reused.
pub(super) const EMAIL_KEY: f64 = 0.8;
/// A title or a name may be edited or shared, even if the log does not show it.
pub(super) const ATTRIBUTE_KEY: f64 = 0.1;
/// All inserts go to the shard of the current value.
pub(super) const MOVING_HOT_SPOT: f64 = 1.2;
/// Per update that moves a row to another shard, which most targets refuse.
pub(super) const KEY_UPDATE: f64 = 3.0;
