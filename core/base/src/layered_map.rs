//! A `u64`-keyed map that stays cheap to update after cloning.
//!
//! A checkpoint (see the [crate's terms](crate#terms)) clones the map, and a plain copy-on-write
//! map would be copied by the next update. This map works like a tiny LSM tree instead. Updates go
//! to a short `AppendBuffer`, which clones share, and only a full buffer is merged into the sorted
//! map. The few updates between two checkpoints therefore rarely copy anything.
//!
//! For example, after `insert(7, a)` and `insert(7, b)` the buffer holds both entries. A lookup
//! searches it from the newest, finds `b` and never consults the sorted map.

use super::append_buffer::AppendBuffer;
use super::hash::mix;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A map without removal that is cloned in constant time.
#[derive(Clone, Debug)]
pub struct LayeredMap<V> {
    /// The latest `(key, value)` updates, oldest first. They override `older`.
    recent: AppendBuffer<(u64, V), RECENT_MAX>,
    /// `None` until the first merge.
    older: Option<Rc<BTreeMap<u64, V>>>,
    /// A 256-bit Bloom filter with one hash function, which lets most lookups of absent keys in a
    /// small map skip the search.
    filter: [u64; 4],
    /// The number of distinct keys in both layers together.
    len: u32,
}

const RECENT_MAX: usize = 32;

/// The position of a key's bit in the Bloom filter.
struct FilterBit {
    word: usize,
    mask: u64,
}

/// The top two bits of the key's hash select the word, and the lowest six select the bit.
fn filter_bit(key: u64) -> FilterBit {
    let hash = mix(key);
    FilterBit { word: (hash >> 62) as usize, mask: 1 << (hash & 63) }
}

impl<V> Default for LayeredMap<V> {
    fn default() -> Self {
        Self { recent: AppendBuffer::default(), older: None, filter: [0; 4], len: 0 }
    }
}

impl<V: Clone> From<BTreeMap<u64, V>> for LayeredMap<V> {
    fn from(entries: BTreeMap<u64, V>) -> Self {
        let mut map = Self::default();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<V: Clone> LayeredMap<V> {
    #[must_use]
    pub fn len(&self) -> usize {
        self.len as usize
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[must_use]
    pub fn get(&self, key: &u64) -> Option<&V> {
        let FilterBit { word, mask } = filter_bit(*key);
        if self.filter[word] & mask == 0 {
            return None;
        }
        match self.recent.iter().rfind(|(candidate, _)| candidate == key) {
            Some((_, value)) => Some(value),
            None => self.older.as_ref()?.get(key),
        }
    }

    /// Whether the current value of some key satisfies `predicate`.
    pub fn any_value(&self, predicate: impl Fn(&V) -> bool) -> bool {
        // A stored value may have been overridden, so a match is confirmed by a lookup.
        let is_match =
            |key: &u64, value: &V| predicate(value) && self.get(key).is_some_and(&predicate);
        let mut older = self.older.iter().flat_map(|entries| entries.iter());
        self.recent.iter().any(|(key, value)| is_match(key, value))
            || older.any(|(key, value)| is_match(key, value))
    }

    pub fn insert(&mut self, key: u64, value: V) {
        if self.recent.len() == RECENT_MAX {
            self.merge();
        }
        self.len += u32::from(self.get(&key).is_none());
        let FilterBit { word, mask } = filter_bit(key);
        self.filter[word] |= mask;
        self.recent.push((key, value));
    }

    /// Merges `recent` into `older`, and returns the result.
    fn merge(&mut self) -> &mut BTreeMap<u64, V> {
        let older = Rc::make_mut(self.older.get_or_insert_default());
        for (key, value) in core::mem::take(&mut self.recent).iter() {
            older.insert(*key, value.clone());
        }
        older
    }

    /// A copy of all entries.
    #[must_use]
    pub fn to_map(&self) -> BTreeMap<u64, V> {
        core::mem::take(self.clone().merge())
    }
}

impl<V: Clone + Serialize> Serialize for LayeredMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_map().serialize(serializer)
    }
}

impl<'de, V: Clone + Deserialize<'de>> Deserialize<'de> for LayeredMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        BTreeMap::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;
    use alloc::vec::Vec;

    #[test]
    fn matches_btree_map_and_clones_are_isolated() {
        let mut rng = Rng::derive(1, 3);
        let (mut map, mut model, mut copies) = (LayeredMap::default(), BTreeMap::new(), Vec::new());
        for value in 0..1_000 {
            let key = rng.below(value / 4 + 1);
            map.insert(key, value);
            model.insert(key, value);
            let clone_probability_ppm = 200_000;
            if rng.bernoulli(clone_probability_ppm) {
                copies.push((map.clone(), model.clone()));
            }
        }
        assert!(copies.iter().any(|(map, _)| map.recent.len() == RECENT_MAX));
        // Update every other clone, as when the simulation resumes from a checkpoint.
        for (map, model) in copies.iter_mut().step_by(2) {
            map.insert(299, 1_000);
            model.insert(299, 1_000);
        }
        for (map, model) in copies {
            assert!((0..300).all(|key| map.get(&key) == model.get(&key)));
            assert_eq!((map.len(), map.to_map()), (model.len(), model));
        }
    }
}
