//! A compact form of the values in an index key or a key lock.
//!
//! Every replica has a key for each row in each index, so keys can take more memory than the rows.
//! Most keys are a single value or a few small integers, such as `(warehouse, district, order)`.
//! Those are stored inline, which saves an allocation for each key and a cache miss in comparisons.

use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_sql_value::Value;

/// This many integers take no more space than one `Value`.
const MAX_INLINE_INTEGERS: usize = 4;

/// A list of values that is ordered exactly as a slice of them would be.
#[derive(Clone, Debug)]
pub struct KeyValues(Encoding);

#[derive(Clone, Debug)]
enum Encoding {
    Single(Value),
    Integers(SmallIntegers),
    Allocated(Rc<[Value]>),
}

#[derive(Clone, Copy, Debug, Default)]
struct SmallIntegers {
    numbers: [i32; MAX_INLINE_INTEGERS],
    len: u8,
}

impl SmallIntegers {
    /// `None` if there are too many values, or one of them is not a 32-bit integer.
    fn pack<'v>(values: impl Iterator<Item = &'v Value>) -> Option<Self> {
        let mut packed = Self::default();
        for value in values {
            let Value::Integer(number) = value else { return None };
            *packed.numbers.get_mut(usize::from(packed.len))? = i32::try_from(*number).ok()?;
            packed.len += 1;
        }
        Some(packed)
    }

    fn as_slice(&self) -> &[i32] {
        &self.numbers[..usize::from(self.len)]
    }
}

impl KeyValues {
    pub fn new<'v>(values: impl Iterator<Item = &'v Value> + Clone) -> Self {
        let mut leading = values.clone();
        Self(if let (Some(only), None) = (leading.next(), leading.next()) {
            Encoding::Single(only.clone())
        } else if let Some(integers) = SmallIntegers::pack(values.clone()) {
            Encoding::Integers(integers)
        } else {
            Encoding::Allocated(values.cloned().collect())
        })
    }

    pub(super) fn to_vec(&self) -> Vec<Value> {
        self.iter().map(Cow::into_owned).collect()
    }

    #[inline]
    pub(super) fn iter(&self) -> impl Iterator<Item = Cow<'_, Value>> {
        (0..).map_while(|position: usize| match &self.0 {
            Encoding::Single(value) => (position == 0).then_some(Cow::Borrowed(value)),
            Encoding::Integers(integers) => {
                let number = *integers.as_slice().get(position)?;
                Some(Cow::Owned(Value::Integer(number.into())))
            }
            Encoding::Allocated(values) => values.get(position).map(Cow::Borrowed),
        })
    }
}

impl Ord for KeyValues {
    /// Most keys are one integer. Only that case is handled here, which keeps this method short
    /// enough to be inlined into a tree's search.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Encoding::Single(Value::Integer(left)), Encoding::Single(Value::Integer(right))) => {
                left.cmp(right)
            }
            _ => self.cmp_slow(other),
        }
    }
}

impl KeyValues {
    fn cmp_slow(&self, other: &Self) -> Ordering {
        use Encoding::{Allocated, Integers, Single};
        match (&self.0, &other.0) {
            (Single(left), Single(right)) => left.cmp(right),
            (Integers(left), Integers(right)) => left.as_slice().cmp(right.as_slice()),
            (Allocated(left), Allocated(right)) => left.cmp(right),
            _ => self.iter().cmp(other.iter()),
        }
    }
}

impl PartialOrd for KeyValues {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for KeyValues {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for KeyValues {}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn all_encodings_are_ordered_like_slices() {
        let integers = [-1, 0, 1, 1 << 32].map(Value::Integer);
        let others = [Value::Null, Value::Real(1.0), Value::text("a")];
        let mut keys = vec![Vec::new()];
        for prefix_len in 0..=MAX_INLINE_INTEGERS {
            for last in integers.iter().chain(&others) {
                keys.push([vec![Value::Integer(1); prefix_len], vec![last.clone()]].concat());
            }
        }
        for left in &keys {
            for right in &keys {
                let order = KeyValues::new(left.iter()).cmp(&KeyValues::new(right.iter()));
                assert_eq!(order, left.cmp(right), "{left:?} and {right:?}");
            }
        }
    }

    #[test]
    fn a_key_is_as_small_as_a_value() {
        assert_eq!(size_of::<KeyValues>(), size_of::<Value>());
    }
}
