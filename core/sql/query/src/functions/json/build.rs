//! Constructors of JSON documents. Each builds the `json` text, which its `jsonb` variant parses.
//!
//! The text of a `json` value is visible to clients, so it has exactly PostgreSQL's spacing, as in
//! `{"a" : 1, "b" : 2}`.

use super::{JSON, JSONB, array_arg, dimension_error, flag_arg, invalid, list_arg};
use crate::functions::Param::{Any, AnyArray, Of};
use crate::functions::{BOOL, Builtin, TEXT_ARRAY};
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::json::{Json, RawNode, check_size, json_key, to_json_text};
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

pub(crate) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("to_jsonb", &[Any], JSONB, |args| jsonb(&convert(args)?)),
    Builtin::scalar("jsonb_build_array", &[], JSONB, |args| jsonb(&array(args)?)),
    Builtin::scalar("jsonb_build_array", &[Any], JSONB, |args| jsonb(&array(args)?))
        .variadic()
        .non_strict(),
    Builtin::scalar("jsonb_build_object", &[], JSONB, |args| jsonb(&object(args)?)),
    Builtin::scalar("jsonb_build_object", &[Any], JSONB, |args| jsonb(&object(args)?))
        .variadic()
        .non_strict(),
    Builtin::scalar("jsonb_object", &[TEXT_ARRAY], JSONB, |args| jsonb(&pairs(args)?)),
    Builtin::scalar("jsonb_object", &[TEXT_ARRAY, TEXT_ARRAY], JSONB, |args| jsonb(&zip(args)?)),
    Builtin::scalar("jsonb_strip_nulls", &[JSONB], JSONB, |args| jsonb(&strip_nulls(args)?)),
    Builtin::scalar("to_json", &[Any], JSON, |args| json(&convert(args)?)),
    Builtin::scalar("json_build_array", &[], JSON, |args| json(&array(args)?)),
    Builtin::scalar("json_build_array", &[Any], JSON, |args| json(&array(args)?))
        .variadic()
        .non_strict(),
    Builtin::scalar("json_build_object", &[], JSON, |args| json(&object(args)?)),
    Builtin::scalar("json_build_object", &[Any], JSON, |args| json(&object(args)?))
        .variadic()
        .non_strict(),
    Builtin::scalar("json_object", &[TEXT_ARRAY], JSON, |args| json(&pairs(args)?)),
    Builtin::scalar("json_object", &[TEXT_ARRAY, TEXT_ARRAY], JSON, |args| json(&zip(args)?)),
    Builtin::scalar("json_strip_nulls", &[JSON], JSON, |args| json(&strip_nulls(args)?)),
    Builtin::scalar("row_to_json", &[Of(Type::Record)], JSON, |args| json(&convert(args)?)),
    Builtin::scalar("row_to_json", &[Of(Type::Record), BOOL], JSON, |args| json(&convert(args)?)),
    Builtin::scalar("array_to_json", &[AnyArray], JSON, |args| json(&convert(args)?)),
    Builtin::scalar("array_to_json", &[AnyArray, BOOL], JSON, |args| json(&convert(args)?)),
];

fn json(text: &str) -> SqlResult<Value> {
    check_size(text.len() as u64).map(|()| Value::Json(text.into()))
}

fn jsonb(text: &str) -> SqlResult<Value> {
    Json::parse(text)?.into_value()
}

/// Converts the first argument. If a second is true, each outermost item gets a line of its own.
fn convert(args: &[Value]) -> SqlResult<String> {
    let is_pretty = flag_arg(args, 1).unwrap_or(false);
    to_json_text(&args[0], if is_pretty { ",\n " } else { "," })
}

fn strip_nulls(args: &[Value]) -> SqlResult<String> {
    RawNode::strip_nulls(&args[0].to_text(Dialect::Postgres), /* depth */ 0)
}

/// Separates `items` by commas, and fails early if the text grows too large.
fn join(mut items: impl Iterator<Item = SqlResult<String>>) -> SqlResult<String> {
    items.try_fold(String::new(), |text, item| {
        check_size(text.len() as u64)?;
        if text.is_empty() { item } else { Ok(text + ", " + &item?) }
    })
}

fn array(items: &[Value]) -> SqlResult<String> {
    Ok(format!("[{}]", join(items.iter().map(|item| to_json_text(item, ",")))?))
}

fn member(key: &Value, value: &Value) -> SqlResult<String> {
    Ok(format!("{} : {}", json_key(key)?, to_json_text(value, ",")?))
}

/// An object from alternating keys and values.
fn object(args: &[Value]) -> SqlResult<String> {
    if args.len() % 2 == 1 {
        return Err(invalid("argument list must have even number of elements"));
    }
    Ok(format!("{{{}}}", join(args.chunks(2).map(|pair| member(&pair[0], &pair[1])))?))
}

/// `json_object` reports a NULL key with another SQLSTATE than `json_build_object`.
fn require_key(key: &Value) -> SqlResult<&Value> {
    let message = "null value not allowed for object key";
    if key.is_null() { Err(SqlError::new(SqlState::NullValueNotAllowed, message)) } else { Ok(key) }
}

/// An object from an array of alternating keys and values, or from an array of pairs.
fn pairs(args: &[Value]) -> SqlResult<String> {
    let array = array_arg(args, 0)?;
    match array.dimensions[..] {
        [] | [_] if array.elements.len() % 2 == 0 => {}
        [_, columns] if columns.count() == 2 => {}
        _ => return Err(dimension_error()),
    }
    array.elements.iter().step_by(2).try_for_each(|key| require_key(key).map(drop))?;
    object(&array.elements)
}

/// An object from an array of keys and an array of values.
fn zip(args: &[Value]) -> SqlResult<String> {
    let (keys, values) = (list_arg(args, 0)?, list_arg(args, 1)?);
    if keys.len() != values.len() {
        return Err(dimension_error());
    }
    let members = keys.iter().zip(values).map(|(key, value)| member(require_key(key)?, value));
    Ok(format!("{{{}}}", join(members)?))
}
