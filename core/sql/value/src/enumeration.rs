//! Values of the types that `CREATE TYPE … AS ENUM` defines. The catalog creates them from labels.

use crate::EnumId;
use alloc::rc::Rc;

/// One label of an enum type. It carries its position, so that it sorts without the catalog.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnumValue {
    pub type_id: EnumId,
    /// Ascends in declaration order, with gaps for labels that are added later.
    pub sort_order: i128,
    pub label: Rc<str>,
}
