//! Numbers the distinct keys in batches of rows, for vectorized grouping and joins.
//!
//! Hashing a whole key means visiting values of any type for each row. This interner instead works
//! on one column at a time, with integers only. Each value is first encoded as an `i64` *code*: the
//! value itself for a primitive type, and otherwise its ID in a dictionary. An *untyped* interner
//! uses dictionaries for all columns, which is slower but lets equal values of different types
//! match.
//!
//! A key's *prefix* is its columns so far. Each `Level` turns a prefix's ID and the next column's
//! code into the ID of the longer prefix. The empty prefix has ID 0, and the last level's ID is the
//! key's. IDs are consecutive, in order of first appearance:
//!
//! ```text
//! key        first level      second level
//! (7, 30)    (0, 7) -> 0      (0, 30) -> 0
//! (9, 30)    (0, 9) -> 1      (1, 30) -> 1
//! (7, 40)    (0, 7) -> 0      (0, 40) -> 2
//! (9, 30)    (0, 9) -> 1      (1, 30) -> 1
//! ```
//!
//! A lookup in a large hash table usually misses the CPU's caches, so a level keeps each pair in
//! the first of three places that can take it:
//!
//! 1. A *direct-address table* is an array that is indexed by the code. It takes small codes after
//!    the prefix 0, such as the values of a serial key in the first column.
//! 2. A second array is indexed by the prefix, and takes the first code that follows each. Often
//!    there is no other: in `GROUP BY id, name`, each ID is followed by only one name.
//! 3. A hash table takes all other pairs.

use super::KeyInterner;
use super::column_vector::{ColumnVector, PrimitiveType, gather, is_null};
use super::join::NO_ENTRY;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::Value;

/// 2^64 divided by the golden ratio, for Fibonacci hashing.
const HASH_MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
/// Limits how sparse the direct-address table may be.
const MAX_DIRECT_SLOTS_PER_KEY: u64 = 64;
/// A table of this size stays in the CPU cache, where it beats hashing however sparse it is.
const CACHED_DIRECT_SLOTS: u64 = 1 << 17;
/// Limits the direct-address table to 64 MB.
const MAX_DIRECT_SLOTS: u64 = 1 << 24;
/// Only this many leading key columns get a direct-address table. One key can make such a table
/// large, so a `GROUP BY` of 1,000 columns would otherwise take 500 MB for a single group.
const MAX_DIRECT_LEVELS: usize = 2;
/// Prefixes with lower IDs do not use `Level::first_keys`. With so few prefixes, the hash table
/// stays in the CPU cache, and choosing between it and the array would cost a mispredicted branch.
const MIN_ARRAY_PREFIX_ID: u32 = 1024;
/// Moves a prefix clear of the low bits, in which small codes differ, before both are hashed.
const PREFIX_SHIFT: u32 = 36;
/// The code of a value that is not in the dictionary. It matches no key, as IDs are not negative.
const UNKNOWN_CODE: i64 = -1;
/// Stands for whichever value `Level::first_values` holds for the key's prefix.
const FIRST_VALUE_CODE: i64 = -2;

/// Codes below this number may go into the direct-address table.
fn max_direct_slots(expected_keys: u64) -> u64 {
    (expected_keys * MAX_DIRECT_SLOTS_PER_KEY).clamp(CACHED_DIRECT_SLOTS, MAX_DIRECT_SLOTS)
}

/// The most memory that the direct-address table for this many keys can take.
pub(super) fn max_direct_bytes(key_count: usize) -> u64 {
    max_direct_slots(key_count as u64) * size_of::<u32>() as u64
}

/// Maps keys to consecutive IDs. NULL equals NULL.
#[derive(Clone, Debug, Default)]
pub(super) struct BatchInterner {
    /// One level per key column.
    levels: Vec<Level>,
}

/// How an interner encodes the values of a key column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyEncoding {
    /// Primitive values are their own codes, so later batches must have the same types.
    Typed,
    /// All values go through a dictionary.
    Untyped,
}

/// What happens to a key that the interner has not seen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnMissing {
    /// The key gets the next ID.
    Insert,
    /// The key maps to `NO_ENTRY`.
    Skip,
}

/// Maps (ID of the key's earlier columns, this column's value) to the ID of the longer prefix.
#[derive(Clone, Debug, Default)]
struct Level {
    /// If `None`, a value's code is its ID in `dictionary`; otherwise it is the raw `i64`.
    primitive_type: Option<PrimitiveType>,
    dictionary: KeyInterner,
    /// IDs indexed by code, for small non-NULL codes with prefix 0, as in the first column.
    direct: Vec<u32>,
    /// Whether `direct` may be filled (see `MAX_DIRECT_LEVELS`).
    allows_direct: bool,
    /// The first key that was inserted with each prefix, indexed by `Prefix::array_position`.
    first_keys: Vec<Bucket>,
    /// The values of those keys, if the column is not primitive. They bypass `dictionary`, so a
    /// string that the earlier columns determine is compared but never hashed.
    first_values: Vec<Value>,
    /// Linear-probing table for all other keys.
    buckets: Vec<Bucket>,
    /// The number of keys in `buckets`.
    hashed_count: usize,
    /// The number of keys in all tables, which is also the next ID.
    id_count: u32,
}

/// A slot of the hash table. It is empty if `id` is `NO_ENTRY`.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    code: i64,
    prefix: Prefix,
    id: u32,
}

impl Bucket {
    const EMPTY: Self = Self { code: 0, prefix: Prefix::DIRECT, id: NO_ENTRY };
}

/// The ID of a key's earlier columns, and whether the next column is NULL, since no code is free to
/// stand for NULL. The flag takes the lowest bit, which keeps a `Bucket` at 16 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Prefix(u32);

impl Prefix {
    /// The ID 0 before a value that is not NULL. Only such keys can be in `Level::direct`.
    const DIRECT: Self = Self(0);

    #[inline(always)]
    fn new(id: u32, is_next_null: bool) -> Self {
        Self(id * 2 + u32::from(is_next_null))
    }

    /// The position in `Level::first_keys`; `None` if all keys with this prefix are kept elsewhere.
    #[inline(always)]
    fn array_position(self) -> Option<usize> {
        (self.0 / 2).checked_sub(MIN_ARRAY_PREFIX_ID).map(|position| position as usize)
    }
}

impl Level {
    /// The position of the bucket that holds the key, or of the empty one where it belongs.
    #[inline(always)]
    fn find_bucket(buckets: &[Bucket], code: i64, prefix: Prefix) -> usize {
        let hash =
            (code as u64 ^ (u64::from(prefix.0) << PREFIX_SHIFT)).wrapping_mul(HASH_MULTIPLIER);
        let mask = buckets.len() - 1;
        // The top bits of the product are the best mixed, so start at its top log2(len) bits. The
        // table has fewer than 2^32 buckets, which makes this the same on 32-bit targets.
        let unused_bits = (mask as u32).leading_zeros();
        let mut pos = (hash >> 32 >> unused_bits) as usize;
        loop {
            let bucket = &buckets[pos & mask];
            if bucket.id == NO_ENTRY || (bucket.code == code && bucket.prefix == prefix) {
                return pos & mask;
            }
            pos += 1;
        }
    }

    /// The ID of the key, or `NO_ENTRY`.
    #[inline(always)]
    fn find(&self, code: i64, prefix: Prefix) -> u32 {
        let is_direct = prefix == Prefix::DIRECT && (code as u64) < self.direct.len() as u64;
        // A small code may be in `buckets`, if `direct` had a lower limit when it was inserted.
        if is_direct && self.direct[code as usize] != NO_ENTRY {
            return self.direct[code as usize];
        }
        if let Some(position) = prefix.array_position() {
            let first = self.first_keys.get(position).unwrap_or(&Bucket::EMPTY);
            if first.id == NO_ENTRY || (first.code == code && first.prefix == prefix) {
                return first.id;
            }
        }
        if self.hashed_count == 0 {
            return NO_ENTRY;
        }
        self.buckets[Self::find_bucket(&self.buckets, code, prefix)].id
    }

    /// Assigns the next ID. The batch size `rows` estimates the key count, to size `direct`.
    fn insert(&mut self, code: i64, prefix: Prefix, rows: usize) -> u32 {
        let id = self.id_count;
        self.id_count += 1;
        let max_direct_slots = max_direct_slots(u64::from(id).max(rows as u64));
        // A negative code becomes huge as a `u64`, and so is hashed.
        if self.allows_direct && prefix == Prefix::DIRECT && (code as u64) < max_direct_slots {
            if self.direct.len() <= code as usize {
                self.direct.resize(code as usize + 1, NO_ENTRY);
            }
            self.direct[code as usize] = id;
            return id;
        }
        if let Some(position) = prefix.array_position() {
            if self.first_keys.len() <= position {
                self.first_keys.resize(position + 1, Bucket::EMPTY);
            }
            if self.first_keys[position].id == NO_ENTRY {
                self.first_keys[position] = Bucket { code, prefix, id };
                return id;
            }
        }
        self.hashed_count += 1;
        // Probe sequences stay short while the table is at most half full.
        if self.hashed_count * 2 > self.buckets.len() {
            self.rehash((self.hashed_count * 2).next_power_of_two());
        }
        let pos = Self::find_bucket(&self.buckets, code, prefix);
        self.buckets[pos] = Bucket { code, prefix, id };
        id
    }

    fn rehash(&mut self, bucket_count: usize) {
        for bucket in core::mem::replace(&mut self.buckets, vec![Bucket::EMPTY; bucket_count]) {
            if bucket.id != NO_ENTRY {
                let pos = Self::find_bucket(&self.buckets, bucket.code, bucket.prefix);
                self.buckets[pos] = bucket;
            }
        }
    }

    /// Resolves first-column codes until one misses the direct table; returns how many.
    fn lookup_direct(&self, ids: &mut [u32], codes: &[i64]) -> usize {
        let lookup = |code: &i64| {
            self.direct.get(usize::try_from(*code).ok()?).filter(|id| **id != NO_ENTRY)
        };
        let mut resolved_count = 0;
        for (id, code) in ids.iter_mut().zip(codes) {
            let Some(found_id) = lookup(code) else { break };
            *id = *found_id;
            resolved_count += 1;
        }
        resolved_count
    }

    /// The fast path for a first key column without NULLs. Sets the IDs of as many leading rows as
    /// `direct` alone can decide, and returns their number. The caller passes the remaining rows
    /// to `extend_prefixes`.
    ///
    /// While `buckets` is empty, a code that `direct` lacks is certainly new, so it is inserted or
    /// mapped to `NO_ENTRY` here. Otherwise the code may be in `buckets`, and the fast path ends.
    fn intern_direct(&mut self, ids: &mut [u32], codes: &[i64], on_missing: OnMissing) -> usize {
        let insert_missing = on_missing == OnMissing::Insert;
        if !insert_missing && self.hashed_count == 0 {
            // Without a branch on each result, the cache misses of consecutive lookups overlap.
            let direct = &self.direct[..];
            for (id, code) in ids.iter_mut().zip(codes) {
                let is_in_range = (*code as u64) < direct.len() as u64;
                *id = if is_in_range { direct[*code as usize] } else { NO_ENTRY };
            }
            return ids.len();
        }
        let mut resolved_count = 0;
        loop {
            resolved_count +=
                self.lookup_direct(&mut ids[resolved_count..], &codes[resolved_count..]);
            if resolved_count == ids.len() || !insert_missing || self.hashed_count > 0 {
                return resolved_count;
            }
            ids[resolved_count] = self.insert(codes[resolved_count], Prefix::DIRECT, ids.len());
            resolved_count += 1;
        }
    }

    /// Replaces each row's prefix ID in `ids` by that of the prefix with one more column. `nulls`
    /// flags the NULL rows, and is empty if there are none or the codes already encode NULL.
    fn extend_prefixes(
        &mut self,
        ids: &mut [u32],
        codes: &[i64],
        nulls: &[bool],
        on_missing: OnMissing,
    ) {
        let rows = ids.len();
        for pos in 0..rows {
            if ids[pos] == NO_ENTRY {
                continue;
            }
            let is_null_value = is_null(nulls, pos);
            let prefix = Prefix::new(ids[pos], is_null_value);
            // The raw value of a NULL is arbitrary, but all NULLs must get the same ID.
            let code = if is_null_value { 0 } else { codes[pos] };
            let mut id = self.find(code, prefix);
            if on_missing == OnMissing::Insert && id == NO_ENTRY {
                id = self.insert(code, prefix, rows);
            }
            ids[pos] = id;
        }
    }

    /// Whether `value` equals the first value that followed the prefix with this ID. When
    /// inserting, a prefix that has no such value yet adopts `value`.
    ///
    /// Rows must come in order. New prefixes then have consecutive IDs, so that each one's value
    /// belongs at the end of `first_values`.
    fn is_first_value(&mut self, prefix_id: u32, value: &Value, on_missing: OnMissing) -> bool {
        if prefix_id == NO_ENTRY {
            return false;
        }
        let Some(position) = Prefix::new(prefix_id, false).array_position() else { return false };
        if on_missing == OnMissing::Insert && position == self.first_values.len() {
            self.first_values.push(value.clone());
            return true;
        }
        self.first_values.get(position) == Some(value)
    }

    /// The code of a `value` that follows the prefix with this ID.
    fn encode_after(&mut self, prefix_id: u32, value: &Value, on_missing: OnMissing) -> i64 {
        if self.is_first_value(prefix_id, value, on_missing) {
            return FIRST_VALUE_CODE;
        }
        self.encode(value, on_missing)
    }

    /// The code of each row of a column whose raw values cannot serve as codes.
    fn encode_column(
        &mut self,
        prefix_ids: &[u32],
        vector: &ColumnVector<'_>,
        on_missing: OnMissing,
    ) -> Vec<i64> {
        let rows = prefix_ids.iter().copied().enumerate();
        let Some(dictionary) = vector.small_dictionary() else {
            let encode = |(row, id)| self.encode_after(id, &vector.borrow_value(row), on_missing);
            return rows.map(encode).collect();
        };
        // The column has its own dictionary, so encode each entry and not each row.
        let entry_codes: Vec<i64> =
            dictionary.entries.iter().map(|entry| self.encode(entry, on_missing)).collect();
        let mut codes = gather(&entry_codes, Some(dictionary.codes)).into_owned();
        // A key must get the same code as it would in a batch without a small dictionary.
        for (row, prefix_id) in rows.filter(|(_, prefix_id)| *prefix_id >= MIN_ARRAY_PREFIX_ID) {
            if self.is_first_value(prefix_id, &vector.borrow_value(row), on_missing) {
                codes[row] = FIRST_VALUE_CODE;
            }
        }
        codes
    }

    /// The value's code, which is its ID in the dictionary.
    fn encode(&mut self, value: &Value, on_missing: OnMissing) -> i64 {
        let key = core::slice::from_ref(value);
        match on_missing {
            OnMissing::Insert => self.dictionary.intern(key).id as i64,
            OnMissing::Skip => self.dictionary.find(key).map_or(UNKNOWN_CODE, |id| id as i64),
        }
    }
}

/// The column's type, if its raw values can serve as codes. Equal floats may differ in their bits.
fn primitive_type(vector: &ColumnVector<'_>) -> Option<PrimitiveType> {
    match vector {
        ColumnVector::Primitive(primitives) if primitives.data_type != PrimitiveType::Real => {
            Some(primitives.data_type)
        }
        _ => None,
    }
}

impl BatchInterner {
    /// An empty interner for keys like those in `vectors`, which hold one key column each.
    pub(super) fn new(vectors: &[ColumnVector<'_>], encoding: KeyEncoding) -> Self {
        let level = |(column, vector): (usize, _)| Level {
            primitive_type: match encoding {
                KeyEncoding::Typed => primitive_type(vector),
                KeyEncoding::Untyped => None,
            },
            allows_direct: column < MAX_DIRECT_LEVELS,
            ..Level::default()
        };
        Self { levels: vectors.iter().enumerate().map(level).collect() }
    }

    /// Whether the columns have the number and types that this interner was built for.
    pub(super) fn accepts(&self, vectors: &[ColumnVector<'_>]) -> bool {
        let accepts = |(level, vector): (&Level, _)| {
            level.primitive_type.is_none() || level.primitive_type == primitive_type(vector)
        };
        self.levels.len() == vectors.len() && self.levels.iter().zip(vectors).all(accepts)
    }

    /// The number of distinct keys.
    pub(super) fn len(&self) -> usize {
        self.levels.last().map_or(0, |level| level.id_count as usize)
    }

    /// Inserts keys that are laid out one after another in `values`. Requires an untyped interner.
    pub(super) fn insert(&mut self, values: &[Value]) {
        for key in values.chunks(self.levels.len().max(1)) {
            let mut id = [0];
            for (level, value) in self.levels.iter_mut().zip(key) {
                let code = level.encode_after(id[0], value, OnMissing::Insert);
                level.extend_prefixes(&mut id, &[code], /* nulls */ &[], OnMissing::Insert);
            }
        }
    }

    /// The ID of each row's key.
    pub(super) fn key_ids(
        &mut self,
        vectors: &[ColumnVector<'_>],
        row_count: usize,
        on_missing: OnMissing,
    ) -> Vec<u32> {
        let mut ids = vec![0; row_count];
        for (column, (level, vector)) in self.levels.iter_mut().zip(vectors).enumerate() {
            if let (Some(_), ColumnVector::Primitive(primitives)) = (level.primitive_type, vector) {
                let can_use_direct_table = column == 0 && primitives.nulls.is_empty();
                let resolved_count = if can_use_direct_table {
                    level.intern_direct(&mut ids, &primitives.values, on_missing)
                } else {
                    0
                };
                level.extend_prefixes(
                    &mut ids[resolved_count..],
                    &primitives.values[resolved_count..],
                    &primitives.nulls,
                    on_missing,
                );
                continue;
            }
            let codes = level.encode_column(&ids, vector, on_missing);
            level.extend_prefixes(&mut ids, &codes, /* nulls */ &[], on_missing);
        }
        ids
    }
}

#[cfg(test)]
mod tests {
    use super::{BatchInterner, ColumnVector, KeyEncoding, MAX_DIRECT_LEVELS, OnMissing};
    use alloc::vec;
    use shardlab_sql_value::Value;

    #[test]
    fn a_wide_key_has_few_direct_tables() {
        let column = ColumnVector::from_values([130_000, 7, 130_000].map(Value::Integer).to_vec());
        let vectors = vec![column; 20];
        let mut interner = BatchInterner::new(&vectors, KeyEncoding::Typed);
        assert_eq!(interner.key_ids(&vectors, 3, OnMissing::Insert), [0, 1, 0]);
        let direct_levels = interner.levels.iter().filter(|level| !level.direct.is_empty());
        assert_eq!(direct_levels.count(), MAX_DIRECT_LEVELS);
    }
}
