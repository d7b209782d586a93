//! Containers for the version chains of a `VersionHistory`. See the [crate's terms](crate#terms).
//!
//! Each user of the history needs different things from its container, so the history is generic
//! over [`ChainMap`]. The default, [`IndexedChains`], also lists the keys by timestamp, so that
//! garbage collection and change feeds visit only the chains that concern them.

use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// A version that is no longer the latest of its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldVersion<T, V> {
    /// The timestamp of the write that replaced this version.
    pub superseded_at: T,
    pub version: V,
}

/// The superseded versions of one key, oldest first. Most chains have one, which is stored inline.
pub type Chain<T, V> = SmallVec<OldVersion<T, V>, 1>;

/// A map from keys to chains. Implementations trade lookups by time against the cost of cloning.
pub trait ChainMap<K, T, V> {
    fn get(&self, key: &K) -> Option<&Chain<T, V>>;

    /// The chain of `key`, created if necessary. The caller must add a version at `timestamp`.
    fn prepare_insert(&mut self, key: K, timestamp: T) -> &mut Chain<T, V>;

    /// Calls `trim` on the chains that start at or below `horizon`, and drops those that it
    /// empties. `trim` must remove exactly the versions up to `horizon`.
    fn prune(&mut self, horizon: T, trim: impl FnMut(&mut Chain<T, V>));
}

/// Chains with an index by timestamp, for scans and change feeds. A clone copies everything.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IndexedChains<K: Ord, T: Ord, V> {
    pub(crate) by_key: BTreeMap<K, Chain<T, V>>,
    /// The keys that have a version superseded at each timestamp.
    pub(crate) keys_by_time: BTreeMap<T, SmallVec<K, 2>>,
}

impl<K: Ord, T: Ord, V> Default for IndexedChains<K, T, V> {
    fn default() -> Self {
        Self { by_key: BTreeMap::new(), keys_by_time: BTreeMap::new() }
    }
}

impl<K: Ord + Clone, T: Ord + Copy, V> ChainMap<K, T, V> for IndexedChains<K, T, V> {
    fn get(&self, key: &K) -> Option<&Chain<T, V>> {
        self.by_key.get(key)
    }

    fn prepare_insert(&mut self, key: K, timestamp: T) -> &mut Chain<T, V> {
        let chain = self.by_key.entry(key.clone()).or_default();
        if chain.binary_search_by_key(&timestamp, |old| old.superseded_at).is_err() {
            self.keys_by_time.entry(timestamp).or_default().push(key);
        }
        chain
    }

    fn prune(&mut self, horizon: T, mut trim: impl FnMut(&mut Chain<T, V>)) {
        let newest = self.keys_by_time.keys().next_back();
        if newest.is_none_or(|newest| *newest <= horizon) {
            // Everything is garbage, so there is no need to look up the keys one by one.
            core::mem::take(self).by_key.values_mut().for_each(trim);
            return;
        }
        while let Some(entry) = self.keys_by_time.first_entry()
            && *entry.key() <= horizon
        {
            for key in entry.remove() {
                let Some(chain) = self.by_key.get_mut(&key) else { continue };
                trim(chain);
                if chain.is_empty() {
                    self.by_key.remove(&key);
                }
            }
        }
    }
}
