//! The two steps of `json_to_record` and its variants, which turn JSON objects into rows.
//!
//! The columns come from the call site, so the binder assembles these builtins itself, and they are
//! not in the registry. `OBJECTS` yields one row for each object. `FIELD` then extracts each column
//! as the text that a cast to the column's type accepts. For example, with `{"a": [1, 2]}` and the
//! column `a int[]`, `FIELD` returns `{"1","2"}`.

use super::access::{as_text, child, elements, type_name};
use super::{flag_arg, invalid};
use crate::executor::ResourceMeter;
use crate::functions::Param::Any;
use crate::functions::{BOOL, Builtin, TEXT, column};
use crate::types::Refinement;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::json::check_depth;
use shardlab_sql_value::{
    CastContext, Dialect, SqlError, SqlResult, SqlState, Type, Value, check_length,
};

/// Takes a document and whether it is an array of objects rather than one.
pub(crate) static OBJECTS: Builtin =
    Builtin::set("json_objects", &[Any, BOOL], &[column("value", Any)], objects).non_strict();

/// The input text of a column. Takes an object, a key, an empty array of the column's scalar type,
/// and whether the column is an array. A builtin can receive only values, so the empty array serves
/// to pass a type.
pub(crate) static FIELD: Builtin =
    Builtin::scalar("json_field", &[Any, TEXT, Any, BOOL], TEXT, field);

fn objects(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    let is_array = flag_arg(args, 1).unwrap_or(false);
    let objects = match &args[0] {
        object if !is_array => vec![object.clone()],
        Value::Null => Vec::new(),
        array => elements(array)?,
    };
    let row = |object: Value| {
        let is_object = object.is_null() || type_name(&object)? == "object";
        if is_object { Ok(vec![object]) } else { Err(invalid("expected a JSON object")) }
    };
    objects.into_iter().map(row).collect()
}

fn field(args: &[Value]) -> SqlResult<Value> {
    let value = child(args)?;
    let scalar_type = super::array_arg(args, 2)?.element_type;
    let is_array = flag_arg(args, 3).unwrap_or(false);
    if value.is_null() || !is_array {
        return scalar_input(&value, scalar_type);
    }
    match type_name(&value)? {
        // A string is taken to be an array literal already.
        "null" | "string" => {
            let literal = as_text(&value)?;
            // The column's cast would truncate long elements, whereas an assignment rejects them.
            if let Some(array_type) = scalar_type.array_of()
                && scalar_type.is_string()
                && !literal.is_null()
            {
                let meter = ResourceMeter::default();
                Refinement::None.convert(&literal, array_type, CastContext::Assignment, &meter)?;
            }
            Ok(literal)
        }
        _ => Ok(Value::text(&array_input(&value, scalar_type, dimension_count(&value)?)?)),
    }
}

/// The text from which a value of type `target` is parsed. Only a JSON target keeps a string's
/// quotes.
fn scalar_input(value: &Value, target: Type) -> SqlResult<Value> {
    let text = as_text(value)?;
    check_length(&text, target)?;
    let keeps_quotes = matches!(target, Type::Json | Type::Jsonb) && !text.is_null();
    Ok(if keeps_quotes { Value::text(&value.to_text(Dialect::Postgres)) } else { text })
}

/// The depth of nested arrays, which is at least 1. The first element at each level decides whether
/// there is another.
fn dimension_count(array: &Value) -> SqlResult<usize> {
    let mut level = array.clone();
    let mut depth = 0;
    while type_name(&level)? == "array" {
        depth += 1;
        check_depth(depth)?;
        let Some(first) = elements(&level)?.into_iter().next() else { break };
        level = first;
    }
    Ok(depth.max(1))
}

/// Formats nested JSON arrays as an SQL array literal with that many `dimensions`.
fn array_input(value: &Value, element_type: Type, dimensions: usize) -> SqlResult<String> {
    if dimensions == 0 {
        return Ok(match scalar_input(value, element_type)? {
            Value::Text(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
            _ => "NULL".into(),
        });
    }
    if type_name(value)? != "array" {
        return Err(SqlError::new(SqlState::InvalidTextRepresentation, "expected JSON array"));
    }
    let items = elements(value)?;
    let items = items.iter().map(|item| array_input(item, element_type, dimensions - 1));
    Ok(format!("{{{}}}", items.collect::<SqlResult<Vec<_>>>()?.join(",")))
}
