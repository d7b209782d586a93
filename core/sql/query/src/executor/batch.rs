//! Vectorized execution, which runs operators on batches of rows instead of on one row at a time.
//!
//! Interpreting an expression costs far more than the addition or comparison that it performs. A
//! vectorized operator interprets it once per batch, and then runs a tight loop over the column
//! vectors of a chunk (see `storage::chunk`).
//!
//! Filters and joins copy no values. They produce *selection vectors*, which list the positions of
//! the chosen rows. For example, on a chunk with the prices `[5, 20, 7, 30]`, `price > 10` gives
//! the selection `[1, 3]`. A column is read through the selection only when an operator needs it.
//! The *required* columns of a plan are those that its consumer reads; a batch may omit the others.
//!
//! Invariant: the vectorized path returns the same rows as the row-at-a-time path, or fails. It may
//! fail needlessly, by evaluating an expression for a row that the other path would skip. After a
//! failure the operator reruns row by row, so errors raised here never reach the user.

use super::column_vector::{ColumnVector, PrimitiveVector, gather};
use super::prefetch::has_correlated_lookup;
use super::range_filter::RangeSelection;
use super::vectorized_expr::TRUE;
use super::{
    ColumnSlot, Executor, HashAggregate, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, SubPlan,
};
use crate::plan::Expr;
use crate::storage::{AccessPath, Chunk, ColumnMask, StoredRow};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, SqlResult, Value};

/// The rows per batch when the output of a row-at-a-time operator is fed to a vectorized one.
const BATCH_SIZE: usize = 1024;

/// Some rows of one chunk.
#[derive(Clone, Debug)]
pub(super) struct ChunkSelection<'b> {
    pub(super) chunk: &'b Chunk,
    /// Selection vector; `None` selects all rows.
    pub(super) selection: Option<Vec<u32>>,
    /// Number of columns.
    pub(super) width: usize,
}

/// A set of rows. Row `i` consists of the `i`th selected row of each input, side by side. Only the
/// output of a join has several inputs.
#[derive(Clone, Debug)]
pub(super) struct Batch<'b> {
    pub(super) inputs: Vec<ChunkSelection<'b>>,
    pub(super) len: usize,
}

/// Receives the batches of an operator one by one.
pub(super) type BatchSink<'s> = dyn FnMut(&Batch<'_>) -> SqlResult<()> + 's;

/// Receives a row of a batch with its position.
type BatchRowVisitor<'v> = dyn FnMut(usize, &[Value]) -> SqlResult<()> + 'v;

impl ChunkSelection<'_> {
    /// The position in the chunk of the selected row number `pos`.
    pub(super) fn row_index(&self, pos: usize) -> usize {
        self.selection.as_ref().map_or(pos, |selection| selection[pos] as usize)
    }

    fn value(&self, column: usize, pos: usize) -> Value {
        let row_index = self.row_index(pos);
        match self.chunk.column(column) {
            Some(vector) => vector.value(row_index),
            None => self.chunk.rows.get(row_index).map_or(Value::Null, |row| row.value(column)),
        }
    }
}

/// The input that a column of a batch comes from, and the column's position within that input.
struct InputColumn<'i, 'b> {
    input: &'i ChunkSelection<'b>,
    position: usize,
}

/// The positions of the items that satisfy `is_selected`. Matches are unpredictable, so the loop
/// avoids a branch: it always writes the position, but advances `count` only after a match, so that
/// the next position overwrites one that did not match.
pub(super) fn positions_where<T: Copy>(items: &[T], is_selected: impl Fn(T) -> bool) -> Vec<u32> {
    let (mut selection, mut count) = (vec![0; items.len()], 0);
    let out = &mut selection[..];
    for (pos, item) in items.iter().enumerate() {
        out[count] = pos as u32;
        count += usize::from(is_selected(*item));
    }
    selection.truncate(count);
    selection
}

impl<'b> Batch<'b> {
    pub(super) fn from_chunk(chunk: &'b Chunk) -> Self {
        let width = chunk.rows.first().map_or(0, StoredRow::width);
        Self {
            inputs: vec![ChunkSelection { chunk, selection: None, width }],
            len: chunk.rows.len(),
        }
    }

    pub(super) fn width(&self) -> usize {
        self.inputs.iter().map(|input| input.width).sum()
    }

    /// Borrows a row, or assembles it in `scratch`. Only required columns are guaranteed to be set.
    pub(super) fn row<'r>(&'r self, pos: usize, scratch: &'r mut Vec<Value>) -> RowRef<'r> {
        if let [input] = &self.inputs[..]
            && let Some(row) = input.chunk.rows.get(input.row_index(pos))
        {
            return row.read(ColumnMask::ALL, scratch);
        }
        scratch.clear();
        for input in &self.inputs {
            scratch.extend((0..input.width).map(|column| input.value(column, pos)));
        }
        RowRef::transient(scratch)
    }

    /// Visits each row, assembled from `columns` alone. Its other values are NULL.
    pub(super) fn for_each_row(
        &self,
        columns: &[usize],
        visit: &mut BatchRowVisitor<'_>,
    ) -> SqlResult<()> {
        let vectors: Vec<_> = columns.iter().map(|column| self.column(*column)).collect();
        let mut row = vec![Value::Null; self.width()];
        for pos in 0..self.len {
            for (column, vector) in columns.iter().zip(&vectors) {
                row[*column] = vector.value(pos);
            }
            visit(pos, &row)?;
        }
        Ok(())
    }

    fn locate_column(&self, mut column: usize) -> Option<InputColumn<'_, 'b>> {
        for input in &self.inputs {
            if column < input.width {
                return Some(InputColumn { input, position: column });
            }
            column -= input.width;
        }
        None
    }

    /// The values of a column in the selected rows.
    pub(super) fn column(&self, batch_column: usize) -> ColumnVector<'_> {
        let Some(InputColumn { input, position }) = self.locate_column(batch_column) else {
            return ColumnVector::from_values(vec![Value::Null; self.len]);
        };
        match input.chunk.column(position) {
            Some(vector) => vector.select(input.selection.as_deref()),
            None => ColumnVector::from_values(
                (0..self.len).map(|row| input.value(position, row)).collect(),
            ),
        }
    }

    /// The column as a vector of primitive values; `None` if it has another representation. A
    /// dictionary column is rejected first, which saves applying the selection to it.
    pub(super) fn primitives(&self, batch_column: usize) -> Option<PrimitiveVector<'_>> {
        let InputColumn { input, position } = self.locate_column(batch_column)?;
        if let Some(ColumnVector::Dictionary(..)) = input.chunk.column(position) {
            return None;
        }
        if let ColumnVector::Primitive(primitives) = self.column(batch_column) {
            Some(primitives)
        } else {
            None
        }
    }

    /// Whether `expr` reads only one column, whose dictionary has fewer entries than the batch has
    /// rows. It is then cheapest to evaluate `expr` once for each entry.
    pub(super) fn reads_small_dictionary(&self, expr: &PhysicalExpr) -> bool {
        let mut columns = Vec::new();
        collect_columns(expr, &mut columns);
        let [column] = columns[..] else { return false };
        self.locate_column(column).is_some_and(|InputColumn { input, position }| {
            let vector = input.chunk.column(position);
            matches!(vector, Some(ColumnVector::Dictionary(_, entries)) if entries.len() < self.len)
        })
    }

    /// The rows at the batch positions in `selection`, which may repeat.
    pub(super) fn select(&self, selection: &[u32]) -> Self {
        let inputs = self.inputs.iter().map(|input| {
            let composed = match &input.selection {
                Some(existing) => gather(existing, Some(selection)).into_owned(),
                None => selection.to_vec(),
            };
            ChunkSelection { selection: Some(composed), ..*input }
        });
        Self { inputs: inputs.collect(), len: selection.len() }
    }
}

pub(super) fn has_correlated_subquery(expr: &PhysicalExpr) -> bool {
    let mut found = matches!(expr.subquery(), Some(SubPlan::Correlated { .. }));
    expr.for_each_child(&mut |child| found = found || has_correlated_subquery(child));
    found
}

/// Visits the input columns that `expr` reads, directly or from within a correlated subquery.
fn for_each_column(expr: &PhysicalExpr, visit: &mut dyn FnMut(usize)) {
    match (expr, expr.subquery()) {
        (Expr::Column(ColumnSlot::Local(pos)), _) => return visit(*pos),
        (_, Some(SubPlan::Correlated { outer_columns, .. })) => {
            outer_columns.iter().for_each(|pos| visit(*pos));
        }
        _ => {}
    }
    expr.for_each_child(&mut |child| for_each_column(child, visit));
}

/// Adds the input columns that `expr` reads to `columns`, unless they are there already.
pub(super) fn collect_columns(expr: &PhysicalExpr, columns: &mut Vec<usize>) {
    for_each_column(expr, &mut |pos| {
        if !columns.contains(&pos) {
            columns.push(pos);
        }
    });
}

impl ColumnMask {
    /// Adds the input columns that `exprs` read.
    pub(super) fn with_exprs<'e>(
        mut self,
        exprs: impl IntoIterator<Item = &'e PhysicalExpr>,
    ) -> Self {
        if self != Self::ALL {
            for expr in exprs {
                for_each_column(expr, &mut |pos| self = self.with(pos));
            }
        }
        self
    }
}

/// The columns in `required`, and those that `exprs` read.
pub(super) fn with_referenced_columns(required: &[usize], exprs: &[PhysicalExpr]) -> Vec<usize> {
    let mut required = required.to_vec();
    exprs.iter().for_each(|expr| collect_columns(expr, &mut required));
    required
}

/// The input columns that an aggregation reads.
pub(super) fn aggregate_columns(aggregate: &HashAggregate) -> Vec<usize> {
    let mut required = with_referenced_columns(&[], &aggregate.keys);
    for call in &aggregate.calls {
        for expr in call.exprs() {
            collect_columns(expr, &mut required);
        }
    }
    required
}

/// The columns to require of `plan` in order to turn its batches into whole rows: all for a join,
/// and none for a table scan, whose chunks already store whole rows.
pub(super) fn columns_for_whole_rows(plan: &PhysicalPlan) -> Vec<usize> {
    match plan {
        PhysicalPlan::Filter(input, _) => columns_for_whole_rows(input),
        PhysicalPlan::Join(join) => (0..join.left_width + join.right_width).collect(),
        _ => Vec::new(),
    }
}

/// Whether `plan` should run in batches even though its consumer wants single rows. That pays off
/// for a join, and for a filter that can prefetch the rows of a subquery. Any other filter over a
/// scan does not need it, because `filter_chunks` already tests a whole chunk at a time.
pub(super) fn is_faster_in_batches(plan: &PhysicalPlan) -> bool {
    match plan {
        PhysicalPlan::Filter(input, conditions) => {
            is_faster_in_batches(input) || conditions.iter().any(has_correlated_lookup)
        }
        PhysicalPlan::Project(input, _) => is_faster_in_batches(input),
        plan => matches!(plan, PhysicalPlan::Join(_)),
    }
}

impl Executor<'_> {
    /// Runs `operation`, unless vectorization is disabled. Returns false if the caller must use the
    /// row-at-a-time path instead.
    ///
    /// A failure disables vectorization from then on. It also rolls back the meter, so that the
    /// rerun is not charged twice. The meter tracks how many more rows the query may process, the
    /// memory that it holds, and the hash tables and joins that it has cached for subqueries.
    pub(super) fn try_vectorized(&self, operation: &mut dyn FnMut() -> SqlResult<()>) -> bool {
        let meter = self.meter;
        let (remaining_rows, used_memory) = (meter.remaining_rows.get(), meter.memory.used());
        let (probe_table_count, subquery_cache_bytes) =
            (meter.probe_tables.borrow().len(), meter.subquery_cache_bytes.get());
        let long_value_work = meter.long_values.borrow().work_rows;
        let succeeded = !meter.force_row_mode.get() && operation().is_ok();
        if !succeeded {
            meter.remaining_rows.set(remaining_rows);
            meter.long_values.borrow_mut().work_rows = long_value_work;
            meter.memory.restore(used_memory);
            meter.subquery_cache_bytes.set(subquery_cache_bytes);
            meter.probe_tables.borrow_mut().truncate(probe_table_count);
            meter.invariant_joins.take();
            meter.force_row_mode.set(true);
        }
        succeeded
    }

    /// The chunks of a full table scan; `None` for any other plan, or if the table has no chunks.
    pub(super) fn full_scan_chunks(&self, plan: &PhysicalPlan) -> Option<&[Rc<Chunk>]> {
        let PhysicalPlan::Scan(table, AccessPath::FullScan, _) = plan else { return None };
        self.store?.chunks(table)
    }

    /// Whether `plan` can produce batches from at least one table's chunks.
    pub(super) fn is_vectorizable(&self, plan: &PhysicalPlan) -> bool {
        match plan {
            PhysicalPlan::Filter(input, _) | PhysicalPlan::Project(input, _) => {
                self.is_vectorizable(input)
            }
            PhysicalPlan::Join(join) => {
                join.is_vectorizable()
                    && (self.is_vectorizable(&join.left) || self.is_vectorizable(&join.right))
            }
            plan => self.full_scan_chunks(plan).is_some(),
        }
    }

    /// Emits non-empty batches that have at least the `required` columns.
    pub(super) fn for_each_batch(
        &self,
        plan: &PhysicalPlan,
        required: &[usize],
        visit: &mut BatchSink<'_>,
    ) -> SqlResult<()> {
        match plan {
            _ if !self.is_vectorizable(plan) => self.batch_rows(plan, visit),
            PhysicalPlan::Filter(input, conditions) => {
                let required = with_referenced_columns(required, conditions);
                let mut source =
                    |sink: &mut BatchSink<'_>| self.for_each_batch(input, &required, sink);
                self.filter_batches(plan, conditions, &mut source, visit)
            }
            PhysicalPlan::Project(input, exprs) => {
                self.for_each_batch(input, &with_referenced_columns(&[], exprs), &mut |batch| {
                    let mut chunk = Chunk::from_rows(Vec::new());
                    for (pos, expr) in exprs.iter().enumerate() {
                        // A chunk must own its vectors, and the result may borrow from `batch`.
                        let mut owned = ColumnVector::default();
                        owned.append(&self.evaluate_vector(expr, batch)?);
                        chunk.set_column(pos, owned);
                    }
                    let projected =
                        ChunkSelection { chunk: &chunk, selection: None, width: exprs.len() };
                    visit(&Batch { inputs: vec![projected], len: batch.len })
                })
            }
            PhysicalPlan::Join(_) if self.is_invariant(plan) => {
                self.emit_invariant_join(plan, required, visit)
            }
            PhysicalPlan::Join(join) => {
                let mut source = |sink: &mut BatchSink<'_>| self.join_batches(join, required, sink);
                self.filter_batches(plan, &join.residual, &mut source, visit)
            }
            _ => {
                for chunk in self.full_scan_chunks(plan).unwrap_or_default() {
                    self.charge_rows(chunk.rows.len())?;
                    visit(&Batch::from_chunk(chunk))?;
                }
                Ok(())
            }
        }
    }

    /// Runs `plan` row by row, and packs its rows into batches.
    fn batch_rows(&self, plan: &PhysicalPlan, visit: &mut BatchSink<'_>) -> SqlResult<()> {
        let mut visit_rows = |rows: Vec<Row>| visit(&Batch::from_chunk(&Chunk::from_rows(rows)));
        let mut rows = Vec::new();
        self.execute(plan, &mut |row| {
            if rows.len() == BATCH_SIZE {
                visit_rows(core::mem::take(&mut rows))?;
            }
            rows.push(row.materialize());
            Ok(RowFlow::Continue)
        })?;
        if rows.is_empty() { Ok(()) } else { visit_rows(rows) }
    }

    /// Narrows a batch to the rows that satisfy all `conditions`. Each condition is tested only on
    /// the rows that the earlier ones have left.
    pub(super) fn filter_batch<'b>(
        &self,
        mut conditions: &[PhysicalExpr],
        mut batch: Batch<'b>,
    ) -> SqlResult<Batch<'b>> {
        while let Some(condition) = conditions.first()
            && batch.len > 0
        {
            let (selection, applied_count) = match self.select_range(conditions, &batch) {
                Some(RangeSelection { selection, condition_count }) => (selection, condition_count),
                None => {
                    let truths = self.evaluate_predicate_batch(condition, &batch)?;
                    (positions_where(&truths, |truth| truth == TRUE), 1)
                }
            };
            conditions = &conditions[applied_count..];
            if selection.len() < batch.len {
                batch = batch.select(&selection);
            }
        }
        Ok(batch)
    }
}
