//! Records: the values of `ROW(…)` expressions and of references to a whole row.
//!
//! The functions that records share with arrays are here too.
//!
//! The crate root defines *members*.

use crate::{Dialect, SqlError, SqlResult, SqlState, Type, Value, limits};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};

/// A row that is used as a single value. Its type has no name, so it describes its own columns.
#[derive(Clone, Debug)]
pub struct Record {
    /// One entry for each field. Comparisons ignore the columns.
    pub columns: Rc<[RecordColumn]>,
    pub fields: Vec<Value>,
}

/// The name and type of one field of a [`Record`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordColumn {
    pub name: String,
    pub data_type: Type,
}

/// Orders the members of two records or arrays. NULL sorts last and equals NULL.
pub(crate) fn compare_members(left: &[Value], right: &[Value]) -> Ordering {
    let left_keys = left.iter().map(|member| (member.is_null(), member));
    let right_keys = right.iter().map(|member| (member.is_null(), member));
    left_keys.cmp(right_keys)
}

/// The unquoted text of a member. A CHAR(n) is held without its padding, which is restored here.
pub fn member_text(member: &Value, data_type: Type) -> String {
    let text = member.to_text(Dialect::Postgres);
    let Type::Char(Some(length)) = data_type else { return text };
    let padding = " ".repeat((length as usize).saturating_sub(text.chars().count()));
    text + &padding
}

/// The size that counts toward `MAX_COMPOSITE_BYTES`. Nested members count double, because each
/// level of quoting can double the length of their text. The limit on this size therefore also
/// bounds the nesting depth.
fn weighted_size(members: &[Value], type_at: &dyn Fn(usize) -> Type) -> u64 {
    let mut total = 1;
    for (position, member) in members.iter().enumerate() {
        total += member_size(member, type_at(position));
        if total > limits::MAX_COMPOSITE_BYTES {
            break;
        }
    }
    total
}

/// One member's share of `weighted_size`.
pub(crate) fn member_size(member: &Value, data_type: Type) -> u64 {
    match (member, data_type) {
        (Value::Array(array), _) => 2 * weighted_size(&array.elements, &|_| array.element_type),
        (Value::Record(record), _) => {
            2 * weighted_size(&record.fields, &|field| record.type_at(field))
        }
        (Value::Jsonb(json), _) => 2 * json.weighted_size(),
        (Value::Numeric(number), _) => number.weighted_size(),
        (Value::Text(_), Type::Char(Some(length))) => member.size_bytes().max(length.into()),
        _ => member.size_bytes(),
    }
}

/// Fails if an array or record of `members` would be too large. `type_at` gives the type of the
/// member at a position.
pub fn require_bounded_size(members: &[Value], type_at: &dyn Fn(usize) -> Type) -> SqlResult<()> {
    check_composite_size(weighted_size(members, type_at))
}

pub(crate) fn check_composite_size(bytes: u64) -> SqlResult<()> {
    if bytes <= limits::MAX_COMPOSITE_BYTES {
        return Ok(());
    }
    let message = format!("array or record exceeds {} bytes", limits::MAX_COMPOSITE_BYTES);
    Err(SqlError::new(SqlState::OutOfMemory, message))
}

/// A field as it appears between the parentheses. NULL is empty, so an empty string needs quotes.
fn field_text(field: &Value, data_type: Type) -> String {
    let text = member_text(field, data_type);
    let is_special = |ch: char| ch.is_ascii_whitespace() || "(),\"\\\x0b".contains(ch);
    if field.is_null() {
        String::new()
    } else if text.is_empty() || text.contains(is_special) {
        format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\"\""))
    } else {
        text
    }
}

impl Record {
    pub fn type_at(&self, position: usize) -> Type {
        self.columns.get(position).map_or(Type::Any, |column| column.data_type)
    }

    #[must_use]
    pub fn to_text(&self) -> String {
        let fields = self.fields.iter().zip(&*self.columns);
        let texts: Vec<_> =
            fields.map(|(field, column)| field_text(field, column.data_type)).collect();
        format!("({})", texts.join(","))
    }

    /// The size that the simulator assumes: a four-byte count and the fields.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        4 + self.fields.iter().map(Value::size_bytes).sum::<u64>()
    }
}

impl Ord for Record {
    fn cmp(&self, other: &Self) -> Ordering {
        compare_members(&self.fields, &other.fields)
    }
}

impl PartialOrd for Record {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Record {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Record {}

impl Hash for Record {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fields.iter().for_each(|field| field.hash(state));
    }
}
