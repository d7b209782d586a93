//! Maps keys to regions.

use crate::configuration::ShardId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Regions sorted by start key. The first start key is empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Table(Vec<(Rc<str>, ShardId)>);

impl Table {
    /// Up to `count` regions with equal numbers of keys.
    #[must_use]
    pub fn even(mut keys: Vec<&str>, count: usize) -> Self {
        keys.sort();
        keys.dedup();
        let mut all = Vec::from([(Rc::from(""), ShardId(0))]);
        for at in 1..count.min(keys.len()) {
            all.push((keys[at * keys.len() / count].into(), ShardId(at as u16)));
        }
        Self(all)
    }

    fn place(&self, key: &str) -> usize {
        self.0.partition_point(|(first, _)| **first <= *key).saturating_sub(1)
    }

    #[must_use]
    pub fn region(&self, key: &str) -> ShardId {
        self.0.get(self.place(key)).map_or(ShardId(0), |(_, region)| *region)
    }

    /// Start key and exclusive end key.
    #[must_use]
    pub fn stretch(&self, region: ShardId) -> Option<(&Rc<str>, Option<&Rc<str>>)> {
        let at = self.0.iter().position(|(_, id)| *id == region)?;
        Some((&self.0[at].0, self.0.get(at + 1).map(|(next, _)| next)))
    }

    pub fn regions(&self) -> impl Iterator<Item = ShardId> + '_ {
        self.0.iter().map(|(_, region)| *region)
    }

    pub fn firsts(&self) -> impl Iterator<Item = &Rc<str>> {
        self.0.iter().map(|(first, _)| first)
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
    pub fn cut(&self, key: &str, new: ShardId) -> Option<(Self, ShardId)> {
        let at = self.place(key);
        let (first, old) = self.0.get(at)?;
        if **first == *key {
            return None;
        }
        let mut all = self.0.clone();
        all.insert(at + 1, (key.into(), new));
        Some((Self(all), *old))
    }

    /// Merges the key's region into its left neighbour. Returns the new table, the survivor and the
    /// absorbed region; `None` for the first region.
    #[must_use]
    pub fn join(&self, key: &str) -> Option<(Self, ShardId, ShardId)> {
        let at = self.place(key);
        let (before, gone) = (self.0.get(at.checked_sub(1)?)?.1, self.0.get(at)?.1);
        let mut all = self.0.clone();
        all.remove(at);
        Some((Self(all), before, gone))
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.0.iter().map(|(first, _)| 4 + first.len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_are_cut_and_joined() {
        let table = Table::even(alloc::vec!["d", "a", "c", "b"], 2);
        assert_eq!(["", "a", "b", "c", "x"].map(|key| table.region(key).0), [0, 0, 0, 1, 1]);
        let (cut, old) = table.cut("b", ShardId(7)).expect("no region begins there");
        assert_eq!((old, cut.region("b"), cut.region("a")), (ShardId(0), ShardId(7), ShardId(0)));
        assert_eq!(
            cut.stretch(ShardId(7)).map(|(a, b)| (&**a, b.map(|b| &**b))),
            Some(("b", Some("c")))
        );
        assert_eq!(cut.cut("c", ShardId(8)), None);
        let (joined, before, gone) = cut.join("bb").expect("there is one before it");
        assert_eq!((joined, before, gone), (table.clone(), ShardId(0), ShardId(7)));
        assert_eq!(table.join(""), None);
        // There are no more regions than keys.
        assert_eq!(Table::even(alloc::vec!["a"], 5).len(), 1);
    }
}
