//! Array values. As in PostgreSQL, an array is rectangular, has up to six dimensions, and may start
//! at any subscript. The submodules implement subscripts and the text format.

mod subscript;
mod text;

pub use subscript::SliceBounds;

use crate::record::{check_composite_size, compare_members, member_size, require_bounded_size};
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

/// An array of any number of dimensions, with its elements in one flat list.
///
/// For example, `{{1,2,3},{4,5,6}}` has the dimensions 1 to 2 and 1 to 3, and the elements 1 to 6.
#[derive(Clone, Debug)]
pub struct Array {
    pub element_type: Type,
    /// The outermost dimension comes first. Each has at least one subscript, so an empty array
    /// has no dimensions at all.
    pub dimensions: Vec<Dimension>,
    /// The elements in row-major order, in which the last subscript changes fastest.
    pub elements: Vec<Value>,
}

pub fn subscript_error(message: &str) -> SqlError {
    SqlError::new(SqlState::ArraySubscriptError, message)
}

pub fn too_many_dimensions() -> SqlError {
    let message = format!("number of array dimensions exceeds the maximum of {MAX_DIMENSIONS}");
    SqlError::new(SqlState::ProgramLimitExceeded, message)
}

pub fn check_element_count(count: usize) -> SqlResult<()> {
    if count <= limits::MAX_ARRAY_ELEMENTS {
        return Ok(());
    }
    let message = format!("array has more than {} elements", limits::MAX_ARRAY_ELEMENTS);
    let fits_postgres = count <= limits::POSTGRES_MAX_ARRAY_ELEMENTS;
    let state = if fits_postgres { SqlState::OutOfMemory } else { SqlState::ProgramLimitExceeded };
    Err(SqlError::new(state, message))
}

/// The number of elements of an array with these dimensions. Fails if they exceed a limit.
pub fn element_count(dimensions: &[Dimension]) -> SqlResult<usize> {
    let count =
        dimensions.iter().fold(1_usize, |count, dimension| count.saturating_mul(dimension.count()));
    if dimensions.len() > MAX_DIMENSIONS {
        return Err(too_many_dimensions());
    }
    if dimensions.iter().any(|dimension| dimension.upper >= i64::from(i32::MAX)) {
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, "array bound is too large"));
    }
    check_element_count(count)?;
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
        let shape =
            |item: &Value| item.as_array().map_or(Vec::new(), |array| array.dimensions.clone());
        let inner = items.first().map_or_default(shape);
        if items.iter().any(|item| shape(item) != inner) {
            return Err(subscript_error("sub-arrays must have matching dimensions"));
        }
        if inner.is_empty() {
            return Ok(Self::new(element_type, Vec::new()));
        }
        dimensions.extend(inner);
        let mut elements = Vec::with_capacity(element_count(&dimensions)?);
        for sub_array in items.iter().filter_map(Value::as_array) {
            elements.extend_from_slice(&sub_array.elements);
        }
        Self::with_dimensions(element_type, dimensions, elements)
    }

    /// Converts each element, including NULLs, and keeps the shape. A conversion can make an element
    /// a hundred times larger, so the size is checked while the result grows.
    pub fn try_map(
        &self,
        element_type: Type,
        mut convert: impl FnMut(&Value) -> SqlResult<Value>,
    ) -> SqlResult<Self> {
        let mut elements = Vec::with_capacity(self.elements.len());
        let mut bytes = 0;
        for element in &self.elements {
            let converted = convert(element)?;
            bytes += member_size(&converted, element_type);
            check_composite_size(bytes)?;
            elements.push(converted);
        }
        Self::with_dimensions(element_type, self.dimensions.clone(), elements)
    }

    pub(crate) fn cast(&self, element_type: Type) -> SqlResult<Self> {
        self.try_map(element_type, |element| cast(element, element_type, Dialect::Postgres))
    }

    /// The size that the simulator assumes: a four-byte count and the elements.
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
    /// PostgreSQL's order. The elements decide first, then the number of dimensions, then their
    /// lengths, and finally their lower bounds.
    fn cmp(&self, other: &Self) -> Ordering {
        let (left, right) = (&self.dimensions, &other.dimensions);
        let count = |dimension: &Dimension| dimension.count();
        let lower = |dimension: &Dimension| dimension.lower;
        compare_members(&self.elements, &other.elements)
            .then(left.len().cmp(&right.len()))
            .then_with(|| left.iter().map(count).cmp(right.iter().map(count)))
            .then_with(|| left.iter().map(lower).cmp(right.iter().map(lower)))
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

/// Only the elements are hashed. Equal arrays have equal elements, which is all that a hash needs.
impl Hash for Array {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.elements.iter().for_each(|element| element.hash(state));
    }
}
