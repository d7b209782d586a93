//! The functions `round`, `trunc`, `floor` and `ceil`, for every numeric type and both dialects.
//!
//! A decimal is rounded exactly, with ties away from zero, so `round(2.5)` is 3. For a double, the
//! dialects differ: PostgreSQL sends a tie to the even neighbor, which gives 2, and SQLite gives 3.

use crate::cast::cast;
use crate::error::unsupported;
use crate::{Decimal, Dialect, RoundingMode, SqlResult, Type, Value};
use alloc::format;

/// Rounds `value` to `digits` decimal places, or to an integer if `digits` is absent. NULL, NaN and
/// the infinities are returned unchanged, and so is a `Float4`, which the caller must widen first.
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
            Value::Real(libm::rint(*number))
        }
        Value::Real(_) if places != 0 && mode != RoundingMode::Nearest => {
            return Err(unsupported("truncating a double to a number of decimal places"));
        }
        Value::Real(number) if number.is_finite() => Value::Real(match mode {
            RoundingMode::Nearest => round_half_away(*number, places),
            RoundingMode::TowardZero => libm::trunc(*number),
            RoundingMode::Ceiling => libm::ceil(*number),
            RoundingMode::Floor => libm::floor(*number),
        }),
        value => value.clone(),
    })
}

/// SQLite's `round`, which takes from 0 to 30 decimal places and sends ties away from zero.
fn round_half_away(number: f64, places: i64) -> f64 {
    // A whole number needs no rounding, and the nudge below could move a large one to the next.
    if libm::trunc(number) == number {
        return number;
    }
    // Formatting rounds ties to even. Growing the magnitude by an epsilon first rounds them away
    // from zero instead.
    let digits = usize::try_from(places.clamp(0, 30)).unwrap_or(0);
    let nudged = number + number * f64::EPSILON;
    format!("{nudged:.digits$}").parse().unwrap_or(number)
}

#[cfg(test)]
mod tests {
    use super::{Dialect, RoundingMode, Value, rounded};

    #[test]
    fn large_whole_doubles_are_unchanged() {
        let whole = Value::Real(3_000_000_000_000_001.0);
        assert_eq!(rounded(&whole, None, RoundingMode::Nearest, Dialect::Sqlite), Ok(whole));
    }

    #[test]
    fn truncating_a_double_does_not_ignore_the_places() {
        let (number, places) = (Value::Real(1.55), Value::Integer(1));
        assert!(
            rounded(&number, Some(&places), RoundingMode::TowardZero, Dialect::Sqlite).is_err()
        );
    }
}
