//! Lexicographic key index for range scans of `CowMap`, the copy-on-write hash map.

use super::item::Key;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Pages split at twice this length.
const PAGE_LEN: usize = 128;

/// Sorted, non-empty, copy-on-write pages. May contain keys already removed from the map.
#[derive(Clone, Debug)]
pub(super) struct TextIndex(Vec<Rc<Vec<Key>>>);

impl TextIndex {
    pub(super) fn new(mut keys: Vec<Key>) -> Self {
        keys.sort_by(|a, b| a.text().cmp(b.text()));
        Self(keys.chunks(PAGE_LEN).map(|page| Rc::new(page.to_vec())).collect())
    }

    /// Page index and offset of the lower bound of `text`.
    fn find(&self, text: &str) -> (usize, usize) {
        let page = self.0.partition_point(|page| page[0].text() <= text).saturating_sub(1);
        (page, self.0.get(page).map_or(0, |keys| keys.partition_point(|key| key.text() < text)))
    }

    pub(super) fn add(&mut self, key: &Key) {
        let (page, offset) = self.find(key.text());
        if self.0.is_empty() {
            self.0.push(Rc::default());
        }
        if self.0[page].get(offset) == Some(key) {
            return;
        }
        let keys = Rc::make_mut(&mut self.0[page]);
        keys.insert(offset, key.clone());
        if keys.len() == 2 * PAGE_LEN {
            let upper = keys.split_off(PAGE_LEN);
            self.0.insert(page + 1, Rc::new(upper));
        }
    }

    pub(super) fn iter_from(&self, text: &str) -> impl Iterator<Item = &Key> + use<'_> {
        let (page, offset) = self.find(text);
        self.0[page..].iter().flat_map(|keys| keys.iter()).skip(offset)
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
