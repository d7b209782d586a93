//! Counts the keys that a node lacks in a store with a replicated log.
//!
//! Each node holds a prefix of the log, and the version of a write is its log index. A node thus
//! lacks exactly the keys whose highest acknowledged version lies beyond its last index. To find
//! their number without visiting every key, this module keeps a count of keys per version.
//!
//! For example, x was last written at index 5 and y at index 9. A node whose log ends at index 7
//! lacks one key, y. Counts are discarded once every disk has their index, so only the tail of the
//! log takes memory. They are rebuilt from the ledger's `entries` if a log becomes shorter.

use super::entry::LedgerEntry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::{CowMap, Version};

/// The length of each node's log, and the number of keys at each index that some disk lacks.
#[derive(Clone, Debug, Default)]
pub(super) struct DurableLogs {
    /// Last durable log index per node.
    pub(super) last_index: BTreeMap<NodeId, u64>,
    /// Last committed index in each node's memory, which a corrupt or lagging disk may not reach.
    pub(super) memory_index: BTreeMap<NodeId, u64>,
    /// Nodes whose disk was erased, or that joined, and that have received no entry since. They
    /// hold no key, not even a preloaded one.
    pub(super) wiped: BTreeSet<NodeId>,
    /// The members of the group at the latest commit, each of which should hold every key.
    pub(super) members: Vec<NodeId>,
    /// Every disk holds the log up to this index.
    floor: u64,
    /// Number of keys per latest acknowledged version, for versions above `floor`. Deleted keys
    /// count too, because a log that lacks the delete brings their values back.
    key_counts: BTreeMap<u64, u32>,
}

/// The version of keys loaded before the run. A node boots with these keys rather than reading them
/// from its log, so a log that loses entries still holds them.
pub(super) const PRELOADED_VERSION: u64 = 1;

impl DurableLogs {
    /// The highest index that any disk holds.
    pub(super) fn longest_durable_log(&self) -> u64 {
        self.last_index.values().copied().max().unwrap_or(0)
    }

    pub(super) fn new(entries: &CowMap<LedgerEntry>) -> Self {
        let mut logs = Self { floor: PRELOADED_VERSION, ..Self::default() };
        logs.rebuild(entries);
        logs
    }

    /// Counts a key whose highest acknowledged version is `version`.
    pub(super) fn add_key(&mut self, version: Version) {
        if version.0 > self.floor {
            *self.key_counts.entry(version.0).or_default() += 1;
        }
    }

    /// Undoes `add_key`, unless the count has been discarded.
    pub(super) fn remove_key(&mut self, version: Version) {
        let Some(keys) = self.key_counts.get_mut(&version.0) else { return };
        *keys -= 1;
        if *keys == 0 {
            self.key_counts.remove(&version.0);
        }
    }

    fn rebuild(&mut self, entries: &CowMap<LedgerEntry>) {
        self.key_counts.clear();
        for entry in entries.iter() {
            self.add_key(entry.highest_acked_version);
        }
    }

    /// Sets the last index on a node's disk. Returns true if the index changed.
    pub(super) fn set_last_index(
        &mut self,
        node: NodeId,
        index: u64,
        entries: &CowMap<LedgerEntry>,
    ) -> bool {
        if index > 0 {
            self.wiped.remove(&node);
        }
        if self.last_index.insert(node, index) == Some(index) {
            return false;
        }
        let min_index = self.last_index.values().copied().min().unwrap_or(0).max(PRELOADED_VERSION);
        let needs_discarded_counts = min_index < self.floor;
        self.floor = min_index;
        if needs_discarded_counts {
            self.rebuild(entries);
        }
        // Discard the counts of all versions that every disk now holds.
        self.key_counts.extract_if(..=min_index, |_, _| true).for_each(drop);
        true
    }

    /// The last index that `node` can serve from disk or memory while it runs. Returns `None` if
    /// the node holds nothing.
    pub(super) fn served_index(&self, node: NodeId) -> Option<u64> {
        if self.wiped.contains(&node) {
            return None;
        }
        let on_disk = *self.last_index.get(&node)?;
        let in_memory = self.memory_index.get(&node).copied().unwrap_or(0);
        Some(on_disk.max(in_memory))
    }

    pub(super) fn are_all_wiped(&self) -> bool {
        !self.last_index.is_empty() && self.last_index.keys().all(|node| self.wiped.contains(node))
    }

    /// Number of keys whose acknowledged version is above `index`. Versions up to `floor` are never
    /// counted, because every disk holds them.
    pub(super) fn keys_after(&self, index: u64) -> u64 {
        self.key_counts.range(index.saturating_add(1)..).map(|(_, keys)| u64::from(*keys)).sum()
    }
}
