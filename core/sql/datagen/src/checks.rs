//! Proposes values that may satisfy a CHECK constraint.
//!
//! A constraint can be any expression, so solving it is impractical. Its literals, however, are
//! usually close to a solution. For `CHECK (quantity > 10)`, the candidates are 9, 10 and 11, and
//! the caller lets the engine decide which of them pass.

use alloc::vec::Vec;
use shardlab_sql::executor::ResourceMeter;
use shardlab_sql::parse::find_identifier;
use shardlab_sql::parse::scanner::{Class, Syntax, scan};
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Dialect, Value};

/// Whether the condition `check` names a column, outside its strings and comments.
pub(crate) fn mentions_column(check: &str, column: &str) -> bool {
    !find_identifier(check, column).is_empty()
}

/// The literals of a condition and the integers next to its numbers, as far as they fit a type.
pub(crate) fn candidates(check: &str, declared: &DeclaredType) -> Vec<Value> {
    let mut literals = Vec::new();
    let mut follows_minus = false;
    for token in scan(check) {
        match token.class {
            Class::Text => literals.push(Value::text(&token.value(Syntax::Postgres))),
            Class::Number => {
                let sign = if follows_minus { "-" } else { "" };
                literals.extend(number_and_neighbors(&[sign, token.text].concat()));
            }
            _ => {}
        }
        follows_minus = token.text == "-";
    }
    literals
        .iter()
        .filter_map(|literal| {
            declared.cast(literal, Dialect::Postgres, &ResourceMeter::default()).ok()
        })
        .collect()
}

/// A numeric literal, between the integers before and after its integer part. A fraction is
/// returned as text, which the cast to the column's type reads without loss.
fn number_and_neighbors(number: &str) -> Vec<Value> {
    let integer_part = number.split('.').next().and_then(|digits| digits.parse::<i64>().ok());
    let Some(integer) = integer_part else { return [Value::text(number)].into() };
    let exact = if number.contains('.') { Value::text(number) } else { Value::Integer(integer) };
    let (before, after) = (integer.saturating_sub(1), integer.saturating_add(1));
    [Value::Integer(before), exact, Value::Integer(after)].into()
}
