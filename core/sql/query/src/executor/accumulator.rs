//! The running state of one aggregate call: how it takes in a value, how it travels from a shard to
//! the gateway as a *partial state*, and how it becomes a result.
//!
//! A partial state has `Aggregate::state_width` columns: a count and a value for `Avg`, `Total` and
//! `First`, three for a variance, and otherwise only the value. For example, `avg` of 30 and 40 is
//! sent as `(2, 70)`. Merging it with `(1, 50)` gives `(3, 120)`, whose result is 40.
//!
//! `First` is an internal aggregate that keeps the value from a group's first row.
//!
//! The type of a sum is not known in advance. So each starts as `Accumulator::Sum`, which handles
//! integers and doubles, and changes its variant when it meets a value of another type.

use super::PhysicalAggregate;
use super::buffered_aggregate::{self, BufferedInput};
use super::sketch::Sketch;
use super::variance::Moments;
use crate::plan::Aggregate;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Decimal, Dialect, Interval, SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity,
    binary_op, cast, check_float_overflow, coerce_to_number,
};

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
        self.adopt_sum_type(&value)?;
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
                let number = summand(function, &value, dialect)?;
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
            // `Executor::accumulate` fills the buffer, which also needs the call's other arguments.
            Self::Buffered(_) => {}
        }
        Ok(())
    }

    /// Switches a `Sum` that has seen no double to the variant that can add `value`.
    fn adopt_sum_type(&mut self, value: &Value) -> SqlResult<()> {
        if let Self::Sum { count, int_sum, float_sum: None } = self {
            match value {
                // REAL values are summed in single precision, as in PostgreSQL.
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
        Ok(())
    }

    /// Appends the partial state. For `First`, the count (1 or 0) distinguishes a NULL first value
    /// from no rows.
    pub(super) fn write_partial(&self, function: Aggregate, row: &mut Vec<Value>) {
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
    pub(super) fn merge(
        &mut self,
        function: Aggregate,
        partial: &[Value],
        dialect: Dialect,
    ) -> SqlResult<()> {
        let Some(value) = partial.last() else { return Err(truncated_state_error()) };
        // Only a state of two columns carries a count.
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
                // `First` may have selected a NULL, so its count decides.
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
                sum_result(function, *count, *int_sum, *float_sum, dialect)?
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

/// The result of `function` over the `count` values that an `Accumulator::Sum` has added.
fn sum_result(
    function: Aggregate,
    count: i64,
    int_sum: i128,
    float_sum: Option<f64>,
    dialect: Dialect,
) -> SqlResult<Value> {
    let total = float_sum.unwrap_or(0.0) + int_sum as f64;
    Ok(match (function, float_sum) {
        // SQLite has no NaN, which is what opposite infinities add up to.
        _ if total.is_nan() && dialect.is_sqlite() => Value::Null,
        // SQLite's `total()` returns 0.0 instead of NULL for empty input.
        (Aggregate::Total, _) => Value::Real(total),
        _ if count == 0 => Value::Null,
        (Aggregate::Avg, None) if !dialect.is_sqlite() => mean(&Decimal::new(int_sum, 0)?, count)?,
        (Aggregate::Avg, _) => Value::Real(total / count as f64),
        (Aggregate::BigIntSum, _) => Value::Numeric(Decimal::new(int_sum, 0)?),
        // Adding the integer 0, as `total` does, would turn a sum of -0 into 0.
        (_, Some(sum)) if int_sum == 0 => Value::Real(sum),
        (_, Some(_)) => Value::Real(total),
        (_, None) => {
            let overflow =
                |_| SqlError::new(SqlState::NumericValueOutOfRange, "bigint out of range");
            Value::Integer(i64::try_from(int_sum).map_err(overflow)?)
        }
    })
}

/// `value` as a number to add. SQLite converts a string or a boolean, and PostgreSQL rejects it.
fn summand(function: Aggregate, value: &Value, dialect: Dialect) -> SqlResult<Value> {
    if matches!(value, Value::Text(_) | Value::Boolean(_)) && !dialect.is_sqlite() {
        let message = format!(
            "function {} requires a numeric argument, found \"{}\"",
            function.name(),
            value.to_text(dialect)
        );
        return Err(SqlError::new(SqlState::UndefinedFunction, message));
    }
    let is_string = |value: &Value| matches!(value, Value::Text(_) | Value::Bytes(_));
    // A string that is not entirely a number makes SQLite's sum a double.
    if is_string(value) && is_string(&apply_numeric_affinity(value)) {
        return cast(value, Type::Real, dialect);
    }
    Ok(coerce_to_number(value))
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

pub(super) fn truncated_state_error() -> SqlError {
    SqlError::new(SqlState::InternalError, "partial aggregate state has too few columns")
}

fn mean(total: &Decimal, count: i64) -> SqlResult<Value> {
    Decimal::binary_op(BinaryOp::Divide, total, &Decimal::from(count)).map(Value::Numeric)
}
