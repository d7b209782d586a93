//! Hash partitions on other servers, through postgres_fdw.
//!
//! Each shard stores its rows under the table's own name. The coordinator reaches them through the
//! server `shard_N` and the foreign table `shard_N."table"`, and offers every table under its own
//! name: a partitioned table if sharded, a foreign table on `shard_0` if unsharded, and a local
//! table that triggers copy to every shard if it is a reference table. Triggers also maintain
//! lookup tables. All rows must therefore be written through the coordinator.

use alloc::{string::String, vec::Vec};
use shardlab_advisor_model::{Design, Schema};

/// A shard's address, as seen from the coordinator.
#[derive(Clone, Debug, Default)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
    pub database: String,
    pub user: String,
    pub password: Option<String>,
}

/// Statements without semicolons, in the order of their use.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// By shard.
    pub shards: Vec<Vec<String>>,
    /// Includes planner settings, for the session and the database.
    pub coordinator: Vec<String>,
    /// For the coordinator. Views may call functions that the schema model lacks.
    pub views: Vec<String>,
    /// Foreign keys by shard, to add once the rows are loaded.
    pub shards_after_load: Vec<Vec<String>>,
    /// Sequence positions, and foreign keys between reference tables.
    pub coordinator_after_load: Vec<String>,
}

/// Takes the original schema, before any backfill.
#[must_use]
pub fn setup(_schema: &Schema, _design: &Design, _endpoints: &[Endpoint]) -> Setup {
    Setup::default()
}
