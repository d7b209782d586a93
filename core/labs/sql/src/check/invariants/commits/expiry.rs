//! Removes old row changes and transaction records from the commit checker.
//!
//! A transaction is forgotten in two stages. Its row changes are large, and go as soon as the
//! horizon passes its commit. The small record of its outcome stays longer, so that a shard which
//! reports another outcome half a minute later is still caught. `invariants::pruning` defines
//! *horizon* and *pin*.

use super::{CommitChecker, TxnRecord};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_sql::txn::{Outcome, Timestamp, TxnId};

impl CommitChecker {
    /// Advances the history's horizon, and reports the duplicate keys that it passes.
    pub(crate) fn prune_versions(&mut self, horizon: Timestamp, pins: &BTreeSet<Timestamp>) {
        let (old_horizon, first_unapplied) = (self.history.horizon, self.first_unapplied());
        for duplicate in self.history.prune(horizon, pins) {
            // A duplicate proves a violation only if all earlier commits were applied in order,
            // since any of them may have released the key. The horizon does not wait for a shard
            // that is down, so a commit can arrive behind the horizon or still be missing. Rows
            // that a schema change has loaded have the timestamp zero without being late.
            let is_late =
                Timestamp::ZERO < duplicate.timestamp && duplicate.timestamp <= old_horizon;
            let may_follow_missing_commit = duplicate.timestamp >= first_unapplied;
            if is_late || may_follow_missing_commit {
                self.late_commits += 1;
            } else if duplicate.is_in_async_index {
                self.history.async_duplicate.get_or_insert(duplicate.description);
            } else {
                self.violations.record(None, Err(duplicate.description));
            }
        }
    }

    /// Drops the row changes up to the horizon, except those of the transactions in `needed`.
    pub(crate) fn prune_changes(&mut self, needed: &BTreeSet<TxnId>) {
        let horizon = self.history.horizon;
        let is_prunable = |txn: &TxnId, record: &TxnRecord| {
            matches!(record.outcome, Outcome::Committed(timestamp) if timestamp <= horizon)
                && record.applied.iter().any(|applied| applied.changes.is_some())
                && !needed.contains(txn)
        };
        for page in Rc::make_mut(&mut self.records).values_mut() {
            // Looking first avoids copying a page that a checkpoint shares.
            if !page.iter().any(|(txn, record)| is_prunable(txn, record)) {
                continue;
            }
            for (txn, record) in Rc::make_mut(page) {
                if !is_prunable(txn, record) {
                    continue;
                }
                for changes in
                    record.applied.iter_mut().filter_map(|applied| applied.changes.take())
                {
                    for change in changes.iter() {
                        let pruned =
                            self.pruned_changes.entry(Rc::clone(&change.table)).or_default();
                        pruned.txn = pruned.txn.max(*txn);
                        pruned.timestamp = pruned.timestamp.max(change.timestamp);
                    }
                }
            }
        }
    }

    /// Whether `changes` still lists everything that `txn` has committed.
    pub(crate) fn has_all_changes(&self, txn: TxnId) -> bool {
        match self.record(txn) {
            Some(record) => record.applied.iter().all(|applied| applied.changes.is_some()),
            None => !self.may_have_expired(txn),
        }
    }

    /// Whether `txn` may have had a record that was dropped. Only the highest dropped ID is
    /// remembered, so this is also true of an older transaction that never had a record.
    pub(super) fn may_have_expired(&self, txn: TxnId) -> bool {
        Some(txn) <= self.expired_through && self.record(txn).is_none() && !self.is_in_flight(txn)
    }

    pub(crate) fn is_reported_since(&self, txn: TxnId, cutoff: Time) -> bool {
        self.record(txn).is_some_and(|record| record.reported_at >= cutoff)
    }

    /// Drops the acknowledgements and records from before `cutoff`, except the records of `needed`
    /// and those that this checker needs itself.
    pub(crate) fn expire_records(&mut self, cutoff: Time, mut needed: BTreeSet<TxnId>) {
        needed.extend(self.in_flight.iter().chain(&self.lost).map(|commit| commit.txn));
        needed.extend(self.last_commit_of_each_shard());
        let is_expired = |txn: &TxnId, record: &TxnRecord| {
            record.reported_at < cutoff
                && record
                    .applied
                    .iter()
                    .all(|applied| applied.changes.is_none() || applied.tables.is_empty())
                && !needed.contains(txn)
        };
        Rc::make_mut(&mut self.records).retain(|_, page| {
            let last_expired = page.iter().rfind(|&(txn, record)| is_expired(txn, record));
            if let Some((&last, _)) = last_expired {
                self.expired_through = self.expired_through.max(Some(last));
                Rc::make_mut(page).retain(|txn, record| !is_expired(txn, record));
            }
            !page.is_empty()
        });
        // Keep the last acknowledgement up to `cutoff`, which `acknowledged_by(cutoff)` returns.
        let superseded =
            self.acknowledged.iter_from(1).take_while(|next| next.at <= cutoff).count();
        self.acknowledged.drop_front(superseded);
    }

    /// The transaction that each shard applied last. A faulty disk loses a suffix of its log, so a
    /// shard that has lost any commit has lost this one. Keeping these records therefore lets
    /// `missing_commits` notice a loss, however long the shard has been idle.
    fn last_commit_of_each_shard(&self) -> BTreeSet<TxnId> {
        let mut last_by_shard: BTreeMap<usize, (Option<u64>, TxnId)> = BTreeMap::new();
        for (txn, record) in self.records.values().flat_map(|page| page.iter()) {
            for applied in &record.applied {
                let last = last_by_shard.entry(applied.shard).or_default();
                *last = (*last).max((applied.last_change_seq, *txn));
            }
        }
        last_by_shard.into_values().map(|(_, txn)| txn).collect()
    }
}
