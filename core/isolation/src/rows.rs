//! Paged row storage in key order.
//!
//! A page stores IDs, latest-version summaries and version chains in separate arrays, because most
//! statements need only the first two.

use super::row::{Row, RowId};
use super::{Key, TransactionId, Value};
use alloc::vec::Vec;

const PAGE: usize = 64;
/// An in-page search first probes every `STRIDE`th key.
const STRIDE: usize = 8;

/// Cached summary of a row's latest version.
#[derive(Clone, Copy, Debug)]
pub(super) struct Newest {
    pub(super) by: TransactionId,
    pub(super) is_there: bool,
    /// A transaction holds the row without having written it.
    pub(super) is_held: bool,
    pub(super) value: Value,
}

impl Newest {
    fn of(row: &Row) -> Self {
        let newest = row.versions.last();
        let value = newest.and_then(|version| version.value);
        let by = newest.map_or(TransactionId(u32::MAX), |version| version.by);
        Self {
            by,
            is_held: row.held.is_some(),
            is_there: value.is_some(),
            value: value.unwrap_or_default(),
        }
    }

    pub(super) fn value(self) -> Option<Value> {
        self.is_there.then_some(self.value)
    }
}

#[derive(Clone, Debug, Default)]
struct Page {
    ids: Vec<RowId>,
    newest: Vec<Newest>,
    rows: Vec<Row>,
}

/// Page and slot. Invalidated by any insert or removal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place(usize, usize);

#[derive(Clone, Debug, Default)]
pub(super) struct Rows {
    /// No page is empty.
    pages: Vec<Page>,
    /// Separator keys: `fences[i]` is the lower bound of page `i + 1`.
    fences: Vec<RowId>,
    len: usize,
}

/// Branch-free `<`, avoiding mispredictions in binary search.
fn is_before(one: &RowId, other: &RowId) -> bool {
    (one.0 < other.0) | (one.0 == other.0) & (one.1 < other.1)
}

impl Rows {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the page, the slot or insertion point, and whether the row exists.
    fn find(&self, id: &RowId) -> (usize, usize, bool) {
        let page = self.fences.partition_point(|fence| !is_before(id, fence));
        let ids = self.pages.get(page).map_or(&[][..], |page| &page.ids);
        let at = ids.partition_point(|known| is_before(known, id));
        (page, at, ids.get(at) == Some(id))
    }

    pub(super) fn get(&self, id: &RowId) -> Option<&Row> {
        let (page, at, is_there) = self.find(id);
        if is_there { self.pages[page].rows.get(at) } else { None }
    }

    pub(super) fn place(&self, id: &RowId) -> Option<Place> {
        let (page, at, is_there) = self.find(id);
        is_there.then_some(Place(page, at))
    }

    /// Point lookup. Requires that no key has had more than one incarnation.
    #[inline]
    pub(super) fn place_of(&self, key: Key) -> Option<Place> {
        let page = self.fences.partition_point(|fence| fence.0 <= key);
        let ids = &self.pages.get(page)?.ids;
        // Two counts instead of a binary search: their loads do not wait for each other.
        let from =
            STRIDE * ids.chunks_exact(STRIDE).filter(|part| part[STRIDE - 1].0 < key).count();
        let at = from + ids[from..].iter().take(STRIDE).filter(|id| id.0 < key).count();
        (ids.get(at)?.0 == key).then_some(Place(page, at))
    }

    pub(super) fn newest(&self, Place(page, at): Place) -> Newest {
        self.pages[page].newest[at]
    }

    pub(super) fn at(&self, Place(page, at): Place) -> &Row {
        &self.pages[page].rows[at]
    }

    /// Mutates a row and refreshes its cached summary.
    pub(super) fn change_at<T>(
        &mut self,
        Place(page, at): Place,
        change: impl FnOnce(&mut Row) -> T,
    ) -> T {
        let page = &mut self.pages[page];
        let changed = change(&mut page.rows[at]);
        page.newest[at] = Newest::of(&page.rows[at]);
        changed
    }

    pub(super) fn change<T>(
        &mut self,
        id: &RowId,
        change: impl FnOnce(&mut Row) -> T,
    ) -> Option<T> {
        let place = self.place(id)?;
        Some(self.change_at(place, change))
    }

    pub(super) fn contains_key(&self, id: &RowId) -> bool {
        self.find(id).2
    }

    pub(super) fn make(&mut self, id: RowId) -> Place {
        let (mut page, mut at, is_there) = self.find(&id);
        if !is_there {
            self.len += 1;
            if self.pages.is_empty() {
                self.pages.push(Page::default());
            }
            let full = &mut self.pages[page];
            if full.ids.len() == PAGE {
                // Split at the end on append, so that sequential inserts fill pages.
                let cut = if at == PAGE { PAGE } else { PAGE / 2 };
                let rest = Page {
                    ids: full.ids.split_off(cut),
                    newest: full.newest.split_off(cut),
                    rows: full.rows.split_off(cut),
                };
                // The new row may be the first of the right half.
                let first = if at == cut { id } else { rest.ids.first().copied().unwrap_or(id) };
                self.fences.insert(page, first);
                self.pages.insert(page + 1, rest);
                if at >= cut {
                    (page, at) = (page + 1, at - cut);
                }
            }
            self.pages[page].ids.insert(at, id);
            self.pages[page].newest.insert(at, Newest::of(&Row::default()));
            self.pages[page].rows.insert(at, Row::default());
        }
        Place(page, at)
    }

    pub(super) fn remove(&mut self, id: &RowId) {
        let (page, at, is_there) = self.find(id);
        if !is_there {
            return;
        }
        self.len -= 1;
        self.pages[page].ids.remove(at);
        self.pages[page].newest.remove(at);
        self.pages[page].rows.remove(at);
        if self.pages[page].ids.is_empty() {
            self.pages.remove(page);
            if !self.fences.is_empty() {
                self.fences.remove(page.saturating_sub(1));
            }
        }
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (&RowId, &Row)> {
        self.pages.iter().flat_map(|page| page.ids.iter().zip(&page.rows))
    }

    /// Page slices for an inclusive key range.
    pub(super) fn between(
        &self,
        (first, last): (Key, Key),
    ) -> impl Iterator<Item = (&[RowId], &[Newest], &[Row])> {
        let (page, mut from, _) =
            if first == Key::MIN { (0, 0, false) } else { self.find(&(first, 0)) };
        let pages = self.pages.iter().skip(page).take_while(move |page| page.ids[0].0 <= last);
        pages.map(move |Page { ids, newest, rows }| {
            let is_whole = ids.last().is_some_and(|id| id.0 <= last);
            let until = if is_whole { ids.len() } else { ids.partition_point(|id| id.0 <= last) };
            let from = core::mem::take(&mut from).min(until);
            (&ids[from..until], &newest[from..until], &rows[from..until])
        })
    }

    pub(super) fn last(&self) -> Option<(&RowId, &Row)> {
        self.iter().next_back()
    }

    pub(super) fn from(&self, id: &RowId) -> impl Iterator<Item = (&RowId, &Row)> + use<'_> {
        let (page, at, _) = self.find(id);
        let (first, rest) = self.pages.get(page..).and_then(<[Page]>::split_first).unzip();
        let first = first.map(|page| page.ids[at..].iter().zip(&page.rows[at..]));
        let rest = rest.into_iter().flatten().flat_map(|page| page.ids.iter().zip(&page.rows));
        first.into_iter().flatten().chain(rest)
    }

    pub(super) fn before(&self, id: &RowId) -> Option<(&RowId, &Row)> {
        let (page, at, _) = self.find(id);
        let (page, at) = match at.checked_sub(1) {
            Some(at) => (page, at),
            None => (page.checked_sub(1)?, self.pages[page - 1].ids.len() - 1),
        };
        let page = self.pages.get(page)?;
        Some((page.ids.get(at)?, page.rows.get(at)?))
    }
}

#[cfg(test)]
mod tests {
    use super::{PAGE, Rows};
    use alloc::collections::BTreeMap;
    use alloc::vec::Vec;
    use shardlab_base::Rng;

    #[test]
    fn rows_are_the_map_that_a_tree_is() {
        for (seed, keys) in [(1, 40), (2, 900), (3, 5_000)] {
            let (mut rows, mut tree) = (Rows::default(), BTreeMap::new());
            let mut rng = Rng::derive(seed, 7);
            for step in 0..20_000_u64 {
                let id = (rng.below(keys) as i64, rng.below(2) as u32);
                match rng.below(10) {
                    0..4 => {
                        rows.remove(&id);
                        tree.remove(&id);
                    }
                    4 => assert_eq!(rows.get(&id).is_some(), tree.contains_key(&id)),
                    5 => {
                        let first = rows.from(&id).take(200).map(|(id, _)| id);
                        assert!(first.eq(tree.range(id..).take(200).map(|(id, _)| id)));
                        let before = tree.range(..id).next_back().map(|(id, _)| id);
                        assert_eq!(rows.before(&id).map(|(id, _)| id), before);
                    }
                    _ => {
                        let place = rows.make(id);
                        let held = Some((crate::TransactionId(0), step));
                        rows.change_at(place, |row| row.held = held);
                        tree.insert(id, step);
                    }
                }
                if step % 64 == 0 {
                    let held = |row: &super::Row| row.held.map(|(_, since)| since);
                    let all: Vec<_> = rows.iter().map(|(id, row)| (*id, held(row))).collect();
                    assert!(all.into_iter().eq(tree.iter().map(|(id, at)| (*id, Some(*at)))));
                    assert_eq!(rows.len(), tree.len());
                    assert!(rows.pages.iter().all(|page| (1..=PAGE).contains(&page.ids.len())));
                    assert_eq!(rows.fences.len(), rows.pages.len().saturating_sub(1));
                }
            }
        }
    }
}
