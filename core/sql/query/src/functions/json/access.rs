//! Reads parts of a `json` or `jsonb` document. A part has the type of its document.
//!
//! A `jsonb` value is a parsed tree. A `json` value is the original text, which is parsed one level
//! at a time so that its parts keep their formatting. `Node` hides that difference, so one body
//! serves both types. Bodies whose names end in `_text` return TEXT instead of a document.

use super::{JSON, JSONB, invalid};
use crate::functions::args::mismatch;
use crate::functions::{Builtin, INT, TEXT, TEXT_ARRAY, column, count};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::json::{Json, RawNode, check_depth, parse_index, resolve_index};
use shardlab_sql_value::limits::MAX_ARRAY_ELEMENTS;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Value};

pub(crate) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("->", &[JSONB, TEXT], JSONB, child),
    Builtin::scalar("->", &[JSONB, INT], JSONB, child),
    Builtin::scalar("->>", &[JSONB, TEXT], TEXT, child_text),
    Builtin::scalar("->>", &[JSONB, INT], TEXT, child_text),
    Builtin::scalar("#>", &[JSONB, TEXT_ARRAY], JSONB, path),
    Builtin::scalar("#>>", &[JSONB, TEXT_ARRAY], TEXT, path_text),
    Builtin::scalar("jsonb_extract_path", &[JSONB, TEXT], JSONB, path).variadic(),
    Builtin::scalar("jsonb_extract_path_text", &[JSONB, TEXT], TEXT, path_text).variadic(),
    Builtin::scalar("jsonb_typeof", &[JSONB], TEXT, |args| type_name(&args[0]).map(Value::text)),
    Builtin::scalar("jsonb_array_length", &[JSONB], INT, array_length),
    Builtin::set("jsonb_each", &[JSONB], &[column("key", TEXT), column("value", JSONB)], each),
    Builtin::set(
        "jsonb_each_text",
        &[JSONB],
        &[column("key", TEXT), column("value", TEXT)],
        each_text,
    ),
    Builtin::set("jsonb_object_keys", &[JSONB], &[column("jsonb_object_keys", TEXT)], object_keys),
    Builtin::set("jsonb_array_elements", &[JSONB], &[column("value", JSONB)], array_elements),
    Builtin::set(
        "jsonb_array_elements_text",
        &[JSONB],
        &[column("value", TEXT)],
        array_elements_text,
    ),
    Builtin::scalar("->", &[JSON, TEXT], JSON, child),
    Builtin::scalar("->", &[JSON, INT], JSON, child),
    Builtin::scalar("->>", &[JSON, TEXT], TEXT, child_text),
    Builtin::scalar("->>", &[JSON, INT], TEXT, child_text),
    Builtin::scalar("#>", &[JSON, TEXT_ARRAY], JSON, path),
    Builtin::scalar("#>>", &[JSON, TEXT_ARRAY], TEXT, path_text),
    Builtin::scalar("json_extract_path", &[JSON, TEXT], JSON, path).variadic(),
    Builtin::scalar("json_extract_path_text", &[JSON, TEXT], TEXT, path_text).variadic(),
    Builtin::scalar("json_typeof", &[JSON], TEXT, |args| type_name(&args[0]).map(Value::text)),
    Builtin::scalar("json_array_length", &[JSON], INT, array_length),
    Builtin::set("json_each", &[JSON], &[column("key", TEXT), column("value", JSON)], each),
    Builtin::set(
        "json_each_text",
        &[JSON],
        &[column("key", TEXT), column("value", TEXT)],
        each_text,
    ),
    Builtin::set("json_object_keys", &[JSON], &[column("json_object_keys", TEXT)], object_keys),
    Builtin::set("json_array_elements", &[JSON], &[column("value", JSON)], array_elements),
    Builtin::set(
        "json_array_elements_text",
        &[JSON],
        &[column("value", TEXT)],
        array_elements_text,
    ),
];

type Rows = SqlResult<Vec<Vec<Value>>>;

/// The top level of a `jsonb` tree or of `json` text.
enum Node<'v> {
    Tree(&'v Json),
    Raw(RawNode<'v>),
}

impl<'v> Node<'v> {
    fn of(document: &'v Value) -> SqlResult<Self> {
        match document {
            Value::Jsonb(json) => Ok(Self::Tree(json)),
            Value::Json(text) => RawNode::parse(text).map(Self::Raw),
            _ => Err(mismatch(0, "json")),
        }
    }

    fn field(&self, key: &str) -> Option<Value> {
        match self {
            Self::Tree(json) => json.field(key).map(tree),
            Self::Raw(RawNode::Object(members)) => {
                // Text may repeat a key, in which case the last one counts.
                members.iter().rfind(|(name, _)| *name == key).map(|(_, text)| raw(text))
            }
            Self::Raw(_) => None,
        }
    }

    /// All fields or elements that one step of a path names, in order.
    fn children_at(&self, step: &str) -> Vec<Value> {
        if let Self::Raw(RawNode::Object(members)) = self {
            let named = members.iter().filter(|(name, _)| *name == step);
            return named.map(|(_, text)| raw(text)).collect();
        }
        self.field(step).or_else(|| self.element(parse_index(step)?)).into_iter().collect()
    }

    /// A negative index counts from the end.
    fn element(&self, index: i64) -> Option<Value> {
        match self {
            Self::Tree(Json::Array(items)) => {
                Some(tree(&items[resolve_index(index, items.len())?]))
            }
            Self::Raw(RawNode::Array(items)) => {
                Some(raw(items[resolve_index(index, items.len())?]))
            }
            _ => None,
        }
    }
}

fn tree(json: &Json) -> Value {
    Value::Jsonb(json.clone().into())
}

fn raw(text: &str) -> Value {
    Value::Json(text.into())
}

pub(super) fn type_name(document: &Value) -> SqlResult<&'static str> {
    Ok(match Node::of(document)? {
        Node::Tree(json) => json.type_name(),
        Node::Raw(node) => node.type_name(),
    })
}

/// Unquotes a string, and turns a JSON null into NULL.
pub(super) fn as_text(document: &Value) -> SqlResult<Value> {
    if document.is_null() {
        return Ok(Value::Null);
    }
    Ok(match Node::of(document)? {
        Node::Tree(Json::Null) | Node::Raw(RawNode::Null) => Value::Null,
        Node::Tree(Json::String(text)) => Value::Text(text.clone()),
        Node::Raw(RawNode::String(text)) => Value::text(&text),
        _ => Value::text(&document.to_text(Dialect::Postgres)),
    })
}

/// The `->` operator: the field or element that the second argument names, or else NULL.
pub(super) fn child(args: &[Value]) -> SqlResult<Value> {
    let child = match (Node::of(&args[0])?, &args[1]) {
        (node, Value::Text(key)) => node.field(key),
        // PostgreSQL stores a scalar as an array of one element, which shows here.
        (Node::Tree(json), Value::Integer(0 | -1)) if json.is_scalar() => Some(tree(json)),
        (node, Value::Integer(index)) => node.element(*index),
        _ => None,
    };
    Ok(child.unwrap_or(Value::Null))
}

fn child_text(args: &[Value]) -> SqlResult<Value> {
    as_text(&child(args)?)
}

/// Follows a path of keys and indexes, which is either an array or the remaining arguments.
fn path(args: &[Value]) -> SqlResult<Value> {
    let steps = args.get(1).and_then(Value::as_array).map_or(&args[1..], |array| &array.elements);
    let root = match &args[0] {
        Value::Json(text) if text.trim_start().starts_with(['[', '{']) => raw(text.trim()),
        // PostgreSQL keeps the white space before a top-level scalar.
        Value::Json(text) => raw(text.trim_end()),
        document => document.clone(),
    };
    // Text may repeat a key. The last match of the whole path counts, and it need not lie under the
    // last occurrence of each key, so all occurrences are followed.
    let mut reached = vec![root];
    for (depth, step) in steps.iter().enumerate() {
        check_depth(depth)?;
        let Value::Text(step) = step else { return Ok(Value::Null) };
        for document in core::mem::take(&mut reached) {
            reached.extend(Node::of(&document)?.children_at(step));
        }
        if reached.is_empty() {
            break;
        }
    }
    Ok(reached.pop().unwrap_or(Value::Null))
}

fn path_text(args: &[Value]) -> SqlResult<Value> {
    as_text(&path(args)?)
}

/// Converts all children of a container at once. Each then takes about a hundred bytes, however
/// short its text was, so their number is limited like the length of an SQL array.
fn expand<C, T>(children: &[C], convert: impl Fn(&C) -> T) -> SqlResult<Vec<T>> {
    if children.len() > MAX_ARRAY_ELEMENTS {
        let message = format!("cannot expand JSON into more than {MAX_ARRAY_ELEMENTS} values");
        return Err(SqlError::new(SqlState::OutOfMemory, message));
    }
    Ok(children.iter().map(convert).collect())
}

pub(super) fn elements(document: &Value) -> SqlResult<Vec<Value>> {
    match Node::of(document)? {
        Node::Tree(Json::Array(items)) => expand(items, tree),
        Node::Raw(RawNode::Array(items)) => expand(&items, |text| raw(text)),
        _ => Err(invalid("expected a JSON array")),
    }
}

/// One key of an object, as TEXT, and its value, as a document.
struct Member {
    key: Value,
    value: Value,
}

fn members(document: &Value) -> SqlResult<Vec<Member>> {
    match Node::of(document)? {
        Node::Tree(Json::Object(members)) => expand(members, |member| Member {
            key: Value::Text(member.key.clone()),
            value: tree(&member.value),
        }),
        Node::Raw(RawNode::Object(members)) => {
            expand(&members, |(key, text)| Member { key: Value::text(key), value: raw(text) })
        }
        _ => Err(invalid("expected a JSON object")),
    }
}

fn array_length(args: &[Value]) -> SqlResult<Value> {
    match Node::of(&args[0])? {
        Node::Tree(Json::Array(items)) => count(items.len()),
        Node::Raw(RawNode::Array(items)) => count(items.len()),
        _ => Err(invalid("expected a JSON array")),
    }
}

fn each(args: &[Value]) -> Rows {
    Ok(members(&args[0])?.into_iter().map(|Member { key, value }| vec![key, value]).collect())
}

fn each_text(args: &[Value]) -> Rows {
    members(&args[0])?
        .into_iter()
        .map(|Member { key, value }| Ok(vec![key, as_text(&value)?]))
        .collect()
}

fn object_keys(args: &[Value]) -> Rows {
    Ok(members(&args[0])?.into_iter().map(|member| vec![member.key]).collect())
}

fn array_elements(args: &[Value]) -> Rows {
    Ok(elements(&args[0])?.into_iter().map(|element| vec![element]).collect())
}

fn array_elements_text(args: &[Value]) -> Rows {
    elements(&args[0])?.iter().map(|element| Ok(vec![as_text(element)?])).collect()
}
