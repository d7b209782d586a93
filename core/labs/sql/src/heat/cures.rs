//! Chooses the cures that suit a hot key's mix of reads and writes.

use super::keys::{Key, KeyLoad};
use crate::command::to_scenario_line;
use crate::inspect::SqlClusterView;
use crate::parts::hot::Mode;
use crate::parts::shape::identifier;
use crate::parts::{KINDS, Observers};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use serde::Serialize;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::{ShardingRule, Split};

/// A key is hot from this many statements and this share of its cell.
const MIN_STATEMENTS: u64 = 8;
const MIN_PERCENT: u64 = 25;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cure {
    pub label: &'static str,
    pub trade_off: &'static str,
    /// Scenario commands for this cluster, without their time.
    pub commands: Vec<String>,
    /// The cluster option that the commands need, or an empty string.
    pub requires: &'static str,
}

pub(super) struct Advisor<'a> {
    pub catalog: &'a Catalog,
    pub parts: &'a Observers,
    pub cluster: &'a SqlClusterView,
    pub new_machine: String,
}

/// Whether the rows that share the first column of the shard key are on many shards.
fn spreads_keys(table: &Table) -> bool {
    let is_hashed = *table.sharding.rule.declared() == ShardingRule::Hash;
    table.is_reference() || is_hashed && table.sharding.columns.len() > 1
}

impl Advisor<'_> {
    /// A diagnosis, and the cures for the busiest key.
    pub(super) fn advise(&self, keys: &[KeyLoad], total: u64) -> (String, Vec<Cure>) {
        let mut hot = keys
            .iter()
            .filter(|it| it.count >= MIN_STATEMENTS && it.count * 100 >= total * MIN_PERCENT);
        let Some((load, key)) = hot.find_map(|it| Some((it, it.key.as_ref()?))) else {
            return ("No key stands out in this cell.".into(), Vec::new());
        };
        let Some(table) = self.catalog.tables.get(&key.table).filter(|it| !spreads_keys(it)) else {
            return (format!("{} is already spread over the shards.", load.label()), Vec::new());
        };
        let writes = load.writes * 100 / load.count;
        let diagnosis = format!(
            "{} is hot, with {} % reads and {writes} % writes.",
            load.label(),
            100 - writes
        );
        (diagnosis, self.cures(load, key, table))
    }

    fn cures(&self, load: &KeyLoad, key: &Key, table: &Table) -> Vec<Cure> {
        let [reads, increments, in_blocks] =
            [load.point_reads, load.increments, load.in_blocks].map(|it| it * 100 / load.count);
        let allows = |mode: Mode| {
            mode.obstacle(table, load.counter.as_deref()).is_none()
                && !key.text.contains(['"', '\n'])
        };
        let quote = if key.text.parse::<u32>().is_ok() { "" } else { "\"" };
        let key_option = format!(", key {quote}{}{quote}", key.text);
        let salt_options =
            format!("{key_option}, counter \"{}\"", load.counter.as_deref().unwrap_or_default());
        let candidates = [
            (
                reads >= 50 && in_blocks < 50,
                "Cache",
                "",
                "Answers reads from memory. They can be stale.",
            ),
            (
                increments >= 20 && in_blocks < 50,
                "Buffer",
                "",
                "Combines increments. A crash loses the unflushed ones.",
            ),
            (
                increments >= 60 && allows(Mode::Salt),
                "Salt",
                &*salt_options,
                "Spreads increments over sub-keys. Reads must add them up.",
            ),
            (
                reads >= 95 && allows(Mode::Copy),
                "Copy",
                &*key_option,
                "Every shard serves reads. Writes must update them all.",
            ),
        ];
        let suitable = candidates.into_iter().filter(|it| it.0);
        let parts = suitable.filter_map(|(_, label, options, trade_off)| {
            self.deploy(label, &key.table, options, trade_off)
        });
        parts.chain(self.isolate(key)).collect()
    }

    fn deploy(
        &self,
        label: &'static str,
        table: &str,
        options: &str,
        trade_off: &'static str,
    ) -> Option<Cure> {
        let kind = KINDS.iter().find(|kind| kind.command.keyword.eq_ignore_ascii_case(label))?;
        let is_new = self
            .parts
            .iter()
            .all(|(it, _)| it.kind().command != kind.command || *it.name != *table);
        let command =
            self.cluster.scoped_command(&format!("{} {table}{options}", kind.command.keyword));
        (is_new && identifier(table) == table).then(|| Cure {
            label,
            trade_off,
            commands: vec![command],
            requires: kind.requires,
        })
    }

    fn isolate(&self, key: &Key) -> Option<Cure> {
        let is_isolated = |split: &Split| matches!(split, Split::Tenant { value, .. } if crate::parts::shape::literal(value) == key.literal);
        let sql = format!("alter table {} isolate tenant {}", identifier(&key.table), key.literal);
        (!self.catalog.layout.splits.iter().any(is_isolated)).then(|| Cure {
            label: "Isolate",
            trade_off: "Protects the other keys, at the cost of a machine. Slow on an overloaded shard.",
            commands: vec![format!("join {}", self.new_machine), to_scenario_line(&self.cluster.scoped_client("admin"), &sql)],
            requires: "",
        })
    }
}
