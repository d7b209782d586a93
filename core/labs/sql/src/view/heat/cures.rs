//! Chooses the cures that suit a hot key's mix of reads and writes.
//!
//! A key that gets a large share of the statements overloads its shard, and further shards do not
//! help. The cures add a part in front of its table, or move it.
//!
//! Each cure helps one kind of statement, and is offered if that kind makes up enough of the key's
//! sample. For example, a post that gets 99 reads for each like can be cached or copied to every
//! shard, whereas one that gets mostly likes needs a write buffer or a salted counter. Moving the
//! key to a shard of its own suits any mix. `docs/design/parts/hot-keys.md` describes the cures.

use super::keys::{Key, KeyLoad};
use crate::language::design::Change;
use crate::parts::hot::Mode;
use crate::parts::shape::{identifier, literal};
use crate::parts::{KINDS, Observers};
use crate::view::profile::Cure;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::ShardingRule;

// The percentage of a key's statements that a cure must be able to serve.
const MIN_READS_TO_CACHE: u64 = 50;
const MIN_READS_TO_COPY: u64 = 95;
const MIN_INCREMENTS_TO_BUFFER: u64 = 20;
const MIN_INCREMENTS_TO_SALT: u64 = 60;
/// Statements in transaction blocks bypass caches and buffers, so they must be below this
/// percentage.
const MAX_IN_BLOCKS: u64 = 50;

/// The table of a hot key, and the parts that the cluster has already.
pub(super) struct Advisor<'a> {
    pub table: &'a Table,
    pub parts: &'a Observers,
}

/// Whether the rows that share the first column of the shard key are on many shards.
pub(super) fn spreads_keys(table: &Table) -> bool {
    let is_hashed = *table.sharding.rule.declared() == ShardingRule::Hash;
    let hashes_further_columns = is_hashed && table.sharding.columns.len() > 1;
    table.is_reference() || hashes_further_columns
}

impl Advisor<'_> {
    pub(super) fn cures(&self, load: &KeyLoad, key: &Key) -> Vec<Cure> {
        let table = self.table;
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
        let (name, hot) = (&key.table, load.label());
        if reads >= MIN_READS_TO_CACHE && is_mostly_autocommit {
            let trade_off = "Reads can be stale, and the cache is one more machine.";
            cures.extend(self.deploy("cache", "", format!("Cache the reads of {name}"), trade_off));
        }
        if increments >= MIN_INCREMENTS_TO_BUFFER && is_mostly_autocommit {
            let trade_off = "A crash loses the increments that have not been flushed.";
            cures.extend(self.deploy(
                "buffer",
                "",
                format!("Buffer the increments of {name}"),
                trade_off,
            ));
        }
        if increments >= MIN_INCREMENTS_TO_SALT && allows(Mode::Salt) {
            let title = format!("Salt the counter of {hot}");
            cures.extend(self.deploy(
                "salt",
                &salt_options,
                title,
                "Reads must add up its sub-keys.",
            ));
        }
        if reads >= MIN_READS_TO_COPY && allows(Mode::Copy) {
            let title = format!("Copy {hot} to every shard");
            cures.extend(self.deploy("copy", &key_option, title, "Writes must update all copies."));
        }
        if !table.sharding.rule.isolated_tenants().any(|tenant| literal(tenant) == key.literal) {
            let sql = format!("alter table {} isolate tenant {}", identifier(name), key.literal);
            cures.push(Cure::new(
                format!("Isolate {hot} on its own shard"),
                "The key itself is still limited to one shard.",
                Change::AddSql { table: name.clone(), sql },
            ));
        }
        cures
    }

    /// A cure that adds a part to the table, by the command `keyword`. Returns `None` if the table has
    /// such a part already, or if its name would need quotes.
    fn deploy(&self, keyword: &str, options: &str, title: String, trade_off: &str) -> Option<Cure> {
        let (kind, table) =
            (KINDS.iter().find(|kind| kind.command.keyword == keyword)?, &self.table.name);
        let is_deployed = self.parts.iter().any(|part| {
            part.is_in_force
                && part.deployment.kind().command == kind.command
                && *part.deployment.name == **table
        });
        let needs_quotes = identifier(table) != *table;
        let command = Change::Command(format!("{keyword} {table}{options}"));
        (!is_deployed && !needs_quotes).then(|| Cure {
            requires: kind.requires.into(),
            ..Cure::new(title, trade_off, command)
        })
    }
}
