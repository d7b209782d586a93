//! A hash table that numbers distinct keys consecutively, in the order of their insertion.
//!
//! Grouping, DISTINCT and joins all need to know whether they have seen a key, and to attach data
//! to it. With consecutive IDs, that data can live in plain vectors. For example, interning `'b'`,
//! `'a'` and `'b'` gives the IDs 0, 1 and 0. Iterating by ID also makes the order of results
//! independent of the hash function.
//!
//! The keys lie one after another in a single vector, so a key needs no allocation of its own. The
//! table uses linear probing: a key whose slot is taken goes into the next free one.

use crate::storage::hash_key;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::Value;

/// The size of the first table. Sizes are powers of two, so that a mask can replace a division.
const MIN_SLOTS: usize = 16;

/// A set of keys, each with an ID. All keys must have the same number of values. NULL equals NULL.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyInterner {
    /// The number of values in each key.
    width: usize,
    /// The values of all keys, in ID order.
    values: Vec<Value>,
    /// The hash of each key, by ID, which saves comparing most unequal keys and hashing on growth.
    hashes: Vec<u64>,
    /// Key ID plus one; 0 marks an empty slot.
    slots: Vec<u32>,
}

/// The outcome of [`KeyInterner::intern`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interned {
    pub id: usize,
    /// Whether this call added the key.
    pub is_new: bool,
}

impl KeyInterner {
    /// An empty set with room for `count` keys of `width` values.
    #[must_use]
    pub fn with_capacity(count: usize, width: usize) -> Self {
        Self {
            width,
            values: Vec::with_capacity(count * width),
            hashes: Vec::with_capacity(count),
            slots: vec![0; (2 * count).next_power_of_two().max(MIN_SLOTS)],
        }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.hashes.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.hashes.is_empty()
    }

    #[must_use]
    pub fn key(&self, id: usize) -> &[Value] {
        &self.values[id * self.width..(id + 1) * self.width]
    }

    /// Iterates in ID order.
    pub fn keys(&self) -> impl Iterator<Item = &[Value]> {
        (0..self.len()).map(|id| self.key(id))
    }

    /// The distinct combinations of the values at `positions`.
    #[must_use]
    pub fn project(&self, positions: &[usize]) -> Self {
        let (mut projected, mut values) = (Self::default(), Vec::new());
        for key in self.keys() {
            values.clear();
            values.extend(positions.iter().map(|pos| key[*pos].clone()));
            projected.intern(&values);
        }
        projected
    }

    /// The ID of `key`; `None` if it has not been interned.
    #[must_use]
    pub fn find(&self, key: &[Value]) -> Option<usize> {
        if self.slots.is_empty() { None } else { self.probe(key, hash_key(key)).ok() }
    }

    /// The key's ID, or the empty slot where it belongs.
    fn probe(&self, key: &[Value], hash: u64) -> Result<usize, usize> {
        let mask = self.slots.len() - 1;
        let mut pos = hash as usize & mask;
        loop {
            let Some(id) = (self.slots[pos] as usize).checked_sub(1) else { return Err(pos) };
            if self.hashes[id] == hash && self.key(id) == key {
                return Ok(id);
            }
            pos = (pos + 1) & mask;
        }
    }

    /// Finds `key`, or adds it with the next ID.
    pub fn intern(&mut self, key: &[Value]) -> Interned {
        // Probe sequences stay short while the table is at most half full.
        if self.hashes.len() * 2 >= self.slots.len() {
            self.grow();
        }
        let hash = hash_key(key);
        match self.probe(key, hash) {
            Ok(id) => Interned { id, is_new: false },
            Err(pos) => {
                self.width = key.len();
                self.values.extend_from_slice(key);
                self.hashes.push(hash);
                self.slots[pos] = self.hashes.len() as u32;
                Interned { id: self.hashes.len() - 1, is_new: true }
            }
        }
    }

    /// All keys, concatenated in ID order.
    #[must_use]
    pub fn into_values(self) -> Vec<Value> {
        self.values
    }

    fn grow(&mut self) {
        let size = (self.slots.len() * 2).max(MIN_SLOTS);
        self.slots = vec![0; size];
        for (id, hash) in self.hashes.iter().enumerate() {
            let mut pos = *hash as usize & (size - 1);
            while self.slots[pos] != 0 {
                pos = (pos + 1) & (size - 1);
            }
            self.slots[pos] = id as u32 + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Interned, KeyInterner};
    use shardlab_sql_value::Value;

    #[test]
    fn equal_keys_share_an_id() {
        let mut keys = KeyInterner::default();
        for round in 0..2 {
            for id in 0..1_000 {
                let key = [Value::Integer(id), Value::text("a")];
                assert_eq!(keys.intern(&key), Interned { id: id as usize, is_new: round == 0 });
            }
        }
        let float_key = [Value::Real(7.0), Value::text("a")];
        assert_eq!(keys.find(&float_key), Some(7));
        assert_eq!(keys.find(&[Value::Real(7.5), Value::text("a")]), None);
        assert_eq!(keys.len(), 1_000);
    }

    #[test]
    fn interns_empty_key() {
        let mut keys = KeyInterner::default();
        assert_eq!(keys.intern(&[]), Interned { id: 0, is_new: true });
        assert_eq!(keys.intern(&[]), Interned { id: 0, is_new: false });
    }
}
