//! The hash table of a vectorized join, which maps a key to the build rows that have it.
//!
//! A `BatchInterner` gives each distinct key an ID, and a second structure lists the rows of each
//! ID. A large table does not fit into the CPU's caches, so its layout decides the speed of a join:
//!
//! - The rows of each key are listed side by side, and not linked in a chain. For example, the
//!   build keys `[7, 9, 7]` get the IDs 0 and 1, whose rows are `[0, 2]` and `[1]`.
//! - If most probe rows have no match, a Bloom filter rejects them before they touch the table. It
//!   is smaller than the table, and so is more likely to be in the cache.

use super::batch::positions_where;
use super::batch_interner::{BatchInterner, KeyEncoding, OnMissing};
use super::column_vector::{ColumnVector, PrimitiveType, PrimitiveVector, gather};
use super::join::NO_ENTRY;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

/// At this size, a Bloom filter passes about one absent key in 64.
const FILTER_BITS_PER_KEY: u64 = 64;
const WORD_BITS: u64 = u64::BITS as u64;

/// Row numbers, grouped by the IDs of their keys.
#[derive(Clone, Debug)]
pub(super) struct RowsByKey {
    /// The position in `rows` at which each key's rows start, followed by the length of `rows`.
    starts: Vec<u32>,
    rows: Vec<u32>,
}

impl RowsByKey {
    /// Groups rows with a counting sort, which keeps those of one key in order. `key_ids` holds the
    /// ID of each row's key, or `NO_ENTRY` for a row to leave out.
    pub(super) fn new(key_ids: &[u32], key_count: usize) -> Self {
        let mut starts = vec![0; key_count + 1];
        for key_id in key_ids.iter().filter(|key_id| **key_id != NO_ENTRY) {
            starts[*key_id as usize] += 1;
        }
        // The running totals are the ends of the groups. Filling each group from its end then
        // moves them to the starts.
        let mut total = 0;
        for start in &mut starts {
            total += *start;
            *start = total;
        }
        let mut rows = vec![0; total as usize];
        for (row, key_id) in key_ids.iter().enumerate().rev() {
            if *key_id != NO_ENTRY {
                let start = &mut starts[*key_id as usize];
                *start -= 1;
                rows[*start as usize] = row as u32;
            }
        }
        Self { starts, rows }
    }

    fn range(&self, key_id: usize) -> Range<usize> {
        self.starts[key_id] as usize..self.starts[key_id + 1] as usize
    }

    /// The rows of a key; none for `NO_ENTRY`.
    pub(super) fn get(&self, key_id: u32) -> &[u32] {
        if key_id == NO_ENTRY { &[] } else { &self.rows[self.range(key_id as usize)] }
    }

    /// Sorts the rows of each key. Rows that compare as equal stay in order.
    pub(super) fn sort_groups(&mut self, compare: &dyn Fn(usize, usize) -> Ordering) {
        for key_id in 0..self.starts.len() - 1 {
            let range = self.range(key_id);
            self.rows[range].sort_unstable_by(|left, right| {
                compare(*left as usize, *right as usize).then(left.cmp(right))
            });
        }
    }
}

/// A Bloom filter on raw values (see `column_vector`): a bit array in which each key sets one bit.
/// A value whose bit is clear is certainly not a key, whereas one whose bit is set may be.
///
/// The only hash function takes a value's low bits. Neighboring values thus share a cache line,
/// which makes it cheap to probe with a sorted column.
#[derive(Clone, Debug)]
struct BloomFilter {
    /// The length is a power of two.
    words: Vec<u64>,
}

impl BloomFilter {
    fn new(keys: &PrimitiveVector<'_>) -> Self {
        // More bits than there are possible values would stay unused.
        let bit_count = (keys.values.len() as u64 * FILTER_BITS_PER_KEY).min(keys.max_abs);
        let mut words = vec![0; (bit_count / WORD_BITS + 1).next_power_of_two() as usize];
        let mask = words.len() - 1;
        for raw in keys.values.iter().map(|raw| *raw as u64) {
            words[(raw / WORD_BITS) as usize & mask] |= 1 << (raw % WORD_BITS);
        }
        Self { words }
    }

    /// The positions of the values that may be among the keys.
    fn candidates(&self, values: &[i64]) -> Vec<u32> {
        let (words, mask) = (&self.words[..], self.words.len() - 1);
        positions_where(values, |raw| {
            let word = words[(raw as u64 / WORD_BITS) as usize & mask];
            (word >> (raw as u64 % WORD_BITS)) & 1 == 1
        })
    }
}

/// The rows of a probe batch that have a match.
pub(super) struct Matches {
    /// Positions in the batch, in ascending order.
    pub(super) probe_rows: Vec<u32>,
    /// The ID of the key of each of those rows.
    pub(super) key_ids: Vec<u32>,
}

/// Maps a join key to the build rows that have it. A key with a NULL matches nothing.
#[derive(Clone, Debug)]
pub(super) struct JoinIndex {
    /// The key columns, kept for the Bloom filter and in case the index must be rebuilt.
    keys: Vec<ColumnVector<'static>>,
    row_count: usize,
    /// Assigns consecutive IDs to distinct keys.
    interner: BatchInterner,
    /// `None` if all keys are distinct and non-NULL, in which case a key's ID is its row.
    rows_by_key: Option<RowsByKey>,
    has_null_keys: bool,
    /// A filter on the first key column, which is built when it is first used.
    filter: Option<BloomFilter>,
    /// Whether most rows of the latest probe batch had no match.
    is_selective: bool,
}

impl JoinIndex {
    /// Indexes `row_count` rows, whose keys are given column by column.
    pub(super) fn new(keys: Vec<ColumnVector<'static>>, row_count: usize) -> Self {
        Self::with_encoding(keys, row_count, KeyEncoding::Typed)
    }

    fn with_encoding(
        keys: Vec<ColumnVector<'static>>,
        row_count: usize,
        encoding: KeyEncoding,
    ) -> Self {
        let mut interner = BatchInterner::new(&keys, encoding);
        let mut key_ids = interner.key_ids(&keys, row_count, OnMissing::Insert);
        let mut has_null_keys = false;
        for column in keys.iter().filter(|column| column.may_have_nulls()) {
            for row in (0..row_count).filter(|row| column.is_null(*row)) {
                key_ids[row] = NO_ENTRY;
                has_null_keys = true;
            }
        }
        let is_unique = interner.len() == row_count && !has_null_keys;
        let rows_by_key = (!is_unique).then(|| RowsByKey::new(&key_ids, interner.len()));
        let (filter, is_selective) = (None, false);
        Self { keys, row_count, interner, rows_by_key, has_null_keys, filter, is_selective }
    }

    pub(super) fn row_count(&self) -> usize {
        self.row_count
    }

    /// All key IDs are below this number.
    pub(super) fn key_count(&self) -> usize {
        self.interner.len()
    }

    /// Whether each key has one row, whose number is the key's ID.
    pub(super) fn is_unique(&self) -> bool {
        self.rows_by_key.is_none()
    }

    /// The build rows of a key that was found, in input order. The ID is borrowed so that, if keys
    /// are unique, it can itself serve as the list of one row.
    pub(super) fn rows<'i>(&'i self, key_id: &'i u32) -> &'i [u32] {
        match &self.rows_by_key {
            Some(rows_by_key) => rows_by_key.get(*key_id),
            None => core::slice::from_ref(key_id),
        }
    }

    /// The ID of the key of each of `len` probe rows, or `NO_ENTRY` if the row has no match.
    pub(super) fn key_ids(&mut self, vectors: &[ColumnVector<'_>], len: usize) -> Vec<u32> {
        if !self.interner.accepts(vectors) {
            // The probe keys have other types than the build keys, so rebuild the index untyped.
            // IDs follow the order of first appearance, so they stay the same.
            let keys = core::mem::take(&mut self.keys);
            *self = Self::with_encoding(keys, self.row_count, KeyEncoding::Untyped);
        }
        let mut key_ids = self.interner.key_ids(vectors, len, OnMissing::Skip);
        if self.has_null_keys {
            // To the interner, NULL equals NULL. Such a key has an ID, but no rows.
            for key_id in key_ids.iter_mut().filter(|key_id| self.rows(key_id).is_empty()) {
                *key_id = NO_ENTRY;
            }
        }
        key_ids
    }

    /// Finds which of `len` probe rows have a match. The Bloom filter only wastes time if most rows
    /// pass it, so it is used when most rows of the previous batch had no match.
    pub(super) fn find(&mut self, vectors: &[ColumnVector<'_>], len: usize) -> Matches {
        let matches = match self.filter_candidates(vectors) {
            Some(candidates) => {
                let selected: Vec<_> =
                    vectors.iter().map(|vector| vector.select(Some(&candidates))).collect();
                let Matches { probe_rows, key_ids } = self.look_up(&selected, candidates.len());
                Matches { probe_rows: gather(&candidates, Some(&probe_rows)).into_owned(), key_ids }
            }
            None => self.look_up(vectors, len),
        };
        self.is_selective = matches.probe_rows.len() < len / 2;
        matches
    }

    /// Like `find`, but without the Bloom filter.
    fn look_up(&mut self, vectors: &[ColumnVector<'_>], len: usize) -> Matches {
        let mut key_ids = self.key_ids(vectors, len);
        let probe_rows = positions_where(&key_ids, |key_id| key_id != NO_ENTRY);
        if probe_rows.len() < len {
            key_ids = gather(&key_ids, Some(&probe_rows)).into_owned();
        }
        Matches { probe_rows, key_ids }
    }

    /// The probe rows that pass the Bloom filter; `None` if it is not worth using, or if equal keys
    /// may have different raw values.
    fn filter_candidates(&mut self, vectors: &[ColumnVector<'_>]) -> Option<Vec<u32>> {
        let (ColumnVector::Primitive(build), ColumnVector::Primitive(probe)) =
            (self.keys.first()?, vectors.first()?)
        else {
            return None;
        };
        let is_applicable =
            build.data_type == probe.data_type && build.data_type != PrimitiveType::Real;
        (self.is_selective && is_applicable).then(|| {
            self.filter.get_or_insert_with(|| BloomFilter::new(build)).candidates(&probe.values)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{ColumnVector, JoinIndex, NO_ENTRY, RowsByKey};
    use alloc::vec;
    use alloc::vec::Vec;
    use shardlab_sql_value::Value;

    #[test]
    fn groups_and_sorts_rows_by_key() {
        let mut rows = RowsByKey::new(&[2, 0, NO_ENTRY, 2, 2], 3);
        assert_eq!([rows.get(0), rows.get(1), rows.get(2)], [&[1][..], &[], &[0, 3, 4]]);
        let sort_keys = [5, 0, 0, 5, 1];
        rows.sort_groups(&|left, right| sort_keys[left].cmp(&sort_keys[right]));
        assert_eq!(rows.get(2), [4, 0, 3]);
    }

    #[test]
    fn bloom_filter_does_not_change_the_matches() {
        let build = [7, -3, i64::MIN, 7].map(Value::Integer).into_iter().chain([Value::Null]);
        let mut index = JoinIndex::new(vec![ColumnVector::from_values(build.collect())], 5);
        // The first value has the same low bits as the key 7, and so is a false positive.
        let probe = [7 + (1 << 40), i64::MIN, 8, 7, 0, -3, 1, 2].map(Value::Integer);
        let probe = [ColumnVector::from_values(probe.into_iter().chain([Value::Null]).collect())];
        for expects_filter in [false, true] {
            let matches = index.find(&probe, 9);
            assert_eq!(index.filter.is_some(), expects_filter);
            assert_eq!(matches.probe_rows, [1, 3, 5]);
            let rows: Vec<_> = matches.key_ids.iter().map(|key_id| index.rows(key_id)).collect();
            assert_eq!(rows, [&[2][..], &[0, 3], &[1]]);
        }
        // A float equals an integer with other bits, so the filter must not be asked.
        let floats = [ColumnVector::from_values(vec![Value::Real(0.5), Value::Real(-3.0)])];
        assert_eq!(index.find(&floats, 2).probe_rows, [1]);
    }
}
