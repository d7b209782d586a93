//! The gateway (coordinator): owns the catalog, plans statements and runs them as rounds of shard
//! requests. It does no I/O: its caller delivers the requests. `Cluster` is such a caller, which
//! holds all shards in memory.
//!
//! While no transaction is open, statements that involve no foreign keys bypass the transaction
//! layer. Otherwise every statement runs in an explicit or autocommit transaction.

mod alter_table;
mod cluster;
mod column_defaults;
mod commit;
mod control;
mod cte;
mod ddl;
mod dml;
mod explain;
mod foreign_keys;
mod global_index;
mod job;
mod key_locks;
mod lock;
mod on_conflict;
mod options;
mod plan_cache;
mod prepared;
mod read;
mod recursion;
mod reply;
mod row_locks;
mod settings;
mod sharding;
mod ssi;
mod transaction;
mod update_delete;
mod write;

pub use cluster::{Cluster, Progress};
pub use job::{JobStep, StatementJob};
pub use options::SCATTER_DISABLED_MESSAGE;
pub use prepared::PreparedQuery;
pub use reply::{Reply, Traffic};
pub use settings::{DefaultSharding, Settings};
pub use transaction::TransactionManager;

use super::catalog::Catalog;
use super::statistics::Statistics;
use crate::shard::TxnId;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

/// Coordinator state shared by all sessions.
#[derive(Clone, Debug, Default)]
pub struct Gateway {
    pub settings: Settings,
    catalog: Catalog,
    /// Row counts by table and shard.
    row_counts: BTreeMap<String, Vec<u64>>,
    statistics: BTreeMap<String, Statistics>,
    /// The next row ID of each table, and the last value of each generated column. The key of a
    /// column is `"{table}\0{column}"`.
    sequences: BTreeMap<String, i64>,
    plan_cache: Vec<plan_cache::CachedPlan>,
    pub transactions: TransactionManager,
    /// The transaction of the executing statement.
    current_txn: Option<TxnId>,
    /// The session of the executing statement.
    session: u32,
    options_by_session: BTreeMap<u32, options::SessionOptions>,
    /// Committed changes not yet applied to asynchronous global indexes, by index name.
    async_index_outbox: BTreeMap<String, global_index::IndexDelta>,
}

impl Gateway {
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Returns the table's row count on each shard.
    #[must_use]
    pub fn row_counts(&self, table: &str) -> Option<&[u64]> {
        self.row_counts.iter().find(|(name, _)| name.as_str() == table).map(|(_, sizes)| &**sizes)
    }
}
