//! Hash aggregation, in one phase or as partial and final phases.
//!
//! A hash table numbers the distinct grouping keys. Each group has one [`Accumulator`] for each
//! aggregate call, and every input row updates the accumulators of its group. The results are
//! emitted once the input has ended.
//!
//! In two phases, each shard emits its accumulators as *partial states*, and the gateway merges the
//! states of equal keys. For `SELECT city, avg(age) … GROUP BY city`, two shards might send
//! `('Oslo', 2, 70)` and `('Oslo', 1, 50)`. These merge into the count 3 and the sum 120, so the
//! average is 40. `accumulator` describes the states.
//!
//! This module aggregates row by row, and `vectorized_ops` fills the same accumulators from
//! batches.

use super::accumulator::{Accumulator, truncated_state_error};
use super::sketch;
use super::{
    Executor, KeyInterner, PhysicalExpr, PhysicalPlan, RowBlock, RowFlow, RowRef, RowSink,
};
use crate::plan::{Aggregate, OrderKey};
use crate::storage::ColumnMask;
use alloc::vec::Vec;
use shardlab_sql_value::memory::{MemoryBudget, ROW_BYTES, VALUE_BYTES, values_bytes};
use shardlab_sql_value::{SqlResult, Value};

/// The operator that groups its input by `keys`. It emits each group's keys, followed by the
/// results or partial states of `calls`.
#[derive(Clone, Debug, PartialEq)]
pub struct HashAggregate {
    pub input: PhysicalPlan,
    pub keys: Vec<PhysicalExpr>,
    pub calls: Vec<PhysicalAggregate>,
    pub mode: AggregateMode,
}

/// Which phase of an aggregation an operator performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AggregateMode {
    /// Turns input rows into final results.
    Single,
    /// Emits partial states.
    Partial,
    /// Like `Partial`, but as a shard's whole result, which is sent as one flat `RowBlock`.
    PartialBlock,
    /// Merges rows of keys followed by partial states.
    Final,
}

impl AggregateMode {
    #[must_use]
    pub fn is_partial(self) -> bool {
        matches!(self, Self::Partial | Self::PartialBlock)
    }
}

/// One compiled call of an aggregate function.
#[derive(Clone, Debug, PartialEq)]
pub struct PhysicalAggregate {
    pub function: Aggregate,
    /// `None` for `count(*)`.
    pub argument: Option<PhysicalExpr>,
    /// For example, the delimiter of `string_agg` or the fraction of a percentile.
    pub second_argument: Option<PhysicalExpr>,
    pub distinct: bool,
    pub filter: Option<PhysicalExpr>,
    /// Empty unless the result depends on the order of the input.
    pub order_by: Vec<OrderKey<PhysicalExpr>>,
}

impl PhysicalAggregate {
    pub(crate) fn exprs(&self) -> impl Iterator<Item = &PhysicalExpr> {
        let order = self.order_by.iter().map(|key| &key.expr);
        self.argument.iter().chain(&self.second_argument).chain(&self.filter).chain(order)
    }
}

/// The memory of one `Accumulator`, with room for the growth of the vector that holds it.
const ACCUMULATOR_BYTES: u64 = 96;

/// The groups that an aggregation has found so far. A group's ID is its position in these lists.
pub(super) struct GroupStates {
    /// Concatenated keys of all groups.
    pub(super) keys: Vec<Value>,
    group_count: usize,
    /// One accumulator per group and call. Those of one group are adjacent.
    pub(super) states: Vec<Accumulator>,
    /// Per call, the (group, value) pairs seen by DISTINCT.
    pub(super) distinct_values: Vec<KeyInterner>,
}

impl GroupStates {
    pub(super) fn new(aggregate: &HashAggregate) -> Self {
        let distinct_values = aggregate.calls.iter().map(|_| KeyInterner::default()).collect();
        let mut groups =
            Self { keys: Vec::new(), group_count: 0, states: Vec::new(), distinct_values };
        // Without GROUP BY there is exactly one group, even if the input is empty.
        if aggregate.keys.is_empty() {
            groups.add_groups(aggregate, 1);
        }
        groups
    }

    fn add_groups(&mut self, aggregate: &HashAggregate, additional: usize) {
        self.group_count += additional;
        self.states.reserve(additional * aggregate.calls.len());
        for _ in 0..additional {
            for call in &aggregate.calls {
                self.states.push(Accumulator::new(call.function));
            }
        }
    }

    /// Adds groups, charging them against the memory limit.
    pub(super) fn grow(
        &mut self,
        executor: &Executor<'_>,
        aggregate: &HashAggregate,
        additional: usize,
    ) -> SqlResult<()> {
        let sketches =
            aggregate.calls.iter().filter(|call| call.function == Aggregate::ApproxDistinct);
        // The keys are held by the hash table and by `keys`, and both grow by doubling.
        let group_bytes = ROW_BYTES
            + aggregate.keys.len() as u64 * 2 * VALUE_BYTES
            + aggregate.calls.len() as u64 * ACCUMULATOR_BYTES
            + sketches.count() as u64 * sketch::MEMORY_BYTES;
        executor.charge_memory(additional as u64 * group_bytes)?;
        self.add_groups(aggregate, additional);
        Ok(())
    }
}

impl Executor<'_> {
    pub(super) fn execute_aggregate(
        &self,
        aggregate: &HashAggregate,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let groups = self.build_groups(aggregate)?;
        let mut row = Vec::new();
        for group_id in 0..groups.group_count {
            row.clear();
            self.write_group(aggregate, &groups, group_id, &mut row)?;
            if sink(RowRef::transient(&row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    /// Computes partial aggregates, which must also fit into `allowance`.
    pub fn aggregate_to_block(
        &self,
        aggregate: &HashAggregate,
        allowance: &MemoryBudget,
    ) -> SqlResult<RowBlock> {
        let groups = self.build_groups(aggregate)?;
        let state_width: usize =
            aggregate.calls.iter().map(|call| call.function.state_width()).sum();
        let width = aggregate.keys.len() + state_width;
        self.charge_memory(groups.group_count as u64 * width as u64 * VALUE_BYTES)?;
        let mut values = Vec::with_capacity(groups.group_count * width);
        for group_id in 0..groups.group_count {
            self.write_group(aggregate, &groups, group_id, &mut values)?;
            allowance.charge(values_bytes(values.get(group_id * width..).unwrap_or_default()))?;
        }
        Ok(RowBlock { len: groups.group_count, width, values })
    }

    fn build_groups(&self, aggregate: &HashAggregate) -> SqlResult<GroupStates> {
        self.reject_oversized_cross_join(&aggregate.input)?;
        let mut groups = GroupStates::new(aggregate);
        if self.can_vectorize_aggregate(aggregate)
            && self.try_vectorized(&mut || self.aggregate_batches(aggregate, &mut groups))
        {
            return Ok(groups);
        }
        // Vectorized execution is unavailable or has failed, so start over, row by row.
        self.aggregate_rows(aggregate)
    }

    /// Appends the output row of one group to `row`.
    fn write_group(
        &self,
        aggregate: &HashAggregate,
        groups: &GroupStates,
        group_id: usize,
        row: &mut Vec<Value>,
    ) -> SqlResult<()> {
        let (key_count, call_count) = (aggregate.keys.len(), aggregate.calls.len());
        row.extend_from_slice(&groups.keys[group_id * key_count..][..key_count]);
        for (call, state) in aggregate.calls.iter().zip(&groups.states[group_id * call_count..]) {
            if aggregate.mode.is_partial() {
                state.write_partial(call.function, row);
            } else {
                row.push(self.charge_value(state.result(call, self.dialect)?)?);
            }
        }
        Ok(())
    }

    fn aggregate_rows(&self, aggregate: &HashAggregate) -> SqlResult<GroupStates> {
        let (mut groups, mut keys) = (GroupStates::new(aggregate), KeyInterner::default());
        let mut key = Vec::with_capacity(aggregate.keys.len());
        let needed = if aggregate.mode == AggregateMode::Final {
            ColumnMask::ALL
        } else {
            let call_exprs = aggregate.calls.iter().flat_map(PhysicalAggregate::exprs);
            ColumnMask::NONE.with_exprs(aggregate.keys.iter().chain(call_exprs))
        };
        self.execute_for_columns(&aggregate.input, needed, &mut |row| {
            // Find the row's group. In the final phase, the keys are the row's leading values.
            // `state_offset` is the position in `groups.states` of that group's first accumulator.
            let mut state_offset = 0;
            if !aggregate.keys.is_empty() {
                let group = if aggregate.mode == AggregateMode::Final {
                    let key = row.values.get(..aggregate.keys.len());
                    keys.intern(key.ok_or_else(truncated_state_error)?)
                } else {
                    key.clear();
                    for expr in &aggregate.keys {
                        key.push(self.evaluate(expr, row.values)?);
                    }
                    keys.intern(&key)
                };
                if group.is_new {
                    groups.grow(self, aggregate, 1)?;
                    self.charge_group_key(keys.key(group.id))?;
                }
                state_offset = group.id * aggregate.calls.len();
            }

            // Merge the row's partial states into the group, or add its values.
            let states = &mut groups.states[state_offset..];
            if aggregate.mode == AggregateMode::Final {
                let mut start = aggregate.keys.len();
                for (call, state) in aggregate.calls.iter().zip(states) {
                    let end = start + call.function.state_width();
                    let partial = row.values.get(start..end).unwrap_or_default();
                    state.merge(call.function, partial, self.dialect)?;
                    start = end;
                }
                return Ok(RowFlow::Continue);
            }
            for ((call, state), distinct_values) in
                aggregate.calls.iter().zip(states).zip(&mut groups.distinct_values)
            {
                // The offset is unique per group, so it can serve as the group ID for DISTINCT.
                self.accumulate(call, row.values, state_offset, state, distinct_values)?;
            }
            Ok(RowFlow::Continue)
        })?;
        groups.keys = keys.into_values();
        Ok(groups)
    }

    /// Adds one input row to `state`, unless FILTER, DISTINCT or a NULL argument excludes it.
    /// `distinct_values` is shared by all groups, which `group_id` tells apart.
    pub(super) fn accumulate(
        &self,
        call: &PhysicalAggregate,
        row: &[Value],
        group_id: usize,
        state: &mut Accumulator,
        distinct_values: &mut KeyInterner,
    ) -> SqlResult<()> {
        if let Some(filter) = &call.filter
            && self.evaluate_predicate(filter, row)? != Some(true)
        {
            return Ok(());
        }
        let Some(argument) = &call.argument else {
            if let Accumulator::Count(count) = state {
                *count += 1;
            }
            return Ok(());
        };
        let value = self.evaluate(argument, row)?;
        if let Accumulator::Buffered(inputs) = state {
            inputs.push(self.buffer_input(call, value, row)?);
            return Ok(());
        }
        if value.is_null() && call.function != Aggregate::First {
            return Ok(());
        }
        if call.distinct {
            let key = [Value::Integer(group_id as i64), value.clone()];
            if !self.remember_key(distinct_values, &key)? {
                return Ok(());
            }
        }
        state.add(call.function, value, self.dialect)
    }

    /// Undoes `accumulate` when a row leaves a window frame. False if there is no exact inverse.
    pub(super) fn retract(
        &self,
        call: &PhysicalAggregate,
        row: &[Value],
        state: &mut Accumulator,
    ) -> SqlResult<bool> {
        if let Some(filter) = &call.filter
            && self.evaluate_predicate(filter, row)? != Some(true)
        {
            return Ok(true);
        }
        let value = match &call.argument {
            Some(argument) => self.evaluate(argument, row)?,
            // `count(*)` counts every row, so any non-NULL value will do.
            None => Value::Integer(1),
        };
        Ok(match (state, value) {
            (Accumulator::Buffered(_), _) => false,
            (_, Value::Null) => true,
            (Accumulator::Count(count), _) => {
                *count -= 1;
                true
            }
            (Accumulator::Sum { count, int_sum, float_sum: None }, Value::Integer(number)) => {
                *count -= 1;
                *int_sum -= i128::from(number);
                true
            }
            _ => false,
        })
    }
}
