//! INSERT, UPDATE and DELETE: finding the rows, locking them, enforcing constraints and writing.
//!
//! The rows that a statement reads, the rows that it writes and their index entries may all be on
//! different shards. The gateway therefore runs a write in phases, each with its own requests:
//!
//! 1. `plan` (for SELECT), `plan_insert` or `update_delete` plans a query for the rows that the
//!    statement needs. `column_defaults` and `cte` prepare the statement for the binder.
//! 2. When the query has run, `row_locks` locks the rows that will change, or `insert` completes
//!    the new rows with defaults, row IDs and the values of `sequence_calls`.
//! 3. `write` sends the rows to their shards. Before that, `key_locks` locks their unique keys,
//!    `on_conflict` and `duplicates` deal with keys that are taken, and `global_index` adds the
//!    index entries.
//! 4. `foreign_keys` lists the checks and cascades, which run as further statements. It builds them
//!    with `generated_sql`. `constraint_modes` says which checks wait for the commit.
//!
//! If the shards can do all the work of an UPDATE or DELETE alone, `pushdown` sends them the
//! statement instead.
//!
//! Three modules build on these phases: `substatements` runs data-modifying CTEs, `on_shard`
//! confines a statement to one shard, and `maintenance` runs TRUNCATE as DELETE statements.
//!
//! The crate root defines the terms.

pub(super) mod column_defaults;
pub(super) mod constraint_modes;
pub(super) mod cte;
mod duplicates;
pub(super) mod foreign_keys;
mod generated_sql;
pub(super) mod global_index;
pub(super) mod insert;
pub(super) mod key_locks;
pub(super) mod maintenance;
pub(super) mod on_conflict;
pub(super) mod on_shard;
pub(super) mod plan;
mod plan_insert;
pub(super) mod pushdown;
pub(super) mod row_locks;
pub(super) mod sequence_calls;
pub(super) mod substatements;
pub(super) mod update_delete;
pub(super) mod write;
