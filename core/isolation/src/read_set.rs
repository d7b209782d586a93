//! What serializable transactions have read, indexed so that a writer finds the readers of its row at once.
//!
//! Reads are appended to one list. Those of the same key, or for the same value, are chained from a hash table, the newest
//! first; all other searches share one chain. A chain ends where the list was cut off, so forgetting touches no chain.

use super::{Filter, Key, TransactionId, Value};
use alloc::vec::Vec;

/// There are two to the power of this many chains for keys and values, and behind them the one for other searches.
const BITS: u32 = 10;
const WIDE: usize = 1 << BITS;

#[derive(Clone, Copy, Debug)]
struct Read {
    filter: Filter,
    by: TransactionId,
    /// The number of the read before it in its chain.
    before: u64,
}

/// Reads by their numbers, from one.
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

    /// True if surely nobody else has read a row: there is no search, and the chain of its key has only reads of that one.
    #[inline(always)]
    pub(super) fn is_alone(&self, id: TransactionId, key: Key) -> bool {
        self.last_search <= self.forgotten && self.chained(chain(key)).all(|read| read.by == id)
    }

    /// Names each transaction that has read a row with its old or its new value; some more than once.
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

    /// Forgets the oldest reads, up to the first one of a transaction that is still known.
    pub(super) fn forget(&mut self, first: TransactionId) {
        let gone = self.reads.iter().take_while(|read| read.by < first).count();
        self.reads.drain(..gone);
        self.forgotten += gone as u64;
    }
}
