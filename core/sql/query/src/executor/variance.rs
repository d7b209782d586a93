//! Variance and standard deviation, from a state that shards can compute separately and merge.
//!
//! For exact inputs, the state is the count n, the sum, and the sum of squares. States merge by
//! addition, and the population variance is (n × squares - sum²) / n². For 1, 2 and 3, that is
//! (3 × 14 - 36) / 9 = 2/3.
//!
//! With doubles, that subtraction would cancel most digits if the mean is large. Their state holds
//! the sum of squared deviations from the mean instead, as in PostgreSQL (Youngs and Cramer, 1971).
//! Merging two such states adds a correction for the distance between their means.

use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Decimal, RoundingMode, SqlError, SqlResult, SqlState, Value, check_float_overflow,
};

/// Extra decimal digits carried while computing a square root.
const GUARD_DIGITS: i64 = 12;

/// The running state of a variance. All inputs of one call are exact, or all are floating-point.
#[derive(Clone, Debug)]
pub(super) struct Moments {
    count: i64,
    /// The sum of the exact inputs.
    sum: Decimal,
    /// The sum of their squares.
    squares: Decimal,
    /// `None` until the first floating-point input.
    float_moments: Option<FloatMoments>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FloatMoments {
    sum: f64,
    /// The sum of the inputs' squared deviations from their mean.
    squared_deviations: f64,
}

fn multiply(left: &Decimal, right: &Decimal) -> SqlResult<Decimal> {
    Decimal::binary_op(BinaryOp::Multiply, left, right)
}

impl Moments {
    pub(super) fn new() -> Self {
        Self { count: 0, sum: Decimal::from(0), squares: Decimal::from(0), float_moments: None }
    }

    pub(super) fn add(&mut self, value: Value) -> SqlResult<()> {
        let square = match &value {
            Value::Integer(number) => return self.add(Value::Numeric(Decimal::from(*number))),
            Value::Numeric(number) => Value::Numeric(multiply(number, number)?),
            Value::Float4(number) => return self.add(Value::Real((*number).into())),
            Value::Real(number) => return self.add_float(*number),
            // `merge` rejects other types.
            _ => Value::Null,
        };
        // One exact value is a state with the count 1.
        self.merge(&[Value::Integer(1), value, square])
    }

    fn add_float(&mut self, number: f64) -> SqlResult<()> {
        let FloatMoments { sum, squared_deviations } = self.float_moments.get_or_insert_default();
        let inputs = [*sum, *squared_deviations, number];
        self.count += 1;
        *sum += number;
        let count = self.count as f64;
        // This is the deviation from the new mean, times the count. For the first input, it is
        // zero, or NaN if the input is not finite.
        let deviation = number * count - *sum;
        *squared_deviations += deviation * deviation / (count * (count - 1.0)).max(1.0);
        check_float_overflow(*squared_deviations, &inputs).map(drop)
    }

    /// The input for `merge`: the count, the sum, and the sum of squares or of squared deviations.
    pub(super) fn partial_state(&self) -> [Value; 3] {
        let count = Value::Integer(self.count);
        match self.float_moments {
            Some(FloatMoments { sum, squared_deviations }) => {
                [count, Value::Real(sum), Value::Real(squared_deviations)]
            }
            None => [count, Value::Numeric(self.sum.clone()), Value::Numeric(self.squares.clone())],
        }
    }

    pub(super) fn merge(&mut self, partial: &[Value]) -> SqlResult<()> {
        match partial {
            [Value::Integer(count), Value::Numeric(sum), Value::Numeric(squares)] => {
                self.sum = self.sum.try_add(sum)?;
                self.squares = self.squares.try_add(squares)?;
                self.count += count;
            }
            [Value::Integer(count), Value::Real(sum), Value::Real(partial_squared_deviations)] => {
                let FloatMoments { sum: total, squared_deviations } =
                    self.float_moments.get_or_insert_default();
                let inputs = [*total, *squared_deviations, *sum, *partial_squared_deviations];
                let (own_count, other_count) = (self.count as f64, *count as f64);
                *squared_deviations += partial_squared_deviations;
                // Each side measured its deviations from its own mean. Measuring them from the
                // common mean adds n1 × n2 × (mean1 - mean2)² / (n1 + n2) (Chan et al., 1979).
                if self.count > 0 {
                    let mean_gap = *total / own_count - sum / other_count;
                    *squared_deviations +=
                        own_count * other_count * mean_gap * mean_gap / (own_count + other_count);
                }
                *total = check_float_overflow(*total + sum, &inputs)?;
                check_float_overflow(*squared_deviations, &inputs)?;
                self.count += count;
            }
            _ => {
                return Err(SqlError::new(
                    SqlState::UndefinedFunction,
                    "variance and stddev require a numeric argument",
                ));
            }
        }
        Ok(())
    }

    /// The sample or population variance, or its square root if `stddev`.
    pub(super) fn result(&self, sample: bool, stddev: bool) -> SqlResult<Value> {
        let degrees_of_freedom = self.count - i64::from(sample);
        if degrees_of_freedom <= 0 {
            return Ok(Value::Null);
        }
        if let Some(FloatMoments { squared_deviations, .. }) = self.float_moments {
            let variance = squared_deviations / degrees_of_freedom as f64;
            return Ok(Value::Real(if stddev { libm::sqrt(variance) } else { variance }));
        }
        let count = Decimal::from(self.count);
        let squared_sum = multiply(&self.sum, &self.sum)?;
        let numerator = multiply(&count, &self.squares)?.try_add(&squared_sum.negated())?;
        if numerator.is_zero() {
            return Ok(Value::Numeric(Decimal::from(0)));
        }
        let variance = Decimal::binary_op(
            BinaryOp::Divide,
            &numerator,
            &multiply(&count, &degrees_of_freedom.into())?,
        )?;
        Ok(Value::Numeric(if stddev { sqrt_decimal(&variance)? } else { variance }))
    }
}

/// The square root by Newton's method, rounded to the scale of the input. The first guess is too
/// large, so the guesses decrease until they reach the root.
fn sqrt_decimal(square: &Decimal) -> SqlResult<Decimal> {
    let (scale, half) = (square.scale() as i64, Decimal::new(5, 1)?);
    let mut root =
        square.try_add(&Decimal::from(1))?.rounded(scale + GUARD_DIGITS, RoundingMode::Nearest)?;
    loop {
        let sum = Decimal::binary_op(BinaryOp::Divide, square, &root)?.try_add(&root)?;
        let next = multiply(&sum, &half)?.rounded(scale + GUARD_DIGITS, RoundingMode::Nearest)?;
        if next >= root {
            return root.rounded(scale, RoundingMode::Nearest);
        }
        root = next;
    }
}
