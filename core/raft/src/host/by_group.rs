//! Something for each group, found without a search.
//!
//! A machine looks a group up several times for each item of an envelope. Groups are numbered in a row, and most machines
//! have all of them, so a group's number tells its place; where it does not, the row is searched.

use super::GroupId;
use core::ops::{Deref, DerefMut};
use shardlab_base::vec_map::VecMap;

/// A [`VecMap`] whose lookups try that place first.
#[derive(Clone, Debug)]
pub struct ByGroup<V>(VecMap<GroupId, V>);

impl<V> Default for ByGroup<V> {
    fn default() -> Self {
        Self(VecMap::new())
    }
}

impl<V> ByGroup<V> {
    #[inline]
    fn place(&self, group: GroupId) -> Option<usize> {
        let (first, _) = self.0.nth(0)?;
        let guess = group.0.checked_sub(first.0)? as usize;
        match self.0.nth(guess) {
            Some((known, _)) if *known == group => Some(guess),
            _ => self.0.place(&group),
        }
    }

    /// What a group has.
    #[inline]
    #[must_use]
    pub fn get(&self, group: &GroupId) -> Option<&V> {
        Some(self.0.nth(self.place(*group)?)?.1)
    }

    /// The same, to be changed.
    #[inline]
    pub fn get_mut(&mut self, group: &GroupId) -> Option<&mut V> {
        let at = self.place(*group)?;
        Some(self.0.value_mut(at))
    }

    /// The same, made if there is none.
    #[inline]
    pub fn at(&mut self, group: GroupId, make: impl FnOnce() -> V) -> &mut V {
        match self.place(group) {
            Some(at) => self.0.value_mut(at),
            None => self.0.at(group, make),
        }
    }
}

impl<V: Default> ByGroup<V> {
    /// The same, its default if there is none.
    #[inline]
    pub fn of(&mut self, group: GroupId) -> &mut V {
        self.at(group, V::default)
    }
}

impl<V> Deref for ByGroup<V> {
    type Target = VecMap<GroupId, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<V> DerefMut for ByGroup<V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    #[test]
    fn it_finds_what_a_search_finds_with_and_without_gaps() {
        let (mut map, mut rng) = (ByGroup::<u64>::default(), Rng::derive(7, 1));
        for step in 0..3_000 {
            let group = GroupId(rng.below(12) as u32);
            match rng.below(4) {
                0 => drop(map.remove(&group)),
                _ => {
                    *map.of(group) = step;
                    assert_eq!(map.0.get(&group), Some(&step));
                }
            }
            for group in (0..14).chain([u32::MAX]).map(GroupId) {
                let searched = map.0.get(&group).copied();
                assert_eq!(map.get(&group).copied(), searched);
                assert_eq!(map.get_mut(&group).copied(), searched);
            }
        }
    }
}
