//! A fixed-capacity buffer whose clones share storage even across appends.
//!
//! Slots are write-once and each clone has its own length. The first clone to append claims the
//! next slot; any other must copy. Checkpoints are rarely resumed, so copies are rare.

use alloc::rc::Rc;
use core::cell::OnceCell;
use core::fmt;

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
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn own(&self) -> &[OnceCell<T>] {
        self.places.as_ref().map_or(&[], |places| &places[..self.len])
    }

    #[must_use]
    pub fn get(&self, at: usize) -> Option<&T> {
        self.own().get(at)?.get()
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.own().iter().filter_map(OnceCell::get)
    }

    pub fn truncate(&mut self, count: usize) {
        self.len = self.len.min(count);
    }

    /// Panics if the buffer already holds `N` items.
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
