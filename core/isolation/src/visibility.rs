//! Decides which version of a row a transaction sees.
//!
//! A transaction sees the newest version that it wrote itself, or whose writer committed at or
//! before its snapshot. For example, if a row has versions that committed at 2 and 5 and an
//! uncommitted one, a snapshot at 4 sees the first, and a snapshot at 6 the second.
//!
//! At READ UNCOMMITTED, a transaction instead sees the newest version, whoever wrote it.
//!
//! `version_in_view` implements the rule. The other functions use it to find a statement's rows,
//! or describe the committed rows and open snapshots to the engine's caller. `scan` applies the
//! same rule to plain reads, with shortcuts for unchanged rows. The crate's documentation defines
//! the terms.

use super::access::VersionId;
use super::bug::Bug;
use super::engine::Engine;
use super::level::{ReadPolicy, WritePolicy};
use super::row::{Row, RowId, RowLock, SeenVersion, Version};
use super::statement::{Statement, read_filter};
use super::transaction::TxnState;
use super::txn_table::INITIAL_LOAD_TS;
use super::{Filter, Key, KeyBounds, KeyValue, TransactionId, Value};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The planted bug `Bug::TwoOracles` uses two unsynchronized timestamp oracles. This is the delay,
/// in commits, before the other oracle's commits become visible.
const ORACLE_LAG: u64 = 2;

/// The latest committed version of a row that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedVersion {
    pub key: Key,
    pub version: VersionId,
    pub value: Value,
}

/// A transaction's last write of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrittenKey {
    pub key: Key,
    /// `None` for a delete.
    pub value: Option<Value>,
}

/// The snapshot of an active transaction, described by the commits that it does not see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenSnapshot {
    pub holder: TransactionId,
    pub later_commits: Vec<TransactionId>,
}

/// Everything that decides which versions a reader sees.
#[derive(Clone, Copy)]
pub(super) struct ReadView {
    pub(super) reader: TransactionId,
    read_uncommitted: bool,
    /// The latest commit timestamp that the reader sees.
    pub(super) snapshot: u64,
    /// Set by `Bug::TwoOracles`.
    oracle_lags: bool,
}

impl Engine {
    /// The committed state of the table, with version IDs.
    #[must_use]
    pub fn latest_committed_versions(&self) -> Vec<CommittedVersion> {
        let rows = self.rows.iter().filter_map(|(row_id, row)| {
            let version = self.latest_committed(row)?;
            Some(CommittedVersion { key: row_id.key, version: version.id, value: version.value? })
        });
        rows.collect()
    }

    /// The final value of each key the transaction wrote, in key order.
    #[must_use]
    pub fn write_set(&self, id: TransactionId) -> Vec<WrittenKey> {
        let mut written: BTreeMap<Key, Version> = BTreeMap::new();
        for row_id in &self.transactions[id.index()].touched_rows {
            let versions = self.rows.get(row_id).map_or(&[][..], |row| &row.versions);
            if let Some(own_version) = versions.iter().rfind(|version| version.writer == id) {
                // The transaction may have written several incarnations of the key.
                let last = written.entry(row_id.key).or_insert(*own_version);
                if last.id < own_version.id {
                    *last = *own_version;
                }
            }
        }
        written.into_iter().map(|(key, version)| WrittenKey { key, value: version.value }).collect()
    }

    /// The committed rows.
    #[must_use]
    pub fn committed_rows(&self) -> Vec<KeyValue> {
        let newest = |row: &Row| self.latest_committed(row).and_then(|version| version.value);
        self.rows
            .iter()
            .filter_map(|(row_id, row)| Some(KeyValue { key: row_id.key, value: newest(row)? }))
            .collect()
    }

    pub(super) fn latest_committed(&self, row: &Row) -> Option<Version> {
        let is_committed =
            |version: &&Version| matches!(self.state(version.writer), TxnState::Committed(_));
        row.versions.iter().rfind(is_committed).copied()
    }

    /// The version of the row that the transaction sees, which may be a tombstone.
    pub(super) fn visible_version(&self, id: TransactionId, row: &Row) -> Option<Version> {
        self.version_in_view(self.read_view(id), row)
    }

    /// The snapshots of the active transactions that read from one snapshot throughout.
    pub fn active_snapshots(&self) -> impl Iterator<Item = OpenSnapshot> {
        let holders = self.transactions.entries().filter(|(_, txn)| {
            txn.state == TxnState::Active
                && txn.level.rules().read_policy == ReadPolicy::TransactionSnapshot
        });
        holders.filter_map(|(id, txn)| {
            let snapshot = txn.read_ts.or(txn.snapshot)?;
            Some(self.open_snapshot(id, snapshot))
        })
    }

    pub(super) fn open_snapshot(&self, holder: TransactionId, snapshot: u64) -> OpenSnapshot {
        let later = self.transactions.entries().filter(
            |(_, txn)| matches!(txn.state, TxnState::Committed(commit_ts) if commit_ts > snapshot),
        );
        OpenSnapshot { holder, later_commits: later.map(|(id, _)| id).collect() }
    }

    pub(super) fn read_view(&self, reader: TransactionId) -> ReadView {
        let read_uncommitted = self.rules(reader).read_policy == ReadPolicy::Uncommitted;
        let txn = &self.transactions[reader.index()];
        // If set, `read_ts` decides what reads see, while `snapshot` still decides write conflicts.
        let snapshot = txn.read_ts.or(txn.snapshot).unwrap_or(self.last_commit_ts);
        ReadView { reader, read_uncommitted, snapshot, oracle_lags: self.bugs.has(Bug::TwoOracles) }
    }

    pub(super) fn version_in_view(&self, view: ReadView, row: &Row) -> Option<Version> {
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

    /// Visible versions of all rows the statement covers, matching or not.
    pub(super) fn visible_versions(
        &self,
        id: TransactionId,
        statement: Statement,
    ) -> Vec<SeenVersion> {
        let filter = read_filter(statement);
        let versions = self.covered_rows(filter).filter_map(|(&row_id, row)| {
            Some(SeenVersion { row_id, version_id: self.visible_version(id, row)?.id })
        });
        versions.collect()
    }

    /// The keys and values that the transaction now sees in rows that it found earlier.
    pub(super) fn visible_values(
        &self,
        id: TransactionId,
        rows: &VecDeque<SeenVersion>,
    ) -> Vec<KeyValue> {
        let values = rows.iter().filter_map(|seen| {
            let version = self.visible_version(id, self.rows.get(&seen.row_id)?)?;
            Some(KeyValue { key: seen.row_id.key, value: version.value? })
        });
        values.collect()
    }

    /// The rows whose keys `filter` covers, in key order.
    pub(super) fn covered_rows(&self, filter: Filter) -> impl Iterator<Item = (&RowId, &Row)> {
        let KeyBounds { first, last } = filter.bounds();
        let rows = self.rows.iter_from(&RowId::first(first));
        let in_bounds = rows.take_while(move |(row_id, _)| row_id.key <= last);
        in_bounds.filter(move |(row_id, _)| filter.covers_key(row_id.key))
    }

    /// The visible rows that match `filter`. They are sorted by the ID of their visible version,
    /// which is the order in which a scan of PostgreSQL's heap would reach and lock them.
    pub(super) fn matching_rows(&self, id: TransactionId, filter: Filter) -> VecDeque<SeenVersion> {
        let matching = self.covered_rows(filter).filter_map(|(&row_id, row)| {
            let version = self.visible_version(id, row)?;
            let seen = SeenVersion { row_id, version_id: version.id };
            filter.matches(row_id.key, version.value?).then_some(seen)
        });
        let mut rows: Vec<SeenVersion> = matching.collect();
        rows.sort_by_key(|seen| seen.version_id);
        rows.into()
    }

    /// The implicit lock on the row that `id` must respect, if another active transaction has one.
    pub(super) fn blocking_lock(&self, id: TransactionId, row: &Row) -> Option<RowLock> {
        // The planted bug releases each write lock right after the write.
        if self.bugs.has(Bug::EarlyUnlock) || self.rules(id).write_policy == WritePolicy::Optimistic
        {
            return None;
        }
        let write_lock = row.versions.last().map(|version| version.lock());
        let is_blocking = |lock: &RowLock| lock.holder != id && self.is_active(lock.holder);
        write_lock.filter(is_blocking).or_else(|| row.locked_by.filter(is_blocking))
    }
}
