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
            write_container(out, ["[", "]"], &mut items.iter().map(|item| (None, item)), depth)
        }
        Json::Object(members) => {
            let mut children = members.iter().map(|(key, value)| (Some(&**key), value));
            write_container(out, ["{", "}"], &mut children, depth)
        }
    }
}

/// Writes an array or object. Each child is a value, with its key if it has one.
fn write_container(
    out: &mut Formatter<'_>,
    [open, close]: [&str; 2],
    children: &mut dyn Iterator<Item = (Option<&str>, &Json)>,
    depth: usize,
) -> fmt::Result {
    out.write_str(open)?;
    for (pos, (key, value)) in children.enumerate() {
        if pos > 0 {
            out.write_str(if out.alternate() { "," } else { ", " })?;
        }
        break_line(out, depth + 1)?;
        if let Some(key) = key {
            write!(out, "{}: ", quote(key))?;
        }
        write_json(out, value, depth + 1)?;
    }
    break_line(out, depth)?;
    out.write_str(close)
}

/// Starts an indented line, but only in the layout of `jsonb_pretty`.
fn break_line(out: &mut Formatter<'_>, depth: usize) -> fmt::Result {
    if out.alternate() { write!(out, "\n{:1$}", "", depth * INDENT) } else { Ok(()) }
}
