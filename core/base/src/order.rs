//! Order: sorting in little code.
//!
//! The sort of the standard library brings several kilobytes of machine code for every type that is
//! sorted, and the page is downloaded. This one brings a few hundred bytes, and is quick enough for
//! lists of thousands.

use alloc::vec::Vec;

/// Puts items in order, where they lie. Items that are equal must be the same: they may change
/// places.
pub fn sort<T: Ord>(items: &mut [T]) {
    sort_by(items, T::lt);
}

/// Puts items in an order of their own, where they lie.
#[inline(never)]
pub fn sort_by<T>(items: &mut [T], is_less: impl Fn(&T, &T) -> bool) {
    for root in (0..items.len() / 2).rev() {
        sink(items, root, &is_less);
    }
    for end in (1..items.len()).rev() {
        items.swap(0, end);
        sink(&mut items[..end], 0, &is_less);
    }
}

/// Puts items in the order of their keys, where they lie; those with equal keys stay as they stood.
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_stable_by(items, |one, other| key(one) < key(other));
}

/// Puts items in an order of their own, where they lie; those that are equal stay as they stood.
pub fn sort_stable_by<T>(items: &mut [T], is_less: impl Fn(&T, &T) -> bool) {
    let mut order = places(items.len(), &|one, other| is_less(&items[one], &items[other]));
    // Round each circle of items that change places.
    for start in 0..items.len() {
        let mut at = start;
        while order[at] != start {
            let next = core::mem::replace(&mut order[at], at);
            items.swap(at, next);
            at = next;
        }
        order[at] = at;
    }
}

/// The places of some items in their order. It knows nothing of their type, so there is only one of it.
fn places(count: usize, is_less: &dyn Fn(usize, usize) -> bool) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    sort_by(&mut order, |one, other| {
        is_less(*one, *other) || one < other && !is_less(*other, *one)
    });
    order
}

/// Lets the item at `root` sink below those that are greater.
#[inline(never)]
fn sink<T>(items: &mut [T], mut root: usize, is_less: &impl Fn(&T, &T) -> bool) {
    loop {
        let mut child = 2 * root + 1;
        if child >= items.len() {
            return;
        }
        if child + 1 < items.len() && is_less(&items[child], &items[child + 1]) {
            child += 1;
        }
        if !is_less(&items[root], &items[child]) {
            return;
        }
        items.swap(root, child);
        root = child;
    }
}

#[cfg(test)]
mod tests {
    use super::{sort, sort_by_key};
    use crate::Rng;
    use alloc::vec::Vec;

    #[test]
    fn whatever_is_sorted_is_in_order_and_all_there() {
        let mut rng = Rng::derive(1, 1);
        for count in 0..200_u64 {
            let mut items: Vec<u64> = (0..count).map(|_| rng.below(50)).collect();
            let mut expected = items.clone();
            expected.sort_unstable();
            sort(&mut items);
            assert_eq!(items, expected);
        }
    }

    #[test]
    fn what_is_equal_stays_as_it_stood() {
        let mut rng = Rng::derive(1, 2);
        for count in 0..200_u64 {
            let mut items: Vec<(u64, u64)> = (0..count).map(|at| (rng.below(9), at)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|it| it.0);
            sort_by_key(&mut items, |it| it.0);
            assert_eq!(items, expected);
        }
    }
}
