//! SSI's SIREAD locks, indexed so that a writer finds a row's readers quickly.
//!
//! Reads are appended to one log. Key and value equality reads are chained from hash buckets,
//! newest first; other predicates share one chain. A chain ends where the log is truncated, so
//! pruning rewrites no links.

use super::{Filter, Key, TransactionId, Value};
use alloc::vec::Vec;

/// Log2 of the number of hash buckets. `PREDICATE_BUCKET` follows them.
const BITS: u32 = 10;
const WIDE: usize = 1 << BITS;

#[derive(Clone, Copy, Debug)]
struct Read {
    filter: Filter,
    by: TransactionId,
    /// Sequence number of the previous read in the bucket.
    before: u64,
}

/// Reads by sequence number, starting at 1.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadSet {
    reads: Vec<Read>,
    forgotten: u64,
    /// The number of the newest read in each chain; empty until something is read.
    heads: Vec<u64>,
    /// The number of the newest read that is not of a single key.
    last_search: u64,
}

fn chain(of: i64) -> usize {
    ((of as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - BITS)) as usize
}

impl ReadSet {
    /// How many reads were ever added.
    pub(super) fn count(&self) -> u64 {
        self.forgotten + self.reads.len() as u64
    }

    #[inline]
    fn chained(&self, at: usize) -> impl Iterator<Item = &Read> {
        let mut next = self.heads.get(at).copied().unwrap_or(0);
        core::iter::from_fn(move || {
            let read = self.reads.get(next.checked_sub(self.forgotten + 1)? as usize)?;
            next = read.before;
            Some(read)
        })
    }

    #[inline(always)]
    pub(super) fn add(&mut self, by: TransactionId, filter: Filter) {
        if self.heads.is_empty() {
            self.heads.resize(WIDE + 1, 0);
        }
        let number = self.count() + 1;
        let (at, last_search) = match filter {
            Filter::Key(key) => (chain(key), self.last_search),
            Filter::Value(value) => (chain(!value), number),
            Filter::All | Filter::Keys(_) | Filter::Range(..) | Filter::Multiple(_) => {
                (WIDE, number)
            }
        };
        self.last_search = last_search;
        let before = core::mem::replace(&mut self.heads[at], number);
        self.reads.push(Read { filter, by, before });
    }

    /// Conservative check that no other transaction has read `key`.
    #[inline(always)]
    pub(super) fn is_alone(&self, id: TransactionId, key: Key) -> bool {
        self.last_search <= self.forgotten && self.chained(chain(key)).all(|read| read.by == id)
    }

    /// Visits each transaction whose read matches the old or new value, possibly more than once.
    #[inline]
    pub(super) fn readers(
        &self,
        key: Key,
        values: [Option<Value>; 2],
        mut found: impl FnMut(TransactionId),
    ) {
        for read in self.chained(chain(key)) {
            if read.filter == Filter::Key(key) {
                found(read.by);
            }
        }
        if self.last_search <= self.forgotten {
            return;
        }
        for value in values {
            let Some(value) = value else { continue };
            for read in self.chained(chain(!value)) {
                if read.filter == Filter::Value(value) {
                    found(read.by);
                }
            }
            for read in self.chained(WIDE) {
                if read.filter.fits(key, value) {
                    found(read.by);
                }
            }
        }
    }

    /// Truncates the log up to the first read of a retained transaction.
    pub(super) fn forget(&mut self, first: TransactionId) {
        let gone = self.reads.iter().take_while(|read| read.by < first).count();
        self.reads.drain(..gone);
        self.forgotten += gone as u64;
    }
}
