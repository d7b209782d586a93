//! Paged row storage in key order.
//!
//! A page stores IDs, latest-version summaries and version chains in separate arrays, because most
//! statements need only the first two.
//!
//! A `RowId` is `(key, incarnation)`. Re-inserting a deleted key creates a new incarnation.

use super::row::{Row, RowId};
use super::{Key, TransactionId, Value};
use alloc::vec::Vec;

const PAGE_CAPACITY: usize = 64;
/// An in-page search first probes every `STRIDE`th key.
const STRIDE: usize = 8;

/// Cached summary of a row's latest version.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestVersion {
    pub(super) writer: TransactionId,
    /// False if the row is deleted or has no version; `value` is then meaningless.
    pub(super) exists: bool,
    /// A transaction has locked the row without writing it.
    pub(super) is_locked: bool,
    pub(super) value: Value,
}

impl LatestVersion {
    fn from_row(row: &Row) -> Self {
        let latest = row.versions.last();
        let value = latest.and_then(|version| version.value);
        // A row without versions gets a placeholder writer.
        let writer = latest.map_or(TransactionId(u32::MAX), |version| version.writer);
        Self {
            writer,
            is_locked: row.locked_by.is_some(),
            exists: value.is_some(),
            value: value.unwrap_or_default(),
        }
    }

    pub(super) fn value(self) -> Option<Value> {
        self.exists.then_some(self.value)
    }
}

#[derive(Clone, Debug, Default)]
struct Page {
    ids: Vec<RowId>,
    latest: Vec<LatestVersion>,
    rows: Vec<Row>,
}

/// A row's location. Invalidated by any insert or removal.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowPosition {
    page: usize,
    slot: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct RowStore {
    /// No page is empty.
    pages: Vec<Page>,
    /// Separator keys: `fences[i]` is the lower bound of page `i + 1`.
    fences: Vec<RowId>,
    len: usize,
}

/// Compares by key, then incarnation, like `<` but without branches that could be mispredicted.
fn is_before(left: &RowId, right: &RowId) -> bool {
    (left.0 < right.0) | (left.0 == right.0) & (left.1 < right.1)
}

impl RowStore {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the page, the slot or insertion point, and whether the row exists.
    fn find(&self, id: &RowId) -> (usize, usize, bool) {
        let page = self.fences.partition_point(|fence| !is_before(id, fence));
        let ids = self.pages.get(page).map_or(&[][..], |page| &page.ids);
        let slot = ids.partition_point(|stored| is_before(stored, id));
        (page, slot, ids.get(slot) == Some(id))
    }

    pub(super) fn get(&self, id: &RowId) -> Option<&Row> {
        let (page, slot, exists) = self.find(id);
        if exists { self.pages[page].rows.get(slot) } else { None }
    }

    pub(super) fn position(&self, id: &RowId) -> Option<RowPosition> {
        let (page, slot, exists) = self.find(id);
        exists.then_some(RowPosition { page, slot })
    }

    /// Point lookup. Requires that no key has had more than one incarnation.
    #[inline]
    pub(super) fn position_of_key(&self, key: Key) -> Option<RowPosition> {
        let page = self.fences.partition_point(|fence| fence.0 <= key);
        let ids = &self.pages.get(page)?.ids;
        // Count the blocks of `STRIDE` keys that lie below `key`, then the smaller keys in the next
        // block. This beats a binary search, in which each memory load must wait for the previous.
        let start =
            STRIDE * ids.chunks_exact(STRIDE).filter(|chunk| chunk[STRIDE - 1].0 < key).count();
        let slot = start + ids[start..].iter().take(STRIDE).filter(|id| id.0 < key).count();
        (ids.get(slot)?.0 == key).then_some(RowPosition { page, slot })
    }

    pub(super) fn latest(&self, RowPosition { page, slot }: RowPosition) -> LatestVersion {
        self.pages[page].latest[slot]
    }

    pub(super) fn row_at(&self, RowPosition { page, slot }: RowPosition) -> &Row {
        &self.pages[page].rows[slot]
    }

    /// Mutates a row and refreshes its cached summary.
    pub(super) fn update_at<T>(
        &mut self,
        RowPosition { page, slot }: RowPosition,
        update: impl FnOnce(&mut Row) -> T,
    ) -> T {
        let page = &mut self.pages[page];
        let result = update(&mut page.rows[slot]);
        page.latest[slot] = LatestVersion::from_row(&page.rows[slot]);
        result
    }

    pub(super) fn update<T>(
        &mut self,
        id: &RowId,
        update: impl FnOnce(&mut Row) -> T,
    ) -> Option<T> {
        let position = self.position(id)?;
        Some(self.update_at(position, update))
    }

    pub(super) fn contains_key(&self, id: &RowId) -> bool {
        let (_, _, exists) = self.find(id);
        exists
    }

    pub(super) fn find_or_insert(&mut self, id: RowId) -> RowPosition {
        let (mut page, mut slot, exists) = self.find(&id);
        if !exists {
            self.len += 1;
            if self.pages.is_empty() {
                self.pages.push(Page::default());
            }
            let target_page = &mut self.pages[page];
            if target_page.ids.len() == PAGE_CAPACITY {
                // Split at the end on append, so that sequential inserts fill pages.
                let split_at =
                    if slot == PAGE_CAPACITY { PAGE_CAPACITY } else { PAGE_CAPACITY / 2 };
                let right_page = Page {
                    ids: target_page.ids.split_off(split_at),
                    latest: target_page.latest.split_off(split_at),
                    rows: target_page.rows.split_off(split_at),
                };
                // The new row may be the first of the right half.
                let fence = if slot == split_at {
                    id
                } else {
                    right_page.ids.first().copied().unwrap_or(id)
                };
                self.fences.insert(page, fence);
                self.pages.insert(page + 1, right_page);
                if slot >= split_at {
                    (page, slot) = (page + 1, slot - split_at);
                }
            }
            self.pages[page].ids.insert(slot, id);
            self.pages[page].latest.insert(slot, LatestVersion::from_row(&Row::default()));
            self.pages[page].rows.insert(slot, Row::default());
        }
        RowPosition { page, slot }
    }

    pub(super) fn remove(&mut self, id: &RowId) {
        let (page, slot, exists) = self.find(id);
        if !exists {
            return;
        }
        self.len -= 1;
        self.pages[page].ids.remove(slot);
        self.pages[page].latest.remove(slot);
        self.pages[page].rows.remove(slot);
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

    /// For each page that overlaps the inclusive key range, the parts of its arrays within the
    /// range.
    pub(super) fn pages_between(
        &self,
        (first, last): (Key, Key),
    ) -> impl Iterator<Item = (&[RowId], &[LatestVersion], &[Row])> {
        let (page, mut start, _) = if first == Key::MIN {
            (0, 0, false)
        } else {
            self.find(&(first, /* incarnation */ 0))
        };
        let pages = self.pages.iter().skip(page).take_while(move |page| page.ids[0].0 <= last);
        pages.map(move |Page { ids, latest, rows }| {
            let is_fully_in_range = ids.last().is_some_and(|id| id.0 <= last);
            let end =
                if is_fully_in_range { ids.len() } else { ids.partition_point(|id| id.0 <= last) };
            // Only the first page starts partway; `take` leaves 0 for the others.
            let start = core::mem::take(&mut start).min(end);
            (&ids[start..end], &latest[start..end], &rows[start..end])
        })
    }

    pub(super) fn last(&self) -> Option<(&RowId, &Row)> {
        self.iter().next_back()
    }

    pub(super) fn iter_from(&self, id: &RowId) -> impl Iterator<Item = (&RowId, &Row)> + use<'_> {
        let (page, slot, _) = self.find(id);
        let (first, rest) = self.pages.get(page..).and_then(<[Page]>::split_first).unzip();
        let first = first.map(|page| page.ids[slot..].iter().zip(&page.rows[slot..]));
        let rest = rest.into_iter().flatten().flat_map(|page| page.ids.iter().zip(&page.rows));
        first.into_iter().flatten().chain(rest)
    }

    pub(super) fn last_before(&self, id: &RowId) -> Option<(&RowId, &Row)> {
        let (page, slot, _) = self.find(id);
        let (page, slot) = match slot.checked_sub(1) {
            Some(slot) => (page, slot),
            None => (page.checked_sub(1)?, self.pages[page - 1].ids.len() - 1),
        };
        let page = self.pages.get(page)?;
        Some((page.ids.get(slot)?, page.rows.get(slot)?))
    }
}

#[cfg(test)]
mod tests {
    use super::{PAGE_CAPACITY, RowStore};
    use alloc::collections::BTreeMap;
    use alloc::vec::Vec;
    use shardlab_base::Rng;

    #[test]
    fn matches_btree_map() {
        for (seed, key_count) in [(1, 40), (2, 900), (3, 5_000)] {
            let (mut rows, mut model) = (RowStore::default(), BTreeMap::new());
            let mut rng = Rng::derive(seed, /* stream */ 7);
            for step in 0..20_000_u64 {
                let id = (rng.below(key_count) as i64, rng.below(2) as u32);
                match rng.below(10) {
                    0..4 => {
                        rows.remove(&id);
                        model.remove(&id);
                    }
                    4 => assert_eq!(rows.get(&id).is_some(), model.contains_key(&id)),
                    5 => {
                        let scanned = rows.iter_from(&id).take(200).map(|(id, _)| id);
                        assert!(scanned.eq(model.range(id..).take(200).map(|(id, _)| id)));
                        let last_before = model.range(..id).next_back().map(|(id, _)| id);
                        assert_eq!(rows.last_before(&id).map(|(id, _)| id), last_before);
                    }
                    _ => {
                        let position = rows.find_or_insert(id);
                        // `locked_by` is (holder, version ID at locking). Storing `step` as that
                        // ID gives the row a payload to compare with the model.
                        let lock = Some((crate::TransactionId(0), step));
                        rows.update_at(position, |row| row.locked_by = lock);
                        model.insert(id, step);
                    }
                }
                if step % 64 == 0 {
                    let locked_since = |row: &super::Row| row.locked_by.map(|(_, since)| since);
                    let actual: Vec<_> =
                        rows.iter().map(|(id, row)| (*id, locked_since(row))).collect();
                    assert!(
                        actual.into_iter().eq(model.iter().map(|(id, since)| (*id, Some(*since))))
                    );
                    assert_eq!(rows.len(), model.len());
                    assert!(
                        rows.pages.iter().all(|page| (1..=PAGE_CAPACITY).contains(&page.ids.len()))
                    );
                    assert_eq!(rows.fences.len(), rows.pages.len().saturating_sub(1));
                }
            }
        }
    }
}
