//! DDL for time partitions: `PARTITION BY RANGE (column) EVERY width`, and the statements that drop
//! old partitions or move them to the cold tier.
//!
//! Time partitions are equal ranges of one column, which each shard stores separately. Bounds and
//! widths are *positions*: integer values, or the microseconds of a date or timestamp. The
//! statements here only move boundaries in the table's definition, so the gateway reads no rows.
//!
//! `shard::time_partitions` defines the *cold tier*, stores the partitions, and has an example.

use crate::gateway::SessionContext;
use crate::gateway::dml::plan::column_position;
use alloc::format;
use alloc::rc::Rc;
use shardlab_sql_query::catalog::{ChildKey, Index, Table};
use shardlab_sql_query::clock::timestamp_at;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::partitions::ROOT;
use shardlab_sql_query::time_partitions::{MAX_PARTITIONS, TimePartitions, position};
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{IndexScope, PartitionAction, PartitionBy};
use shardlab_sql_value::{MICROS_PER_DAY, SqlError, SqlResult, SqlState, Type, Value, cast};

/// Together, these keep all arithmetic on positions within `i64`.
const MAX_WIDTH: i64 = 1 << 50;
const MAX_POSITION: u64 = 1 << 62;

/// Refuses an index that would have to span partitions, as PostgreSQL does. A unique index must
/// include the partitioning columns, and a table with time partitions cannot have a global index.
pub(super) fn check_partitioned_index(table: &Table, index: &Index) -> SqlResult<()> {
    let is_indexed = |key: &PhysicalExpr| match key {
        PhysicalExpr::Column(ColumnSlot::Local(column)) => {
            index.columns.contains(column) || index.key_exprs.contains(key)
        }
        _ => false,
    };
    // The rule for unique indexes also applies to declarative partitions (`schema_edit`). An index
    // that was created on a partition spans only that partition's descendants.
    let tree = &table.partitions;
    let owner = tree.index_owner(&index.name).unwrap_or(ROOT);
    let spanned_levels = tree.keys.iter().filter(|(name, _)| tree.is_within(name, owner));
    let mut declarative_keys = spanned_levels.flat_map(|(_, key)| &key.exprs);
    let message = match table.time_partitions {
        Some(_) if index.scope != IndexScope::Local => {
            "a partitioned table cannot have a global index"
        }
        Some(partitions) if index.unique && !index.columns.contains(&partitions.column) => {
            "unique constraint on partitioned table must include the partitioning column"
        }
        _ if index.unique && !declarative_keys.all(is_indexed) => {
            "unique constraint on partitioned table must include all partitioning columns"
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

impl SessionContext<'_> {
    /// Binds the clause to a window of `MAX_PARTITIONS` partitions. Without an explicit start, the
    /// window is centered on the current time, or on zero for an integer column.
    pub(super) fn bind_partition_by(
        &self,
        table: &Table,
        clause: &PartitionBy,
    ) -> SqlResult<TimePartitions> {
        let column = column_position(table, &clause.column)?;
        let data_type = table.columns[column].data_type;
        let is_integer = data_type.is_integer();
        if !is_integer && !matches!(data_type, Type::Date | Type::Timestamp | Type::TimestampTz) {
            let message = "the partitioning column must be an integer, date or timestamp";
            return Err(SqlError::at(SqlState::DatatypeMismatch, clause.column.span, message));
        }
        let width = self.eval_width(&clause.every, is_integer)?;
        let center = if is_integer {
            0
        } else {
            position(&timestamp_at(self.settings().txn_started_at)).unwrap_or(0)
        };
        let start = match &clause.start {
            Some(start) => self.eval_position(start, is_integer)?,
            None => (center / width - MAX_PARTITIONS / 2) * width,
        };
        let end = start + MAX_PARTITIONS * width;
        Ok(TimePartitions { column, is_integer, width, start, end, cold_before: start })
    }

    fn eval_as(&self, expr: &Expr, data_type: Type) -> SqlResult<Value> {
        let value = self.binder().eval_constant(expr)?;
        cast(&value, data_type, self.gateway.settings.dialect)
            .map_err(|error| error.with_span(expr.span))
    }

    fn eval_width(&self, expr: &Expr, is_integer: bool) -> SqlResult<i64> {
        let width =
            match self.eval_as(expr, if is_integer { Type::BigInt } else { Type::Interval })? {
                Value::Integer(width) => width,
                Value::Interval(interval) if interval.months == 0 => {
                    let day_micros = i64::from(interval.days).saturating_mul(MICROS_PER_DAY);
                    day_micros.saturating_add(interval.micros)
                }
                // Months have no fixed length. They are refused below, like NULL.
                _ => 0,
            };
        if (1..=MAX_WIDTH).contains(&width) {
            return Ok(width);
        }
        Err(SqlError::at(SqlState::InvalidParameterValue, expr.span, "invalid partition width")
            .hint("use a positive integer, or an interval without months, such as '30 days'"))
    }

    fn eval_position(&self, expr: &Expr, is_integer: bool) -> SqlResult<i64> {
        let value =
            self.eval_as(expr, if is_integer { Type::BigInt } else { Type::TimestampTz })?;
        position(&value).filter(|position| position.unsigned_abs() <= MAX_POSITION).ok_or_else(
            || {
                SqlError::at(
                    SqlState::InvalidParameterValue,
                    expr.span,
                    "partition bound is null or out of range",
                )
            },
        )
    }

    /// Drops the partitions that end at or before `bound`, or moves them to the cold tier. If there
    /// are none, the catalog stays unchanged, so the table need not be held back.
    pub(super) fn alter_partitions(
        &mut self,
        name: &Ident,
        action: PartitionAction,
        bound: &Expr,
    ) -> SqlResult<()> {
        let table = self.resolve_table(name)?;
        let Some(old) = table.time_partitions else {
            let message = format!("table \"{}\" is not partitioned", table.name);
            return Err(SqlError::at(SqlState::WrongObjectType, name.span, message)
                .hint("create it with PARTITION BY RANGE (column) EVERY width"));
        };
        // The planted bug rounds the bound up, and so takes a partition that is still needed.
        let excess = if self.gateway.settings.bugs.round_partitions_up { old.width - 1 } else { 0 };
        let boundary = old.round_down(self.eval_position(bound, old.is_integer)? + excess);
        let mut new = TimePartitions { cold_before: old.cold_before.max(boundary), ..old };
        if action == PartitionAction::Drop {
            if let Some(ChildKey { child, .. }) =
                self.gateway.catalog.referencing(&table.name).next()
            {
                let message =
                    format!("cannot drop partitions that table \"{}\" may reference", child.name);
                return Err(SqlError::at(SqlState::DependentObjectsStillExist, name.span, message));
            }
            // The window slides forward, which makes room for as many partitions as were dropped.
            new.start = boundary;
            new.end = boundary + MAX_PARTITIONS * old.width;
        }
        if new == old {
            return Ok(());
        }
        let table = Rc::new(Table { time_partitions: Some(new), ..(*table).clone() });
        self.gateway.catalog.tables.insert(table.name.clone(), table);
        Ok(())
    }
}
