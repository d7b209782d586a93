//! Finds a plausible literal for each parameter of a template, without looking at any rows.
//!
//! `arguments` and `scenario` take most arguments from rows. A parameter that belongs to no column
//! gets a fallback from here instead. The preceding words decide where they can, so the `$1` of
//! `LIMIT $1` becomes 10. Otherwise the fallback is a value of the type that the engine infers.

use super::SESSION;
use alloc::collections::BTreeMap;
use alloc::{string::String, vec::Vec};
use shardlab_lab_sql::parts::shape::literal;
use shardlab_sql::value::{Array, Type};
use shardlab_sql::{Dialect, Value, parse::lexemes};
use shardlab_sql_datagen::Values;

/// The assumed length of array arguments.
pub(super) const ARRAY_LENGTH: usize = 3;

/// What a template's text and types reveal about one of its parameters.
pub(super) struct Parameter {
    pub(super) is_array: bool,
    pub(super) is_text: bool,
    /// A literal that suits the parameter's type and context.
    pub(super) fallback: String,
}

/// Describes the parameters of a template, starting with `$1`.
pub(super) fn parameters(sql: &str, values: &mut Values) -> Vec<Parameter> {
    let described = values.cluster.describe(SESSION, sql, &[]);
    let types = described.map_or_default(|statement| statement.parameter_types);
    let lowercase = sql.to_ascii_lowercase();
    let tokens = lexemes(&lowercase, Dialect::Postgres).unwrap_or_default();
    // By parameter, the tokens before its last use.
    let mut contexts = BTreeMap::new();
    for (index, token) in tokens.iter().enumerate() {
        if let Some(parameter) = parameter_position(token) {
            contexts.insert(parameter, &tokens[..index]);
        }
    }
    let describe = |parameter: usize| {
        let data_type = types.get(parameter).copied().flatten();
        let by_context = contexts.get(&parameter).and_then(|tokens| literal_after(tokens));
        let fallback = match (by_context, data_type) {
            (Some(text), _) => text.into(),
            (None, Some(data_type)) => literal(&value_of_type(data_type, values)),
            // The engine could not describe the statement. A quoted literal fits the most types.
            (None, None) if types.is_empty() => "'1'".into(),
            (None, None) => "1".into(),
        };
        // The engine infers no type for a LIKE pattern. As in EXECUTE, such a parameter is text.
        let is_text = matches!(types.get(parameter), Some(None | Some(Type::Text)));
        Parameter { is_array: data_type.is_some_and(Type::is_array), is_text, fallback }
    };
    let count = contexts.keys().next_back().map_or(0, |last| last + 1);
    (0..count).map(describe).collect()
}

/// 0 for the token `$1`, and so on.
fn parameter_position(token: &str) -> Option<usize> {
    token.strip_prefix('$')?.parse::<u16>().ok()?.checked_sub(1).map(usize::from)
}

/// A literal to follow `tokens`, in the places where not every value of the type makes sense.
fn literal_after(tokens: &[&str]) -> Option<&'static str> {
    match tokens {
        [.., "limit"] => Some("10"),
        [.., "offset"] => Some("0"),
        [.., "escape"] => Some("'!'"),
        [.., "zone"] => Some("'UTC'"),
        [.., "interval"] => Some("'1 day'"),
        [.., "date" | "timestamp"] => Some("'2025-01-01'"),
        [.., "date_trunc" | "date_part" | "extract", "("] => Some("'day'"),
        _ => None,
    }
}

fn value_of_type(data_type: Type, values: &mut Values) -> Value {
    let scalar = data_type.element().unwrap_or(data_type);
    let name = values.cluster.gateway().catalog().declared_type(scalar).sql_name();
    if data_type.is_array() {
        array((1..=ARRAY_LENGTH as u64).map(|number| values.nth(&name, number)).collect())
    } else {
        values.nth(&name, 1)
    }
}

/// The array is only printed as a literal, so its element type does not matter.
pub(super) fn array(elements: Vec<Value>) -> Value {
    Value::Array(Array::new(Type::Text, elements).into())
}
