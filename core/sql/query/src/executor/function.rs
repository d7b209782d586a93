//! Evaluates the scalar functions that have their own variant of [`Function`].
//!
//! These are SQLite's dynamically typed functions, and the few that both dialects share. The typed
//! overloads of PostgreSQL are in the module `functions`, and are only dispatched from here.

use crate::functions::{check_length, to_lower, to_upper};
use crate::plan::Function;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Dialect, RoundingMode, SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity,
    binary_op, cast, coerce_to_number, negate, rounded,
};

/// Applies `function` to its evaluated arguments, whose number the binder has checked. Most
/// functions return NULL if any argument is NULL.
pub(crate) fn call(function: Function, args: &[Value], dialect: Dialect) -> SqlResult<Value> {
    let text_arg = |pos: usize| -> String {
        args.get(pos).map_or_else(String::new, |value| value.to_text(dialect))
    };
    if !accepts_null(function) && args.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    if dialect.is_sqlite()
        && let Some(result) = sqlite_override(function, args)?
    {
        return Ok(result);
    }
    let first = args.first().unwrap_or(&Value::Null);
    let second = args.get(1);
    let round = |digits: Option<&Value>, mode: RoundingMode| {
        rounded(&numeric_arg(function, first, dialect)?, digits, mode, dialect)
    };
    Ok(match function {
        Function::Composite(op) => super::composite::call(op, args)?,
        Function::Builtin(builtin) => builtin.call(args)?,
        Function::Abs => match numeric_arg(function, first, dialect)? {
            Value::Integer(number) if number < 0 => negate(&Value::Integer(number), dialect)?,
            Value::Real(number) => Value::Real(number.abs()),
            Value::Float4(number) => Value::Float4(number.abs()),
            Value::Numeric(number) if number.is_negative() => Value::Numeric(number.negated()),
            number => number,
        },
        Function::NullIf => match second {
            Some(second) if !first.is_null() && first == second => Value::Null,
            _ => first.clone(),
        },
        // `Executor::evaluate_call` handles these itself, before it evaluates their arguments.
        Function::Coalesce | Function::Sequence(_) => {
            return Err(shardlab_sql_value::error::protocol_error());
        }
        Function::SatisfiesHashPartition => crate::partitions::satisfies_hash_partition(args),
        Function::Uniform => super::random::uniform(args)?,
        Function::Zipf => super::random::zipf(args)?,
        Function::Length => Value::Integer(text_arg(0).chars().count() as i64),
        Function::Lower => {
            Value::Text(text_arg(0).chars().map(to_lower).collect::<String>().into())
        }
        Function::Upper => {
            Value::Text(text_arg(0).chars().map(to_upper).collect::<String>().into())
        }
        Function::Substr => match first {
            Value::Text(text) => substr(text, args, dialect)?,
            _ => substr(&text_arg(0), args, dialect)?,
        },
        Function::Trim | Function::TrimLeft | Function::TrimRight => {
            let chars = if second.is_some() { text_arg(1) } else { " ".into() };
            Value::text(trim(function, &text_arg(0), &chars))
        }
        Function::Replace => replace(text_arg(0), &text_arg(1), &text_arg(2))?,
        Function::Round => round(second, RoundingMode::Nearest)?,
        Function::Trunc => round(second, RoundingMode::TowardZero)?,
        Function::Floor => round(/* digits */ None, RoundingMode::Floor)?,
        Function::Ceil => round(/* digits */ None, RoundingMode::Ceiling)?,
        Function::Least | Function::Greatest => least_or_greatest(function, args, dialect),
        Function::Sign => sign(&numeric_arg(function, first, dialect)?, dialect),
        Function::Mod => {
            binary_op(BinaryOp::Modulo, first, second.unwrap_or(&Value::Null), dialect)?
        }
        Function::Position => {
            let (text, substring) = (text_arg(0), text_arg(1));
            let char_position = |byte_offset: usize| text[..byte_offset].chars().count() + 1;
            Value::Integer(text.find(&substring).map_or(0, char_position) as i64)
        }
        Function::Concat => {
            let mut result = String::new();
            for value in args.iter().filter(|value| !value.is_null()) {
                result += &value.to_text(dialect);
                check_length(result.len())?;
            }
            Value::Text(result.into())
        }
        Function::TypeOf => Value::text(match first {
            Value::Null => "null",
            Value::Integer(_) | Value::Boolean(_) => "integer",
            Value::Real(_) | Value::Numeric(_) => "real",
            Value::Bytes(_) => "blob",
            _ => "text",
        }),
    })
}

/// SQLite's result for a call on which it differs from the shared implementation; `None` otherwise.
fn sqlite_override(function: Function, args: &[Value]) -> SqlResult<Option<Value>> {
    let to_real = |value: &Value| cast(value, Type::Real, Dialect::Sqlite);
    let is_non_numeric =
        |value: &Value| matches!(apply_numeric_affinity(value), Value::Text(_) | Value::Bytes(_));
    Ok(Some(match (function, args) {
        // Positions in a blob count bytes, so it cannot be treated as text.
        (Function::Length, [Value::Bytes(bytes)]) => Value::Integer(bytes.len() as i64),
        (Function::Substr, [Value::Bytes(_), ..])
        | (Function::Position, [Value::Bytes(_), Value::Bytes(_)]) => {
            return Err(unsupported("substr or instr of a blob"));
        }
        (Function::Lower, [Value::Text(text)]) => Value::text(&text.to_ascii_lowercase()),
        (Function::Upper, [Value::Text(text)]) => Value::text(&text.to_ascii_uppercase()),
        (Function::Abs, [value @ (Value::Text(_) | Value::Bytes(_))]) => {
            call(function, &[to_real(value)?], Dialect::Sqlite)?
        }
        // Unlike the operators, these functions do not settle for a string's numeric prefix.
        (
            Function::Sign | Function::Floor | Function::Ceil | Function::Trunc | Function::Mod,
            _,
        ) if args.iter().any(is_non_numeric) => Value::Null,
        // Unlike `%`, `mod` does not truncate its operands to integers.
        (Function::Mod, [dividend, divisor]) => match (to_real(dividend)?, to_real(divisor)?) {
            (Value::Real(dividend), Value::Real(divisor)) if !(dividend % divisor).is_nan() => {
                Value::Real(dividend % divisor)
            }
            _ => Value::Null,
        },
        _ => return Ok(None),
    }))
}

/// Whether `function` must see its NULL arguments. Any other function returns NULL for them.
fn accepts_null(function: Function) -> bool {
    matches!(
        function,
        Function::Builtin(_)
            | Function::Composite(_)
            | Function::Least
            | Function::Greatest
            | Function::Concat
            | Function::TypeOf
            | Function::NullIf
            | Function::SatisfiesHashPartition
    )
}

fn sign(number: &Value, dialect: Dialect) -> Value {
    let is_nan = matches!(number, Value::Real(real) if real.is_nan());
    // An `Ordering` converts to -1, 0 or 1.
    let sign = if is_nan { 0 } else { number.cmp(&Value::Integer(0)) as i64 };
    match number {
        Value::Numeric(_) => Value::Numeric(sign.into()),
        _ if dialect.is_sqlite() => Value::Integer(sign),
        _ => Value::Real(sign as f64),
    }
}

/// Removes all characters in `chars` from the ends of `text` that `function` names.
fn trim<'t>(function: Function, mut text: &'t str, chars: &str) -> &'t str {
    // Searching `chars` itself for each character of `text` would take quadratic time.
    let listed: BTreeSet<char> = chars.chars().collect();
    let is_trimmed = |character: char| listed.contains(&character);
    if function != Function::TrimRight {
        text = text.trim_start_matches(is_trimmed);
    }
    if function != Function::TrimLeft {
        text = text.trim_end_matches(is_trimmed);
    }
    text
}

fn replace(text: String, from: &str, to: &str) -> SqlResult<Value> {
    let count = if from.is_empty() { 0 } else { text.matches(from).count() };
    // Check the result's length before allocating it.
    let kept_bytes = text.len() - count * from.len();
    check_length(count.saturating_mul(to.len()).saturating_add(kept_bytes))?;
    let result = if count == 0 { text } else { text.replace(from, to) };
    Ok(Value::Text(result.into()))
}

/// The argument as a number. SQLite converts other values, and PostgreSQL rejects them.
fn numeric_arg(function: Function, value: &Value, dialect: Dialect) -> SqlResult<Value> {
    match value {
        Value::Float4(number) if function != Function::Abs => Ok(Value::Real(f64::from(*number))),
        Value::Float4(_) | Value::Integer(_) | Value::Real(_) | Value::Numeric(_) => {
            Ok(value.clone())
        }
        value if dialect.is_sqlite() => Ok(coerce_to_number(value)),
        value => {
            let message = format!(
                "function {} requires a numeric argument, found \"{}\"",
                function.name(),
                value.to_text(dialect)
            );
            Err(SqlError::new(SqlState::UndefinedFunction, message))
        }
    }
}

/// SQLite returns NULL if any argument is NULL; PostgreSQL ignores NULL arguments.
fn least_or_greatest(function: Function, args: &[Value], dialect: Dialect) -> Value {
    if dialect.is_sqlite() && args.iter().any(Value::is_null) {
        return Value::Null;
    }
    let mut best = &Value::Null;
    for value in args.iter().filter(|arg| !arg.is_null()) {
        let is_better = match function {
            // Of equal values, such as 1 and 1.0, only SQLite's `min` returns the last.
            Function::Least if dialect.is_sqlite() => value <= best,
            Function::Least => value < best,
            _ => value > best,
        };
        if best.is_null() || is_better {
            best = value;
        }
    }
    best.clone()
}

/// `substr(text, start[, count])`, where positions count characters from 1.
fn substr(text: &str, args: &[Value], dialect: Dialect) -> SqlResult<Value> {
    let integer_arg = |pos: usize| -> SqlResult<Option<i64>> {
        let Some(value) = args.get(pos) else { return Ok(None) };
        match cast(value, Type::BigInt, dialect)? {
            Value::Integer(number) => Ok(Some(number)),
            _ => Ok(None),
        }
    };
    let (mut start, mut count) = (integer_arg(1)?.unwrap_or(1), integer_arg(2)?);
    if dialect.is_sqlite() {
        // A negative start counts from the end; a negative length goes backwards.
        let length = text.chars().count() as i64;
        if start < 0 {
            start = start.saturating_add(length + 1);
        } else if start == 0 {
            // Position 0 lies before the first character, but still uses up one of `count`.
            count = count.map(|count| if count > 0 { count - 1 } else { count });
            start = 1;
        }
        if let Some(negative_count) = count.filter(|count| *count < 0) {
            start = start.saturating_add(negative_count);
            count = Some(negative_count.saturating_neg());
        }
    } else if count.is_some_and(|count| count < 0) {
        return Err(SqlError::new(
            SqlState::SubstringError,
            "negative substring length not allowed",
        ));
    }
    // The result covers the positions `start..end`. Those before 1 use up `count`, but select
    // nothing: `substr('abc', -1, 3)` covers -1, 0 and 1, and so returns 'a' in PostgreSQL.
    let end = count.map_or(i64::MAX, |count| start.saturating_add(count));
    let first_position = start.max(1);
    let selected = end.max(first_position) - first_position;
    let count = usize::try_from(selected).unwrap_or(usize::MAX);
    let skip = usize::try_from(first_position - 1).unwrap_or(usize::MAX);
    let rest = &text[byte_offset(text, skip)..];
    Ok(Value::text(&rest[..byte_offset(rest, count)]))
}

/// The length in bytes of the first `chars` characters of `text`, or of all if it has fewer.
fn byte_offset(text: &str, chars: usize) -> usize {
    text.char_indices().nth(chars).map_or(text.len(), |(offset, _)| offset)
}
