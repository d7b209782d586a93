//! Queries on the replica ledger.

use super::entry::Entry;
use super::{Holding, Ledger, Newest, Passage};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Version};

impl Ledger {
    /// Whether any write was ever acknowledged, even if since deleted or lost.
    #[must_use]
    pub fn has_acknowledged(&self) -> bool {
        self.entries.iter().any(|entry| entry.acknowledged > Version(0))
    }

    #[must_use]
    pub fn newest(&self, key: &Key) -> Option<Newest> {
        let entry = self.entries.get(key)?;
        let Entry { acknowledged: version, gone, began, .. } = *entry;
        (version > Version(0)).then_some(Newest { version, gone, began })
    }

    /// Number of live keys: acknowledged and not deleted.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.keys
    }

    /// Live keys with no up-to-date replica left.
    #[must_use]
    pub fn lost(&self) -> u64 {
        self.lost
    }

    /// Live keys with no up-to-date replica on a running node.
    #[must_use]
    pub fn unavailable(&self) -> u64 {
        self.unavailable
    }

    #[must_use]
    pub fn unavailable_most(&self) -> u64 {
        self.unavailable_most
    }

    /// The longest time for which one key was unavailable, in microseconds.
    #[must_use]
    pub fn unavailable_longest(&self, now: Time) -> u64 {
        self.dark.longest(now)
    }

    /// Keys moved by rebalancing.
    #[must_use]
    pub fn moved(&self) -> u64 {
        self.moved
    }

    /// Total data streamed, including repairs.
    #[must_use]
    pub fn copied(&self) -> Passage {
        self.copied
    }

    /// Data streamed per `(source, destination)`.
    #[must_use]
    pub fn passages(&self) -> &BTreeMap<(NodeId, NodeId), Passage> {
        &self.passages
    }

    #[must_use]
    pub fn holding(&self, node: NodeId) -> Holding {
        self.holdings.get(&node).copied().unwrap_or_default()
    }

    /// Live keys with fewer than `replicas` up-to-date replicas.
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

    /// Up to `limit` keys with their holders, sampled evenly in ring order.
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

    /// Key counts in `buckets` equal arcs of the ring.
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
