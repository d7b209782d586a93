//! Reads and replaces elements and slices.

use super::{Array, Dimension, element_count, subscript_error};
use crate::{SqlResult, Value};
use alloc::vec;
use alloc::vec::Vec;

/// The inclusive bounds of a slice in one dimension. `None` stands for the array's own bound.
pub(crate) type SliceBounds = (Option<i64>, Option<i64>);

/// The positions of the elements of `region`, which must lie within `dimensions`.
fn offsets(dimensions: &[Dimension], region: &[Dimension]) -> Vec<usize> {
    dimensions.iter().zip(region).fold(vec![0], |outer, (whole, part)| {
        let skipped = (part.lower - whole.lower) as usize;
        let starts = outer.into_iter().map(|offset| offset * whole.count() + skipped);
        starts.flat_map(|start| start..start + part.count()).collect()
    })
}

impl Array {
    pub fn element_at(&self, subscripts: &[i64]) -> Option<&Value> {
        let offset =
            self.dimensions.iter().zip(subscripts).try_fold(0, |offset, (it, index)| {
                let is_within = (it.lower..=it.upper).contains(index);
                is_within.then(|| offset * it.count() + (index - it.lower) as usize)
            })?;
        self.elements.get(offset).filter(|_| subscripts.len() == self.dimensions.len())
    }

    fn region(&self, bounds: &[SliceBounds]) -> Vec<Dimension> {
        let resolve = |(i, whole): (usize, &Dimension)| {
            let (lower, upper) = bounds.get(i).copied().unwrap_or_default();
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
        if bounds.len() > region.len() || region.iter().any(|it| it.count() == 0) {
            return Ok(Self::new(self.element_type, Vec::new()));
        }
        let offsets = offsets(&self.dimensions, &region).into_iter();
        let elements = offsets.map(|it| self.elements[it].clone()).collect();
        let dimensions = region.iter().map(|it| Dimension::new(1, it.count())).collect();
        Self::with_dimensions(self.element_type, dimensions, elements)
    }

    pub fn with_element(&self, subscripts: &[i64], element: &Value) -> SqlResult<Self> {
        if subscripts.len() < self.dimensions.len() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        let bounds: Vec<_> = subscripts.iter().map(|it| (Some(*it), Some(*it))).collect();
        self.with_slice(&bounds, core::slice::from_ref(element))
    }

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

    fn assigned_region(&self, bounds: &[SliceBounds]) -> SqlResult<Vec<Dimension>> {
        if self.elements.is_empty() {
            let region = bounds.iter().map(|it| Some(Dimension { lower: it.0?, upper: it.1? }));
            let message = "array slice subscript must provide both boundaries";
            return region.collect::<Option<_>>().ok_or_else(|| subscript_error(message));
        }
        let region = self.region(bounds);
        if bounds.len() > region.len() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        if region.iter().any(|it| it.count() == 0) {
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
