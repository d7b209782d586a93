//! Maps keys to regions. As in TiKV, a region is a shard that holds a contiguous key range.

use crate::configuration::ShardId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Regions sorted by start key. The first start key is empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RegionTable(Vec<(Rc<str>, ShardId)>);

impl RegionTable {
    /// Up to `count` regions with equal numbers of keys.
    #[must_use]
    pub fn evenly_split(mut keys: Vec<&str>, count: usize) -> Self {
        keys.sort();
        keys.dedup();
        let mut entries = Vec::from([(Rc::from(""), ShardId(0))]);
        // With more regions than keys, several regions would start at the same key.
        let count = count.min(keys.len());
        for index in 1..count {
            entries.push((keys[index * keys.len() / count].into(), ShardId(index as u16)));
        }
        Self(entries)
    }

    fn position(&self, key: &str) -> usize {
        self.0.partition_point(|(start_key, _)| **start_key <= *key).saturating_sub(1)
    }

    #[must_use]
    pub fn region(&self, key: &str) -> ShardId {
        self.0.get(self.position(key)).map_or(ShardId(0), |(_, region)| *region)
    }

    /// Start key and exclusive end key.
    #[must_use]
    pub fn bounds(&self, region: ShardId) -> Option<(&Rc<str>, Option<&Rc<str>>)> {
        let index = self.0.iter().position(|(_, id)| *id == region)?;
        Some((&self.0[index].0, self.0.get(index + 1).map(|(next, _)| next)))
    }

    pub fn regions(&self) -> impl Iterator<Item = ShardId> + '_ {
        self.0.iter().map(|(_, region)| *region)
    }

    pub fn start_keys(&self) -> impl Iterator<Item = &Rc<str>> {
        self.0.iter().map(|(start_key, _)| start_key)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the new table and the region that was split; `None` if `key` is already a boundary.
    #[must_use]
    pub fn split(&self, key: &str, new: ShardId) -> Option<(Self, ShardId)> {
        let index = self.position(key);
        let (start_key, old) = self.0.get(index)?;
        if **start_key == *key {
            return None;
        }
        let mut entries = self.0.clone();
        entries.insert(index + 1, (key.into(), new));
        Some((Self(entries), *old))
    }

    /// Merges the key's region into its left neighbour. Returns the new table, the survivor and the
    /// absorbed region; `None` for the first region.
    #[must_use]
    pub fn merge(&self, key: &str) -> Option<(Self, ShardId, ShardId)> {
        let index = self.position(key);
        let (left, absorbed) = (self.0.get(index.checked_sub(1)?)?.1, self.0.get(index)?.1);
        let mut entries = self.0.clone();
        entries.remove(index);
        Some((Self(entries), left, absorbed))
    }

    /// Simulated size: each start key plus four bytes of overhead.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.0.iter().map(|(start_key, _)| 4 + start_key.len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_and_merges() {
        let table = RegionTable::evenly_split(alloc::vec!["d", "a", "c", "b"], 2);
        assert_eq!(["", "a", "b", "c", "x"].map(|key| table.region(key).0), [0, 0, 0, 1, 1]);
        let (split, old) = table.split("b", ShardId(7)).expect("key should not be a boundary yet");
        assert_eq!(
            (old, split.region("b"), split.region("a")),
            (ShardId(0), ShardId(7), ShardId(0))
        );
        assert_eq!(
            split.bounds(ShardId(7)).map(|(a, b)| (&**a, b.map(|b| &**b))),
            Some(("b", Some("c")))
        );
        assert_eq!(split.split("c", ShardId(8)), None);
        let (merged, left, absorbed) =
            split.merge("bb").expect("region should have a left neighbour");
        assert_eq!((merged, left, absorbed), (table.clone(), ShardId(0), ShardId(7)));
        assert_eq!(table.merge(""), None);
        // There are no more regions than keys.
        assert_eq!(RegionTable::evenly_split(alloc::vec!["a"], 5).len(), 1);
    }
}
