//! A map in a sorted row: little code, and quick for as many entries as a cluster has nodes.
//!
//! The tree of the standard library brings several kilobytes of machine code for every pair of types,
//! and the page is downloaded. A row is searched as quickly; only putting something into the middle of
//! very many entries is slower, so what grows with the keys has a tree.

use alloc::vec::Vec;

/// Entries in the order of their keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VecMap<K, V>(Vec<(K, V)>);

impl<K, V> Default for VecMap<K, V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord, V> VecMap<K, V> {
    /// No entries.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn find(&self, key: &K) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.cmp(key))
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &K) -> Option<&V> {
        self.find(key).ok().map(|at| &self.0[at].1)
    }

    /// The same in a row that was not looked at for long. A short one is read from its beginning: that waits for memory
    /// once, and a search at each of its steps.
    #[must_use]
    pub fn seek(&self, key: &K) -> Option<&V> {
        if self.0.len() > 64 {
            return self.get(key);
        }
        self.0.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    }

    /// The value of a key, to be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let at = self.find(key).ok()?;
        Some(&mut self.0[at].1)
    }

    /// Where a key stands among all.
    #[must_use]
    pub fn place(&self, key: &K) -> Option<usize> {
        self.find(key).ok()
    }

    /// The entry at a place.
    #[must_use]
    pub fn nth(&self, at: usize) -> Option<(&K, &V)> {
        self.0.as_slice().get(at).map(|(key, value)| (key, value))
    }

    /// The value at a place that there is, to be changed.
    pub fn value_mut(&mut self, at: usize) -> &mut V {
        &mut self.0.as_mut_slice()[at].1
    }

    /// True if the key has a value.
    #[must_use]
    pub fn contains_key(&self, key: &K) -> bool {
        self.find(key).is_ok()
    }

    /// Gives a key a value, and gives back the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(at) => Some(core::mem::replace(&mut self.0[at].1, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }

    /// Takes the value of a key out.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.find(key).ok()?;
        Some(self.0.remove(at).1)
    }

    /// The value of a key, made if there is none.
    pub fn at(&mut self, key: K, make: impl FnOnce() -> V) -> &mut V {
        let at = match self.find(&key) {
            Ok(at) => at,
            Err(at) => {
                self.0.insert(at, (key, make()));
                at
            }
        };
        &mut self.0[at].1
    }

    /// Keeps the entries that pass.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.0.retain_mut(|(key, value)| keep(key, value));
    }

    /// Forgets everything.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// How many entries there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entries in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.0.iter().map(|(key, value)| (key, value))
    }

    /// The entries in order, their values to be changed.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.0.iter_mut().map(|(key, value)| (&*key, value))
    }

    /// The keys in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.iter().map(|(key, _)| key)
    }

    /// The values in the order of their keys.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.0.iter().map(|(_, value)| value)
    }

    /// The values in the order of their keys, to be changed.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.iter_mut().map(|(_, value)| value)
    }
}

impl<K: Ord, V: Default> VecMap<K, V> {
    /// The value of a key, its default if there is none.
    pub fn of(&mut self, key: K) -> &mut V {
        self.at(key, V::default)
    }
}

impl<K, V> IntoIterator for VecMap<K, V> {
    type Item = (K, V);
    type IntoIter = alloc::vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for VecMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;
    use alloc::collections::BTreeMap;

    #[test]
    fn a_row_is_the_map_that_a_tree_is() {
        let (mut row, mut tree) = (VecMap::new(), BTreeMap::new());
        let mut rng = Rng::derive(5, 5);
        for step in 0..3_000_u64 {
            let key = rng.below(60);
            match rng.below(5) {
                0 => assert_eq!(row.remove(&key), tree.remove(&key)),
                1 => {
                    *row.of(key) += step;
                    *tree.entry(key).or_default() += step;
                }
                2 => assert_eq!(row.get(&key), tree.get(&key)),
                3 => {
                    row.retain(|known, value| known % 7 != step % 7 || *value > 900);
                    tree.retain(|known, value| known % 7 != step % 7 || *value > 900);
                }
                _ => assert_eq!(row.insert(key, step), tree.insert(key, step)),
            }
            assert!(row.keys().zip(row.keys().skip(1)).all(|(one, two)| one < two));
            assert!(tree.iter().eq(row.iter()));
        }
    }
}
