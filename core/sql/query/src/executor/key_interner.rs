//! A linear-probing hash table that assigns dense IDs in insertion order.

use alloc::vec;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;
use shardlab_sql_value::Value;

/// All keys must have the same `width` (number of values). NULL equals NULL.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyInterner {
    width: usize,
    values: Vec<Value>,
    hashes: Vec<u64>,
    /// Key ID plus one; 0 marks an empty slot.
    slots: Vec<u32>,
}

fn hash_key(key: &[Value]) -> u64 {
    let mut hasher = StableHasher::default();
    key.iter().for_each(|value| value.hash(&mut hasher));
    hasher.finish()
}

impl KeyInterner {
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

    /// Returns the key's ID and whether it is new.
    pub fn intern(&mut self, key: &[Value]) -> (usize, bool) {
        if self.hashes.len() * 2 >= self.slots.len() {
            self.grow();
        }
        let hash = hash_key(key);
        match self.probe(key, hash) {
            Ok(id) => (id, false),
            Err(pos) => {
                self.width = key.len();
                self.values.extend_from_slice(key);
                self.hashes.push(hash);
                self.slots[pos] = self.hashes.len() as u32;
                (self.hashes.len() - 1, true)
            }
        }
    }

    /// All keys, concatenated in ID order.
    #[must_use]
    pub fn into_values(self) -> Vec<Value> {
        self.values
    }

    fn grow(&mut self) {
        let size = (self.slots.len() * 2).max(16);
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
    use super::KeyInterner;
    use shardlab_sql_value::Value;

    #[test]
    fn equal_keys_share_an_id() {
        let mut keys = KeyInterner::default();
        for round in 0..2 {
            for id in 0..1_000 {
                let key = [Value::Integer(id), Value::text("a")];
                assert_eq!(keys.intern(&key), (id as usize, round == 0));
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
        assert_eq!((keys.intern(&[]), keys.intern(&[])), ((0, true), (0, false)));
    }
}
