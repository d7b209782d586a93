//! Operations on arrays and records that have their own syntax, such as `a[1]` or `x = ANY (a)`.
//!
//! The binder represents each as a function call, so that expression trees need no extra kinds of
//! node. `executor/composite.rs` evaluates them.

use crate::functions::Builtin;
use shardlab_sql_syntax::ast::LikeOptions;
use shardlab_sql_value::Type;
use shardlab_sql_value::operator::Comparison;

/// An operation on an array or a record. Each variant describes the arguments of its call.
///
/// In the arguments of a slice, the value `true` stands for an omitted bound, as in `a[2:]`. NULL
/// cannot do so, because a NULL bound makes the result NULL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompositeOp {
    /// `ARRAY[…]` with items of this type.
    Array(Type),
    /// Takes an array of this element type, then its subscripts.
    Element(Type),
    /// Takes an array of this element type, then pairs of bounds.
    Slice(Type),
    /// Takes the arguments of `Element`, then the new element.
    SetElement(Type),
    /// Takes the arguments of `Slice`, then an array of new elements.
    SetSlice(Type),
    /// Takes a value and an array, and applies `test` to the value and each element. The operation
    /// is ALL if `all` is set, and otherwise ANY.
    Quantified { test: ElementTest, all: bool },
    /// Takes a record that supplies the names and types of the fields, then their values.
    Record,
    /// Whether all fields of a record are NULL, or, if `negated`, whether none is.
    FieldsAreNull { negated: bool },
}

/// The operator of ANY or ALL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElementTest {
    Compare(Comparison),
    Like(LikeOptions),
    Builtin(&'static Builtin),
}

impl CompositeOp {
    pub(crate) fn result_type(self) -> Type {
        match self {
            Self::Array(item)
            | Self::Slice(item)
            | Self::SetElement(item)
            | Self::SetSlice(item) => item.array_of().unwrap_or(item),
            Self::Element(element) => element,
            Self::Quantified { .. } | Self::FieldsAreNull { .. } => Type::Boolean,
            Self::Record => Type::Record,
        }
    }

    /// The name under which EXPLAIN shows the call.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Array(_) => "ARRAY",
            Self::Element(_) => "array_get_element",
            Self::Slice(_) => "array_get_slice",
            Self::SetElement(_) => "array_set_element",
            Self::SetSlice(_) => "array_set_slice",
            Self::Quantified { all: true, .. } => "ALL",
            Self::Quantified { all: false, .. } => "ANY",
            Self::Record => "ROW",
            Self::FieldsAreNull { negated: false } => "is_null",
            Self::FieldsAreNull { negated: true } => "is_not_null",
        }
    }
}
