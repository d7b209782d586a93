//! Casts and coercions.

use super::calendar::{self, DAY};
use super::{Decimal, Interval, Type, Value};
use crate::dialect::Dialect;
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

const WRITTEN: &str = "write it as 2024-01-31 or 2024-01-31 12:30:00";

pub fn cast(value: &Value, to: Type, dialect: Dialect) -> Outcome<Value> {
    if value.is_null() {
        return Ok(Value::Null);
    }
    match to {
        Type::Any => Ok(value.clone()),
        Type::Text => Ok(match value {
            Value::Text(_) => value.clone(),
            Value::Boolean(truth) => Value::text(if *truth { "true" } else { "false" }),
            value => Value::Text(value.shown(dialect).into()),
        }),
        Type::Uuid => match value {
            Value::Text(text) => uuid(text).ok_or_else(|| no_such(value, to, dialect)),
            _ => Err(no_such(value, to, dialect)),
        },
        Type::Boolean => match value {
            Value::Boolean(_) => Ok(value.clone()),
            Value::Integer(number) => Ok(Value::Boolean(*number != 0)),
            Value::Text(text) => match text.trim().to_ascii_lowercase().as_str() {
                "t" | "true" | "yes" | "y" | "on" | "1" => Ok(Value::Boolean(true)),
                "f" | "false" | "no" | "n" | "off" | "0" => Ok(Value::Boolean(false)),
                _ => Err(no_such(value, to, dialect)),
            },
            _ => Err(no_such(value, to, dialect)),
        },
        Type::SmallInt | Type::Integer | Type::BigInt => whole(value, to, dialect),
        Type::Real => match value {
            Value::Real(_) => Ok(value.clone()),
            Value::Integer(number) => Ok(Value::Real(*number as f64)),
            Value::Numeric(number) => match number.real() {
                real if real.is_finite() => Ok(Value::Real(real)),
                _ => Err(Problem::new(format!("{number} is out of range for {}", to.word()))),
            },
            value if dialect.is_sqlite() => {
                Ok(Value::Real(super::arithmetic::as_real(&number_of(value))))
            }
            Value::Text(text) => {
                real_of(text).map(Value::Real).ok_or_else(|| no_such(value, to, dialect))
            }
            _ => Err(no_such(value, to, dialect)),
        },
        Type::Bytes => match value {
            Value::Bytes(_) => Ok(value.clone()),
            Value::Text(text) => {
                let bytes =
                    text.strip_prefix("\\x").map_or_else(|| Some(text.as_bytes().into()), bytes_of);
                bytes.map(|it| Value::Bytes(it.into())).ok_or_else(|| no_such(value, to, dialect))
            }
            _ => Err(no_such(value, to, dialect)),
        },
        Type::Date => match value {
            Value::Date(_) => Ok(value.clone()),
            Value::Timestamp(moment) | Value::Zoned(moment) => {
                Ok(Value::Date(moment.div_euclid(DAY) as i32))
            }
            Value::Text(text) => calendar::day_and_clock(text)
                .map(|(day, ..)| Value::Date(day))
                .ok_or_else(|| no_such(value, to, dialect).hint(WRITTEN)),
            _ => Err(no_such(value, to, dialect)),
        },
        Type::Timestamp | Type::Zoned => {
            let moment = match value {
                Value::Timestamp(moment) | Value::Zoned(moment) => *moment,
                Value::Date(day) => i64::from(*day) * DAY,
                Value::Text(text) => calendar::moment(text, to == Type::Zoned)
                    .ok_or_else(|| no_such(value, to, dialect).hint(WRITTEN))?,
                _ => return Err(no_such(value, to, dialect)),
            };
            Ok(if to == Type::Zoned { Value::Zoned(moment) } else { Value::Timestamp(moment) })
        }
        Type::Interval => match value {
            Value::Interval(_) => Ok(value.clone()),
            Value::Text(text) => Interval::read(text).map(Value::Interval).ok_or_else(|| {
                no_such(value, to, dialect).hint("write it as '1 year 2 months 3 days 04:05:06'")
            }),
            _ => Err(no_such(value, to, dialect)),
        },
        Type::Decimal(size) => {
            let number = match value {
                Value::Numeric(number) => Some(number.clone()),
                Value::Integer(number) => Some(Decimal::from(*number)),
                Value::Real(number) => Decimal::of_real(*number),
                Value::Text(text) => Decimal::read(text)?,
                _ => None,
            };
            let number = number.ok_or_else(|| no_such(value, to, dialect))?;
            Ok(Value::Numeric(match size {
                Some((precision, scale)) => number.fitted(precision, scale)?,
                None => number,
            }))
        }
        Type::Numeric => Ok(match number_of(value) {
            Value::Real(number) => whole_if_exact(number),
            number => number,
        }),
    }
}

/// A UUID in its canonical form. As in PostgreSQL, it may have braces, and a hyphen after any four digits.
fn uuid(text: &str) -> Option<Value> {
    let text = text.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(text);
    let mut digits = text.replace('-', "").to_ascii_lowercase();
    let is_grouped = text.split('-').all(|it| !it.is_empty() && it.len() % 4 == 0);
    if !is_grouped || digits.len() != 32 || !digits.bytes().all(|it| it.is_ascii_hexdigit()) {
        return None;
    }
    [20, 16, 12, 8].into_iter().for_each(|at| digits.insert(at, '-'));
    Some(Value::text(&digits))
}

#[must_use]
pub fn bytes_of(digits: &str) -> Option<Vec<u8>> {
    if digits.len() % 2 == 1 || !digits.is_ascii() {
        return None;
    }
    let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

fn no_such(value: &Value, to: Type, dialect: Dialect) -> Problem {
    Problem::new(format!("'{}' is no {}", value.shown(dialect), to.word()))
}

fn whole(value: &Value, to: Type, dialect: Dialect) -> Outcome<Value> {
    let number = match value {
        Value::Integer(number) => *number,
        Value::Boolean(truth) => i64::from(*truth),
        value if dialect.is_sqlite() => match number_of(value) {
            Value::Real(number) => number as i64,
            Value::Integer(number) => number,
            _ => 0,
        },
        Value::Real(number) => {
            let rounded = round_even(*number);
            if !(-9.3e18..=9.2e18).contains(&rounded) {
                return Err(Problem::new(format!("{number} is out of range for {}", to.word())));
            }
            rounded as i64
        }
        Value::Numeric(number) => number
            .whole()
            .ok_or_else(|| Problem::new(format!("{number} is out of range for {}", to.word())))?,
        Value::Text(text) => text.trim().parse().map_err(|_| no_such(value, to, dialect))?,
        Value::Null => return Ok(Value::Null),
        _ => return Err(no_such(value, to, dialect)),
    };
    if !dialect.is_sqlite() && !fits(number, to) {
        return Err(Problem::new(format!("{number} is out of range for {}", to.word())));
    }
    Ok(Value::Integer(number))
}

fn fits(number: i64, kind: Type) -> bool {
    match kind {
        Type::SmallInt => i16::try_from(number).is_ok(),
        Type::Integer => i32::try_from(number).is_ok(),
        _ => true,
    }
}

pub fn fitted(value: Value, kind: Type) -> Outcome<Value> {
    match value {
        Value::Integer(number) if !fits(number, kind) => {
            Err(Problem::new(format!("{} out of range", kind.word()))
                .hint("a cast of one side makes it longer: x::bigint"))
        }
        value => Ok(value),
    }
}

/// Rejects overflow and underflow.
fn real_of(text: &str) -> Option<f64> {
    let text = text.trim();
    let number: f64 = text.parse().ok()?;
    let is_written = text.contains(|it: char| it.is_ascii_digit());
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let is_lost = number == 0.0 && mantissa.contains(|it| matches!(it, '1'..='9'));
    let is_far = number.is_infinite() && is_written;
    (!is_lost && !is_far).then_some(number)
}

/// Rounds half to even, as PostgreSQL does.
pub(super) fn round_even(number: f64) -> f64 {
    // Doubles of this magnitude have no fraction.
    const WHOLE: f64 = 4_503_599_627_370_496.0;
    if number.abs() >= WHOLE {
        return number;
    }
    if number < 0.0 { (number - WHOLE) + WHOLE } else { (number + WHOLE) - WHOLE }
}

fn whole_if_exact(number: f64) -> Value {
    let whole = number as i64;
    if whole as f64 == number && number.abs() < 9.2e18 {
        Value::Integer(whole)
    } else {
        Value::Real(number)
    }
}

/// SQLite's coercion: the numeric prefix of a string, or 0.
#[must_use]
pub fn number_of(value: &Value) -> Value {
    match value {
        Value::Text(text) => {
            let text = text.trim_start();
            let length = number_length(text);
            parse_number(&text[..length]).unwrap_or(Value::Integer(0))
        }
        Value::Boolean(truth) => Value::Integer((*truth).into()),
        Value::Bytes(bytes) => number_of(&Value::Text(String::from_utf8_lossy(bytes).into())),
        value => value.clone(),
    }
}

/// SQLite's NUMERIC affinity: converts a string only if all of it is a number.
#[must_use]
pub fn prefer_number(value: &Value) -> Value {
    let Value::Text(text) = value else { return value.clone() };
    let text = text.trim();
    if text.is_empty() || number_length(text) != text.len() {
        return value.clone();
    }
    match parse_number(text) {
        Some(Value::Real(number)) => whole_if_exact(number),
        Some(number) => number,
        None => value.clone(),
    }
}

fn number_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let digits = |from: usize| bytes[from..].iter().take_while(|it| it.is_ascii_digit()).count();
    let sign = usize::from(matches!(bytes.first(), Some(b'+' | b'-')));
    let whole = digits(sign);
    let mut end = sign + whole;
    let mut part = 0;
    if bytes.get(end) == Some(&b'.') {
        part = digits(end + 1);
        if whole + part > 0 {
            end += 1 + part;
        }
    }
    if whole + part == 0 {
        return 0;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        let power = digits((end + 1 + sign).min(bytes.len()));
        if power > 0 {
            end += 1 + sign + power;
        }
    }
    end
}

fn parse_number(text: &str) -> Option<Value> {
    if let Ok(number) = text.parse() {
        return Some(Value::Integer(number));
    }
    text.parse().ok().map(Value::Real)
}

/// PostgreSQL prints the shortest round-trip form, SQLite at most 15 digits.
#[must_use]
pub fn real_text(number: f64, dialect: Dialect) -> String {
    if number.is_nan() {
        return "NaN".into();
    }
    if number.is_infinite() {
        let word = if dialect.is_sqlite() { "Inf" } else { "Infinity" };
        return if number < 0.0 { format!("-{word}") } else { word.into() };
    }
    let scientific =
        if dialect.is_sqlite() { format!("{number:.14e}") } else { format!("{number:e}") };
    let (digits, power) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let power: i32 = power.parse().unwrap_or(0);
    let (sign, digits) = digits.strip_prefix('-').map_or(("", digits), |rest| ("-", rest));
    let digits = digits.replace('.', "");
    let digits = digits.trim_end_matches('0');
    let digits = if digits.is_empty() { "0" } else { digits };
    let plain = if (-4..15).contains(&power) {
        let before = usize::try_from(power + 1).unwrap_or(0);
        if power < 0 {
            format!("0.{}{digits}", "0".repeat(power.unsigned_abs() as usize - 1))
        } else if digits.len() <= before {
            format!("{digits}{}.0", "0".repeat(before - digits.len()))
        } else {
            format!("{}.{}", &digits[..before], &digits[before..])
        }
    } else {
        let rest = if digits.len() > 1 { &digits[1..] } else { "0" };
        let sign = if power < 0 { '-' } else { '+' };
        let dot = if digits.len() > 1 || dialect.is_sqlite() {
            format!(".{rest}")
        } else {
            String::new()
        };
        format!("{}{dot}e{sign}{:02}", &digits[..1], power.unsigned_abs())
    };
    let plain = match plain.strip_suffix(".0") {
        Some(whole) if !dialect.is_sqlite() => whole.to_string(),
        _ => plain,
    };
    format!("{sign}{plain}")
}
