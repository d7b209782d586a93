//! Parses JSON text.
//!
//! The tree of `serde_json` would round numbers to doubles and forget the spelling of the text.
//! Both matter here: `jsonb` keeps every digit, and a part of a `json` value keeps its white space.
//! So `serde_json` only splits one level at a time, and leaves the children as slices of the text.
//! For example, `[1.10, {"a" : 2}]` becomes a `RawNode::Array` of `1.10` and `{"a" : 2}`.

use super::{HEADER_BYTES, Json, Member, check_depth, check_size, quote};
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
    /// The key-value entries in their order in the text, including any with a repeated key.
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

/// Separates `items`, which are not empty, by commas. Collecting them first would take many times
/// the memory of the result if they are short.
fn join(mut items: impl Iterator<Item = SqlResult<String>>) -> SqlResult<String> {
    items.try_fold(
        String::new(),
        |text, item| if text.is_empty() { item } else { Ok(text + "," + &item?) },
    )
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
                format!("[{}]", join(items.into_iter().map(strip))?)
            }
            RawNode::Object(members) => {
                let kept = members.into_iter().filter(|(_, value)| *value != "null");
                let kept =
                    kept.map(|(key, value)| Ok(format!("{}:{}", quote(&key), strip(value)?)));
                format!("{{{}}}", join(kept)?)
            }
            RawNode::String(text) => quote(&text),
            _ => text.trim().into(),
        })
    }
}

impl Json {
    pub fn parse(text: &str) -> SqlResult<Self> {
        TreeBuilder::default().build(validate(text)?, /* depth */ 0)
    }
}

/// Builds a `jsonb` tree, and stops as soon as it exceeds the size limit. Checking the finished
/// tree would be too late, since the five characters of `1e999` become 500 bytes.
#[derive(Default)]
struct TreeBuilder {
    /// The size of all nodes so far, including members that a duplicate key will replace.
    bytes: u64,
}

impl TreeBuilder {
    fn charge(&mut self, bytes: u64) -> SqlResult<()> {
        self.bytes += bytes;
        check_size(self.bytes)
    }

    fn build(&mut self, text: &str, depth: usize) -> SqlResult<Json> {
        check_depth(depth)?;
        let json = match RawNode::parse(text)? {
            RawNode::Null => Json::Null,
            RawNode::String(text) => Json::String(text.into()),
            RawNode::Number(text) => {
                Json::Number(Decimal::parse(text)?.ok_or_else(|| syntax_error(text))?)
            }
            RawNode::Boolean(truth) => Json::Boolean(truth),
            RawNode::Array(items) => {
                let items = items.into_iter().map(|item| self.build(item, depth + 1));
                Json::Array(items.collect::<SqlResult<_>>()?)
            }
            RawNode::Object(members) => {
                let members = members.into_iter().map(|(key, value)| {
                    self.charge(HEADER_BYTES + key.len() as u64)?;
                    Ok(Member { key: key.into(), value: self.build(value, depth + 1)? })
                });
                Json::object(members.collect::<SqlResult<_>>()?)
            }
        };
        // The children of a container have been charged already.
        self.charge(if json.is_scalar() { json.weighted_size() } else { HEADER_BYTES })?;
        Ok(json)
    }
}
