//! Copies that a node has in memory but not on its disk.
//!
//! Such a copy can be served, but it does not survive a crash. For example, if the only record of a
//! key is corrupted while its node is running, the key is lost, yet it stays available until the
//! node stops. Copies in memory therefore count toward availability and nothing else.

use super::ReplicaLedger;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Version};

/// For each node, the versions in its memory by key hash. Empty unless a disk has fallen behind.
pub(super) type MemoryCopies = BTreeMap<NodeId, Rc<BTreeMap<u64, Version>>>;

impl ReplicaLedger {
    /// Records that `node` keeps its present copies in memory, whatever its disk is about to lose.
    pub fn keep_in_memory(&mut self, node: NodeId) {
        if self.logs.is_some() || !self.node_usage.contains_key(&node) {
            return;
        }
        let versions = Rc::make_mut(self.memory_copies.entry(node).or_default());
        for entry in self.entries.iter() {
            if let Some(copy) = entry.replicas.iter().find(|copy| copy.node == node) {
                versions.insert(entry.key.position(), copy.version);
            }
        }
    }

    /// Records that `node` can serve `version` of `key`, although its disk may not have it yet.
    pub fn record_memory_copy(&mut self, node: NodeId, key: &Key, version: Version, now: Time) {
        let was_unavailable = self.is_unavailable(key, &self.memory_copies);
        let versions = Rc::make_mut(self.memory_copies.entry(node).or_default());
        let recorded = versions.entry(key.position()).or_default();
        *recorded = version.max(*recorded);
        if was_unavailable && !self.is_unavailable(key, &self.memory_copies) {
            self.unavailable -= 1;
            self.unavailability.end(key.position(), now);
        }
    }

    /// In a log-replicated store, sets the last committed index that `node` has in memory.
    pub fn record_memory_index(&mut self, node: NodeId, index: u64, now: Time) {
        let Some(logs) = &mut self.logs else { return };
        if logs.memory_index.insert(node, index) != Some(index) {
            self.recount_from_logs(now);
        }
    }

    /// Whether `key` would be unavailable without the copies in memory.
    #[must_use]
    pub fn is_only_in_memory(&self, key: &Key) -> bool {
        self.is_unavailable(key, &MemoryCopies::new())
    }

    fn is_unavailable(&self, key: &Key, memory_copies: &MemoryCopies) -> bool {
        self.entries.get(key).is_some_and(|entry| {
            Self::key_status(&self.node_usage, &self.hints, memory_copies, entry).unavailable
        })
    }

    /// Records that `node`, which is not running, is about to start with an empty memory.
    pub fn clear_memory(&mut self, node: NodeId) {
        self.memory_copies.remove(&node);
        if let Some(logs) = &mut self.logs {
            logs.memory_index.remove(&node);
        }
    }
}
