//! PostgreSQL's two JSON types.
//!
//! A `jsonb` value is a normalized tree, [`Json`], which this file defines together with its order,
//! hash and containment test. A `json` value is validated text, `Value::Json`, which keeps white
//! space, key order and duplicate keys. It is read through [`RawNode`].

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

/// As in PostgreSQL, each key and value has a header of this size.
const HEADER_BYTES: u64 = 4;
/// Comparing this many bytes of a key or scalar counts as one more comparison in `@>`.
const BYTES_PER_COMPARISON: u64 = 32;

/// A `jsonb` document. Clones share their subtrees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    Null,
    String(Rc<str>),
    Number(Decimal),
    Boolean(bool),
    Array(Rc<[Self]>),
    /// Invariant: the keys are unique and sorted by `key_order`.
    Object(Rc<[Member]>),
}

/// A key of a [`Json::Object`], with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub key: Rc<str>,
    pub value: Json,
}

/// PostgreSQL stores shorter keys first.
fn key_order(left: &str, right: &str) -> Ordering {
    (left.len(), left).cmp(&(right.len(), right))
}

/// Fails if a document is nested too deeply for the recursive functions that process it.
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
    Err(SqlError::new(SqlState::OutOfMemory, message))
}

impl Json {
    /// Builds an object. The last of several equal keys wins.
    pub fn object(mut members: Vec<Member>) -> Self {
        // The sort is stable and `dedup_by` keeps the first, which after reversing is the last.
        members.reverse();
        members.sort_by(|left, right| key_order(&left.key, &right.key));
        members.dedup_by(|left, right| left.key == right.key);
        Self::Object(members.into())
    }

    /// Checks the limits on a document that may have grown.
    pub fn into_value(self) -> SqlResult<Value> {
        check_size(self.weighted_size())?;
        check_depth(self.depth())?;
        Ok(Value::Jsonb(self.into()))
    }

    pub fn depth(&self) -> usize {
        let deepest_child = match self {
            Self::Array(items) => items.iter().map(Self::depth).max(),
            Self::Object(members) => members.iter().map(|member| member.value.depth()).max(),
            _ => None,
        };
        deepest_child.map_or(0, |depth| depth + 1)
    }

    /// The size that the simulator assumes.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.measure(Decimal::size_bytes)
    }

    /// The size that counts toward `MAX_JSON_BYTES`, which also bounds the printed text.
    pub(crate) fn weighted_size(&self) -> u64 {
        self.measure(Decimal::weighted_size)
    }

    fn measure(&self, number_size: fn(&Decimal) -> u64) -> u64 {
        let payload = match self {
            Self::Null | Self::Boolean(_) => 0,
            Self::String(text) => text.len() as u64,
            Self::Number(number) => number_size(number),
            Self::Array(items) => items.iter().map(|item| item.measure(number_size)).sum(),
            Self::Object(members) => members
                .iter()
                .map(|Member { key, value }| {
                    HEADER_BYTES + key.len() as u64 + value.measure(number_size)
                })
                .sum(),
        };
        HEADER_BYTES + payload
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }

    pub fn type_name(&self) -> &'static str {
        ["null", "string", "number", "boolean", "array", "object"][usize::from(self.rank())]
    }

    /// The position of the value's type in PostgreSQL's sort order.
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
        let position = members.binary_search_by(|member| key_order(&member.key, key)).ok()?;
        Some(&members[position].value)
    }

    /// The elements of an array; any other value is its own only element.
    pub fn as_elements(&self) -> &[Self] {
        if let Self::Array(items) = self { items } else { core::slice::from_ref(self) }
    }

    /// The top-level keys or string elements, which the `?` operators search.
    pub fn keys(&self) -> BTreeSet<&str> {
        match self {
            Self::Object(members) => members.iter().map(|member| &*member.key).collect(),
            _ => self.as_elements().iter().filter_map(Self::as_str).collect(),
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    /// The `@>` operator, which tests whether `other` is a part of this document with the same
    /// structure. For example, `{"a": [1, 2], "b": 3}` contains `{"a": [2]}`, but not `{"a": 2}`.
    /// Only a top-level array contains a bare scalar.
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

    /// The recursive part of `contains`. Each call spends at least one unit of `budget`.
    fn covers(&self, other: &Self, budget: &mut u64) -> bool {
        let compared_bytes = match (self, other) {
            (Self::String(left), Self::String(right)) => left.len().min(right.len()) as u64,
            // The shorter number may have to be extended to the scale of the longer.
            (Self::Number(left), Self::Number(right)) => {
                left.weighted_size().max(right.weighted_size())
            }
            _ => 0,
        };
        *budget = budget.saturating_sub(1 + compared_bytes / BYTES_PER_COMPARISON);
        match (self, other) {
            _ if *budget == 0 => false,
            (Self::Object(_), Self::Object(wanted)) => {
                wanted.iter().all(|Member { key, value }| {
                    *budget = budget.saturating_sub(key.len() as u64 / BYTES_PER_COMPARISON);
                    self.field(key).is_some_and(|field| field.covers(value, budget))
                })
            }
            (Self::Array(items), Self::Array(wanted)) => {
                wanted.iter().all(|value| items.iter().any(|item| item.covers(value, budget)))
            }
            _ => self == other,
        }
    }

    /// Compares by type first. Of two containers, the shorter is the smaller, and only equal
    /// lengths make their contents matter.
    fn cmp_nested(&self, other: &Self) -> Ordering {
        fn by_length<T>(left: &[T], right: &[T], cmp: fn(&T, &T) -> Ordering) -> Ordering {
            left.len().cmp(&right.len()).then_with(|| {
                let mut orders = left.iter().zip(right).map(|(left, right)| cmp(left, right));
                orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
            })
        }
        match (self, other) {
            (Self::String(left), Self::String(right)) => left.cmp(right),
            (Self::Number(left), Self::Number(right)) => left.cmp(right),
            (Self::Boolean(left), Self::Boolean(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => by_length(left, right, Self::cmp_nested),
            (Self::Object(left), Self::Object(right)) => by_length(left, right, |left, right| {
                left.key.cmp(&right.key).then_with(|| left.value.cmp_nested(&right.value))
            }),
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
            Self::Array(items) => items.iter().for_each(|item| item.hash(state)),
            Self::Object(members) => members.iter().for_each(|Member { key, value }| {
                state.write(key.as_bytes());
                value.hash(state);
            }),
        }
    }
}
