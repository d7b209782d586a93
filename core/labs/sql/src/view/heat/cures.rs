//! Chooses the cures that suit a hot key's mix of reads and writes.
//!
//! A key that gets a large share of the statements overloads its shard, and further shards do not
//! help. A *cure* is a change to the scenario that relieves such a key. The page offers cures for
//! the selected *cell* of the heat map, which is one row of shards during one period of time.
//!
//! Each cure helps one kind of statement, and is offered if that kind makes up enough of the key's
//! sample. For example, a post that gets 99 reads for each like can be cached or copied to every
//! shard, whereas one that gets mostly likes needs a write buffer or a salted counter. Moving the
//! key to a shard of its own suits any mix. `docs/design/parts/hot-keys.md` describes the cures.

use super::keys::{Key, KeyLoad};
use crate::language::command::to_scenario_line;
use crate::parts::hot::Mode;
use crate::parts::shape::{identifier, literal};
use crate::parts::{KINDS, Observers};
use crate::view::inspect::SqlClusterView;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use serde::Serialize;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::ShardingRule;

/// A key is hot from this many statements and this share of its cell.
const MIN_STATEMENTS: u64 = 8;
const MIN_PERCENT: u64 = 25;

// The percentage of a key's statements that a cure must be able to serve.
const MIN_READS_TO_CACHE: u64 = 50;
const MIN_READS_TO_COPY: u64 = 95;
const MIN_INCREMENTS_TO_BUFFER: u64 = 20;
const MIN_INCREMENTS_TO_SALT: u64 = 60;
/// Statements in transaction blocks bypass caches and buffers, so they must be below this
/// percentage.
const MAX_IN_BLOCKS: u64 = 50;

/// A change to the scenario that relieves a hot key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cure {
    pub label: &'static str,
    pub trade_off: &'static str,
    /// Scenario commands for this cluster, without their time.
    pub commands: Vec<String>,
    /// The cluster option that the commands need, or an empty string.
    pub requires: &'static str,
}

/// The conclusion about one cell.
pub(super) struct Advice {
    pub diagnosis: String,
    pub cures: Vec<Cure>,
}

/// The state of a cluster that decides which cures are possible.
pub(super) struct Advisor<'a> {
    pub catalog: &'a Catalog,
    /// The parts that the cluster has already.
    pub parts: &'a Observers,
    pub cluster: &'a SqlClusterView,
    /// An unused name for a machine that joins the cluster.
    pub new_machine: String,
}

/// Whether the rows that share the first column of the shard key are on many shards.
fn spreads_keys(table: &Table) -> bool {
    let is_hashed = *table.sharding.rule.declared() == ShardingRule::Hash;
    let hashes_further_columns = is_hashed && table.sharding.columns.len() > 1;
    table.is_reference() || hashes_further_columns
}

impl Advisor<'_> {
    /// Advises on the busiest of `keys`, which come from a sample of `total` statements.
    pub(super) fn advise(&self, keys: &[KeyLoad], total: u64) -> Advice {
        let without_cures = |diagnosis| Advice { diagnosis, cures: Vec::new() };
        let is_hot = |load: &&KeyLoad| {
            load.count >= MIN_STATEMENTS && load.count * 100 >= total * MIN_PERCENT
        };
        let mut hot = keys.iter().filter(is_hot);
        let Some((load, key)) = hot.find_map(|load| Some((load, load.key.as_ref()?))) else {
            return without_cures("No key stands out in this cell.".into());
        };
        let label = load.label();
        let Some(table) = self.catalog.tables.get(&key.table).filter(|table| !spreads_keys(table))
        else {
            return without_cures(format!("{label} is already spread over the shards."));
        };
        let writes = load.writes * 100 / load.count;
        let reads = 100 - writes;
        Advice {
            diagnosis: format!("{label} is hot, with {reads} % reads and {writes} % writes."),
            cures: self.cures(load, key, table),
        }
    }

    fn cures(&self, load: &KeyLoad, key: &Key, table: &Table) -> Vec<Cure> {
        let percent = |count: u64| count * 100 / load.count;
        let (reads, increments) = (percent(load.point_reads), percent(load.increments));
        let is_mostly_autocommit = percent(load.in_blocks) < MAX_IN_BLOCKS;
        // A scenario's string cannot hold a key with a double quote or a line break.
        let allows = |mode: Mode| {
            mode.obstacle(table, load.counter.as_deref()).is_none()
                && !key.text.contains(['"', '\n'])
        };
        let quote = if key.text.parse::<u32>().is_ok() { "" } else { "\"" };
        let key_option = format!(", key {quote}{}{quote}", key.text);
        let salt_options =
            format!("{key_option}, counter \"{}\"", load.counter.as_deref().unwrap_or_default());
        let mut cures = Vec::new();
        let mut offer = |label, options: &str, trade_off| {
            cures.extend(self.deploy(label, &key.table, options, trade_off));
        };
        if reads >= MIN_READS_TO_CACHE && is_mostly_autocommit {
            offer("Cache", "", "Answers reads from memory. They can be stale.");
        }
        if increments >= MIN_INCREMENTS_TO_BUFFER && is_mostly_autocommit {
            offer("Buffer", "", "Combines increments. A crash loses the unflushed ones.");
        }
        if increments >= MIN_INCREMENTS_TO_SALT && allows(Mode::Salt) {
            offer(
                "Salt",
                &salt_options,
                "Spreads increments over sub-keys. Reads must add them up.",
            );
        }
        if reads >= MIN_READS_TO_COPY && allows(Mode::Copy) {
            offer("Copy", &key_option, "Every shard serves reads. Writes must update them all.");
        }
        cures.extend(self.isolate(key, table));
        cures
    }

    /// A cure that adds a part to `table`, by the command that `label` names. Returns `None` if the
    /// table has such a part already, or if its name would need quotes.
    fn deploy(
        &self,
        label: &'static str,
        table: &str,
        options: &str,
        trade_off: &'static str,
    ) -> Option<Cure> {
        let kind = KINDS.iter().find(|kind| kind.command.keyword.eq_ignore_ascii_case(label))?;
        let is_deployed = self.parts.iter().any(|part| {
            part.is_in_force
                && part.deployment.kind().command == kind.command
                && *part.deployment.name == *table
        });
        let needs_quotes = identifier(table) != table;
        let command =
            self.cluster.scoped_command(&format!("{} {table}{options}", kind.command.keyword));
        (!is_deployed && !needs_quotes).then(|| Cure {
            label,
            trade_off,
            commands: vec![command],
            requires: kind.requires,
        })
    }

    /// A cure that moves the key to a shard of its own on a new machine, unless it has one.
    fn isolate(&self, key: &Key, table: &Table) -> Option<Cure> {
        if table.sharding.rule.isolated_tenants().any(|tenant| literal(tenant) == key.literal) {
            return None;
        }
        let sql = format!("alter table {} isolate tenant {}", identifier(&key.table), key.literal);
        let admin = self.cluster.scoped_client("admin");
        Some(Cure {
            label: "Isolate",
            trade_off: "Protects the other keys, at the cost of a machine. \
                        Slow on an overloaded shard.",
            commands: vec![format!("join {}", self.new_machine), to_scenario_line(&admin, &sql)],
            requires: "",
        })
    }
}
