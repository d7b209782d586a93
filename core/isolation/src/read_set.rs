//! The SIREAD locks of serializable snapshot isolation (SSI), indexed so that a writer finds a
//! row's readers quickly.
//!
//! An SIREAD lock blocks nobody. It only records that a transaction read with some filter, so that
//! a later write can be recognized as an rw-antidependency (see `ssi`).
//!
//! Reads are appended to one log. Reads that filter by `key = k` or `value = v` are chained from
//! hash buckets, newest first; all other reads share one chain. For example, a write that changes
//! key 3 from 10 to 20 follows the chains for that key and for both values, and then the shared
//! one. A chain ends where the log is truncated, so pruning rewrites no links.

use super::row::ValueChange;
use super::{Filter, Key, TransactionId};
use alloc::vec::Vec;

/// Log2 of the number of hash buckets. `OTHER_FILTERS_BUCKET` follows them.
const BUCKET_BITS: u32 = 10;
const OTHER_FILTERS_BUCKET: usize = 1 << BUCKET_BITS;

#[derive(Clone, Copy, Debug)]
struct TrackedRead {
    filter: Filter,
    txn: TransactionId,
    /// Sequence number of the previous read in the bucket; 0 if there is none.
    previous: u64,
}

/// The log of reads. Each has a sequence number, counted from 1.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadSet {
    reads: Vec<TrackedRead>,
    /// The number of reads that have been removed from the front of `reads`.
    pruned_count: u64,
    /// Sequence number of the newest read in each bucket; allocated on the first read.
    heads: Vec<u64>,
    /// Sequence number of the newest read that is not a single-key lookup.
    last_predicate_read: u64,
}

/// Fibonacci hashing. Callers pass a key as is and a row value bitwise inverted, so that key 5 and
/// value 5 do not always share a bucket.
fn bucket_of(value: i64) -> usize {
    /// 2^64 divided by the golden ratio.
    const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
    ((value as u64).wrapping_mul(MULTIPLIER) >> (u64::BITS - BUCKET_BITS)) as usize
}

impl ReadSet {
    /// Total number of reads added, including pruned ones.
    pub(super) fn total_added(&self) -> u64 {
        self.pruned_count + self.reads.len() as u64
    }

    /// Whether the log retains a read that is not a single-key lookup. If it does not, a write need
    /// only look at the bucket of its key.
    #[inline(always)]
    fn has_predicate_reads(&self) -> bool {
        self.last_predicate_read > self.pruned_count
    }

    /// The retained reads in a bucket's chain, newest first.
    #[inline]
    fn bucket_reads(&self, bucket: usize) -> impl Iterator<Item = &TrackedRead> {
        let mut next = self.heads.get(bucket).copied().unwrap_or(0);
        core::iter::from_fn(move || {
            // `reads[0]` has the sequence number `pruned_count + 1`. A lower number belongs to a
            // pruned read, or is the 0 that stands for none, and ends the chain in either case.
            let index = next.checked_sub(self.pruned_count + 1)?;
            let read = self.reads.get(index as usize)?;
            next = read.previous;
            Some(read)
        })
    }

    #[inline(always)]
    pub(super) fn add(&mut self, txn: TransactionId, filter: Filter) {
        if self.heads.is_empty() {
            self.heads.resize(OTHER_FILTERS_BUCKET + 1, 0);
        }
        let sequence = self.total_added() + 1;
        let bucket = match filter {
            Filter::Key(key) => bucket_of(key),
            Filter::ValueEquals(value) => bucket_of(!value),
            Filter::All | Filter::Keys(_) | Filter::Range { .. } | Filter::MultipleOf(_) => {
                OTHER_FILTERS_BUCKET
            }
        };
        if !matches!(filter, Filter::Key(_)) {
            self.last_predicate_read = sequence;
        }
        let previous = core::mem::replace(&mut self.heads[bucket], sequence);
        self.reads.push(TrackedRead { filter, txn, previous });
    }

    /// True only if no other transaction has read `key`. It may be false although none has.
    #[inline(always)]
    pub(super) fn is_sole_reader(&self, id: TransactionId, key: Key) -> bool {
        !self.has_predicate_reads() && self.bucket_reads(bucket_of(key)).all(|read| read.txn == id)
    }

    /// Visits each transaction whose read matches the old or new value, possibly more than once.
    #[inline]
    pub(super) fn for_each_reader(
        &self,
        key: Key,
        change: ValueChange,
        mut visit: impl FnMut(TransactionId),
    ) {
        for read in self.bucket_reads(bucket_of(key)) {
            if read.filter == Filter::Key(key) {
                visit(read.txn);
            }
        }
        if !self.has_predicate_reads() {
            return;
        }
        for value in change.values() {
            for read in self.bucket_reads(bucket_of(!value)) {
                if read.filter == Filter::ValueEquals(value) {
                    visit(read.txn);
                }
            }
            for read in self.bucket_reads(OTHER_FILTERS_BUCKET) {
                if read.filter.matches(key, value) {
                    visit(read.txn);
                }
            }
        }
    }

    /// Truncates the log up to the first read of a retained transaction.
    pub(super) fn prune(&mut self, first_retained: TransactionId) {
        let count = self.reads.iter().take_while(|read| read.txn < first_retained).count();
        self.reads.drain(..count);
        self.pruned_count += count as u64;
    }
}
