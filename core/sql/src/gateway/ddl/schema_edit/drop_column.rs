//! DROP COLUMN. Indexes, constraints, keys and stored expressions refer to columns by position, so
//! all references to later columns must be renumbered. For example, dropping `b` from `(a, b, c)`
//! turns an index on position 2 into one on position 1, and removes any index that uses `b`.

use super::SchemaEdit;
use super::drop::require_cascade;
use crate::gateway::dml::plan::{as_row_id, column_position};
use alloc::{format, rc::Rc};
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_query::clock::CLOCK_SLOTS;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use shardlab_sql_query::plan::{Expr, ExprRewriter};
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::schema::DropOptions;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The position of a dropped column. Used to renumber references to the columns after it.
struct DroppedColumn(usize);

impl DroppedColumn {
    /// Renumbers `positions`. Returns false if they included the dropped column.
    fn shift(&self, positions: &mut [usize]) -> bool {
        let unaffected = !positions.contains(&self.0);
        positions.iter_mut().for_each(|position| *position -= usize::from(*position > self.0));
        unaffected
    }

    /// Renumbers the columns in `expr`. Returns false, leaving it unchanged, if it uses the dropped
    /// one.
    fn shift_expr(&mut self, expr: &mut PhysicalExpr) -> bool {
        expr.rewrite(self).map(|new| *expr = new).is_ok()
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
pub(crate) fn drop_column(
    catalog: &mut Catalog,
    table: &mut Table,
    name: &Ident,
    cascade: bool,
) -> SqlResult<()> {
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
        return Err(error(SqlState::FeatureNotSupported, "it is the only column"));
    }
    if !dropped.shift(&mut table.sharding.columns) && table.sharding.rule.has_key() {
        return Err(error(SqlState::FeatureNotSupported, "it is part of the shard key")
            .hint("change the shard key first with ALTER TABLE ... SHARD BY"));
    }
    if !table.columns.iter_mut().flat_map(|it| &mut it.generated).all(|it| dropped.shift_expr(it)) {
        return Err(error(SqlState::FeatureNotSupported, "a generated column uses it"));
    }
    let mut keys =
        Rc::make_mut(&mut table.partitions).keys.values_mut().flat_map(|it| &mut it.exprs);
    if !keys.all(|it| dropped.shift_expr(it))
        || table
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
        index.key_exprs.retain_mut(|it| dropped.shift_expr(it));
        if let Some(partial) = &mut index.predicate {
            dropped.shift(&mut partial.columns);
            partial.condition = partial.condition.rewrite(&mut dropped)?;
        }
    }
    table.foreign_keys.retain_mut(|it| dropped.shift(&mut it.columns));
    table.checks.retain_mut(|it| dropped.shift_expr(&mut it.condition.expr));
    let others = catalog
        .tables
        .values_mut()
        .filter(|it| it.name != table.name && it.references(&table.name));
    for keys in others.map(|it| &mut Rc::make_mut(it).foreign_keys).chain([&mut table.foreign_keys])
    {
        let mut broken = keys.extract_if(.., |key| {
            key.referenced_table == table.name && !dropped.shift(&mut key.referenced_columns)
        });
        broken.try_for_each(|key| require_cascade(cascade, "foreign key", &key.name))?;
    }
    Ok(())
}

impl SchemaEdit<'_, '_> {
    /// Drops a column from both the definition and the rows, which rewrites the table.
    pub(super) fn remove_column(
        &mut self,
        table: &mut Table,
        name: &Ident,
        options: DropOptions,
    ) -> SqlResult<()> {
        if options.if_exists && table.column_position(&name.text).is_none() {
            return Ok(());
        }
        let position = column_position(table, name)?;
        let rows = self.rewrite(table);
        rows.iter_mut()
            .for_each(|row| *row = [&row[..position], &row[position + 1..]].concat().into());
        if table.rowid_alias == Some(position) {
            // An UPDATE of the dropped column may have set a row ID ahead of the counter.
            table.min_row_id = rows
                .iter()
                .filter_map(|row| row.last())
                .map(as_row_id)
                .fold(0, i64::max)
                .saturating_add(1);
        }
        // A shard key that the user did not choose is replaced.
        let reshards = table.has_default_sharding
            && table.sharding.columns == [position]
            && table.sharding == self.cx.resolve_sharding(table, None)?;
        if reshards {
            table.sharding.columns.clear();
        }
        drop_column(&mut self.cx.gateway.catalog, table, name, options.cascade)?;
        if reshards {
            table.sharding = self.cx.resolve_sharding(table, None)?;
        }
        Ok(())
    }
}
