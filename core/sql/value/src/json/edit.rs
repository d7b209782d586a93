//! Changes a `jsonb` document at a path, for `jsonb_set`, `jsonb_insert`, `#-` and assignments.
//!
//! Documents are immutable and share their subtrees. An edit therefore descends along the path, and
//! copies only the containers that it passes. Each *step* of the path is a key if it meets an
//! object, and an index if it meets an array. For example, setting the path `{a,1}` in
//! `{"a": [1, 2], "b": [3]}` copies the object and the array under `a`, but shares that under `b`.

use super::{Json, Member, check_depth, check_size};
use crate::{SqlError, SqlResult, SqlState, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The change to make at the end of a path. The variants differ in how they treat a missing step.
#[derive(Clone, Copy)]
pub enum Edit<'j> {
    Delete,
    /// Changes an existing value only.
    Replace(&'j Json),
    /// Also creates the last step of the path.
    Set(&'j Json),
    /// Subscript assignment: creates the whole path and pads arrays with nulls.
    Assign(&'j Json),
    /// Adds an element before or after an existing one, or adds a key that must not exist yet.
    Insert {
        value: &'j Json,
        after: bool,
    },
}

/// The array index that a step spells, if it is an integer.
pub fn parse_index(step: &str) -> Option<i64> {
    step.trim_start().parse::<i32>().ok().map(i64::from)
}

/// The position of an existing element. A negative index counts from the end.
pub fn resolve_index(index: i64, length: usize) -> Option<usize> {
    let index = if index < 0 { index + length as i64 } else { index };
    usize::try_from(index).ok().filter(|position| *position < length)
}

fn existing_key_error() -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, "cannot replace existing key")
}

impl Edit<'_> {
    /// Returns the edited document. `path` consists of text values.
    pub fn apply(self, json: &Json, path: &[Value]) -> SqlResult<Json> {
        let Some((step, rest)) = path.split_first() else { return Ok(json.clone()) };
        let Value::Text(step) = step else {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "path element is null"));
        };
        match json {
            Json::Object(members) => self.apply_to_object(members.to_vec(), step, rest),
            Json::Array(items) => {
                let index = parse_index(step).ok_or_else(|| {
                    let message = format!("path element is not an integer: \"{step}\"");
                    SqlError::new(SqlState::InvalidTextRepresentation, message)
                })?;
                self.apply_to_array(items.to_vec(), index, rest)
            }
            _ if matches!(self, Self::Assign(_)) => Err(existing_key_error()),
            _ => Ok(json.clone()),
        }
    }

    fn apply_to_object(
        self,
        mut members: Vec<Member>,
        key: &Rc<str>,
        rest: &[Value],
    ) -> SqlResult<Json> {
        let Some(pos) = members.iter().position(|member| member.key == *key) else {
            members.extend(self.create(rest)?.map(|value| Member { key: key.clone(), value }));
            return Ok(Json::object(members));
        };
        let child = &mut members[pos].value;
        match self {
            _ if !rest.is_empty() => *child = self.apply(child, rest)?,
            Self::Delete => {
                members.remove(pos);
            }
            Self::Insert { .. } => return Err(existing_key_error()),
            Self::Replace(value) | Self::Set(value) | Self::Assign(value) => *child = value.clone(),
        }
        Ok(Json::object(members))
    }

    fn apply_to_array(self, mut items: Vec<Json>, index: i64, rest: &[Value]) -> SqlResult<Json> {
        match (resolve_index(index, items.len()), self) {
            (None, Self::Assign(_)) => {
                pad(&mut items, index)?;
                items.extend(self.create(rest)?);
            }
            // An index beyond either end adds the value at that end.
            (None, _) if index < 0 => {
                items.splice(..0, self.create(rest)?);
            }
            (None, _) => items.extend(self.create(rest)?),
            (Some(pos), _) if !rest.is_empty() => items[pos] = self.apply(&items[pos], rest)?,
            (Some(pos), Self::Delete) => {
                items.remove(pos);
            }
            (Some(pos), Self::Insert { value, after }) => {
                items.insert(pos + usize::from(after), value.clone());
            }
            (Some(pos), Self::Replace(value) | Self::Set(value) | Self::Assign(value)) => {
                items[pos] = value.clone();
            }
        }
        Ok(Json::Array(items.into()))
    }

    /// The value to add for a missing step that `rest` follows, or `None` if this edit adds
    /// nothing.
    fn create(self, rest: &[Value]) -> SqlResult<Option<Json>> {
        match (self, rest.first()) {
            (Self::Set(value) | Self::Assign(value) | Self::Insert { value, .. }, None) => {
                Ok(Some(value.clone()))
            }
            (Self::Assign(_), Some(step)) => {
                check_depth(rest.len())?;
                let is_index = matches!(step, Value::Text(text) if parse_index(text).is_some());
                let empty = if is_index { Json::Array([].into()) } else { Json::Object([].into()) };
                self.apply(&empty, rest).map(Some)
            }
            _ => Ok(None),
        }
    }
}

/// Appends nulls until the next item will have `index`, which lies outside `items`. A negative
/// index would lie before the first item, and is an error.
fn pad(items: &mut Vec<Json>, index: i64) -> SqlResult<()> {
    let length = usize::try_from(index).map_err(|_| {
        let message = format!("path element is out of range: {index}");
        SqlError::new(SqlState::InvalidParameterValue, message)
    })?;
    check_size(length as u64 * Json::Null.size_bytes())?;
    items.resize(length, Json::Null);
    Ok(())
}
