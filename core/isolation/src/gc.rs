//! Garbage collection of row versions and finished transactions.
//!
//! Every write adds a version, and an old one must stay for as long as some snapshot can see it.
//! Collection is bounded by the watermark. Of the versions that committed at or before it, only the
//! newest is visible to anyone, so the others are removed. If that one is a tombstone and nothing
//! follows it, the whole row is removed.
//!
//! For example, let a row have versions that committed at 2, 5 and 9. A watermark of 7 frees the
//! first version and keeps the other two. This is why one long transaction holds back the
//! collection of every row.
//!
//! The crate root defines *watermark*.

use super::engine::Engine;
use super::row::Version;
use super::transaction::TxnState;
use super::{OpenSnapshot, TransactionId};

/// Added to the pruning threshold so that small tables are not pruned on every commit.
const PRUNE_SLACK: usize = 16;

impl Engine {
    /// Prunes finished transactions and the versions superseded before the oldest snapshot. Returns
    /// the number of versions removed since the last call.
    pub fn collect_garbage(&mut self) -> usize {
        let watermark = self.prune_transactions();
        // `pruned_versions` counts the versions that writers have removed inline.
        core::mem::take(&mut self.pruned_versions) + self.prune_versions(watermark)
    }

    /// The active transaction whose snapshot holds back the watermark. Of several, it is the one
    /// that began first.
    #[must_use]
    pub fn watermark_holder(&self) -> Option<OpenSnapshot> {
        let watermark = self.oldest_snapshot()?;
        let (holder, _) = self
            .transactions
            .entries()
            .find(|(_, txn)| txn.state == TxnState::Active && txn.snapshot == Some(watermark))?;
        Some(self.open_snapshot(holder, watermark))
    }

    fn oldest_snapshot(&self) -> Option<u64> {
        let active = self.transactions.iter().filter(|txn| txn.state == TxnState::Active);
        active.filter_map(|txn| txn.snapshot).min()
    }

    /// Prunes the transaction table and dependent state. Returns the watermark: the oldest active
    /// snapshot, or the last commit timestamp if there is none.
    fn prune_transactions(&mut self) -> u64 {
        let watermark = self.oldest_snapshot().unwrap_or(self.last_commit_ts);
        self.gc_watermark = self.gc_watermark.max(watermark);
        self.transactions.prune(watermark);
        let first_retained = self.first_retained();
        self.ssi.prune(first_retained);
        // The journal records statements for conflict reports.
        if let Some(journal) = &mut self.journal {
            journal.prune(first_retained);
        }
        watermark
    }

    /// Prunes once the transaction table has doubled since this method last pruned it, which keeps
    /// scans of the table short at constant amortized cost.
    pub(super) fn maybe_prune_transactions(&mut self) {
        if self.transactions.iter().len() > self.prune_threshold {
            self.prune_transactions();
            self.prune_threshold = 2 * self.transactions.iter().len() + PRUNE_SLACK;
        }
    }

    /// The lowest transaction ID that has not been pruned.
    #[must_use]
    pub fn first_retained(&self) -> TransactionId {
        TransactionId(self.transactions.first_retained() as u32)
    }

    #[cfg(test)]
    pub(super) fn retained_count(&self) -> usize {
        self.transactions.iter().count()
    }

    /// Removes versions superseded at or before `watermark` and returns their number.
    pub(super) fn prune_versions(&mut self, watermark: u64) -> usize {
        let transactions = &self.transactions;
        let is_below_watermark =
            |version: &Version| match transactions[version.writer.index()].state {
                TxnState::Committed(commit_ts) => commit_ts <= watermark,
                TxnState::Active | TxnState::Aborted => false,
            };
        let mut removed = 0;
        // The candidates are rows that have superseded versions or only a tombstone.
        self.gc_candidates.sort();
        self.gc_candidates.dedup();
        let (rows, access_log) = (&mut self.rows, &mut self.access_log);
        // A row stays a candidate if a later watermark may free more of it.
        self.gc_candidates.retain(|row_id| {
            let Some(position) = rows.position(row_id) else { return false };
            removed += rows.update_at(position, |row| {
                let keep_from = row.versions.iter().rposition(is_below_watermark).unwrap_or(0);
                let removed = row.versions.drain(..keep_from).count();
                row.versions.shrink_to_fit();
                removed
            });
            let versions = &rows.row_at(position).versions;
            let has_several_versions = versions.len() > 1;
            // Only the oldest remaining version can be below the watermark.
            let Some(tombstone) = versions.first().filter(|oldest| oldest.value.is_none()) else {
                return has_several_versions;
            };
            if !is_below_watermark(tombstone) {
                return true;
            }
            // Every snapshot sees this deletion, so the row is of use only if it was written again.
            access_log.record_collected_tombstone(row_id.key, tombstone.id);
            if !has_several_versions {
                rows.remove(row_id);
            }
            has_several_versions
        });
        removed
    }
}
