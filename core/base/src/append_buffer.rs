//! A fixed-capacity buffer whose clones share storage even across appends.
//!
//! Slots are write-once and each clone has its own length. The first clone to append claims the
//! next slot; any other must copy. Most clones belong to simulation checkpoints, which are rarely
//! resumed, so copies are rare.

use alloc::rc::Rc;
use core::cell::OnceCell;
use core::fmt;

#[derive(Clone)]
pub struct AppendBuffer<T, const N: usize> {
    slots: Option<Rc<[OnceCell<T>; N]>>,
    len: usize,
}

impl<T, const N: usize> Default for AppendBuffer<T, N> {
    fn default() -> Self {
        Self { slots: None, len: 0 }
    }
}

impl<T: fmt::Debug, const N: usize> fmt::Debug for AppendBuffer<T, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T, const N: usize> AppendBuffer<T, N> {
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn filled(&self) -> &[OnceCell<T>] {
        self.slots.as_ref().map_or(&[], |slots| &slots[..self.len])
    }

    #[must_use]
    pub fn get(&self, index: usize) -> Option<&T> {
        self.filled().get(index)?.get()
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.filled().iter().filter_map(OnceCell::get)
    }

    pub fn truncate(&mut self, count: usize) {
        self.len = self.len.min(count);
    }

    /// Panics if the buffer already holds `N` items.
    pub fn push(&mut self, item: T)
    where
        T: Clone,
    {
        if self.slots.as_ref().is_none_or(|slots| slots[self.len].get().is_some()) {
            let mut slots = [const { OnceCell::new() }; N];
            slots[..self.len].clone_from_slice(self.filled());
            self.slots = Some(Rc::new(slots));
        }
        if let Some(slots) = &self.slots {
            slots[self.len].get_or_init(|| item);
            self.len += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_are_isolated_and_first_append_does_not_copy() {
        let mut first = AppendBuffer::<u8, 4>::default();
        first.push(1);
        let (mut second, third) = (first.clone(), first.clone());
        first.push(2);
        second.push(3);
        assert!(first.iter().eq(&[1, 2]) && second.iter().eq(&[1, 3]) && third.iter().eq(&[1]));
        assert_eq!(third.get(1), None);
        assert_eq!(first.filled().as_ptr(), third.filled().as_ptr());
        first.truncate(0);
        first.push(4);
        assert!(first.iter().eq(&[4]) && third.iter().eq(&[1]));
    }
}
