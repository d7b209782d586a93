//! The read-only queries on the replica ledger, from which metrics, invariants and views take their
//! counts of lost, unavailable, moved and under-replicated keys.
//!
//! The parent module defines these terms. A copy is *up to date* if it has the key's highest
//! acknowledged version or a newer one, and `Version(0)` means that no write was acknowledged.

use super::entry::LedgerEntry;
use super::{
    KeyHolders, LatestAck, NodeUsage, ReplicaLedger, SiblingStatus, TransferStats, WHOLE_SHARE,
};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_placement::Owners;
use shardlab_storage::{Key, Version};

impl ReplicaLedger {
    /// Whether any write was ever acknowledged, even if since deleted or lost.
    #[must_use]
    pub fn has_acked_writes(&self) -> bool {
        self.entries.iter().any(|entry| entry.highest_acked_version > Version(0))
    }

    /// Like `has_acked_writes`, but ignores deletes, which leave nothing that could be lost.
    #[must_use]
    pub fn has_acked_values(&self) -> bool {
        self.has_acked_values
    }

    /// Returns `None` if no write of `key` has been acknowledged.
    #[must_use]
    pub fn latest_ack(&self, key: &Key) -> Option<LatestAck> {
        let entry = self.entries.get(key)?;
        let LedgerEntry { highest_acked_version: version, is_tombstone, last_write_start, .. } =
            *entry;
        let value_digest = entry.acked_value_digest;
        let latest_ack = LatestAck { version, is_tombstone, last_write_start, value_digest };
        (version > Version(0)).then_some(latest_ack)
    }

    /// Whether the copy of `key` on some node has exactly this version.
    #[must_use]
    pub fn has_copy(&self, key: &Key, version: Version) -> bool {
        let entry = self.entries.get(key);
        entry.is_some_and(|entry| entry.replicas.iter().any(|copy| copy.version == version))
    }

    /// Number of live keys: acknowledged and not deleted.
    #[must_use]
    pub fn live_key_count(&self) -> u64 {
        self.live_keys
    }

    /// The live keys, each with its highest acknowledged version.
    pub fn live_versions(&self) -> impl Iterator<Item = (&Key, Version)> {
        let live = self.entries.iter().filter(|entry| entry.is_live());
        live.map(|entry| (&entry.key, entry.highest_acked_version))
    }

    /// Like `live_versions`, but includes the keys whose newest acknowledged write is a delete.
    pub fn acked_versions(&self) -> impl Iterator<Item = (&Key, Version)> {
        let acked = self.entries.iter().filter(|entry| entry.highest_acked_version > Version(0));
        acked.map(|entry| (&entry.key, entry.highest_acked_version))
    }

    /// Live keys with no up-to-date replica left, and deleted keys that have only older values
    /// left.
    #[must_use]
    pub fn lost(&self) -> u64 {
        // The three sets may overlap, so the largest one is a safe lower bound.
        self.lost.max(self.reported_lost.len().max(self.with_wrong_value.len()) as u64)
    }

    /// The highest number of keys that were lost at the same time.
    #[must_use]
    pub fn peak_lost(&self) -> u64 {
        self.peak_lost.max(self.lost())
    }

    /// Whether `key` is among those that `lost` counts.
    #[must_use]
    pub fn is_lost(&self, key: &Key) -> bool {
        let lacks_copy = |entry: &LedgerEntry| match &self.logs {
            Some(logs) if logs.are_all_wiped() => entry.is_live(),
            Some(logs) => entry.highest_acked_version.0 > logs.longest_durable_log(),
            None => {
                Self::key_status(&self.node_usage, &self.hints, &self.memory_copies, entry).lost
            }
        };
        self.is_reported_lost(key)
            || (self.lost > 0 && self.entries.get(key).is_some_and(lacks_copy))
    }

    /// Whether the acknowledged write of `key` is lost although the stored versions suggest
    /// otherwise.
    #[must_use]
    pub fn is_reported_lost(&self, key: &Key) -> bool {
        self.reported_lost.contains(key) || self.with_wrong_value.contains(key)
    }

    /// Live keys with no up-to-date replica on a running node.
    #[must_use]
    pub fn unavailable(&self) -> u64 {
        self.unavailable
    }

    /// The highest number of keys that were unavailable at the same time.
    #[must_use]
    pub fn peak_unavailable(&self) -> u64 {
        self.peak_unavailable.max(self.unavailable)
    }

    /// The longest time for which one key was unavailable, in microseconds.
    #[must_use]
    pub fn longest_outage(&self, now: Time) -> u64 {
        self.unavailability.longest(now)
    }

    /// Keys moved by rebalancing.
    #[must_use]
    pub fn moved(&self) -> u64 {
        self.moved_keys
    }

    /// The share of the keys that rebalancing has moved, in millionths. This is the mean over the
    /// `ledgers`, weighted by their live keys.
    #[must_use]
    pub fn moved_ppm<'l>(ledgers: impl Iterator<Item = &'l Self>) -> i64 {
        let (mut weighted_shares, mut total_weight) = (0_u128, 0_u128);
        for ledger in ledgers {
            // A cluster counts even if all of its keys were deleted after they had moved.
            let weight = u128::from(ledger.live_keys.max(u64::from(ledger.moved_share > 0)));
            weighted_shares += ledger.moved_share * weight;
            total_weight += weight;
        }
        (weighted_shares / total_weight.max(1) / (WHOLE_SHARE / 1_000_000)) as i64
    }

    /// Total data streamed, including repairs.
    #[must_use]
    pub fn total_transferred(&self) -> TransferStats {
        self.total_transferred
    }

    #[must_use]
    pub fn usage(&self, node: NodeId) -> NodeUsage {
        self.node_usage.get(&node).copied().unwrap_or_default()
    }

    /// Keys with fewer than `replicas` up-to-date replicas on running nodes. A deleted key counts
    /// only while some node still holds an older value.
    #[must_use]
    pub fn under_replicated(&self, replicas: usize) -> u64 {
        if let Some(logs) = &self.logs {
            // Each log holds a prefix of the writes, so the `replicas` most complete logs decide.
            // For example, if three logs lack 0, 2 and 5 keys, then 2 keys have only one copy.
            let mut missing_counts: Vec<u64> =
                logs.last_index.keys().map(|node| self.keys_missing_from_log(*node)).collect();
            missing_counts.sort_unstable();
            let deciding = missing_counts.get(replicas.saturating_sub(1));
            return deciding.copied().unwrap_or(self.live_keys);
        }
        self.under_replicated_keys(replicas).count() as u64
    }

    /// The keys that `under_replicated` counts in a store without a replicated log.
    pub fn under_replicated_keys(&self, replicas: usize) -> impl Iterator<Item = &Key> {
        let is_under_replicated =
            move |entry: &&LedgerEntry| self.lacks_copies(entry, replicas, |_| true);
        self.entries.iter().filter(is_under_replicated).map(|entry| &entry.key)
    }

    /// Like `under_replicated`, but a copy counts only if its node is among the `owners` of the
    /// key.
    #[must_use]
    pub fn under_replicated_on_owners(
        &self,
        replicas: usize,
        owners: impl Fn(&Key) -> Owners,
    ) -> u64 {
        let is_under_replicated = |entry: &&LedgerEntry| {
            let key_owners = owners(&entry.key);
            self.lacks_copies(entry, replicas, |node| key_owners.contains(node))
        };
        self.entries.iter().filter(is_under_replicated).count() as u64
    }

    /// Whether a key has fewer than `replicas` up-to-date copies on running, eligible nodes.
    fn lacks_copies(
        &self,
        entry: &LedgerEntry,
        replicas: usize,
        is_eligible: impl Fn(NodeId) -> bool,
    ) -> bool {
        let up_to_date = entry.replicas.iter().filter(|copy| {
            copy.version >= entry.highest_acked_version
                && self.usage(copy.node).running
                && is_eligible(copy.node)
        });
        let lacks_sibling = entry.siblings != SiblingStatus::Replicated;
        let needs_copies = entry.is_live() || entry.depends_on_tombstone();
        needs_copies && (lacks_sibling || up_to_date.count() < replicas)
    }

    /// In a log-replicated store, the keys of which `node` is no up-to-date, running replica.
    #[must_use]
    pub fn keys_missing_from_log(&self, node: NodeId) -> u64 {
        let (Some(logs), Some(index)) = (&self.logs, self.durable_index(node)) else {
            return self.live_keys;
        };
        if logs.wiped.contains(&node) {
            self.live_keys
        } else if self.usage(node).running {
            logs.keys_after(index)
        } else {
            // A node that is down may also have missed the deletes of keys that are no longer live.
            logs.keys_after(index).max(self.live_keys)
        }
    }

    /// Up to `limit` keys with the nodes that hold them, sampled evenly in order of key hash.
    #[must_use]
    pub fn sample(&self, limit: usize) -> Vec<KeyHolders> {
        let stride = (self.entries.len() as usize).div_ceil(limit.max(1)).max(1);
        let holders = |entry: &LedgerEntry| entry.replicas.iter().map(|copy| copy.node).collect();
        self.entries
            .iter()
            .step_by(stride)
            .filter(|entry| !entry.is_tombstone)
            .map(|entry| KeyHolders { key: entry.key.clone(), holders: holders(entry) })
            .collect()
    }
}
