//! What the ledger tells.

use super::entry::Entry;
use super::{Holding, Ledger, Newest, Passage};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Version};

impl Ledger {
    /// True once something was acknowledged, whether it is there still or not.
    #[must_use]
    pub fn has_acknowledged(&self) -> bool {
        self.entries.iter().any(|entry| entry.acknowledged > Version(0))
    }

    /// What is acknowledged of a key.
    #[must_use]
    pub fn newest(&self, key: &Key) -> Option<Newest> {
        let entry = self.entries.get(key)?;
        let Entry { acknowledged: version, gone, began, .. } = *entry;
        (version > Version(0)).then_some(Newest { version, gone, began })
    }

    /// Acknowledged keys that have a value.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.keys
    }

    /// Of those, how many have no copy left.
    #[must_use]
    pub fn lost(&self) -> u64 {
        self.lost
    }

    /// Of those, how many no running node holds.
    #[must_use]
    pub fn unavailable(&self) -> u64 {
        self.unavailable
    }

    /// The most that were ever unavailable at once.
    #[must_use]
    pub fn unavailable_most(&self) -> u64 {
        self.unavailable_most
    }

    /// The longest time for which one key was unavailable, in microseconds.
    #[must_use]
    pub fn unavailable_longest(&self, now: Time) -> u64 {
        self.dark.longest(now)
    }

    /// Keys that changes of the map have moved.
    #[must_use]
    pub fn moved(&self) -> u64 {
        self.moved
    }

    /// Everything that streams have carried.
    #[must_use]
    pub fn copied(&self) -> Passage {
        self.copied
    }

    /// What streams have carried from each node to each other one.
    #[must_use]
    pub fn passages(&self) -> &BTreeMap<(NodeId, NodeId), Passage> {
        &self.passages
    }

    /// What a node holds.
    #[must_use]
    pub fn holding(&self, node: NodeId) -> Holding {
        self.holdings.get(&node).copied().unwrap_or_default()
    }

    /// Keys with a value that have fewer copies of their acknowledged version than so many.
    #[must_use]
    pub fn short_of(&self, copies: usize) -> u64 {
        if let Some(disks) = &self.disks {
            let mut ends: Vec<u64> = disks.upto.values().copied().collect();
            ends.sort_by(|one, two| two.cmp(one));
            let end = copies.checked_sub(1).map_or(Some(u64::MAX), |at| ends.get(at).copied());
            return end.map_or(self.keys, |end| disks.beyond(end));
        }
        let short = |entry: &&Entry| {
            let whole =
                entry.copies.iter().filter(|copy| copy.version >= entry.acknowledged).count();
            Self::stand(&self.holdings, &self.kept, entry).counts && whole < copies
        };
        self.entries.iter().filter(short).count() as u64
    }

    /// Up to so many keys with their holders, evenly picked along the circle.
    #[must_use]
    pub fn sample(&self, most: usize) -> Vec<(Key, Vec<NodeId>)> {
        let every = (self.entries.len() as usize).div_ceil(most.max(1)).max(1);
        let holders = |entry: &Entry| entry.copies.iter().map(|copy| copy.node).collect();
        self.entries
            .iter()
            .step_by(every)
            .filter(|entry| !entry.gone)
            .map(|entry| (entry.key.clone(), holders(entry)))
            .collect()
    }

    /// How many keys each node holds first, in equal stretches of the circle.
    #[must_use]
    pub fn density(&self, stretches: usize) -> Vec<u32> {
        let mut counts = alloc::vec![0; stretches.max(1)];
        for entry in self.entries.iter() {
            let at = (u128::from(entry.key.position()) * counts.len() as u128) >> 64;
            counts[at as usize] += 1;
        }
        counts
    }
}
