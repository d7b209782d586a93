//! The functions `round`, `trunc`, `floor` and `ceil`, for every numeric type and both dialects.

use crate::cast::{cast, round_even};
use crate::{Decimal, Dialect, RoundingMode, SqlResult, Type, Value};
use alloc::format;

/// Rounds `value` to `digits` decimal places, or to an integer if `digits` is absent. A value that
/// is not a finite number is returned unchanged.
pub fn rounded(
    value: &Value,
    digits: Option<&Value>,
    mode: RoundingMode,
    dialect: Dialect,
) -> SqlResult<Value> {
    let places = match digits.map(|digits| cast(digits, Type::BigInt, dialect)).transpose()? {
        Some(Value::Integer(digits)) => digits,
        _ => 0,
    };
    Ok(match value {
        Value::Numeric(number) => {
            // Rounding further to the left of the decimal point than this gives zero anyway.
            let max_digits = crate::limits::MAX_NUMERIC_DIGITS as i64;
            Value::Numeric(number.rounded(places.clamp(-2 * max_digits, max_digits), mode)?)
        }
        // PostgreSQL rounds an integer as NUMERIC if `digits` is given, and otherwise as a double.
        Value::Integer(number) if !dialect.is_sqlite() && digits.is_some() => {
            return rounded(&Value::Numeric(Decimal::from(*number)), digits, mode, dialect);
        }
        // SQLite's `round` also returns a double; its other three functions keep the integer.
        Value::Integer(number) if !dialect.is_sqlite() || mode == RoundingMode::Nearest => {
            Value::Real(*number as f64)
        }
        // PostgreSQL's `round` of a double sends ties to the even neighbor.
        Value::Real(number)
            if mode == RoundingMode::Nearest && digits.is_none() && !dialect.is_sqlite() =>
        {
            Value::Real(round_even(*number))
        }
        Value::Real(number) if number.is_finite() => Value::Real(round_real(*number, places, mode)),
        value => value.clone(),
    })
}

fn round_real(number: f64, places: i64, mode: RoundingMode) -> f64 {
    if mode == RoundingMode::Nearest {
        // Formatting rounds ties to even; growing the magnitude by an epsilon rounds them away from
        // zero instead. SQLite limits the decimal places to 30.
        let digits = usize::try_from(places.clamp(0, 30)).unwrap_or(0);
        let nudged = number + number * f64::EPSILON;
        return format!("{nudged:.digits$}").parse().unwrap_or(number);
    }
    // Doubles from 2^52 upward have no fraction.
    if number.abs() >= 4_503_599_627_370_496.0 {
        return number;
    }
    let truncated = number as i64 as f64;
    match mode {
        // The conversion to an integer has lost the sign, but `ceil(-0.5)` is -0.
        _ if truncated == 0.0 && number < 0.0 && mode != RoundingMode::Floor => -0.0,
        RoundingMode::Floor if truncated > number => truncated - 1.0,
        RoundingMode::Ceiling if truncated < number => truncated + 1.0,
        _ => truncated,
    }
}
