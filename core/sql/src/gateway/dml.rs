//! Planning of SELECT and INSERT, row construction and validation, and the step that follows a
//! statement's read phase.
//!
//! The gateway, the node that coordinates statements, first runs a query for the rows that a
//! statement needs (the *read phase*) and then hands them to a `Continuation`. The returned
//! `JobState` is the statement's next phase. A stored row ends with a hidden row ID.

use super::alter_table::PendingAlter;
use super::control::LockingSelect;
use super::job::JobState;
use super::read::QueryExecution;
use super::row_locks::{RowLocker, changes_unique_key};
use super::ssi::predicate_locks;
use super::write::{RowChanges, WriteExecution, WriteOptions};
use super::{Gateway, Reply, column_defaults};
use crate::SqlState;
use crate::bind::Binder;
use crate::catalog::Table;
use crate::csv;
use crate::dialect::Dialect;
use crate::distributed_planner::Planner;
use crate::error::{SqlError, SqlResult};
use crate::executor::{Executor, ResourceMeter};
use crate::optimizer::push_down_filters;
use crate::parse::ast::{Ident, Query, QueryTerm};
use crate::parse::statement::{CopyData, ExplainOptions, Insert};
use crate::plan::{ColumnInfo, LogicalOp, LogicalPlan, PlanExpr};
use crate::value::{Row, Type, Value, apply_numeric_affinity, cast};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::hash::StableHasher;

/// The consumer of the rows produced by a read phase.
#[derive(Clone, Debug)]
pub(super) enum Continuation {
    /// Return the rows to the client under these column names.
    Return(Vec<String>),
    ExplainAnalyze(ExplainOptions),
    /// Rewrite or reshard a table, given all its rows.
    AlterTable(Box<PendingAlter>),
    /// Return the rows of a `SELECT ... FOR UPDATE`, applying OFFSET and LIMIT after locking.
    LockingSelect(Box<LockingSelect>),
    /// Lock the rows before running the wrapped continuation.
    LockRows(Box<RowLocker>),
    /// Insert the rows; `positions` gives the target column of each value.
    Insert {
        table: Rc<Table>,
        positions: Vec<usize>,
        options: WriteOptions,
    },
    /// Each row holds the old values, the row ID, new values for the columns at `positions`, and
    /// the columns of FROM tables, for RETURNING.
    Update {
        table: Rc<Table>,
        positions: Vec<usize>,
        options: WriteOptions,
    },
    /// Each row holds the shard key and row ID, or the whole row if `WriteOptions::reads_full_rows`.
    Delete(Rc<Table>, WriteOptions),
    /// Resume a write that was evaluating ON CONFLICT or RETURNING.
    Write(Box<WriteExecution>),
    /// Finish building the index. For a global or partial index, the rows are the whole table.
    /// For other indexes they are the duplicate keys found, and any such row fails the statement.
    CreateIndex {
        table: Rc<Table>,
        index_name: String,
    },
}

impl Gateway {
    /// Optimizes and distributes a logical plan, and collects its predicate locks under
    /// SERIALIZABLE.
    pub(super) fn plan_read(
        &self,
        plan: LogicalPlan,
        column_info: &[ColumnInfo],
        is_explain: bool,
    ) -> SqlResult<QueryExecution> {
        let plan = push_down_filters(plan, /* extra conditions */ Vec::new());
        let (shards, dialect) = (self.settings.shards, self.settings.dialect);
        let keep_explain_tree = is_explain || self.settings.keep_explain_trees;
        let mut planner = Planner::new(
            shards,
            (&self.row_counts, &self.statistics),
            column_info,
            dialect,
            keep_explain_tree,
        );
        (planner.forced_join, planner.rewrites) =
            (self.current_options().forced_join, self.current_options().rewrites);
        let distributed_plan = planner.build_plan(&plan)?;
        let mut read = QueryExecution::new(distributed_plan, self.settings);
        if self.is_serializable() {
            read.predicate_locks = predicate_locks(&plan);
        }
        Ok(read)
    }

    pub(super) fn plan_query(
        &mut self,
        query: &Query,
        explain: Option<ExplainOptions>,
    ) -> SqlResult<JobState> {
        // `locks` holds clauses such as FOR UPDATE. EXPLAIN ignores them.
        if !query.locks.is_empty() {
            if explain.is_none() {
                return self.plan_locking_select(query);
            }
            let query = Query { locks: Vec::new(), ..query.clone() };
            return self.plan_query(&query, explain);
        }
        if explain.is_none()
            && let Some(state) = self.start_from_cached_plan(query)
        {
            return Ok(state);
        }
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let bound = binder.bind(query)?;
        let read = self.plan_read(bound.plan, &binder.columns, explain.is_some())?;
        if explain.is_none() {
            self.cache_plan(query, &read, &bound.output_names);
        }
        Ok(match explain {
            None => JobState::Read(read.into(), Continuation::Return(bound.output_names)),
            Some(explain) if explain.analyze => {
                JobState::Read(read.with_stats().into(), Continuation::ExplainAnalyze(explain))
            }
            Some(explain) => {
                JobState::Done(read.explain_output(explain, /* actual measurements */ None))
            }
        })
    }

    /// Resolves the target of a write. Views are not updatable.
    pub(super) fn resolve_table(&self, name: &Ident) -> SqlResult<Rc<Table>> {
        if let Some(table) = self.catalog.tables.get(&name.text) {
            return Ok(Rc::clone(table));
        }
        if self.catalog.views.contains_key(&name.text) {
            let message = format!("cannot modify view \"{}\"", name.text);
            return Err(SqlError::at(SqlState::WrongObjectType, name.span, message));
        }
        let error = SqlError::at(
            SqlState::UndefinedTable,
            name.span,
            format!("relation \"{}\" does not exist", name.text),
        );
        Err(error.with_suggestion(shardlab_base::text::nearest(
            &name.text,
            self.catalog.relation_names(),
        )))
    }

    pub(super) fn plan_insert(&mut self, insert: &Insert) -> SqlResult<JobState> {
        let table = self.resolve_table(&insert.table)?;
        let on_conflict = insert.on_conflict.as_ref();
        let alias = insert.alias.as_ref();
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (plan, scope) = binder.bind_dml_target(&table, alias, /* FROM tables */ &[])?;
        let options = WriteOptions {
            default_resolution: insert.default_resolution,
            on_conflict: on_conflict
                .map(|it| self.bind_on_conflict(&table, alias, it))
                .transpose()?,
            returning: binder.bind_returning(&scope, &plan.columns, &insert.returning)?,
            reads_full_rows: false,
        };
        let positions = if insert.columns.is_empty() {
            (0..table.columns.len()).collect()
        } else {
            insert
                .columns
                .iter()
                .map(|name| column_position(&table, name))
                .collect::<SqlResult<Vec<usize>>>()?
        };
        for (i, name) in insert.columns.iter().enumerate() {
            if positions[..i].contains(&positions[i]) && !self.settings.dialect.is_sqlite() {
                let message = format!("column \"{}\" specified more than once", name.text);
                return Err(SqlError::at(SqlState::DuplicateColumn, name.span, message));
            }
        }
        let Some(rows) = &insert.rows else {
            // Without a source query, this is COPY or INSERT ... DEFAULT VALUES.
            let inserted = match &insert.csv {
                Some(csv) => self.parse_copy_rows(&table, &positions, csv)?,
                None => vec![self.build_row(&table, &[], &[])?],
            };
            let change = RowChanges { inserted, writes_unique_keys: true, ..RowChanges::default() };
            return Ok(JobState::Write(
                WriteExecution::new(table, change, options, "INSERT").into(),
            ));
        };
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        // Leave string literals in VALUES untyped, so that the target columns determine their
        // types.
        binder.is_insert_source = matches!(rows.first, QueryTerm::Values(..));
        let bound = binder.bind(&column_defaults::expand_values(rows, &table, &positions))?;
        let (value_count, column_count) = (bound.output_names.len(), positions.len());
        // Only PostgreSQL accepts too few values, and only without a column list.
        if value_count > column_count
            || value_count < column_count
                && (!insert.columns.is_empty() || self.settings.dialect.is_sqlite())
        {
            let message = format!(
                "INSERT into \"{}\" has {value_count} expressions for {column_count} target columns",
                table.name
            );
            return Err(SqlError::at(SqlState::SyntaxError, insert.table.span, message));
        }
        let is_explain = false;
        let read = self.plan_read(bound.plan, &binder.columns, is_explain)?;
        Ok(JobState::Read(read.into(), Continuation::Insert { table, positions, options }))
    }

    fn parse_copy_rows(
        &mut self,
        table: &Table,
        positions: &[usize],
        copy_data: &CopyData,
    ) -> SqlResult<Vec<Row>> {
        let (mut rows, mut skip_header) = (Vec::new(), copy_data.has_header);
        csv::read(&copy_data.text, &mut |cells| {
            if cells.len() != positions.len() {
                return Err(SqlError::new(
                    SqlState::BadCopyFileFormat,
                    format!("expected {} fields, found {}", positions.len(), cells.len()),
                ));
            }
            if !core::mem::take(&mut skip_header) {
                rows.push(self.build_row(table, positions, cells)?);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    pub(super) fn continue_with_rows(
        &mut self,
        continuation: Continuation,
        rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        let mut change = RowChanges::default();
        let (table, options, command) = match continuation {
            Continuation::Return(columns) => {
                let command_tag = format!("SELECT {}", rows.len());
                return Ok(JobState::Done(Reply {
                    columns,
                    rows,
                    command_tag,
                    ..Reply::default()
                }));
            }
            Continuation::ExplainAnalyze(_) => {
                return Err(SqlError::new(
                    SqlState::InternalError,
                    "EXPLAIN ANALYZE has no plan to report",
                ));
            }
            Continuation::AlterTable(alteration) => return self.alter_table(*alteration, rows),
            Continuation::LockingSelect(lock) => {
                // Columns after `output_width` were read only for locking.
                let (output_width, offset) = (lock.column_names.len(), lock.offset as usize);
                let limit = lock.limit.map_or(usize::MAX, |limit| limit as usize);
                let rows = rows.into_iter().skip(offset).take(limit);
                return self.continue_with_rows(
                    Continuation::Return(lock.column_names),
                    rows.map(|row| row[..output_width].into()).collect(),
                );
            }
            Continuation::LockRows(mut locker) => {
                locker.accept_rows(rows);
                return Ok(JobState::LockRows(locker));
            }
            Continuation::CreateIndex { table, index_name: name } => {
                return self.finish_create_index(table, &name, &rows);
            }
            Continuation::Write(mut write) => {
                write.accept_rows(self, rows)?;
                return Ok(JobState::Write(write));
            }
            Continuation::Insert { table, positions, options } => {
                for row in &rows {
                    change.inserted.push(self.build_row(&table, &positions, row)?);
                }
                change.writes_unique_keys = true;
                (table, options, "INSERT")
            }
            Continuation::Update { table, positions, options } => {
                let width = table.columns.len();
                let needs_old_rows = self.is_serializable()
                    || self.catalog.has_foreign_key_links(&table.name)
                    || table.has_index_tables();
                // An update deletes the old row, located by shard and row ID, and inserts the new.
                for row in &rows {
                    change.writes_unique_keys |= changes_unique_key(&table, &positions, row);
                    change
                        .deleted_locations
                        .push((self.shard_of(&table, row), as_row_id(&row[width])));
                    let mut new = row[..=width].to_vec();
                    for (position, value) in positions.iter().zip(&row[width + 1..]) {
                        new[*position] = value.clone();
                    }
                    let new = self.coerce_and_validate(&table, new)?;
                    if needs_old_rows {
                        change.before_update.push(row[..=width].into());
                        change.after_update.push(Rc::clone(&new));
                    }
                    change.joined_values.push(row[width + 1 + positions.len()..].into());
                    change.inserted.push(new);
                }
                (table, options, "UPDATE")
            }
            Continuation::Delete(table, options) => {
                let (shard_key_width, rule) = (table.sharding.columns.len(), &table.sharding.rule);
                for row in &rows {
                    change.deleted_locations.push(match options.reads_full_rows {
                        true => (self.shard_of(&table, row), as_row_id(&row[table.columns.len()])),
                        false => (
                            rule.shard(&row[..shard_key_width], self.settings.shards),
                            as_row_id(&row[shard_key_width]),
                        ),
                    });
                }
                if options.reads_full_rows {
                    change.deleted_rows = rows;
                }
                (table, options, "DELETE")
            }
        };
        Ok(JobState::Write(WriteExecution::new(table, change, options, command).into()))
    }

    pub(super) fn shard_of(&self, table: &Table, row: &[Value]) -> usize {
        table.sharding.shard(row, self.settings.shards)
    }

    /// Builds a row from the `values` for `positions`, filling in defaults, generated values
    /// and the row ID.
    fn build_row(
        &mut self,
        table: &Table,
        positions: &[usize],
        values: &[Value],
    ) -> SqlResult<Row> {
        let mut row: Vec<Value> = table.columns.iter().map(|it| it.default.clone()).collect();
        for (position, value) in positions.iter().zip(values) {
            row[*position] = value.clone();
        }
        for (position, column) in table.columns.iter().enumerate() {
            if column.is_identity && row[position].is_null() && table.rowid_alias != Some(position)
            {
                // Each identity column has its own sequence. The NUL keeps its name distinct from
                // the table names, which identify the row ID sequences.
                let name = format!("{}\0{}", table.name, column.name);
                let sequence = self.sequences.entry(name.clone()).or_default();
                *sequence += 1;
                row[position] = if column.data_type.is_integer() {
                    Value::Integer(*sequence)
                } else {
                    uuid(&name, *sequence)?
                };
            }
        }
        // The sequence named after the table holds its next row ID.
        let sequence = self.sequences.entry(table.name.clone()).or_insert(1);
        let mut row_id = *sequence;
        // As in SQLite, an INTEGER PRIMARY KEY column may be an alias for the row ID.
        if let Some(position) = table.rowid_alias {
            match apply_numeric_affinity(&row[position]) {
                Value::Null => row[position] = Value::Integer(row_id),
                Value::Integer(explicit_id) => row_id = explicit_id,
                _ => {
                    return Err(SqlError::new(
                        SqlState::DatatypeMismatch,
                        format!(
                            "column \"{}\" requires an integer value",
                            table.columns[position].name
                        ),
                    ));
                }
            }
        }
        *sequence = (*sequence).max(row_id.saturating_add(1));
        row.push(Value::Integer(row_id));
        self.coerce_and_validate(table, row)
    }

    /// Coerces values to the column types and enforces NOT NULL and CHECK. The last value is the
    /// row ID.
    pub(super) fn coerce_and_validate(&self, table: &Table, mut row: Vec<Value>) -> SqlResult<Row> {
        let dialect = self.settings.dialect;
        for (value, column) in row.iter_mut().zip(&table.columns) {
            if value.is_null() {
                if column.not_null {
                    let message = format!(
                        "null value in column \"{}\" of relation \"{}\" violates not-null constraint",
                        column.name, table.name
                    );
                    return Err(SqlError::new(SqlState::NotNullViolation, message));
                }
                continue;
            }
            *value = if dialect.is_sqlite() {
                apply_sqlite_affinity(value, column.data_type)
            } else {
                let coerced = cast(value, column.data_type, dialect);
                coerced.map_err(|it| it.with_context(&column.name))?
            };
        }
        if let (Some(position), Some(last)) = (table.rowid_alias, row.len().checked_sub(1)) {
            row[last] = row[position].clone();
        }
        // `work_limit` caps the rows processed; `budget` lets the host cancel a slow statement.
        let meter = ResourceMeter::new(self.settings.work_limit).with_budget(self.settings.budget);
        let executor =
            Executor { dialect, store: None, stage_outputs: &[], outer: None, meter: &meter };
        for (check_text, check) in &table.checks {
            if executor.evaluate_predicate(check, &row)? == Some(false) {
                return Err(SqlError::new(
                    SqlState::CheckViolation,
                    format!(
                        "new row for relation \"{}\" violates check constraint: {check_text}",
                        table.name
                    ),
                ));
            }
        }
        // Evaluate partial index predicates only to raise their errors before anything is written.
        for partial in table.indexes.iter().filter_map(|it| it.predicate.as_ref()) {
            partial.matches_row(&row)?;
        }
        Ok(row.into())
    }
}

/// Generates a deterministic version 4 UUID.
fn uuid(sequence_name: &str, sequence_value: i64) -> SqlResult<Value> {
    let mut rng = Rng::derive(StableHasher::of(&Value::text(sequence_name)), sequence_value as u64);
    // Set the version and variant bits (RFC 9562).
    let (high, low) = (rng.next_u64() & !0xf000 | 0x4000, rng.next_u64() >> 2 | 1 << 63);
    cast(&Value::text(&format!("{high:016x}{low:016x}")), Type::Uuid, Dialect::Postgres)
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

pub(super) fn with_filter(plan: LogicalPlan, condition: PlanExpr) -> LogicalPlan {
    let columns = plan.columns.clone();
    // Split the conjunction so that each conjunct can select an index or become a join key.
    let terms = if let PlanExpr::And(terms) = condition { terms } else { vec![condition] };
    LogicalPlan { operation: LogicalOp::Filter(plan.into(), terms), columns }
}

pub(super) fn as_row_id(value: &Value) -> i64 {
    if let Value::Integer(number) = value { *number } else { 0 }
}

pub(super) fn column_position(table: &Table, name: &Ident) -> SqlResult<usize> {
    table.column_position(&name.text).ok_or_else(|| {
        let message =
            format!("column \"{}\" of relation \"{}\" does not exist", name.text, table.name);
        let names = table.columns.iter().map(|it| it.name.as_str());
        SqlError::at(SqlState::UndefinedColumn, name.span, message)
            .with_suggestion(shardlab_base::text::nearest(&name.text, names))
    })
}

pub(super) fn explain_reply(lines: Vec<String>) -> Reply {
    let rows = lines.into_iter().map(|line| Row::from([Value::Text(line.into())])).collect();
    Reply { columns: vec!["plan".into()], rows, command_tag: "EXPLAIN".into(), ..Reply::default() }
}
