//! Builds the rows that statements write: converts values to the types of their columns, and checks
//! the constraints that concern a single row. [`Table::coerce_and_validate`] is the entry point.
//!
//! Uniqueness and foreign keys need other rows, so the gateway and the shards check those. The
//! crate's documentation defines *position* and *row ID*.

use crate::Settings;
use crate::catalog::{Check, Column, Index, Table};
use crate::executor::{ColumnSlot, Executor, PhysicalExpr, ResourceMeter};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::memory::{
    MemoryBudget, ROW_BYTES, VALUE_BYTES, WRITE_BYTES, value_bytes, values_bytes,
};
use shardlab_sql_value::{
    CastContext, Dialect, Row, SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity,
};

impl Table {
    /// The default of each column in the current transaction.
    pub fn default_values(
        &self,
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<Vec<Value>> {
        let default_value = |column: &Column| {
            let value = column.default_value(settings, memory)?;
            memory.charge(value_bytes(&value))?;
            Ok(value)
        };
        self.columns.iter().map(default_value).collect()
    }

    /// Assigns `values` to the columns of `old` at `positions`, and validates the result.
    pub fn updated_row(
        &self,
        old: &[Value],
        positions: &[usize],
        values: &[Value],
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<Row> {
        let mut new = Row::from(old);
        self.update_in_place(Rc::make_mut(&mut new), positions, values, settings, memory)?;
        Ok(new)
    }

    /// Like `updated_row`, for a caller that has a copy of the old row already.
    pub fn update_in_place(
        &self,
        row: &mut [Value],
        positions: &[usize],
        values: &[Value],
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        for (position, value) in positions.iter().zip(values) {
            row[*position] = value.clone();
        }
        self.validate_in_place(row, |position| positions.contains(&position), settings, memory)
    }

    /// The error for a value that is not an integer in the column that aliases the row ID.
    pub fn invalid_row_id(&self, column: usize) -> SqlError {
        SqlError::new(
            SqlState::DatatypeMismatch,
            format!("column \"{}\" requires an integer value", self.columns[column].name),
        )
    }

    /// Fails if the table has time partitions and none of them accepts `row`.
    fn check_has_partition(&self, row: &[Value]) -> SqlResult<()> {
        let Some(partitions) = self.time_partitions else { return Ok(()) };
        if partitions.partition_of(row).is_some() {
            return Ok(());
        }
        let [start, end] =
            [partitions.start, partitions.end].map(|bound| partitions.format_position(bound));
        let message = format!("no partition of relation \"{}\" found for row", self.name);
        Err(SqlError::new(SqlState::CheckViolation, message)
            .hint(format!("the partitions cover [{start}, {end})")))
    }

    /// Coerces values to the column types and enforces NOT NULL and CHECK. The last value is the
    /// row ID. Every row that a statement writes is built here, so this also charges `memory` for
    /// storing the row.
    pub fn coerce_and_validate(
        &self,
        mut row: Vec<Value>,
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<Row> {
        self.validate_in_place(&mut row, |_| true, settings, memory)?;
        Ok(row.into())
    }

    fn validate_in_place(
        &self,
        row: &mut [Value],
        is_assigned: impl Fn(usize) -> bool,
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        let dialect = settings.dialect;
        let meter = settings.meter_within(memory);
        let executor = Executor::scalar(dialect, &meter);
        // Generated columns come second, because they read the converted values of the others.
        let mut unchanged_bytes = 0;
        for (position, (column, value)) in self.columns.iter().zip(&mut *row).enumerate() {
            if column.generated.is_some() {
                continue;
            }
            // A domain's constraints may have changed since the value was stored.
            if is_assigned(position) || column.refinement.user_type().is_some() {
                *value = self.coerce_value(position, value, dialect, &meter)?;
                memory.charge(value_bytes(value))?;
            } else {
                if value.is_null() {
                    self.check_not_null(position, value)?;
                }
                unchanged_bytes += value_bytes(value);
            }
        }
        memory.charge(unchanged_bytes)?;
        for (position, column) in self.columns.iter().enumerate() {
            if let Some(expr) = &column.generated {
                row[position] =
                    self.coerce_value(position, &executor.evaluate(expr, row)?, dialect, &meter)?;
                memory.charge(value_bytes(&row[position]))?;
            }
        }

        // A column that aliases the row ID determines it.
        if let (Some(position), Some(last)) = (self.rowid_alias, row.len().checked_sub(1)) {
            if !matches!(row[position], Value::Integer(_)) {
                return Err(self.invalid_row_id(position));
            }
            row[last] = row[position].clone();
        }

        self.check_has_partition(row)?;
        if !self.partitions.keys.is_empty() {
            let row_meter = ResourceMeter::for_new_row(memory);
            self.check_partition_bounds(row, &Executor::scalar(dialect, &row_meter))?;
        }
        self.checks
            .iter()
            .try_for_each(|check| self.enforce_check(check, row, settings, memory))?;

        // Every shard stores a copy of a reference table's row and of its index entries.
        let copies = if self.is_reference() { settings.shards as u64 } else { 1 };
        // The columns were charged above, which leaves the row itself and one value, its row ID.
        memory.charge(ROW_BYTES + VALUE_BYTES + copies * WRITE_BYTES)?;
        for index in &self.indexes {
            memory.charge(copies * self.index_entry_bytes(index, row, memory)?)?;
        }
        Ok(())
    }

    /// The memory that `row` adds to `index`. This evaluates the index's expressions, and so raises
    /// their errors before anything is written.
    pub fn index_entry_bytes(
        &self,
        index: &Index,
        row: &[Value],
        memory: &MemoryBudget,
    ) -> SqlResult<u64> {
        let mut computed_key = Vec::new();
        if index.predicate.is_some() || !index.key_exprs.is_empty() {
            let meter = ResourceMeter::for_new_row(memory);
            computed_key = index.computed_key(row, &meter)?.unwrap_or_default();
        }
        // The entry of a global index is a row of a table with the same columns.
        let global_entry_values =
            if index.backing_table.is_some() { self.columns.len() } else { 0 };
        let other_values = (index.columns.len() + global_entry_values) as u64;
        Ok(WRITE_BYTES + other_values * VALUE_BYTES + values_bytes(&computed_key))
    }

    /// Converts `value` as an assignment to the column at `position` does, and enforces NOT NULL.
    pub fn coerce_value(
        &self,
        position: usize,
        value: &Value,
        dialect: Dialect,
        meter: &ResourceMeter,
    ) -> SqlResult<Value> {
        self.check_not_null(position, value)?;
        let column = &self.columns[position];
        // NULL needs no conversion, but a domain may forbid it.
        if value.is_null() && column.refinement.user_type().is_none() {
            Ok(Value::Null)
        } else if dialect.is_sqlite() {
            Ok(apply_sqlite_affinity(value, column.data_type))
        } else {
            column
                .refinement
                .convert(value, column.data_type, CastContext::Assignment, meter)
                .map_err(|error| error.with_context(&column.name))
        }
    }

    pub fn check_not_null(&self, position: usize, value: &Value) -> SqlResult<()> {
        let column = &self.columns[position];
        let is_required =
            || column.not_null || self.version.unvalidated.not_null.contains(&position);
        if !value.is_null() || !is_required() {
            return Ok(());
        }
        let message = format!(
            "null value in column \"{}\" of relation \"{}\" violates not-null constraint",
            column.name, self.name
        );
        Err(SqlError::new(SqlState::NotNullViolation, message))
    }

    /// Fails if the condition of `check` is false for `row`.
    pub fn enforce_check(
        &self,
        check: &Check,
        row: &[Value],
        settings: &Settings,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        let meter = settings.meter_within(memory);
        let condition = check.condition.resolve(settings)?;
        let truth =
            Executor::scalar(settings.dialect, &meter).evaluate_predicate(&condition, row)?;
        // Unlike WHERE, a constraint accepts NULL.
        if truth != Some(false) {
            return Ok(());
        }
        let message = format!(
            "new row for relation \"{}\" violates check constraint: {}",
            self.name, check.text
        );
        Err(SqlError::new(SqlState::CheckViolation, message))
    }
}

/// Applies SQLite's type affinity. Text becomes a number only if all of it is numeric, and a real
/// becomes an integer only if that is exact. Conversions to REAL and TEXT may round.
fn apply_sqlite_affinity(value: &Value, data_type: Type) -> Value {
    match (data_type, value) {
        (Type::Any, _) => value.clone(),
        (Type::Text, Value::Integer(_) | Value::Real(_)) => {
            Value::Text(value.to_text(Dialect::Sqlite).into())
        }
        (Type::Text, _) => value.clone(),
        (Type::Real, _) => match apply_numeric_affinity(value) {
            Value::Integer(number) => Value::Real(number as f64),
            other => other,
        },
        (_, Value::Real(number)) => {
            let integer = *number as i64;
            if integer as f64 == *number { Value::Integer(integer) } else { value.clone() }
        }
        _ => apply_numeric_affinity(value),
    }
}

/// Whether a stored expression reads the column at `position`.
pub fn references(expr: &PhysicalExpr, position: usize) -> bool {
    let mut found = *expr == PhysicalExpr::Column(ColumnSlot::Local(position));
    expr.for_each_child(&mut |child| found |= references(child, position));
    found
}
