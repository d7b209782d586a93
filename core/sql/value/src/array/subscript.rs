//! Reads and replaces the elements and slices of arrays, as in `a[2][1]` and `SET a[2:3] = …`.
//!
//! A slice selects a *region*: one range of subscripts in each dimension. Since the elements are
//! stored in one flat list, each operation first turns its region into offsets in that list. In
//! `{{1,2,3},{4,5,6}}`, the region `[1:2][2:3]` has the offsets 1, 2, 4 and 5.
//!
//! As in PostgreSQL, reading outside the bounds is not an error, and assigning there makes a
//! one-dimensional array grow.

use super::{Array, Dimension, element_count, subscript_error};
use crate::{SqlResult, Value};
use alloc::vec;
use alloc::vec::Vec;

/// The inclusive bounds of a slice in one dimension. `None` stands for the array's own bound.
#[derive(Clone, Copy, Debug, Default)]
pub struct SliceBounds {
    pub lower: Option<i64>,
    pub upper: Option<i64>,
}

/// The offsets of the elements of `region`, which must lie within `dimensions`.
fn offsets(dimensions: &[Dimension], region: &[Dimension]) -> Vec<usize> {
    // Each round replaces every selected sub-array with its selected items in the next dimension.
    let mut selected = vec![0_usize];
    for (whole, part) in dimensions.iter().zip(region) {
        let skipped = (part.lower - whole.lower) as usize;
        let starts = selected.into_iter().map(|offset| offset * whole.count() + skipped);
        selected = starts.flat_map(|start| start..start + part.count()).collect();
    }
    selected
}

impl Array {
    /// Returns `None` unless there is one subscript for each dimension, and all are within bounds.
    pub fn element_at(&self, subscripts: &[i64]) -> Option<&Value> {
        if subscripts.len() != self.dimensions.len() {
            return None;
        }
        let mut offset = 0_usize;
        for (dimension, subscript) in self.dimensions.iter().zip(subscripts) {
            if !(dimension.lower..=dimension.upper).contains(subscript) {
                return None;
            }
            offset = offset * dimension.count() + (subscript - dimension.lower) as usize;
        }
        self.elements.get(offset)
    }

    /// Completes `bounds` with the array's own, to give one range for each dimension.
    fn region(&self, bounds: &[SliceBounds]) -> Vec<Dimension> {
        let resolve = |(index, whole): (usize, &Dimension)| {
            let SliceBounds { lower, upper } = bounds.get(index).copied().unwrap_or_default();
            Dimension { lower: lower.unwrap_or(whole.lower), upper: upper.unwrap_or(whole.upper) }
        };
        self.dimensions.iter().enumerate().map(resolve).collect()
    }

    /// The part of the array within `bounds`, renumbered from 1.
    pub fn slice(&self, bounds: &[SliceBounds]) -> SqlResult<Self> {
        let mut region = self.region(bounds);
        for (part, whole) in region.iter_mut().zip(&self.dimensions) {
            (part.lower, part.upper) = (part.lower.max(whole.lower), part.upper.min(whole.upper));
        }
        if bounds.len() > region.len() || region.iter().any(|part| part.count() == 0) {
            return Ok(Self::new(self.element_type, Vec::new()));
        }
        let offsets = offsets(&self.dimensions, &region).into_iter();
        let elements = offsets.map(|offset| self.elements[offset].clone()).collect();
        let dimensions = region.iter().map(|part| Dimension::new(1, part.count())).collect();
        Self::with_dimensions(self.element_type, dimensions, elements)
    }

    /// A copy of the array with one element replaced.
    pub fn with_element(&self, subscripts: &[i64], element: &Value) -> SqlResult<Self> {
        if subscripts.len() < self.dimensions.len() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        let only =
            |subscript: &i64| SliceBounds { lower: Some(*subscript), upper: Some(*subscript) };
        let bounds: Vec<_> = subscripts.iter().map(only).collect();
        self.with_slice(&bounds, core::slice::from_ref(element))
    }

    /// A copy of the array with a slice replaced. Surplus elements of `source` are ignored.
    pub fn with_slice(&self, bounds: &[SliceBounds], source: &[Value]) -> SqlResult<Self> {
        let region = self.assigned_region(bounds)?;
        let Some(source) = source.get(..element_count(&region)?) else {
            return Err(subscript_error("source array too small"));
        };
        if self.elements.is_empty() {
            return Self::with_dimensions(self.element_type, region, source.to_vec());
        }
        let mut result = self.extended_to(&region)?;
        for (offset, element) in offsets(&result.dimensions, &region).into_iter().zip(source) {
            result.elements[offset] = element.clone();
        }
        Self::with_dimensions(self.element_type, result.dimensions, result.elements)
    }

    /// The region that an assignment writes. An empty array has no bounds to complete it with.
    fn assigned_region(&self, bounds: &[SliceBounds]) -> SqlResult<Vec<Dimension>> {
        if self.elements.is_empty() {
            let region = bounds
                .iter()
                .map(|part| Some(Dimension { lower: part.lower?, upper: part.upper? }));
            let message = "array slice subscript must provide both boundaries";
            return region.collect::<Option<_>>().ok_or_else(|| subscript_error(message));
        }
        let region = self.region(bounds);
        if bounds.len() > region.len() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        if region.iter().any(|part| part.count() == 0) {
            return Err(subscript_error("upper bound cannot be less than lower bound"));
        }
        Ok(region)
    }

    /// Pads the array with NULLs until it covers `region`. Only one-dimensional arrays can grow.
    fn extended_to(&self, region: &[Dimension]) -> SqlResult<Self> {
        let cover = |(old, new): (&Dimension, &Dimension)| Dimension {
            lower: old.lower.min(new.lower),
            upper: old.upper.max(new.upper),
        };
        let dimensions: Vec<_> = self.dimensions.iter().zip(region).map(cover).collect();
        if dimensions.len() > 1 && dimensions != self.dimensions {
            return Err(subscript_error("array subscript out of range"));
        }
        let mut elements = vec![Value::Null; element_count(&dimensions)?];
        let start = (self.dimensions[0].lower - dimensions[0].lower) as usize;
        elements[start..][..self.elements.len()].clone_from_slice(&self.elements);
        Ok(Self { element_type: self.element_type, dimensions, elements })
    }
}
