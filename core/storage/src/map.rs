//! A copy-on-write map ordered by hash-ring position.

use super::alphabet::Alphabet;
use super::engine::{Bounds, Engine};
use super::item::Key;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Bound;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub trait Keyed: Clone {
    fn key(&self) -> &Key;
}

impl<T: Keyed> Keyed for Rc<T> {
    fn key(&self) -> &Key {
        T::key(self)
    }
}

/// Cloning is O(1). The first write after a clone copies the bucket directory; each write copies at
/// most one bucket.
#[derive(Clone, Debug)]
pub struct CowMap<T> {
    /// One allocation per bucket, since cache misses dominate lookups.
    buckets: Rc<[Rc<[T]>]>,
    bits: u32,
    len: u64,
    /// Built lazily by `by_text`.
    alphabet: Option<Rc<Alphabet>>,
}

/// Range of the number of top position bits that select a bucket.
const BITS: core::ops::RangeInclusive<u32> = 1..=15;
const FILL: u64 = 4;

impl<T: Keyed + Serialize> Serialize for CowMap<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Binary formats need the length up front, which the iterator does not know.
        self.iter().collect::<Vec<_>>().serialize(serializer)
    }
}

impl<'de, T: Keyed + Deserialize<'de>> Deserialize<'de> for CowMap<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut map = Self::default();
        for entry in Vec::deserialize(deserializer)? {
            map.put(entry);
        }
        Ok(map)
    }
}

impl<T> Default for CowMap<T> {
    fn default() -> Self {
        Self { buckets: Rc::default(), bits: *BITS.start(), len: 0, alphabet: None }
    }
}

impl<T: Keyed> CowMap<T> {
    fn bucket(&self, position: u64) -> usize {
        place(position, self.bits)
    }

    fn grow(&mut self) {
        let old = core::mem::take(&mut self.buckets);
        self.bits += 1;
        let mut things = old.iter().flat_map(|bucket| bucket.iter()).peekable();
        let mut buckets = Vec::new();
        for place in 0..1 << self.bits {
            let here = |thing: &&T| self.bucket(thing.key().position()) == place;
            let bucket: Vec<T> = core::iter::from_fn(|| things.next_if(here).cloned()).collect();
            buckets.push(bucket.into());
        }
        self.buckets = buckets.into();
    }

    fn find(bucket: &[T], key: &Key) -> Result<usize, usize> {
        // Linear search beats binary search on short, cache-cold buckets.
        for (at, thing) in bucket.iter().enumerate() {
            match thing.key().cmp(key) {
                Ordering::Less => {}
                Ordering::Equal => return Ok(at),
                Ordering::Greater => return Err(at),
            }
        }
        Err(bucket.len())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&T> {
        let bucket = self.buckets.get(self.bucket(key.position()))?;
        Self::find(bucket, key).ok().map(|at| &bucket[at])
    }

    pub fn get_mut(&mut self, key: &Key) -> Option<&mut T> {
        let place = self.bucket(key.position());
        let bucket = Rc::make_mut(&mut self.buckets).get_mut(place)?;
        let at = Self::find(bucket, key).ok()?;
        Rc::make_mut(bucket).get_mut(at)
    }

    pub fn at(&mut self, key: &Key, make: impl FnOnce() -> T) -> &mut T {
        self.make_room();
        let place = self.bucket(key.position());
        let bucket = &mut Rc::make_mut(&mut self.buckets)[place];
        let at = Self::find(bucket, key).unwrap_or_else(|at| {
            if let Some(alphabet) = &mut self.alphabet {
                Rc::make_mut(alphabet).add(key);
            }
            *bucket = with(bucket, at, make());
            self.len += 1;
            at
        });
        &mut Rc::make_mut(bucket)[at]
    }

    fn make_room(&mut self) {
        if self.buckets.is_empty() {
            self.buckets = alloc::vec![Rc::default(); 1 << self.bits].into();
        } else if self.len > FILL << self.bits && self.bits < *BITS.end() {
            self.grow();
        }
    }

    /// Inserts an entry and returns the one it replaces.
    pub fn put(&mut self, thing: T) -> Option<T> {
        self.make_room();
        let place = self.bucket(thing.key().position());
        let bucket = &mut Rc::make_mut(&mut self.buckets)[place];
        match Self::find(bucket, thing.key()) {
            Ok(at) => Some(core::mem::replace(&mut Rc::make_mut(bucket)[at], thing)),
            Err(at) => {
                if let Some(alphabet) = &mut self.alphabet {
                    Rc::make_mut(alphabet).add(thing.key());
                }
                *bucket = with(bucket, at, thing);
                self.len += 1;
                None
            }
        }
    }

    /// Bulk insert that copies each bucket once. `should_replace(old, new)` resolves duplicate
    /// keys.
    pub fn load(&mut self, things: impl Iterator<Item = T>, newer: impl Fn(&T, &T) -> bool) {
        let mut things: Vec<T> = things.collect();
        self.alphabet = None;
        self.make_room();
        while self.len + things.len() as u64 > FILL << self.bits && self.bits < *BITS.end() {
            self.grow();
        }
        things.sort_by(|a, b| a.key().cmp(b.key()));
        let bits = self.bits;
        let place = |thing: &T| place(thing.key().position(), bits);
        let mut all: Vec<T> = Vec::new();
        for part in things.chunk_by(|a, b| place(a) == place(b)) {
            let bucket = &mut Rc::make_mut(&mut self.buckets)[place(&part[0])];
            all.clear();
            all.extend_from_slice(bucket);
            for thing in part {
                match Self::find(&all, thing.key()) {
                    Ok(at) if newer(&all[at], thing) => all[at] = thing.clone(),
                    Ok(_) => {}
                    Err(at) => all.insert(at, thing.clone()),
                }
            }
            self.len += (all.len() - bucket.len()) as u64;
            *bucket = all.as_slice().into();
        }
    }

    pub fn take(&mut self, key: &Key) -> Option<T> {
        let place = self.bucket(key.position());
        let bucket = Rc::make_mut(&mut self.buckets).get_mut(place)?;
        let at = Self::find(bucket, key).ok()?;
        let thing = bucket[at].clone();
        *bucket = bucket[..at].iter().chain(&bucket[at + 1..]).cloned().collect();
        self.len -= 1;
        Some(thing)
    }

    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Iterates in ring order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.buckets.iter().flat_map(|bucket| bucket.iter())
    }

    /// Iterates in lexicographic order, starting at `from`.
    pub fn by_text(&mut self, from: &str) -> impl Iterator<Item = &T> + use<'_, T> {
        let Self { buckets, bits, alphabet, .. } = self;
        let (buckets, bits) = (&*buckets, *bits);
        let keys = buckets.iter().flat_map(|bucket| bucket.iter()).map(|it| it.key().clone());
        let alphabet = alphabet.get_or_insert_with(|| Rc::new(Alphabet::new(keys.collect())));
        alphabet.from(from).filter_map(move |key| {
            let bucket = buckets.get(place(key.position(), bits))?;
            bucket.get(Self::find(bucket, key).ok()?)
        })
    }

    pub fn change(&mut self, mut change: impl FnMut(&mut T)) {
        for bucket in Rc::make_mut(&mut self.buckets) {
            if !bucket.is_empty() {
                for thing in Rc::make_mut(bucket) {
                    change(thing);
                }
            }
        }
    }
}

/// The bucket of a position among `2^bits`.
fn place(position: u64, bits: u32) -> usize {
    (position >> (u64::BITS - bits)) as usize
}

fn with<T: Clone>(bucket: &[T], at: usize, thing: T) -> Rc<[T]> {
    let (before, behind) = bucket.split_at(at);
    before.iter().cloned().chain([thing]).chain(behind.iter().cloned()).collect()
}

impl<T: Keyed> CowMap<T> {
    /// The key's bucket and the number of entries there that are less (or equal, if `inclusive`).
    fn edge(&self, key: &Key, through: bool) -> (usize, usize) {
        let place = self.bucket(key.position());
        let bucket = self.buckets.get(place).map_or(&[][..], |bucket| &**bucket);
        let at = match Self::find(bucket, key) {
            Ok(at) => at + usize::from(through),
            Err(at) => at,
        };
        (place, at)
    }
}

impl<T: Keyed> Engine for CowMap<T> {
    type Key = Key;
    type Entry = T;

    fn get(&self, key: &Key) -> Option<&T> {
        self.get(key)
    }

    fn put(&mut self, entry: T) -> Option<T> {
        self.put(entry)
    }

    fn delete(&mut self, key: &Key) -> Option<T> {
        self.take(key)
    }

    fn scan<'a>(&'a self, (low, high): Bounds<'_, Key>) -> impl DoubleEndedIterator<Item = &'a T> {
        let (first, from) = match low {
            Bound::Included(key) => self.edge(key, false),
            Bound::Excluded(key) => self.edge(key, true),
            Bound::Unbounded => (0, 0),
        };
        let (last, to) = match high {
            Bound::Included(key) => self.edge(key, true),
            Bound::Excluded(key) => self.edge(key, false),
            Bound::Unbounded => (self.buckets.len(), 0),
        };
        (first..=last).flat_map(move |place| {
            let bucket = self.buckets.get(place).map_or(&[][..], |bucket| &**bucket);
            let from = if place == first { from } else { 0 };
            let to = if place == last { to } else { bucket.len() };
            bucket.get(from..to).unwrap_or(&[])
        })
    }

    fn len(&self) -> u64 {
        self.len()
    }
}

#[cfg(test)]
mod tests {
    use super::super::item::{Item, Key, Value, Version};
    use super::*;
    use alloc::format;

    fn item(number: u32) -> Item {
        let value = Value::Filler { stamp: number, bytes: 1 };
        Item { key: Key::new(&format!("k{number}")), version: Version(0), value }
    }

    #[test]
    fn a_copy_does_not_see_later_changes() {
        let mut shelf = CowMap::default();
        for number in 0..2_000 {
            assert!(shelf.put(item(number)).is_none());
        }
        let mut at_once = CowMap::default();
        at_once.load((0..1_000).map(item), |_, _| true);
        at_once.load((500..2_000).map(item), |old, new| old.value != new.value);
        assert!(at_once.iter().eq(shelf.iter()) && at_once.len() == 2_000);
        let copy = shelf.clone();
        let gone = item(7);
        assert!(shelf.take(&gone.key).is_some());
        assert!(shelf.put(item(8)).is_some());
        assert_eq!((shelf.len(), copy.len()), (1_999, 2_000));
        assert!(copy.get(&gone.key).is_some());
        assert!(shelf.get(&gone.key).is_none());
        let mut last = 0;
        for thing in copy.iter() {
            assert!(thing.key.position() >= last);
            last = thing.key.position();
        }
        assert_eq!(copy.iter().count(), 2_000);
    }
}
