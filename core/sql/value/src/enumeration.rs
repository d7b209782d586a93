//! Values of enum types.

use crate::EnumId;
use alloc::rc::Rc;

/// A value carries its label and position, so that it prints and sorts without the catalog.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnumValue {
    pub type_id: EnumId,
    /// Ascends in declaration order, with gaps for labels that are added later.
    pub sort_order: i128,
    pub label: Rc<str>,
}
