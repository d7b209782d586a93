//! The labels of an enum type, and their order.
//!
//! Each stored value carries its label's sort order, so that shards can compare values without a
//! catalog. Adding a label must therefore not renumber the others. Labels are spaced far apart, and
//! a new one takes the middle of a gap. For example, a label that is added between two with the
//! orders 2¹⁰⁰ and 2 × 2¹⁰⁰ gets 1.5 × 2¹⁰⁰.

use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_syntax::type_ddl::LabelPosition;
use shardlab_sql_value::{EnumId, EnumValue, SqlError, SqlResult, SqlState, limits};

/// The distance of a new first or last label from its neighbor. It can be halved 100 times.
const SORT_ORDER_GAP: i128 = 1 << 100;
/// PostgreSQL's limit on the length of a name.
const MAX_LABEL_BYTES: usize = 63;

/// The definition of an enum type.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EnumType {
    /// The labels in ascending order.
    pub values: Vec<Rc<EnumValue>>,
}

impl EnumType {
    pub fn find(&self, label: &str) -> Option<&Rc<EnumValue>> {
        self.values.iter().find(|value| &*value.label == label)
    }

    fn index_of(&self, label: &str) -> SqlResult<usize> {
        self.values.iter().position(|value| &*value.label == label).ok_or_else(|| {
            SqlError::new(
                SqlState::InvalidParameterValue,
                format!("\"{label}\" is not an existing enum label"),
            )
        })
    }

    fn check_new_label(&self, label: &str) -> SqlResult<()> {
        if label.len() > MAX_LABEL_BYTES {
            let message = format!("enum label \"{label}\" is longer than {MAX_LABEL_BYTES} bytes");
            return Err(SqlError::new(SqlState::InvalidName, message));
        }
        if self.find(label).is_some() {
            return Err(SqlError::new(
                SqlState::DuplicateObject,
                format!("enum label \"{label}\" already exists"),
            ));
        }
        Ok(())
    }

    pub fn add(&mut self, type_id: EnumId, label: &str, position: &LabelPosition) -> SqlResult<()> {
        self.check_new_label(label)?;
        if self.values.len() >= limits::MAX_ENUM_LABELS {
            let message = format!("enums can have at most {} labels", limits::MAX_ENUM_LABELS);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let index = match position {
            LabelPosition::Before(neighbor) => self.index_of(neighbor)?,
            LabelPosition::After(neighbor) => self.index_of(neighbor)? + 1,
            LabelPosition::Last => self.values.len(),
        };
        let value =
            EnumValue { type_id, sort_order: self.sort_order_at(index)?, label: label.into() };
        self.values.insert(index, value.into());
        Ok(())
    }

    /// The sort order for a label that is inserted before the one now at `index`.
    fn sort_order_at(&self, index: usize) -> SqlResult<i128> {
        let previous = self.values[..index].last().map(|value| value.sort_order);
        let next = self.values.get(index).map(|value| value.sort_order);
        match (previous, next) {
            (previous, None) => Ok(previous.unwrap_or(0) + SORT_ORDER_GAP),
            (None, Some(next)) => Ok(next - SORT_ORDER_GAP),
            (Some(previous), Some(next)) if next - previous > 1 => Ok(previous.midpoint(next)),
            _ => Err(SqlError::new(
                SqlState::ProgramLimitExceeded,
                "at most 100 enum labels can be added at the same position",
            )),
        }
    }

    pub fn rename(&mut self, old: &str, new: &str) -> SqlResult<()> {
        let index = self.index_of(old)?;
        self.check_new_label(new)?;
        Rc::make_mut(&mut self.values[index]).label = new.into();
        Ok(())
    }
}
