//! A `u64`-keyed map that stays cheap to update after cloning.
//!
//! Updates go to an append buffer, which is merged into a shared sorted map when full. The few
//! updates between two clones (simulation checkpoints) therefore rarely copy the map.

use super::append_buffer::AppendBuffer;
use super::hash::mix;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Clone, Debug)]
pub struct LayeredMap<V> {
    recent: AppendBuffer<(u64, V), RECENT_MAX>,
    older: Option<Rc<BTreeMap<u64, V>>>,
    /// Bloom filter over all keys.
    filter: [u64; 4],
    len: u32,
}

const RECENT_MAX: usize = 32;

/// Returns the key's `(word index, bit mask)` in the Bloom filter.
fn filter_bit(key: u64) -> (usize, u64) {
    let bits = mix(key);
    ((bits >> 62) as usize, 1 << (bits & 63))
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
        let (word, bit) = filter_bit(*key);
        if self.filter[word] & bit == 0 {
            return None;
        }
        match self.recent.iter().rfind(|(candidate, _)| candidate == key) {
            Some((_, value)) => Some(value),
            None => self.older.as_ref()?.get(key),
        }
    }

    pub fn insert(&mut self, key: u64, value: V) {
        if self.recent.len() == RECENT_MAX {
            self.merge();
        }
        self.len += u32::from(self.get(&key).is_none());
        let (word, bit) = filter_bit(key);
        self.filter[word] |= bit;
        self.recent.push((key, value));
    }

    /// Merges `recent` into `older`.
    fn merge(&mut self) -> &mut BTreeMap<u64, V> {
        let older = Rc::make_mut(self.older.get_or_insert_default());
        for (key, value) in core::mem::take(&mut self.recent).iter() {
            older.insert(*key, value.clone());
        }
        older
    }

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
