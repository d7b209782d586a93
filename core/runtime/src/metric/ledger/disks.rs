//! Durability tracking for log-replicated stores.

use super::entry::Entry;
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;
use shardlab_storage::{CowMap, Version};

/// A version is the log index of its write, so one index per node describes its disk contents.
#[derive(Clone, Debug, Default)]
pub(super) struct Disks {
    /// Last durable log index per node.
    pub(super) upto: BTreeMap<NodeId, u64>,
    /// Every disk holds the log up to this index.
    floor: u64,
    /// Number of live keys per latest acknowledged version, for versions above `floor`.
    versions: BTreeMap<u64, u32>,
}

/// Preloaded keys belong to each node's configuration, so disk loss does not affect them.
const FROM_THE_START: u64 = 1;

impl Disks {
    pub(super) fn new(entries: &CowMap<Entry>) -> Self {
        let mut disks = Self { floor: FROM_THE_START, ..Self::default() };
        disks.collect(entries);
        disks
    }

    pub(super) fn count(&mut self, (version, gone): (Version, bool), more: bool) {
        let version = version.0;
        if version <= self.floor || gone {
            return;
        }
        let keys = self.versions.entry(version).or_default();
        *keys = if more { *keys + 1 } else { keys.saturating_sub(1) };
        if *keys == 0 {
            self.versions.remove(&version);
        }
    }

    fn collect(&mut self, entries: &CowMap<Entry>) {
        self.versions.clear();
        for entry in entries.iter() {
            self.count((entry.acknowledged, entry.gone), true);
        }
    }

    /// Returns true if the index changed.
    pub(super) fn store(&mut self, node: NodeId, upto: u64, entries: &CowMap<Entry>) -> bool {
        if self.upto.insert(node, upto) == Some(upto) {
            return false;
        }
        let least = self.upto.values().copied().min().unwrap_or(0).max(FROM_THE_START);
        if least < self.floor {
            self.floor = least;
            self.collect(entries);
        }
        self.floor = least;
        self.versions.extract_if(..=least, |_, _| true).for_each(drop);
        true
    }

    /// Number of live keys whose acknowledged version is above `index`.
    pub(super) fn beyond(&self, upto: u64) -> u64 {
        self.versions.range(upto.saturating_add(1)..).map(|(_, keys)| u64::from(*keys)).sum()
    }
}
