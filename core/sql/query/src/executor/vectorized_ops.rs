//! The operators that consume batches (see `batch`): aggregation, filtering and top-k. Each gives
//! the same result as its row-at-a-time form.
//!
//! **Aggregation** first numbers the grouping keys of a batch, and then runs one loop for each
//! aggregate call. All accumulators are in one array, and a group's *state offset* is the index of
//! its first one. With two calls, rows in the groups `[0, 1, 0]` have the offsets `[0, 2, 0]`.
//!
//! **Filtering** tests a whole chunk at once, and passes the surviving rows on one by one.
//!
//! **Top-k** reads only the first sort key, as raw `i64`s (see `column_vector`), and assembles just
//! those rows whose key can still be among the first k.

use super::accumulator::{Accumulator, add_float};
use super::aggregate::GroupStates;
use super::batch::{
    Batch, aggregate_columns, collect_columns, columns_for_whole_rows, has_correlated_subquery,
};
use super::batch_interner::{BatchInterner, KeyEncoding, OnMissing};
use super::column_vector::{ColumnVector, PrimitiveType, PrimitiveVector, gather, is_null};
use super::sort::TopK;
use super::vectorized_expr::TRUE;
use super::{
    AggregateMode, Executor, HashAggregate, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow,
    RowSink, SortColumn,
};
use crate::plan::{Aggregate, Expr};
use crate::storage::{Chunk, ColumnMask};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::{Decimal, SqlResult};

/// An earlier call that sums the same column as `calls[index]`, so that SUM and AVG share one pass.
fn shared_sum(calls: &[PhysicalAggregate], index: usize) -> Option<usize> {
    let summed_column = |call: &PhysicalAggregate| {
        let is_plain_sum =
            matches!(call.function, Aggregate::Sum | Aggregate::BigIntSum | Aggregate::Avg)
                && call.filter.is_none()
                && !call.distinct;
        match &call.argument {
            Some(Expr::Column(slot)) if is_plain_sum => Some(*slot),
            _ => None,
        }
    };
    let column = summed_column(&calls[index])?;
    calls[..index].iter().position(|call| summed_column(call) == Some(column))
}

/// The largest limit for which `top_k_range` is fast enough.
const MAX_INSERTION_TOP_K: usize = 32;

/// The inclusive range of raw sort keys that can still be among the first k.
#[derive(Clone, Copy)]
struct CandidateRange {
    low: i64,
    high: i64,
}

impl CandidateRange {
    /// The keys that do not sort after `last`.
    fn up_to(last: i64, key: &SortColumn) -> Self {
        if key.descending {
            Self { low: last, high: i64::MAX }
        } else {
            Self { low: i64::MIN, high: last }
        }
    }
}

/// The range of the first `count` of `values` in sort order, or `None` if there are fewer values.
/// Uses insertion sort, so `count` must be small.
fn top_k_range(values: &[i64], count: usize, key: &SortColumn) -> Option<CandidateRange> {
    // For a descending key the mask is all ones, and the bitwise complement reverses the order.
    let order_mask = -i64::from(key.descending);
    let mut smallest = [i64::MAX; MAX_INSERTION_TOP_K];
    let (smallest, last) = (&mut smallest[..count], count - 1);
    for raw in values {
        let (raw, mut pos) = (raw ^ order_mask, last);
        if raw < smallest[last] {
            while pos > 0 && raw < smallest[pos - 1] {
                smallest[pos] = smallest[pos - 1];
                pos -= 1;
            }
            smallest[pos] = raw;
        }
    }
    (values.len() >= count).then(|| CandidateRange::up_to(smallest[last] ^ order_mask, key))
}

/// The range that the cutoff row of `top_k` leaves; `None` unless its key has the type of `keys`.
fn cutoff_range(
    top_k: &TopK<'_>,
    keys: &PrimitiveVector<'_>,
    key: &SortColumn,
) -> Option<CandidateRange> {
    let cutoff = PrimitiveType::encode(top_k.cutoff_key()?)?;
    (cutoff.data_type == keys.data_type).then(|| CandidateRange::up_to(cutoff.raw, key))
}

impl Executor<'_> {
    pub(super) fn can_vectorize_aggregate(&self, aggregate: &HashAggregate) -> bool {
        let call_exprs = aggregate.calls.iter().flat_map(PhysicalAggregate::exprs);
        aggregate.mode != AggregateMode::Final
            && self.is_vectorizable(&aggregate.input)
            && !aggregate.keys.iter().chain(call_exprs).any(has_correlated_subquery)
    }

    /// Fills `groups` from the aggregate's input.
    pub(super) fn aggregate_batches(
        &self,
        aggregate: &HashAggregate,
        groups: &mut GroupStates,
    ) -> SqlResult<()> {
        let mut interner = BatchInterner::default();
        // The state offset of each group so far, by group ID. Its length is thus the next ID.
        let mut state_offsets = Vec::new();
        self.for_each_batch(&aggregate.input, &aggregate_columns(aggregate), &mut |batch| {
            // Find each row's group.
            let vectors = self.evaluate_vectors(&mut aggregate.keys.iter(), batch)?;
            if !interner.accepts(&vectors) {
                // The interner maps grouping keys to group IDs. The first batch specializes it to
                // raw values of its key types. If a later batch has other types, equal keys such as
                // 1 and 1.0 have different raw values, so the interner must compare `Value`s.
                // Groups exist only if this is such a later batch.
                let encoding = if state_offsets.is_empty() {
                    KeyEncoding::Typed
                } else {
                    KeyEncoding::Untyped
                };
                interner = BatchInterner::new(&vectors, encoding);
                interner.insert(&groups.keys);
            }
            let ids = interner.key_ids(&vectors, batch.len, OnMissing::Insert);

            groups.grow(self, aggregate, interner.len() - state_offsets.len())?;
            // IDs are assigned in order of appearance, so one pass finds each new group's key.
            let (mut row, earlier_key_values) = (0, groups.keys.len());
            while state_offsets.len() < interner.len() {
                if ids[row] as usize == state_offsets.len() {
                    for vector in &vectors {
                        groups.keys.push(vector.value(row));
                    }
                    state_offsets.push((state_offsets.len() * aggregate.calls.len()) as u32);
                }
                row += 1;
            }
            self.charge_group_key(&groups.keys[earlier_key_values..])?;

            // Look up each row's offset. Without grouping keys, all IDs and offsets are zero.
            let row_state_offsets =
                if vectors.is_empty() { ids.into() } else { gather(&state_offsets, Some(&ids)) };
            for (index, call) in aggregate.calls.iter().enumerate() {
                if shared_sum(&aggregate.calls, index).is_none() {
                    self.accumulate_batch(call, index, batch, &row_state_offsets, groups)?;
                }
            }
            Ok(())
        })?;
        // The calls that were skipped above get a copy of the sum that they share.
        for index in 0..aggregate.calls.len() {
            let Some(shared_sum) = shared_sum(&aggregate.calls, index) else { continue };
            for states in groups.states.chunks_mut(aggregate.calls.len()) {
                states[index] = states[shared_sum].clone();
            }
        }
        Ok(())
    }

    /// Adds a batch to the accumulators of `call`, which is the aggregate's call number
    /// `call_index`. `state_offsets` holds the state offset of each row's group.
    fn accumulate_batch(
        &self,
        call: &PhysicalAggregate,
        call_index: usize,
        batch: &Batch<'_>,
        state_offsets: &[u32],
        groups: &mut GroupStates,
    ) -> SqlResult<()> {
        // Shift the array, so that a group's state offset indexes the state of this call.
        let states = &mut groups.states[call_index..];
        // These calls need more than the argument's non-NULL values, so they go row by row.
        if call.distinct || call.function == Aggregate::First || call.function.is_buffered() {
            let mut columns = Vec::new();
            call.exprs().for_each(|expr| collect_columns(expr, &mut columns));
            let distinct_values = &mut groups.distinct_values[call_index];
            return batch.for_each_row(&columns, &mut |pos, row| {
                let state_offset = state_offsets[pos] as usize;
                self.accumulate(call, row, state_offset, &mut states[state_offset], distinct_values)
            });
        }

        // The rows to skip, in the format of a null mask: it is empty if there are none.
        let mut skipped = Vec::new();
        if let Some(filter) = &call.filter {
            let truths = self.evaluate_predicate_batch(filter, batch)?;
            skipped.extend(truths.into_iter().map(|truth| truth != TRUE));
        }
        let Some(argument) = &call.argument else {
            // `count(*)`.
            for (row, state_offset) in state_offsets.iter().enumerate() {
                if let Accumulator::Count(count) = &mut states[*state_offset as usize] {
                    *count += i64::from(!is_null(&skipped, row));
                }
            }
            return Ok(());
        };
        let vector = self.evaluate_vector(argument, batch)?;
        // Rows with a NULL argument are skipped too.
        if vector.may_have_nulls() {
            skipped =
                (0..batch.len).map(|row| is_null(&skipped, row) || vector.is_null(row)).collect();
        }
        self.add_vector(call.function, &vector, &skipped, state_offsets, states)
    }

    /// Adds each value of `vector` to the accumulator of its row, unless the row is `skipped`. Sums
    /// of primitives are updated in place, without building a `Value`.
    fn add_vector(
        &self,
        function: Aggregate,
        vector: &ColumnVector<'_>,
        skipped: &[bool],
        state_offsets: &[u32],
        states: &mut [Accumulator],
    ) -> SqlResult<()> {
        let ColumnVector::Primitive(primitives) = vector else {
            for row in (0..state_offsets.len()).filter(|row| !is_null(skipped, *row)) {
                states[state_offsets[row] as usize].add(
                    function,
                    vector.value(row),
                    self.dialect,
                )?;
            }
            return Ok(());
        };
        let (data_type, raw_values) = (primitives.data_type, &primitives.values[..]);
        for row in 0..state_offsets.len() {
            if is_null(skipped, row) {
                continue;
            }
            let raw = raw_values[row];
            match (&mut states[state_offsets[row] as usize], data_type) {
                (Accumulator::Sum { count, int_sum, .. }, PrimitiveType::Integer) => {
                    *count += 1;
                    *int_sum += i128::from(raw);
                }
                (
                    Accumulator::DecimalSum {
                        count,
                        total: Decimal::Short { mantissa, scale: sum_scale },
                    },
                    PrimitiveType::Decimal(scale),
                ) if *sum_scale == scale && mantissa.checked_add(raw).is_some() => {
                    *count += 1;
                    *mantissa += raw;
                }
                // With many small groups, a large share of the values are the first of their sum.
                (state @ Accumulator::Sum { count: 0, .. }, PrimitiveType::Decimal(scale))
                    if !self.dialect.is_sqlite() =>
                {
                    let total = Decimal::Short { mantissa: raw, scale };
                    *state = Accumulator::DecimalSum { count: 1, total };
                }
                (Accumulator::Sum { count, float_sum, .. }, PrimitiveType::Real) => {
                    *count += 1;
                    add_float(float_sum, f64::from_bits(raw as u64), self.dialect)?;
                }
                (state, _) => state.add(function, vector.value(row), self.dialect)?,
            }
        }
        Ok(())
    }

    /// The chunks of `input`, if it can be filtered in batches. Inside a correlated subquery
    /// (`self.outer` is set) it is not, because those often need only the first matching row. The
    /// conditions must not contain a correlated subquery either.
    pub(super) fn filterable_chunks(
        &self,
        input: &PhysicalPlan,
        conditions: &[PhysicalExpr],
    ) -> Option<&[Rc<Chunk>]> {
        // Only `scan` writes the log of scanned rows.
        if self.meter.scan_log.is_some() {
            return None;
        }
        self.full_scan_chunks(input)
            .filter(|_| self.outer.is_none() && !conditions.iter().any(has_correlated_subquery))
    }

    /// Emits the rows of `chunks` that satisfy `conditions`.
    pub(super) fn filter_chunks(
        &self,
        chunks: &[Rc<Chunk>],
        conditions: &[PhysicalExpr],
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut buffer = Vec::new();
        for chunk in chunks {
            let rows = &chunk.rows;
            let mut filtered = None;
            self.try_vectorized(&mut || {
                filtered = Some(self.filter_batch(conditions, Batch::from_chunk(chunk))?);
                Ok(())
            });
            let Some(batch) = filtered else {
                // Retry row by row: the consumer may stop before the row that caused the error.
                let needed = needed.with_exprs(conditions);
                for row in rows.iter() {
                    self.charge_rows(1)?;
                    let row = row.read(needed, &mut buffer);
                    if self.satisfies(conditions, row.values)? && sink(row)? == RowFlow::Stop {
                        return Ok(RowFlow::Stop);
                    }
                }
                continue;
            };
            // Charge only for rows up to where the consumer stops.
            let mut charged = 0;
            for pos in 0..batch.len {
                let row_index = batch.inputs[0].row_index(pos);
                self.charge_rows(row_index + 1 - charged)?;
                charged = row_index + 1;
                if sink(rows[row_index].read(needed, &mut buffer))? == RowFlow::Stop {
                    return Ok(RowFlow::Stop);
                }
            }
            self.charge_rows(rows.len() - charged)?;
        }
        Ok(RowFlow::Continue)
    }

    /// Feeds `input` to `top_k`. A row whose first sort column, `key`, sorts after that of the
    /// cutoff row (the last that still qualifies) is skipped without being materialized.
    /// This shortcut applies only to non-null keys of a primitive type other than `Real`.
    pub(super) fn top_k_batches(
        &self,
        input: &PhysicalPlan,
        key: Option<&SortColumn>,
        top_k: &mut TopK<'_>,
    ) -> SqlResult<()> {
        let mut scratch = Vec::new();
        self.for_each_batch(input, &columns_for_whole_rows(input), &mut |batch| {
            // The bit patterns of floats do not sort as the numbers do.
            let raw_keys = key
                .and_then(|key| batch.primitives(key.position))
                .filter(|raw_keys| raw_keys.data_type != PrimitiveType::Real);
            let (Some(key), Some(raw_keys)) = (key, raw_keys) else {
                return (0..batch.len)
                    .try_for_each(|pos| top_k.push(self, batch.row(pos, &mut scratch)));
            };
            let (values, nulls) = (&raw_keys.values[..], &raw_keys.nulls[..]);
            let mut range = cutoff_range(top_k, &raw_keys, key);
            // Until there is a cutoff, derive a range from this batch: a row that is not among its
            // first k is not among the first k overall. The raw values of NULLs would distort it.
            if range.is_none()
                && nulls.is_empty()
                && let Some(limit @ 1..=MAX_INSERTION_TOP_K) = top_k.limit
            {
                range = top_k_range(values, limit, key);
            }
            for (pos, &raw) in values.iter().enumerate() {
                if let Some(CandidateRange { low, high }) = range
                    && (raw < low || raw > high)
                    && !is_null(nulls, pos)
                {
                    continue;
                }
                top_k.push(self, batch.row(pos, &mut scratch))?;
                range = cutoff_range(top_k, &raw_keys, key).or(range);
            }
            Ok(())
        })
    }
}
