//! Garbage collection of row versions and finished transactions.

use super::TransactionId;
use super::engine::Engine;
use super::row::Version;
use super::transaction::State;
use alloc::vec::Vec;

/// Added to the pruning threshold so that small tables are left alone.
const FEW: usize = 16;

impl Engine {
    /// Prunes finished transactions and the versions superseded before the oldest snapshot. Returns
    /// the number of versions removed since the last call.
    pub fn collect(&mut self) -> usize {
        let oldest = self.forget_ended();
        core::mem::take(&mut self.pruned) + self.forget(oldest)
    }

    fn oldest(&self) -> Option<(u64, TransactionId)> {
        let active = self.transactions.all().filter(|(_, it)| it.state == State::Active);
        active.filter_map(|(id, it)| Some((it.snapshot?, id))).min()
    }

    /// The open transaction with the oldest snapshot, which holds the watermark, and those that have committed above it.
    #[must_use]
    pub fn watermark(&self) -> Option<(TransactionId, Vec<TransactionId>)> {
        let (snapshot, holder) = self.oldest()?;
        let above = self
            .transactions
            .all()
            .filter(|(_, it)| matches!(it.state, State::Committed(at) if at > snapshot));
        Some((holder, above.map(|(id, _)| id).collect()))
    }

    /// Prunes the transaction table and dependent state. Returns the oldest active snapshot.
    fn forget_ended(&mut self) -> u64 {
        let oldest = self.oldest().map_or(self.commits, |(snapshot, _)| snapshot);
        self.collected = self.collected.max(oldest);
        self.transactions.forget(oldest);
        let first = self.first_known();
        self.conflicts.forget(first);
        if let Some(journal) = &mut self.journal {
            journal.forget(first);
        }
        oldest
    }

    /// Prunes once the table has doubled, since every retained transaction slows the others.
    pub(super) fn forget_some(&mut self) {
        if self.transactions.iter().len() > self.crowd {
            self.forget_ended();
            self.crowd = 2 * self.transactions.iter().len() + FEW;
        }
    }

    #[must_use]
    pub fn first_known(&self) -> TransactionId {
        TransactionId(self.transactions.first() as u32)
    }

    #[cfg(test)]
    pub(super) fn known(&self) -> usize {
        self.transactions.iter().count()
    }

    /// Removes versions superseded at or before `watermark` and returns their number.
    pub(super) fn forget(&mut self, oldest: u64) -> usize {
        let transactions = &self.transactions;
        let before = |version: &Version| match transactions[version.by.index()].state {
            State::Committed(at) => at <= oldest,
            State::Active | State::Aborted => false,
        };
        let mut forgotten = 0;
        self.stale.sort();
        self.stale.dedup();
        let rows = &mut self.rows;
        self.stale.retain(|which| {
            let Some(place) = rows.place(which) else { return false };
            forgotten += rows.change_at(place, |row| {
                let kept = row.versions.iter().rposition(before).unwrap_or(0);
                let forgotten = row.versions.drain(..kept).count();
                row.versions.shrink_to_fit();
                forgotten
            });
            let versions = &rows.at(place).versions;
            let gone = versions.len() == 1 && versions[0].value.is_none();
            if gone && before(&versions[0]) {
                rows.remove(which);
                return false;
            }
            gone || versions.len() > 1
        });
        forgotten
    }
}
