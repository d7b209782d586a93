//! A copy-on-write map ordered by hash-ring position.
//!
//! The simulator clones every node's data at each checkpoint, so clones must share what has not
//! changed. The map is a shared directory of small, shared buckets, and a write copies only its own
//! bucket.
//!
//! A key's position is its 64-bit hash, and keys compare by position first. The top bits select a
//! bucket, and each bucket is sorted, so the buckets in sequence hold all keys in order. For
//! example, with four buckets, the second holds the second quarter of the ring. The map thus has
//! the lookups of a hash table and can still scan a segment of the ring. When the buckets grow too
//! long, one more bit is used, which splits each of them in two.

use super::engine::OrderedStore;
use super::item::Key;
use super::text_index::TextIndex;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::{Bound, RangeBounds};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An entry of a `CowMap`, which contains its own key.
pub trait Keyed: Clone {
    fn key(&self) -> &Key;
}

impl<T: Keyed> Keyed for Rc<T> {
    fn key(&self) -> &Key {
        T::key(self)
    }
}

/// A set of entries with distinct keys. Cloning is O(1). The first write after a clone copies the
/// bucket directory; each write copies at most one bucket, unless it makes the directory grow.
#[derive(Clone, Debug)]
pub struct CowMap<T> {
    /// Empty until the first insert. Each bucket stores its entries contiguously, since cache
    /// misses dominate lookups.
    buckets: Rc<[Rc<[T]>]>,
    /// The number of top position bits that select a bucket.
    bucket_bits: u32,
    len: u64,
    /// The keys in lexicographic order, possibly including removed ones. Built on first use by
    /// `iter_in_text_order`.
    text_index: Option<Rc<TextIndex>>,
}

/// Range of the number of top position bits that select a bucket.
const BUCKET_BITS_RANGE: core::ops::RangeInclusive<u32> = 1..=15;
/// Average number of entries per bucket above which the bucket count doubles.
const LOAD_FACTOR: u64 = 4;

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
        Self {
            buckets: Rc::default(),
            bucket_bits: *BUCKET_BITS_RANGE.start(),
            len: 0,
            text_index: None,
        }
    }
}

impl<T: Keyed> CowMap<T> {
    fn bucket_index_of(&self, position: u64) -> usize {
        bucket_index(position, self.bucket_bits)
    }

    /// Doubles the number of buckets. The entries are already in order, so one pass divides them.
    fn grow(&mut self) {
        let old = core::mem::take(&mut self.buckets);
        self.bucket_bits += 1;
        let mut entries = old.iter().flat_map(|bucket| bucket.iter()).peekable();
        let mut buckets = Vec::new();
        for index in 0..1 << self.bucket_bits {
            let in_bucket = |entry: &&T| self.bucket_index_of(entry.key().position()) == index;
            let bucket: Vec<T> =
                core::iter::from_fn(|| entries.next_if(in_bucket).cloned()).collect();
            buckets.push(bucket.into());
        }
        self.buckets = buckets.into();
    }

    /// The key's offset in `bucket`, or `Err` with the offset at which to insert it.
    fn find(bucket: &[T], key: &Key) -> Result<usize, usize> {
        // Linear search beats binary search on short, cache-cold buckets.
        for (offset, entry) in bucket.iter().enumerate() {
            match entry.key().cmp(key) {
                Ordering::Less => {}
                Ordering::Equal => return Ok(offset),
                Ordering::Greater => return Err(offset),
            }
        }
        Err(bucket.len())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&T> {
        let bucket = self.buckets.get(self.bucket_index_of(key.position()))?;
        Self::find(bucket, key).ok().map(|offset| &bucket[offset])
    }

    pub fn get_mut(&mut self, key: &Key) -> Option<&mut T> {
        let index = self.bucket_index_of(key.position());
        let bucket = Rc::make_mut(&mut self.buckets).get_mut(index)?;
        let offset = Self::find(bucket, key).ok()?;
        Rc::make_mut(bucket).get_mut(offset)
    }

    /// The entry for `key`. If there is none, `make` must return one with that key.
    pub fn get_or_insert_with(&mut self, key: &Key, make: impl FnOnce() -> T) -> &mut T {
        self.reserve_one();
        let index = self.bucket_index_of(key.position());
        let bucket = &mut Rc::make_mut(&mut self.buckets)[index];
        let offset = Self::find(bucket, key).unwrap_or_else(|offset| {
            if let Some(text_index) = &mut self.text_index {
                Rc::make_mut(text_index).add(key);
            }
            *bucket = with_inserted(bucket, offset, make());
            self.len += 1;
            offset
        });
        &mut Rc::make_mut(bucket)[offset]
    }

    /// Creates or grows the directory, if necessary, before an insert.
    fn reserve_one(&mut self) {
        if self.buckets.is_empty() {
            self.buckets = alloc::vec![Rc::default(); 1 << self.bucket_bits].into();
        } else if self.len > LOAD_FACTOR << self.bucket_bits
            && self.bucket_bits < *BUCKET_BITS_RANGE.end()
        {
            self.grow();
        }
    }

    /// Inserts an entry and returns the one it replaces.
    pub fn put(&mut self, entry: T) -> Option<T> {
        self.reserve_one();
        let index = self.bucket_index_of(entry.key().position());
        let bucket = &mut Rc::make_mut(&mut self.buckets)[index];
        match Self::find(bucket, entry.key()) {
            Ok(offset) => Some(core::mem::replace(&mut Rc::make_mut(bucket)[offset], entry)),
            Err(offset) => {
                if let Some(text_index) = &mut self.text_index {
                    Rc::make_mut(text_index).add(entry.key());
                }
                *bucket = with_inserted(bucket, offset, entry);
                self.len += 1;
                None
            }
        }
    }

    /// Bulk insert that copies each bucket once. `should_replace(old, new)` resolves duplicate
    /// keys.
    pub fn bulk_insert(
        &mut self,
        entries: impl Iterator<Item = T>,
        should_replace: impl Fn(&T, &T) -> bool,
    ) {
        let mut entries: Vec<T> = entries.collect();
        self.text_index = None;
        self.reserve_one();
        while self.len + entries.len() as u64 > LOAD_FACTOR << self.bucket_bits
            && self.bucket_bits < *BUCKET_BITS_RANGE.end()
        {
            self.grow();
        }
        entries.sort_by(|left, right| left.key().cmp(right.key()));
        let bits = self.bucket_bits;
        let bucket_of = |entry: &T| bucket_index(entry.key().position(), bits);
        let mut merged: Vec<T> = Vec::new();
        for group in entries.chunk_by(|left, right| bucket_of(left) == bucket_of(right)) {
            let bucket = &mut Rc::make_mut(&mut self.buckets)[bucket_of(&group[0])];
            merged.clear();
            merged.extend_from_slice(bucket);
            for entry in group {
                match Self::find(&merged, entry.key()) {
                    Ok(offset) if should_replace(&merged[offset], entry) => {
                        merged[offset] = entry.clone();
                    }
                    Ok(_) => {}
                    Err(offset) => merged.insert(offset, entry.clone()),
                }
            }
            self.len += (merged.len() - bucket.len()) as u64;
            *bucket = merged.as_slice().into();
        }
    }

    pub fn remove(&mut self, key: &Key) -> Option<T> {
        let index = self.bucket_index_of(key.position());
        let bucket = Rc::make_mut(&mut self.buckets).get_mut(index)?;
        let offset = Self::find(bucket, key).ok()?;
        let entry = bucket[offset].clone();
        *bucket = bucket[..offset].iter().chain(&bucket[offset + 1..]).cloned().collect();
        self.len -= 1;
        Some(entry)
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

    /// Iterates in lexicographic order, starting at `from`. This takes `&mut self` because the
    /// first call builds the text index.
    pub fn iter_in_text_order(&mut self, from: &str) -> impl Iterator<Item = &T> + use<'_, T> {
        let Self { buckets, bucket_bits, text_index, .. } = self;
        let (buckets, bits) = (&*buckets, *bucket_bits);
        let keys = buckets.iter().flat_map(|bucket| bucket.iter()).map(|entry| entry.key().clone());
        let text_index = text_index.get_or_insert_with(|| Rc::new(TextIndex::new(keys.collect())));
        // The lookup drops the keys that have been removed since they were indexed.
        text_index.iter_from(from).filter_map(move |key| {
            let bucket = buckets.get(bucket_index(key.position(), bits))?;
            bucket.get(Self::find(bucket, key).ok()?)
        })
    }

    /// Visits every entry, copying all shared buckets. `visit` must not change the key.
    pub fn for_each_mut(&mut self, mut visit: impl FnMut(&mut T)) {
        for bucket in Rc::make_mut(&mut self.buckets) {
            if !bucket.is_empty() {
                for entry in Rc::make_mut(bucket) {
                    visit(entry);
                }
            }
        }
    }
}

/// The bucket of a position among `2^bits`.
fn bucket_index(position: u64, bits: u32) -> usize {
    (position >> (u64::BITS - bits)) as usize
}

fn with_inserted<T: Clone>(bucket: &[T], offset: usize, entry: T) -> Rc<[T]> {
    let (before, after) = bucket.split_at(offset);
    before.iter().cloned().chain([entry]).chain(after.iter().cloned()).collect()
}

/// A place between two entries, at which a scan starts or ends.
#[derive(Clone, Copy)]
struct Cursor {
    bucket: usize,
    /// The number of the bucket's entries before the place.
    offset: usize,
}

impl<T: Keyed> CowMap<T> {
    /// The entries of a bucket, or none if the directory has no such bucket.
    fn bucket(&self, index: usize) -> &[T] {
        self.buckets.get(index).map_or(&[][..], |bucket| &**bucket)
    }

    /// The place after all entries that are less than `key`.
    fn cursor_before(&self, key: &Key) -> Cursor {
        let bucket = self.bucket_index_of(key.position());
        let (Ok(offset) | Err(offset)) = Self::find(self.bucket(bucket), key);
        Cursor { bucket, offset }
    }

    /// The place before all entries that are greater than `key`.
    fn cursor_after(&self, key: &Key) -> Cursor {
        let bucket = self.bucket_index_of(key.position());
        let offset = match Self::find(self.bucket(bucket), key) {
            Ok(offset) => offset + 1,
            Err(offset) => offset,
        };
        Cursor { bucket, offset }
    }
}

impl<T: Keyed> OrderedStore for CowMap<T> {
    type Key = Key;
    type Entry = T;

    fn get(&self, key: &Key) -> Option<&T> {
        self.get(key)
    }

    fn put(&mut self, entry: T) -> Option<T> {
        self.put(entry)
    }

    fn delete(&mut self, key: &Key) -> Option<T> {
        self.remove(key)
    }

    fn scan(&self, bounds: impl RangeBounds<Key>) -> impl DoubleEndedIterator<Item = &T> {
        let start = match bounds.start_bound() {
            Bound::Included(key) => self.cursor_before(key),
            Bound::Excluded(key) => self.cursor_after(key),
            Bound::Unbounded => Cursor { bucket: 0, offset: 0 },
        };
        let end = match bounds.end_bound() {
            Bound::Included(key) => self.cursor_after(key),
            Bound::Excluded(key) => self.cursor_before(key),
            Bound::Unbounded => Cursor { bucket: self.buckets.len(), offset: 0 },
        };
        (start.bucket..=end.bucket).flat_map(move |index| {
            let bucket = self.bucket(index);
            let from = if index == start.bucket { start.offset } else { 0 };
            let to = if index == end.bucket { end.offset } else { bucket.len() };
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
        // A synthetic one-byte value; `stamp` stands in for its contents.
        let value = Value::Filler { stamp: number, bytes: 1 };
        Item { key: Key::new(&format!("k{number}")), version: Version(0), value }
    }

    #[test]
    fn bulk_load_matches_puts_and_clones_are_isolated() {
        let mut map = CowMap::default();
        for number in 0..2_000 {
            assert!(map.put(item(number)).is_none());
        }
        let mut bulk = CowMap::default();
        bulk.bulk_insert((0..1_000).map(item), /* should_replace */ |_old, _new| true);
        bulk.bulk_insert((500..2_000).map(item), |old, new| old.value != new.value);
        assert!(bulk.iter().eq(map.iter()) && bulk.len() == 2_000);
        let copy = map.clone();
        let removed = item(7);
        assert!(map.remove(&removed.key).is_some());
        assert!(map.put(item(8)).is_some());
        assert_eq!((map.len(), copy.len()), (1_999, 2_000));
        assert!(copy.get(&removed.key).is_some());
        assert!(map.get(&removed.key).is_none());
        let mut last = 0;
        for entry in copy.iter() {
            assert!(entry.key.position() >= last);
            last = entry.key.position();
        }
        assert_eq!(copy.iter().count(), 2_000);
    }
}
