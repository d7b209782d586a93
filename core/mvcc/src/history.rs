//! Superseded versions, kept for snapshot reads.
//!
//! The latest version of each key is stored elsewhere, as with InnoDB's undo log, so reads of
//! current data pay nothing for MVCC.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Bound;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// Versions `V` by key `K`, each with the timestamp `T` of the write that superseded it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VersionHistory<K: Ord, T: Ord, V> {
    /// Each chain is sorted by timestamp.
    chains: BTreeMap<K, SmallVec<[(T, V); 1]>>,
    keys_by_time: BTreeMap<T, Vec<K>>,
}

impl<K: Ord, T: Ord, V> Default for VersionHistory<K, T, V> {
    fn default() -> Self {
        Self { chains: BTreeMap::new(), keys_by_time: BTreeMap::new() }
    }
}

impl<K: Ord + Clone, T: Ord + Copy, V> VersionHistory<K, T, V> {
    /// Records that a write at `timestamp` superseded `version`. Timestamps may arrive in any order.
    pub fn record(&mut self, key: K, timestamp: T, version: V) {
        let chain = self.chains.entry(key.clone()).or_default();
        match chain.binary_search_by_key(&timestamp, |(at, _)| *at) {
            Ok(position) => chain[position].1 = version,
            Err(position) => {
                chain.insert(position, (timestamp, version));
                self.keys_by_time.entry(timestamp).or_default().push(key);
            }
        }
    }

    /// The versions of `key` superseded after `snapshot`, oldest first. The snapshot sees the first
    /// one, or the latest version if there is none.
    pub fn versions_after(&self, key: &K, snapshot: T) -> &[(T, V)] {
        let chain = self.chains.get(key).map_or(&[][..], |chain| chain);
        &chain[chain.partition_point(|(at, _)| *at <= snapshot)..]
    }

    /// All versions superseded after `snapshot`, in timestamp order.
    pub fn after(&self, snapshot: T) -> impl Iterator<Item = &V> {
        let newer = self.keys_by_time.range((Bound::Excluded(snapshot), Bound::Unbounded));
        newer.flat_map(move |(timestamp, keys)| {
            keys.iter().filter_map(move |key| self.get(key, *timestamp))
        })
    }

    fn get(&self, key: &K, timestamp: T) -> Option<&V> {
        let chain = self.chains.get(key)?;
        let position = chain.binary_search_by_key(&timestamp, |(at, _)| *at).ok()?;
        Some(&chain[position].1)
    }

    /// All versions, ordered by key and then by timestamp.
    pub fn iter(&self) -> impl Iterator<Item = &V> {
        self.chains.values().flatten().map(|(_, version)| version)
    }

    /// The lowest horizon at which there is garbage to collect.
    #[must_use]
    pub fn oldest(&self) -> Option<T> {
        self.keys_by_time.keys().next().copied()
    }

    /// Removes the versions that no snapshot at or after `horizon` sees.
    pub fn collect_garbage(&mut self, horizon: T, mut on_remove: impl FnMut(V)) {
        if self.keys_by_time.keys().next_back().is_none_or(|newest| *newest <= horizon) {
            let versions = core::mem::take(self).chains.into_values().flatten();
            return versions.for_each(|(_, version)| on_remove(version));
        }
        while let Some(entry) = self.keys_by_time.first_entry().filter(|it| *it.key() <= horizon) {
            for key in entry.remove() {
                let Some(chain) = self.chains.get_mut(&key) else { continue };
                let expired = chain.partition_point(|(at, _)| *at <= horizon);
                chain.drain(..expired).for_each(|(_, version)| on_remove(version));
                if chain.is_empty() {
                    self.chains.remove(&key);
                }
            }
        }
    }
}
