//! What the disks of a replicated store hold.

use super::entry::Entry;
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;
use shardlab_storage::{CowMap, Version};

/// The disks of a replicated store: a version is the place of the log at which it was written, so what a
/// disk holds is told by one place, and what it lost too.
#[derive(Clone, Debug, Default)]
pub(super) struct Disks {
    /// Up to where each node's disk holds the log.
    pub(super) upto: BTreeMap<NodeId, u64>,
    /// Every disk holds the log up to here.
    floor: u64,
    /// Beyond that, the newest acknowledged versions of the keys that have a value, and of how many keys.
    versions: BTreeMap<u64, u32>,
}

/// What is there from the start carries this version and is part of every node's set-up, not of its disk.
const FROM_THE_START: u64 = 1;

impl Disks {
    pub(super) fn new(entries: &CowMap<Entry>) -> Self {
        let mut disks = Self { floor: FROM_THE_START, ..Self::default() };
        disks.collect(entries);
        disks
    }

    /// Counts a newest version in, or out.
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

    /// Counts all keys anew.
    fn collect(&mut self, entries: &CowMap<Entry>) {
        self.versions.clear();
        for entry in entries.iter() {
            self.count((entry.acknowledged, entry.gone), true);
        }
    }

    /// A disk holds the log up to a place; true if that is news.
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

    /// Keys whose acknowledged version is on none of the disks that end there or before.
    pub(super) fn beyond(&self, upto: u64) -> u64 {
        self.versions.range(upto.saturating_add(1)..).map(|(_, keys)| u64::from(*keys)).sum()
    }
}
