//! A fixed-capacity buffer whose clones share storage even across appends.
//!
//! A checkpoint (see the [crate's terms](crate#terms)) clones the whole simulation, and the
//! original then keeps running. An ordinary copy-on-write vector would be copied by the first
//! append after every checkpoint. Here the slots are write-once and each clone has its own length,
//! so an append cannot disturb what another clone sees. The first clone to append claims the next
//! slot, and only a clone that finds that slot taken must copy.
//!
//! For example, let `a` and `b` share `[1]`. `a.push(2)` fills the second slot in place, and `b`
//! still sees `[1]`. A later `b.push(3)` copies. This is rare, since most checkpoints are never
//! resumed.

use alloc::rc::Rc;
use core::cell::OnceCell;
use core::fmt;

/// A sequence of at most `N` items that is cloned in constant time.
#[derive(Clone)]
pub struct AppendBuffer<T, const N: usize> {
    /// `None` until the first push.
    slots: Option<Rc<[OnceCell<T>; N]>>,
    /// The number of slots that this clone sees. Later slots may belong to another clone.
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
        let needs_own_slots =
            self.slots.as_ref().is_none_or(|slots| slots[self.len].get().is_some());
        if needs_own_slots {
            let mut slots = [const { OnceCell::new() }; N];
            slots[..self.len].clone_from_slice(self.filled());
            self.slots = Some(Rc::new(slots));
        }
        if let Some(slots) = &self.slots {
            // The slot is empty by now, so this always stores the item.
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
