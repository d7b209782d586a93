//! Assigns dense IDs to composite keys in first-seen order, one column at a time.
//!
//! Each column value is first encoded as an `i64` code: the value itself for a primitive type,
//! otherwise its ID in a dictionary. An untyped interner uses dictionaries for all columns, which
//! is slower but lets equal values of different types match.
//!
//! A key's *prefix* is its columns so far. Each `Level` turns a prefix's ID and the next column's
//! code into the ID of the longer prefix. The empty prefix has ID 0, and the last level's ID is the
//! key's. Parameters named `prefix` also carry a NULL flag; see `Bucket::prefix`.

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
const MAX_DIRECT_SLOTS: u64 = 1 << 24;

/// One level per key column. NULL equals NULL.
#[derive(Clone, Debug, Default)]
pub(super) struct BatchInterner(Vec<Level>);

/// Maps (ID of the key's earlier columns, this column's value) to the ID of the longer prefix.
#[derive(Clone, Debug, Default)]
struct Level {
    /// If `None`, a value's code is its ID in `dictionary`; otherwise it is the raw `i64`.
    primitive_type: Option<PrimitiveType>,
    dictionary: KeyInterner,
    /// IDs indexed by code, for small non-NULL codes with prefix 0, as in the first column.
    direct: Vec<u32>,
    /// Linear-probing table for all other keys.
    buckets: Vec<Bucket>,
    hashed_count: usize,
    id_count: u32,
}

#[derive(Clone, Copy, Debug)]
struct Bucket {
    code: i64,
    /// Twice the prefix ID, plus one if the value is NULL.
    prefix: u32,
    id: u32,
}

impl Level {
    #[inline(always)]
    fn find_bucket(buckets: &[Bucket], code: i64, prefix: u32) -> usize {
        // The shift keeps the prefix clear of the low bits, in which small codes differ.
        let hash = (code as u64 ^ u64::from(prefix) << 36).wrapping_mul(HASH_MULTIPLIER);
        let mask = buckets.len() - 1;
        // Start at the top log2(len) bits of the hash, on both 32-bit and 64-bit targets.
        let mut pos =
            (hash >> 32 >> mask.leading_zeros().saturating_sub(usize::BITS - 32)) as usize;
        loop {
            let bucket = &buckets[pos & mask];
            if bucket.id == NO_ENTRY || bucket.code == code && bucket.prefix == prefix {
                return pos & mask;
            }
            pos += 1;
        }
    }

    /// Assigns the next ID. The batch size `rows` estimates the key count, to size `direct`.
    fn insert(&mut self, code: i64, prefix: u32, rows: usize) -> u32 {
        let id = self.id_count;
        self.id_count += 1;
        if prefix == 0
            && (code as u64)
                < (u64::from(id).max(rows as u64) * MAX_DIRECT_SLOTS_PER_KEY)
                    .clamp(CACHED_DIRECT_SLOTS, MAX_DIRECT_SLOTS)
        {
            if self.direct.len() <= code as usize {
                self.direct.resize(code as usize + 1, NO_ENTRY);
            }
            self.direct[code as usize] = id;
            return id;
        }
        self.hashed_count += 1;
        if self.hashed_count * 2 > self.buckets.len() {
            let empty_buckets = vec![
                Bucket { code: 0, prefix: 0, id: NO_ENTRY };
                (self.hashed_count * 4).next_power_of_two()
            ];
            for bucket in core::mem::replace(&mut self.buckets, empty_buckets) {
                if bucket.id != NO_ENTRY {
                    let pos = Self::find_bucket(&self.buckets, bucket.code, bucket.prefix);
                    self.buckets[pos] = bucket;
                }
            }
        }
        let pos = Self::find_bucket(&self.buckets, code, prefix);
        self.buckets[pos] = Bucket { code, prefix, id };
        id
    }

    /// Resolves first-column codes until one misses the direct table; returns how many.
    fn lookup_direct(&self, ids: &mut [u32], codes: &[i64]) -> usize {
        let lookup = |code: &i64| {
            self.direct.get(usize::try_from(*code).ok()?).filter(|it| **it != NO_ENTRY)
        };
        let mut resolved_count = 0;
        for (id, code) in ids.iter_mut().zip(codes) {
            let Some(found_id) = lookup(code) else { break };
            (*id, resolved_count) = (*found_id, resolved_count + 1);
        }
        resolved_count
    }

    /// Like `lookup_direct`, but inserts new codes while `buckets` is empty. After that, a code
    /// that is missing from `direct` may be in `buckets`, so the caller must check both.
    fn intern_direct(&mut self, ids: &mut [u32], codes: &[i64], insert_missing: bool) -> usize {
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
            ids[resolved_count] = self.insert(codes[resolved_count], 0, ids.len());
            resolved_count += 1;
        }
    }

    /// Extends each row's prefix ID by one column.
    /// `nulls` flags the NULL rows. It is empty if there are none or the codes already encode NULL.
    fn extend_prefixes(
        &mut self,
        ids: &mut [u32],
        codes: &[i64],
        nulls: &[bool],
        insert_missing: bool,
    ) {
        let rows = ids.len();
        for pos in 0..rows {
            if ids[pos] == NO_ENTRY {
                continue;
            }
            let (mut code, mut prefix) = (codes[pos], ids[pos] * 2);
            if is_null(nulls, pos) {
                (code, prefix) = (0, prefix + 1);
            }
            let is_direct = prefix == 0 && (code as u64) < self.direct.len() as u64;
            let mut id = if is_direct { self.direct[code as usize] } else { NO_ENTRY };
            if self.hashed_count > 0 && id == NO_ENTRY {
                id = self.buckets[Self::find_bucket(&self.buckets, code, prefix)].id;
            }
            if insert_missing && id == NO_ENTRY {
                id = self.insert(code, prefix, rows);
            }
            ids[pos] = id;
        }
    }

    /// The value's dictionary ID, or -1, which matches no key, if it is unknown and not inserted.
    fn encode(&mut self, value: Value, insert_missing: bool) -> i64 {
        let id = if insert_missing {
            let (id, _) = self.dictionary.intern(&[value]);
            Some(id)
        } else {
            self.dictionary.find(&[value])
        };
        id.map_or(-1, |it| it as i64)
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
    pub(super) fn new(vectors: &[ColumnVector<'_>], untyped: bool) -> Self {
        let level = |vector| Level {
            primitive_type: primitive_type(vector).filter(|_| !untyped),
            ..Level::default()
        };
        Self(vectors.iter().map(level).collect())
    }

    /// Whether the columns have the number and types that this interner was built for.
    pub(super) fn accepts(&self, vectors: &[ColumnVector<'_>]) -> bool {
        let accepts = |(level, vector): (&Level, _)| {
            level.primitive_type.is_none() || level.primitive_type == primitive_type(vector)
        };
        self.0.len() == vectors.len() && self.0.iter().zip(vectors).all(accepts)
    }

    pub(super) fn len(&self) -> usize {
        self.0.last().map_or(0, |level| level.id_count as usize)
    }

    /// Inserts keys that are laid out one after another in `values`. Requires an untyped interner.
    pub(super) fn insert(&mut self, values: &[Value]) {
        for key in values.chunks(self.0.len().max(1)) {
            let mut id = [0];
            for (level, value) in self.0.iter_mut().zip(key) {
                let code = level.encode(value.clone(), /* insert_missing */ true);
                level.extend_prefixes(
                    &mut id,
                    &[code],
                    /* nulls */ &[],
                    /* insert_missing */ true,
                );
            }
        }
    }

    /// Unknown keys map to `NO_ENTRY` unless `insert_missing` is set.
    pub(super) fn key_ids(
        &mut self,
        vectors: &[ColumnVector<'_>],
        row_count: usize,
        insert_missing: bool,
    ) -> Vec<u32> {
        let mut ids = vec![0; row_count];
        for (column, (level, vector)) in self.0.iter_mut().zip(vectors).enumerate() {
            if let (Some(_), ColumnVector::Primitive(primitives)) = (level.primitive_type, vector) {
                let can_use_direct_table = column == 0 && primitives.nulls.is_empty();
                let resolved_count = if can_use_direct_table {
                    level.intern_direct(&mut ids, &primitives.values, insert_missing)
                } else {
                    0
                };
                level.extend_prefixes(
                    &mut ids[resolved_count..],
                    &primitives.values[resolved_count..],
                    &primitives.nulls,
                    insert_missing,
                );
                continue;
            }
            // The column may have its own dictionary; then encode each entry, not each row.
            let dictionary = vector.small_dictionary();
            let value = |pos: usize| {
                dictionary.map_or_else(|| vector.value(pos), |(_, entries)| entries[pos].clone())
            };
            let count = dictionary.map_or(row_count, |(_, entries)| entries.len());
            let codes: Vec<i64> =
                (0..count).map(|pos| level.encode(value(pos), insert_missing)).collect();
            level.extend_prefixes(
                &mut ids,
                &gather(&codes, dictionary.map(|(indexes, _)| indexes)),
                /* nulls */ &[],
                insert_missing,
            );
        }
        ids
    }
}
