//! The identity of values, which is stricter than SQL's equality. Code that substitutes one value
//! for another needs it, because equal values can still print differently.

use crate::Value;
use alloc::string::ToString;
use core::mem::discriminant;

impl Value {
    /// Whether no query can tell the two values apart.
    ///
    /// `==` is SQL's equality, under which 2 equals 2.0, 2.0 equals 2.00, 0 equals -0, one month
    /// equals 30 days and a date equals its midnight. None of these pairs is identical.
    #[must_use]
    pub fn is_identical(&self, other: &Self) -> bool {
        // The versions of a row share the strings that an update has left alone.
        if let (Self::Text(left), Self::Text(right)) = (self, other) {
            return alloc::rc::Rc::ptr_eq(left, right) || left == right;
        }
        if discriminant(self) != discriminant(other) || self != other {
            return false;
        }
        // The values are equal, so only their representations are left to compare.
        match (self, other) {
            (Self::Float4(left), Self::Float4(right)) => {
                left.is_nan() || left.to_bits() == right.to_bits()
            }
            (Self::Real(left), Self::Real(right)) => {
                left.is_nan() || left.to_bits() == right.to_bits()
            }
            (Self::Numeric(left), Self::Numeric(right)) => left.scale() == right.scale(),
            (Self::Padded(left), Self::Padded(right)) => left == right,
            (Self::Interval(left), Self::Interval(right)) => {
                (left.months, left.days) == (right.months, right.days)
            }
            // Equal documents can differ in the scale of their numbers.
            (Self::Jsonb(left), Self::Jsonb(right)) => left.to_string() == right.to_string(),
            (Self::Array(left), Self::Array(right)) => {
                left.element_type == right.element_type
                    && Self::are_identical(&left.elements, &right.elements)
            }
            (Self::Record(left), Self::Record(right)) => {
                left.columns == right.columns && Self::are_identical(&left.fields, &right.fields)
            }
            // The remaining types have one representation of each value.
            _ => true,
        }
    }

    pub fn are_identical(left: &[Self], right: &[Self]) -> bool {
        left.len() == right.len()
            && left.iter().zip(right).all(|(left, right)| left.is_identical(right))
    }
}
