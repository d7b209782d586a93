//! The interface of the in-memory, copy-on-write ordered stores. Both scan in the order of their
//! key type: `CowTree` takes any ordered key, and `CowMap` a `Key`, which sorts by its hash.
//!
//! A snapshot is a cheap clone, isolated from later changes. The stores do no I/O; the node that
//! uses one must persist it.

use core::ops::RangeBounds;

/// A map that can be scanned in key order. An entry contains its own key.
pub trait OrderedStore: Clone + Default {
    type Key: Ord;
    /// An entry, with its key.
    type Entry: Clone;

    fn get(&self, key: &Self::Key) -> Option<&Self::Entry>;
    /// Inserts an entry and returns the one it replaces.
    fn put(&mut self, entry: Self::Entry) -> Option<Self::Entry>;
    fn delete(&mut self, key: &Self::Key) -> Option<Self::Entry>;
    /// The entries within `bounds`, in key order. Reversed bounds give no entries.
    fn scan(
        &self,
        bounds: impl RangeBounds<Self::Key>,
    ) -> impl DoubleEndedIterator<Item = &Self::Entry>;
    fn len(&self) -> u64;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The present contents, which later writes do not affect.
    #[must_use]
    fn snapshot(&self) -> Self {
        self.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::super::item::{Item, Key, Value, Version};
    use super::super::{CowMap, CowTree};
    use super::OrderedStore;
    use alloc::collections::BTreeMap;
    use alloc::format;
    use alloc::vec::Vec;
    use core::ops::Bound;
    use shardlab_base::Rng;

    fn random_bound<'k, K>(rng: &mut Rng, key: &'k K) -> Bound<&'k K> {
        match rng.below(3) {
            0 => Bound::Included(key),
            1 => Bound::Excluded(key),
            _ => Bound::Unbounded,
        }
    }

    /// Runs random operations on a store and a `BTreeMap`. `entry(key number, write ID)` builds an
    /// entry; the write ID identifies the step that wrote it.
    fn check_against_model<E: OrderedStore>(
        seed: u64,
        key: impl Fn(u64) -> E::Key,
        entry: impl Fn(u64, u32) -> E::Entry,
        write_id_of: impl Fn(&E::Entry) -> u32,
    ) where
        E::Key: Clone,
        E::Entry: core::fmt::Debug,
    {
        let mut rng = Rng::derive(seed, /* stream */ 5);
        let key_count = 1 + rng.below(400);
        let mut store = E::default();
        let mut model: BTreeMap<E::Key, u32> = BTreeMap::new();
        let mut snapshots: Vec<(E, BTreeMap<E::Key, u32>)> = Vec::new();
        for step in 0..2_000_u32 {
            let key_number = rng.below(key_count);
            // Alternate between growing and shrinking.
            let grows = step / 400 % 2 == 0;
            match rng.below(10) {
                0..4 => {
                    let old = store.put(entry(key_number, step)).map(|old| write_id_of(&old));
                    assert_eq!(old, model.insert(key(key_number), step));
                }
                4..7 if grows => {
                    store.put(entry(key_number, step));
                    model.insert(key(key_number), step);
                }
                4..8 => {
                    let old = store.delete(&key(key_number)).map(|old| write_id_of(&old));
                    assert_eq!(old, model.remove(&key(key_number)));
                }
                8 => {
                    let found = store.get(&key(key_number)).map(&write_id_of);
                    assert_eq!(found.as_ref(), model.get(&key(key_number)));
                }
                _ if step % 7 == 0 => snapshots.push((store.snapshot(), model.clone())),
                _ => {}
            }
            assert_eq!(store.len(), model.len() as u64);
        }
        snapshots.push((store, model));
        for (store, model) in &snapshots {
            for _ in 0..8 {
                let (first, second) = (key(rng.below(key_count)), key(rng.below(key_count)));
                let (low, high) =
                    (core::cmp::min(&first, &second), core::cmp::max(&first, &second));
                let bounds = (random_bound(&mut rng, low), random_bound(&mut rng, high));
                // `BTreeMap::range` panics on equal excluded bounds.
                let excludes_same_key_twice =
                    low == high && matches!(bounds, (Bound::Excluded(_), Bound::Excluded(_)));
                let expected: Vec<u32> = if excludes_same_key_twice {
                    Vec::new()
                } else {
                    model.range(bounds).map(|(_, write_id)| *write_id).collect()
                };
                let write_ids = || store.scan(bounds).map(&write_id_of);
                let forward: Vec<u32> = write_ids().collect();
                let mut backward: Vec<u32> = write_ids().rev().collect();
                backward.reverse();
                assert_eq!((&forward, &backward), (&expected, &expected));
                assert_eq!(collect_from_both_ends(write_ids(), &mut rng), expected);
            }
        }
    }

    /// Takes each item from a random end of `scan`, and returns all items in forward order.
    fn collect_from_both_ends(
        mut scan: impl DoubleEndedIterator<Item = u32>,
        rng: &mut Rng,
    ) -> Vec<u32> {
        let (mut front, mut back) = (Vec::new(), Vec::new());
        loop {
            let (next, taken) = match rng.below(2) {
                0 => (scan.next(), &mut front),
                _ => (scan.next_back(), &mut back),
            };
            let Some(item) = next else { break };
            taken.push(item);
        }
        front.extend(back.into_iter().rev());
        front
    }

    #[test]
    fn stores_and_snapshots_match_model() {
        for seed in 0..60 {
            check_against_model::<CowTree<u64, u32>>(
                seed,
                |key| key,
                |key, write_id| (key, write_id),
                |&(_, write_id)| write_id,
            );
            let name = |number: u64| Key::new(&format!("k{number}"));
            check_against_model::<CowMap<Item>>(
                seed,
                name,
                |number, write_id| Item {
                    key: name(number),
                    version: Version(u64::from(write_id)),
                    value: Value::Tombstone,
                },
                |item| item.version.0 as u32,
            );
        }
    }
}
