//! Array functions and operators.
//!
//! As in PostgreSQL, an array has any number of dimensions, each with a lower and an upper bound,
//! and holds its elements in one flat list. The empty array has no dimensions. See the parent
//! module for how to read `BUILTINS`.
//!
//! A non-strict function may have no array from which to take its result's element type. It then
//! uses `Type::Any`, and relies on the cast that the binder adds.

use super::Param::{AnyArray, AnyElement};
use super::args::{Args, mismatch};
use super::{BOOL, Builtin, INT, Param, TEXT, TEXT_ARRAY, column};
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::array::{Dimension, SliceBounds, element_count, subscript_error};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::record::member_text;
use shardlab_sql_value::{Array, SqlError, SqlResult, SqlState, Type, Value, limits};

const INT_ARRAY: Param = Param::ArrayOf(Type::Integer);
const TWO_ARRAYS: &[Param] = &[AnyArray, AnyArray];

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("||", TWO_ARRAYS, AnyArray, concatenate).non_strict(),
    Builtin::scalar("||", &[AnyArray, AnyElement], AnyArray, append).non_strict(),
    Builtin::scalar("||", &[AnyElement, AnyArray], AnyArray, prepend).non_strict(),
    Builtin::scalar("@>", TWO_ARRAYS, BOOL, |args| Ok(contains(array(args, 0)?, array(args, 1)?))),
    Builtin::scalar("<@", TWO_ARRAYS, BOOL, |args| Ok(contains(array(args, 1)?, array(args, 0)?))),
    Builtin::scalar("&&", TWO_ARRAYS, BOOL, overlaps),
    Builtin::scalar("array_cat", TWO_ARRAYS, AnyArray, concatenate).non_strict(),
    Builtin::scalar("array_append", &[AnyArray, AnyElement], AnyArray, append).non_strict(),
    Builtin::scalar("array_prepend", &[AnyElement, AnyArray], AnyArray, prepend).non_strict(),
    Builtin::scalar("cardinality", &[AnyArray], INT, |args| {
        Ok(Value::Integer(array(args, 0)?.elements.len() as i64))
    }),
    Builtin::scalar("array_ndims", &[AnyArray], INT, |args| {
        Ok(non_empty(&args[0])
            .map_or(Value::Null, |array| Value::Integer(array.dimensions.len() as i64)))
    }),
    Builtin::scalar("array_dims", &[AnyArray], TEXT, |args| {
        Ok(non_empty(&args[0]).map_or(Value::Null, |array| Value::text(&array.bounds_text())))
    }),
    Builtin::scalar("array_length", &[AnyArray, INT], INT, |args| {
        measure(args, |dimension| dimension.count() as i64)
    }),
    Builtin::scalar("array_lower", &[AnyArray, INT], INT, |args| {
        measure(args, |dimension| dimension.lower)
    }),
    Builtin::scalar("array_upper", &[AnyArray, INT], INT, |args| {
        measure(args, |dimension| dimension.upper)
    }),
    Builtin::scalar("array_position", &[AnyArray, AnyElement], INT, position).non_strict(),
    Builtin::scalar("array_position", &[AnyArray, AnyElement, INT], INT, position).non_strict(),
    Builtin::scalar("array_positions", &[AnyArray, AnyElement], INT_ARRAY, positions).non_strict(),
    Builtin::scalar("array_remove", &[AnyArray, AnyElement], AnyArray, remove).non_strict(),
    Builtin::scalar("array_replace", &[AnyArray, AnyElement, AnyElement], AnyArray, replace)
        .non_strict(),
    Builtin::scalar("array_fill", &[AnyElement, INT_ARRAY], AnyArray, fill).non_strict(),
    Builtin::scalar("array_fill", &[AnyElement, INT_ARRAY, INT_ARRAY], AnyArray, fill).non_strict(),
    Builtin::scalar("trim_array", &[AnyArray, INT], AnyArray, trim),
    Builtin::scalar("width_bucket", &[AnyElement, AnyArray], INT, width_bucket),
    Builtin::scalar("array_to_string", &[AnyArray, TEXT], TEXT, join),
    Builtin::scalar("array_to_string", &[AnyArray, TEXT, TEXT], TEXT, join).non_strict(),
    Builtin::scalar("string_to_array", &[TEXT, TEXT], TEXT_ARRAY, split).non_strict(),
    Builtin::scalar("string_to_array", &[TEXT, TEXT, TEXT], TEXT_ARRAY, split).non_strict(),
    Builtin::set("string_to_table", &[TEXT, TEXT], &[column("string_to_table", TEXT)], split_rows)
        .non_strict(),
    Builtin::set(
        "string_to_table",
        &[TEXT, TEXT, TEXT],
        &[column("string_to_table", TEXT)],
        split_rows,
    )
    .non_strict(),
    Builtin::set("unnest", &[AnyArray], &[column("unnest", AnyElement)], |args| {
        Ok(unnest(&args[0]))
    }),
    Builtin::set(
        "generate_subscripts",
        &[AnyArray, INT],
        &[column("generate_subscripts", INT)],
        subscripts,
    ),
    Builtin::set(
        "generate_subscripts",
        &[AnyArray, INT, BOOL],
        &[column("generate_subscripts", INT)],
        subscripts,
    ),
];

fn array(args: &[Value], pos: usize) -> SqlResult<&Array> {
    args.get(pos).and_then(Value::as_array).ok_or_else(|| mismatch(pos, "array"))
}

fn non_empty(value: &Value) -> Option<&Array> {
    value.as_array().filter(|array| !array.elements.is_empty())
}

fn null_error(subject: &str) -> SqlError {
    SqlError::new(SqlState::NullValueNotAllowed, format!("{subject} must not be null"))
}

/// The subscript of the first element, or `None` for a multidimensional array.
fn lower_bound(array: &Array) -> Option<i64> {
    (array.dimensions.len() < 2)
        .then(|| array.dimensions.first().map_or(1, |dimension| dimension.lower))
}

fn one_dimensional(element_type: Type, lower: i64, elements: Vec<Value>) -> SqlResult<Value> {
    let dimensions = vec![Dimension::new(lower, elements.len())];
    Array::with_dimensions(element_type, dimensions, elements).map(Value::from)
}

/// `array || array`. A NULL or empty operand is ignored.
fn concatenate(args: &[Value]) -> SqlResult<Value> {
    let (left, right) = match (non_empty(&args[0]), non_empty(&args[1])) {
        (Some(left), Some(right)) => (left, right),
        (_, None) if !args[0].is_null() => return Ok(args[0].clone()),
        _ => return Ok(args[1].clone()),
    };
    // The result has the dimensions of `outer`, with `added` more items in the first of them.
    let (outer, added) = match (&left.dimensions[..], &right.dimensions[..]) {
        // The items of both arrays have the same shape.
        (left, right) if left[1..] == right[1..] => (left, right[0].count() as i64),
        // One array has the shape of a single item of the other.
        (outer, inner) | (inner, outer) if outer[1..] == *inner => (outer, 1),
        _ => return Err(subscript_error("cannot concatenate incompatible arrays")),
    };
    let mut dimensions = outer.to_vec();
    dimensions[0].upper += added;
    let elements = [&left.elements[..], &right.elements].concat();
    Array::with_dimensions(left.element_type, dimensions, elements).map(Value::from)
}

fn append(args: &[Value]) -> SqlResult<Value> {
    surround(&[], &args[0], &args[1..])
}

fn prepend(args: &[Value]) -> SqlResult<Value> {
    surround(&args[..1], &args[1], &[])
}

/// Adds elements at the ends of a one-dimensional array. A NULL array counts as empty.
fn surround(before: &[Value], array: &Value, after: &[Value]) -> SqlResult<Value> {
    let empty = Array::new(Type::Any, Vec::new());
    let array = array.as_array().unwrap_or(&empty);
    let message = "argument must be empty or one-dimensional array";
    let lower =
        lower_bound(array).ok_or_else(|| SqlError::new(SqlState::DataException, message))?;
    one_dimensional(array.element_type, lower, [before, &array.elements, after].concat())
}

/// The distinct elements except NULL, which equals nothing in `@>` and `&&`.
fn members(array: &Array) -> BTreeSet<&Value> {
    array.elements.iter().filter(|element| !element.is_null()).collect()
}

fn contains(outer: &Array, inner: &Array) -> Value {
    let members = members(outer);
    Value::Boolean(inner.elements.iter().all(|element| members.contains(element)))
}

fn overlaps(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Boolean(!members(array(args, 0)?).is_disjoint(&members(array(args, 1)?))))
}

/// The dimension of the first argument that the second selects, counting from 1.
fn dimension(args: &[Value]) -> SqlResult<Option<Dimension>> {
    let pos = usize::try_from(args.int(1)? - 1).unwrap_or(usize::MAX);
    Ok(array(args, 0)?.dimensions.get(pos).copied())
}

/// A bound or the length of a dimension, or NULL if the array has no such dimension.
fn measure(args: &[Value], property: fn(Dimension) -> i64) -> SqlResult<Value> {
    Ok(dimension(args)?.map(property).map_or(Value::Null, Value::Integer))
}

/// `generate_subscripts(array, dimension [, reverse])`.
fn subscripts(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    let subscripts =
        dimension(args)?.into_iter().flat_map(|dimension| dimension.lower..=dimension.upper);
    let rows = subscripts.map(|subscript| vec![Value::Integer(subscript)]);
    let is_reversed = args.get(2) == Some(&Value::Boolean(true));
    Ok(if is_reversed { rows.rev().collect() } else { rows.collect() })
}

fn unnest(array: &Value) -> Vec<Vec<Value>> {
    let Some(array) = array.as_array() else { return Vec::new() };
    array.elements.iter().map(|element| vec![element.clone()]).collect()
}

/// The subscripts at which `target` occurs. Unlike `=`, this also finds NULL.
fn search(array: &Array, target: &Value) -> SqlResult<impl Iterator<Item = Value>> {
    let lower = lower_bound(array)
        .ok_or_else(|| unsupported("searching for elements in multidimensional arrays"))?;
    Ok((lower..)
        .zip(&array.elements)
        .filter(move |(_, element)| *element == target)
        .map(|(subscript, _)| Value::Integer(subscript)))
}

/// `array_position(array, target [, start])`.
fn position(args: &[Value]) -> SqlResult<Value> {
    let Some(array) = non_empty(&args[0]) else { return Ok(Value::Null) };
    let start = args.get(2);
    if start.is_some_and(Value::is_null) {
        return Err(null_error("initial position"));
    }
    let is_from_start = |subscript: &Value| start.is_none_or(|start| subscript >= start);
    Ok(search(array, &args[1])?.find(is_from_start).unwrap_or(Value::Null))
}

fn positions(args: &[Value]) -> SqlResult<Value> {
    let Some(array) = args[0].as_array() else { return Ok(Value::Null) };
    one_dimensional(Type::Integer, 1, search(array, &args[1])?.collect())
}

fn remove(args: &[Value]) -> SqlResult<Value> {
    let Some(array) = args[0].as_array() else { return Ok(Value::Null) };
    let lower = lower_bound(array)
        .ok_or_else(|| unsupported("removing elements from multidimensional arrays"))?;
    let kept = array.elements.iter().filter(|element| **element != args[1]);
    one_dimensional(array.element_type, lower, kept.cloned().collect())
}

/// `array_replace(array, old, new)`.
fn replace(args: &[Value]) -> SqlResult<Value> {
    let Some(array) = args[0].as_array() else { return Ok(Value::Null) };
    let (old, new) = (&args[1], &args[2]);
    let replace = |element: &Value| Ok(if element == old { new } else { element }.clone());
    array.try_map(array.element_type, replace).map(Value::from)
}

/// The elements of a one-dimensional array without NULLs.
fn dense_elements<'v>(value: &'v Value, subject: &str) -> SqlResult<&'v [Value]> {
    match value.as_array() {
        Some(array) if array.dimensions.len() > 1 => {
            Err(subscript_error(&format!("{subject} must be a one-dimensional array")))
        }
        Some(array) if !array.elements.iter().any(Value::is_null) => Ok(&array.elements),
        _ => Err(null_error(subject)),
    }
}

/// `array_fill(value, lengths [, lower_bounds])`.
fn fill(args: &[Value]) -> SqlResult<Value> {
    let counts = dense_elements(&args[1], "dimensions")?;
    let lower_bounds =
        args.get(2).map(|bounds| dense_elements(bounds, "lower bounds")).transpose()?;
    if lower_bounds.is_some_and(|bounds| bounds.len() != counts.len()) {
        return Err(subscript_error("wrong number of array subscripts"));
    }
    let mut dimensions = Vec::new();
    for pos in 0..counts.len() {
        // PostgreSQL gives a negative length the same SQLSTATE as one that is too large.
        let count = usize::try_from(counts.int(pos)?).map_err(|_| {
            SqlError::new(SqlState::ProgramLimitExceeded, "array length must not be negative")
        })?;
        dimensions
            .push(Dimension::new(lower_bounds.map_or(Ok(1), |bounds| bounds.int(pos))?, count));
    }
    let elements = vec![args[0].clone(); element_count(&dimensions)?];
    Array::with_dimensions(Type::Any, dimensions, elements).map(Value::from)
}

/// `trim_array(array, count)` removes the last `count` items of the first dimension.
fn trim(args: &[Value]) -> SqlResult<Value> {
    let (array, trimmed) = (array(args, 0)?, args.int(1)?);
    let outer = array.dimensions.first().copied().unwrap_or(Dimension { lower: 1, upper: 0 });
    if !(0..=outer.count() as i64).contains(&trimmed) {
        let message = format!("number of elements to trim must be between 0 and {}", outer.count());
        return Err(subscript_error(&message));
    }
    array.slice(&[SliceBounds { lower: None, upper: Some(outer.upper - trimmed) }]).map(Value::from)
}

/// `width_bucket(value, thresholds)` counts the sorted thresholds that `value` has reached.
fn width_bucket(args: &[Value]) -> SqlResult<Value> {
    let thresholds = dense_elements(&args[1], "thresholds")?;
    Ok(Value::Integer(thresholds.partition_point(|threshold| *threshold <= args[0]) as i64))
}

/// `array_to_string(array, delimiter [, null_text])`. Without `null_text`, NULLs are omitted.
fn join(args: &[Value]) -> SqlResult<Value> {
    let [Value::Array(array), Value::Text(delimiter), ..] = args else { return Ok(Value::Null) };
    let null_text = args.text(2).ok();
    let added_per_element = (delimiter.len() + null_text.map_or(0, str::len)) as u64;
    if added_per_element * array.elements.len() as u64 > limits::MAX_COMPOSITE_BYTES {
        let message = format!("joined array exceeds {} bytes", limits::MAX_COMPOSITE_BYTES);
        return Err(SqlError::new(SqlState::OutOfMemory, message));
    }
    let texts = array.elements.iter().filter_map(|element| match element {
        Value::Null => null_text.map(Into::into),
        _ => Some(member_text(element, array.element_type)),
    });
    Ok(Value::text(&texts.collect::<Vec<_>>().join(delimiter)))
}

/// `string_to_array(text, delimiter [, null_text])`. A NULL delimiter splits into characters.
fn split(args: &[Value]) -> SqlResult<Value> {
    let Value::Text(text) = &args[0] else { return Ok(Value::Null) };
    // One part more than the limit suffices to make the array's constructor fail.
    let max_parts = limits::MAX_ARRAY_ELEMENTS + 1;
    let parts: Vec<&str> = match args.text(1).ok() {
        _ if text.is_empty() => Vec::new(),
        None => text.split_inclusive(|_| true).take(max_parts).collect(),
        Some("") => vec![text],
        Some(delimiter) => text.split(delimiter).take(max_parts).collect(),
    };
    let null_text = args.text(2).ok();
    let element = |part| if Some(part) == null_text { Value::Null } else { Value::text(part) };
    one_dimensional(Type::Text, 1, parts.into_iter().map(element).collect())
}

fn split_rows(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    Ok(unnest(&split(args)?))
}
