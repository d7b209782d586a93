//! A small map whose copies are cheap where little changes between two of them: they share a row, and each has the few
//! entries that were set since.

use super::carry::{Bytes, Carry};
use super::vec_map::VecMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// The map. More than `FEW` entries of its own make it copy the row.
#[derive(Clone, Debug)]
pub struct Layered<K, V, const FEW: usize> {
    shared: Arc<VecMap<K, V>>,
    own: VecMap<K, V>,
    len: usize,
}

impl<K, V, const FEW: usize> Default for Layered<K, V, FEW> {
    fn default() -> Self {
        Self { shared: Arc::default(), own: VecMap::default(), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone, const FEW: usize> From<VecMap<K, V>> for Layered<K, V, FEW> {
    fn from(all: VecMap<K, V>) -> Self {
        Self { len: all.len(), shared: Arc::new(all), own: VecMap::new() }
    }
}

impl<K: Ord + Clone, V: Clone, const FEW: usize> Layered<K, V, FEW> {
    /// How many entries there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &K) -> Option<&V> {
        self.own.seek(key).or_else(|| self.shared.seek(key))
    }

    /// Gives a key a value.
    pub fn insert(&mut self, key: K, value: V) {
        self.len += usize::from(self.get(&key).is_none());
        self.own.insert(key, value);
        if self.own.len() > FEW {
            let shared = Arc::make_mut(&mut self.shared);
            for (key, value) in self.own.iter() {
                shared.insert(key.clone(), value.clone());
            }
            self.own.clear();
        }
    }

    /// All entries in one row.
    #[must_use]
    pub fn flat(&self) -> VecMap<K, V> {
        let mut all = (*self.shared).clone();
        for (key, value) in self.own.iter() {
            all.insert(key.clone(), value.clone());
        }
        all
    }
}

impl<K: Ord + Clone, V: Clone, const FEW: usize> Carry for Layered<K, V, FEW>
where
    VecMap<K, V>: Carry,
{
    fn pack(&self, out: &mut Vec<u8>) {
        self.flat().pack(out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        VecMap::unpack(bytes).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Rng;

    #[test]
    fn it_is_a_map_and_its_copies_stay_as_they_were() {
        let mut rng = Rng::derive(1, 3);
        let (mut map, mut plain) = (Layered::<u64, u64, 3>::default(), VecMap::new());
        for value in 0..300 {
            let (before, key) = ((map.clone(), plain.clone()), rng.below(20));
            map.insert(key, value);
            plain.insert(key, value);
            assert_eq!((map.get(&key), map.len()), (Some(&value), plain.len()));
            assert_eq!((map.flat(), before.0.flat()), (plain.clone(), before.1));
        }
    }
}
