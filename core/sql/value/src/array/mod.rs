//! Arrays: rectangular, with up to six dimensions and arbitrary lower bounds, as in PostgreSQL.

mod subscript;
mod text;

use crate::record::{compare_members, require_bounded_size};
use crate::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast, limits};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};

pub const MAX_DIMENSIONS: usize = 6;

/// An inclusive range of subscripts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dimension {
    pub lower: i64,
    pub upper: i64,
}

impl Dimension {
    #[must_use]
    pub fn new(lower: i64, count: usize) -> Self {
        Self { lower, upper: lower + count as i64 - 1 }
    }

    #[must_use]
    pub fn count(self) -> usize {
        usize::try_from((self.upper - self.lower + 1).max(0)).unwrap_or(usize::MAX)
    }
}

#[derive(Clone, Debug)]
pub struct Array {
    pub element_type: Type,
    /// Outermost first. No dimension is empty, and an empty array has no dimensions.
    pub dimensions: Vec<Dimension>,
    /// In row-major order.
    pub elements: Vec<Value>,
}

pub fn subscript_error(message: &str) -> SqlError {
    SqlError::new(SqlState::ArraySubscriptError, message)
}

pub fn too_many_dimensions() -> SqlError {
    let message = format!("number of array dimensions exceeds the maximum of {MAX_DIMENSIONS}");
    SqlError::new(SqlState::ProgramLimitExceeded, message)
}

/// The number of elements of an array with these dimensions. Fails if they exceed a limit.
pub fn element_count(dimensions: &[Dimension]) -> SqlResult<usize> {
    let count = dimensions.iter().fold(1_usize, |count, it| count.saturating_mul(it.count()));
    if dimensions.len() > MAX_DIMENSIONS {
        return Err(too_many_dimensions());
    }
    if count > limits::MAX_ARRAY_ELEMENTS {
        let message = format!("array has more than {} elements", limits::MAX_ARRAY_ELEMENTS);
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
    }
    if dimensions.iter().any(|it| it.upper >= i64::from(i32::MAX)) {
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, "array bound is too large"));
    }
    Ok(if dimensions.is_empty() { 0 } else { count })
}

impl Array {
    /// A one-dimensional array that starts at 1.
    #[must_use]
    pub fn new(element_type: Type, elements: Vec<Value>) -> Self {
        let dimensions =
            if elements.is_empty() { Vec::new() } else { vec![Dimension::new(1, elements.len())] };
        Self { element_type, dimensions, elements }
    }

    /// Validates the shape and enforces the size limits.
    pub fn with_dimensions(
        element_type: Type,
        mut dimensions: Vec<Dimension>,
        elements: Vec<Value>,
    ) -> SqlResult<Self> {
        if element_count(&dimensions)? != elements.len() {
            return Err(subscript_error("array dimensions do not match the number of elements"));
        }
        require_bounded_size(&elements, &|_| element_type)?;
        if elements.is_empty() {
            dimensions.clear();
        }
        Ok(Self { element_type, dimensions, elements })
    }

    /// An array of `items`. If those are arrays, the result has one dimension more than they do.
    pub fn from_items(item_type: Type, items: Vec<Value>) -> SqlResult<Self> {
        let mut dimensions = vec![Dimension::new(1, items.len())];
        let Some(element_type) = item_type.element() else {
            return Self::with_dimensions(item_type, dimensions, items);
        };
        let shape = |item: &Value| item.as_array().map_or(Vec::new(), |it| it.dimensions.clone());
        let inner = items.first().map(shape).unwrap_or_default();
        if items.iter().any(|it| shape(it) != inner) {
            return Err(subscript_error("sub-arrays must have matching dimensions"));
        }
        if inner.is_empty() {
            return Ok(Self::new(element_type, Vec::new()));
        }
        dimensions.extend(inner);
        let mut elements = Vec::with_capacity(element_count(&dimensions)?);
        elements
            .extend(items.iter().filter_map(Value::as_array).flat_map(|it| it.elements.clone()));
        Self::with_dimensions(element_type, dimensions, elements)
    }

    /// Converts each element, including NULLs, and keeps the shape.
    pub fn try_map(
        &self,
        element_type: Type,
        convert: impl FnMut(&Value) -> SqlResult<Value>,
    ) -> SqlResult<Self> {
        let elements = self.elements.iter().map(convert).collect::<SqlResult<_>>()?;
        Self::with_dimensions(element_type, self.dimensions.clone(), elements)
    }

    pub(crate) fn cast(&self, element_type: Type) -> SqlResult<Self> {
        self.try_map(element_type, |it| cast(it, element_type, Dialect::Postgres))
    }

    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        4 + self.elements.iter().map(Value::size_bytes).sum::<u64>()
    }
}

impl From<Array> for Value {
    fn from(array: Array) -> Self {
        Self::Array(array.into())
    }
}

impl Value {
    #[must_use]
    pub fn as_array(&self) -> Option<&Array> {
        if let Self::Array(array) = self { Some(array) } else { None }
    }
}

impl Ord for Array {
    fn cmp(&self, other: &Self) -> Ordering {
        let (left, right) = (&self.dimensions, &other.dimensions);
        compare_members(&self.elements, &other.elements)
            .then(left.len().cmp(&right.len()))
            .then_with(|| left.iter().map(|it| it.count()).cmp(right.iter().map(|it| it.count())))
            .then_with(|| left.iter().map(|it| it.lower).cmp(right.iter().map(|it| it.lower)))
    }
}

impl PartialOrd for Array {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Array {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Array {}

impl Hash for Array {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.elements.iter().for_each(|it| it.hash(state));
    }
}
