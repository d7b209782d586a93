//! Tracks which nodes hold each version of each key, and which versions are acknowledged.
//!
//! A key is unavailable if no running node holds its acknowledged version or a newer one, and lost
//! if no node or hint does.

mod dark;
mod disks;
mod entry;
mod read;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use dark::Dark;
use disks::Disks;
use entry::{Entry, Held, Stand};
use shardlab_base::{NodeId, Time};
use shardlab_storage::{CowMap, Item, Key, Value, Version};
use smallvec::SmallVec;

/// The newest acknowledged version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Newest {
    pub version: Version,
    pub gone: bool,
    /// The latest start time among the key's acknowledged writes.
    pub began: Time,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holding {
    pub keys: u64,
    pub bytes: u64,
    pub running: bool,
}

/// Data streamed between nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    pub keys: u64,
    pub bytes: u64,
}

/// Hinted handoff entries as `(holder, hint ID, version)`, by key position. Hints are not readable
/// but prevent loss.
type Kept = BTreeMap<u64, Vec<(NodeId, u64, Version)>>;

/// Replica state of all keys in one cluster.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// Present for log-replicated stores, where durability depends on the logs rather than applied
    /// state.
    disks: Option<Disks>,
    entries: CowMap<Entry>,
    holdings: BTreeMap<NodeId, Holding>,
    passages: BTreeMap<(NodeId, NodeId), Passage>,
    keys: u64,
    lost: u64,
    unavailable: u64,
    moved: u64,
    /// Number of placement changes started.
    change: u32,
    copied: Passage,
    kept: Kept,
    dark: Dark,
    unavailable_most: u64,
}

impl Ledger {
    fn stand(holdings: &BTreeMap<NodeId, Holding>, kept: &Kept, entry: &Entry) -> Stand {
        if !entry.counts() {
            return Stand::default();
        }
        let mut stand = Stand { counts: true, lost: true, unavailable: true };
        for Held { version, node, .. } in &entry.copies {
            if *version >= entry.acknowledged {
                stand.lost = false;
                if holdings.get(node).is_some_and(|holding| holding.running) {
                    stand.unavailable = false;
                }
            }
        }
        if stand.lost
            && let Some(kept) = kept.get(&entry.key.position())
        {
            stand.lost = !kept.iter().any(|(.., version)| *version >= entry.acknowledged);
        }
        stand
    }

    /// Updates or creates an entry and maintains the aggregate counts.
    fn touch(
        &mut self,
        key: &Key,
        now: Time,
        change: impl FnOnce(&mut Entry, &mut BTreeMap<NodeId, Holding>),
    ) {
        self.alter(key, now, |entry, holdings, _| change(entry, holdings));
    }

    fn alter(
        &mut self,
        key: &Key,
        now: Time,
        change: impl FnOnce(&mut Entry, &mut BTreeMap<NodeId, Holding>, &mut Kept),
    ) {
        let entry = self.entries.at(key, || Entry {
            key: key.clone(),
            acknowledged: Version(0),
            gone: false,
            began: Time::ZERO,
            moved: 0,
            copies: SmallVec::new(),
        });
        let count = |number: &mut u64, before: bool, after: bool| {
            *number = *number + u64::from(after) - u64::from(before);
        };
        if let Some(disks) = &mut self.disks {
            let before = (entry.acknowledged, entry.gone);
            change(entry, &mut self.holdings, &mut self.kept);
            let after = (entry.acknowledged, entry.gone);
            if before == after {
                return;
            }
            count(&mut self.keys, before.0 > Version(0) && !before.1, entry.counts());
            disks.count(before, false);
            disks.count(after, true);
            self.reckon(now);
            return;
        }
        let before = Self::stand(&self.holdings, &self.kept, entry);
        change(entry, &mut self.holdings, &mut self.kept);
        let after = Self::stand(&self.holdings, &self.kept, entry);
        count(&mut self.keys, before.counts, after.counts);
        count(&mut self.lost, before.lost, after.lost);
        count(&mut self.unavailable, before.unavailable, after.unavailable);
        match (before.unavailable, after.unavailable) {
            (false, true) => self.dark.begin(key.position(), now),
            (true, false) => self.dark.end(key.position(), now),
            (true, true) | (false, false) => {}
        }
        self.unavailable_most = self.unavailable_most.max(self.unavailable);
    }

    fn recount(&mut self, now: Time) {
        if self.disks.is_some() {
            self.reckon(now);
            return;
        }
        let (mut keys, mut lost, mut unavailable) = (0, 0, BTreeSet::new());
        for entry in self.entries.iter() {
            let stand = Self::stand(&self.holdings, &self.kept, entry);
            keys += u64::from(stand.counts);
            lost += u64::from(stand.lost);
            if stand.unavailable {
                unavailable.insert(entry.key.position());
            }
        }
        self.keys = keys;
        (self.lost, self.unavailable) = (lost, unavailable.len() as u64);
        self.unavailable_most = self.unavailable_most.max(self.unavailable);
        self.dark.set(&unavailable, now);
    }

    /// Sets the last log index on a node's disk. The index may decrease.
    pub fn stored(&mut self, node: NodeId, upto: u64, now: Time) {
        let disks = self.disks.get_or_insert_with(|| Disks::new(&self.entries));
        if disks.store(node, upto, &self.entries) {
            self.reckon(now);
        }
    }

    /// The last durable log index reported for `node`.
    #[must_use]
    pub fn stored_upto(&self, node: NodeId) -> Option<u64> {
        self.disks.as_ref()?.upto.get(&node).copied()
    }

    /// Recomputes the lost and unavailable counts from the durable log indexes.
    fn reckon(&mut self, now: Time) {
        let Some(disks) = &self.disks else { return };
        let running = |node: &NodeId| self.holdings.get(node).is_some_and(|held| held.running);
        let best = disks.upto.values().copied().max().unwrap_or(0);
        let reached = disks.upto.iter().filter(|(node, _)| running(node)).map(|(_, upto)| *upto);
        let reached = reached.max();
        self.lost = disks.beyond(best);
        self.unavailable = reached.map_or(self.keys, |upto| disks.beyond(upto));
        self.unavailable_most = self.unavailable_most.max(self.unavailable);
        // A log's keys become unavailable together, so track them under a single position.
        match self.unavailable {
            0 => self.dark.end(0, now),
            _ if self.dark.since.is_empty() => self.dark.begin(0, now),
            _ => {}
        }
    }

    /// Records that `node` holds `item`. Returns true if the key is new to that node.
    pub fn hold(&mut self, node: NodeId, item: &Item, now: Time) -> bool {
        let mut fresh = false;
        self.touch(&item.key, now, |entry, holdings| {
            let holding = holdings.entry(node).or_default();
            let held = Held::new(node, item);
            match entry.copies.iter_mut().find(|copy| copy.node == node) {
                // The newer value may have a different size.
                Some(copy) if copy.version <= held.version => {
                    holding.bytes = holding.bytes.saturating_sub(copy.bytes.into());
                    holding.bytes += u64::from(held.bytes);
                    *copy = held;
                }
                Some(_) => {}
                None => {
                    fresh = true;
                    holding.keys += 1;
                    holding.bytes += u64::from(held.bytes);
                    entry.copies.push(held);
                }
            }
        });
        fresh
    }

    /// Records the acknowledgement of a write invoked at `started_at`.
    pub fn acknowledge(&mut self, item: &Item, began: Time, now: Time) {
        self.touch(&item.key, now, |entry, _| {
            entry.began = entry.began.max(began);
            if item.version >= entry.acknowledged {
                entry.acknowledged = item.version;
                entry.gone = item.value == Value::Gone;
            }
        });
    }

    /// Keys in lexicographic order, starting at `from`, while `predicate` holds.
    pub fn keys_from(&mut self, from: &Key, wanted: &dyn Fn(&Key) -> bool) -> Vec<Key> {
        self.entries
            .by_text(from.text())
            .map(|entry| entry.key.clone())
            .take_while(wanted)
            .collect()
    }

    /// Starts a placement change. A key counts as moved once per change, however many replicas
    /// move.
    pub fn change(&mut self) {
        self.change += 1;
    }

    /// Records a streamed item. Only rebalancing, not repair, counts it as moved.
    pub fn pass(&mut self, from: NodeId, to: NodeId, item: &Item, counts: bool, now: Time) {
        let fresh = self.hold(to, item, now);
        let bytes = item.bytes();
        let passage = self.passages.entry((from, to)).or_default();
        passage.keys += 1;
        passage.bytes += bytes;
        self.copied.keys += 1;
        self.copied.bytes += bytes;
        if fresh && counts {
            let (mut first, change) = (false, self.change + 1);
            if let Some(entry) = self.entries.get_mut(&item.key) {
                first = entry.moved != change && entry.acknowledged > Version(0);
                entry.moved = if first { change } else { entry.moved };
            }
            self.moved += u64::from(first);
        }
    }

    pub fn drop_key(&mut self, node: NodeId, key: &Key, now: Time) {
        self.touch(key, now, |entry, holdings| {
            if let Some(at) = entry.copies.iter().position(|copy| copy.node == node) {
                let held = entry.copies.remove(at);
                let holding = holdings.entry(node).or_default();
                holding.keys = holding.keys.saturating_sub(1);
                holding.bytes = holding.bytes.saturating_sub(held.bytes.into());
            }
        });
    }

    /// Records a hint held for another node. `hint_id` is local to `node`.
    pub fn keep(&mut self, node: NodeId, number: u64, item: &Item, now: Time) {
        self.alter(&item.key, now, |entry, _, kept| {
            kept.entry(entry.key.position()).or_default().push((node, number, item.version));
        });
    }

    pub fn release(&mut self, node: NodeId, number: u64, key: &Key, now: Time) {
        self.alter(key, now, |entry, _, kept| {
            if let Some(row) = kept.get_mut(&entry.key.position()) {
                row.retain(|(keeper, known, _)| (*keeper, *known) != (node, number));
                if row.is_empty() {
                    kept.remove(&entry.key.position());
                }
            }
        });
    }

    pub fn power(&mut self, node: NodeId, running: bool, now: Time) {
        let holding = self.holdings.entry(node).or_default();
        if holding.running != running {
            holding.running = running;
            if holding.keys > 0 || self.disks.is_some() {
                self.recount(now);
            }
        }
    }

    /// Resets a node's replicas to its disk contents and drops its hints, after data loss that no
    /// trace event describes.
    pub fn resync<'i>(&mut self, node: NodeId, disk: impl Iterator<Item = &'i Item>, now: Time) {
        let mut there: BTreeMap<&str, &Item> = BTreeMap::new();
        for item in disk {
            there.insert(item.key.text(), item);
        }
        let mut held = Holding { running: self.holding(node).running, ..Holding::default() };
        self.entries.change(|entry| {
            entry.copies.retain(|copy| copy.node != node);
            if let Some(item) = there.remove(entry.key.text()) {
                let copy = Held::new(node, item);
                entry.copies.push(copy);
                held.keys += 1;
                held.bytes += u64::from(copy.bytes);
            }
        });
        self.holdings.insert(node, held);
        self.kept.retain(|_, row| {
            row.retain(|(keeper, ..)| *keeper != node);
            !row.is_empty()
        });
        for (_, item) in there {
            self.hold(node, item, now);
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
    fn a_node_holds_as_many_bytes_as_the_newest_copies_take_whatever_befalls_them() {
        let (mut ledger, mut rng) = (Ledger::default(), Rng::derive(1, 1));
        let mut disks: [BTreeMap<u64, Item>; 3] = Default::default();
        let (mut longer, mut shorter) = (0, 0);
        for step in 0..5_000 {
            let (node, number) = (rng.below(3), rng.below(8));
            let (id, disk) = (NodeId(node as u32), &mut disks[node as usize]);
            let key = Key::new(&format!("k{number}"));
            let value = Value::Filler { stamp: step, bytes: 1 << rng.below(14) };
            let version = Version(1 + rng.below(u64::from(step) + 1));
            let item = Item { key: key.clone(), version, value };
            match rng.below(20) {
                0 => {
                    disk.remove(&number);
                    ledger.drop_key(id, &key, Time(0));
                }
                1 => {
                    disk.retain(|_, _| rng.below(2) == 0);
                    ledger.resync(id, disk.values(), Time(0));
                }
                _ => {
                    let old = disk.get(&number).map(|old| (old.version, old.bytes()));
                    if old.is_none_or(|(old, _)| old <= version) {
                        longer += u32::from(old.is_some_and(|(_, old)| old < item.bytes()));
                        shorter += u32::from(old.is_some_and(|(_, old)| old > item.bytes()));
                        disk.insert(number, item.clone());
                    }
                    ledger.hold(id, &item, Time(0));
                }
            }
            for (node, disk) in disks.iter().enumerate() {
                let held = ledger.holding(NodeId(node as u32));
                assert_eq!(held.keys, disk.len() as u64, "step {step}");
                assert_eq!(held.bytes, disk.values().map(Item::bytes).sum::<u64>(), "step {step}");
            }
        }
        assert!(longer > 200 && shorter > 200, "{longer} {shorter}");
    }
}
