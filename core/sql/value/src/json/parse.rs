//! Parses JSON text.
//!
//! The tree of `serde_json` would round numbers to doubles and forget the spelling of the text.
//! Both matter here: `jsonb` keeps every digit, and a part of a `json` value keeps its white space.
//! So `serde_json` only splits one level at a time, and leaves the children as slices of the text.
//! For example, `[1.10, {"a" : 2}]` becomes a `RawNode::Array` of `1.10` and `{"a" : 2}`.

use super::{Json, check_depth, quote};
use crate::{Decimal, SqlError, SqlResult, SqlState};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The top level of a JSON text. Children are slices of that text.
pub enum RawNode<'t> {
    Null,
    String(String),
    Number(&'t str),
    Boolean(bool),
    Array(Vec<&'t str>),
    Object(Vec<(String, &'t str)>),
}

fn syntax_error(error: impl fmt::Display) -> SqlError {
    let message = format!("invalid input syntax for type json: {error}");
    SqlError::new(SqlState::InvalidTextRepresentation, message)
}

/// Checks the syntax without recursion, and returns the text without surrounding whitespace.
pub(super) fn validate(text: &str) -> SqlResult<&str> {
    serde_json::from_str::<&RawValue>(text).map(RawValue::get).map_err(syntax_error)
}

fn unquote(text: &str) -> SqlResult<String> {
    let text: String = serde_json::from_str(text).map_err(syntax_error)?;
    if text.contains('\0') {
        let message = "unsupported Unicode escape sequence: \\u0000 cannot be converted to text";
        return Err(SqlError::new(SqlState::UntranslatableCharacter, message));
    }
    Ok(text)
}

/// Collects the members of an object in order, with duplicates.
struct MemberVisitor;

impl<'t> Visitor<'t> for MemberVisitor {
    type Value = Vec<(&'t RawValue, &'t RawValue)>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<A: MapAccess<'t>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        core::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

impl<'t> RawNode<'t> {
    /// `text` must be valid JSON.
    pub fn parse(text: &'t str) -> SqlResult<Self> {
        let text = text.trim();
        Ok(match text.bytes().next() {
            Some(b'n') => Self::Null,
            Some(first @ (b't' | b'f')) => Self::Boolean(first == b't'),
            Some(b'"') => Self::String(unquote(text)?),
            Some(b'[') => {
                let items: Vec<&RawValue> = serde_json::from_str(text).map_err(syntax_error)?;
                Self::Array(items.into_iter().map(RawValue::get).collect())
            }
            Some(b'{') => {
                let mut reader = serde_json::Deserializer::from_str(text);
                let members = reader.deserialize_map(MemberVisitor).map_err(syntax_error)?;
                let members =
                    members.iter().map(|(key, value)| Ok((unquote(key.get())?, value.get())));
                Self::Object(members.collect::<SqlResult<_>>()?)
            }
            _ => Self::Number(text),
        })
    }

    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::String(_) => "string",
            Self::Number(_) => "number",
            Self::Boolean(_) => "boolean",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// Removes white space and the object members that are null. `depth` is the nesting of `text`
    /// within its document.
    pub fn strip_nulls(text: &str, depth: usize) -> SqlResult<String> {
        check_depth(depth)?;
        let strip = |child| RawNode::strip_nulls(child, depth + 1);
        Ok(match RawNode::parse(text)? {
            RawNode::Array(items) => {
                let items: SqlResult<Vec<_>> = items.into_iter().map(strip).collect();
                format!("[{}]", items?.join(","))
            }
            RawNode::Object(members) => {
                let kept = members.into_iter().filter(|(_, value)| *value != "null");
                let kept =
                    kept.map(|(key, value)| Ok(format!("{}:{}", quote(&key), strip(value)?)));
                format!("{{{}}}", kept.collect::<SqlResult<Vec<_>>>()?.join(","))
            }
            RawNode::String(text) => quote(&text),
            _ => text.trim().into(),
        })
    }
}

impl Json {
    pub fn parse(text: &str) -> SqlResult<Self> {
        Self::parse_nested(validate(text)?, /* depth */ 0)
    }

    fn parse_nested(text: &str, depth: usize) -> SqlResult<Self> {
        check_depth(depth)?;
        let parse = |child| Self::parse_nested(child, depth + 1);
        Ok(match RawNode::parse(text)? {
            RawNode::Null => Self::Null,
            RawNode::String(text) => Self::String(text.into()),
            RawNode::Number(text) => {
                Self::Number(Decimal::parse(text)?.ok_or_else(|| syntax_error(text))?)
            }
            RawNode::Boolean(truth) => Self::Boolean(truth),
            RawNode::Array(items) => {
                Self::Array(items.into_iter().map(parse).collect::<SqlResult<_>>()?)
            }
            RawNode::Object(members) => {
                let members =
                    members.into_iter().map(|(key, value)| Ok((key.into(), parse(value)?)));
                Self::object(members.collect::<SqlResult<_>>()?)
            }
        })
    }
}
