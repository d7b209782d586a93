//! Write intents: the writes of a transaction that has not committed yet.
//!
//! Intents stay apart from the committed data, so other transactions never see them and an abort
//! has nothing to undo. Each carries the sequence number of the command that made it, which allows
//! a partial rollback.
//!
//! For example, a transaction writes a row under number 1, sets a savepoint and writes the row again
//! under 2. Both intents are kept, so that rolling back 2 exposes the first.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;
use smallvec::SmallVec;

#[derive(Clone, Debug)]
struct Intent<W> {
    seq: u32,
    write: W,
}

/// One transaction's uncommitted writes `W`, by key `K`.
#[derive(Clone, Debug)]
pub struct Intents<K, W> {
    /// The writes to each key, oldest first. No chain is empty.
    chains: BTreeMap<K, SmallVec<Intent<W>, 1>>,
}

impl<K, W> Default for Intents<K, W> {
    fn default() -> Self {
        Self { chains: BTreeMap::new() }
    }
}

impl<K: Ord, W> Intents<K, W> {
    /// Records a write. Within one command, the last write to a key replaces the earlier ones.
    pub fn write(&mut self, key: K, seq: u32, write: W) {
        let chain = self.chains.entry(key).or_default();
        chain.retain(|intent| intent.seq != seq);
        chain.push(Intent { seq, write });
    }

    /// Discards the writes of the commands in `seqs`.
    pub fn roll_back(&mut self, seqs: &SeqSet) {
        self.chains.retain(|_, chain| {
            chain.retain(|intent| !seqs.contains(intent.seq));
            !chain.is_empty()
        });
    }

    /// The written keys, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &K> {
        self.chains.keys()
    }

    pub fn contains(&self, key: &K) -> bool {
        self.chains.contains_key(key)
    }

    /// The last write to `key`, apart from those of the commands in `hidden`.
    pub fn latest(&self, key: &K, hidden: &SeqSet) -> Option<&W> {
        latest_of(self.chains.get(key)?, hidden)
    }

    /// The result of `latest` for each key, in key order. A commit installs these writes.
    pub fn iter(&self, hidden: &SeqSet) -> impl Iterator<Item = (&K, &W)> {
        self.chains.iter().filter_map(|(key, chain)| Some((key, latest_of(chain, hidden)?)))
    }

    /// Every write, including the overwritten ones that a partial rollback would expose again.
    pub fn all(&self) -> impl Iterator<Item = &W> {
        self.chains.values().flatten().map(|intent| &intent.write)
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut W> {
        self.chains.values_mut().flatten().map(|intent| &mut intent.write)
    }
}

fn latest_of<'c, W>(chain: &'c [Intent<W>], hidden: &SeqSet) -> Option<&'c W> {
    chain.iter().rfind(|intent| !hidden.contains(intent.seq)).map(|intent| &intent.write)
}

/// A set of sequence numbers, stored as sorted, disjoint ranges.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SeqSet(Vec<Range<u32>>);

impl SeqSet {
    /// Adds a range, and merges it with those that it overlaps or touches. For example, inserting
    /// `3..5` into `[1..3, 7..9]` gives `[1..5, 7..9]`.
    pub fn insert(&mut self, seqs: Range<u32>) {
        let first = self.0.partition_point(|range| range.end < seqs.start);
        let end = self.0.partition_point(|range| range.start <= seqs.end);
        let touched = self.0.drain(first..end);
        let merged = touched
            .fold(seqs, |merged, range| merged.start.min(range.start)..merged.end.max(range.end));
        self.0.insert(first, merged);
    }

    #[must_use]
    pub fn contains(&self, seq: u32) -> bool {
        let candidate = self.0.partition_point(|range| range.end <= seq);
        self.0.get(candidate).is_some_and(|range| range.start <= seq)
    }

    /// The number of sequence numbers, rather than of ranges.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.iter().map(ExactSizeIterator::len).sum()
    }
}
