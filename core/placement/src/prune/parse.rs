//! Parses the filter of an `explain` command, such as `region in (eu, us) and user = 17`.
//!
//! A filter is a list of conditions joined by `and`. Each compares a column with one value, or with
//! a list of values after `in` or `not in`. The parent module prunes partitions with the result.

use super::{ColumnPredicate, Condition};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

/// Ends the syntax errors about operators and values.
const EXAMPLE: &str = "for example, `region = eu and month >= 2026-03`";
const QUOTES: [char; 2] = ['"', '\''];

/// Parses conditions such as `region = eu and day >= 2026-03`.
///
/// # Errors
///
/// Returns a message describing the syntax error.
pub fn parse_conditions(text: &str) -> Result<Vec<Condition>, String> {
    check_quoted_values(text)?;
    let tokens = tokenize(text);
    let mut tokens = tokens.iter().map(|token| token.trim_matches(QUOTES)).peekable();
    let mut conditions = Vec::new();
    while let Some(column) = tokens.next() {
        let predicate = parse_predicate(column, &mut tokens)?;
        conditions.push(Condition { column: column.into(), predicate });
        match tokens.next() {
            None => break,
            Some("and") if tokens.peek().is_none() => {
                return Err(String::from("expected a condition after `and`, found end of line"));
            }
            Some("and") => {}
            Some(other) => return Err(format!("expected `and` or end of line, found `{other}`")),
        }
    }
    Ok(conditions)
}

/// Refuses a quoted value that `tokenize` would take apart, such as `"eu,us"`.
fn check_quoted_values(text: &str) -> Result<(), String> {
    let is_separator = |character: char| character.is_whitespace() || "<>=(),".contains(character);
    let mut rest = text;
    let mut quoted_values = core::iter::from_fn(|| {
        let (quote, after_quote) = rest[rest.find(QUOTES)?..].split_at(1);
        let (value, after_value) = after_quote.split_once(quote)?;
        rest = after_value;
        Some(value)
    });
    match quoted_values.find(|value| value.contains(is_separator)) {
        Some(value) => Err(format!(
            "expected a value without spaces, commas, parentheses or operators, found `{value}`"
        )),
        None => Ok(()),
    }
}

/// Splits text at white space and around operators and punctuation.
fn tokenize(text: &str) -> Vec<String> {
    let spaced = ["<=", ">=", "!=", "(", ")", ","]
        .into_iter()
        .fold(String::from(text), |text, symbol| text.replace(symbol, &format!(" {symbol} ")));
    // Split off the single-character operators.
    let mut tokens: Vec<String> = Vec::new();
    for token in spaced.split_whitespace() {
        if matches!(token, "<=" | ">=" | "!=") {
            tokens.push(token.into());
            continue;
        }
        let mut rest = token;
        while let Some(offset) = rest.find(['<', '>', '=']) {
            if offset > 0 {
                tokens.push(rest[..offset].into());
            }
            tokens.push(rest[offset..=offset].into());
            rest = &rest[offset + 1..];
        }
        if !rest.is_empty() {
            tokens.push(rest.into());
        }
    }
    tokens
}

/// Parses the operator and the values that follow `column`.
fn parse_predicate<'t>(
    column: &str,
    tokens: &mut impl Iterator<Item = &'t str>,
) -> Result<ColumnPredicate, String> {
    let Some(operator) = tokens.next() else {
        return Err(format!("expected an operator after `{column}`, found end of line; {EXAMPLE}"));
    };
    match operator {
        "in" => Ok(ColumnPredicate::In(parse_list(tokens)?)),
        "not" => match tokens.next().unwrap_or("") {
            "in" => Ok(ColumnPredicate::NotIn(parse_list(tokens)?)),
            other => Err(format!("expected `in` after `not`, found `{other}`; {EXAMPLE}")),
        },
        _ => parse_comparison(operator, tokens.next()),
    }
}

/// `value` is the token after the operator, or `None` at the end of the line.
fn parse_comparison(operator: &str, value: Option<&str>) -> Result<ColumnPredicate, String> {
    let value = parse_value(operator, value);
    match operator {
        "=" => Ok(ColumnPredicate::In(Rc::from([value?]))),
        "!=" => Ok(ColumnPredicate::NotIn(Rc::from([value?]))),
        ">=" => Ok(ColumnPredicate::AtLeast(value?)),
        "<" => Ok(ColumnPredicate::Below(value?)),
        // Appending NUL gives a string's immediate successor.
        ">" => Ok(ColumnPredicate::AtLeast(format!("{}\0", value?).into())),
        "<=" => Ok(ColumnPredicate::Below(format!("{}\0", value?).into())),
        _ => Err(format!(
            "expected one of `=`, `!=`, `<`, `<=`, `>`, `>=`, `in`, found `{operator}`"
        )),
    }
}

/// Parses a parenthesized list of values, such as `(eu, us)`.
fn parse_list<'t>(tokens: &mut impl Iterator<Item = &'t str>) -> Result<Rc<[Rc<str>]>, String> {
    if tokens.next() != Some("(") {
        return Err(String::from("expected `(` after `in`; for example, `region in (eu, us)`"));
    }
    let mut values: Vec<Rc<str>> = Vec::new();
    let mut separator = "(";
    loop {
        let token = tokens.next();
        // The list may be empty, or end with a comma.
        if token == Some(")") {
            return Ok(values.into());
        }
        values.push(parse_value(separator, token)?);
        match tokens.next() {
            Some(")") => return Ok(values.into()),
            Some(",") => separator = ",",
            Some(other) => return Err(format!("expected `,` or `)`, found `{other}`")),
            None => return Err(String::from("expected `)`, found end of line")),
        }
    }
}

/// Checks that `token`, which follows the symbol `previous`, is a value.
fn parse_value(previous: &str, token: Option<&str>) -> Result<Rc<str>, String> {
    match token {
        None => Err(format!("expected a value after `{previous}`, found end of line; {EXAMPLE}")),
        Some(symbol @ ("=" | "!=" | "<" | "<=" | ">" | ">=" | "(" | ")" | ",")) => {
            Err(format!("expected a value after `{previous}`, found `{symbol}`; {EXAMPLE}"))
        }
        Some(value) => Ok(Rc::from(value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_conditions_are_rejected() {
        for text in [
            "region",
            "region =",
            "region in eu",
            "region in (eu",
            "a = b or c = d",
            "a ~ b",
            "a not = b",
            "a = =",
            "a = b and",
            "a in (b and c = d)",
            "a in (b, =)",
            "a in ('b,c')",
            "a in (\"b,c\")",
        ] {
            assert!(parse_conditions(text).is_err(), "{text}");
        }
    }
}
