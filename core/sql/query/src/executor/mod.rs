//! Runs physical plans. The gateway and the shards share this executor, and differ only in what
//! they can read: shards have tables, and both have the outputs of earlier stages (see
//! `distributed_planner`).
//!
//! Execution is *push-based*. Each operator calls its input with a *sink*, a closure that receives
//! the input's rows one by one and answers whether it wants more. For `Limit 1 <- Filter <- Scan`,
//! the scan calls the filter's sink for each row, which calls the limit's sink for the first match,
//! which answers [`RowFlow::Stop`] and so ends the scan. Rows are borrowed, and copied only by an
//! operator that keeps them.
//!
//! Scans of large tables can instead run *vectorized*, on *batches* of rows with one array per
//! column. That path is only an optimization. Its modules are best read in this order:
//!
//! - `column_vector` and `batch` define the data, and `scanned_columns` decides which vectors a
//!   shard builds.
//! - `vectorized_expr` evaluates expressions. `range_filter` and `vectorized_match` are its fast
//!   paths for comparisons with constants, IN and LIKE.
//! - `batch_interner` numbers keys. Grouping (`vectorized_ops`) and joins (`join_index` and
//!   `vectorized_join`) build on that.
//! - `prefetch` and `invariant_join` avoid repeating work in each run of a correlated subquery.
//!   They rely on `correlated_lookup` and `saved_batch`.
//!
//! Statements are untrusted, so operators *charge* what they use to a [`ResourceMeter`]: the rows
//! that they process count against the *work limit*, and the bytes that they keep against the
//! *memory budget* (see `memory`). Exceeding either fails the statement.

mod accumulator;
mod aggregate;
mod batch;
mod batch_interner;
mod buffered_aggregate;
mod column_vector;
mod composite;
mod correlated_lookup;
mod cross_join_guard;
mod evaluate;
mod frame;
mod function;
mod function_scan;
mod invariant_join;
mod join;
mod join_index;
mod key_interner;
mod lateral;
mod memory;
mod prefetch;
mod probe;
mod random;
mod range_filter;
mod regression;
mod saved_batch;
mod scanned_columns;
mod scans;
mod sequence_calls;
mod set;
mod sketch;
mod sort;
mod stage_output;
mod table_scan;
mod variance;
mod vectorized_expr;
mod vectorized_join;
mod vectorized_match;
mod vectorized_ops;
mod window;

pub use aggregate::{AggregateMode, HashAggregate, PhysicalAggregate};
pub use column_vector::ColumnVector;
pub use evaluate::evaluate_constant;
pub(crate) use evaluate::evaluate_for_folding;
pub(crate) use function::call as call_function;
pub use join::{HashJoin, JoinKey, JoinType};
pub use key_interner::{Interned, KeyInterner};
pub use prefetch::Prefetched;
pub use probe::SubqueryProbe;
pub use scanned_columns::visit_scanned_columns;
pub use scans::{has_subquery, may_satisfy};
pub use sequence_calls::Evaluation;
pub use sort::SortColumn;
pub use stage_output::{RowBlock, StageOutput};
pub use window::PhysicalWindow;

use crate::plan::Expr;
use crate::storage::{AccessPath, ColumnMask, RowSource, ScanRole};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use shardlab_base::BudgetRef;
use shardlab_sql_syntax::ast::SetOperator;
use shardlab_sql_value::limits;
use shardlab_sql_value::memory::{MemoryBudget, ROW_BYTES, row_bytes};
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Value};

/// Where a compiled expression finds the value of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnSlot {
    /// Offset in the current row.
    Local(usize),
    /// A column of an enclosing query's row; depth 0 is the nearest.
    Outer { depth: usize, offset: usize },
}

/// The compiled form of a subquery.
#[derive(Clone, Debug, PartialEq)]
pub enum SubPlan {
    /// Runs once per outer row and reads `outer_columns` of that row.
    Correlated { plan: Box<PhysicalPlan>, outer_columns: Box<[usize]> },
    /// Index of the stage that computed the result.
    Materialized(usize),
}

/// An expression that is ready to be evaluated on a row.
pub type PhysicalExpr = Expr<ColumnSlot, SubPlan>;

/// A tree of operators that runs on one node. Its expressions refer to columns by position.
#[derive(Clone, Debug, PartialEq)]
pub enum PhysicalPlan {
    Values(Vec<Vec<PhysicalExpr>>),
    /// Reads the named table.
    Scan(String, AccessPath, ScanRole),
    /// Reads the output of the stage with this index.
    StageOutput(usize),
    /// Yields the rows that match the outer row of a correlated subquery.
    Probe(Rc<SubqueryProbe>),
    Filter(Box<Self>, Vec<PhysicalExpr>),
    Project(Box<Self>, Vec<PhysicalExpr>),
    Join(Box<HashJoin>),
    Aggregate(Box<HashAggregate>),
    Window(Box<Self>, Vec<PhysicalWindow>),
    FunctionScan {
        calls: Vec<PhysicalExpr>,
        with_ordinality: bool,
    },
    Sort {
        input: Box<Self>,
        keys: Vec<SortColumn>,
        /// Keeps only this many rows from the start of the order, which needs less memory.
        limit: Option<usize>,
    },
    Limit {
        input: Box<Self>,
        offset: u64,
        count: Option<u64>,
    },
    Distinct(Box<Self>),
    /// Keeps the first row for each value of the columns at these positions.
    DistinctOn(Box<Self>, Vec<usize>),
    /// Joins each input row with the rows that `subquery` yields for it.
    Lateral {
        input: Box<Self>,
        subquery: SubPlan,
        subquery_width: usize,
        /// Pads input rows without a match with `subquery_width` NULLs, as in a LEFT JOIN.
        preserve_unmatched: bool,
    },
    Set(SetOperator, Vec<Self>),
}

/// Whether more rows are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowFlow {
    Continue,
    Stop,
}

/// A borrowed row, as operators pass it to a sink.
#[derive(Clone, Copy, Debug)]
pub struct RowRef<'r> {
    pub values: &'r [Value],
    /// The reference-counted row that holds `values`; `None` if they are in a temporary buffer.
    shared: Option<&'r Row>,
}

impl<'r> RowRef<'r> {
    /// A row that a sink can keep by cloning its `Rc`.
    #[must_use]
    pub fn shared(row: &'r Row) -> Self {
        Self { values: row, shared: Some(row) }
    }

    /// A row in a buffer that the operator will reuse, so a sink must copy it to keep it.
    #[must_use]
    pub fn transient(values: &'r [Value]) -> Self {
        Self { values, shared: None }
    }

    /// Copies the values only if the row is transient.
    #[must_use]
    pub fn materialize(&self) -> Row {
        self.shared.map_or_else(|| self.values.into(), Rc::clone)
    }
}

/// Receives the rows of an operator one by one, and says whether it wants more.
pub type RowSink<'s> = dyn FnMut(RowRef<'_>) -> SqlResult<RowFlow> + 's;

/// The context in which a plan runs on one node.
#[derive(Clone, Copy, Debug)]
pub struct Executor<'r> {
    pub dialect: Dialect,
    /// Local tables; `None` at the gateway.
    pub store: Option<&'r dyn RowSource>,
    /// The outputs of earlier stages, by index; `None` for those that this node does not have.
    pub stage_outputs: &'r [Option<Rc<StageOutput>>],
    /// The current row of the enclosing query, while a correlated subquery runs.
    pub outer: Option<&'r OuterRow<'r>>,
    /// The rows that were fetched in advance for the correlated subqueries that are running.
    pub prefetched: Option<&'r Prefetched<'r>>,
    pub meter: &'r ResourceMeter,
}

/// Progress is reported, and cancellation checked, once every 2^12 rows.
const PROGRESS_INTERVAL_LOG2: u32 = 12;

/// Reports `rows` more processed rows to `budget`, the caller's optional wall-clock limit. Fails if
/// the budget cancels the statement.
pub fn report_progress(budget: BudgetRef, rows: u64) -> SqlResult<()> {
    let rows = u32::try_from(rows).unwrap_or(u32::MAX);
    if budget.is_none_or(|budget| budget.charge(rows)) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::QueryCanceled, "canceling statement due to user request"))
}

/// Work and memory accounting for one statement on one node. It also holds the other mutable state
/// that operators share, since an [`Executor`] is only a bundle of references.
#[derive(Clone, Debug)]
pub struct ResourceMeter {
    remaining_rows: Cell<u64>,
    /// The work limit: a statement that processes more rows fails.
    max_rows: u64,
    call_context: crate::functions::CallContext,
    /// What the statement held before this meter was made, and what operators have charged since.
    memory: MemoryBudget,
    long_values: RefCell<memory::LongValues>,
    /// The part of `memory` that outlives a run of a correlated subquery: `probe_tables`,
    /// `invariant_joins` and the indexes that are built for `IN (subquery)`.
    subquery_cache_bytes: Cell<u64>,
    /// Lookup tables that `PhysicalPlan::Probe` builds once and reuses for every outer row.
    probe_tables: RefCell<probe::ProbeTables>,
    /// The outputs of joins that all runs of a correlated subquery share.
    invariant_joins: RefCell<Vec<Rc<invariant_join::InvariantJoin>>>,
    /// The progress of an expression that calls sequence functions.
    sequence_calls: RefCell<sequence_calls::Replay>,
    /// Set once vectorized execution has failed.
    force_row_mode: Cell<bool>,
    /// If present, receives each stored row that a scan visits.
    scan_log: Option<RefCell<Vec<ScannedRow>>>,
    /// Cancels a statement that takes too much real time, independently of `max_rows`.
    budget: BudgetRef,
}

/// A stored row that a scan has visited.
#[derive(Clone, Debug)]
pub struct ScannedRow {
    pub table: Rc<str>,
    pub row: Row,
}

impl Default for ResourceMeter {
    /// A meter with the default limits on work and memory.
    fn default() -> Self {
        Self::new(limits::DEFAULT_WORK_LIMIT)
    }
}

impl ResourceMeter {
    /// Enables volatile functions.
    pub fn with_random_seed(mut self, seed: u64) -> Self {
        self.call_context.rng = Some(shardlab_base::Rng::derive(seed, /* stream */ 0).into());
        self
    }

    /// Logs the scanned rows, which requires row-at-a-time execution.
    pub fn with_scan_log(self) -> Self {
        Self { scan_log: Some(RefCell::default()), force_row_mode: Cell::new(true), ..self }
    }

    pub fn into_scan_log(self) -> Vec<ScannedRow> {
        self.scan_log.unwrap_or_default().into_inner()
    }

    /// A meter with a work limit of `max_rows` rows.
    #[must_use]
    pub fn new(max_rows: u64) -> Self {
        Self {
            remaining_rows: Cell::new(max_rows),
            max_rows,
            memory: MemoryBudget::default(),
            long_values: RefCell::default(),
            subquery_cache_bytes: Cell::new(0),
            probe_tables: RefCell::default(),
            invariant_joins: RefCell::default(),
            call_context: Default::default(),
            sequence_calls: RefCell::default(),
            force_row_mode: Cell::new(false),
            scan_log: None,
            budget: None,
        }
    }

    /// A meter for the expressions that a table's definition applies to one row, such as its index
    /// keys. They get the room that is left in the statement's `memory`, but never more than
    /// `for_accepted_row` allows.
    #[must_use]
    pub fn for_new_row(memory: &MemoryBudget) -> Self {
        Self::default().with_memory(memory.at_most(limits::DEFAULT_MEMORY_LIMIT))
    }

    /// A meter for evaluating those expressions again outside the statement, as a replica does to
    /// maintain its indexes.
    ///
    /// **Invariant:** an evaluation that succeeded under `for_new_row` also succeeds here, and
    /// takes no more memory than it did then.
    #[must_use]
    pub(crate) fn for_accepted_row() -> Self {
        Self::default()
    }

    #[must_use]
    pub fn with_budget(self, budget: BudgetRef) -> Self {
        Self { budget, ..self }
    }

    #[must_use]
    pub(crate) fn with_memory(self, memory: MemoryBudget) -> Self {
        Self { memory, ..self }
    }

    /// Continues from the work of earlier steps.
    #[must_use]
    pub fn with_rows_processed(self, rows: u64) -> Self {
        Self { remaining_rows: Cell::new(self.max_rows.saturating_sub(rows)), ..self }
    }

    #[must_use]
    pub fn rows_processed(&self) -> u64 {
        self.max_rows - self.remaining_rows.get()
    }
}

/// The current row of a query that encloses a correlated subquery.
#[derive(Clone, Copy, Debug)]
pub struct OuterRow<'r> {
    row: &'r [Value],
    /// The row of the next query further out, if any.
    parent: Option<&'r Self>,
}

impl<'r> Executor<'r> {
    /// An executor without tables or stage outputs.
    pub fn scalar(dialect: Dialect, meter: &'r ResourceMeter) -> Self {
        Self { dialect, store: None, stage_outputs: &[], outer: None, prefetched: None, meter }
    }

    /// Counts `rows` against the work limit.
    fn charge_rows(&self, rows: usize) -> SqlResult<()> {
        match self.meter.remaining_rows.get().checked_sub(rows as u64) {
            Some(remaining) => {
                let before = self.meter.remaining_rows.replace(remaining);
                // The high bits differ only if a progress interval boundary was crossed.
                if (before ^ remaining) >> PROGRESS_INTERVAL_LOG2 == 0 {
                    Ok(())
                } else {
                    self.report_intervals(before, remaining)
                }
            }
            None => {
                self.meter.remaining_rows.set(0);
                Err(self.row_limit_error())
            }
        }
    }

    #[cold]
    fn report_intervals(&self, before: u64, remaining: u64) -> SqlResult<()> {
        let intervals = (before >> PROGRESS_INTERVAL_LOG2) - (remaining >> PROGRESS_INTERVAL_LOG2);
        report_progress(self.meter.budget, intervals << PROGRESS_INTERVAL_LOG2)
    }

    fn row_limit_error(&self) -> SqlError {
        let message = format!(
            "statement exceeded the work limit of {} rows on one node",
            self.meter.max_rows
        );
        SqlError::new(SqlState::ConfigurationLimitExceeded, message)
            .hint("check for a missing join condition")
    }

    /// Runs `plan` to its end and returns all its rows.
    pub fn collect_rows(&self, plan: &PhysicalPlan) -> SqlResult<Vec<Row>> {
        self.collect_rows_within(plan, &MemoryBudget::new(u64::MAX))
    }

    /// Collects rows that must also fit into `allowance`, a second budget for the result alone.
    pub fn collect_rows_within(
        &self,
        plan: &PhysicalPlan,
        allowance: &MemoryBudget,
    ) -> SqlResult<Vec<Row>> {
        self.reject_oversized_cross_join(plan)?;
        // A result that is certain not to fit fails before any time is spent on it.
        self.require_memory(self.min_rows(plan).saturating_mul(ROW_BYTES))?;
        let keep = |rows: &mut Vec<Row>, row: RowRef<'_>| {
            let bytes = row_bytes(row.values);
            self.charge_memory(bytes)?;
            allowance.charge(bytes)?;
            // A result of more than a few rows skips a step of the vector's growth.
            if rows.len() == 4 {
                rows.reserve(12);
            }
            rows.push(row.materialize());
            SqlResult::Ok(())
        };
        let (mut rows, allowance_used) = (Vec::new(), allowance.used());
        let mut collect_batches = || {
            let mut scratch = Vec::new();
            self.for_each_batch(plan, &batch::columns_for_whole_rows(plan), &mut |batch| {
                (0..batch.len).try_for_each(|pos| keep(&mut rows, batch.row(pos, &mut scratch)))
            })
        };
        if batch::is_faster_in_batches(plan)
            && self.is_vectorizable(plan)
            && self.try_vectorized(&mut collect_batches)
        {
            return Ok(rows);
        }
        // Run row by row instead, discarding any output of a failed vectorized attempt.
        rows.clear();
        allowance.restore(allowance_used);
        let mut sink = |row: RowRef<'_>| keep(&mut rows, row).map(|()| RowFlow::Continue);
        match plan {
            // The result is kept, so computing it in a buffer first would only add a copy.
            PhysicalPlan::Project(input, exprs) => {
                self.execute_for_columns(input, ColumnMask::NONE.with_exprs(exprs), &mut |row| {
                    sink(RowRef::shared(&self.projected_row(exprs, row.values)?))
                })?
            }
            _ => self.execute(plan, &mut sink)?,
        };
        Ok(rows)
    }

    /// Evaluates `exprs` into a new row.
    fn projected_row(&self, exprs: &[PhysicalExpr], input: &[Value]) -> SqlResult<Row> {
        // Collecting into a `Result` would hide the length, and so take a second allocation.
        let mut error = None;
        let values = exprs.iter().map(|expr| match error {
            None => self.evaluate_output(expr, input).unwrap_or_else(|failure| {
                error = Some(failure);
                Value::Null
            }),
            Some(_) => Value::Null,
        });
        let row = values.collect();
        error.map_or(Ok(row), Err)
    }

    /// Like `evaluate`. Most outputs are plain columns, which are not worth a call.
    #[inline]
    fn evaluate_output(&self, expr: &PhysicalExpr, row: &[Value]) -> SqlResult<Value> {
        match expr {
            Expr::Column(ColumnSlot::Local(position)) if *position < row.len() => {
                Ok(row[*position].clone())
            }
            _ => self.evaluate(expr, row),
        }
    }

    /// Pushes the rows of `plan` into `sink`. Returns `Stop` if the sink has asked to stop.
    pub fn execute(&self, plan: &PhysicalPlan, sink: &mut RowSink<'_>) -> SqlResult<RowFlow> {
        self.execute_for_columns(plan, ColumnMask::ALL, sink)
    }

    /// Like `execute`, for a sink that reads only the `needed` columns. The operators that emit
    /// stored rows then need not decode the other columns, and may leave them NULL.
    fn execute_for_columns(
        &self,
        plan: &PhysicalPlan,
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        match plan {
            PhysicalPlan::Values(rows) => self.emit_values(rows, sink),
            PhysicalPlan::Scan(table, access, role) => {
                self.scan(table, access, *role, /* conditions */ &[], needed, sink)
            }
            PhysicalPlan::StageOutput(stage) => self.emit_stage_output(*stage, sink),
            PhysicalPlan::Filter(input, conditions) => {
                // Use the table's columnar chunks if the filter can be vectorized.
                if let Some(chunks) = self.filterable_chunks(input, conditions) {
                    return self.filter_chunks(chunks, conditions, needed, sink);
                }
                self.filter_rows(input, conditions, needed, sink)
            }
            PhysicalPlan::Project(input, exprs) => self.project(input, exprs, sink),
            PhysicalPlan::Probe(probe) => self.probe(probe, needed, sink),
            PhysicalPlan::Join(join) => self.join(join, sink),
            PhysicalPlan::Aggregate(aggregate) => self.execute_aggregate(aggregate, sink),
            PhysicalPlan::Window(input, windows) => self.execute_windows(input, windows, sink),
            PhysicalPlan::FunctionScan { calls, with_ordinality } => {
                self.scan_functions(calls, *with_ordinality, sink)
            }
            PhysicalPlan::Sort { input, keys, limit } => self.sort(input, keys, *limit, sink),
            PhysicalPlan::Limit { input, offset, count } => {
                self.limit(input, *offset, *count, sink)
            }
            PhysicalPlan::Distinct(input) => {
                let mut seen = KeyInterner::default();
                self.execute(input, &mut |row| {
                    let is_new = self.remember_key(&mut seen, row.values)?;
                    if is_new { sink(row) } else { Ok(RowFlow::Continue) }
                })
            }
            PhysicalPlan::DistinctOn(input, positions) => self.distinct_on(input, positions, sink),
            PhysicalPlan::Lateral { input, subquery, subquery_width, preserve_unmatched } => {
                self.execute_lateral(input, subquery, *subquery_width, *preserve_unmatched, sink)
            }
            PhysicalPlan::Set(operator, inputs) => self.set_operation(*operator, inputs, sink),
        }
    }

    fn emit_values(
        &self,
        rows: &[Vec<PhysicalExpr>],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut row = Vec::new();
        for exprs in rows {
            row.clear();
            for expr in exprs {
                row.push(self.evaluate(expr, &[])?);
            }
            if sink(RowRef::transient(&row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    fn emit_stage_output(&self, stage: usize, sink: &mut RowSink<'_>) -> SqlResult<RowFlow> {
        let stage_output = self.stage_output(stage)?;
        for row in stage_output.rows() {
            self.charge_rows(1)?;
            if sink(RowRef::shared(row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        // Partial aggregates are stored in blocks, apart from ordinary rows.
        for block in &stage_output.partial_aggregate_blocks {
            for row in block.rows() {
                self.charge_rows(1)?;
                if sink(RowRef::transient(row))? == RowFlow::Stop {
                    return Ok(RowFlow::Stop);
                }
            }
        }
        Ok(RowFlow::Continue)
    }

    fn project(
        &self,
        input: &PhysicalPlan,
        exprs: &[PhysicalExpr],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut projected = Vec::with_capacity(exprs.len());
        self.execute_for_columns(input, ColumnMask::NONE.with_exprs(exprs), &mut |row| {
            projected.clear();
            for expr in exprs {
                projected.push(self.evaluate_output(expr, row.values)?);
            }
            sink(RowRef::transient(&projected))
        })
    }

    fn limit(
        &self,
        input: &PhysicalPlan,
        mut offset: u64,
        count: Option<u64>,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut remaining = count.unwrap_or(u64::MAX);
        if remaining == 0 {
            return Ok(RowFlow::Continue);
        }
        // Reaching the limit stops only the input. The parent may have more inputs, as a UNION
        // does, so it is told to stop only if its own sink said so.
        let mut sink_flow = RowFlow::Continue;
        self.execute(input, &mut |row| {
            if offset > 0 {
                offset -= 1;
                return Ok(RowFlow::Continue);
            }
            remaining -= 1;
            sink_flow = sink(row)?;
            Ok(if remaining == 0 { RowFlow::Stop } else { sink_flow })
        })?;
        Ok(sink_flow)
    }

    fn distinct_on(
        &self,
        input: &PhysicalPlan,
        positions: &[usize],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut seen = KeyInterner::default();
        let mut key = Vec::with_capacity(positions.len());
        self.execute(input, &mut |row| {
            key.clear();
            key.extend(positions.iter().map(|position| row.values[*position].clone()));
            if self.remember_key(&mut seen, &key)? { sink(row) } else { Ok(RowFlow::Continue) }
        })
    }

    /// Adds `key` to `seen`, and charges its memory. Returns whether it is new.
    #[inline]
    fn remember_key(&self, seen: &mut KeyInterner, key: &[Value]) -> SqlResult<bool> {
        let is_new = seen.intern(key).is_new;
        if is_new {
            self.charge_key(key)?;
        }
        Ok(is_new)
    }

    fn filter_rows(
        &self,
        input: &PhysicalPlan,
        conditions: &[PhysicalExpr],
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let needed = needed.with_exprs(conditions);
        let mut filter = |row: RowRef<'_>| {
            if self.satisfies(conditions, row.values)? { sink(row) } else { Ok(RowFlow::Continue) }
        };
        match input {
            PhysicalPlan::Scan(table, access, role) => {
                self.scan(table, access, *role, conditions, needed, &mut filter)
            }
            _ => self.execute_for_columns(input, needed, &mut filter),
        }
    }

    fn satisfies(&self, conditions: &[PhysicalExpr], row: &[Value]) -> SqlResult<bool> {
        for condition in conditions {
            if self.evaluate_predicate(condition, row)? != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn stage_output(&self, stage: usize) -> SqlResult<&StageOutput> {
        let stage_output = self.stage_outputs.get(stage).and_then(Option::as_deref);
        stage_output
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::InternalError,
                    format!("output of stage {stage} is not available on this node"),
                )
            })?
            .checked()
    }
}
