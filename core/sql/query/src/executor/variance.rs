//! Mergeable variance and standard deviation.
//!
//! Decimals track the sum and sum of squares. That would cancel catastrophically for doubles, which
//! track the sum and squared deviations instead, as PostgreSQL does (Youngs and Cramer, 1971).

use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Decimal, RoundingMode, SqlError, SqlResult, SqlState, Value, check_float_overflow,
};

/// Extra decimal digits carried while computing a square root.
const GUARD_DIGITS: i64 = 12;

#[derive(Clone, Debug)]
pub(super) struct Moments {
    count: i64,
    /// For exact (non-floating-point) inputs: their sum, and the sum of their squares.
    decimal_sums: (Decimal, Decimal),
    /// For floating-point inputs: their sum, and that of their squared deviations from the mean.
    float_moments: Option<(f64, f64)>,
}

fn multiply(left: &Decimal, right: &Decimal) -> SqlResult<Decimal> {
    Decimal::binary_op(BinaryOp::Multiply, left, right)
}

impl Moments {
    pub(super) fn new() -> Self {
        Self { count: 0, decimal_sums: (Decimal::from(0), Decimal::from(0)), float_moments: None }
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
        self.merge(&[Value::Integer(1), value, square])
    }

    fn add_float(&mut self, number: f64) -> SqlResult<()> {
        let (sum, squared_deviations) = self.float_moments.get_or_insert_default();
        let inputs = [*sum, *squared_deviations, number];
        self.count += 1;
        *sum += number;
        let count = self.count as f64;
        // For the first input, the deviation is zero, or NaN if the input is not finite.
        let deviation = number * count - *sum;
        *squared_deviations += deviation * deviation / (count * (count - 1.0)).max(1.0);
        check_float_overflow(*squared_deviations, &inputs).map(drop)
    }

    /// The input for `merge`: the count, followed by `float_moments` or `decimal_sums`.
    pub(super) fn partial_state(&self) -> [Value; 3] {
        let (count, (sum, squares)) = (Value::Integer(self.count), self.decimal_sums.clone());
        match self.float_moments {
            Some((sum, squared_deviations)) => {
                [count, Value::Real(sum), Value::Real(squared_deviations)]
            }
            None => [count, Value::Numeric(sum), Value::Numeric(squares)],
        }
    }

    pub(super) fn merge(&mut self, partial: &[Value]) -> SqlResult<()> {
        match partial {
            [Value::Integer(count), Value::Numeric(sum), Value::Numeric(squares)] => {
                self.decimal_sums =
                    (self.decimal_sums.0.try_add(sum)?, self.decimal_sums.1.try_add(squares)?);
                self.count += count;
            }
            [Value::Integer(count), Value::Real(sum), Value::Real(partial_squared_deviations)] => {
                let (total, squared_deviations) = self.float_moments.get_or_insert_default();
                let inputs = [*total, *squared_deviations, *sum, *partial_squared_deviations];
                let (ours, theirs) = (self.count as f64, *count as f64);
                *squared_deviations += partial_squared_deviations;
                if self.count > 0 {
                    let delta = *total / ours - sum / theirs;
                    *squared_deviations += ours * theirs * delta * delta / (ours + theirs);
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
        if let Some((_, squared_deviations)) = self.float_moments {
            let variance = squared_deviations / degrees_of_freedom as f64;
            return Ok(Value::Real(if stddev { libm::sqrt(variance) } else { variance }));
        }
        let (count, (sum, squares)) = (Decimal::from(self.count), &self.decimal_sums);
        let numerator = multiply(&count, squares)?.try_add(&multiply(sum, sum)?.negated())?;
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

/// Newton's method, rounded to the scale of the input.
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
