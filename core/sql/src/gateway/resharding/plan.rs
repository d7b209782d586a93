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
use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Index, Table};
use shardlab_sql_query::storage::{Layout, RangeSplit, ShardingRule, Split};
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{
    IndexScope, MedianKey, NewShardKey, ReshardAction, ShardBy, ShardMethod, ShardSource,
};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// The rows that a resharding moves.
#[derive(Clone, Debug)]
pub(crate) struct Movement {
    pub(crate) relocations: Vec<Rc<Relocation>>,
    /// The shards that may receive rows.
    pub(crate) destinations: BTreeSet<usize>,
    /// The tables that get other shard key columns or new global indexes. Their unique keys are
    /// checked in other places afterwards, and their old snapshots end (see `shard::holds`).
    pub(crate) rekeyed: Vec<TableId>,
}

impl Movement {
    /// The shards that may give rows away.
    pub(crate) fn donors(&self) -> BTreeSet<usize> {
        self.relocations.iter().flat_map(|relocation| &relocation.donors).copied().collect()
    }

    /// The shards that may give or receive rows. The job does not depend on any other.
    pub(crate) fn participants(&self) -> BTreeSet<usize> {
        &self.donors() | &self.destinations
    }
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
        let shards = self.gateway.settings.shards;
        let relocations = match action {
            ReshardAction::ShardBy(keys) => self.change_shard_keys(keys)?,
            ReshardAction::AddShard { source, medians } => {
                let split = self.bind_new_shard(source, medians.as_deref().unwrap_or_default())?;
                add_split(&mut self.gateway.catalog, split)?
            }
            ReshardAction::MergeShard { source, target } => {
                merge_shard(&mut self.gateway.catalog, *source, *target)?
            }
            ReshardAction::SplitAt(table, value) => {
                let SplitPoint { rule, value } = self.bind_split_point(table, value)?;
                if !matches!(rule.declared(), ShardingRule::Range(_)) {
                    return Err(invalid("SPLIT AT requires a table that is sharded by range")
                        .hint("use ALTER CLUSTER SPLIT SHARD"));
                }
                let shard = rule.shard(core::slice::from_ref(&value), shards);
                let range =
                    RangeSplit { rule: rule.declared().clone(), shard, start: alloc::vec![value] };
                add_split(&mut self.gateway.catalog, Split::At(range))?
            }
            ReshardAction::IsolateTenant(table, value) => {
                let SplitPoint { rule, value } = self.bind_split_point(table, value)?;
                if rule.isolated_tenants().any(|tenant| *tenant == value) {
                    return Err(invalid("the tenant already has its own shard"));
                }
                let split = Split::Tenant { rule: rule.declared().clone(), value };
                add_split(&mut self.gateway.catalog, split)?
            }
        };
        let command_tag = match action {
            ReshardAction::AddShard {
                source: ShardSource::Cluster | ShardSource::Shard(_),
                ..
            }
            | ReshardAction::MergeShard { .. } => "ALTER CLUSTER",
            _ => "ALTER TABLE",
        };
        let changes_key = matches!(action, ReshardAction::ShardBy(..));
        let rekeyed = relocations.iter().filter(|relocation| {
            relocation.index.is_some()
                || (changes_key && !has_same_key(&relocation.source, &relocation.target))
        });
        let rekeyed: Vec<TableId> =
            rekeyed.map(|relocation| relocation.source.created_at).collect();
        let mut destinations = match action {
            ReshardAction::MergeShard { target, .. } => BTreeSet::from([*target]),
            ReshardAction::ShardBy(_) => BTreeSet::new(),
            _ => BTreeSet::from([shards]),
        };
        for Relocation { source, target, target_shards, .. } in &relocations {
            let (old, new) = (&source.sharding.rule, &target.sharding.rule);
            if rekeyed.contains(&source.created_at) {
                destinations.extend(new.all_shards(*target_shards));
            } else if changes_key {
                destinations.extend(new.shards_differing_from(old, shards));
            }
        }
        let movement = Movement {
            relocations: relocations.into_iter().map(Rc::new).collect(),
            destinations,
            rekeyed,
        };
        Ok(Edit { movement: Some(movement), ..Edit::replying(command_complete(command_tag)) })
    }

    fn bind_new_shard(&self, source: &ShardSource, medians: &[MedianKey]) -> SqlResult<Split> {
        let catalog = &self.gateway.catalog;
        let mut ranges = medians.iter().filter_map(|median| split_at_median(catalog, median));
        match source {
            ShardSource::Cluster => Ok(Split::Rebalance(ranges.collect())),
            ShardSource::Shard(shard) => {
                check_active(&catalog.layout, *shard)?;
                Ok(Split::Half(*shard, ranges.collect()))
            }
            ShardSource::Table(name) => {
                let table = self.resolve_table(name)?;
                let rule = table.sharding.rule.declared();
                if !rule.is_ordered() {
                    let message = "ADD SHARD requires a table that is sharded by range or list";
                    return Err(invalid(message).hint("use ALTER CLUSTER ADD SHARD"));
                }
                if medians.is_empty() {
                    let message = format!("table \"{}\" has too few keys to split", table.name);
                    return Err(invalid(message).hint("name a key with SPLIT AT or ISOLATE TENANT"));
                }
                ranges.find(|range| range.rule == *rule).map(Split::At).ok_or_else(|| {
                    let message = "another job has moved the rows that were to be split";
                    SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
                        .hint("run the statement again")
                })
            }
        }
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

    /// Changes several shard keys at once. COLOCATE WITH means the other table's new sharding, so
    /// that table is changed first, wherever the statement lists it.
    fn change_shard_keys(&mut self, keys: &[NewShardKey]) -> SqlResult<Vec<Relocation>> {
        let mut pending = BTreeMap::new();
        for key in keys {
            if pending.insert(self.resolve_table(&key.table)?.name.clone(), key).is_some() {
                let message = format!("table \"{}\" is listed more than once", key.table.text);
                return Err(invalid(message).with_span(key.table.span));
            }
        }
        let mut relocations = Vec::new();
        while !pending.is_empty() {
            let is_ready = |key: &NewShardKey| match &key.clause.method {
                ShardMethod::ColocateWith(other) => {
                    other.text == key.table.text || !pending.contains_key(&other.text)
                }
                _ => true,
            };
            let next = pending.values().copied().find(|key| is_ready(key)).ok_or_else(|| {
                invalid("the COLOCATE WITH clauses form a cycle")
                    .hint("give one of the tables a method, such as HASH")
            })?;
            pending.retain(|_, key| key.table.text != next.table.text);
            relocations.extend(self.change_shard_key(&next.table, &next.clause)?);
        }
        Ok(relocations)
    }

    /// Gives a table a new shard key, and returns the relocations that this requires. Global
    /// indexes are rebuilt if the key has other columns, because their entries store it.
    fn change_shard_key(&mut self, name: &Ident, clause: &ShardBy) -> SqlResult<Vec<Relocation>> {
        let (old, shards) = (self.resolve_table(name)?, self.gateway.settings.shards);
        let mut new =
            Table { sharding: self.resolve_sharding(&old, Some(clause))?, ..(*old).clone() };
        let catalog = &mut self.gateway.catalog;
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
        let mut relocations = Vec::new();
        let donors = if has_same_key(&old, &new) {
            old.sharding.rule.shards_differing_from(&new.sharding.rule, shards)
        } else {
            relocations.extend(index_relocations(&old, shards, &new, shards));
            old.scanned_on(shards)
        };
        relocations.push(Relocation {
            donors,
            source: old,
            source_shards: shards,
            target: new,
            target_shards: shards,
            index: None,
        });
        Ok(relocations)
    }
}

/// Whether both definitions are sharded by the same columns, although perhaps by different rules.
fn has_same_key(old: &Table, new: &Table) -> bool {
    let (old, new) = (&old.sharding, &new.sharding);
    old.rule.has_key() && new.rule.has_key() && old.columns == new.columns
}

/// The split at `median`, unless a job that was ahead in the queue has moved that key away.
fn split_at_median(catalog: &Catalog, median: &MedianKey) -> Option<RangeSplit> {
    let MedianKey { table, shard, key } = median;
    let rule = &catalog.tables.get(table)?.sharding.rule;
    let is_current = rule.is_ordered() && rule.shard(key, catalog.layout.shard_count()) == *shard;
    is_current.then(|| RangeSplit {
        rule: rule.declared().clone(),
        shard: *shard,
        start: key.clone(),
    })
}

/// Fails if `shard` does not exist, or if a merge has emptied it.
fn check_active(layout: &Layout, shard: usize) -> SqlResult<()> {
    if shard >= layout.shard_count() {
        return Err(invalid(format!("shard s{shard} does not exist"))
            .hint(format!("the shards are s0 to s{}", layout.shard_count() - 1)));
    }
    let heir = layout.heir(shard);
    if heir != shard {
        return Err(invalid(format!("shard s{shard} has been merged into s{heir}")));
    }
    Ok(())
}

/// Assigns all keys of `source` to `target`, and returns the relocations that move them.
fn merge_shard(catalog: &mut Catalog, source: usize, target: usize) -> SqlResult<Vec<Relocation>> {
    check_active(&catalog.layout, source)?;
    check_active(&catalog.layout, target)?;
    if source == target {
        return Err(invalid(format!("cannot merge shard s{source} into itself")));
    }
    if source == 0 {
        return Err(invalid("cannot empty shard s0, which stores the unsharded tables")
            .hint(format!("use ALTER CLUSTER MERGE SHARD s{target} INTO s0")));
    }
    catalog.layout.merge(source, target);
    Ok(apply_layout(catalog, catalog.layout.shard_count()))
}

/// Adds one shard to `catalog`, and returns the relocations that fill it.
fn add_split(catalog: &mut Catalog, split: Split) -> SqlResult<Vec<Relocation>> {
    let shards = catalog.layout.shard_count();
    if shards >= limits::MAX_SHARDS {
        return Err(SqlError::new(
            SqlState::ProgramLimitExceeded,
            format!("a cluster can have at most {} shards", limits::MAX_SHARDS),
        ));
    }
    catalog.layout.splits.push(split);
    Ok(apply_layout(catalog, shards))
}

/// Updates every sharding rule for the latest change of the layout, before which there were
/// `shards` shards. Returns a relocation for each stored table whose rows may move.
fn apply_layout(catalog: &mut Catalog, shards: usize) -> Vec<Relocation> {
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
    let target_shards = catalog.layout.shard_count();
    for source in sources {
        let Some(target) = catalog.stored_tables().find(|target| target.name == source.name) else {
            continue;
        };
        let old = &source.sharding;
        let donors = target.sharding.rule.donors_since(&old.rule, old.columns.len(), shards);
        if !donors.is_empty() {
            relocations.push(Relocation {
                donors,
                source,
                source_shards: shards,
                target: Rc::clone(target),
                target_shards,
                index: None,
            });
        }
    }
    relocations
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
            donors: source.scanned_on(source_shards),
            ..Relocation::of_index(target, index, target_shards)?
        })
    };
    target.indexes.iter().filter_map(relocation).collect()
}
