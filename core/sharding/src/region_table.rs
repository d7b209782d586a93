//! Maps keys to regions under range sharding.
//!
//! The table stores only the key at which each region starts, and finds a key's region by binary
//! search. For example, if s0 starts at the empty key and s1 at `m`, then `apple` belongs to s0,
//! and `m` and `zebra` to s1. A split inserts a start key, and a merge removes one.

use crate::configuration::ShardId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Regions sorted by start key. The first start key is empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RegionTable(Vec<Region>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Region {
    start_key: Rc<str>,
    id: ShardId,
}

/// The keys that a region covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRange<'a> {
    pub start: &'a Rc<str>,
    /// Exclusive; `None` for the last region.
    pub end: Option<&'a Rc<str>>,
}

/// The result of a split.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionSplit {
    pub table: RegionTable,
    /// The region that was split, which keeps the smaller keys.
    pub left: ShardId,
}

/// The result of a merge, in which `left` takes over the keys of `absorbed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionMerge {
    pub table: RegionTable,
    pub left: ShardId,
    pub absorbed: ShardId,
}

impl RegionTable {
    /// Up to `count` regions with equal numbers of keys.
    #[must_use]
    pub fn evenly_split(mut keys: Vec<&str>, count: usize) -> Self {
        keys.sort();
        keys.dedup();
        let mut entries = Vec::from([Region { start_key: Rc::from(""), id: ShardId(0) }]);
        // With more regions than keys, several regions would start at the same key.
        let count = count.min(keys.len());
        for index in 1..count {
            let start_key = keys[index * keys.len() / count].into();
            entries.push(Region { start_key, id: ShardId(index as u16) });
        }
        Self(entries)
    }

    /// The index of the last region that starts at or before `key`.
    fn position(&self, key: &str) -> usize {
        self.0.partition_point(|region| *region.start_key <= *key).saturating_sub(1)
    }

    #[must_use]
    pub fn region(&self, key: &str) -> ShardId {
        self.0.get(self.position(key)).map_or(ShardId(0), |region| region.id)
    }

    /// Returns `None` if the table has no such region.
    #[must_use]
    pub fn bounds(&self, id: ShardId) -> Option<KeyRange<'_>> {
        let index = self.0.iter().position(|region| region.id == id)?;
        let end = self.0.get(index + 1).map(|next| &next.start_key);
        Some(KeyRange { start: &self.0[index].start_key, end })
    }

    pub fn regions(&self) -> impl Iterator<Item = ShardId> + '_ {
        self.0.iter().map(|region| region.id)
    }

    pub fn start_keys(&self) -> impl Iterator<Item = &Rc<str>> {
        self.0.iter().map(|region| &region.start_key)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Gives the keys from `key` on to the new region `right`; `None` if a region already starts
    /// there.
    #[must_use]
    pub fn split(&self, key: &str, right: ShardId) -> Option<RegionSplit> {
        let index = self.position(key);
        let left = self.0.get(index)?;
        if *left.start_key == *key {
            return None;
        }
        let mut entries = self.0.clone();
        entries.insert(index + 1, Region { start_key: key.into(), id: right });
        Some(RegionSplit { table: Self(entries), left: left.id })
    }

    /// Merges the key's region into its left neighbour; `None` for the first region.
    #[must_use]
    pub fn merge(&self, key: &str) -> Option<RegionMerge> {
        let index = self.position(key);
        let left = self.0.get(index.checked_sub(1)?)?.id;
        let absorbed = self.0.get(index)?.id;
        let mut entries = self.0.clone();
        entries.remove(index);
        Some(RegionMerge { table: Self(entries), left, absorbed })
    }

    /// Simulated size: each start key plus four bytes of overhead.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.0.iter().map(|region| 4 + region.start_key.len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_and_merges() {
        let table = RegionTable::evenly_split(alloc::vec!["d", "a", "c", "b"], 2);
        assert_eq!(["", "a", "b", "c", "x"].map(|key| table.region(key).0), [0, 0, 0, 1, 1]);
        let RegionSplit { table: split, left: old } =
            table.split("b", ShardId(7)).expect("key should not be a boundary yet");
        assert_eq!(
            (old, split.region("b"), split.region("a")),
            (ShardId(0), ShardId(7), ShardId(0))
        );
        assert_eq!(
            split.bounds(ShardId(7)).map(|range| (&**range.start, range.end.map(|end| &**end))),
            Some(("b", Some("c")))
        );
        assert_eq!(split.split("c", ShardId(8)), None);
        let RegionMerge { table: merged, left, absorbed } =
            split.merge("bb").expect("region should have a left neighbour");
        assert_eq!((merged, left, absorbed), (table.clone(), ShardId(0), ShardId(7)));
        assert_eq!(table.merge(""), None);
        // There are no more regions than keys.
        assert_eq!(RegionTable::evenly_split(alloc::vec!["a"], 5).len(), 1);
    }
}
