//! DROP COLUMN. Indexes, constraints, keys and stored expressions refer to columns by position, so
//! all references to later columns must be renumbered. For example, dropping `b` from `(a, b, c)`
//! turns an index on position 2 into one on position 1, and removes any index that uses `b`.

use super::drop::require_cascade;
use super::{SchemaEdit, next_row_id};
use crate::gateway::dml::plan::column_position;
use alloc::{format, rc::Rc};
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_query::clock::CLOCK_SLOTS;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use shardlab_sql_query::plan::{Expr, ExprRewriter};
use shardlab_sql_query::table_version::ColumnEditKind;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::schema::DropOptions;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The position of a dropped column. Used to renumber references to the columns after it.
struct DroppedColumn {
    position: usize,
}

impl DroppedColumn {
    /// Renumbers `positions`. Returns false if they included the dropped column.
    fn shift(&self, positions: &mut [usize]) -> bool {
        let unaffected = !positions.contains(&self.position);
        for position in positions {
            if *position > self.position {
                *position -= 1;
            }
        }
        unaffected
    }

    /// Like `shift`, for a single position.
    fn shift_one(&self, position: &mut usize) -> bool {
        self.shift(core::slice::from_mut(position))
    }

    /// Renumbers the columns in `expr`. Returns false, leaving it unchanged, if it uses the dropped
    /// one.
    fn shift_expr(&mut self, expr: &mut PhysicalExpr) -> bool {
        let Ok(shifted) = expr.rewrite(self) else { return false };
        *expr = shifted;
        true
    }
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnSlot, SubPlan> for DroppedColumn {
    fn column(&mut self, column: &ColumnSlot) -> SqlResult<PhysicalExpr> {
        match *column {
            // These slots stand for `now()` and its relatives, rather than for columns.
            slot if CLOCK_SLOTS.contains(&slot) => Ok(Expr::Column(slot)),
            // `Local` is a column of the current row, as opposed to that of an enclosing query.
            ColumnSlot::Local(position) if position != self.position => Ok(Expr::Column(
                ColumnSlot::Local(position - usize::from(position > self.position)),
            )),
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
/// An error leaves `table` and `catalog` partly renumbered, so the caller must discard them.
fn drop_column(
    catalog: &mut Catalog,
    table: &mut Table,
    name: &Ident,
    cascade: bool,
) -> SqlResult<()> {
    let mut dropped = DroppedColumn { position: column_position(table, name)? };
    renumber_required_uses(table, name, &mut dropped)?;
    table.columns.remove(dropped.position);
    drop_or_renumber_constraints(table, &mut dropped)?;
    drop_or_renumber_referencing_keys(catalog, table, &dropped, cascade)
}

/// Renumbers the shard key, the generated columns and the partition keys. The table cannot do
/// without any of them, so this fails if one uses the dropped column, or if no column would remain.
fn renumber_required_uses(
    table: &mut Table,
    name: &Ident,
    dropped: &mut DroppedColumn,
) -> SqlResult<()> {
    let error = |state, reason: &str| {
        SqlError::at(
            state,
            name.span,
            format!("cannot drop column \"{}\" because {reason}", name.text),
        )
    };
    if table.columns.len() == 1 {
        return Err(error(SqlState::FeatureNotSupported, "it is the only column"));
    }
    if !dropped.shift(&mut table.sharding.columns) && table.sharding.rule.has_key() {
        return Err(error(SqlState::FeatureNotSupported, "it is part of the shard key")
            .hint("change the shard key first with ALTER TABLE ... SHARD BY"));
    }
    let mut generated = table.columns.iter_mut().flat_map(|column| &mut column.generated);
    if !generated.all(|expr| dropped.shift_expr(expr)) {
        return Err(error(SqlState::FeatureNotSupported, "a generated column uses it"));
    }
    let keys = Rc::make_mut(&mut table.partitions).keys.values_mut();
    let keeps_partition_keys =
        keys.flat_map(|key| &mut key.exprs).all(|expr| dropped.shift_expr(expr));
    let keeps_time_column = table
        .time_partitions
        .as_mut()
        .is_none_or(|partitions| dropped.shift_one(&mut partitions.column));
    if !keeps_partition_keys || !keeps_time_column {
        return Err(error(SqlState::InvalidTableDefinition, "the table is partitioned by it"));
    }
    Ok(())
}

/// Removes the table's row ID alias, indexes and constraints if they use the dropped column, and
/// renumbers the others.
fn drop_or_renumber_constraints(table: &mut Table, dropped: &mut DroppedColumn) -> SqlResult<()> {
    if let Some(alias) = &mut table.rowid_alias
        && !dropped.shift_one(alias)
    {
        table.rowid_alias = None;
    }
    table.indexes.retain(|index| !index.references_column(dropped.position));
    // Partitions list their indexes by name, and would otherwise own a later index of that name.
    for partition in Rc::make_mut(&mut table.partitions).partitions.values_mut() {
        partition.indexes.retain(|name| table.indexes.iter().any(|index| index.name == *name));
    }
    for index in &mut table.indexes {
        dropped.shift(&mut index.columns);
        dropped.shift(&mut index.included);
        index.key_exprs.retain_mut(|expr| dropped.shift_expr(expr));
        if let Some(partial) = &mut index.predicate {
            dropped.shift(&mut partial.columns);
            partial.condition = partial.condition.rewrite(&mut *dropped)?;
        }
    }
    table.foreign_keys.retain_mut(|key| dropped.shift(&mut key.columns));
    table.checks.retain_mut(|check| dropped.shift_expr(&mut check.condition.expr));
    Ok(())
}

/// Renumbers the foreign keys that refer to the table, including its own. One that refers to the
/// dropped column is removed under CASCADE, and is an error otherwise.
fn drop_or_renumber_referencing_keys(
    catalog: &mut Catalog,
    table: &mut Table,
    dropped: &DroppedColumn,
    cascade: bool,
) -> SqlResult<()> {
    let children = catalog
        .tables
        .values_mut()
        .filter(|child| child.name != table.name && child.references(&table.name));
    let keys_of_children = children.map(|child| &mut Rc::make_mut(child).foreign_keys);
    for keys in keys_of_children.chain([&mut table.foreign_keys]) {
        let mut broken = keys.extract_if(.., |key| {
            key.referenced_table == table.name && !dropped.shift(&mut key.referenced_columns)
        });
        broken.try_for_each(|key| require_cascade(cascade, "foreign key", &key.name))?;
    }
    Ok(())
}

impl SchemaEdit<'_, '_> {
    /// Drops a column without touching the stored rows, unless their IDs or shards depend on it.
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
        self.edit_columns(table, ColumnEditKind::Drop(position));
        if table.rowid_alias == Some(position) {
            // An UPDATE of the dropped column may have set a row ID ahead of the counter.
            table.min_row_id = next_row_id(self.rewrite(table));
        }
        // If the column is a shard key that the user did not choose, the table gets a new default.
        // `has_default_sharding` dates from CREATE TABLE, so the key is also compared with the
        // default, in case the user has changed it since.
        let reshards = table.has_default_sharding
            && table.sharding.columns == [position]
            && table.sharding == self.cx.resolve_sharding(table, None)?;
        if reshards {
            // Without this, `drop_column` would refuse to drop the shard key.
            table.sharding.columns.clear();
            self.rewrite(table);
        }
        drop_column(&mut self.cx.gateway.catalog, table, name, options.cascade)?;
        if reshards {
            table.sharding = self.cx.resolve_sharding(table, None)?;
        }
        Ok(())
    }
}
