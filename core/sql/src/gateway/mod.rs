//! The gateway (coordinator): owns the catalog, plans statements and runs them as rounds of shard
//! requests. It does no I/O; `Cluster` delivers requests in process.
//!
//! While no transaction is open, statements that involve no foreign keys bypass the transaction
//! layer. Otherwise every statement runs in an explicit or autocommit transaction.

mod alter;
mod change;
mod claim;
mod cluster;
mod commit;
mod control;
mod default;
mod define;
mod explain;
mod foreign;
mod global;
mod hold;
mod job;
mod known;
mod lock;
mod merge;
mod options;
mod prepared;
mod read;
mod reply;
mod reshape;
mod rounds;
mod serial;
mod settings;
mod sharding;
mod transaction;
mod with;
mod write;

pub use cluster::{Cluster, Progress};
pub use job::{Job, Turn};
pub use options::SCATTERS;
pub use prepared::Prepared;
pub use reply::{Reply, Traffic};
pub use settings::{Settings, Spread};
pub use transaction::Transactions;

use super::catalog::Catalog;
use super::statistics::Statistics;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

/// Coordinator state shared by all sessions.
#[derive(Clone, Debug, Default)]
pub struct Gateway {
    pub settings: Settings,
    catalog: Catalog,
    /// Row counts by table and shard.
    sizes: BTreeMap<String, Vec<u64>>,
    statistics: BTreeMap<String, Statistics>,
    /// The next row ID of each table, and the last value of each generated column (keyed by table,
    /// NUL, column).
    numbers: BTreeMap<String, i64>,
    known: Vec<known::Known>,
    pub transactions: Transactions,
    /// The transaction of the executing statement.
    current: Option<u64>,
    /// The session of the executing statement.
    session: u32,
    options: BTreeMap<u32, options::Options>,
    /// Committed changes that ASYNC indexes do not have yet.
    outbox: BTreeMap<String, global::Delta>,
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
    pub fn sizes(&self, table: &str) -> Option<&[u64]> {
        self.sizes.iter().find(|(name, _)| name.as_str() == table).map(|(_, sizes)| &**sizes)
    }
}
