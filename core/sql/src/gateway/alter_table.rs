//! ALTER TABLE: adding or dropping columns, and adding constraints.
//!
//! The shards add an unconstrained column themselves. For any other change, the gateway reads and
//! validates all rows while other transactions are held back.

use super::Gateway;
use super::dml::{Continuation, as_row_id, column_position};
use super::global_index::global_index_table;
use super::read::QueryExecution;
use super::state::JobState;
use crate::SqlState;
use crate::bind::Binder;
use crate::catalog::{Catalog, Table};
use crate::clock::CLOCK_SLOTS;
use crate::error::{SqlError, SqlResult};
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::limits;
use crate::parse::ast::Ident;
use crate::parse::statement::AlterTableAction;
use crate::plan::{Expr, ExprRewriter};
use crate::shard::{ColumnName, SchemaOp, ShardingRule};
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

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
            slot if CLOCK_SLOTS.contains(&slot) => Ok(Expr::Column(slot)),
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
pub(super) fn drop_column(catalog: &mut Catalog, table: &mut Table, name: &Ident) -> SqlResult<()> {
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
    if table
        .time_partitions
        .as_mut()
        .is_some_and(|it| !dropped.shift(core::slice::from_mut(&mut it.column)))
    {
        return Err(error(SqlState::InvalidTableDefinition, "the table is partitioned by it"));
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
    table.checks.retain_mut(|(_, check)| {
        check.expr.rewrite(&mut dropped).map(|new| check.expr = new).is_ok()
    });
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
        let mut binder = Binder::new(&self.catalog, &self.settings);
        let (plan, _) =
            binder.bind_dml_target(table, /* alias */ None, /* from */ &[])?;
        let is_explain = false;
        self.plan_read(plan, &binder.columns, is_explain)
    }

    pub(super) fn plan_alter_table(
        &mut self,
        name: &Ident,
        alteration: &AlterTableAction,
    ) -> SqlResult<JobState> {
        let old = self.resolve_table(name)?;
        let (mut new, mut catalog) = ((*old).clone(), self.catalog.clone());
        match alteration {
            AlterTableAction::Partitions(action, bound) => {
                return self.alter_partitions(name, *action, bound);
            }
            AlterTableAction::DropColumn(column) => drop_column(&mut catalog, &mut new, column)?,
            AlterTableAction::Add(additions) | AlterTableAction::Reserve(additions) => {
                new.columns = self.bind_columns(new.columns, additions)?;
                if new.columns.len() > limits::MAX_COLUMNS {
                    let message =
                        format!("tables can have at most {} columns", limits::MAX_COLUMNS);
                    return Err(SqlError::at(SqlState::TooManyColumns, name.span, message));
                }
                for (names, primary) in &additions.unique_constraints {
                    self.add_unique_constraint(&mut new, additions, names, *primary)?;
                }

                let foreign_keys = self.bind_foreign_keys(&new, additions)?;
                new.foreign_keys.extend(foreign_keys);
                new = Rc::unwrap_or_clone(self.with_checks(new, additions)?);
            }
        }
        for position in 0..new.indexes.len() {
            new.indexes[position].backing_table =
                global_index_table(&catalog.layout, &new, &new.indexes[position]);
        }
        let new = Rc::new(new);
        catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        // Views are rebound on every use, so their output columns must not change.
        for (view_name, view) in catalog.views.iter() {
            let names = |catalog| {
                Binder::new(catalog, &self.settings)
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
        let reservation = matches!(alteration, AlterTableAction::Reserve(_))
            .then(|| SchemaOp::Reserve(ColumnName::new(&new, old.columns.len())));
        if let Some(values) = self.unconstrained_defaults(&old, &new) {
            self.catalog = catalog;
            let ops = [SchemaOp::AddColumns(new, values)].into_iter().chain(reservation);
            return Ok(self.change_schema(self.schema_ops(ops), "ALTER TABLE"));
        }
        if reservation.is_some() {
            let message = "cannot reserve a column in a table with a global index";
            return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message));
        }
        let read = self.plan_full_scan(&old)?;
        Ok(JobState::Read(
            read.into(),
            Continuation::AlterTable(PendingAlter { old, new, catalog }.into()),
        ))
    }

    /// Validates all rows against the new definition, and rewrites them if the columns change.
    pub(super) fn alter_table(
        &mut self,
        alter_table: PendingAlter,
        mut rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        let PendingAlter { old, mut new, mut catalog } = alter_table;
        if new.foreign_keys.len() > old.foreign_keys.len() && !rows.is_empty() {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "adding a foreign key to a non-empty table is not supported",
            ));
        }
        let defaults = new.default_values(&self.settings)?;
        // For each column of `new`: its position in `old`, and the default to use if it was added.
        let sources: Vec<_> =
            new.columns.iter().map(|it| old.column_position(&it.name)).zip(&defaults).collect();
        for row in &mut rows {
            let values = sources
                .iter()
                .map(|(position, default)| position.map_or(*default, |position| &row[position]));
            *row = new
                .coerce_and_validate(values.chain(row.last()).cloned().collect(), &self.settings)?;
        }
        for index in new.indexes.iter().filter(|it| it.backing_table.is_none()) {
            new.check_unique(index, &rows)?;
        }
        if old.rowid_alias.is_some() && new.rowid_alias.is_none() {
            // An UPDATE of the dropped column may have set a row ID ahead of the sequence.
            let highest = rows.iter().filter_map(|row| row.last()).map(as_row_id).max();
            Rc::make_mut(&mut new).min_row_id = highest.unwrap_or(0).saturating_add(1);
            catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        }
        let mut ops = self.schema_ops(old.index_tables().map(|it| SchemaOp::Drop(it.name.clone())));
        if old.columns.len() == new.columns.len() {
            ops.push_to_all(&SchemaOp::Define(Rc::clone(&new)));
        } else {
            ops.push_to_all(&SchemaOp::Drop(old.name.clone()));
            ops.load(&new, rows.iter().cloned());
        }
        new.indexes.iter().for_each(|index| ops.backfill(&new, index, &rows));
        // The rebuilt asynchronous indexes get new feeds, without the changes in the old row layout.
        catalog.feeds.retain(|_, feed| !feed.is_for_index || feed.table != new.name);
        self.catalog = catalog;
        Ok(self.change_schema(ops, "ALTER TABLE"))
    }

    /// The values of the added columns, if they are the only change and no row can violate them.
    fn unconstrained_defaults(&self, old: &Table, new: &Table) -> Option<Vec<Value>> {
        let constraints = |it: &Table| (it.indexes.len(), it.checks.len(), it.foreign_keys.len());
        if constraints(old) != constraints(new) || new.has_index_tables() {
            return None;
        }
        let columns = new.columns.get(old.columns.len()..)?.to_vec();
        let added = Table {
            columns,
            indexes: Vec::new(),
            checks: Vec::new(),
            rowid_alias: None,
            time_partitions: None,
            ..new.clone()
        };
        let defaults = added.default_values(&self.settings).ok()?;
        added.coerce_and_validate(defaults, &self.settings).ok().map(|row| row.to_vec())
    }
}
