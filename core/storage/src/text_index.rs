//! An index of a `CowMap`'s keys in lexicographic order.
//!
//! The map itself is ordered by hash, which is of no use to a client that scans from `user:10`
//! onwards. The index is a sorted list of the keys, cut into pages so that an insert after a clone
//! copies only one page. Keys are never removed from it; the map skips those that it no longer has.
//!
//! For example, with the pages `[a, c]` and `[m, t]`, inserting `p` after a clone copies the second
//! page, and the clone still shares the first.

use super::item::Key;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Pages split at twice this length.
const PAGE_LEN: usize = 128;

/// A sorted set of keys.
#[derive(Clone, Debug)]
pub(super) struct TextIndex {
    /// No page is empty.
    pages: Vec<Rc<Vec<Key>>>,
}

/// A place in the index.
struct Position {
    page: usize,
    offset: usize,
}

impl TextIndex {
    pub(super) fn new(mut keys: Vec<Key>) -> Self {
        keys.sort_by(|left, right| left.text().cmp(right.text()));
        Self { pages: keys.chunks(PAGE_LEN).map(|page| Rc::new(page.to_vec())).collect() }
    }

    /// The place at which `text` is or would be inserted.
    fn find(&self, text: &str) -> Position {
        let page = self.pages.partition_point(|keys| keys[0].text() <= text).saturating_sub(1);
        let offset =
            self.pages.get(page).map_or(0, |keys| keys.partition_point(|key| key.text() < text));
        Position { page, offset }
    }

    /// Adds `key` unless it is present.
    pub(super) fn add(&mut self, key: &Key) {
        let Position { page, offset } = self.find(key.text());
        if self.pages.is_empty() {
            self.pages.push(Rc::default());
        }
        if self.pages[page].get(offset) == Some(key) {
            return;
        }
        let keys = Rc::make_mut(&mut self.pages[page]);
        keys.insert(offset, key.clone());
        if keys.len() == 2 * PAGE_LEN {
            let upper = keys.split_off(PAGE_LEN);
            self.pages.insert(page + 1, Rc::new(upper));
        }
    }

    pub(super) fn iter_from(&self, text: &str) -> impl Iterator<Item = &Key> + use<'_> {
        let Position { page, offset } = self.find(text);
        self.pages[page..].iter().flat_map(|keys| keys.iter()).skip(offset)
    }
}

#[cfg(test)]
mod tests {
    use crate::{CowMap, Item, Value};
    use alloc::collections::BTreeSet;
    use alloc::format;
    use shardlab_base::Rng;

    #[test]
    fn text_scan_matches_sorted_set() {
        let mut rng = Rng::derive(3, 3);
        let (mut map, mut model) = (CowMap::<Item>::default(), BTreeSet::new());
        for step in 0..6_000 {
            let text = format!("k{}", rng.below(1_500));
            let scanned = map.iter_in_text_order(&text).take(40).map(|item| item.key.text());
            assert!(scanned.eq(model.range(text.clone()..).take(40)), "step {step}");
            // Only the key matters; the map stores a tombstone like any other value.
            let item = Item::preloaded(&text, Value::Tombstone);
            model.insert(text.clone());
            let replace_duplicate = |_old: &Item, _new: &Item| true;
            match rng.below(4) {
                // A bulk insert discards the index, which the next scan must rebuild.
                _ if step == 3_000 => map.bulk_insert([item].into_iter(), replace_duplicate),
                0 => drop((map.remove(&item.key), model.remove(&text))),
                1 => _ = map.get_or_insert_with(&item.key, || item.clone()),
                _ => drop(map.put(item)),
            }
        }
    }
}
