//! Scalar function implementations.

use crate::SqlState;
use crate::dialect::Dialect;
use crate::error::{SqlError, SqlResult};
use crate::operator::BinaryOp;
use crate::plan::Function;
use crate::value::{
    RoundingMode, Type, Value, binary_op, cast, coerce_to_number, date_trunc, extract_field,
    negate, rounded,
};
use alloc::format;
use alloc::string::String;

const MAX_TEXT_BYTES: usize = 16 << 20;

pub(super) fn call(function: Function, args: &[Value], dialect: Dialect) -> SqlResult<Value> {
    let text = |pos: usize| -> String {
        args.get(pos).map_or_else(String::new, |value| value.to_text(dialect))
    };
    let accepts_null = matches!(
        function,
        Function::Least
            | Function::Greatest
            | Function::Concat
            | Function::TypeOf
            | Function::NullIf
    );
    if !accepts_null && args.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    let first = args.first().unwrap_or(&Value::Null);
    let second = args.get(1);
    let is_random = matches!(function, Function::Uniform | Function::Zipf);
    if let (Value::Bytes(bytes), false) = (first, dialect.is_sqlite() || accepts_null || is_random)
    {
        let message = format!("function {}(bytea) does not exist", function.name());
        let length = Value::Integer(bytes.len() as i64);
        return if function == Function::Length { Ok(length) } else { Err(SqlError::new(SqlState::UndefinedFunction, message)) };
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
        Function::Coalesce => args.iter().find(|it| !it.is_null()).cloned().unwrap_or(Value::Null),
        Function::Uniform => super::random::uniform(args)?,
        Function::Zipf => super::random::zipf(args)?,
        Function::Length => Value::Integer(text(0).chars().count() as i64),
        Function::Lower => Value::Text(text(0).to_lowercase().into()),
        Function::Upper => Value::Text(text(0).to_uppercase().into()),
        Function::Substr => substr(&text(0), args, dialect)?,
        Function::Trim | Function::TrimLeft | Function::TrimRight => {
            let (text, chars) =
                (text(0), second.map_or_else(|| " ".into(), |it| it.to_text(dialect)));
            let is_trimmed = |ch: char| chars.contains(ch);
            let mut trimmed = text.as_str();
            if function != Function::TrimRight {
                trimmed = trimmed.trim_start_matches(is_trimmed);
            }
            if function != Function::TrimLeft {
                trimmed = trimmed.trim_end_matches(is_trimmed);
            }
            Value::text(trimmed)
        }
        Function::Replace => {
            let (text, from, to) = (text(0), text(1), text(2));
            let count = if from.is_empty() { 0 } else { text.matches(&from).count() };
            if count.saturating_mul(to.len()).saturating_add(text.len()) > MAX_TEXT_BYTES {
                return Err(string_too_long_error());
            }
            if count == 0 {
                Value::Text(text.into())
            } else {
                Value::Text(text.replace(&from, &to).into())
            }
        }
        Function::Round => {
            rounded(&number(function, first, dialect)?, second, RoundingMode::Nearest, dialect)?
        }
        Function::Trunc => {
            rounded(&number(function, first, dialect)?, second, RoundingMode::Zero, dialect)?
        }
        Function::Floor => {
            rounded(&number(function, first, dialect)?, None, RoundingMode::Floor, dialect)?
        }
        Function::Ceil => {
            rounded(&number(function, first, dialect)?, None, RoundingMode::Ceiling, dialect)?
        }
        Function::Least | Function::Greatest => extreme(function, args, dialect),
        Function::Sign => {
            let number = number(function, first, dialect)?;
            let is_nan = matches!(number, Value::Real(it) if it.is_nan());
            let sign = if is_nan { 0 } else { number.cmp(&Value::Integer(0)) as i64 };
            match number {
                Value::Numeric(_) => Value::Numeric(sign.into()),
                _ if dialect.is_sqlite() => Value::Integer(sign),
                _ => Value::Real(sign as f64),
            }
        }
        Function::Mod => {
            binary_op(BinaryOp::Modulo, first, second.unwrap_or(&Value::Null), dialect)?
        }
        Function::Position => {
            let (text, part) = (text(0), text(1));
            let pos = text.find(&part).map_or(0, |pos| text[..pos].chars().count() + 1);
            Value::Integer(pos as i64)
        }
        Function::Concat => {
            let mut result = String::new();
            for (pos, value) in args.iter().enumerate() {
                result += if value.is_null() { String::new() } else { text(pos) }.as_str();
                if result.len() > MAX_TEXT_BYTES {
                    return Err(string_too_long_error());
                }
            }
            Value::Text(result.into())
        }
        Function::DatePart => {
            Value::Real(extract_field(&text(0), second.unwrap_or(&Value::Null))?.to_f64())
        }
        Function::Extract => {
            Value::Numeric(extract_field(&text(0), second.unwrap_or(&Value::Null))?)
        }
        Function::DateTrunc => date_trunc(&text(0), second.unwrap_or(&Value::Null))?,
        Function::MakeDate => {
            let part = |pos: usize| cast(&args[pos], Type::BigInt, dialect);
            let (year, month, day) = (part(0)?, part(1)?, part(2)?);
            let (year, month, day) =
                (year.to_text(dialect), month.to_text(dialect), day.to_text(dialect));
            cast(&Value::Text(format!("{year:0>4}-{month}-{day}").into()), Type::Date, dialect)?
        }
        Function::TypeOf => Value::text(match first {
            Value::Null => "null",
            Value::Integer(_) | Value::Boolean(_) => "integer",
            Value::Real(_) | Value::Numeric(_) => "real",
            Value::Text(_) => "text",
            Value::Bytes(_) => "blob",
            Value::Date(_) | Value::Timestamp(_) | Value::TimestampTz(_) | Value::Interval(_) => {
                "text"
            }
        }),
    })
}

fn string_too_long_error() -> SqlError {
    let message = format!("string length exceeds the maximum of {MAX_TEXT_BYTES} bytes");
    SqlError::new(SqlState::ProgramLimitExceeded, message)
}

fn number(function: Function, value: &Value, dialect: Dialect) -> SqlResult<Value> {
    match value {
        Value::Integer(_) | Value::Real(_) | Value::Numeric(_) => Ok(value.clone()),
        value if dialect.is_sqlite() => Ok(coerce_to_number(value)),
        value => {
            let message =
                format!("function {} requires a numeric argument, found \"{}\"", function.name(), value.to_text(dialect));
            Err(SqlError::new(SqlState::UndefinedFunction, message))
        }
    }
}

/// SQLite returns NULL if any argument is NULL; PostgreSQL ignores NULL arguments.
fn extreme(function: Function, args: &[Value], dialect: Dialect) -> Value {
    if dialect.is_sqlite() && args.iter().any(Value::is_null) {
        return Value::Null;
    }
    let mut best = &Value::Null;
    for value in args.iter().filter(|it| !it.is_null()) {
        let is_better = if function == Function::Least { value < best } else { value > best };
        if best.is_null() || is_better {
            best = value;
        }
    }
    best.clone()
}

fn substr(text: &str, args: &[Value], dialect: Dialect) -> SqlResult<Value> {
    let integer_arg = |pos: usize| -> SqlResult<Option<i64>> {
        let Some(value) = args.get(pos) else { return Ok(None) };
        match cast(value, Type::BigInt, dialect)? {
            Value::Integer(number) => Ok(Some(number)),
            _ => Ok(None),
        }
    };
    let (mut from, mut count) = (integer_arg(1)?.unwrap_or(1), integer_arg(2)?);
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
        return Err(SqlError::new(SqlState::SubstringError, "negative substring length not allowed"));
    }
    let end = count.map_or(i64::MAX, |it| from.saturating_add(it));
    let (skip, end) = (from.max(1) - 1, end.max(1) - 1);
    let count = usize::try_from(end - skip).unwrap_or(0);
    let skip = usize::try_from(skip).unwrap_or(usize::MAX);
    Ok(Value::Text(text.chars().skip(skip).take(count).collect::<String>().into()))
}
