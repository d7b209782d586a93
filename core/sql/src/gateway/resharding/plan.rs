//! Plans a resharding statement: the catalog after it, and the rows that must be copied first.
//!
//! The plan has one `Relocation` for each stored table whose rows may move. For example, a new
//! shard key for `users` relocates `users` itself, and also each of its global indexes, because
//! their entries store the shard key.

use crate::gateway::SessionContext;
use crate::gateway::ddl::Edit;
use crate::gateway::dml::global_index::global_index_table;
use crate::gateway::reply::command_complete;
use crate::shard::Relocation;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql_query::catalog::{Catalog, Index, Table};
use shardlab_sql_query::storage::{ShardingRule, Split};
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{IndexScope, ReshardAction, ShardBy};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// The rows that a resharding moves.
#[derive(Clone, Debug)]
pub(crate) struct Movement {
    pub(crate) relocations: Vec<Rc<Relocation>>,
    /// The shards that may receive rows.
    pub(crate) destinations: Range<usize>,
    /// The tables that get a new shard key or new global indexes. Every write to them is affected,
    /// so the cut-over holds them back as a whole.
    pub(crate) rekeyed: Vec<TableId>,
}

/// The value at which a statement splits a table's rows, and the rule that places them so far.
struct SplitPoint {
    rule: ShardingRule,
    /// Has the type of the first column of the shard key.
    value: Value,
}

impl SessionContext<'_> {
    /// Computes the catalog that `action` leads to, and the relocations that fill its shards.
    pub(crate) fn plan_reshard(&mut self, action: &ReshardAction) -> SqlResult<Edit> {
        let (mut catalog, shards) = (self.gateway.catalog.clone(), self.gateway.settings.shards);
        let relocations = match action {
            ReshardAction::ShardBy(table, clause) => {
                self.change_shard_key(&mut catalog, table, clause)?
            }
            ReshardAction::AddShard => add_split(&mut catalog, Split::Rebalance)?,
            ReshardAction::SplitShard(shard) if *shard < shards => {
                add_split(&mut catalog, Split::Half(*shard))?
            }
            ReshardAction::SplitShard(shard) => {
                return Err(invalid(format!("shard s{shard} does not exist"))
                    .hint(format!("the shards are s0 to s{}", shards - 1)));
            }
            ReshardAction::SplitAt(table, value) => {
                let SplitPoint { rule, value } = self.bind_split_point(table, value)?;
                if !matches!(rule.declared(), ShardingRule::Range(_)) {
                    return Err(invalid("SPLIT AT requires a table that is sharded by range")
                        .hint("use ALTER CLUSTER SPLIT SHARD"));
                }
                let shard = rule.shard(core::slice::from_ref(&value), shards);
                add_split(&mut catalog, Split::At { rule: rule.declared().clone(), shard, value })?
            }
            ReshardAction::IsolateTenant(table, value) => {
                let SplitPoint { rule, value } = self.bind_split_point(table, value)?;
                add_split(&mut catalog, Split::Tenant { rule: rule.declared().clone(), value })?
            }
        };
        let is_cluster_wide =
            matches!(action, ReshardAction::AddShard | ReshardAction::SplitShard(_));
        let command_tag = if is_cluster_wide { "ALTER CLUSTER" } else { "ALTER TABLE" };
        let changes_key = matches!(action, ReshardAction::ShardBy(..));
        let rekeyed =
            relocations.iter().filter(|relocation| changes_key || relocation.index.is_some());
        let rekeyed: Vec<TableId> =
            rekeyed.map(|relocation| relocation.source.created_at).collect();
        let first_destination = if rekeyed.is_empty() { shards } else { 0 };
        let movement = Movement {
            relocations: relocations.into_iter().map(Rc::new).collect(),
            destinations: first_destination..catalog.layout.shard_count(),
            rekeyed,
        };
        self.gateway.catalog = catalog;
        Ok(Edit { movement: Some(movement), ..Edit::replying(command_complete(command_tag)) })
    }

    fn bind_split_point(&self, table: &Ident, value: &Expr) -> SqlResult<SplitPoint> {
        let (table, dialect) = (self.resolve_table(table)?, self.gateway.settings.dialect);
        if table.is_reference() {
            return Err(invalid(format!("reference table \"{}\" has no shard key", table.name)));
        }
        if !table.sharding.rule.has_key() {
            return Err(invalid(format!("table \"{}\" is not sharded", table.name)));
        }
        let value = self.binder().eval_constant(value)?;
        let key_column = &table.columns[table.sharding.columns[0]];
        if !dialect.is_sqlite() {
            shardlab_sql_value::check_length(&value, key_column.data_type)?;
        }
        let value = key_column.declared_type().cast(&value, dialect, &self.meter())?;
        Ok(SplitPoint { rule: table.sharding.rule.clone(), value })
    }

    /// Gives a table a new shard key in `catalog`, and returns the relocations that this requires.
    /// Global indexes are rebuilt, because their entries store the shard key.
    fn change_shard_key(
        &self,
        catalog: &mut Catalog,
        name: &Ident,
        clause: &ShardBy,
    ) -> SqlResult<Vec<Relocation>> {
        let (old, shards) = (self.resolve_table(name)?, self.gateway.settings.shards);
        let mut new =
            Table { sharding: self.resolve_sharding(&old, Some(clause))?, ..(*old).clone() };
        for (position, index) in old.indexes.iter().enumerate() {
            // Without a shard key, all indexes are local and enforce uniqueness at once. That
            // cannot work for an index that has so far been filled after the fact.
            let may_have_duplicates = index.unique
                && index.scope == IndexScope::GlobalAsync
                && index.backing_table.is_some();
            if !new.sharding.rule.has_key() && may_have_duplicates {
                let message = format!(
                    "asynchronous unique index \"{}\" may have admitted duplicates",
                    index.name
                );
                return Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                    .hint("drop the index, and create it again afterwards"));
            }
            new.indexes[position].backing_table = global_index_table(&catalog.layout, &new, index);
        }
        let new = Rc::new(new);
        catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        let mut relocations = index_relocations(&old, shards, &new, shards);
        relocations.push(Relocation {
            source: old,
            source_shards: shards,
            target: new,
            target_shards: shards,
            index: None,
        });
        Ok(relocations)
    }
}

/// Adds one shard to `catalog` and updates every sharding rule for it. Returns a relocation for
/// each stored table whose rows may move.
fn add_split(catalog: &mut Catalog, split: Split) -> SqlResult<Vec<Relocation>> {
    let shards = catalog.layout.shard_count();
    if shards >= limits::MAX_SHARDS {
        return Err(SqlError::new(
            SqlState::ProgramLimitExceeded,
            format!("a cluster can have at most {} shards", limits::MAX_SHARDS),
        ));
    }
    if matches!(split, Split::Tenant { .. }) && catalog.layout.splits.contains(&split) {
        return Err(invalid("the tenant already has its own shard"));
    }
    catalog.layout.splits.push(split.clone());
    let sources: Vec<Rc<Table>> = catalog.stored_tables().cloned().collect();
    for table in catalog.tables.values_mut().map(Rc::make_mut) {
        table.sharding.rule = catalog.layout.apply(&table.sharding.rule);
        for index in &mut table.indexes {
            if let Some(backing_table) = index.backing_table.as_mut().map(Rc::make_mut) {
                backing_table.sharding.rule = catalog.layout.apply(&backing_table.sharding.rule);
            }
        }
    }
    let mut relocations = Vec::new();
    if shards == 1 {
        relocations.extend(sources.iter().flat_map(|source| add_index_tables(catalog, source)));
    }
    let may_move = |table: &Rc<Table>| {
        table.is_reference() || split.applies_to(table.sharding.rule.declared())
    };
    for source in sources.into_iter().filter(may_move) {
        let target = catalog.stored_tables().find(|target| target.name == source.name).cloned();
        relocations.extend(target.map(|target| Relocation {
            source,
            source_shards: shards,
            target,
            target_shards: shards + 1,
            index: None,
        }));
    }
    Ok(relocations)
}

/// Builds the global indexes of a table, which had no backing tables while there was only one
/// shard.
fn add_index_tables(catalog: &mut Catalog, source: &Rc<Table>) -> Vec<Relocation> {
    let Some(table) = catalog.tables.get_mut(&source.name) else { return Vec::new() };
    for position in 0..table.indexes.len() {
        let backing_table = global_index_table(&catalog.layout, table, &table.indexes[position]);
        Rc::make_mut(table).indexes[position].backing_table = backing_table;
    }
    index_relocations(source, /* source_shards */ 1, table, catalog.layout.shard_count())
}

/// Derives the entries of all global indexes of `target` from the rows of `source`.
fn index_relocations(
    source: &Rc<Table>,
    source_shards: usize,
    target: &Rc<Table>,
    target_shards: usize,
) -> Vec<Relocation> {
    let relocation = |index: &Index| {
        Some(Relocation {
            source: Rc::clone(source),
            source_shards,
            ..Relocation::of_index(target, index, target_shards)?
        })
    };
    target.indexes.iter().filter_map(relocation).collect()
}
