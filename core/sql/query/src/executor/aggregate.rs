//! Hash aggregation, in one phase or as partial and final phases.
//!
//! A hash table numbers the distinct grouping keys. Each group has one [`Accumulator`] for each
//! aggregate call, and every input row updates the accumulators of its group. The results are
//! emitted once the input has ended.
//!
//! In two phases, each shard emits its accumulators as *partial states*, and the gateway merges the
//! states of equal keys. For `SELECT city, avg(age) … GROUP BY city`, two shards might send
//! `('Oslo', 2, 70)` and `('Oslo', 1, 50)`. These merge into the count 3 and the sum 120, so the
//! average is 40. A state has `state_width` columns: a count and a value for `Avg`, `Total` and
//! `First`, three for a variance, and otherwise only the value.
//!
//! This module aggregates row by row, and `vectorized_ops` fills the same accumulators from
//! batches.

use super::buffered_aggregate::{self, BufferedInput};
use super::sketch::{self, Sketch};
use super::variance::Moments;
use super::{
    Executor, KeyInterner, PhysicalExpr, PhysicalPlan, RowBlock, RowFlow, RowRef, RowSink,
};
use crate::plan::{Aggregate, OrderKey};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_sql_value::memory::{MemoryBudget, ROW_BYTES, VALUE_BYTES, values_bytes};
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Decimal, Dialect, Interval, SqlError, SqlResult, SqlState, Type, Value, binary_op, cast,
    check_float_overflow, coerce_to_number,
};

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

/// The running state of one aggregate call for one group.
#[derive(Clone, Debug)]
pub(super) enum Accumulator {
    Count(i64),
    /// Integers are summed exactly, and doubles separately; `float_sum` is `None` until the first
    /// double.
    Sum {
        count: i64,
        int_sum: i128,
        float_sum: Option<f64>,
    },
    DecimalSum {
        count: i64,
        total: Decimal,
    },
    IntervalSum {
        count: i64,
        total: Interval,
    },
    /// A result of the input type, such as the minimum so far or a sum of REAL values.
    Selected(Option<Value>),
    /// The input so far. Such an aggregate is never computed in two phases.
    Buffered(Vec<BufferedInput>),
    /// For the approximate distinct count.
    Sketch(Box<Sketch>),
    /// For the variance and standard deviation.
    Moments(Box<Moments>),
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
        let (groups, mut row) = (self.build_groups(aggregate)?, Vec::new());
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
        self.execute(&aggregate.input, &mut |row| {
            // Find the row's group. In the final phase, the keys are the row's leading values.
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

/// Whether the partial state of `function` is a count followed by a value, and not only the value.
fn sends_count(function: Aggregate) -> bool {
    function.state_width() == 2
}

impl Accumulator {
    pub(super) fn new(function: Aggregate) -> Self {
        match function {
            Aggregate::Count => Self::Count(0),
            Aggregate::Sum | Aggregate::BigIntSum | Aggregate::Total | Aggregate::Avg => {
                Self::Sum { count: 0, int_sum: 0, float_sum: None }
            }
            _ if function.is_buffered() => Self::Buffered(Vec::new()),
            Aggregate::ApproxDistinct => Self::Sketch(Sketch::new().into()),
            Aggregate::Variance { .. } => Self::Moments(Moments::new().into()),
            _ => Self::Selected(None),
        }
    }

    /// Adds an argument value, which is not NULL unless `function` is `First`.
    pub(super) fn add(
        &mut self,
        function: Aggregate,
        value: Value,
        dialect: Dialect,
    ) -> SqlResult<()> {
        // Every sum starts as `Sum`, and switches when it sees another type.
        if let Self::Sum { count, int_sum, float_sum: None } = self {
            // REAL values are summed in single precision, as in PostgreSQL.
            match &value {
                Value::Float4(_) => *self = Self::Selected(None),
                Value::Interval(_) if *count == 0 => {
                    *self = Self::IntervalSum { count: 0, total: Interval::default() };
                }
                Value::Numeric(_) => {
                    *self = Self::DecimalSum { count: *count, total: Decimal::new(*int_sum, 0)? }
                }
                _ => {}
            }
        }
        match self {
            Self::Count(count) => *count += 1,
            Self::Sketch(sketch) => sketch.add(&value),
            Self::Moments(moments) => moments.add(value)?,
            Self::DecimalSum { count, total } => {
                let exact = cast(&value, Type::Decimal(None), dialect)?;
                let Value::Numeric(number) = exact else { return Ok(()) };
                *count += 1;
                *total = total.try_add(&number)?;
            }
            Self::IntervalSum { count, total } => {
                let Value::Interval(interval) = value else { return Ok(()) };
                *count += 1;
                *total = total.checked_add(interval).ok_or_else(|| {
                    SqlError::new(SqlState::DatetimeFieldOverflow, "interval out of range")
                })?;
            }
            Self::Sum { count, int_sum, float_sum } => {
                let number = match value {
                    Value::Text(_) | Value::Boolean(_) if !dialect.is_sqlite() => {
                        let message = format!(
                            "function {} requires a numeric argument, found \"{}\"",
                            function.name(),
                            value.to_text(dialect)
                        );
                        return Err(SqlError::new(SqlState::UndefinedFunction, message));
                    }
                    value => coerce_to_number(&value),
                };
                *count += 1;
                match number {
                    Value::Integer(number) => *int_sum += i128::from(number),
                    Value::Real(number) => add_float(float_sum, number, dialect)?,
                    _ => {}
                }
            }
            Self::Selected(Some(Value::Integer(bits))) if function.is_bitwise() => {
                match (function, value) {
                    (Aggregate::BitAnd, Value::Integer(other)) => *bits &= other,
                    (Aggregate::BitOr, Value::Integer(other)) => *bits |= other,
                    (_, Value::Integer(other)) => *bits ^= other,
                    _ => {}
                }
            }
            Self::Selected(Some(total)) if function == Aggregate::Sum => {
                *total = binary_op(BinaryOp::Add, total, &value, Dialect::Postgres)?;
            }
            // Since false < true, `bool_and` is a minimum and `bool_or` a maximum.
            Self::Selected(current) => {
                let is_better = match (function, current.as_ref()) {
                    (_, None) => true,
                    (Aggregate::Min | Aggregate::BoolAnd, Some(current)) => value < *current,
                    (Aggregate::Max | Aggregate::BoolOr, Some(current)) => value > *current,
                    _ => false,
                };
                if is_better {
                    *current = Some(value);
                }
            }
            // `accumulate` handles this, since it needs the other arguments.
            Self::Buffered(_) => {}
        }
        Ok(())
    }

    /// Appends the partial state. For `First`, the count (1 or 0) distinguishes a NULL first value
    /// from no rows.
    fn write_partial(&self, function: Aggregate, row: &mut Vec<Value>) {
        match self {
            Self::Count(count) => row.push(Value::Integer(*count)),
            Self::Sum { count, int_sum, float_sum } => {
                if sends_count(function) {
                    row.push(Value::Integer(*count));
                }
                row.push(match (float_sum, i64::try_from(*int_sum)) {
                    _ if *count == 0 => Value::Null,
                    (Some(float_sum), Ok(0)) => Value::Real(*float_sum),
                    (Some(float_sum), _) => Value::Real(float_sum + *int_sum as f64),
                    (None, Ok(int_sum)) => Value::Integer(int_sum),
                    // Sums beyond 64 bits are sent as text.
                    (None, Err(_)) => Value::Text(int_sum.to_string().into()),
                });
            }
            Self::DecimalSum { count, total } => {
                if sends_count(function) {
                    row.push(Value::Integer(*count));
                }
                row.push(Value::Numeric(total.clone()));
            }
            Self::IntervalSum { count, total } => {
                if sends_count(function) {
                    row.push(Value::Integer(*count));
                }
                row.push(Value::Interval(*total));
            }
            Self::Selected(current) => {
                if sends_count(function) {
                    row.push(Value::Integer(current.is_some().into()));
                }
                row.push(current.clone().unwrap_or(Value::Null));
            }
            Self::Buffered(_) => row.push(Value::Null),
            Self::Sketch(sketch) => row.push(sketch.partial_state()),
            Self::Moments(moments) => row.extend(moments.partial_state()),
        }
    }

    /// Adds a partial state that `write_partial` has produced.
    fn merge(&mut self, function: Aggregate, partial: &[Value], dialect: Dialect) -> SqlResult<()> {
        let Some(value) = partial.last() else { return Err(truncated_state_error()) };
        let partial_count = match partial {
            [Value::Integer(count), _] => Some(*count),
            _ => None,
        };
        let is_sum =
            matches!(self, Self::Sum { .. } | Self::IntervalSum { .. } | Self::DecimalSum { .. });
        if is_sum && matches!(value, Value::Interval(_) | Value::Float4(_) | Value::Numeric(_)) {
            // Adding the partial sum as a value also switches the accumulator to its type.
            self.add(function, value.clone(), Dialect::Postgres)?;
            if let Self::IntervalSum { count, .. } | Self::DecimalSum { count, .. } = self
                && let Some(partial_count) = partial_count
            {
                // `add` has already counted one row.
                *count += partial_count - 1;
            }
            return Ok(());
        }
        match self {
            // Non-NULL states were handled above; NULL comes from a shard without values.
            Self::IntervalSum { .. } | Self::DecimalSum { .. } => {}
            Self::Sketch(sketch) => sketch.merge(value),
            Self::Moments(moments) => moments.merge(partial)?,
            Self::Count(count) => {
                if let Value::Integer(rows) = value {
                    *count += rows;
                }
            }
            Self::Sum { count, int_sum, float_sum } => {
                // A plain sum sends no count, and needs to know only whether it is zero.
                *count += partial_count.unwrap_or(i64::from(!value.is_null()));
                match value {
                    Value::Integer(number) => *int_sum += i128::from(*number),
                    Value::Real(number) => add_float(float_sum, *number, dialect)?,
                    Value::Text(number) => *int_sum += number.parse::<i128>().unwrap_or(0),
                    _ => {}
                }
            }
            Self::Selected(_) => {
                let has_value = partial_count.map_or(!value.is_null(), |count| count == 1);
                if has_value {
                    return self.add(function, value.clone(), dialect);
                }
            }
            Self::Buffered(_) => {}
        }
        Ok(())
    }

    pub(super) fn result(&self, call: &PhysicalAggregate, dialect: Dialect) -> SqlResult<Value> {
        let function = call.function;
        Ok(match self {
            Self::Count(count) => Value::Integer(*count),
            Self::Sketch(sketch) => sketch.result(),
            Self::Moments(moments) => match function {
                Aggregate::Variance { sample, stddev } => moments.result(sample, stddev)?,
                _ => Value::Null,
            },
            Self::Sum { count, int_sum, float_sum } => {
                let total = float_sum.unwrap_or(0.0) + *int_sum as f64;
                match function {
                    // SQLite's `total()` returns 0.0 instead of NULL for empty input.
                    Aggregate::Total => Value::Real(total),
                    _ if *count == 0 => Value::Null,
                    Aggregate::Avg if float_sum.is_none() && !dialect.is_sqlite() => {
                        mean(&Decimal::new(*int_sum, 0)?, *count)?
                    }
                    Aggregate::BigIntSum => Value::Numeric(Decimal::new(*int_sum, 0)?),
                    Aggregate::Avg => Value::Real(total / *count as f64),
                    // Adding the integer 0 would turn a sum of -0 into 0.
                    _ if let (Some(sum), 0) = (float_sum, int_sum) => Value::Real(*sum),
                    _ if float_sum.is_some() => Value::Real(total),
                    _ => match i64::try_from(*int_sum) {
                        Ok(int_sum) => Value::Integer(int_sum),
                        Err(_) => {
                            return Err(SqlError::new(
                                SqlState::NumericValueOutOfRange,
                                "bigint out of range",
                            ));
                        }
                    },
                }
            }
            Self::DecimalSum { count, total } if function == Aggregate::Avg => mean(total, *count)?,
            Self::DecimalSum { total, .. } => Value::Numeric(total.clone()),
            Self::IntervalSum { count, total } if function == Aggregate::Avg => {
                let mean = total.scaled(&|part| part / *count as f64);
                mean.map_or(Value::Null, Value::Interval)
            }
            Self::IntervalSum { total, .. } => Value::Interval(*total),
            Self::Selected(current) => current.clone().unwrap_or(Value::Null),
            Self::Buffered(inputs) => buffered_aggregate::result(call, inputs, dialect)?,
        })
    }
}

/// SQLite's sum starts at 0 and may reach infinity. PostgreSQL's starts at its first input, which
/// may be -0, and fails on overflow.
pub(super) fn add_float(sum: &mut Option<f64>, number: f64, dialect: Dialect) -> SqlResult<()> {
    *sum = Some(match *sum {
        _ if dialect.is_sqlite() => sum.unwrap_or(0.0) + number,
        Some(sum) => check_float_overflow(sum + number, &[sum, number])?,
        None => number,
    });
    Ok(())
}

fn truncated_state_error() -> SqlError {
    SqlError::new(SqlState::InternalError, "partial aggregate state has too few columns")
}

fn mean(total: &Decimal, count: i64) -> SqlResult<Value> {
    Decimal::binary_op(BinaryOp::Divide, total, &Decimal::from(count)).map(Value::Numeric)
}
