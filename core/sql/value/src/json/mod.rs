//! JSON values. `jsonb` is a normalized tree, [`Json`]. `json` is validated text, `Value::Json`,
//! which keeps whitespace, key order and duplicate keys and is read through [`RawNode`].

mod convert;
mod edit;
mod format;
mod parse;

pub use convert::{cast_from_jsonb, cast_to_json, json_key, to_json_text};
pub use edit::{Edit, parse_index, resolve_index};
pub(crate) use format::quote;
pub use parse::RawNode;

use crate::{Decimal, SqlError, SqlResult, SqlState, Value, limits};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};

/// A `jsonb` document. Clones share their subtrees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    Null,
    String(Rc<str>),
    Number(Decimal),
    Boolean(bool),
    Array(Rc<[Self]>),
    /// Invariant: keys are unique and sorted by `key_order`.
    Object(Rc<[(Rc<str>, Self)]>),
}

/// PostgreSQL stores shorter keys first.
fn key_order(left: &str, right: &str) -> Ordering {
    (left.len(), left).cmp(&(right.len(), right))
}

pub fn check_depth(depth: usize) -> SqlResult<()> {
    if depth <= limits::MAX_JSON_DEPTH {
        return Ok(());
    }
    let message = format!("JSON is nested more than {} levels deep", limits::MAX_JSON_DEPTH);
    Err(SqlError::new(SqlState::StatementTooComplex, message))
}

pub fn check_size(bytes: u64) -> SqlResult<()> {
    if bytes <= limits::MAX_JSON_BYTES {
        return Ok(());
    }
    let message = format!("JSON size exceeds the maximum of {} bytes", limits::MAX_JSON_BYTES);
    Err(SqlError::new(SqlState::ProgramLimitExceeded, message))
}

impl Json {
    /// Builds an object. The last of several equal keys wins.
    pub fn object(mut members: Vec<(Rc<str>, Self)>) -> Self {
        members.reverse();
        members.sort_by(|left, right| key_order(&left.0, &right.0));
        members.dedup_by(|left, right| left.0 == right.0);
        Self::Object(members.into())
    }

    /// Checks the limits on a document that may have grown.
    pub fn into_value(self) -> SqlResult<Value> {
        check_size(self.size_bytes())?;
        check_depth(self.depth())?;
        Ok(Value::Jsonb(self.into()))
    }

    pub fn depth(&self) -> usize {
        let deepest_child = match self {
            Self::Array(items) => items.iter().map(Self::depth).max(),
            Self::Object(members) => members.iter().map(|it| it.1.depth()).max(),
            _ => None,
        };
        deepest_child.map_or(0, |depth| depth + 1)
    }

    /// Modeled size: as in PostgreSQL, each key and value has a four-byte header.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        4 + match self {
            Self::Null | Self::Boolean(_) => 0,
            Self::String(text) => text.len() as u64,
            Self::Number(number) => number.size_bytes(),
            Self::Array(items) => items.iter().map(Self::size_bytes).sum(),
            Self::Object(members) => {
                members.iter().map(|(key, value)| 4 + key.len() as u64 + value.size_bytes()).sum()
            }
        }
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }

    pub fn type_name(&self) -> &'static str {
        ["null", "string", "number", "boolean", "array", "object"][usize::from(self.rank())]
    }

    fn rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::String(_) => 1,
            Self::Number(_) => 2,
            Self::Boolean(_) => 3,
            Self::Array(_) => 4,
            Self::Object(_) => 5,
        }
    }

    pub fn field(&self, key: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.binary_search_by(|it| key_order(&it.0, key)).ok().map(|pos| &members[pos].1)
    }

    /// The elements of an array; any other value is its own only element.
    pub fn as_elements(&self) -> &[Self] {
        if let Self::Array(items) = self { items } else { core::slice::from_ref(self) }
    }

    /// The top-level keys or string elements, which the `?` operators search.
    pub fn keys(&self) -> BTreeSet<&str> {
        match self {
            Self::Object(members) => members.iter().map(|it| &*it.0).collect(),
            _ => self.as_elements().iter().filter_map(Self::as_str).collect(),
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    /// The `@>` operator. Only a top-level array contains a bare scalar.
    pub fn contains(&self, other: &Self) -> SqlResult<bool> {
        if other.is_scalar() {
            return Ok(self.as_elements().contains(other));
        }
        let mut budget = limits::MAX_JSON_COMPARISONS;
        let is_contained = self.covers(other, &mut budget);
        if budget == 0 {
            let message = format!("@> needs over {} comparisons", limits::MAX_JSON_COMPARISONS);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(is_contained)
    }

    fn covers(&self, other: &Self, budget: &mut u32) -> bool {
        *budget = budget.saturating_sub(1);
        match (self, other) {
            _ if *budget == 0 => false,
            (Self::Object(_), Self::Object(wanted)) => wanted
                .iter()
                .all(|(key, value)| self.field(key).is_some_and(|it| it.covers(value, budget))),
            (Self::Array(items), Self::Array(wanted)) => {
                wanted.iter().all(|value| items.iter().any(|it| it.covers(value, budget)))
            }
            _ => self == other,
        }
    }

    fn cmp_nested(&self, other: &Self) -> Ordering {
        fn by_length<T>(left: &[T], right: &[T], cmp: fn(&T, &T) -> Ordering) -> Ordering {
            let by_length = left.len().cmp(&right.len());
            left.iter().zip(right).fold(by_length, |order, (a, b)| order.then_with(|| cmp(a, b)))
        }
        match (self, other) {
            (Self::String(left), Self::String(right)) => left.cmp(right),
            (Self::Number(left), Self::Number(right)) => left.cmp(right),
            (Self::Boolean(left), Self::Boolean(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => by_length(left, right, Self::cmp_nested),
            (Self::Object(left), Self::Object(right)) => {
                by_length(left, right, |a, b| a.0.cmp(&b.0).then_with(|| a.1.cmp_nested(&b.1)))
            }
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl Ord for Json {
    /// PostgreSQL's B-tree order, in which an empty top-level array precedes everything else.
    fn cmp(&self, other: &Self) -> Ordering {
        let has_content = |json: &Self| !json.as_elements().is_empty();
        has_content(self).cmp(&has_content(other)).then_with(|| self.cmp_nested(other))
    }
}

impl PartialOrd for Json {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Json {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u8(self.rank());
        match self {
            Self::Null => {}
            Self::String(text) => state.write(text.as_bytes()),
            Self::Number(number) => Value::Numeric(number.clone()).hash(state),
            Self::Boolean(truth) => state.write_u8((*truth).into()),
            Self::Array(items) => items.iter().for_each(|it| it.hash(state)),
            Self::Object(members) => members.iter().for_each(|(key, value)| {
                state.write(key.as_bytes());
                value.hash(state);
            }),
        }
    }
}
