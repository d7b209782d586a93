//! Maps and sets in sorted pages: little code, and quick for as many entries as there are keys.
//!
//! The tree of the standard library brings several kilobytes of machine code for every pair of types, and the page is
//! downloaded. Here a page is a sorted row, as in [`super::vec_map`], and grows to 128 entries before it is cut in
//! two; so putting something into the middle moves few others, however many there are.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::fmt;
use core::hash::{Hash, Hasher};

/// A page has at most so many entries.
const PAGE: usize = 128;

/// Entries in the order of their keys.
#[derive(Clone)]
pub struct PagedMap<K, V> {
    /// None is empty.
    pages: Vec<Vec<(K, V)>>,
    /// Between any two pages a key: what lies before it or at it is on the left. They lie together, so that a page among
    /// thousands is found without looking into others.
    fences: Vec<K>,
}

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> Self {
        Self { pages: Vec::new(), fences: Vec::new() }
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for PagedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for PagedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for PagedMap<K, V> {}

impl<K: Hash, V: Hash> Hash for PagedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len());
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl<K, V> PagedMap<K, V> {
    /// No entries.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// How many entries there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.pages.iter().map(Vec::len).sum()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    /// The entries in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone {
        self.pages.iter().flatten().map(|(key, value)| (key, value))
    }

    /// The entries in order, their values to be changed.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.pages.iter_mut().flatten().map(|(key, value)| (&*key, value))
    }

    /// The keys in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// The values in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The values in the order of their keys, to be changed.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.pages.iter_mut().flatten().map(|(_, value)| value)
    }

    /// The first entry.
    #[must_use]
    pub fn first(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// The last entry.
    #[must_use]
    pub fn last(&self) -> Option<(&K, &V)> {
        self.pages.last()?.last().map(|(key, value)| (key, value))
    }

    /// Takes the first entry out.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.take(0, 0))
    }

    /// Keeps the entries that pass.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        for page in &mut self.pages {
            page.retain_mut(|(key, value)| keep(key, value));
        }
        for page in (0..self.pages.len()).rev() {
            self.drop_if_empty(page);
        }
    }

    /// Forgets everything.
    pub fn clear(&mut self) {
        self.pages.clear();
        self.fences.clear();
    }

    fn take(&mut self, page: usize, at: usize) -> (K, V) {
        let taken = self.pages[page].remove(at);
        self.drop_if_empty(page);
        taken
    }

    /// Takes a page away on which nothing is left, with the fence on one side of it.
    fn drop_if_empty(&mut self, page: usize) {
        if self.pages[page].is_empty() {
            self.pages.remove(page);
            if !self.fences.is_empty() {
                self.fences.remove(page.min(self.fences.len() - 1));
            }
        }
    }
}

impl<K: Ord + Clone, V> PagedMap<K, V> {
    /// The page in which a key lies or would lie, and its place there.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let page = self.fences.partition_point(|fence| fence.borrow() < key);
        let entries = self.pages.get(page).map_or(&[][..], Vec::as_slice);
        (page, entries.binary_search_by(|(known, _)| known.borrow().cmp(key)))
    }

    /// Puts an entry where it belongs, and gives back its place.
    fn put(&mut self, page: usize, at: usize, entry: (K, V)) -> (usize, usize) {
        let Some(entries) = self.pages.get_mut(page) else {
            self.pages.push(alloc::vec![entry]);
            return (0, 0);
        };
        entries.insert(at, entry);
        if entries.len() <= PAGE {
            return (page, at);
        }
        // Keys that come in their order leave full pages behind.
        let cut = if at == PAGE { PAGE } else { PAGE / 2 };
        let rest = entries.split_off(cut);
        self.fences.insert(page, entries[cut - 1].0.clone());
        self.pages.insert(page + 1, rest);
        if at < cut { (page, at) } else { (page + 1, at - cut) }
    }

    /// The value of a key.
    #[must_use]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key);
        let at = at.ok()?;
        Some(&self.pages[page][at].1)
    }

    /// The value of a key, to be changed.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key);
        let at = at.ok()?;
        Some(&mut self.pages[page][at].1)
    }

    /// True if the key has a value.
    #[must_use]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).1.is_ok()
    }

    /// Gives a key a value, and gives back the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            (page, Ok(at)) => Some(core::mem::replace(&mut self.pages[page][at].1, value)),
            (page, Err(at)) => {
                self.put(page, at, (key, value));
                None
            }
        }
    }

    /// Takes the value of a key out.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key);
        Some(self.take(page, at.ok()?).1)
    }

    /// The value of a key, made if there is none.
    pub fn at(&mut self, key: K, make: impl FnOnce() -> V) -> &mut V {
        let (page, at) = match self.find(&key) {
            (page, Ok(at)) => (page, at),
            (page, Err(at)) => self.put(page, at, (key, make())),
        };
        &mut self.pages[page][at].1
    }

    /// The entries from a key on, in order.
    pub fn from<'m>(&'m self, key: &K) -> impl Iterator<Item = (&'m K, &'m V)> + use<'m, K, V> {
        let (page, at) = self.find(key);
        let at = at.unwrap_or_else(|at| at);
        let pages = self.pages.get(page..).unwrap_or_default();
        pages.iter().flatten().skip(at).map(|(key, value)| (key, value))
    }

    /// The same for keys that have a number which rises with them. Where those are spread evenly, the place is guessed, and
    /// hardly another entry is looked at.
    pub fn near_from<'m, F: Fn(&K) -> Option<i64>>(
        &'m self,
        key: &K,
        number: F,
    ) -> impl Iterator<Item = (&'m K, &'m V)> + use<'m, K, V, F> {
        let page = self.fences.partition_point(|fence| fence < key);
        let entries = self.pages.get(page).map_or(&[][..], Vec::as_slice);
        let guess = || {
            let low = number(self.fences.get(page.checked_sub(1)?)?)?;
            let (above, all) =
                (number(key)?.abs_diff(low), number(self.fences.get(page)?)?.abs_diff(low));
            let at =
                above.checked_sub(1)?.checked_mul(entries.len() as u64)?.checked_div(all)? as usize;
            let is_behind = at == 0 || entries.get(at - 1)?.0 < *key;
            (is_behind && entries.get(at)?.0 >= *key).then_some(at)
        };
        let at = guess().unwrap_or_else(|| entries.partition_point(|(known, _)| known < key));
        let later = self.pages.get(page + 1..).unwrap_or_default();
        entries[at..].iter().chain(later.iter().flatten()).map(|(key, value)| (key, value))
    }

    /// The last entry before a key.
    #[must_use]
    pub fn before(&self, key: &K) -> Option<(&K, &V)> {
        let (page, at) = self.find(key);
        let (page, at) = match at.unwrap_or_else(|at| at).checked_sub(1) {
            Some(at) => (page, at),
            None => (page.checked_sub(1)?, self.pages[page - 1].len() - 1),
        };
        self.pages[page].get(at).map(|(key, value)| (key, value))
    }

    /// The last entry up to a key, its value to be changed.
    pub fn upto_mut(&mut self, key: &K) -> Option<(&K, &mut V)> {
        let (page, at) = match self.find(key) {
            (page, Ok(at)) => (page, at),
            (0, Err(0)) => return None,
            (page, Err(0)) => (page - 1, self.pages[page - 1].len() - 1),
            (page, Err(at)) => (page, at - 1),
        };
        self.pages[page].get_mut(at).map(|(key, value)| (&*key, value))
    }

    /// Forgets the entries before a key.
    pub fn forget_before(&mut self, key: &K) {
        while self.first().is_some_and(|(first, _)| first < key) {
            self.pages[0].retain(|(known, _)| known >= key);
            self.drop_if_empty(0);
        }
    }
}

impl<K: Ord + Clone, V: Default> PagedMap<K, V> {
    /// The value of a key, its default if there is none.
    pub fn of(&mut self, key: K) -> &mut V {
        self.at(key, V::default)
    }
}

impl<K, V> IntoIterator for PagedMap<K, V> {
    type Item = (K, V);
    type IntoIter = core::iter::Flatten<alloc::vec::IntoIter<Vec<(K, V)>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.pages.into_iter().flatten()
    }
}

impl<K: Ord + Clone, V> Extend<(K, V)> for PagedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord + Clone, V> FromIterator<(K, V)> for PagedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

/// Different items in their order.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PagedSet<T>(PagedMap<T, ()>);

impl<T> Default for PagedSet<T> {
    fn default() -> Self {
        Self(PagedMap::default())
    }
}

impl<T: fmt::Debug> fmt::Debug for PagedSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl<T: Ord + Clone> PagedSet<T> {
    /// No items.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The items in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> + Clone {
        self.0.keys()
    }

    /// The first of them.
    #[must_use]
    pub fn first(&self) -> Option<&T> {
        self.iter().next()
    }

    /// The last of them.
    #[must_use]
    pub fn last(&self) -> Option<&T> {
        self.0.last().map(|(item, ())| item)
    }

    /// Takes the last one out.
    pub fn pop_last(&mut self) -> Option<T> {
        let (item, ()) = self.0.pages.last_mut()?.pop()?;
        self.0.drop_if_empty(self.0.pages.len() - 1);
        Some(item)
    }

    /// True if it is one of them.
    #[must_use]
    pub fn contains<Q: Ord + ?Sized>(&self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.contains_key(item)
    }

    /// Adds one; false if it was there.
    pub fn insert(&mut self, item: T) -> bool {
        self.0.insert(item, ()).is_none()
    }

    /// Takes one out; false if it was not there.
    pub fn remove(&mut self, item: &T) -> bool {
        self.0.remove(item).is_some()
    }

    /// Keeps those that pass.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        self.0.retain(|item, ()| keep(item));
    }

    /// Forgets all.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Forgets those before an item.
    pub fn forget_before(&mut self, item: &T) {
        self.0.forget_before(item);
    }
}

impl<T> IntoIterator for PagedSet<T> {
    type Item = T;
    type IntoIter = core::iter::Map<<PagedMap<T, ()> as IntoIterator>::IntoIter, fn((T, ())) -> T>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter().map(|(item, ())| item)
    }
}

impl<T: Ord + Clone> Extend<T> for PagedSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, items: I) {
        self.0.extend(items.into_iter().map(|item| (item, ())));
    }
}

impl<T: Ord + Clone> FromIterator<T> for PagedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut set = Self::new();
        set.extend(items);
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;
    use crate::hash::Fold;
    use alloc::collections::BTreeMap;

    fn same(pages: &PagedMap<u64, u64>, tree: &BTreeMap<u64, u64>) {
        assert!(tree.iter().eq(pages.iter()));
        assert!(tree.iter().rev().eq(pages.iter().rev()));
        assert_eq!(pages.len(), tree.len());
        assert_eq!(pages.is_empty(), tree.is_empty());
        assert!(pages.pages.iter().all(|page| (1..=PAGE).contains(&page.len())));
        assert_eq!(pages.fences.len(), pages.pages.len().saturating_sub(1));
    }

    #[test]
    fn pages_are_the_map_that_a_tree_is() {
        for (seed, keys) in [(1, 40), (2, 900), (3, 5_000)] {
            let (mut pages, mut tree) = (PagedMap::new(), BTreeMap::new());
            let mut rng = Rng::derive(seed, 7);
            for step in 0..20_000_u64 {
                let key = rng.below(keys);
                match rng.below(40) {
                    0..12 => assert_eq!(pages.remove(&key), tree.remove(&key)),
                    12..20 => {
                        *pages.of(key) += step;
                        *tree.entry(key).or_default() += step;
                    }
                    20..24 => assert_eq!(pages.get(&key), tree.get(&key)),
                    24 => assert!(tree.range(key..).eq(pages.from(&key))),
                    25 => assert_eq!(pages.pop_first(), tree.pop_first()),
                    28 => {
                        assert_eq!(pages.before(&key), tree.range(..key).next_back());
                        assert_eq!(pages.upto_mut(&key), tree.range_mut(..=key).next_back());
                    }
                    26 if step % 50 == 0 => {
                        pages.retain(|known, value| known % 7 != step % 7 || *value > 900);
                        tree.retain(|known, value| known % 7 != step % 7 || *value > 900);
                    }
                    27 if step % 100 == 0 => {
                        pages.forget_before(&(key / 4));
                        tree = tree.split_off(&(key / 4));
                    }
                    _ => assert_eq!(pages.insert(key, step), tree.insert(key, step)),
                }
                if step % 64 == 0 {
                    same(&pages, &tree);
                }
            }
            assert_eq!(Fold::of(&pages), Fold::of(&tree));
            assert_eq!(pages, tree.clone().into_iter().collect());
            assert!(tree.into_iter().eq(pages));
        }
    }

    #[test]
    fn keys_in_their_order_fill_their_pages() {
        let map: PagedMap<u32, u32> = (0..10_000).zip(0..).collect();
        assert_eq!(map.pages.len(), 10_000_usize.div_ceil(PAGE));
        assert_eq!((map.first(), map.last()), (Some((&0, &0)), Some((&9_999, &9_999))));
    }
}
