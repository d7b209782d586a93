//! A map by numbers whose copies share all their entries.
//!
//! The first change after a copy begins a new layer over the shared ones, and touches none of their values. So a checkpoint
//! costs a thousand shards little, of which each is used once or twice before the next one.

use super::carry::{Bytes, Carry};
use super::hash::mix;
use super::vec_map::VecMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// The map.
#[derive(Clone, Debug)]
pub struct Layered<V> {
    top: Option<Rc<Layer<V>>>,
    /// A Bloom filter of the keys: most that are not there are not looked for in the layers.
    filter: [u64; 4],
    len: u32,
    layers: u32,
}

#[derive(Debug)]
struct Layer<V> {
    /// The entry that it began with. Many layers get no other.
    first: (u64, V),
    others: VecMap<u64, V>,
    below: Option<Rc<Self>>,
}

/// So many layers are merged at the next change.
const LAYERS_MAX: u32 = 24;

/// The word and the bit of a key in the filter.
fn bit(key: u64) -> (usize, u64) {
    let bits = mix(key);
    ((bits >> 62) as usize, 1 << (bits & 63))
}

impl<V> Default for Layered<V> {
    fn default() -> Self {
        Self { top: None, filter: [0; 4], len: 0, layers: 0 }
    }
}

impl<V: Clone> From<VecMap<u64, V>> for Layered<V> {
    fn from(all: VecMap<u64, V>) -> Self {
        let mut map = Self::default();
        for (key, value) in all {
            map.insert(key, value);
        }
        map
    }
}

impl<V: Clone> Layered<V> {
    /// How many entries there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The layers, the newest first.
    fn layers(&self) -> impl Iterator<Item = &Layer<V>> {
        core::iter::successors(self.top.as_deref(), |layer| layer.below.as_deref())
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &u64) -> Option<&V> {
        let (word, bit) = bit(*key);
        if self.filter[word] & bit == 0 {
            return None;
        }
        self.layers().find_map(
            |Layer { first, others, .. }| {
                if first.0 == *key { Some(&first.1) } else { others.seek(key) }
            },
        )
    }

    /// Gives a key a value.
    pub fn insert(&mut self, key: u64, value: V) {
        if self.layers == LAYERS_MAX {
            *self = self.flat().into();
        }
        self.len += u32::from(self.get(&key).is_none());
        let (word, bit) = bit(key);
        self.filter[word] |= bit;
        match self.top.as_mut().and_then(Rc::get_mut) {
            Some(own) if own.first.0 == key => own.first.1 = value,
            Some(own) => drop(own.others.insert(key, value)),
            None => {
                let (others, below) = (VecMap::new(), self.top.take());
                self.top = Some(Rc::new(Layer { first: (key, value), others, below }));
                self.layers += 1;
            }
        }
    }

    /// All entries in one row.
    #[must_use]
    pub fn flat(&self) -> VecMap<u64, V> {
        let mut all = VecMap::new();
        for Layer { first, others, .. } in self.layers() {
            for (key, value) in others.iter().chain([(&first.0, &first.1)]) {
                all.at(*key, || value.clone());
            }
        }
        all
    }
}

impl<V: Clone + Carry> Carry for Layered<V> {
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
        let (mut map, mut plain, mut copies) = (Layered::default(), VecMap::new(), Vec::new());
        for value in 0..1_000 {
            let key = rng.below(value / 4 + 1);
            map.insert(key, value);
            plain.insert(key, value);
            if rng.chance(200_000) {
                copies.push((map.clone(), plain.clone()));
            }
        }
        assert_eq!(
            copies.iter().map(|(map, _)| map.layers().count()).max(),
            Some(LAYERS_MAX as usize)
        );
        for (map, plain) in copies {
            assert!((0..300).all(|key| map.get(&key) == plain.get(&key)));
            assert_eq!((map.len(), map.flat()), (plain.len(), plain));
        }
    }
}
