//! Counts the keys that are lost or unavailable, by tracking which nodes hold each version.
//!
//! No single node knows whether an acknowledged write has survived. The ledger is an observer
//! outside the cluster: the metrics tell it of every acknowledgement, stored copy, crash and wiped
//! disk in the trace. For each key, it compares the highest acknowledged version with the copies.
//! The key is *unavailable* if no running node holds that version or a newer one, and *lost* if no
//! disk does.
//!
//! For example, version 2 of x is acknowledged while only n1 has it, and n2 still holds version 1.
//! If n1 crashes, x is unavailable. If n1's disk is then wiped, x is lost.
//!
//! A key is *live* if its highest acknowledged version is not a tombstone. Only live keys can be
//! unavailable, but a delete can be lost: its tombstone is gone while an older value remains. A
//! *hint*, which is a write that a node keeps for an unreachable replica, cannot be read but does
//! prevent loss.
//!
//! In a store with a replicated log, a version is a log index, and one index per node says what
//! that node holds (see `durable_logs`). In any store, version 0 means that no write is
//! acknowledged. Some maps identify a key by its hash, `Key::position`.

mod durable_logs;
mod entry;
mod memory;
mod read;
mod tombstones;
mod transfers;
mod unavailability;
mod values;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use durable_logs::{DurableLogs, PRELOADED_VERSION};
use entry::{KeyReplica, KeyStatus, LedgerEntry};
use memory::MemoryCopies;
use shardlab_base::hash::StableHasher;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{CowMap, Item, Key, Value, Version};
use unavailability::UnavailabilityTracker;

/// The fixed-point value of a share of 100%. It is so large that rounding the share of each key
/// does not change the sum in millionths.
const WHOLE_SHARE: u128 = 10_u128.pow(24);

/// The newest acknowledged version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatestAck {
    pub version: Version,
    pub is_tombstone: bool,
    /// The latest start time among the key's acknowledged writes.
    pub last_write_start: Time,
    /// The hash of the value, if it is known.
    pub value_digest: Option<u64>,
}

/// A key with a copy on each of `holders`.
#[derive(Clone, Debug)]
pub struct KeyHolders {
    pub key: Key,
    pub holders: Vec<NodeId>,
}

/// The state of those acknowledged writes of a key that its highest version does not replace.
///
/// The ledger follows one version per replica. A store that keeps concurrent writes as siblings can
/// lose one of them behind a higher version, so its checker must report this separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SiblingStatus {
    #[default]
    Replicated,
    UnderReplicated,
    Lost,
}

/// The amount of data on one node, and whether the node is running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeUsage {
    /// Includes tombstones, except in a log-replicated store.
    pub keys: u64,
    pub bytes: u64,
    pub running: bool,
}

/// Data streamed between nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferStats {
    pub keys: u64,
    pub bytes: u64,
}

/// A write that `holder` keeps for an unreachable replica (hinted handoff).
#[derive(Clone, Copy, Debug)]
struct Hint {
    holder: NodeId,
    /// Unique among the hints of `holder`.
    id: u64,
    version: Version,
}

/// The hints of each key, by key hash.
type HintedVersions = BTreeMap<u64, Vec<Hint>>;

/// The hash under which a log-replicated store's outage is tracked. Such a store knows only how
/// many keys are unavailable, so all of them count as one.
const WHOLE_LOG_POSITION: u64 = 0;

/// Replica state of all keys in one cluster.
#[derive(Clone, Debug, Default)]
pub struct ReplicaLedger {
    /// Present for log-replicated stores, where durability depends on the logs rather than applied
    /// state.
    logs: Option<DurableLogs>,
    entries: CowMap<LedgerEntry>,
    node_usage: BTreeMap<NodeId, NodeUsage>,
    /// Number of live keys, of which `unavailable` counts a subset.
    live_keys: u64,
    /// Whether any key has ever been live.
    has_acked_values: bool,
    lost: u64,
    /// Keys that the lab found to be lost although the versions on record suggest otherwise.
    reported_lost: Rc<BTreeSet<Key>>,
    /// Keys whose newest version holds a wrong value (see `values`). Unlike `reported_lost`, which
    /// each report replaces, a key leaves this set only when it is written again.
    with_wrong_value: Rc<BTreeSet<Key>>,
    /// Whether the replicas of a log may hold different entries at one index.
    may_have_forked: bool,
    unavailable: u64,
    /// Keys that rebalancing has copied to a new node, each counted once per placement change.
    moved_keys: u64,
    /// The share of the keys that have moved, in units of `1 / WHOLE_SHARE`. Each counts relative
    /// to the keys that were live when it moved, so that later inserts and deletes do not change
    /// it.
    moved_share: u128,
    /// Number of placement changes started.
    rebalance_epoch: u32,
    /// All data streamed between nodes.
    total_transferred: TransferStats,
    hints: HintedVersions,
    memory_copies: MemoryCopies,
    unavailability: UnavailabilityTracker,
    peak_unavailable: u64,
    peak_lost: u64,
}

impl ReplicaLedger {
    /// Whether a key is live, lost or unavailable, in a store without a replicated log. Takes the
    /// ledger's fields separately, so that a caller can hold `entry` mutably.
    fn key_status(
        node_usage: &BTreeMap<NodeId, NodeUsage>,
        hints: &HintedVersions,
        memory_copies: &MemoryCopies,
        entry: &LedgerEntry,
    ) -> KeyStatus {
        let is_live = entry.is_live();
        let has_lost_sibling = entry.siblings == SiblingStatus::Lost;
        // A deleted key needs no copy, unless an older value would come back without its tombstone.
        if !is_live && !entry.depends_on_tombstone() {
            return KeyStatus { lost: has_lost_sibling, ..KeyStatus::default() };
        }
        if entry.is_being_deleted() {
            return KeyStatus { is_live, lost: has_lost_sibling, unavailable: false };
        }
        let is_current = |version: Version| version >= entry.highest_acked_version;
        let is_running = |node: &NodeId| node_usage.get(node).is_some_and(|usage| usage.running);
        let is_on_disk = entry.replicas.iter().any(|copy| is_current(copy.version));
        let is_in_hint = || {
            let mut key_hints = hints.get(&entry.key.position()).into_iter().flatten();
            key_hints.any(|hint| is_current(hint.version))
        };
        let is_served_from_disk =
            entry.replicas.iter().any(|copy| is_current(copy.version) && is_running(&copy.node));
        let is_served_from_memory = || {
            memory_copies.iter().any(|(node, versions)| {
                versions.get(&entry.key.position()).copied().is_some_and(is_current)
                    && is_running(node)
            })
        };
        KeyStatus {
            is_live,
            lost: has_lost_sibling || !(is_on_disk || is_in_hint()),
            unavailable: is_live && !(is_served_from_disk || is_served_from_memory()),
        }
    }

    /// Updates or creates an entry and maintains the aggregate counts.
    fn update_entry(
        &mut self,
        key: &Key,
        now: Time,
        change: impl FnOnce(&mut LedgerEntry, &mut BTreeMap<NodeId, NodeUsage>),
    ) {
        self.update_entry_and_hints(key, now, |entry, node_usage, _| change(entry, node_usage));
    }

    fn update_entry_and_hints(
        &mut self,
        key: &Key,
        now: Time,
        change: impl FnOnce(&mut LedgerEntry, &mut BTreeMap<NodeId, NodeUsage>, &mut HintedVersions),
    ) {
        let entry = self.entries.get_or_insert_with(key, || LedgerEntry::new(key));
        // Updates a count of the keys with some property, which this key had or now has.
        let adjust = |count: &mut u64, before: bool, after: bool| {
            *count = *count + u64::from(after) - u64::from(before);
        };
        if let Some(logs) = &mut self.logs {
            let (old_version, was_tombstone) = (entry.highest_acked_version, entry.is_tombstone);
            let was_live = entry.is_live();
            change(entry, &mut self.node_usage, &mut self.hints);
            if entry.highest_acked_version == old_version && entry.is_tombstone == was_tombstone {
                return;
            }
            adjust(&mut self.live_keys, was_live, entry.is_live());
            // `logs` counts the keys of each acknowledged version, so move this key to its new one.
            logs.remove_key(old_version);
            logs.add_key(entry.highest_acked_version);
            self.recount_from_logs(now);
            return;
        }
        let before = Self::key_status(&self.node_usage, &self.hints, &self.memory_copies, entry);
        change(entry, &mut self.node_usage, &mut self.hints);
        let after = Self::key_status(&self.node_usage, &self.hints, &self.memory_copies, entry);
        adjust(&mut self.live_keys, before.is_live, after.is_live);
        adjust(&mut self.lost, before.lost, after.lost);
        adjust(&mut self.unavailable, before.unavailable, after.unavailable);
        if after.unavailable && !before.unavailable {
            self.unavailability.begin(key.position(), now);
        } else if before.unavailable && !after.unavailable {
            self.unavailability.end(key.position(), now);
        }
    }

    /// Includes the present state in the peaks. This is called only between events, because the
    /// ledger is inconsistent until both the metrics and the lab's monitor have seen an event.
    pub fn update_peak(&mut self) {
        self.peak_unavailable = self.peak_unavailable.max(self.unavailable);
        self.peak_lost = self.peak_lost();
    }

    /// Recomputes the counts from all keys, after a change that may affect many, such as a crash.
    fn recount(&mut self, now: Time) {
        if self.logs.is_some() {
            self.recount_from_logs(now);
            return;
        }
        let (mut keys, mut lost, mut unavailable) = (0, 0, BTreeSet::new());
        for entry in self.entries.iter() {
            let status =
                Self::key_status(&self.node_usage, &self.hints, &self.memory_copies, entry);
            keys += u64::from(status.is_live);
            lost += u64::from(status.lost);
            if status.unavailable {
                unavailable.insert(entry.key.position());
            }
        }
        self.live_keys = keys;
        self.lost = lost;
        self.unavailable = unavailable.len() as u64;
        self.unavailability.set(&unavailable, now);
    }

    /// Sets the last log index on a node's disk. The index may decrease.
    pub fn record_durable_index(&mut self, node: NodeId, last_index: u64, now: Time) {
        let logs = self.logs.get_or_insert_with(|| DurableLogs::new(&self.entries));
        if logs.set_last_index(node, last_index, &self.entries) {
            self.recount_from_logs(now);
        }
    }

    /// Records that `node` has joined a log-replicated store. Like a wiped node, it holds no key,
    /// not even a preloaded one, until it receives an entry.
    pub fn record_empty_log(&mut self, node: NodeId, now: Time) {
        if let Some(logs) = &mut self.logs {
            logs.wiped.insert(node);
        }
        self.recount_from_logs(now);
    }

    /// The last durable log index reported for `node`.
    #[must_use]
    pub fn durable_index(&self, node: NodeId) -> Option<u64> {
        self.logs.as_ref()?.last_index.get(&node).copied()
    }

    /// In a log-replicated store, sets the members of the group as of the latest commit.
    pub fn record_members(&mut self, members: impl Iterator<Item = NodeId>) {
        if let Some(logs) = &mut self.logs {
            logs.members.clear();
            logs.members.extend(members);
        }
    }

    /// The nodes last passed to `record_members`.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.logs.as_ref().map_or(&[][..], |logs| logs.members.as_slice())
    }

    /// Recomputes the lost and unavailable counts from the durable log indexes.
    fn recount_from_logs(&mut self, now: Time) {
        let Some(logs) = &self.logs else { return };
        // A key is lost if its acknowledged version lies beyond the end of every log.
        self.lost = if logs.are_all_wiped() {
            self.live_keys
        } else {
            logs.keys_after(logs.longest_durable_log())
        };
        // A key is unavailable if that version lies beyond what any running node can serve.
        let running_nodes = logs.last_index.keys().filter(|node| self.usage(**node).running);
        let longest_served_log = running_nodes.filter_map(|node| logs.served_index(*node)).max();
        self.unavailable = match longest_served_log {
            Some(index) => logs.keys_after(index).min(self.live_keys),
            None => self.live_keys,
        };
        if self.unavailable == 0 {
            self.unavailability.end(WHOLE_LOG_POSITION, now);
        } else if self.unavailability.unavailable_since.is_empty() {
            self.unavailability.begin(WHOLE_LOG_POSITION, now);
        }
    }

    /// Whether a tombstone counts among a node's keys. Replicas that reconcile by version must
    /// exchange it like a value. A log orders the writes itself, so there the key is simply gone.
    fn counts_tombstones(&self) -> bool {
        self.logs.is_none()
    }

    /// Records that `node` holds `item`. Returns true if the key is new to that node.
    pub fn record_replica(&mut self, node: NodeId, item: &Item, now: Time) -> bool {
        let mut is_new = false;
        let counts_tombstones = self.counts_tombstones();
        self.update_entry(&item.key, now, |entry, node_usage| {
            let usage = node_usage.entry(node).or_default();
            let replica = KeyReplica::new(node, item);
            match entry.replicas.iter_mut().find(|copy| copy.node == node) {
                // The newer value may have a different size, or be a tombstone.
                Some(copy) if copy.version <= replica.version => {
                    usage.keys = usage.keys.saturating_sub(copy.key_count(counts_tombstones));
                    usage.keys += replica.key_count(counts_tombstones);
                    usage.bytes = usage.bytes.saturating_sub(copy.bytes.into());
                    usage.bytes += u64::from(replica.bytes);
                    *copy = replica;
                }
                Some(_) => {}
                None => {
                    is_new = true;
                    usage.keys += replica.key_count(counts_tombstones);
                    usage.bytes += u64::from(replica.bytes);
                    entry.replicas.push(replica);
                }
            }
        });
        is_new
    }

    /// Like `record_versioned_replica`, but `item` replaces the node's copy even if it is older, as
    /// after a faulty repair.
    pub fn overwrite_replica(&mut self, node: NodeId, item: &Item, now: Time) {
        let is_newer = |copy: &KeyReplica| copy.node == node && copy.version > item.version;
        if self.entries.get(&item.key).is_some_and(|entry| entry.replicas.iter().any(is_newer)) {
            self.drop_key(node, &item.key, now);
        }
        self.record_versioned_replica(node, item, now);
    }

    /// Records what the store's checker knows about the siblings of `key`.
    pub fn set_sibling_status(&mut self, key: &Key, status: SiblingStatus, now: Time) {
        self.update_entry(key, now, |entry, _| entry.siblings = status);
    }

    /// Records the acknowledgement of a write invoked at `started_at`.
    pub fn record_acked_write(&mut self, item: &Item, started_at: Time, now: Time) {
        self.has_acked_values |= item.value != Value::Tombstone;
        for lost_keys in [&mut self.reported_lost, &mut self.with_wrong_value] {
            if lost_keys.contains(&item.key) {
                Rc::make_mut(lost_keys).remove(&item.key);
            }
        }
        self.update_entry(&item.key, now, |entry, _| {
            entry.last_write_start = entry.last_write_start.max(started_at);
            if item.version >= entry.highest_acked_version {
                entry.highest_acked_version = item.version;
                // The digest of any other write comes later, from `record_acked_value`.
                let is_preloaded = item.version.0 == PRELOADED_VERSION;
                entry.acked_value_digest = is_preloaded.then(|| StableHasher::of(&item.value));
                entry.is_tombstone = item.value == Value::Tombstone;
            }
        });
    }

    /// Makes the acknowledged `item` the newest write of its key, although a lost write had a
    /// higher version.
    pub fn replace_lost_write(&mut self, item: &Item, now: Time) {
        self.update_entry(&item.key, now, |entry, _| {
            entry.highest_acked_version = item.version;
            entry.is_tombstone = item.value == Value::Tombstone;
        });
    }

    /// Replaces the keys that the lab found to be lost by inspecting its replicas. Each counts as
    /// lost until it is written again.
    pub fn report_lost(&mut self, keys: BTreeSet<Key>) {
        self.reported_lost = Rc::new(keys);
    }

    /// Keys in lexicographic order, starting at `from`, while `predicate` holds.
    pub fn keys_from(&mut self, from: &Key, predicate: &dyn Fn(&Key) -> bool) -> Vec<Key> {
        self.entries
            .iter_in_text_order(from.text())
            .map(|entry| entry.key.clone())
            .take_while(predicate)
            .collect()
    }

    /// Records that `node` no longer holds `key`, on disk or in memory.
    pub fn drop_key(&mut self, node: NodeId, key: &Key, now: Time) {
        let counts_tombstones = self.counts_tombstones();
        self.update_entry(key, now, |entry, node_usage| {
            if let Some(index) = entry.replicas.iter().position(|copy| copy.node == node) {
                let replica = entry.replicas.remove(index);
                let usage = node_usage.entry(node).or_default();
                usage.keys = usage.keys.saturating_sub(replica.key_count(counts_tombstones));
                usage.bytes = usage.bytes.saturating_sub(replica.bytes.into());
            }
        });
        let in_memory = self.memory_copies.get_mut(&node);
        let had_memory_copy = in_memory
            .is_some_and(|versions| Rc::make_mut(versions).remove(&key.position()).is_some());
        // The update above still relied on that copy, which may have been the last one served.
        if had_memory_copy && self.is_only_in_memory(key) {
            self.recount(now);
        }
    }

    /// Records a hint held for another node. `hint_id` is local to `node`.
    pub fn record_hint(&mut self, node: NodeId, hint_id: u64, item: &Item, now: Time) {
        self.update_entry_and_hints(&item.key, now, |entry, _, hints| {
            let hint = Hint { holder: node, id: hint_id, version: item.version };
            hints.entry(entry.key.position()).or_default().push(hint);
        });
        self.require_tombstone(item, now);
    }

    /// Records that `node` has delivered or discarded a hint.
    pub fn release_hint(&mut self, node: NodeId, hint_id: u64, key: &Key, now: Time) {
        self.update_entry_and_hints(key, now, |entry, _, hints| {
            if let Some(key_hints) = hints.get_mut(&entry.key.position()) {
                key_hints.retain(|hint| hint.holder != node || hint.id != hint_id);
                if key_hints.is_empty() {
                    hints.remove(&entry.key.position());
                }
            }
        });
    }

    pub fn set_running(&mut self, node: NodeId, running: bool, now: Time) {
        let usage = self.node_usage.entry(node).or_default();
        if usage.running != running {
            usage.running = running;
            // A recount visits every key, so skip it for a node that serves none, such as a client.
            let may_serve_keys =
                usage.keys > 0 || self.logs.is_some() || self.memory_copies.contains_key(&node);
            if may_serve_keys {
                self.recount(now);
            }
        }
    }

    /// Records that a node's disk was erased.
    pub fn record_wipe(&mut self, node: NodeId, now: Time) {
        if let Some(logs) = &mut self.logs {
            logs.wiped.insert(node);
        }
        self.reset_from_disk(node, core::iter::empty(), now);
    }

    /// Resets a node's replicas to its disk contents and drops its hints, after data loss that no
    /// trace event describes.
    pub fn reset_from_disk<'i>(
        &mut self,
        node: NodeId,
        disk: impl Iterator<Item = &'i Item>,
        now: Time,
    ) {
        let mut on_disk: BTreeMap<&str, &Item> = BTreeMap::new();
        for item in disk {
            on_disk.insert(item.key.text(), item);
        }
        let mut usage = NodeUsage { running: self.usage(node).running, ..NodeUsage::default() };
        let counts_tombstones = self.counts_tombstones();
        self.entries.for_each_mut(|entry| {
            entry.replicas.retain(|copy| copy.node != node);
            if let Some(item) = on_disk.remove(entry.key.text()) {
                let copy = KeyReplica::new(node, item);
                entry.replicas.push(copy);
                usage.keys += copy.key_count(counts_tombstones);
                usage.bytes += u64::from(copy.bytes);
            }
        });
        self.node_usage.insert(node, usage);
        self.hints.retain(|_, key_hints| {
            key_hints.retain(|hint| hint.holder != node);
            !key_hints.is_empty()
        });
        // The items that remain have keys of which the ledger has not heard.
        for item in on_disk.into_values() {
            self.record_replica(node, item, now);
        }
        self.recount(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use shardlab_base::Rng;

    #[test]
    fn deleted_key_is_neither_on_the_ring_nor_lost_with_the_last_disk() {
        let mut ledger = ReplicaLedger::default();
        let live = Item { key: Key::new("x"), version: Version(2), value: Value::Text("a".into()) };
        let deleted = Item { key: Key::new("y"), version: Version(3), value: Value::Tombstone };
        ledger.record_durable_index(NodeId(0), /* last_index */ 3, Time(0));
        for item in [&live, &deleted] {
            ledger.record_acked_write(item, Time(0), Time(0));
        }
        ledger.record_wipe(NodeId(0), Time(0));
        assert_eq!(ledger.lost(), 1);
        assert!(ledger.is_lost(&live.key) && !ledger.is_lost(&deleted.key));
    }

    #[test]
    fn node_usage_matches_model() {
        let (mut ledger, mut rng) = (ReplicaLedger::default(), Rng::derive(1, 1));
        let mut disks: [BTreeMap<u64, Item>; 3] = Default::default();
        let (mut grown, mut shrunk) = (0, 0);
        for step in 0..5_000 {
            let (node, key_number) = (rng.below(3), rng.below(8));
            let (id, disk) = (NodeId(node as u32), &mut disks[node as usize]);
            let key = Key::new(&format!("k{key_number}"));
            // A synthetic value of size `bytes`, whose `stamp` stands in for its contents.
            let value = Value::Filler { stamp: step, bytes: 1 << rng.below(14) };
            let version = Version(1 + rng.below(u64::from(step) + 1));
            let item = Item { key: key.clone(), version, value };
            match rng.below(20) {
                0 => {
                    disk.remove(&key_number);
                    ledger.drop_key(id, &key, Time(0));
                }
                1 => {
                    disk.retain(|_, _| rng.below(2) == 0);
                    ledger.reset_from_disk(id, disk.values(), Time(0));
                }
                _ => {
                    let old = disk.get(&key_number).map(|old| (old.version, old.bytes()));
                    if old.is_none_or(|(old, _)| old <= version) {
                        grown += u32::from(old.is_some_and(|(_, old)| old < item.bytes()));
                        shrunk += u32::from(old.is_some_and(|(_, old)| old > item.bytes()));
                        disk.insert(key_number, item.clone());
                    }
                    ledger.record_replica(id, &item, Time(0));
                }
            }
            for (node, disk) in disks.iter().enumerate() {
                let usage = ledger.usage(NodeId(node as u32));
                assert_eq!(usage.keys, disk.len() as u64, "step {step}");
                assert_eq!(usage.bytes, disk.values().map(Item::bytes).sum::<u64>(), "step {step}");
            }
        }
        assert!(grown > 200 && shrunk > 200, "too few size changes: {grown} grew, {shrunk} shrank");
    }
}
