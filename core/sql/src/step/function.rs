//! Scalar function implementations.

use crate::dialect::Dialect;
use crate::operator::Infix;
use crate::plan::Function;
use crate::problem::{Outcome, Problem};
use crate::value::{Toward, Type, Value, cast, cut, negate, number_of, operate, part_of, rounded};
use alloc::format;
use alloc::string::String;

const LONGEST: usize = 16 << 20;

pub(super) fn call(function: Function, given: &[Value], dialect: Dialect) -> Outcome<Value> {
    let text = |at: usize| -> String {
        given.get(at).map_or_else(String::new, |value| value.shown(dialect))
    };
    let knows_null = matches!(
        function,
        Function::Least
            | Function::Greatest
            | Function::Concat
            | Function::TypeOf
            | Function::NullIf
    );
    if !knows_null && given.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    let first = given.first().unwrap_or(&Value::Null);
    let second = given.get(1);
    let is_draw = matches!(function, Function::Uniform | Function::Zipf);
    if let (Value::Bytes(bytes), false) = (first, dialect.is_sqlite() || knows_null || is_draw) {
        let message = format!("{} takes no bytea", function.word());
        let length = Value::Integer(bytes.len() as i64);
        return if function == Function::Length { Ok(length) } else { Err(Problem::new(message)) };
    }
    Ok(match function {
        Function::Abs => match number(function, first, dialect)? {
            Value::Integer(number) if number < 0 => negate(&Value::Integer(number), dialect)?,
            Value::Real(number) => Value::Real(number.abs()),
            Value::Numeric(number) if number.is_negative() => Value::Numeric(number.negated()),
            number => number,
        },
        Function::NullIf => match second {
            Some(second) if !first.is_null() && first == second => Value::Null,
            _ => first.clone(),
        },
        Function::Coalesce => given.iter().find(|it| !it.is_null()).cloned().unwrap_or(Value::Null),
        Function::Uniform => super::draw::uniform(given)?,
        Function::Zipf => super::draw::zipf(given)?,
        Function::Length => Value::Integer(text(0).chars().count() as i64),
        Function::Lower => Value::Text(text(0).to_lowercase().into()),
        Function::Upper => Value::Text(text(0).to_uppercase().into()),
        Function::Substr => substr(&text(0), given, dialect)?,
        Function::Trim | Function::TrimLeft | Function::TrimRight => {
            let (text, letters) =
                (text(0), second.map_or_else(|| " ".into(), |it| it.shown(dialect)));
            let is_out = |letter: char| letters.contains(letter);
            let mut kept = text.as_str();
            if function != Function::TrimRight {
                kept = kept.trim_start_matches(is_out);
            }
            if function != Function::TrimLeft {
                kept = kept.trim_end_matches(is_out);
            }
            Value::text(kept)
        }
        Function::Replace => {
            let (text, from, to) = (text(0), text(1), text(2));
            let count = if from.is_empty() { 0 } else { text.matches(&from).count() };
            if count.saturating_mul(to.len()).saturating_add(text.len()) > LONGEST {
                return Err(Problem::new(format!("a text would be longer than {LONGEST} bytes")));
            }
            if count == 0 {
                Value::Text(text.into())
            } else {
                Value::Text(text.replace(&from, &to).into())
            }
        }
        Function::Round => {
            rounded(&number(function, first, dialect)?, second, Toward::Nearest, dialect)?
        }
        Function::Trunc => {
            rounded(&number(function, first, dialect)?, second, Toward::Zero, dialect)?
        }
        Function::Floor => {
            rounded(&number(function, first, dialect)?, None, Toward::Lesser, dialect)?
        }
        Function::Ceil => {
            rounded(&number(function, first, dialect)?, None, Toward::Greater, dialect)?
        }
        Function::Least | Function::Greatest => extreme(function, given, dialect),
        Function::Sign => {
            let number = number(function, first, dialect)?;
            let is_none = matches!(number, Value::Real(it) if it.is_nan());
            let sign = if is_none { 0 } else { number.cmp(&Value::Integer(0)) as i64 };
            match number {
                Value::Numeric(_) => Value::Numeric(sign.into()),
                _ if dialect.is_sqlite() => Value::Integer(sign),
                _ => Value::Real(sign as f64),
            }
        }
        Function::Mod => operate(Infix::Modulo, first, second.unwrap_or(&Value::Null), dialect)?,
        Function::Position => {
            let (text, part) = (text(0), text(1));
            let at = text.find(&part).map_or(0, |at| text[..at].chars().count() + 1);
            Value::Integer(at as i64)
        }
        Function::Concat => {
            let mut all = String::new();
            for (at, value) in given.iter().enumerate() {
                all += if value.is_null() { String::new() } else { text(at) }.as_str();
                if all.len() > LONGEST {
                    return Err(Problem::new(format!(
                        "a text would be longer than {LONGEST} bytes"
                    )));
                }
            }
            Value::Text(all.into())
        }
        Function::DatePart => {
            Value::Real(part_of(&text(0), second.unwrap_or(&Value::Null))?.real())
        }
        Function::Extract => Value::Numeric(part_of(&text(0), second.unwrap_or(&Value::Null))?),
        Function::DateTrunc => cut(&text(0), second.unwrap_or(&Value::Null))?,
        Function::MakeDate => {
            let part = |at: usize| cast(&given[at], Type::BigInt, dialect);
            let (year, month, day) = (part(0)?, part(1)?, part(2)?);
            let (year, month, day) =
                (year.shown(dialect), month.shown(dialect), day.shown(dialect));
            cast(&Value::Text(format!("{year:0>4}-{month}-{day}").into()), Type::Date, dialect)?
        }
        Function::TypeOf => Value::text(match first {
            Value::Null => "null",
            Value::Integer(_) | Value::Boolean(_) => "integer",
            Value::Real(_) | Value::Numeric(_) => "real",
            Value::Text(_) => "text",
            Value::Bytes(_) => "blob",
            Value::Date(_) | Value::Timestamp(_) | Value::Zoned(_) | Value::Interval(_) => "text",
        }),
    })
}

fn number(function: Function, value: &Value, dialect: Dialect) -> Outcome<Value> {
    match value {
        Value::Integer(_) | Value::Real(_) | Value::Numeric(_) => Ok(value.clone()),
        value if dialect.is_sqlite() => Ok(number_of(value)),
        value => {
            let message =
                format!("{} takes a number, not {}", function.word(), value.shown(dialect));
            Err(Problem::new(message))
        }
    }
}

/// The least or the greatest. SQLite gives NULL if one is NULL, PostgreSQL leaves NULL out.
fn extreme(function: Function, given: &[Value], dialect: Dialect) -> Value {
    if dialect.is_sqlite() && given.iter().any(Value::is_null) {
        return Value::Null;
    }
    let mut best = &Value::Null;
    for value in given.iter().filter(|it| !it.is_null()) {
        let is_better = if function == Function::Least { value < best } else { value > best };
        if best.is_null() || is_better {
            best = value;
        }
    }
    best.clone()
}

fn substr(text: &str, given: &[Value], dialect: Dialect) -> Outcome<Value> {
    let whole = |at: usize| -> Outcome<Option<i64>> {
        let Some(value) = given.get(at) else { return Ok(None) };
        match cast(value, Type::BigInt, dialect)? {
            Value::Integer(number) => Ok(Some(number)),
            _ => Ok(None),
        }
    };
    let (mut from, mut count) = (whole(1)?.unwrap_or(1), whole(2)?);
    if dialect.is_sqlite() {
        // A negative start counts from the end; a negative length goes backwards.
        let length = text.chars().count() as i64;
        if from < 0 {
            from = from.saturating_add(length + 1);
        } else if from == 0 {
            count = count.map(|it| if it > 0 { it - 1 } else { it });
            from = 1;
        }
        if let Some(back) = count.filter(|it| *it < 0) {
            (from, count) = (from.saturating_add(back), Some(back.saturating_neg()));
        }
    } else if count.is_some_and(|it| it < 0) {
        return Err(Problem::new("substr takes no negative length"));
    }
    let end = count.map_or(i64::MAX, |it| from.saturating_add(it));
    let (skip, end) = (from.max(1) - 1, end.max(1) - 1);
    let count = usize::try_from(end - skip).unwrap_or(0);
    let skip = usize::try_from(skip).unwrap_or(usize::MAX);
    Ok(Value::Text(text.chars().skip(skip).take(count).collect::<String>().into()))
}
