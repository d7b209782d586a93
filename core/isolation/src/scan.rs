//! Scans a snapshot for a plain read, without looking at the version chains of unchanged rows.
//!
//! Finding the visible version of every row (see `visibility`) would make scans slow, although most
//! rows have not changed recently. A scan therefore first looks at the summary of a row's latest
//! version (see `row_store`). If that version's writer is frozen or inside the snapshot, the
//! version is visible, and there is no newer one for SSI to track.
//!
//! For example, a snapshot at 6 takes the value of a row last committed at 5 from the summary. For
//! a row last committed at 7, it searches the chain. The crate's documentation defines the terms.

use super::bug::Bugs;
use super::engine::Engine;
use super::row::Row;
use super::row_store::{LatestVersion, PageSlice};
use super::transaction::TxnState;
use super::visibility::ReadView;
use super::{Filter, Key, KeyValue, TransactionId, Value};
use alloc::vec::Vec;

/// A snapshot scan and its results.
pub(super) struct Scan {
    view: ReadView,
    filter: Filter,
    is_ssi_tracked: bool,
    /// The visible matching rows, in key order.
    pub(super) rows: Vec<KeyValue>,
    /// If `is_ssi_tracked`, the writers of versions that the reader cannot see. SSI derives
    /// rw-antidependencies from them.
    pub(super) invisible_writers: Vec<TransactionId>,
}

impl Engine {
    /// Scans the reader's snapshot for the rows that match `filter`.
    pub(super) fn read(&self, reader: TransactionId, filter: Filter, is_ssi_tracked: bool) -> Scan {
        let (view, rows, invisible_writers) = (self.read_view(reader), Vec::new(), Vec::new());
        let mut scan = Scan { view, filter, is_ssi_tracked, rows, invisible_writers };
        // Monomorphize per filter, since the predicate dominates the cost per row.
        match filter {
            Filter::All => self.scan_unfiltered(&mut scan, self.rows.len()),
            Filter::Range { count, .. } => {
                self.scan_unfiltered(&mut scan, self.rows.len().min(count as usize));
            }
            Filter::ValueEquals(wanted) => {
                self.scan_filtered(&mut scan, |_, value| value == wanted);
            }
            Filter::Keys(_) | Filter::MultipleOf(_) => {
                self.scan_filtered(&mut scan, |key, value| filter.matches(key, value));
            }
            Filter::Key(_) => self.covered_rows(filter).for_each(|(row_id, row)| {
                let value = self.read_version_chain(&mut scan, row_id.key, row);
                scan.rows.extend(value.map(|value| KeyValue { key: row_id.key, value }));
            }),
        }
        // If a key was deleted and re-inserted, a reader may see both the old row, through its
        // snapshot, and the new one. Sorting orders such pairs by value.
        if self.has_reinserted_keys {
            scan.rows.sort();
        }
        scan
    }

    /// Reads all rows within the filter's bounds. A page is copied in bulk if the latest version of
    /// each row has a frozen writer and is not a delete; otherwise it is read again row by row.
    fn scan_unfiltered(&self, scan: &mut Scan, capacity: usize) {
        scan.rows.reserve(capacity);
        for page in self.rows.pages_between(scan.filter.bounds()) {
            let (previous_len, mut all_frozen_and_live) = (scan.rows.len(), true);
            scan.rows.extend(page.ids.iter().zip(page.latest).map(|(id, newest)| {
                all_frozen_and_live &= self.transactions.is_frozen(newest.writer) & newest.exists;
                KeyValue { key: id.key, value: newest.value }
            }));
            if !all_frozen_and_live {
                scan.rows.truncate(previous_len);
                let matches_every_row = |_: Key, _: Value| true;
                self.scan_page(scan, page, matches_every_row);
            }
        }
    }

    fn scan_filtered(&self, scan: &mut Scan, matches: impl Fn(Key, Value) -> bool) {
        for page in self.rows.pages_between(scan.filter.bounds()) {
            self.scan_page(scan, page, &matches);
        }
    }

    fn scan_page(
        &self,
        scan: &mut Scan,
        page: PageSlice<'_>,
        matches: impl Fn(Key, Value) -> bool,
    ) {
        page.ids.iter().zip(page.latest).zip(page.rows).for_each(|((row_id, &newest), row)| {
            let is_latest_visible = self.transactions.is_frozen(newest.writer)
                || self.is_latest_in_snapshot(scan, newest);
            let value = if is_latest_visible {
                newest.value()
            } else {
                self.read_version_chain(scan, row_id.key, row)
            };
            if let Some(value) = value.filter(|value| matches(row_id.key, *value)) {
                scan.rows.push(KeyValue { key: row_id.key, value });
            }
        });
    }

    /// When true, the row has no invisible writer and its version chain can be skipped.
    fn is_latest_in_snapshot(&self, scan: &Scan, newest: LatestVersion) -> bool {
        let is_committed = match self.state(newest.writer) {
            TxnState::Committed(commit_ts) => commit_ts <= scan.view.snapshot,
            TxnState::Active | TxnState::Aborted => false,
        };
        // Planted bugs can change visibility, which only the slow path models.
        is_committed && self.bugs == Bugs::default()
    }

    /// Slow path for recently modified rows.
    #[inline(never)]
    fn read_version_chain(&self, scan: &mut Scan, key: Key, row: &Row) -> Option<Value> {
        // For SSI, an invisible writer matters only if some version of the row matches the filter.
        // This is a cheap first test; `collect_invisible_writers` makes the exact one.
        let may_match = |filter| match filter {
            Filter::ValueEquals(wanted) => {
                row.versions.iter().any(|version| version.value == Some(wanted))
            }
            filter => filter.covers_key(key),
        };
        if scan.is_ssi_tracked && may_match(scan.filter) {
            let (id, snapshot, filter) = (scan.view.reader, scan.view.snapshot, scan.filter);
            self.collect_invisible_writers(
                id,
                snapshot,
                filter,
                key,
                row,
                &mut scan.invisible_writers,
            );
        }
        self.version_in_view(scan.view, row)?.value
    }
}
