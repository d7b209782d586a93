//! MVCC visibility and snapshot scans.

use super::access::VersionId;
use super::bug::{Bug, Bugs};
use super::engine::Engine;
use super::level::{Changes, Sight};
use super::row::{Row, RowId, Version};
use super::rows::Newest;
use super::statement::{Statement, read_by};
use super::transaction::State;
use super::{Filter, Key, TransactionId, Value};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// `Bug::TwoOracles`: delay, in commits, before the other oracle's commits become visible.
const LATE: u64 = 2;

#[derive(Clone, Copy)]
struct View {
    id: TransactionId,
    newest: bool,
    snapshot: u64,
    /// Set by `Bug::TwoOracles`.
    hears_late: bool,
}

struct Found {
    id: TransactionId,
    view: View,
    filter: Filter,
    followed: bool,
    rows: Vec<(Key, Value)>,
    writers: Vec<TransactionId>,
}

impl Engine {
    /// The versions of the committed rows.
    #[must_use]
    pub fn versions(&self) -> Vec<(Key, VersionId, Value)> {
        let newest = |row: &Row| {
            let version = self.committed(row)?;
            Some((version.place, version.value?))
        };
        let all = self.rows.iter();
        all.filter_map(|((key, _), row)| newest(row).map(|(id, value)| (*key, id, value))).collect()
    }

    /// The final value of each key the transaction wrote; `None` for a delete.
    #[must_use]
    pub fn written(&self, id: TransactionId) -> Vec<(Key, Option<Value>)> {
        let mut written: BTreeMap<Key, Version> = BTreeMap::new();
        for which in &self.transactions[id.index()].touched {
            let versions = self.rows.get(which).map_or(&[][..], |row| &row.versions);
            if let Some(own) = versions.iter().rfind(|version| version.by == id) {
                let last = written.entry(which.0).or_insert(*own);
                if last.place < own.place {
                    *last = *own;
                }
            }
        }
        written.into_iter().map(|(key, version)| (key, version.value)).collect()
    }

    /// The committed rows.
    #[must_use]
    pub fn rows(&self) -> Vec<(Key, Value)> {
        let newest = |row: &Row| self.committed(row).and_then(|version| version.value);
        self.rows.iter().filter_map(|((key, _), row)| Some((*key, newest(row)?))).collect()
    }

    pub(super) fn committed(&self, row: &Row) -> Option<Version> {
        let committed = |it: &&Version| matches!(self.state(it.by), State::Committed(_));
        row.versions.iter().rfind(committed).copied()
    }

    pub(super) fn seen(&self, id: TransactionId, row: &Row) -> Option<Version> {
        self.shown(self.view(id), row)
    }

    fn view(&self, id: TransactionId) -> View {
        let newest = self.rules(id).sight == Sight::Newest;
        let own = &self.transactions[id.index()];
        let snapshot = own.reads_at.or(own.snapshot).unwrap_or(self.commits);
        View { id, newest, snapshot, hears_late: self.bugs.has(Bug::TwoOracles) }
    }

    fn shown(&self, view: View, row: &Row) -> Option<Version> {
        let View { id, newest, snapshot, hears_late } = view;
        if let Some(last) = row.versions.last()
            && (newest || self.transactions.is_past(last.by))
        {
            return Some(*last);
        }
        let late = |by: TransactionId| {
            let foreign = hears_late && (by.0 ^ id.0) & 1 == 1;
            if foreign { LATE } else { 0 }
        };
        let is_seen = |version: &&Version| match self.state(version.by) {
            _ if version.by == id => true,
            State::Committed(at) => at <= 1 || at + late(version.by) <= snapshot,
            State::Active | State::Aborted => false,
        };
        row.versions.iter().rfind(is_seen).copied()
    }

    /// Returns the visible matching rows in key order and, if `tracked`, the writers of invisible
    /// versions.
    pub(super) fn read(
        &self,
        id: TransactionId,
        filter: Filter,
        followed: bool,
    ) -> (Vec<(Key, Value)>, Vec<TransactionId>) {
        let (view, rows, writers) = (self.view(id), Vec::new(), Vec::new());
        let mut found = Found { id, view, filter, followed, rows, writers };
        // Monomorphize per filter, since the predicate dominates the cost per row.
        match filter {
            Filter::All => self.scan(&mut found, self.rows.len()),
            Filter::Range(_, count) => self.scan(&mut found, self.rows.len().min(count as usize)),
            Filter::Value(wanted) => self.search(&mut found, |_, value| value == wanted),
            Filter::Keys(_) | Filter::Multiple(_) => {
                self.search(&mut found, |key, value| filter.fits(key, value));
            }
            Filter::Key(_) => self.about(filter).for_each(|(which, row)| {
                let value = self.look_closely(&mut found, which, row);
                found.rows.extend(value.map(|value| (which.0, value)));
            }),
        }
        // Re-inserting a still visible key yields two rows for it.
        if self.has_twins {
            found.rows.sort();
        }
        (found.rows, found.writers)
    }

    /// Reads all rows within the filter's bounds. Fully frozen pages are copied in bulk.
    fn scan(&self, found: &mut Found, most: usize) {
        found.rows.reserve(most);
        for page @ (ids, newest, _) in self.rows.between(found.filter.bounds()) {
            let (before, mut is_old) = (found.rows.len(), true);
            found.rows.extend(ids.iter().zip(newest).map(|(id, newest)| {
                is_old &= self.transactions.is_past(newest.by) & newest.is_there;
                (id.0, newest.value)
            }));
            if !is_old {
                found.rows.truncate(before);
                self.search_page(found, page, |_, _| true);
            }
        }
    }

    fn search(&self, found: &mut Found, fits: impl Fn(Key, Value) -> bool) {
        for page in self.rows.between(found.filter.bounds()) {
            self.search_page(found, page, &fits);
        }
    }

    fn search_page(
        &self,
        found: &mut Found,
        (ids, newest, rows): (&[RowId], &[Newest], &[Row]),
        fits: impl Fn(Key, Value) -> bool,
    ) {
        ids.iter().zip(newest).zip(rows).for_each(|((which, &newest), row)| {
            let value = match self.transactions.is_past(newest.by) {
                true => newest.value(),
                false if self.is_settled(found, newest) => newest.value(),
                false => self.look_closely(found, which, row),
            };
            if let Some(value) = value.filter(|value| fits(which.0, *value)) {
                found.rows.push((which.0, value));
            }
        });
    }

    /// When true, the row has no invisible writer and its version chain can be skipped.
    fn is_settled(&self, found: &Found, newest: Newest) -> bool {
        let is_committed = match self.state(newest.by) {
            State::Committed(at) => at <= found.view.snapshot,
            State::Active | State::Aborted => false,
        };
        is_committed && self.bugs == Bugs::default()
    }

    /// Slow path for recently modified rows.
    #[inline(never)]
    fn look_closely(&self, found: &mut Found, (key, _): &RowId, row: &Row) -> Option<Value> {
        // A writer matters only if some version matches.
        let may_fit = |filter| match filter {
            Filter::Value(wanted) => row.versions.iter().any(|it| it.value == Some(wanted)),
            filter => filter.is_about(*key),
        };
        if found.followed && may_fit(found.filter) {
            let (id, snapshot, filter) = (found.id, found.view.snapshot, found.filter);
            self.unseen(id, snapshot, filter, (*key, row), &mut found.writers);
        }
        self.shown(found.view, row)?.value
    }

    /// Visible versions of all rows the statement covers, matching or not.
    pub(super) fn all_seen(
        &self,
        id: TransactionId,
        statement: Statement,
    ) -> Vec<(RowId, VersionId)> {
        let place = |(which, row): (&RowId, &Row)| Some((*which, self.seen(id, row)?.place));
        let filter = read_by(statement).unwrap_or(Filter::All);
        self.about(filter).filter_map(place).collect()
    }

    pub(super) fn about(&self, filter: Filter) -> impl Iterator<Item = (&RowId, &Row)> {
        let (first, last) = filter.bounds();
        let rows = self.rows.from(&(first, 0)).take_while(move |((key, _), _)| *key <= last);
        rows.filter(move |((key, _), _)| filter.is_about(*key))
    }

    /// Visible rows that match `filter`, in version order.
    pub(super) fn fitting(&self, id: TransactionId, filter: Filter) -> VecDeque<(RowId, u64)> {
        let fits = |(which, row): (&RowId, &Row)| {
            let version = self.seen(id, row)?;
            filter.fits(which.0, version.value?).then_some((*which, version.place))
        };
        let mut rows: Vec<(RowId, u64)> = self.about(filter).filter_map(fits).collect();
        rows.sort_by_key(|(_, place)| *place);
        rows.into()
    }

    /// Another active transaction that locks the row, and the version since which it has.
    pub(super) fn holder(
        &self,
        id: TransactionId,
        row: &Row,
    ) -> Option<(TransactionId, VersionId)> {
        if self.bugs.has(Bug::EarlyUnlock) || self.rules(id).changes == Changes::Apart {
            return None;
        }
        let writer = row.versions.last().map(|version| (version.by, version.place));
        let other = |(by, _): &(TransactionId, VersionId)| *by != id && self.is_active(*by);
        writer.filter(other).or_else(|| row.held.filter(other))
    }
}
