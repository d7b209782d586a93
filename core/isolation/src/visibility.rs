//! MVCC visibility and snapshot scans.
//!
//! A `RowId` is `(key, incarnation)`: re-inserting a deleted key makes a new row. A transaction is
//! frozen once it is pruned from the transaction table; its writes are then visible to everyone.
//!
//! Rows are stored in *pages* of three parallel arrays: row IDs, latest versions and full version
//! chains. A filter *covers* the keys that it must examine, and *matches* the rows that it selects.
//!
//! SSI is serializable snapshot isolation. A *planted bug* is a deliberate defect that can be
//! switched on to test the checkers.

use super::access::VersionId;
use super::bug::{Bug, Bugs};
use super::engine::Engine;
use super::level::{ReadPolicy, WritePolicy};
use super::row::{Row, RowId, Version};
use super::row_store::LatestVersion;
use super::statement::{Statement, read_filter};
use super::transaction::TxnState;
use super::txn_table::INITIAL_LOAD_TS;
use super::{Filter, Key, TransactionId, Value};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The planted bug `Bug::TwoOracles` uses two unsynchronized timestamp oracles. This is the delay,
/// in commits, before the other oracle's commits become visible.
const ORACLE_LAG: u64 = 2;

#[derive(Clone, Copy)]
struct ReadView {
    reader: TransactionId,
    read_uncommitted: bool,
    /// The latest commit timestamp that the reader sees.
    snapshot: u64,
    /// Set by `Bug::TwoOracles`.
    oracle_lags: bool,
}

struct ScanState {
    reader: TransactionId,
    view: ReadView,
    filter: Filter,
    is_ssi_tracked: bool,
    rows: Vec<(Key, Value)>,
    /// Writers of versions that the reader cannot see, from which SSI derives rw-antidependencies.
    invisible_writers: Vec<TransactionId>,
}

impl Engine {
    /// The key, version ID and value of each row's latest committed version, unless it is a delete.
    #[must_use]
    pub fn latest_committed_versions(&self) -> Vec<(Key, VersionId, Value)> {
        let newest = |row: &Row| {
            let version = self.latest_committed(row)?;
            Some((version.id, version.value?))
        };
        let rows = self.rows.iter();
        rows.filter_map(|((key, _), row)| newest(row).map(|(id, value)| (*key, id, value)))
            .collect()
    }

    /// The final value of each key the transaction wrote; `None` for a delete.
    #[must_use]
    pub fn write_set(&self, id: TransactionId) -> Vec<(Key, Option<Value>)> {
        let mut written: BTreeMap<Key, Version> = BTreeMap::new();
        for row_id in &self.transactions[id.index()].touched_rows {
            let versions = self.rows.get(row_id).map_or(&[][..], |row| &row.versions);
            if let Some(own_version) = versions.iter().rfind(|version| version.writer == id) {
                let last = written.entry(row_id.0).or_insert(*own_version);
                if last.id < own_version.id {
                    *last = *own_version;
                }
            }
        }
        written.into_iter().map(|(key, version)| (key, version.value)).collect()
    }

    /// The committed rows.
    #[must_use]
    pub fn committed_rows(&self) -> Vec<(Key, Value)> {
        let newest = |row: &Row| self.latest_committed(row).and_then(|version| version.value);
        self.rows.iter().filter_map(|((key, _), row)| Some((*key, newest(row)?))).collect()
    }

    pub(super) fn latest_committed(&self, row: &Row) -> Option<Version> {
        let is_committed = |it: &&Version| matches!(self.state(it.writer), TxnState::Committed(_));
        row.versions.iter().rfind(is_committed).copied()
    }

    pub(super) fn visible_version(&self, id: TransactionId, row: &Row) -> Option<Version> {
        self.version_in_view(self.read_view(id), row)
    }

    /// Each active transaction that reads from one snapshot throughout, with the transactions that
    /// committed after that snapshot.
    pub fn active_snapshots(&self) -> impl Iterator<Item = (TransactionId, Vec<TransactionId>)> {
        let holders = self.transactions.entries().filter(|(_, txn)| {
            txn.state == TxnState::Active
                && txn.level.rules().read_policy == ReadPolicy::TransactionSnapshot
        });
        holders
            .filter_map(|(id, txn)| Some((id, self.committed_after(txn.read_ts.or(txn.snapshot)?))))
    }

    pub(super) fn committed_after(&self, snapshot: u64) -> Vec<TransactionId> {
        let later = self.transactions.entries().filter(
            |(_, txn)| matches!(txn.state, TxnState::Committed(commit_ts) if commit_ts > snapshot),
        );
        later.map(|(id, _)| id).collect()
    }

    fn read_view(&self, reader: TransactionId) -> ReadView {
        let read_uncommitted = self.rules(reader).read_policy == ReadPolicy::Uncommitted;
        let txn = &self.transactions[reader.index()];
        // If set, `read_ts` decides what reads see, while `snapshot` still decides write conflicts.
        let snapshot = txn.read_ts.or(txn.snapshot).unwrap_or(self.last_commit_ts);
        ReadView { reader, read_uncommitted, snapshot, oracle_lags: self.bugs.has(Bug::TwoOracles) }
    }

    fn version_in_view(&self, view: ReadView, row: &Row) -> Option<Version> {
        let ReadView { reader, read_uncommitted, snapshot, oracle_lags } = view;
        if let Some(last) = row.versions.last()
            && (read_uncommitted || self.transactions.is_frozen(last.writer))
        {
            return Some(*last);
        }
        let lag = |txn: TransactionId| {
            // Odd and even transaction IDs use different oracles.
            let uses_other_oracle = oracle_lags && (txn.0 ^ reader.0) & 1 == 1;
            if uses_other_oracle { ORACLE_LAG } else { 0 }
        };
        let is_visible = |version: &&Version| match self.state(version.writer) {
            _ if version.writer == reader => true,
            TxnState::Committed(commit_ts) => {
                // The initial rows are visible to every snapshot, whatever the oracle lag.
                commit_ts <= INITIAL_LOAD_TS || commit_ts + lag(version.writer) <= snapshot
            }
            TxnState::Active | TxnState::Aborted => false,
        };
        row.versions.iter().rfind(is_visible).copied()
    }

    /// Returns the visible matching rows in key order and, if `is_ssi_tracked`, the writers of
    /// invisible versions.
    pub(super) fn read(
        &self,
        reader: TransactionId,
        filter: Filter,
        is_ssi_tracked: bool,
    ) -> (Vec<(Key, Value)>, Vec<TransactionId>) {
        let (view, rows, invisible_writers) = (self.read_view(reader), Vec::new(), Vec::new());
        let mut scan = ScanState { reader, view, filter, is_ssi_tracked, rows, invisible_writers };
        // Monomorphize per filter, since the predicate dominates the cost per row.
        match filter {
            Filter::All => self.scan(&mut scan, self.rows.len()),
            Filter::Range { count, .. } => {
                self.scan(&mut scan, self.rows.len().min(count as usize));
            }
            Filter::ValueEquals(wanted) => {
                self.scan_filtered(&mut scan, |_, value| value == wanted);
            }
            Filter::Keys(_) | Filter::MultipleOf(_) => {
                self.scan_filtered(&mut scan, |key, value| filter.matches(key, value));
            }
            Filter::Key(_) => self.covered_rows(filter).for_each(|(row_id, row)| {
                let value = self.read_version_chain(&mut scan, row_id, row);
                scan.rows.extend(value.map(|value| (row_id.0, value)));
            }),
        }
        // If a key was deleted and re-inserted, a reader may see both the old row, through its
        // snapshot, and the new one. Sorting orders such pairs by value.
        if self.has_reinserted_keys {
            scan.rows.sort();
        }
        (scan.rows, scan.invisible_writers)
    }

    /// Reads all rows within the filter's bounds. A page is copied in bulk if the latest version of
    /// each row has a frozen writer and is not a delete; otherwise it is read again row by row.
    fn scan(&self, scan: &mut ScanState, capacity: usize) {
        scan.rows.reserve(capacity);
        for page @ (ids, newest, _) in self.rows.pages_between(scan.filter.bounds()) {
            let (previous_len, mut all_frozen_and_live) = (scan.rows.len(), true);
            scan.rows.extend(ids.iter().zip(newest).map(|(id, newest)| {
                all_frozen_and_live &= self.transactions.is_frozen(newest.writer) & newest.exists;
                (id.0, newest.value)
            }));
            if !all_frozen_and_live {
                scan.rows.truncate(previous_len);
                let matches_every_row = |_: Key, _: Value| true;
                self.scan_page(scan, page, matches_every_row);
            }
        }
    }

    fn scan_filtered(&self, scan: &mut ScanState, matches: impl Fn(Key, Value) -> bool) {
        for page in self.rows.pages_between(scan.filter.bounds()) {
            self.scan_page(scan, page, &matches);
        }
    }

    fn scan_page(
        &self,
        scan: &mut ScanState,
        (ids, newest, rows): (&[RowId], &[LatestVersion], &[Row]),
        matches: impl Fn(Key, Value) -> bool,
    ) {
        ids.iter().zip(newest).zip(rows).for_each(|((row_id, &newest), row)| {
            let value = match self.transactions.is_frozen(newest.writer) {
                true => newest.value(),
                false if self.is_latest_in_snapshot(scan, newest) => newest.value(),
                false => self.read_version_chain(scan, row_id, row),
            };
            if let Some(value) = value.filter(|value| matches(row_id.0, *value)) {
                scan.rows.push((row_id.0, value));
            }
        });
    }

    /// When true, the row has no invisible writer and its version chain can be skipped.
    fn is_latest_in_snapshot(&self, scan: &ScanState, newest: LatestVersion) -> bool {
        let is_committed = match self.state(newest.writer) {
            TxnState::Committed(commit_ts) => commit_ts <= scan.view.snapshot,
            TxnState::Active | TxnState::Aborted => false,
        };
        // Planted bugs can change visibility, which only the slow path models.
        is_committed && self.bugs == Bugs::default()
    }

    /// Slow path for recently modified rows.
    #[inline(never)]
    fn read_version_chain(
        &self,
        scan: &mut ScanState,
        (key, _): &RowId,
        row: &Row,
    ) -> Option<Value> {
        // For SSI, an invisible writer matters only if some version of the row matches the filter.
        let may_match = |filter| match filter {
            Filter::ValueEquals(wanted) => row.versions.iter().any(|it| it.value == Some(wanted)),
            filter => filter.covers_key(*key),
        };
        if scan.is_ssi_tracked && may_match(scan.filter) {
            let (id, snapshot, filter) = (scan.reader, scan.view.snapshot, scan.filter);
            self.collect_invisible_writers(
                id,
                snapshot,
                filter,
                (*key, row),
                &mut scan.invisible_writers,
            );
        }
        self.version_in_view(scan.view, row)?.value
    }

    /// Visible versions of all rows the statement covers, matching or not.
    pub(super) fn visible_versions(
        &self,
        id: TransactionId,
        statement: Statement,
    ) -> Vec<(RowId, VersionId)> {
        let version_id =
            |(row_id, row): (&RowId, &Row)| Some((*row_id, self.visible_version(id, row)?.id));
        let filter = read_filter(statement).unwrap_or(Filter::All);
        self.covered_rows(filter).filter_map(version_id).collect()
    }

    pub(super) fn covered_rows(&self, filter: Filter) -> impl Iterator<Item = (&RowId, &Row)> {
        let (first, last) = filter.bounds();
        let rows = self.rows.iter_from(&(first, 0)).take_while(move |((key, _), _)| *key <= last);
        rows.filter(move |((key, _), _)| filter.covers_key(*key))
    }

    /// Visible rows that match `filter`, sorted by the ID of their visible version.
    pub(super) fn matching_rows(
        &self,
        id: TransactionId,
        filter: Filter,
    ) -> VecDeque<(RowId, VersionId)> {
        let matches = |(row_id, row): (&RowId, &Row)| {
            let version = self.visible_version(id, row)?;
            filter.matches(row_id.0, version.value?).then_some((*row_id, version.id))
        };
        let mut rows: Vec<(RowId, VersionId)> =
            self.covered_rows(filter).filter_map(matches).collect();
        rows.sort_by_key(|(_, version_id)| *version_id);
        rows.into()
    }

    /// Another active transaction that locks the row, with the version that it wrote or, for a lock
    /// without a write (`locked_by`), the latest version ID when it took the lock.
    pub(super) fn lock_holder(
        &self,
        id: TransactionId,
        row: &Row,
    ) -> Option<(TransactionId, VersionId)> {
        // The planted bug releases each write lock right after the write.
        if self.bugs.has(Bug::EarlyUnlock) || self.rules(id).write_policy == WritePolicy::Optimistic
        {
            return None;
        }
        let writer = row.versions.last().map(|version| (version.writer, version.id));
        let is_other_active =
            |(txn, _): &(TransactionId, VersionId)| *txn != id && self.is_active(*txn);
        writer.filter(is_other_active).or_else(|| row.locked_by.filter(is_other_active))
    }
}
