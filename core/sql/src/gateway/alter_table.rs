//! Offline ALTER TABLE: adding or dropping columns, adding constraints, and resharding.
//!
//! The gateway reads and validates all rows first, so a rejected statement changes nothing.
//! Resharding moves only rows whose shard changes; adding or dropping a column rewrites the table.
//!
//! A scanned row ends with its row ID. A `Reference` table has a copy on every shard. A *round* is
//! a batch of shard requests that completes before the next is sent.
//! A *global* index is stored in a separately sharded *backing table*; a *local* one is stored with
//! the rows. `rowid_alias` is the column, if any, whose value is the row ID.

use super::Gateway;
use super::dml::{Continuation, as_row_id, column_position};
use super::global_index::{ShardWrite, send_rounds, write_round};
use super::job::JobState;
use super::read::QueryExecution;
use crate::SqlState;
use crate::bind::Binder;
use crate::catalog::{Catalog, Table};
use crate::error::{SqlError, SqlResult};
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::limits;
use crate::parse::ast::Ident;
use crate::parse::statement::AlterTableAction;
use crate::plan::{Expr, ExprRewriter};
use crate::shard::{ShardRequest, ShardingRule};
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

#[derive(Clone, Debug)]
pub(super) struct PendingAlter {
    old: Rc<Table>,
    new: Rc<Table>,
    /// The catalog to install on success.
    catalog: Catalog,
}

/// The position of a dropped column. Used to renumber references to the columns after it.
struct DroppedColumn(usize);

impl DroppedColumn {
    /// Renumbers `positions`. Returns false if they included the dropped column.
    fn shift(&self, positions: &mut [usize]) -> bool {
        let unaffected = !positions.contains(&self.0);
        positions.iter_mut().for_each(|position| *position -= usize::from(*position > self.0));
        unaffected
    }
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnSlot, SubPlan> for DroppedColumn {
    fn column(&mut self, column: &ColumnSlot) -> SqlResult<PhysicalExpr> {
        match *column {
            // `Local` is a column of the current row, as opposed to that of an enclosing query.
            ColumnSlot::Local(position) if position != self.0 => {
                Ok(Expr::Column(ColumnSlot::Local(position - usize::from(position > self.0))))
            }
            _ => Err(SqlError::new(
                SqlState::UndefinedColumn,
                "expression references a dropped column",
            )),
        }
    }

    fn query(&mut self, query: &SubPlan) -> SqlResult<SubPlan> {
        Ok(query.clone())
    }
}

/// Drops a column. As in PostgreSQL, the table's own indexes and constraints on it go too.
fn drop_column(catalog: &mut Catalog, table: &mut Table, name: &Ident) -> SqlResult<()> {
    let position = column_position(table, name)?;
    let error = |state, reason: &str| {
        SqlError::at(
            state,
            name.span,
            format!("cannot drop column \"{}\" because {reason}", name.text),
        )
    };
    let mut dropped = DroppedColumn(position);
    if table.columns.len() == 1 {
        return Err(error(SqlState::InvalidTableDefinition, "it is the only column"));
    }
    if !dropped.shift(&mut table.sharding.columns) && table.sharding.rule != ShardingRule::Reference
    {
        return Err(error(SqlState::InvalidTableDefinition, "it is part of the shard key")
            .hint("change the shard key first with ALTER TABLE ... SHARD BY"));
    }
    table.columns.remove(position);
    table.rowid_alias.take_if(|it| !dropped.shift(core::slice::from_mut(it)));
    table.indexes.retain(|it| !it.references_column(position));
    for index in &mut table.indexes {
        dropped.shift(&mut index.columns);
        dropped.shift(&mut index.included);
        if let Some(partial) = &mut index.predicate {
            dropped.shift(&mut partial.columns);
            partial.condition = partial.condition.rewrite(&mut dropped)?;
        }
    }
    table.foreign_keys.retain_mut(|it| dropped.shift(&mut it.columns));
    table
        .checks
        .retain_mut(|(_, check)| check.rewrite(&mut dropped).map(|new| *check = new).is_ok());
    let others = catalog.tables.values_mut().filter(|it| it.name != table.name);
    for key in
        others.flat_map(|it| &mut Rc::make_mut(it).foreign_keys).chain(&mut table.foreign_keys)
    {
        if key.referenced_table == table.name && !dropped.shift(&mut key.referenced_columns) {
            return Err(error(
                SqlState::DependentObjectsStillExist,
                &format!("foreign key \"{}\" depends on it", key.name),
            ));
        }
    }
    Ok(())
}

impl Gateway {
    /// Plans a scan of all columns and the row ID.
    pub(super) fn plan_full_scan(&self, table: &Rc<Table>) -> SqlResult<QueryExecution> {
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (plan, _) =
            binder.bind_dml_target(table, /* alias */ None, /* from */ &[])?;
        let is_explain = false;
        self.plan_read(plan, &binder.columns, is_explain)
    }

    pub(super) fn plan_alter_table(
        &self,
        name: &Ident,
        alteration: &AlterTableAction,
    ) -> SqlResult<JobState> {
        let old = self.resolve_table(name)?;
        let (mut new, mut catalog) = ((*old).clone(), self.catalog.clone());
        match alteration {
            AlterTableAction::Shard(shard_by) => {
                new.sharding = self.resolve_sharding(&new, Some(shard_by))?;
            }
            AlterTableAction::DropColumn(column) => drop_column(&mut catalog, &mut new, column)?,
            AlterTableAction::Add(additions) => {
                new.columns = self.bind_columns(new.columns, additions)?;
                if new.columns.len() > limits::MAX_COLUMNS {
                    let message =
                        format!("tables can have at most {} columns", limits::MAX_COLUMNS);
                    return Err(SqlError::at(SqlState::TooManyColumns, name.span, message));
                }
                for (names, primary) in &additions.unique_constraints {
                    self.add_unique_constraint(&mut new, additions, names, *primary)?;
                }
                let is_empty = self
                    .row_counts(&new.name)
                    .is_none_or(|counts| counts.iter().all(|it| *it == 0));
                if !additions.foreign_keys.is_empty() && !is_empty {
                    let message = "adding a foreign key to a non-empty table is not supported";
                    return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message));
                }
                let foreign_keys = self.bind_foreign_keys(&new, additions)?;
                new.foreign_keys.extend(foreign_keys);
                new = Rc::unwrap_or_clone(self.with_checks(new, additions)?);
            }
        }
        for position in 0..new.indexes.len() {
            new.indexes[position].backing_table =
                self.global_index_table(&new, &new.indexes[position]);
        }
        let new = Rc::new(new);
        catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        // Views are rebound on every use, so their output columns must not change.
        for (view_name, view) in catalog.views.iter() {
            let names = |catalog| {
                Binder::new(catalog, self.settings.dialect)
                    .bind(&view.query)
                    .ok()
                    .map(|it| it.output_names)
            };
            if names(&catalog) != names(&self.catalog) {
                let message = format!("cannot alter the columns used by view \"{view_name}\"");
                return Err(SqlError::at(SqlState::DependentObjectsStillExist, name.span, message)
                    .hint("drop that view first"));
            }
        }
        let read = self.plan_full_scan(&old)?;
        Ok(JobState::Read(
            read.into(),
            Continuation::AlterTable(PendingAlter { old, new, catalog }.into()),
        ))
    }

    fn shards_holding(&self, table: &Table, row: &Row) -> Range<usize> {
        let shard = self.shard_of(table, row);
        if table.sharding.rule == ShardingRule::Reference {
            0..self.settings.shards
        } else {
            shard..shard + 1
        }
    }

    /// Validates all rows against the new definition, then rewrites or moves them. If only the
    /// sharding changes, the rows are checked only for uniqueness in local indexes.
    pub(super) fn alter_table(
        &mut self,
        alter_table: PendingAlter,
        mut rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        let PendingAlter { old, new, catalog } = alter_table;
        let rewrites_table = old.columns.len() != new.columns.len();
        // For each column of `new`: its position in `old`, and the default to use if it was added.
        let sources: Vec<_> =
            new.columns.iter().map(|it| (old.column_position(&it.name), &it.default)).collect();
        let mut shard_writes = vec![ShardWrite::default(); self.settings.shards];
        let mut rows_per_shard = vec![0; self.settings.shards];
        for row in &mut rows {
            // A rewrite drops the old table, so no shard keeps the row.
            let old_shards = if rewrites_table { 0..0 } else { self.shards_holding(&old, row) };
            if rewrites_table {
                let values = sources.iter().map(|(position, default)| {
                    position.map_or(*default, |position| &row[position])
                });
                let values: Vec<Value> = values.chain(row.last()).cloned().collect();
                *row = self.coerce_and_validate(&new, values)?;
            } else if old.sharding == new.sharding {
                self.coerce_and_validate(&new, row.to_vec())?;
            }
            let new_shards = self.shards_holding(&new, row);
            for shard in old_shards.clone().filter(|it| !new_shards.contains(it)) {
                shard_writes[shard].deleted_row_ids.extend(row.last().map(as_row_id));
            }
            for shard in new_shards {
                rows_per_shard[shard] += 1;
                if !old_shards.contains(&shard) {
                    shard_writes[shard].inserted.push(Rc::clone(row));
                }
            }
        }
        // An asynchronously maintained global index may have admitted duplicates. If it is now
        // local (has no backing table), a shard would reject them midway through the rewrite.
        for index in new.indexes.iter().filter(|it| it.backing_table.is_none()) {
            new.check_unique(index, &rows)?;
        }
        let mut rounds: Vec<_> =
            old.indexes.iter().filter_map(|it| self.drop_global_index(it)).collect();
        rounds.extend(
            rewrites_table
                .then(|| self.requests_for_all_shards(&ShardRequest::DropTable(old.name.clone()))),
        );
        rounds.extend([
            self.requests_for_all_shards(&ShardRequest::DefineTable(Rc::clone(&new))),
            write_round(&new, shard_writes),
        ]);
        rounds.extend(new.indexes.iter().flat_map(|it| self.backfill_rounds(&new, it, &rows)));
        if new.rowid_alias.is_none() {
            // The `rowid_alias` column may just have been dropped. An earlier UPDATE of it may have
            // set a row ID ahead of the table's row ID sequence, which must not reuse that ID.
            let next_row_id = self.sequences.entry(new.name.clone()).or_default();
            for row in &rows {
                *next_row_id = row.last().map_or(0, as_row_id).saturating_add(1).max(*next_row_id);
            }
        }
        self.row_counts.insert(new.name.clone(), rows_per_shard);
        self.statistics.remove(&new.name);
        self.statistics.entry(new.name.clone()).or_default().observe(&rows);
        self.catalog = catalog;
        Ok(send_rounds(rounds, /* command_tag */ "ALTER TABLE"))
    }
}
