//! Durability tracking for log-replicated stores: counts the keys whose latest acknowledged write
//! lies beyond the end of a node's durable log.
//!
//! `entries` is the simulator's record of acknowledged writes, with one `LedgerEntry` per key.

use super::entry::LedgerEntry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::{CowMap, Version};

/// A version is the log index of its write, so one index per node describes its disk contents.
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
    pub(super) fn new(entries: &CowMap<LedgerEntry>) -> Self {
        let mut logs = Self { floor: PRELOADED_VERSION, ..Self::default() };
        logs.rebuild(entries);
        logs
    }

    pub(super) fn adjust_key_count(&mut self, version: Version, increment: bool) {
        let version = version.0;
        if version <= self.floor {
            return;
        }
        let keys = self.key_counts.entry(version).or_default();
        *keys = if increment { *keys + 1 } else { keys.saturating_sub(1) };
        if *keys == 0 {
            self.key_counts.remove(&version);
        }
    }

    fn rebuild(&mut self, entries: &CowMap<LedgerEntry>) {
        self.key_counts.clear();
        for entry in entries.iter() {
            self.adjust_key_count(entry.highest_acked_version, /* increment */ true);
        }
    }

    /// Returns true if the index changed.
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
        if min_index < self.floor {
            self.floor = min_index;
            self.rebuild(entries);
        }
        self.floor = min_index;
        // Discard the counts of all versions that every disk now holds.
        self.key_counts.extract_if(..=min_index, |_, _| true).for_each(drop);
        true
    }

    pub(super) fn are_all_wiped(&self) -> bool {
        !self.last_index.is_empty() && self.last_index.keys().all(|node| self.wiped.contains(node))
    }

    /// Number of keys whose acknowledged version is above `index`.
    pub(super) fn keys_after(&self, index: u64) -> u64 {
        self.key_counts.range(index.saturating_add(1)..).map(|(_, keys)| u64::from(*keys)).sum()
    }
}
