//! Planning of queries, and the step that follows a statement's read phase.
//!
//! The gateway first runs a query for the rows that a statement needs (the *read phase*) and then
//! hands them to a `Continuation`, which returns the statement's next state. For a SELECT, the
//! continuation sends the rows to the client. For `UPDATE t SET n = n + 1`, the query yields each
//! old row with its new value of `n`, and the continuation turns those into writes.

use super::insert::{InsertSource, PendingInsert};
use super::row_locks::RowLocker;
use super::sequence_calls::SequenceCalls;
use super::write::{WriteCommand, WriteExecution, WriteOptions};
use crate::gateway::connections::describe::column_types;
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::resharding::medians::MedianSearch;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, Reply, SessionContext};
use crate::metadata::predicate_locks;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::text::nearest;
use shardlab_sql_query::bind::{Binder, DeferredOutputs, LockingQuery, LockingSelect};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::distributed_planner::Planner;
use shardlab_sql_query::optimizer::optimize_within;
use shardlab_sql_query::plan::{ColumnId, ColumnInfo, LogicalOp, LogicalPlan, PlanExpr};
use shardlab_sql_query::system_names::catalog_refusal;
use shardlab_sql_syntax::ast::{Ident, Query};
use shardlab_sql_syntax::statement::ExplainOptions;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// The consumer of the rows produced by a read phase.
#[derive(Clone, Debug)]
pub(crate) enum Continuation {
    /// Return the rows to the client under these column names.
    Return(Vec<String>),
    /// Discard the rows, and return the plan with its measurements.
    ExplainAnalyze(ExplainOptions),
    /// Summarize a sample of `table`, then analyze the `remaining` tables.
    Analyze { table: Rc<Table>, remaining: Vec<Rc<Table>> },
    /// Look for a split point in a sample of one shard.
    FindMedian(Box<MedianSearch>),
    /// Pass the result of CREATE TABLE AS to the session's job.
    FillTable,
    /// Complete the rows before running the wrapped continuation.
    CallSequences(Rc<DeferredOutputs>, Box<Self>),
    /// Return the rows of a `SELECT ... FOR UPDATE`, applying OFFSET and LIMIT after locking.
    LockingSelect(Box<LockingSelect>),
    /// Lock the rows before running the wrapped continuation.
    LockRows(Box<RowLocker>),
    /// Insert the rows; `positions` gives the target column of each value that is kept.
    Insert { table: Rc<Table>, positions: Vec<Option<usize>>, options: WriteOptions },
    /// Each row holds the old values, the row ID, new values for the columns at `positions`, and
    /// the columns of FROM tables, for RETURNING.
    Update { table: Rc<Table>, positions: Vec<usize>, options: WriteOptions },
    /// Each row holds the shard key and row ID, or the whole row if
    /// `WriteOptions::reads_full_rows`.
    Delete(Rc<Table>, WriteOptions),
    /// Resume a write that was evaluating ON CONFLICT or RETURNING.
    Write(Box<WriteExecution>),
}

impl Continuation {
    /// Whether expressions with calls such as `nextval` have been taken out of the plan.
    pub(crate) fn calls_sequences(&self) -> bool {
        match self {
            Self::Update { options, .. } => options.deferred_outputs.is_some(),
            _ => matches!(self, Self::CallSequences(..)),
        }
    }
}

/// The purpose of a read, which limits the plans that the distributed planner may choose.
#[derive(Clone, Copy)]
pub(super) enum ReadMode<'s> {
    /// The rows must be exactly those of the transaction's snapshot.
    Snapshot,
    /// The plan may use asynchronous indexes, which can lag behind their tables.
    AllowStaleIndexes,
    /// The rows of some scans will be locked. Each scan is identified by its first column.
    Locking(&'s [ColumnId]),
}

impl SessionContext<'_> {
    /// Optimizes and distributes a logical plan, and collects its predicate locks under
    /// SERIALIZABLE.
    pub(crate) fn plan_read(
        &self,
        plan: LogicalPlan,
        column_info: &[ColumnInfo],
        is_explain: bool,
    ) -> SqlResult<QueryExecution> {
        self.plan_read_with(plan, column_info, is_explain, ReadMode::Snapshot)
    }

    pub(super) fn plan_locking_select(
        &self,
        plan: LogicalPlan,
        column_info: &[ColumnInfo],
        locking: LockingSelect,
    ) -> SqlResult<JobState> {
        let mode = ReadMode::Locking(&locking.locked_scans);
        let read = self.plan_read_with(plan, column_info, /* is_explain */ false, mode)?;
        Ok(JobState::Read(read.into(), Continuation::LockingSelect(locking.into())))
    }

    /// Like `plan_read`, but for any `ReadMode`.
    pub(super) fn plan_read_with(
        &self,
        plan: LogicalPlan,
        column_info: &[ColumnInfo],
        is_explain: bool,
        mode: ReadMode<'_>,
    ) -> SqlResult<QueryExecution> {
        let plan =
            optimize_within(plan, column_info, self.gateway.settings.dialect, &self.session.memory);
        let (shards, dialect) = (self.gateway.settings.shards, self.gateway.settings.dialect);
        let keep_explain_tree = is_explain || self.gateway.settings.keep_explain_trees;
        let mut planner = Planner::new(
            shards,
            &self.gateway.estimates.row_counts,
            &self.gateway.estimates.sketches,
            column_info,
            dialect,
            keep_explain_tree,
        );
        planner.snapshot = self.session.txn.snapshot;
        planner.forced_join = self.session.options.forced_join;
        planner.rewrites = self.session.options.rewrites;
        planner.allows_stale_indexes = matches!(mode, ReadMode::AllowStaleIndexes);
        if let ReadMode::Locking(scans) = mode {
            planner.locked_scans = scans;
        }
        planner.memory = self.session.memory.clone();
        planner.repartition_rule = self.gateway.catalog.layout.repartition_rule();
        planner.catalog = Some(&self.gateway.catalog).filter(|catalog| catalog.arguments.is_some());
        self.gateway.plan_count.update(|count| count + 1);
        planner.target_shard = self.target_shard;
        let distributed_plan = planner.build_plan(&plan)?;
        let mut read = QueryExecution::new(distributed_plan, self.settings());
        read.column_types = column_types(&plan.columns, column_info);
        if self.is_serializable() {
            read.predicate_locks = predicate_locks(&plan, self.settings().dialect);
        }
        Ok(read)
    }

    /// Plans a SELECT, or its EXPLAIN if `explain` is set.
    pub(crate) fn plan_query(
        &mut self,
        query: &Query,
        explain: Option<ExplainOptions>,
    ) -> SqlResult<JobState> {
        // `locks` holds clauses such as FOR UPDATE. EXPLAIN ignores them.
        if !query.locks.is_empty() && explain.is_none() {
            let mut binder =
                Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
            binder.begin_plan();
            let LockingQuery { query: bound, locking } = binder.bind_locking(query)?;
            return self.plan_locking_select(bound.plan, &binder.columns, locking);
        }
        let mut binder =
            Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
        binder.begin_plan();
        let mut bound = binder.bind(query)?;
        let deferred = binder.defer_sequence_calls(&mut bound.plan)?;
        // EXPLAIN ANALYZE ends with the read phase, so it would silently skip the deferred calls.
        if deferred.is_some() && explain.is_some_and(|options| options.analyze) {
            return Err(unsupported("EXPLAIN ANALYZE of a query that calls a sequence function"));
        }
        // An asynchronous index may lag. That would break the guarantee of SERIALIZABLE, and could
        // mislead a foreign key action or a query that locks or writes.
        let may_be_stale = !self.is_serializable()
            && !self.session.txn.has_foreign_key_actions
            && query.is_read_only();
        let mode = if may_be_stale { ReadMode::AllowStaleIndexes } else { ReadMode::Snapshot };
        let read = self.plan_read_with(bound.plan, &binder.columns, explain.is_some(), mode)?;
        if explain.is_none() {
            let async_indexes = &read.distributed_plan().async_indexes;
            self.session.trace.async_indexes.extend_from_slice(async_indexes);
        }
        Ok(match explain {
            None => JobState::Read(
                read.into(),
                Continuation::Return(bound.output_names).after_sequence_calls(deferred),
            ),
            Some(explain) if explain.analyze => {
                JobState::Read(read.with_stats().into(), Continuation::ExplainAnalyze(explain))
            }
            Some(explain) => {
                JobState::Done(read.explain_output(explain, /* actual measurements */ None))
            }
        })
    }

    /// Resolves a table that is not a partition.
    pub(crate) fn resolve_table(&self, name: &Ident) -> SqlResult<Rc<Table>> {
        let table = self.resolve_target(name)?;
        if table.target_partition.is_some() {
            return Err(unsupported(format_args!("this operation on partition \"{}\"", name.text))
                .with_span(name.span));
        }
        Ok(table)
    }

    /// Resolves a table or partition. Views are not updatable.
    pub(crate) fn resolve_target(&self, name: &Ident) -> SqlResult<Rc<Table>> {
        if let Some(table) = self.gateway.catalog.table(&name.text) {
            self.check_visible(&name.text).map_err(|error| error.with_span(name.span))?;
            return Ok(table);
        }
        if let Some(refusal) = catalog_refusal(name) {
            return Err(refusal);
        }
        if self.gateway.catalog.views.contains_key(&name.text) {
            let message = format!("cannot modify view \"{}\"", name.text);
            return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message));
        }
        let error = SqlError::at(
            SqlState::UndefinedTable,
            name.span,
            format!("relation \"{}\" does not exist", name.text),
        );
        Err(error.with_suggestion(nearest(&name.text, self.gateway.catalog.relation_names())))
    }

    /// Hands the result of a read phase to its consumer, and returns the statement's next state.
    pub(crate) fn continue_with_rows(
        &mut self,
        continuation: Continuation,
        rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        match continuation {
            Continuation::Return(columns) => {
                let command_tag = format!("SELECT {}", rows.len());
                Ok(JobState::Done(Reply { columns, rows, command_tag, ..Reply::default() }))
            }
            Continuation::Analyze { table, remaining } => {
                self.accept_sample(&table, &rows, remaining)
            }
            // The job handles this case itself, since it has the measurements.
            Continuation::ExplainAnalyze(_) => {
                Err(SqlError::new(SqlState::InternalError, "EXPLAIN ANALYZE has no plan to report"))
            }
            Continuation::FindMedian(search) => search.accept_sample(self, &rows),
            Continuation::FillTable => {
                Ok(JobState::RunJob(crate::gateway::jobs::Awaited::Query(rows)))
            }
            Continuation::CallSequences(outputs, next) => {
                Ok(SequenceCalls::start(outputs, rows, *next))
            }
            Continuation::LockingSelect(lock) => {
                // Columns after `output_width` were read only for locking.
                let (output_width, offset) = (lock.column_names.len(), lock.offset as usize);
                let limit = lock.limit.map_or(usize::MAX, |limit| limit as usize);
                let rows = rows.into_iter().skip(offset).take(limit);
                self.continue_with_rows(
                    Continuation::Return(lock.column_names),
                    rows.map(|row| row[..output_width].into()).collect(),
                )
            }
            Continuation::LockRows(mut locker) => {
                locker.accept_rows(self, rows);
                Ok(JobState::LockRows(locker))
            }
            Continuation::Write(mut write) => {
                write.accept_rows(self, rows)?;
                Ok(JobState::Write(write))
            }
            Continuation::Insert { table, positions, options } => {
                Ok(PendingInsert::start(table, positions, InsertSource::Rows(rows), options))
            }
            Continuation::Update { table, positions, mut options } => {
                if let Some(outputs) = options.deferred_outputs.take() {
                    let update = Continuation::Update { table, positions, options };
                    return Ok(SequenceCalls::start(outputs, rows, update));
                }
                let changes = self.update_changes(&table, &positions, &rows)?;
                let write = WriteExecution::new(table, changes, options, WriteCommand::Update);
                Ok(JobState::Write(write.into()))
            }
            Continuation::Delete(table, options) => {
                let changes = self.delete_changes(&table, &options, rows);
                let write = WriteExecution::new(table, changes, options, WriteCommand::Delete);
                Ok(JobState::Write(write.into()))
            }
        }
    }
}

impl Gateway {
    pub(super) fn shard_of(&self, table: &Table, row: &[Value]) -> usize {
        table.sharding.shard(row, self.settings.shards)
    }
}

pub(crate) fn with_filter(plan: LogicalPlan, condition: PlanExpr) -> LogicalPlan {
    let columns = plan.columns.clone();
    // Split the conjunction so that each conjunct can select an index or become a join key.
    let terms = if let PlanExpr::And(terms) = condition { terms } else { vec![condition] };
    LogicalPlan { operation: LogicalOp::Filter(plan.into(), terms), columns }
}

/// Reads a row ID, which is always an integer. Any other value yields 0.
pub(crate) fn as_row_id(value: &Value) -> i64 {
    if let Value::Integer(number) = value { *number } else { 0 }
}

pub(crate) fn column_positions(table: &Table, names: &[Ident]) -> SqlResult<Vec<usize>> {
    names.iter().map(|name| column_position(table, name)).collect()
}

pub(crate) fn column_position(table: &Table, name: &Ident) -> SqlResult<usize> {
    table.column_position(&name.text).ok_or_else(|| {
        let message =
            format!("column \"{}\" of relation \"{}\" does not exist", name.text, table.name);
        let names = table.columns.iter().map(|column| column.name.as_str());
        SqlError::at(SqlState::UndefinedColumn, name.span, message)
            .with_suggestion(nearest(&name.text, names))
    })
}
