//! `format`, quoting and other functions that take values of any type.

use super::Param::Any;
use super::args::Args;
use super::{Builtin, INT, TEXT, check_length, count, invalid_parameter, text};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_sql_syntax::is_postgres_keyword;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("format", &[TEXT], TEXT, format),
    Builtin::scalar("format", &[TEXT, Any], TEXT, format).variadic().non_strict(),
    Builtin::scalar("concat_ws", &[TEXT, Any], TEXT, concat_ws).variadic().non_strict(),
    Builtin::scalar("quote_ident", &[TEXT], TEXT, |args| text(&quote_ident(args.text(0)?))),
    Builtin::scalar("quote_literal", &[Any], TEXT, quote_as_text),
    Builtin::scalar("quote_nullable", &[Any], TEXT, quote_as_text).non_strict(),
    Builtin::scalar("num_nulls", &[Any], INT, |args| count(null_count(args)))
        .variadic()
        .non_strict(),
    Builtin::scalar("num_nonnulls", &[Any], INT, |args| count(args.len() - null_count(args)))
        .variadic()
        .non_strict(),
];

fn null_count(args: &[Value]) -> usize {
    args.iter().filter(|arg| arg.is_null()).count()
}

/// Joins the arguments after the first, which is the separator. NULLs are skipped.
fn concat_ws(args: &[Value]) -> SqlResult<Value> {
    let Value::Text(separator) = &args[0] else { return Ok(Value::Null) };
    let mut result = String::new();
    for (pos, value) in args[1..].iter().filter(|value| !value.is_null()).enumerate() {
        result += if pos == 0 { "" } else { separator };
        result += &value.to_text(Dialect::Postgres);
        check_length(result.len())?;
    }
    text(&result)
}

/// Quotes `name` unless PostgreSQL could read it bare. The syntax crate's `quote_identifier` is not
/// used, because it also quotes `if` and escapes control characters, which PostgreSQL does not.
fn quote_ident(name: &str) -> String {
    let is_plain = name.starts_with(|ch: char| !ch.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if is_plain && !is_postgres_keyword(name) {
        name.into()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// A string literal for `value`, or the keyword NULL. A backslash needs the form `E'…'`.
fn quote_nullable(value: &Value) -> String {
    let escaped = value.to_text(Dialect::Postgres).replace('\'', "''").replace('\\', "\\\\");
    let prefix = if escaped.contains('\\') { "E" } else { "" };
    if value.is_null() { "NULL".into() } else { format!("{prefix}'{escaped}'") }
}

fn quote_as_text(args: &[Value]) -> SqlResult<Value> {
    text(&quote_nullable(&cast(&args[0], Type::Text, Dialect::Postgres)?))
}

/// `format(template, args…)` copies the template and expands each `%` specifier. For example,
/// `format('%2$s = %1$L', 'x', 'key')` is `key = 'x'`.
fn format(args: &[Value]) -> SqlResult<Value> {
    let Value::Text(template) = &args[0] else { return Ok(Value::Null) };
    let mut formatter = Formatter { rest: template, args, last_used: 0, widths: BTreeMap::new() };
    let mut result = String::new();
    while let Some((literal, rest)) = formatter.rest.split_once('%') {
        formatter.rest = rest;
        result += literal;
        result += &formatter.expand_specifier()?;
        check_length(result.len())?;
    }
    text(&(result + formatter.rest))
}

/// The state of one call of `format`.
struct Formatter<'a> {
    /// The unread part of the template, which is `args[0]`.
    rest: &'a str,
    args: &'a [Value],
    /// The index in `args` of the latest argument used. A specifier without a position takes the
    /// next.
    last_used: usize,
    /// The arguments that have been read as widths, by index. Parsing a long one again for each
    /// specifier would take quadratic time.
    widths: BTreeMap<usize, i64>,
}

impl<'a> Formatter<'a> {
    /// Consumes `ch` if it comes next.
    fn eat(&mut self, ch: char) -> bool {
        let Some(rest) = self.rest.strip_prefix(ch) else { return false };
        self.rest = rest;
        true
    }

    /// Consumes a number if `suffix` follows it.
    fn eat_number(&mut self, suffix: &str) -> SqlResult<Option<i32>> {
        let (digits, rest) =
            self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        if digits.is_empty() {
            return Ok(None);
        }
        let Some(rest) = rest.strip_prefix(suffix) else { return Ok(None) };
        self.rest = rest;
        digits
            .parse()
            .map(Some)
            .map_err(|_| SqlError::new(SqlState::NumericValueOutOfRange, "number is out of range"))
    }

    /// The argument at an explicit `position`, or else the next one.
    fn argument(&mut self, position: Option<i32>) -> SqlResult<&'a Value> {
        if position == Some(0) {
            return Err(invalid_parameter("format() arguments are numbered from 1"));
        }
        self.last_used = position.map_or(self.last_used + 1, |position| position as usize);
        self.args
            .get(self.last_used)
            .ok_or_else(|| invalid_parameter("too few arguments for format()"))
    }

    /// Reads a width, which is a number, or `*` or `*position$` to take it from an argument. A
    /// missing or NULL width is 0.
    fn width(&mut self) -> SqlResult<i64> {
        if !self.eat('*') {
            return Ok(self.eat_number("")?.unwrap_or(0).into());
        }
        let position = self.eat_number("$")?;
        let argument = self.argument(position)?;
        if let Some(width) = self.widths.get(&self.last_used) {
            return Ok(*width);
        }
        let digits = cast(argument, Type::Text, Dialect::Postgres)?;
        let width = match cast(&digits, Type::Integer, Dialect::Postgres)? {
            Value::Integer(width) => width,
            _ => 0,
        };
        self.widths.insert(self.last_used, width);
        Ok(width)
    }

    /// Expands `[position$][-][width]type`, where the type is `s` for a string, `L` for a quoted
    /// literal or `I` for a quoted identifier.
    fn expand_specifier(&mut self) -> SqlResult<String> {
        if self.eat('%') {
            return Ok("%".into());
        }
        let position = self.eat_number("$")?;
        let is_left_aligned = self.eat('-');
        // PostgreSQL lets the flag be repeated.
        while self.eat('-') {}
        let width = self.width()?;
        let value = self.argument(position)?;
        let field = if self.eat('s') {
            value.to_text(Dialect::Postgres)
        } else if self.eat('L') {
            quote_nullable(value)
        } else if self.eat('I') {
            if value.is_null() {
                let message = "null values cannot be formatted as an SQL identifier";
                return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
            }
            quote_ident(&value.to_text(Dialect::Postgres))
        } else {
            return Err(invalid_parameter("unrecognized format() type specifier"));
        };
        let missing = (width.unsigned_abs() as usize).saturating_sub(field.chars().count());
        check_length(missing)?;
        let padding = " ".repeat(missing);
        Ok(if is_left_aligned || width < 0 { field + &padding } else { padding + &field })
    }
}
