//! A linear-probing hash table that assigns dense IDs in insertion order.

use crate::value::Value;
use alloc::vec;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::Fold;

/// All keys must have the same width. NULL equals NULL.
#[derive(Clone, Debug, Default)]
pub struct Keys {
    width: usize,
    values: Vec<Value>,
    digests: Vec<u64>,
    /// Key ID plus one; 0 marks an empty slot.
    places: Vec<u32>,
}

fn digest(key: &[Value]) -> u64 {
    let mut fold = Fold::default();
    key.iter().for_each(|value| value.hash(&mut fold));
    fold.finish()
}

impl Keys {
    #[must_use]
    pub fn len(&self) -> usize {
        self.digests.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.digests.is_empty()
    }

    #[must_use]
    pub fn key(&self, number: usize) -> &[Value] {
        &self.values[number * self.width..(number + 1) * self.width]
    }

    #[must_use]
    pub fn find(&self, key: &[Value]) -> Option<usize> {
        if self.places.is_empty() { None } else { self.seek(key, digest(key)).ok() }
    }

    /// The key's ID, or the empty slot where it belongs.
    fn seek(&self, key: &[Value], digest: u64) -> Result<usize, usize> {
        let mask = self.places.len() - 1;
        let mut at = digest as usize & mask;
        loop {
            let Some(number) = (self.places[at] as usize).checked_sub(1) else { return Err(at) };
            if self.digests[number] == digest && self.key(number) == key {
                return Ok(number);
            }
            at = (at + 1) & mask;
        }
    }

    /// Returns the key's ID and whether it is new.
    pub fn enter(&mut self, key: &[Value]) -> (usize, bool) {
        if self.digests.len() * 2 >= self.places.len() {
            self.grow();
        }
        let digest = digest(key);
        match self.seek(key, digest) {
            Ok(number) => (number, false),
            Err(at) => {
                self.width = key.len();
                self.values.extend_from_slice(key);
                self.digests.push(digest);
                self.places[at] = self.digests.len() as u32;
                (self.digests.len() - 1, true)
            }
        }
    }

    /// All keys, concatenated in ID order.
    #[must_use]
    pub fn into_values(self) -> Vec<Value> {
        self.values
    }

    fn grow(&mut self) {
        let size = (self.places.len() * 2).max(16);
        self.places = vec![0; size];
        for (number, digest) in self.digests.iter().enumerate() {
            let mut at = *digest as usize & (size - 1);
            while self.places[at] != 0 {
                at = (at + 1) & (size - 1);
            }
            self.places[at] = number as u32 + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Keys;
    use crate::value::Value;

    #[test]
    fn every_key_has_one_number() {
        let mut keys = Keys::default();
        for round in 0..2 {
            for number in 0..1_000 {
                let key = [Value::Integer(number), Value::text("a")];
                assert_eq!(keys.enter(&key), (number as usize, round == 0));
            }
        }
        let real = [Value::Real(7.0), Value::text("a")];
        assert_eq!(keys.find(&real), Some(7));
        assert_eq!(keys.find(&[Value::Real(7.5), Value::text("a")]), None);
        assert_eq!(keys.len(), 1_000);
    }

    #[test]
    fn an_empty_key_is_a_key() {
        let mut keys = Keys::default();
        assert_eq!((keys.enter(&[]), keys.enter(&[])), ((0, true), (0, false)));
    }
}
