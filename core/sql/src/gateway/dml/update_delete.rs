//! Plans UPDATE and DELETE as a query that finds the target rows and computes their new values.
//!
//! For example, `UPDATE t SET n = n + 1 WHERE id = 7` becomes a query for the old row, its row ID
//! and `n + 1`. Afterwards `row_locks` locks the rows that it returned and `write` stores the
//! changes, unless `pushdown` can hand the whole statement to the shards.

use super::column_defaults;
use super::plan::{Continuation, ReadMode, as_row_id, column_position, with_filter};
use super::row_locks::changes_unique_key;
use super::write::{RowChanges, RowLocation, WriteOptions};
use crate::gateway::SessionContext;
use crate::gateway::state::JobState;
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::bind::{Binder, DmlTarget, RowProjection, Scope};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::plan::{ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan, PlanExpr};
use shardlab_sql_syntax::statement::{
    Assignment, ConflictResolution, Delete, ExplainOptions, Update,
};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// Deduplicates by row ID, because a join with FROM or USING can match a target row several times.
fn dedup_target_rows(plan: LogicalPlan, row_id_column: ColumnId) -> LogicalPlan {
    LogicalPlan {
        columns: plan.columns.clone(),
        operation: LogicalOp::DistinctOn(plan.into(), vec![row_id_column]),
    }
}

/// One `column = value` of a SET clause.
struct BoundAssignment {
    /// The position of the assigned column in the table.
    position: usize,
    value: PlanExpr,
    /// The new column of the plan that carries `value`.
    output: ColumnId,
}

impl SessionContext<'_> {
    /// Plans the query whose rows go to `Continuation::Update`, or explains that query.
    pub(crate) fn plan_update(
        &mut self,
        update: &Update,
        explain: Option<ExplainOptions>,
    ) -> SqlResult<JobState> {
        let table = self.resolve_target(&update.table)?.with_partition_defaults();
        if let Some(from) = update.from.first()
            && update.conflict_resolution != ConflictResolution::Fail
        {
            let message = "UPDATE OR IGNORE and UPDATE OR REPLACE do not support FROM";
            return Err(SqlError::at(SqlState::FeatureNotSupported, from.first.span, message));
        }
        let mut binder =
            Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
        let DmlTarget { mut plan, scope } =
            binder.bind_dml_target(&table, update.alias.as_ref(), &update.from)?;
        let input_columns = plan.columns.clone();
        let returning = binder.bind_returning(&scope, &input_columns, &update.returning)?;
        self.session.memory.charge(returning.as_deref().map_or(0, RowProjection::size_bytes))?;
        let mut options = WriteOptions {
            default_resolution: update.conflict_resolution,
            returning,
            ..WriteOptions::default()
        };
        binder.begin_plan();
        if let Some(filter) = &update.filter {
            plan = with_filter(plan, binder.bind_predicate(filter, &scope)?);
        }
        // The input has the table's columns, then the row ID, then the columns joined by FROM.
        let row_id_position = table.columns.len();
        if !update.from.is_empty() {
            plan = dedup_target_rows(plan, input_columns[row_id_position]);
        }
        // The output has the old row, its row ID and the assigned values, then any joined columns
        // for RETURNING.
        let mut columns = input_columns[..=row_id_position].to_vec();
        let mut exprs: Vec<PlanExpr> = columns.iter().map(|id| Expr::Column(*id)).collect();
        let mut positions = Vec::with_capacity(update.assignments.len());
        for assignment in self.bind_assignments(&mut binder, &table, &scope, &update.assignments)? {
            positions.push(assignment.position);
            exprs.push(assignment.value);
            columns.push(assignment.output);
        }
        if options.returning.is_some() {
            let joined_columns = &input_columns[row_id_position + 1..];
            exprs.extend(joined_columns.iter().map(|id| Expr::Column(*id)));
            columns.extend(joined_columns);
        }
        let mut plan = LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns };
        options.deferred_outputs = binder.defer_sequence_calls(&mut plan)?;
        // The target table comes first, and its first column identifies its scan.
        let mode = ReadMode::Locking(&input_columns[..1]);
        let read = self.plan_read_with(plan, &binder.columns, explain.is_some(), mode)?;
        if let Some(explain) = explain {
            return Ok(JobState::Done(read.explain_output(explain, /* actual */ None)));
        }
        Ok(JobState::Read(read.into(), Continuation::Update { table, positions, options }))
    }

    /// Binds a SET clause, and registers a column with `binder` for each new value.
    fn bind_assignments(
        &self,
        binder: &mut Binder<'_>,
        table: &Rc<Table>,
        scope: &Scope<'_>,
        assignments: &[Assignment],
    ) -> SqlResult<Vec<BoundAssignment>> {
        let mut bound: Vec<BoundAssignment> = Vec::with_capacity(assignments.len());
        for Assignment { column: name, value: expr } in assignments {
            let position = column_position(table, name)?;
            if bound.iter().any(|earlier| earlier.position == position) {
                let message = format!("multiple assignments to same column \"{}\"", name.text);
                return Err(SqlError::at(SqlState::SyntaxError, name.span, message));
            }
            // `expand_expr` replaces the keyword DEFAULT with the column's default value.
            let expanded = column_defaults::expand_expr(
                expr,
                table,
                position,
                &self.settings(),
                &self.session.memory,
            )?;
            let value = binder.bind_scalar(&expanded, scope)?;
            binder.check_assignment(&value, &table.columns[position], expr.span)?;
            // A column's ID is its index in the binder's list.
            let output = binder.columns.len() as u32;
            binder.columns.push(ColumnInfo {
                name: name.text.clone(),
                data_type: None,
                source: None,
            });
            bound.push(BoundAssignment { position, value, output });
        }
        Ok(bound)
    }

    /// Plans the query whose rows go to `Continuation::Delete`, or explains that query.
    pub(crate) fn plan_delete(
        &mut self,
        delete: &Delete,
        explain: Option<ExplainOptions>,
    ) -> SqlResult<JobState> {
        let table = self.resolve_target(&delete.table)?;
        let mut binder =
            Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
        let DmlTarget { mut plan, scope } =
            binder.bind_dml_target(&table, delete.alias.as_ref(), &delete.using)?;
        let input_columns = plan.columns.clone();
        let returning = binder.bind_returning(&scope, &input_columns, &delete.returning)?;
        self.session.memory.charge(returning.as_deref().map_or(0, RowProjection::size_bytes))?;
        // Only the shard key and row ID are read, unless RETURNING, SSI, foreign keys or global
        // indexes need the whole deleted row.
        let tracks_old_rows =
            self.is_serializable() || self.gateway.catalog.has_foreign_key_links(&table.name);
        let reads_full_rows = returning.is_some() || tracks_old_rows || table.has_index_tables();
        let options = WriteOptions { returning, reads_full_rows, ..WriteOptions::default() };
        binder.begin_plan();
        if let Some(filter) = &delete.filter {
            plan = with_filter(plan, binder.bind_predicate(filter, &scope)?);
        }
        let row_id_position = table.columns.len();
        if !delete.using.is_empty() {
            plan = dedup_target_rows(plan, input_columns[row_id_position]);
        }
        if !options.reads_full_rows {
            let mut columns = table.sharding.key_column_ids(&input_columns);
            columns.push(input_columns[row_id_position]);
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            plan = LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns };
        }
        // The target table comes first, and its first column identifies its scan.
        let mode = ReadMode::Locking(&input_columns[..1]);
        let read = self.plan_read_with(plan, &binder.columns, explain.is_some(), mode)?;
        if let Some(explain) = explain {
            return Ok(JobState::Done(read.explain_output(explain, /* actual */ None)));
        }
        Ok(JobState::Read(read.into(), Continuation::Delete(table, options)))
    }

    /// Turns each row of a `Continuation::Update` into a deletion of the old row and an insertion
    /// of the new one.
    pub(super) fn update_changes(
        &self,
        table: &Table,
        positions: &[usize],
        rows: &[Row],
    ) -> SqlResult<RowChanges> {
        // A generated column may be part of a unique key, and may change with any assignment.
        let mut changes = RowChanges {
            writes_unique_keys: table.has_generated_columns(),
            ..RowChanges::default()
        };
        let row_id_position = table.columns.len();
        // The certifier, foreign key actions and global indexes all compare old rows with new.
        let needs_old_rows = self.is_serializable()
            || self.gateway.catalog.has_foreign_key_links(&table.name)
            || table.has_index_tables();
        for row in rows {
            let (old, assigned_and_joined) = row.split_at(row_id_position + 1);
            let new = table.updated_row(
                old,
                positions,
                assigned_and_joined,
                &self.settings(),
                &self.session.memory,
            )?;
            let shard = self.gateway.shard_of(table, old);
            // A row that changes shards locks its keys, or a concurrent probe could miss it.
            let moves = self.gateway.shard_of(table, &new) != shard;
            changes.writes_unique_keys |= moves || changes_unique_key(table, positions, row);
            let row_id = as_row_id(&old[row_id_position]);
            changes.deleted_locations.push(RowLocation { shard, row_id });
            if needs_old_rows {
                changes.before_update.push(old.into());
                changes.after_update.push(Rc::clone(&new));
            }
            changes.joined_values.push(assigned_and_joined[positions.len()..].into());
            changes.inserted.push(new);
        }
        Ok(changes)
    }

    /// Turns the rows of a `Continuation::Delete` into deletions.
    pub(super) fn delete_changes(
        &self,
        table: &Table,
        options: &WriteOptions,
        rows: Vec<Row>,
    ) -> RowChanges {
        let locate = |row: &Row| {
            if options.reads_full_rows {
                let row_id = as_row_id(&row[table.columns.len()]);
                return RowLocation { shard: self.gateway.shard_of(table, row), row_id };
            }
            let key_width = table.sharding.columns.len();
            let shard = table.sharding.rule.shard(&row[..key_width], self.gateway.settings.shards);
            RowLocation { shard, row_id: as_row_id(&row[key_width]) }
        };
        let deleted_locations = rows.iter().map(locate).collect();
        let deleted_rows = if options.reads_full_rows { rows } else { Vec::new() };
        RowChanges { deleted_locations, deleted_rows, ..RowChanges::default() }
    }
}
