//! Copy-on-write storage for a `VersionHistory`.
//!
//! The simulator clones every node for each checkpoint of a run. Keeping the *chains*, the lists of
//! each key's old versions, in a `CowMap` lets those clones share all that has not changed.

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_mvcc::{Chain, ChainMap};
use shardlab_storage::{CowMap, Key, Keyed, Version};

/// The chain of each key that has old versions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct CowChains<V: Clone>(CowMap<Entry<V>>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry<V> {
    key: Key,
    chain: Chain<Version, V>,
}

impl<V: Clone> Keyed for Entry<V> {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl<V: Clone> Default for CowChains<V> {
    fn default() -> Self {
        Self(CowMap::default())
    }
}

impl<V: Clone> ChainMap<Key, Version, V> for CowChains<V> {
    fn get(&self, key: &Key) -> Option<&Chain<Version, V>> {
        self.0.get(key).map(|entry| &entry.chain)
    }

    fn prepare_insert(&mut self, key: Key, _: Version) -> &mut Chain<Version, V> {
        let empty = || Entry { key: key.clone(), chain: Chain::new() };
        &mut self.0.get_or_insert_with(&key, empty).chain
    }

    fn prune(&mut self, horizon: Version, mut trim: impl FnMut(&mut Chain<Version, V>)) {
        // A chain is ordered by the version that superseded each entry, so its first entry expires
        // first.
        let has_garbage =
            |entry: &&Entry<V>| entry.chain.first().is_some_and(|old| old.superseded_at <= horizon);
        // Collect the keys first, so that only the parts of the map that hold garbage are copied.
        let keys: Vec<Key> =
            self.0.iter().filter(has_garbage).map(|entry| entry.key.clone()).collect();
        for key in &keys {
            let Some(entry) = self.0.get_mut(key) else { continue };
            trim(&mut entry.chain);
            if entry.chain.is_empty() {
                self.0.remove(key);
            }
        }
    }
}
