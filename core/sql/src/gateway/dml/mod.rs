//! INSERT, UPDATE and DELETE: finding the rows, locking them, enforcing constraints and writing.

pub(super) mod column_defaults;
pub(super) mod cte;
pub(super) mod foreign_keys;
pub(super) mod global_index;
pub(super) mod insert;
pub(super) mod key_locks;
pub(super) mod maintenance;
pub(super) mod on_conflict;
pub(super) mod on_shard;
pub(super) mod plan;
pub(super) mod pushdown;
pub(super) mod row_locks;
pub(super) mod sequence_calls;
pub(super) mod substatements;
pub(super) mod update_delete;
pub(super) mod write;
