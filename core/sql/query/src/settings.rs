//! Gateway configuration: the SQL dialect, resource limits and defaults. A copy of the settings
//! accompanies every round of shard requests, so shards execute a statement under the same ones.

use crate::bugs::PlantedBugs;
use crate::executor::ResourceMeter;
use shardlab_base::{BudgetRef, Time};
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, limits};

/// The configuration under which statements are planned and executed.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The number of logical shards. A running gateway keeps it equal to the catalog's count.
    pub shards: usize,
    pub dialect: Dialect,
    pub default_sharding: DefaultSharding,
    /// Maximum number of rows a node may process for one statement.
    pub work_limit: u64,
    /// Maximum number of bytes that a node may hold for one statement.
    pub memory_limit: u64,
    /// Keep the EXPLAIN tree of every query for display.
    pub keep_explain_trees: bool,
    /// Reuse the plans of repeated statements. Tests switch this off to compare the results.
    pub caches_plans: bool,
    /// An optional callback that is told of a statement's progress and may cancel the statement.
    pub budget: BudgetRef,
    /// Single-shard autocommit statements bypass the timestamp oracle.
    pub local_timestamps: bool,
    /// Deliberate faults, which are switched on to show that the checkers detect them.
    pub bugs: PlantedBugs,
    /// The wall clock at the start of the executing transaction, which its session supplies.
    pub txn_started_at: Time,
    /// The wall clock at the start of the executing statement.
    pub statement_started_at: Time,
}

impl Settings {
    /// A meter for one step of a statement that already holds the memory charged to `memory`.
    pub fn meter_within(&self, memory: &MemoryBudget) -> ResourceMeter {
        ResourceMeter::new(self.work_limit).with_budget(self.budget).with_memory(memory.clone())
    }
}

/// The sharding of tables created without SHARD BY.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DefaultSharding {
    /// By hash of the first primary key column, or else of the first column.
    #[default]
    HashPrimaryKey,
    /// By hash of the last column.
    HashLastColumn,
    /// By consistent hashing of the same column as `HashPrimaryKey`.
    Ring,
    /// By ranges of the same column as `HashPrimaryKey`, with bounds that suit small numbers.
    Range,
    /// By lists of small numbers in the same column as `HashPrimaryKey`.
    List,
    /// All rows are on every shard.
    Reference,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            shards: 1,
            dialect: Dialect::default(),
            default_sharding: DefaultSharding::default(),
            work_limit: limits::DEFAULT_WORK_LIMIT,
            memory_limit: limits::DEFAULT_MEMORY_LIMIT,
            keep_explain_trees: false,
            caches_plans: true,
            budget: None,
            local_timestamps: false,
            bugs: PlantedBugs::default(),
            txn_started_at: Time::ZERO,
            statement_started_at: Time::ZERO,
        }
    }
}

impl DefaultSharding {
    /// Every variant with its keyword.
    pub const ALL: [(&'static str, Self); 6] = [
        ("key", Self::HashPrimaryKey),
        ("last", Self::HashLastColumn),
        ("ring", Self::Ring),
        ("range", Self::Range),
        ("list", Self::List),
        ("reference", Self::Reference),
    ];
}
