//! The cost model's constants. They are judgments, in units of one call to one shard.
//!
//! The values are not measured, but checked against schemas whose keys are known. For scale, a
//! scatter over eight shards costs 7 more than a call that gives its key. A weight that only one
//! formula uses may instead be defined beside it, as in `table_cost`. The parent module defines
//! assumed calls and repairs.

/// The cost of each input of a join that must move between shards.
pub(super) const DISTRIBUTED_JOIN: f64 = 2.0;
/// The extra cost of each call after the first in a writing transaction that spans shards.
pub(super) const TWO_PHASE_COMMIT: f64 = 1.0;
/// The same for a read-only transaction.
pub(super) const CROSS_SHARD_READ: f64 = 0.2;
/// The extra cost of finding the shard through a global index.
pub(super) const INDEX_LOOKUP: f64 = 1.2;
/// The cost of each global index that a call must update.
pub(super) const INDEX_WRITE: f64 = 2.0;
/// The cost of each foreign key that a write must check on another shard.
pub(super) const CONSTRAINT_CHECK: f64 = 1.0;
/// The charge for a statement that the target refuses, on top of the work that replaces it.
pub(super) const REFUSAL: f64 = 2.0;
/// The fixed cost of having a global index, so that a rare statement does not justify one.
pub(super) const INDEX_UPKEEP: f64 = 0.005;
/// The cost of writing each further copy of a reference table.
pub(super) const REPLICATED_WRITE: f64 = 2.0;

// The effort of a migration is charged per call on the table, because a busy table is harder to
// change.

/// The key is a new column, which must be filled from the parent rows.
pub(super) const BACKFILL: f64 = 0.15;
/// The key is not part of the primary key, which must therefore be widened.
pub(super) const WIDENED_PRIMARY_KEY: f64 = 0.03;
/// The key may be NULL.
pub(super) const NULLABLE_KEY: f64 = 0.05;
/// The key has several columns.
pub(super) const COMPOSITE_KEY: f64 = 0.05;

/// The largest part of a scatter's extra cost that is waived because a repair could avoid it.
pub(super) const REPAIR_DISCOUNT: f64 = 0.9;
/// The calls that each table is assumed to receive beyond those in the log.
pub(super) const ASSUMED_CALLS: f64 = 1.5;
/// The assumed calls per counted call, which stand in for the transactions that the input lacks.
pub(super) const ASSUMED_PER_UNTRACED_CALL: f64 = 0.25;
/// The assumed calls per logged call if the input shows its transactions.
pub(super) const ASSUMED_PER_TRACED_CALL: f64 = 0.05;
/// The cost of a backfill whose parent is not sharded by the copied key. It exceeds the cost of
/// every valid design.
pub(super) const INFEASIBLE: f64 = 1e6;

// The risks of a key are charged in scatters per call on its table.

/// The key has a flaw whose harm the input does not show, such as a name that suggests few values.
pub(super) const DOUBTFUL_KEY: f64 = 0.2;
/// Some rows probably lack the key, and must be given one before they can be placed.
pub(super) const OPTIONAL_KEY: f64 = 0.3;
/// The key has a large tenant, for which a further server must be set up and operated.
pub(super) const ISOLATED_TENANT: f64 = 0.02;
/// The key holds personal data, which it would spread to logs and other tables.
pub(super) const PERSONAL_KEY: f64 = 0.2;
/// An e-mail address is personal, and it also changes, varies in case and is reused.
pub(super) const EMAIL_KEY: f64 = 0.8;
/// A title or a name may be edited or shared, even if the log does not show it.
pub(super) const ATTRIBUTE_KEY: f64 = 0.1;
/// All inserts go to the shard of the current value, as with a date.
pub(super) const MOVING_HOT_SPOT: f64 = 1.2;
/// The charge for each update that moves a row to another shard, which most targets refuse.
pub(super) const KEY_UPDATE: f64 = 3.0;
