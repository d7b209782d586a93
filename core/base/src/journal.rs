//! A short list that only grows, and whose copies share it even then.
//!
//! Each place is written once, and a copy knows how many places are its own. The first copy that goes on takes the next place;
//! any other finds it taken, and moves to a list of its own. A checkpoint seldom goes on, so a run hardly ever copies.

use alloc::rc::Rc;
use core::cell::OnceCell;
use core::fmt;

/// The list, with room for `N` things.
#[derive(Clone)]
pub struct Journal<T, const N: usize> {
    places: Option<Rc<[OnceCell<T>; N]>>,
    len: usize,
}

impl<T, const N: usize> Default for Journal<T, N> {
    fn default() -> Self {
        Self { places: None, len: 0 }
    }
}

impl<T: fmt::Debug, const N: usize> fmt::Debug for Journal<T, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T, const N: usize> Journal<T, N> {
    /// How many things there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn own(&self) -> &[OnceCell<T>] {
        self.places.as_ref().map_or(&[], |places| &places[..self.len])
    }

    /// The thing at a place.
    #[must_use]
    pub fn get(&self, at: usize) -> Option<&T> {
        self.own().get(at)?.get()
    }

    /// The things, the oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.own().iter().filter_map(OnceCell::get)
    }

    /// Keeps the first so many.
    pub fn truncate(&mut self, count: usize) {
        self.len = self.len.min(count);
    }

    /// Adds a thing at the end. There must be room for it.
    pub fn push(&mut self, thing: T)
    where
        T: Clone,
    {
        if self.places.as_ref().is_none_or(|places| places[self.len].get().is_some()) {
            let mut places = [const { OnceCell::new() }; N];
            places[..self.len].clone_from_slice(self.own());
            self.places = Some(Rc::new(places));
        }
        if let Some(places) = &self.places {
            places[self.len].get_or_init(|| thing);
            self.len += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_copy_that_goes_on_stays_and_no_copy_sees_what_another_adds() {
        let mut first = Journal::<u8, 4>::default();
        first.push(1);
        let (mut second, third) = (first.clone(), first.clone());
        first.push(2);
        second.push(3);
        assert!(first.iter().eq(&[1, 2]) && second.iter().eq(&[1, 3]) && third.iter().eq(&[1]));
        assert_eq!(third.get(1), None);
        assert_eq!(first.own().as_ptr(), third.own().as_ptr());
        first.truncate(0);
        first.push(4);
        assert!(first.iter().eq(&[4]) && third.iter().eq(&[1]));
    }
}
