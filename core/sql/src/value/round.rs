//! `round`, `trunc`, `floor` and `ceil`.

use super::cast::{cast, round_even};
use super::{Decimal, Toward, Type, Value};
use crate::dialect::Dialect;
use crate::problem::Outcome;
use alloc::format;

pub fn rounded(
    value: &Value,
    digits: Option<&Value>,
    toward: Toward,
    dialect: Dialect,
) -> Outcome<Value> {
    let to = match digits.map(|it| cast(it, Type::BigInt, dialect)).transpose()? {
        Some(Value::Integer(digits)) => digits,
        _ => 0,
    };
    Ok(match value {
        Value::Numeric(number) => {
            let most = crate::limit::DIGITS as i64;
            Value::Numeric(number.rounded(to.clamp(-2 * most, most), toward)?)
        }
        // PostgreSQL defines these only for NUMERIC and doubles.
        Value::Integer(number) if !dialect.is_sqlite() && digits.is_some() => {
            return rounded(&Value::Numeric(Decimal::from(*number)), digits, toward, dialect);
        }
        Value::Integer(number) if !dialect.is_sqlite() || toward == Toward::Nearest => {
            Value::Real(*number as f64)
        }
        Value::Real(number)
            if toward == Toward::Nearest && digits.is_none() && !dialect.is_sqlite() =>
        {
            Value::Real(round_even(*number))
        }
        Value::Real(number) if number.is_finite() => Value::Real(real(*number, to, toward)),
        value => value.clone(),
    })
}

fn real(number: f64, to: i64, toward: Toward) -> f64 {
    if toward == Toward::Nearest {
        // Formatting rounds exactly; the nudge sends ties away from zero.
        let digits = usize::try_from(to.clamp(0, 30)).unwrap_or(0);
        let nudged = number + number * f64::EPSILON;
        return format!("{nudged:.digits$}").parse().unwrap_or(number);
    }
    // Doubles from 2^52 upward have no fraction.
    if number.abs() >= 4_503_599_627_370_496.0 {
        return number;
    }
    let cut = number as i64 as f64;
    match toward {
        _ if cut == 0.0 && number < 0.0 && toward != Toward::Lesser => -0.0,
        Toward::Lesser if cut > number => cut - 1.0,
        Toward::Greater if cut < number => cut + 1.0,
        _ => cut,
    }
}
