//! The searches and modifications that only `jsonb` has.
//!
//! A document is immutable, so a modification returns a new one. Those that follow a path, such as
//! `jsonb_set`, describe their change as an `Edit`, which the value crate applies.

use super::{JSONB, flag_arg, invalid, list_arg};
use crate::functions::args::{Args, mismatch};
use crate::functions::{BOOL, Builtin, INT, Param, TEXT, TEXT_ARRAY};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::json::{Edit, Json, check_size};
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

pub(crate) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("@>", &[JSONB, JSONB], BOOL, contains),
    Builtin::scalar("jsonb_contains", &[JSONB, JSONB], BOOL, contains),
    Builtin::scalar("<@", &[JSONB, JSONB], BOOL, is_contained),
    Builtin::scalar("jsonb_contained", &[JSONB, JSONB], BOOL, is_contained),
    Builtin::scalar("?", &[JSONB, TEXT], BOOL, has_any),
    Builtin::scalar("jsonb_exists", &[JSONB, TEXT], BOOL, has_any),
    Builtin::scalar("?|", &[JSONB, TEXT_ARRAY], BOOL, has_any),
    Builtin::scalar("jsonb_exists_any", &[JSONB, TEXT_ARRAY], BOOL, has_any),
    Builtin::scalar("?&", &[JSONB, TEXT_ARRAY], BOOL, has_all),
    Builtin::scalar("jsonb_exists_all", &[JSONB, TEXT_ARRAY], BOOL, has_all),
    Builtin::scalar("||", &[JSONB, JSONB], JSONB, concat),
    Builtin::scalar("jsonb_concat", &[JSONB, JSONB], JSONB, concat),
    Builtin::scalar("-", &[JSONB, TEXT], JSONB, delete_keys),
    Builtin::scalar("jsonb_delete", &[JSONB, TEXT], JSONB, delete_keys),
    Builtin::scalar("-", &[JSONB, INT], JSONB, delete_element),
    Builtin::scalar("jsonb_delete", &[JSONB, INT], JSONB, delete_element),
    Builtin::scalar("-", &[JSONB, TEXT_ARRAY], JSONB, delete_keys),
    Builtin::scalar("#-", &[JSONB, TEXT_ARRAY], JSONB, |args| edit(args, Edit::Delete)),
    Builtin::scalar("jsonb_delete_path", &[JSONB, TEXT_ARRAY], JSONB, |args| {
        edit(args, Edit::Delete)
    }),
    Builtin::scalar("jsonb_set", &[JSONB, TEXT_ARRAY, JSONB], JSONB, set),
    Builtin::scalar("jsonb_set", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, set),
    Builtin::scalar("jsonb_insert", &[JSONB, TEXT_ARRAY, JSONB], JSONB, insert),
    Builtin::scalar("jsonb_insert", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, insert),
    Builtin::scalar("jsonb_set_lax", &[JSONB, TEXT_ARRAY, JSONB], JSONB, set_lax).non_strict(),
    Builtin::scalar("jsonb_set_lax", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, set_lax)
        .non_strict(),
    Builtin::scalar("jsonb_set_lax", &[JSONB, TEXT_ARRAY, JSONB, BOOL, TEXT], JSONB, set_lax)
        .non_strict(),
    Builtin::scalar("jsonb_pretty", &[JSONB], TEXT, pretty),
];

fn document(args: &[Value], pos: usize) -> SqlResult<&Json> {
    if let Value::Jsonb(json) = &args[pos] { Ok(json) } else { Err(mismatch(pos, "jsonb")) }
}

/// A single key, or the keys in an array that are not NULL.
fn keys(value: &Value) -> BTreeSet<&str> {
    let keys = value.as_array().map_or(core::slice::from_ref(value), |array| &array.elements);
    keys.iter()
        .filter_map(|value| if let Value::Text(key) = value { Some(&**key) } else { None })
        .collect()
}

fn contains(args: &[Value]) -> SqlResult<Value> {
    document(args, 0)?.contains(document(args, 1)?).map(Value::Boolean)
}

fn is_contained(args: &[Value]) -> SqlResult<Value> {
    document(args, 1)?.contains(document(args, 0)?).map(Value::Boolean)
}

fn has_any(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Boolean(!keys(&args[1]).is_disjoint(&document(args, 0)?.keys())))
}

fn has_all(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Boolean(keys(&args[1]).is_subset(&document(args, 0)?.keys())))
}

/// Merges two objects. Any other operands are joined as arrays.
fn concat(args: &[Value]) -> SqlResult<Value> {
    let result = match (document(args, 0)?, document(args, 1)?) {
        (Json::Object(left), Json::Object(right)) => Json::object([&**left, &**right].concat()),
        (left, right) => Json::Array([left.as_elements(), right.as_elements()].concat().into()),
    };
    result.into_value()
}

/// Removes the members of an object, or the strings of an array, that equal one of the keys.
fn delete_keys(args: &[Value]) -> SqlResult<Value> {
    let keys = keys(&args[1]);
    let keeps = |key: &str| !keys.contains(key);
    let result = match document(args, 0)? {
        Json::Object(members) => {
            Json::Object(members.iter().filter(|member| keeps(&member.key)).cloned().collect())
        }
        Json::Array(items) => Json::Array(
            items.iter().filter(|item| item.as_str().is_none_or(keeps)).cloned().collect(),
        ),
        _ => return Err(invalid("cannot delete from scalar")),
    };
    result.into_value()
}

fn delete_element(args: &[Value]) -> SqlResult<Value> {
    let array @ Json::Array(_) = document(args, 0)? else {
        return Err(invalid("cannot delete from a non-array using integer index"));
    };
    Edit::Delete.apply(array, &[Value::text(&args[1].to_text(Dialect::Postgres))])?.into_value()
}

/// Applies `edit` to the document in the first argument, at the path in the second.
fn edit(args: &[Value], edit: Edit<'_>) -> SqlResult<Value> {
    let (json, path) = (document(args, 0)?, list_arg(args, 1)?);
    let is_empty = match json {
        Json::Object(members) => members.is_empty(),
        Json::Array(items) => items.is_empty(),
        _ => false,
    };
    match edit {
        _ if json.is_scalar() => Err(invalid("cannot change a path in a scalar")),
        // As in PostgreSQL, an empty document is returned before the path is even checked.
        Edit::Delete | Edit::Replace(_) if is_empty => Ok(args[0].clone()),
        _ => edit.apply(json, path)?.into_value(),
    }
}

/// `jsonb_set(document, path, value [, create_if_missing])`.
fn set(args: &[Value]) -> SqlResult<Value> {
    let value = if args[2].is_null() { &Json::Null } else { document(args, 2)? };
    let creates_missing = flag_arg(args, 3).unwrap_or(true);
    edit(args, if creates_missing { Edit::Set(value) } else { Edit::Replace(value) })
}

/// Like `set`, with a fifth argument that says what to do if the value is NULL.
fn set_lax(args: &[Value]) -> SqlResult<Value> {
    // The function is still strict in the document, the path and `create_if_missing`.
    if [0, 1, 3].iter().any(|pos| args.get(*pos).is_some_and(Value::is_null)) {
        return Ok(Value::Null);
    }
    let null_treatment = if args.len() > 4 { args.text(4).ok() } else { Some("use_json_null") };
    // The treatment matters only for a NULL value, but a NULL treatment is always an error.
    match null_treatment {
        Some(treatment) if treatment == "use_json_null" || !args[2].is_null() => set(args),
        Some("delete_key") => edit(args, Edit::Delete),
        Some("return_target") => Ok(args[0].clone()),
        Some("raise_exception") => {
            Err(SqlError::new(SqlState::NullValueNotAllowed, "JSON value must not be null"))
        }
        _ => Err(invalid("invalid null_value_treatment")),
    }
}

/// `jsonb_insert(document, path, value [, insert_after])`.
fn insert(args: &[Value]) -> SqlResult<Value> {
    let after = flag_arg(args, 3).unwrap_or(false);
    edit(args, Edit::Insert { value: document(args, 2)?, after })
}

fn pretty(args: &[Value]) -> SqlResult<Value> {
    let json = document(args, 0)?;
    // Indentation adds up to one header's size per node and level.
    check_size(json.size_bytes() * json.depth() as u64)?;
    Ok(Value::text(&format!("{json:#}")))
}

/// Subscript assignment, which only the binder calls. Takes a document, a value and the subscripts.
pub(crate) static ASSIGN: Builtin =
    Builtin::scalar("jsonb_assign", &[JSONB, JSONB, Param::Any], JSONB, assign)
        .variadic()
        .non_strict();

fn assign(args: &[Value]) -> SqlResult<Value> {
    let path = args[2..].iter().map(|subscript| cast(subscript, Type::Text, Dialect::Postgres));
    let path = path.collect::<SqlResult<Vec<_>>>()?;
    // A NULL document starts as the empty container that suits the first subscript.
    let json = match args {
        [Value::Null, _, Value::Integer(_), ..] => &Json::Array([].into()),
        [Value::Null, ..] => &Json::Object([].into()),
        _ => document(args, 0)?,
    };
    let value = if args[1].is_null() { &Json::Null } else { document(args, 1)? };
    Edit::Assign(value).apply(json, &path)?.into_value()
}

#[cfg(test)]
mod tests {
    use super::{Edit, Json, Type, Value, edit};
    use shardlab_sql_value::Array;

    #[test]
    fn deleting_from_empty_document_does_not_check_path() {
        for text in ["{}", "[]"] {
            let document = Json::parse(text).unwrap().into_value().unwrap();
            let path = Value::from(Array::new(Type::Text, alloc::vec![Value::Null]));
            assert_eq!(edit(&[document.clone(), path], Edit::Delete).unwrap(), document);
        }
    }
}
