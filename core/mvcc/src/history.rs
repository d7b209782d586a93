//! Superseded versions, kept for snapshot reads. See the [crate's terms](crate#terms).
//!
//! A snapshot must see the value that a key had at its timestamp, although later writes have
//! replaced it. As with InnoDB's undo log, the latest version of each key is stored elsewhere, so
//! reads of current data pay nothing for MVCC. A write moves the version that it replaces here,
//! labelled with the write's own timestamp. A snapshot then sees the first version that was
//! superseded after it, or the latest version if there is none.
//!
//! For example, let `x` be `a` until a write at 10 makes it `b`, and a write at 20 makes it `c`.
//! Its chain is `[(10, a), (20, b)]`. Snapshot 5 sees `a`, snapshot 15 sees `b`, and snapshot 20
//! finds nothing here and reads `c`. Once the horizon reaches 10, `a` can be removed.

#[cfg(test)]
mod tests;

use crate::chains::{ChainMap, IndexedChains, OldVersion};
use core::marker::PhantomData;
use core::ops::Bound;
use serde::{Deserialize, Serialize};

/// Versions `V` by key `K`, each with the timestamp `T` of the write that superseded it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct VersionHistory<K, T, V, M = IndexedChains<K, T, V>> {
    chains: M,
    entry_type: PhantomData<(K, T, V)>,
}

impl<K, T, V, M: Default> Default for VersionHistory<K, T, V, M> {
    fn default() -> Self {
        Self { chains: M::default(), entry_type: PhantomData }
    }
}

impl<K, T: Ord + Copy, V, M: ChainMap<K, T, V>> VersionHistory<K, T, V, M> {
    /// Records that a write at `timestamp` superseded `version`, and returns the version previously
    /// recorded for that write. Timestamps may arrive in any order.
    pub fn record(&mut self, key: K, timestamp: T, version: V) -> Option<V> {
        let chain = self.chains.prepare_insert(key, timestamp);
        match chain.binary_search_by_key(&timestamp, |old| old.superseded_at) {
            Ok(position) => Some(core::mem::replace(&mut chain[position].version, version)),
            Err(position) => {
                chain.insert(position, OldVersion { superseded_at: timestamp, version });
                None
            }
        }
    }

    /// The chain of `key`, oldest first.
    pub fn versions(&self, key: &K) -> &[OldVersion<T, V>] {
        self.chains.get(key).map_or(&[], |chain| chain)
    }

    /// The versions of `key` superseded after `snapshot`, oldest first.
    pub fn versions_after(&self, key: &K, snapshot: T) -> &[OldVersion<T, V>] {
        let chain = self.versions(key);
        &chain[chain.partition_point(|old| old.superseded_at <= snapshot)..]
    }

    /// The version of `key` that `snapshot` sees, or `None` if it sees the latest.
    pub fn visible_at(&self, key: &K, snapshot: T) -> Option<&V> {
        self.versions_after(key, snapshot).first().map(|old| &old.version)
    }

    /// The version of `key` superseded exactly at `timestamp`.
    fn get(&self, key: &K, timestamp: T) -> Option<&V> {
        let chain = self.versions(key);
        let position = chain.binary_search_by_key(&timestamp, |old| old.superseded_at).ok()?;
        Some(&chain[position].version)
    }

    /// Removes the versions that no snapshot at or after `horizon` sees.
    pub fn collect_garbage(&mut self, horizon: T, mut on_remove: impl FnMut(V)) {
        self.chains.prune(horizon, |chain| {
            let expired = chain.partition_point(|old| old.superseded_at <= horizon);
            chain.drain(..expired).for_each(|old| on_remove(old.version));
        });
    }
}

impl<K: Ord + Clone, T: Ord + Copy, V> VersionHistory<K, T, V> {
    /// All versions superseded after `snapshot`, in timestamp order.
    pub fn after(&self, snapshot: T) -> impl DoubleEndedIterator<Item = &V> {
        let newer = self.chains.keys_by_time.range((Bound::Excluded(snapshot), Bound::Unbounded));
        newer.flat_map(move |(timestamp, keys)| {
            keys.iter().filter_map(move |key| self.get(key, *timestamp))
        })
    }

    /// The key of each version that was superseded after `snapshot`.
    pub(crate) fn keys_after(&self, snapshot: T) -> impl Iterator<Item = &K> {
        let newer = self.chains.keys_by_time.range((Bound::Excluded(snapshot), Bound::Unbounded));
        newer.flat_map(|(_, keys)| keys)
    }

    /// All versions, ordered by key and then by timestamp.
    pub fn iter(&self) -> impl Iterator<Item = &V> {
        self.chains.by_key.values().flatten().map(|old| &old.version)
    }

    /// The lowest horizon at which there is garbage to collect.
    #[must_use]
    pub fn oldest(&self) -> Option<T> {
        self.chains.keys_by_time.keys().next().copied()
    }
}
