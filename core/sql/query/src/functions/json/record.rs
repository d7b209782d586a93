//! The two steps of `json_to_record` and its variants. Their columns come from the call site, so
//! the binder assembles these builtins itself, and they are not in the registry.

use super::access::{as_text, child, elements, type_name};
use super::{flag_arg, invalid};
use crate::functions::Param::Any;
use crate::functions::{BOOL, Builtin, TEXT};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::json::check_depth;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, check_length};

/// Takes a document and whether it is an array of objects rather than one.
pub(crate) static OBJECTS: Builtin =
    Builtin::set("json_objects", &[Any, BOOL], &[("value", Any)], objects).non_strict();

/// The input text of a column. Takes an object, a key, an empty array of the column's scalar type,
/// and whether the column is an array.
pub(crate) static FIELD: Builtin =
    Builtin::scalar("json_field", &[Any, TEXT, Any, BOOL], TEXT, field);

fn objects(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    let objects = match (&args[0], flag_arg(args, 1, false)) {
        (Value::Null, true) => Vec::new(),
        (array, true) => elements(array)?,
        (object, false) => vec![object.clone()],
    };
    let row = |it: Value| {
        let is_object = it.is_null() || type_name(&it)? == "object";
        if is_object { Ok(vec![it]) } else { Err(invalid("expected a JSON object")) }
    };
    objects.into_iter().map(row).collect()
}

fn field(args: &[Value]) -> SqlResult<Value> {
    let (value, scalar_type) = (child(args)?, super::array_arg(args, 2)?.element_type);
    if value.is_null() || !flag_arg(args, 3, false) {
        return scalar_input(&value, scalar_type);
    }
    match type_name(&value)? {
        "null" | "string" => as_text(&value),
        _ => Ok(Value::text(&array_input(&value, scalar_type, dimension_count(&value)?)?)),
    }
}

fn scalar_input(value: &Value, target: Type) -> SqlResult<Value> {
    let text = as_text(value)?;
    check_length(&text, target)?;
    let keeps_quotes = matches!(target, Type::Json | Type::Jsonb) && !text.is_null();
    Ok(if keeps_quotes { Value::text(&value.to_text(Dialect::Postgres)) } else { text })
}

/// The first element at each level decides whether there is another.
fn dimension_count(array: &Value) -> SqlResult<usize> {
    let levels = core::iter::successors(elements(array).ok(), |it| elements(it.first()?).ok());
    levels.zip(1..).try_fold(1, |_, (_, depth)| check_depth(depth).map(|()| depth))
}

fn array_input(value: &Value, element_type: Type, dimensions: usize) -> SqlResult<String> {
    if dimensions == 0 {
        return Ok(match scalar_input(value, element_type)? {
            Value::Text(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
            _ => "NULL".into(),
        });
    }
    let items = elements(value)
        .map_err(|_| SqlError::new(SqlState::InvalidTextRepresentation, "expected JSON array"))?;
    let items = items.iter().map(|it| array_input(it, element_type, dimensions - 1));
    Ok(format!("{{{}}}", items.collect::<SqlResult<Vec<_>>>()?.join(",")))
}
