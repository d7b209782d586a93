//! Vectorized aggregation, filtering and top-k.

use super::aggregate::{Accumulator, GroupStates};
use super::batch::{Batch, aggregate_columns, has_correlated_subquery, materialized_columns};
use super::batch_interner::BatchInterner;
use super::column_vector::{ColumnVector, PrimitiveType, gather, is_null};
use super::sort::TopK;
use super::vectorized_expr::TRUE;
use super::{
    AggregateMode, Executor, HashAggregate, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow,
    RowRef, RowSink, SortColumn,
};
use crate::error::SqlResult;
use crate::plan::{Aggregate, Expr};
use crate::shard::Chunk;
use crate::value::Decimal;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// An earlier call that sums the same column, so that SUM and AVG share one pass.
fn shared_sum(calls: &[PhysicalAggregate], pos: usize) -> Option<usize> {
    let summed = |call: &PhysicalAggregate| match (call.function, &call.argument, &call.filter) {
        (
            Aggregate::Sum | Aggregate::BigIntSum | Aggregate::Avg,
            Some(Expr::Column(slot)),
            None,
        ) if !call.distinct => Some(*slot),
        _ => None,
    };
    let column = summed(&calls[pos])?;
    calls[..pos].iter().position(|it| summed(it) == Some(column))
}

const MAX_INSERTION_TOP_K: usize = 32;

/// Inclusive range of the top `count` values, by insertion sort; `None` if there are fewer.
fn top_k_range(words: &[i64], count: usize, descending: bool) -> Option<(i64, i64)> {
    // Bitwise complement reverses the order.
    let flip = -i64::from(descending);
    let mut least = [i64::MAX; MAX_INSERTION_TOP_K];
    let (least, last) = (&mut least[..count], count - 1);
    for word in words {
        let (word, mut pos) = (word ^ flip, last);
        if word < least[last] {
            while pos > 0 && word < least[pos - 1] {
                least[pos] = least[pos - 1];
                pos -= 1;
            }
            least[pos] = word;
        }
    }
    let threshold = least[last] ^ flip;
    (words.len() >= count).then_some(if descending {
        (threshold, i64::MAX)
    } else {
        (i64::MIN, threshold)
    })
}

impl Executor<'_> {
    pub(super) fn can_vectorize_aggregate(&self, group: &HashAggregate) -> bool {
        let calls = group.calls.iter().flat_map(|it| it.argument.iter().chain(&it.filter));
        group.mode != AggregateMode::Final
            && self.is_vectorizable(&group.input)
            && !group.keys.iter().chain(calls).any(has_correlated_subquery)
    }

    pub(super) fn aggregate_batches(
        &self,
        group: &HashAggregate,
        groups: &mut GroupStates,
    ) -> SqlResult<()> {
        let (mut key_ids, mut state_offsets) = (BatchInterner::default(), Vec::new());
        self.for_each_batch(&group.input, &aggregate_columns(group), &mut |batch| {
            let vectors = self.evaluate_vectors(&mut group.keys.iter(), batch)?;
            if !key_ids.accepts(&vectors) {
                // Keys of different types may be equal, so switch to comparing values.
                key_ids = BatchInterner::new(&vectors, !state_offsets.is_empty());
                key_ids.insert(&groups.keys);
            }
            let ids = key_ids.key_ids(&vectors, batch.len, true);
            groups.grow(self, group, key_ids.len() - state_offsets.len())?;
            let mut row = 0;
            while state_offsets.len() < key_ids.len() {
                if ids[row] as usize == state_offsets.len() {
                    for vector in &vectors {
                        groups.keys.push(vector.value(row));
                    }
                    state_offsets.push((state_offsets.len() * group.calls.len()) as u32);
                }
                row += 1;
            }
            let state_offsets =
                if vectors.is_empty() { ids.into() } else { gather(&state_offsets, Some(&ids)) };
            for (pos, call) in group.calls.iter().enumerate() {
                if shared_sum(&group.calls, pos).is_none() {
                    self.accumulate_batch((pos, call), batch, &state_offsets, groups)?;
                }
            }
            Ok(())
        })?;
        for pos in 0..group.calls.len() {
            let Some(shared_sum) = shared_sum(&group.calls, pos) else { continue };
            for states in groups.states.chunks_mut(group.calls.len()) {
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
        let states = &mut groups.states[pos..];
        if call.distinct || matches!(call.function, Aggregate::First | Aggregate::StringAgg) {
            let mut scratch = Vec::new();
            for (row, first) in state_offsets.iter().enumerate() {
                let (row, first) = (batch.row(row, &mut scratch).values, *first as usize);
                self.accumulate(call, row, first, &mut states[first], &mut groups.seen[pos])?;
            }
            return Ok(());
        }
        // Rows to skip, in the format of a null mask (read with `is_null`): empty if there are none.
        let mut skipped = match &call.filter {
            Some(filter) => self
                .evaluate_predicate_batch(filter, batch)?
                .into_iter()
                .map(|it| it != TRUE)
                .collect(),
            None => Vec::new(),
        };
        let Some(argument) = &call.argument else {
            for (row, first) in state_offsets.iter().enumerate() {
                if let Accumulator::Count(count) = &mut states[*first as usize] {
                    *count += i64::from(!is_null(&skipped, row));
                }
            }
            return Ok(());
        };
        let vector = self.evaluate_vector(argument, batch)?;
        let none = vec![0; if let ColumnVector::Dictionary(..) = vector { batch.len } else { 0 }];
        let (unit, words) = match &vector {
            ColumnVector::Primitive(primitives) => (Some(primitives.data_type), &primitives.values[..]),
            ColumnVector::Dictionary(..) => (None, &none[..]),
        };
        if !matches!(&vector, ColumnVector::Primitive(primitives) if primitives.nulls.is_empty()) {
            skipped =
                (0..batch.len).map(|row| is_null(&skipped, row) || vector.is_null(row)).collect();
        }
        for row in 0..state_offsets.len() {
            if is_null(&skipped, row) {
                continue;
            }
            let word = words[row];
            match (&mut states[state_offsets[row] as usize], unit) {
                (Accumulator::Sum(count, int_sum, _), Some(PrimitiveType::Integer)) => {
                    *count += 1;
                    *int_sum += i128::from(word);
                }
                (
                    Accumulator::DecimalSum(count, Decimal::Short(mantissa, sum_scale)),
                    Some(PrimitiveType::Decimal(scale)),
                ) if *sum_scale == scale && mantissa.checked_add(word).is_some() => {
                    *count += 1;
                    *mantissa += word;
                }
                (Accumulator::Sum(count, _, real), Some(PrimitiveType::Real)) => {
                    *count += 1;
                    *real = Some(real.unwrap_or(0.0) + f64::from_bits(word as u64));
                }
                (state, _) => state.add(call.function, vector.value(row), self.dialect)?,
            }
        }
        Ok(())
    }

    /// The chunks of `input`, if it can be filtered in batches. Correlated subqueries are
    /// excluded, because they often stop at the first row.
    pub(super) fn filterable_chunks(
        &self,
        input: &PhysicalPlan,
        conditions: &[PhysicalExpr],
    ) -> Option<&[Rc<Chunk>]> {
        self.chunks(input)
            .filter(|_| self.outer.is_none() && !conditions.iter().any(has_correlated_subquery))
    }

    pub(super) fn filter_chunks(
        &self,
        chunks: &[Rc<Chunk>],
        conditions: &[PhysicalExpr],
        visit: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        for chunk in chunks {
            let rows = &chunk.rows;
            let Ok(batch) = self.filtered(conditions, Batch::from_chunk(chunk)) else {
                for row in rows.iter() {
                    self.charge_rows(1)?;
                    if self.satisfies(conditions, row)?
                        && visit(RowRef::shared(row))? == RowFlow::Stop
                    {
                        return Ok(RowFlow::Stop);
                    }
                }
                continue;
            };
            // Charge only for rows up to where the consumer stops.
            let mut charged = 0;
            for pos in 0..batch.len {
                let pos = batch.sides[0].row_index(pos);
                self.charge_rows(pos + 1 - charged)?;
                charged = pos + 1;
                if visit(RowRef::shared(&rows[pos]))? == RowFlow::Stop {
                    return Ok(RowFlow::Stop);
                }
            }
            self.charge_rows(rows.len() - charged)?;
        }
        Ok(RowFlow::Continue)
    }

    /// Skips rows whose first sort key is past the current bound, without materializing them.
    pub(super) fn top_k_batches(
        &self,
        input: &PhysicalPlan,
        key: Option<&SortColumn>,
        top_k: &mut TopK<'_>,
    ) -> SqlResult<()> {
        let mut scratch = Vec::new();
        self.for_each_batch(input, &materialized_columns(input), &mut |batch| {
            let words = key.and_then(|key| batch.primitives(key.pos)).unwrap_or_default();
            let (values, nulls) = (&words.values[..], &words.nulls[..]);
            let bound = |top_k: &TopK<'_>| {
                let bound =
                    top_k.bound().and_then(PrimitiveType::encode).filter(|_| !values.is_empty());
                match bound.filter(|(data_type, _)| *data_type == words.data_type && *data_type != PrimitiveType::Real) {
                    Some((_, word)) if key.is_some_and(|key| key.descending) => {
                        Some((word, i64::MAX))
                    }
                    bound => bound.map(|(_, word)| (i64::MIN, word)),
                }
            };
            let mut range = bound(top_k);
            // Until there is a bound, derive one from this batch.
            let is_plain =
                range.is_none() && nulls.is_empty() && words.data_type != PrimitiveType::Real;
            if let (true, Some(key), Some(limit @ 1..=MAX_INSERTION_TOP_K)) =
                (is_plain, key, top_k.limit)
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
                range = bound(top_k).or(range);
            }
            Ok(())
        })
    }
}
