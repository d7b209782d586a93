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

/// Up to four integers as the digits of one number, so that one comparison orders two lists. Each digit
/// is the distance from `i32::MIN`, and a missing one is zero.
#[derive(Clone, Copy, Debug)]
struct SmallIntegers {
    /// A `u128` in little-endian order. As bytes, it does not raise the alignment of a key.
    digits: [u8; 16],
    len: u8,
}

impl SmallIntegers {
    fn shift(position: usize) -> usize {
        32 * (MAX_INLINE_INTEGERS - 1 - position)
    }

    /// `None` if there are too many values, or one of them is not a 32-bit integer.
    fn pack<'v>(values: impl Iterator<Item = &'v Value>) -> Option<Self> {
        let (mut digits, mut len) = (0, 0);
        for value in values {
            let (Value::Integer(number), ..MAX_INLINE_INTEGERS) = (value, len) else { return None };
            let digit = i32::try_from(*number).ok()?.abs_diff(i32::MIN);
            digits |= u128::from(digit) << Self::shift(len);
            len += 1;
        }
        Some(Self { digits: digits.to_le_bytes(), len: len as u8 })
    }

    fn get(&self, position: usize) -> Option<i64> {
        let digit = || (u128::from_le_bytes(self.digits) >> Self::shift(position)) as u32;
        (position < self.len.into()).then(|| i64::from(digit()) + i64::from(i32::MIN))
    }

    /// The length decides only between a list and its extension by `i32::MIN`.
    #[inline]
    fn sort_key(&self) -> (u128, u8) {
        (u128::from_le_bytes(self.digits), self.len)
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

    #[must_use]
    pub fn to_vec(&self) -> Vec<Value> {
        self.iter().map(Cow::into_owned).collect()
    }

    #[inline]
    pub(super) fn iter(&self) -> impl Iterator<Item = Cow<'_, Value>> {
        (0..).map_while(|position: usize| match &self.0 {
            Encoding::Single(value) => (position == 0).then_some(Cow::Borrowed(value)),
            Encoding::Integers(integers) => {
                Some(Cow::Owned(Value::Integer(integers.get(position)?)))
            }
            Encoding::Allocated(values) => values.get(position).map(Cow::Borrowed),
        })
    }
}

impl Ord for KeyValues {
    /// Most keys consist of integers. Only those are handled here, which keeps this method short
    /// enough to be inlined into a tree's search.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Encoding::Single(Value::Integer(left)), Encoding::Single(Value::Integer(right))) => {
                left.cmp(right)
            }
            (Encoding::Integers(left), Encoding::Integers(right)) => {
                left.sort_key().cmp(&right.sort_key())
            }
            _ => self.cmp_slow(other),
        }
    }
}

impl KeyValues {
    fn cmp_slow(&self, other: &Self) -> Ordering {
        use Encoding::{Allocated, Single};
        match (&self.0, &other.0) {
            (Single(left), Single(right)) => left.cmp(right),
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
        let integers = [i32::MIN.into(), -1, 0, 1, i32::MAX.into(), 1 << 32].map(Value::Integer);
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
