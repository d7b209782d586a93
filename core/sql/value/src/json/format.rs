//! Prints `jsonb` documents exactly as PostgreSQL does, either on one line or indented.

use super::Json;
use alloc::string::String;
use core::fmt::{self, Formatter};

const INDENT: usize = 4;

/// A JSON string literal.
pub(crate) fn quote(text: &str) -> String {
    serde_json::to_string(text).unwrap_or_default()
}

/// PostgreSQL's canonical text; with `{:#}`, the layout of `jsonb_pretty`.
impl fmt::Display for Json {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write_json(out, self, 0)
    }
}

fn write_json(out: &mut Formatter<'_>, json: &Json, depth: usize) -> fmt::Result {
    match json {
        Json::Null => out.write_str("null"),
        Json::String(text) => out.write_str(&quote(text)),
        Json::Number(number) => write!(out, "{number}"),
        Json::Boolean(truth) => write!(out, "{truth}"),
        Json::Array(items) => {
            let children = items.iter().map(|value| Child { key: None, value });
            out.write_str("[")?;
            write_children(out, children, depth)?;
            out.write_str("]")
        }
        Json::Object(members) => {
            let children =
                members.iter().map(|member| Child { key: Some(&member.key), value: &member.value });
            out.write_str("{")?;
            write_children(out, children, depth)?;
            out.write_str("}")
        }
    }
}

/// An element of an array, or a member of an object if it has a key.
struct Child<'j> {
    key: Option<&'j str>,
    value: &'j Json,
}

/// Writes everything between the brackets of an array or object that is nested `depth` levels deep.
fn write_children<'j>(
    out: &mut Formatter<'_>,
    children: impl Iterator<Item = Child<'j>>,
    depth: usize,
) -> fmt::Result {
    for (pos, Child { key, value }) in children.enumerate() {
        if pos > 0 {
            out.write_str(if out.alternate() { "," } else { ", " })?;
        }
        break_line(out, depth + 1)?;
        if let Some(key) = key {
            write!(out, "{}: ", quote(key))?;
        }
        write_json(out, value, depth + 1)?;
    }
    break_line(out, depth)
}

/// Starts an indented line, but only in the layout of `jsonb_pretty`.
fn break_line(out: &mut Formatter<'_>, depth: usize) -> fmt::Result {
    if out.alternate() { write!(out, "\n{:1$}", "", depth * INDENT) } else { Ok(()) }
}
