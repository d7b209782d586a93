//! Vectorized aggregation, filtering and top-k.
//!
//! A *call* is one aggregate function of the query, such as `sum(x)`. Aggregate states form one
//! flat array, with one state per group and call. A group's *state offset* is the index of its
//! first state. *Raw* values are primitives encoded as `i64`. A *chunk* holds consecutive rows with
//! their column vectors, and a *batch* selects rows from chunks. *Charging* rows counts them
//! against the statement's work limit.

use super::aggregate::{Accumulator, GroupStates};
use super::batch::{Batch, aggregate_columns, columns_for_whole_rows, has_correlated_subquery};
use super::batch_interner::BatchInterner;
use super::column_vector::{ColumnVector, PrimitiveType, gather, is_null};
use super::sort::TopK;
use super::vectorized_expr::TRUE;
use super::{
    AggregateMode, Executor, HashAggregate, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow,
    RowRef, RowSink, SortColumn,
};
use crate::plan::{Aggregate, Expr};
use crate::storage::Chunk;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{Decimal, SqlResult};

/// An earlier call that sums the same column, so that SUM and AVG share one pass.
fn shared_sum(calls: &[PhysicalAggregate], pos: usize) -> Option<usize> {
    let summed_column =
        |call: &PhysicalAggregate| match (call.function, &call.argument, &call.filter) {
            (
                Aggregate::Sum | Aggregate::BigIntSum | Aggregate::Avg,
                Some(Expr::Column(slot)),
                None,
            ) if !call.distinct => Some(*slot),
            _ => None,
        };
    let column = summed_column(&calls[pos])?;
    calls[..pos].iter().position(|it| summed_column(it) == Some(column))
}

const MAX_INSERTION_TOP_K: usize = 32;

/// The inclusive range in which a value must lie to be among the first `count` in sort order, or
/// `None` if there are fewer values. Uses insertion sort, so `count` must be small.
fn top_k_range(values: &[i64], count: usize, descending: bool) -> Option<(i64, i64)> {
    // Bitwise complement reverses the order.
    let order_mask = -i64::from(descending);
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
    let threshold = smallest[last] ^ order_mask;
    (values.len() >= count).then_some(if descending {
        (threshold, i64::MAX)
    } else {
        (i64::MIN, threshold)
    })
}

impl Executor<'_> {
    pub(super) fn can_vectorize_aggregate(&self, aggregate: &HashAggregate) -> bool {
        let call_exprs = aggregate.calls.iter().flat_map(PhysicalAggregate::exprs);
        aggregate.mode != AggregateMode::Final
            && self.is_vectorizable(&aggregate.input)
            && !aggregate.keys.iter().chain(call_exprs).any(has_correlated_subquery)
    }

    pub(super) fn aggregate_batches(
        &self,
        aggregate: &HashAggregate,
        groups: &mut GroupStates,
    ) -> SqlResult<()> {
        let (mut interner, mut state_offsets) = (BatchInterner::default(), Vec::new());
        self.for_each_batch(&aggregate.input, &aggregate_columns(aggregate), &mut |batch| {
            let vectors = self.evaluate_vectors(&mut aggregate.keys.iter(), batch)?;
            if !interner.accepts(&vectors) {
                // The interner maps grouping keys to group IDs. The first batch specializes it to
                // raw values of its key types. If a later batch has other types, equal keys such as
                // 1 and 1.0 have different raw values, so the interner must compare `Value`s.
                // Groups exist only if this is such a later batch.
                let untyped = !state_offsets.is_empty();
                interner = BatchInterner::new(&vectors, untyped);
                interner.insert(&groups.keys);
            }
            let insert_missing = true;
            let ids = interner.key_ids(&vectors, batch.len, insert_missing);
            groups.grow(self, aggregate, interner.len() - state_offsets.len())?;
            // IDs are assigned in order of appearance, so one pass finds each new group's key.
            let mut row = 0;
            while state_offsets.len() < interner.len() {
                if ids[row] as usize == state_offsets.len() {
                    for vector in &vectors {
                        groups.keys.push(vector.value(row));
                    }
                    state_offsets.push((state_offsets.len() * aggregate.calls.len()) as u32);
                }
                row += 1;
            }
            // Look up each row's offset. Without grouping keys, all IDs and offsets are zero.
            let row_state_offsets =
                if vectors.is_empty() { ids.into() } else { gather(&state_offsets, Some(&ids)) };
            for (pos, call) in aggregate.calls.iter().enumerate() {
                if shared_sum(&aggregate.calls, pos).is_none() {
                    self.accumulate_batch((pos, call), batch, &row_state_offsets, groups)?;
                }
            }
            Ok(())
        })?;
        for pos in 0..aggregate.calls.len() {
            let Some(shared_sum) = shared_sum(&aggregate.calls, pos) else { continue };
            for states in groups.states.chunks_mut(aggregate.calls.len()) {
                states[pos] = states[shared_sum].clone();
            }
        }
        Ok(())
    }

    fn accumulate_batch(
        &self,
        (pos, call): (usize, &PhysicalAggregate),
        batch: &Batch<'_>,
        state_offsets: &[u32],
        groups: &mut GroupStates,
    ) -> SqlResult<()> {
        // Shift the array, so that a group's state offset indexes the state of this call.
        let states = &mut groups.states[pos..];
        if call.distinct || call.function == Aggregate::First || call.function.is_buffered() {
            let mut scratch = Vec::new();
            for (row, state_offset) in state_offsets.iter().enumerate() {
                let (row, state_offset) =
                    (batch.row(row, &mut scratch).values, *state_offset as usize);
                self.accumulate(
                    call,
                    row,
                    state_offset,
                    &mut states[state_offset],
                    &mut groups.distinct_values[pos],
                )?;
            }
            return Ok(());
        }
        // Rows to skip, in the format of a null mask (read with `is_null`): empty if there are
        // none.
        let mut skipped = match &call.filter {
            Some(filter) => self
                .evaluate_predicate_batch(filter, batch)?
                .into_iter()
                .map(|it| it != TRUE)
                .collect(),
            None => Vec::new(),
        };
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
        // A dictionary has no raw values. Zeros let the loop below index them anyway; they go
        // unused, because only its last match arm applies.
        let placeholder_values =
            vec![0; if let ColumnVector::Dictionary(..) = vector { batch.len } else { 0 }];
        let (primitive_type, raw_values) = match &vector {
            ColumnVector::Primitive(primitives) => {
                (Some(primitives.data_type), &primitives.values[..])
            }
            ColumnVector::Dictionary(..) => (None, &placeholder_values[..]),
        };
        if !matches!(&vector, ColumnVector::Primitive(primitives) if primitives.nulls.is_empty()) {
            skipped =
                (0..batch.len).map(|row| is_null(&skipped, row) || vector.is_null(row)).collect();
        }
        for row in 0..state_offsets.len() {
            if is_null(&skipped, row) {
                continue;
            }
            let raw = raw_values[row];
            match (&mut states[state_offsets[row] as usize], primitive_type) {
                (Accumulator::Sum { count, int_sum, .. }, Some(PrimitiveType::Integer)) => {
                    *count += 1;
                    *int_sum += i128::from(raw);
                }
                (
                    Accumulator::DecimalSum {
                        count,
                        total: Decimal::Short { mantissa, scale: sum_scale },
                    },
                    Some(PrimitiveType::Decimal(scale)),
                ) if *sum_scale == scale && mantissa.checked_add(raw).is_some() => {
                    *count += 1;
                    *mantissa += raw;
                }
                (Accumulator::Sum { count, float_sum, .. }, Some(PrimitiveType::Real)) => {
                    *count += 1;
                    super::aggregate::add_float(
                        float_sum,
                        f64::from_bits(raw as u64),
                        self.dialect,
                    )?;
                }
                (state, _) => state.add(call.function, vector.value(row), self.dialect)?,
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
        self.full_scan_chunks(input)
            .filter(|_| self.outer.is_none() && !conditions.iter().any(has_correlated_subquery))
    }

    pub(super) fn filter_chunks(
        &self,
        chunks: &[Rc<Chunk>],
        conditions: &[PhysicalExpr],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        for chunk in chunks {
            let rows = &chunk.rows;
            let Ok(batch) = self.filter_batch(conditions, Batch::from_chunk(chunk)) else {
                // Retry row by row: the consumer may stop before the row that caused the error.
                for row in rows.iter() {
                    self.charge_rows(1)?;
                    if self.satisfies(conditions, row)?
                        && sink(RowRef::shared(row))? == RowFlow::Stop
                    {
                        return Ok(RowFlow::Stop);
                    }
                }
                continue;
            };
            // Charge only for rows up to where the consumer stops.
            let mut charged = 0;
            for pos in 0..batch.len {
                // Map the position among the matching rows to the position in the chunk.
                let pos = batch.inputs[0].row_index(pos);
                self.charge_rows(pos + 1 - charged)?;
                charged = pos + 1;
                if sink(RowRef::shared(&rows[pos]))? == RowFlow::Stop {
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
            let sort_keys = key.and_then(|key| batch.primitives(key.position)).unwrap_or_default();
            let (values, nulls) = (&sort_keys.values[..], &sort_keys.nulls[..]);
            // The raw values that can still qualify. Floats get no range, because their bit
            // patterns do not sort as the numbers do.
            let candidate_range = |top_k: &TopK<'_>| {
                let bound = top_k
                    .cutoff_key()
                    .and_then(PrimitiveType::encode)
                    .filter(|_| !values.is_empty());
                match bound.filter(|(data_type, _)| {
                    *data_type == sort_keys.data_type && *data_type != PrimitiveType::Real
                }) {
                    Some((_, raw)) if key.is_some_and(|key| key.descending) => {
                        Some((raw, i64::MAX))
                    }
                    bound => bound.map(|(_, raw)| (i64::MIN, raw)),
                }
            };
            let mut range = candidate_range(top_k);
            // Until there is a bound, derive one from this batch.
            let can_derive_range =
                range.is_none() && nulls.is_empty() && sort_keys.data_type != PrimitiveType::Real;
            if let (true, Some(key), Some(limit @ 1..=MAX_INSERTION_TOP_K)) =
                (can_derive_range, key, top_k.limit)
            {
                range = top_k_range(values, limit, key.descending);
            }
            for pos in 0..batch.len {
                if let Some((low, high)) = range
                    && values.get(pos).is_some_and(|it| *it < low || *it > high)
                    && !is_null(nulls, pos)
                {
                    continue;
                }
                top_k.push(self, batch.row(pos, &mut scratch))?;
                range = candidate_range(top_k).or(range);
            }
            Ok(())
        })
    }
}
