//! The table's rows in key order.
//!
//! Scans and point lookups dominate the engine's running time, so the rows are kept in a two-level
//! B-tree: a sorted list of separator keys selects a page, and each page is sorted. A full page
//! splits in two, and an empty one is removed.
//!
//! For example, if the pages start at the keys 0, 40 and 90, a lookup of 57 searches only the
//! second page. A scan from 57 starts there and continues with the third.
//!
//! A page stores IDs, summaries of the latest versions and version chains in separate arrays. Most
//! statements need only the first two, and so read far less memory.

use super::row::{Row, RowId};
use super::{Key, KeyBounds, TransactionId, Value};
use alloc::vec::Vec;

/// In rows.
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

/// Three parallel arrays with one element per row, sorted by ID.
#[derive(Clone, Debug, Default)]
struct Page {
    ids: Vec<RowId>,
    latest: Vec<LatestVersion>,
    rows: Vec<Row>,
}

/// Consecutive rows of one page, as parallel arrays.
#[derive(Clone, Copy)]
pub(super) struct PageSlice<'a> {
    pub(super) ids: &'a [RowId],
    pub(super) latest: &'a [LatestVersion],
    pub(super) rows: &'a [Row],
}

/// A row's location. Invalidated by any insert or removal.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowPosition {
    page: usize,
    slot: usize,
}

/// An ordered map from `RowId` to `Row`.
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
    (left.key < right.key) | ((left.key == right.key) & (left.incarnation < right.incarnation))
}

impl RowStore {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// The row's position or, if it does not exist, the position at which to insert it.
    fn lower_bound(&self, id: &RowId) -> RowPosition {
        let page = self.fences.partition_point(|fence| !is_before(id, fence));
        let ids = self.pages.get(page).map_or(&[][..], |page| &page.ids);
        RowPosition { page, slot: ids.partition_point(|stored| is_before(stored, id)) }
    }

    fn is_at(&self, id: &RowId, RowPosition { page, slot }: RowPosition) -> bool {
        self.pages.get(page).is_some_and(|page| page.ids.get(slot) == Some(id))
    }

    pub(super) fn get(&self, id: &RowId) -> Option<&Row> {
        self.position(id).map(|position| self.row_at(position))
    }

    pub(super) fn position(&self, id: &RowId) -> Option<RowPosition> {
        let position = self.lower_bound(id);
        self.is_at(id, position).then_some(position)
    }

    /// Point lookup. Requires that no key has had more than one incarnation.
    #[inline]
    pub(super) fn position_of_key(&self, key: Key) -> Option<RowPosition> {
        let page = self.fences.partition_point(|fence| fence.key <= key);
        let ids = &self.pages.get(page)?.ids;
        // Count the blocks of `STRIDE` keys that lie below `key`, then the smaller keys in the next
        // block. This beats a binary search, in which each memory load must wait for the previous.
        let (chunks, _) = ids.as_chunks::<STRIDE>();
        let start = STRIDE * chunks.iter().filter(|chunk| chunk[STRIDE - 1].key < key).count();
        let slot = start + ids[start..].iter().take(STRIDE).filter(|id| id.key < key).count();
        (ids.get(slot)?.key == key).then_some(RowPosition { page, slot })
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

    /// Like `update_at`; returns `None` if the row does not exist.
    pub(super) fn update<T>(
        &mut self,
        id: &RowId,
        update: impl FnOnce(&mut Row) -> T,
    ) -> Option<T> {
        let position = self.position(id)?;
        Some(self.update_at(position, update))
    }

    pub(super) fn contains_key(&self, id: &RowId) -> bool {
        self.position(id).is_some()
    }

    /// The row's position. A missing row is inserted without any versions.
    pub(super) fn find_or_insert(&mut self, id: RowId) -> RowPosition {
        let mut position = self.lower_bound(&id);
        if self.is_at(&id, position) {
            return position;
        }
        if self.pages.is_empty() {
            self.pages.push(Page::default());
        }
        if self.pages[position.page].ids.len() == PAGE_CAPACITY {
            position = self.split_for_insert(id, position);
        }
        let page = &mut self.pages[position.page];
        page.ids.insert(position.slot, id);
        page.latest.insert(position.slot, LatestVersion::from_row(&Row::default()));
        page.rows.insert(position.slot, Row::default());
        self.len += 1;
        position
    }

    /// Splits the full page in which `id` belongs, and returns the new position for it.
    fn split_for_insert(&mut self, id: RowId, position: RowPosition) -> RowPosition {
        let RowPosition { page, slot } = position;
        // Split at the end on append, so that sequential inserts fill pages.
        let split_at = if slot == PAGE_CAPACITY { PAGE_CAPACITY } else { PAGE_CAPACITY / 2 };
        let left = &mut self.pages[page];
        let right = Page {
            ids: left.ids.split_off(split_at),
            latest: left.latest.split_off(split_at),
            rows: left.rows.split_off(split_at),
        };
        // The new row may be the first of the right half.
        let fence = if slot == split_at { id } else { right.ids[0] };
        self.fences.insert(page, fence);
        self.pages.insert(page + 1, right);
        if slot < split_at {
            position
        } else {
            RowPosition { page: page + 1, slot: slot - split_at }
        }
    }

    pub(super) fn remove(&mut self, id: &RowId) {
        let Some(RowPosition { page, slot }) = self.position(id) else { return };
        self.len -= 1;
        self.pages[page].ids.remove(slot);
        self.pages[page].latest.remove(slot);
        self.pages[page].rows.remove(slot);
        if self.pages[page].ids.is_empty() {
            self.pages.remove(page);
            // Drop the page's lower bound, which gives its range to the previous page. The first
            // page has none, so the second loses its bound instead and becomes the first.
            if !self.fences.is_empty() {
                self.fences.remove(page.saturating_sub(1));
            }
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&RowId, &Row)> {
        self.pages.iter().flat_map(|page| page.ids.iter().zip(&page.rows))
    }

    /// For each page that overlaps the inclusive key range, the parts of its arrays within the
    /// range.
    pub(super) fn pages_between(
        &self,
        KeyBounds { first, last }: KeyBounds,
    ) -> impl Iterator<Item = PageSlice<'_>> {
        let RowPosition { page, slot: mut start } = if first == Key::MIN {
            RowPosition { page: 0, slot: 0 }
        } else {
            self.lower_bound(&RowId::first(first))
        };
        let pages = self.pages.iter().skip(page).take_while(move |page| page.ids[0].key <= last);
        pages.map(move |Page { ids, latest, rows }| {
            let is_fully_in_range = ids.last().is_some_and(|id| id.key <= last);
            let end = if is_fully_in_range {
                ids.len()
            } else {
                ids.partition_point(|id| id.key <= last)
            };
            // Only the first page starts partway; `take` leaves 0 for the others.
            let start = core::mem::take(&mut start).min(end);
            PageSlice {
                ids: &ids[start..end],
                latest: &latest[start..end],
                rows: &rows[start..end],
            }
        })
    }

    pub(super) fn last_id(&self) -> Option<&RowId> {
        self.pages.last()?.ids.last()
    }

    /// The rows from `id` on, whether or not that row exists.
    pub(super) fn iter_from(&self, id: &RowId) -> impl Iterator<Item = (&RowId, &Row)> + use<'_> {
        let RowPosition { page, slot } = self.lower_bound(id);
        let pages = self.pages.iter().skip(page);
        pages.enumerate().flat_map(move |(index, page)| {
            let start = if index == 0 { slot } else { 0 };
            page.ids[start..].iter().zip(&page.rows[start..])
        })
    }

    /// The greatest ID that is less than `id`.
    pub(super) fn last_id_before(&self, id: &RowId) -> Option<&RowId> {
        let RowPosition { page, slot } = self.lower_bound(id);
        if slot > 0 {
            return self.pages[page].ids.get(slot - 1);
        }
        let previous_page = page.checked_sub(1)?;
        self.pages[previous_page].ids.last()
    }
}

#[cfg(test)]
mod tests {
    use super::{PAGE_CAPACITY, RowStore};
    use crate::row::{RowId, RowLock};
    use alloc::collections::BTreeMap;
    use alloc::vec::Vec;
    use shardlab_base::Rng;

    #[test]
    fn matches_btree_map() {
        for (seed, key_count) in [(1, 40), (2, 900), (3, 5_000)] {
            let (mut rows, mut model) = (RowStore::default(), BTreeMap::new());
            let mut rng = Rng::derive(seed, /* stream */ 7);
            for step in 0..20_000_u64 {
                let id =
                    RowId { key: rng.below(key_count) as i64, incarnation: rng.below(2) as u32 };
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
                        assert_eq!(rows.last_id_before(&id), last_before);
                    }
                    _ => {
                        let position = rows.find_or_insert(id);
                        // Storing `step` in the lock gives the row a payload to compare with the
                        // model.
                        let lock = Some(RowLock { holder: crate::TransactionId(0), since: step });
                        rows.update_at(position, |row| row.locked_by = lock);
                        model.insert(id, step);
                    }
                }
                if step % 64 == 0 {
                    let locked_since = |row: &super::Row| row.locked_by.map(|lock| lock.since);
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
