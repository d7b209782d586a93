//! A gateway: it takes statements, knows what tables there are, and leads each statement from one round of messages to
//! the next. Who carries the messages is not its business; [`Cluster`] does it within one process.
//!
//! Sessions may have transactions open side by side (`transaction`). While nobody has one, a statement goes to the shards as
//! it is; else each is a transaction, if only for itself.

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

/// What a gateway knows.
#[derive(Clone, Debug, Default)]
pub struct Gateway {
    /// What holds for all statements.
    pub settings: Settings,
    catalog: Catalog,
    /// How many rows of each table lie on each shard.
    sizes: BTreeMap<String, Vec<u64>>,
    /// What is known of the columns of each table.
    statistics: BTreeMap<String, Statistics>,
    /// The number of the next row of each table.
    numbers: BTreeMap<String, i64>,
    /// Lookups whose plans are known.
    known: Vec<known::Known>,
    /// Transactions that are open.
    pub transactions: Transactions,
    /// The one whose statement is being done.
    current: Option<u64>,
    /// The session whose statement is being done.
    session: u32,
    /// What sessions have set.
    options: BTreeMap<u32, options::Options>,
    /// Committed changes that ASYNC indexes do not have yet.
    outbox: BTreeMap<String, global::Delta>,
}

impl Gateway {
    /// A gateway that knows no table.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// What tables and views there are.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// How many rows of a table lie on each shard.
    #[must_use]
    pub fn sizes(&self, table: &str) -> Option<&[u64]> {
        self.sizes.iter().find(|(name, _)| name.as_str() == table).map(|(_, sizes)| &**sizes)
    }
}
