//! Explains an abort by naming a row and the two statements that conflicted on it.
//!
//! The engine's own state says which transactions conflict, but not through which statements. If
//! reports are enabled, a journal therefore records each transaction's statements and writes. When
//! a transaction fails, the engine calls one of the `report_*` methods, in which `id` is the one
//! that fails, and the journal is searched for the statements. For example, a report may say that
//! T2's `UPDATE` failed on key 3, which T1's `DELETE` had written.

use super::commit::CommitConflict;
use super::engine::Engine;
use super::row::ValueChange;
use super::statement::read_filter;
use super::transaction::TxnState;
use super::{Filter, Key, Statement, TransactionId};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// The cause of one failure, as seen from the transaction that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictReport {
    pub key: Key,
    /// The aborted transaction's statement.
    pub statement: Statement,
    pub other_txn: TransactionId,
    pub other_statement: Statement,
    /// For a deadlock, the wait-for cycle starting at the victim. Empty for any other conflict.
    pub deadlock_cycle: Vec<DeadlockedTxn>,
}

/// A member of a wait-for cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadlockedTxn {
    pub id: TransactionId,
    pub awaited_key: Key,
}

/// A statement and the changes that it made, by key.
#[derive(Clone, Debug)]
struct JournalEntry {
    statement: Statement,
    writes: Vec<(Key, ValueChange)>,
}

/// The two statements behind an rw-antidependency.
struct OverwrittenRead {
    key: Key,
    read: Statement,
    write: Statement,
}

/// Statements of the transactions that have not been pruned, and the reports not yet taken.
#[derive(Clone, Debug, Default)]
pub(super) struct StatementJournal {
    entries: BTreeMap<TransactionId, Vec<JournalEntry>>,
    reports: Vec<(TransactionId, ConflictReport)>,
}

impl StatementJournal {
    pub(super) fn record_statement(&mut self, txn: TransactionId, statement: Statement) {
        self.entries.entry(txn).or_default().push(JournalEntry { statement, writes: Vec::new() });
    }

    pub(super) fn record_write(&mut self, txn: TransactionId, key: Key, change: ValueChange) {
        if let Some(entry) = self.entries.entry(txn).or_default().last_mut() {
            entry.writes.push((key, change));
        }
    }

    pub(super) fn prune(&mut self, first_retained: TransactionId) {
        // Remove every entry in the range; `BTreeMap` has no `drain`.
        self.entries.extract_if(..first_retained, |_, _| true).for_each(drop);
        self.reports.retain(|(id, _)| *id >= first_retained);
    }

    fn entries_of(&self, id: TransactionId) -> impl DoubleEndedIterator<Item = &JournalEntry> {
        self.entries.get(&id).into_iter().flatten()
    }

    fn current_statement(&self, id: TransactionId) -> Option<Statement> {
        self.entries_of(id).next_back().map(|entry| entry.statement)
    }

    /// The statement of `id` that most likely caused a conflict on `key`. In order of preference:
    /// one that wrote the row, one that locked it, one that read it, and one that locked other rows
    /// and so may hold a gap lock that covers `key`. Ties go to the latest statement.
    fn conflicting_statement(&self, id: TransactionId, key: Key) -> Option<Statement> {
        let relevance = |entry: &&JournalEntry| {
            let covers_key = read_filter(entry.statement).covers_key(key);
            let takes_locks = !matches!(entry.statement, Statement::Read(_));
            let wrote_key = entry.writes.iter().any(|(written, _)| *written == key);
            (wrote_key, covers_key, takes_locks)
        };
        self.entries_of(id).max_by_key(relevance).map(|entry| entry.statement)
    }

    /// Finds a key that `reader` read and `writer` wrote, with both statements.
    fn rw_dependency(
        &self,
        reader: TransactionId,
        writer: TransactionId,
    ) -> Option<OverwrittenRead> {
        for write in self.entries_of(writer) {
            for &(key, change) in &write.writes {
                let is_affected =
                    |filter: Filter| change.values().any(|value| filter.matches(key, value));
                let mut reads = self.entries_of(reader).map(|entry| entry.statement);
                if let Some(read) = reads.find(|read| is_affected(read_filter(*read))) {
                    return Some(OverwrittenRead { key, read, write: write.statement });
                }
            }
        }
        None
    }

    /// Reports a conflict between a statement of `id` and one of `other_txn`, if both are known.
    fn add_report(
        &mut self,
        id: TransactionId,
        other_txn: TransactionId,
        key: Key,
        statement: Option<Statement>,
        other_statement: Option<Statement>,
    ) {
        let (Some(statement), Some(other_statement)) = (statement, other_statement) else { return };
        let deadlock_cycle = Vec::new();
        let report = ConflictReport { key, statement, other_txn, other_statement, deadlock_cycle };
        self.reports.push((id, report));
    }
}

impl Engine {
    /// Starts recording statements and accesses for `take_conflict_report`.
    pub fn enable_conflict_reports(&mut self) {
        self.enable_access_log();
        self.journal.get_or_insert_default();
    }

    /// Takes the report for the transaction's most recent failure.
    pub fn take_conflict_report(&mut self, id: TransactionId) -> Option<ConflictReport> {
        let reports = &mut self.journal.as_mut()?.reports;
        let (_, report) = reports.iter().rfind(|(txn, _)| *txn == id).cloned()?;
        reports.retain(|(txn, _)| *txn != id);
        Some(report)
    }

    /// Reports that the current statement reached a row that `other` locked or changed.
    pub(super) fn report_conflict(&mut self, id: TransactionId, other: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let key = self.transactions[id.index()].current_key;
        let statement = journal.current_statement(id);
        let other_statement = journal.conflicting_statement(other, key);
        journal.add_report(id, other, key, statement, other_statement);
    }

    /// Reports the shortest wait-for cycle from `id` through one of `blockers`.
    pub(super) fn report_deadlock(&mut self, id: TransactionId, blockers: &[TransactionId]) {
        let Some(journal) = &self.journal else { return };
        let report_index = journal.reports.len();
        let Some(cycle) = self.shortest_wait_cycle(id, blockers) else { return };
        // The cycle starts with `id`, followed by its blocker. `report_conflict` adds no report if
        // the journal lacks the statements of either.
        self.report_conflict(id, cycle[1]);
        let reports = self.journal.as_mut().map(|journal| &mut journal.reports);
        if let Some((_, report)) = reports.and_then(|reports| reports.get_mut(report_index)) {
            let member = |id: TransactionId| DeadlockedTxn {
                id,
                awaited_key: self.transactions[id.index()].current_key,
            };
            report.deadlock_cycle = cycle.into_iter().map(member).collect();
        }
    }

    /// The members of the shortest wait-for cycle that leads from `id` through one of `blockers`.
    fn shortest_wait_cycle(
        &self,
        id: TransactionId,
        blockers: &[TransactionId],
    ) -> Option<Vec<TransactionId>> {
        // Search breadth-first; `paths[path_index..]` is the queue.
        let mut paths: Vec<Vec<TransactionId>> =
            blockers.iter().map(|blocker| Vec::from([id, *blocker])).collect();
        let mut path_index = 0;
        loop {
            let path = paths.get(path_index)?.clone();
            let last = path[path.len() - 1];
            let mut next_blockers = self.locks.waits_for(last);
            // Isolation levels that do not use the lock table store a waiting statement's blocker
            // in the statement.
            if let Some(active_statement) = &self.transactions[last.index()].active_statement
                && !self.uses_lock_table(last, active_statement.statement)
            {
                next_blockers.extend(active_statement.waits_for);
            }
            if next_blockers.contains(&id) {
                return Some(path);
            }
            next_blockers
                .retain(|other| paths.iter().all(|queued_path| !queued_path.contains(other)));
            paths.extend(next_blockers.iter().map(|other| [&path[..], &[*other]].concat()));
            path_index += 1;
        }
    }

    /// Wound-wait: reports that `id` was aborted because `older` needed a row that it had locked.
    pub(super) fn report_wound(&mut self, id: TransactionId, older: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let key = self.transactions[older.index()].current_key;
        let statement = journal.conflicting_statement(id, key);
        let other_statement = journal.current_statement(older);
        journal.add_report(id, older, key, statement, other_statement);
    }

    /// Reports that `id` failed validation.
    pub(super) fn report_validation_failure(
        &mut self,
        id: TransactionId,
        conflict: CommitConflict,
    ) {
        let Some(journal) = &mut self.journal else { return };
        let CommitConflict { other, key } = conflict;
        let statement = journal.conflicting_statement(id, key);
        let other_statement = journal.conflicting_statement(other, key);
        journal.add_report(id, other, key, statement, other_statement);
    }

    /// Reports an abort by serializable snapshot isolation (SSI). Of the committed transactions
    /// that overwrote a row that `id` read, the report names the first to commit.
    pub(super) fn report_rw_dependency(&mut self, id: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let with_commit_ts = |other: &TransactionId| match self.transactions[other.index()].state {
            TxnState::Committed(commit_ts) => Some((commit_ts, *other)),
            TxnState::Active | TxnState::Aborted => None,
        };
        let overwriters = self.ssi.overwriters_of_reads(id);
        let Some((_, other)) = overwriters.iter().filter_map(with_commit_ts).min() else { return };
        if let Some(OverwrittenRead { key, read, write }) = journal.rw_dependency(id, other) {
            journal.add_report(id, other, key, Some(read), Some(write));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Assignment, Engine, Filter, IsolationLevel, KeyValue, Statement};
    use crate::{StatementStatus, TxnError, WaitPolicy};

    #[test]
    fn a_deadlock_without_a_report_leaves_other_reports_unchanged() {
        let mut engine = Engine::new([1, 2, 3].map(|key| KeyValue::new(key, 0)));
        let waiter = engine.begin(IsolationLevel::ReadCommitted);
        let victim = engine.begin(IsolationLevel::ReadCommitted);
        let bystander = engine.begin(IsolationLevel::ReadCommitted);
        let update = |key| Statement::Update(Filter::Key(key), Assignment::By(1));
        engine.execute(waiter, update(1));
        engine.execute(victim, update(2));
        engine.execute(waiter, update(2));

        // The journal starts too late to know the waiter's statements.
        engine.enable_conflict_reports();
        engine.execute(victim, update(3));
        engine.execute(bystander, Statement::Lock(Filter::Key(3), WaitPolicy::NoWait));
        assert_eq!(engine.execute(victim, update(1)), StatementStatus::Failed(TxnError::Deadlock));

        let report = engine.take_conflict_report(bystander).expect("NOWAIT should be reported");
        assert!(report.deadlock_cycle.is_empty());
    }
}
