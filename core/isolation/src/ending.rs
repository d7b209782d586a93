//! Commit, optimistic validation and rollback.

use super::bug::Bug;
use super::engine::Engine;
use super::level::Changes;
use super::lock::On;
use super::row::{Row, RowId, Version};
use super::transaction::State;
use super::{Answer, Failure, Key, Step, Touch, TransactionId};
use alloc::collections::BTreeSet;

impl Engine {
    /// Commits and releases locks. A failed transaction is rolled back instead.
    pub fn commit(&mut self, id: TransactionId) -> Step {
        match self.transactions.get_mut(id.index()) {
            Some(it) if !it.ended && it.running.is_none() => it.ended = true,
            Some(_) | None => return Step::Failed(Failure::Busy),
        }
        if self.transactions[id.index()].has_failed {
            self.undo(id);
        }
        if !self.is_active(id) {
            let untold = self.transactions[id.index()].untold.take();
            return untold.map_or(Step::Done(Answer::Ended(false)), Step::Failed);
        }
        if self.is_followed(id) && !self.conflicts.may_commit(id, &self.transactions) {
            self.explain_dependency(id);
            self.undo(id);
            return Step::Failed(Failure::Dependencies);
        }
        if self.rules(id).changes == Changes::Ordered && self.rules(id).tracks {
            return self.commit_in_order(id);
        }
        if self.rules(id).changes == Changes::Apart {
            if let Some((other, key)) = self.overtaken(id) {
                self.explain_stale(id, other, key);
                self.undo(id);
                return Step::Failed(Failure::Updated(other));
            }
            if let Some((other, key)) = self.locked_out(id) {
                self.explain_stale(id, other, key);
                self.undo(id);
                return Step::Failed(Failure::Locked(other));
            }
            self.publish(id);
        }
        // Prune first: the caller may still ask for this transaction's write set.
        self.forget_some();
        self.commits += 1;
        self.transactions[id.index()].state = State::Committed(self.commits);
        self.release(id);
        if self.bugs.has(Bug::EarlyCollect) {
            self.forget(self.commits);
        }
        Step::Done(Answer::Ended(true))
    }

    /// Finds a write committed after the snapshot that overlaps the read set or, if the level does
    /// not validate reads, the rows written or read for update. Read-only transactions serialize at
    /// their snapshot and always pass.
    pub(super) fn overtaken(&self, id: TransactionId) -> Option<(TransactionId, Key)> {
        let own = &self.transactions[id.index()];
        let snapshot = own.snapshot.filter(|_| own.wrote)?;
        let (tracks, is_blind) = (self.rules(id).tracks, self.bugs.has(Bug::BlindDeletes));
        let is_own = |row: &Row| row.versions.iter().any(|version| version.by == id);
        let counts = |(key, _): &RowId, row: &Row| {
            own.reads.iter().any(|filter| filter.is_about(*key)) || !tracks && is_own(row)
        };
        let is_late = |it: &&Version| {
            (!is_blind || it.value.is_some())
                && matches!(self.state(it.by), State::Committed(at) if at > snapshot)
        };
        let mut rows = self.rows.iter().filter(|(which, row)| counts(which, row));
        rows.find_map(|((key, _), row)| Some((row.versions.iter().find(is_late)?.by, *key)))
    }

    /// A pessimistic transaction that has locked a row which an optimistic one wants to commit.
    fn locked_out(&self, id: TransactionId) -> Option<(TransactionId, Key)> {
        let mut touched = self.transactions[id.index()].touched.iter();
        touched.find_map(|(key, _)| Some((self.locks.against(id, On::Row(*key))?, *key)))
    }

    /// Moves an optimistic transaction's private versions to the end of their version chains.
    pub(super) fn publish(&mut self, id: TransactionId) {
        // Sort and deduplicate.
        let touched: BTreeSet<RowId> =
            self.transactions[id.index()].touched.iter().copied().collect();
        for which in touched {
            let Some(place) = self.rows.place(&which) else { continue };
            let own = self.rows.at(place).versions.iter().rfind(|version| version.by == id);
            let Some(last) = own.copied() else { continue };
            self.places += 1;
            let version = Version { place: self.places, ..last };
            self.rows.change_at(place, |row| {
                row.versions.retain(|version| version.by != id);
                row.versions.push(version);
            });
            self.log.add(id, Touch::Wrote(which.0, self.places, last.value));
        }
    }

    pub fn abort(&mut self, id: TransactionId) {
        if let Some(transaction) = self.transactions.get_mut(id.index()) {
            transaction.ended = true;
            self.undo(id);
        }
    }

    /// Discards the transaction's versions and releases its locks.
    pub(super) fn undo(&mut self, id: TransactionId) {
        let transaction = &mut self.transactions[id.index()];
        if transaction.state != State::Active {
            return;
        }
        transaction.state = State::Aborted;
        transaction.running = None;
        self.line.retain(|waiting| *waiting != id);
        for which in self.transactions[id.index()].touched.clone() {
            let is_empty = self.rows.change(&which, |row| {
                row.versions.retain(|version| version.by != id);
                row.versions.is_empty()
            });
            if is_empty == Some(true) {
                self.rows.remove(&which);
            }
        }
        self.release(id);
    }

    pub(super) fn release(&mut self, id: TransactionId) {
        self.locks.release_all(id);
        if !self.transactions[id.index()].holds {
            return;
        }
        for which in self.transactions[id.index()].touched.clone() {
            self.rows.change(&which, |row| row.held = row.held.filter(|(by, _)| *by != id));
        }
    }
}
