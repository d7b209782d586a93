//! The labels of an enum type.

use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_syntax::type_ddl::LabelPosition;
use shardlab_sql_value::{EnumId, EnumValue, SqlError, SqlResult, SqlState, limits};

/// Stored values cannot be renumbered, so a new label takes the middle of a gap.
const SORT_ORDER_GAP: i128 = 1 << 100;
const MAX_LABEL_BYTES: usize = 63;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct EnumType {
    /// In ascending order.
    pub values: Vec<Rc<EnumValue>>,
}

impl EnumType {
    pub fn find(&self, label: &str) -> Option<&Rc<EnumValue>> {
        self.values.iter().find(|it| &*it.label == label)
    }

    fn index_of(&self, label: &str) -> SqlResult<usize> {
        self.values.iter().position(|it| &*it.label == label).ok_or_else(|| {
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

    fn sort_order_at(&self, index: usize) -> SqlResult<i128> {
        match [self.values[..index].last(), self.values.get(index)].map(|it| Some(it?.sort_order)) {
            [previous, None] => Ok(previous.unwrap_or(0) + SORT_ORDER_GAP),
            [None, Some(next)] => Ok(next - SORT_ORDER_GAP),
            [Some(previous), Some(next)] if next - previous > 1 => Ok(previous.midpoint(next)),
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
