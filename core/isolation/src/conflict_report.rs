//! Conflict reports: the row and the two statements that caused an abort.
//!
//! In the `report_*` methods, `id` is the transaction that fails. A transaction's `current_key` is
//! the key that its statement is processing or waiting on. `read_filter` gives the predicate by
//! which any statement, including a write, selects its rows.

use super::engine::Engine;
use super::statement::read_filter;
use super::transaction::TxnState;
use super::{Filter, Key, Statement, TransactionId, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictReport {
    pub key: Key,
    /// The aborted transaction's statement.
    pub statement: Statement,
    pub other_txn: TransactionId,
    pub other_statement: Statement,
    /// For a deadlock, the wait-for cycle starting at the victim: each transaction with the key it
    /// waits on. Empty for any other conflict.
    pub deadlock_cycle: Vec<(TransactionId, Key)>,
}

/// A statement and its writes, each with the old and new value (`None` if the row is absent).
#[derive(Clone, Debug)]
struct JournalEntry {
    statement: Statement,
    writes: Vec<(Key, [Option<Value>; 2])>,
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

    pub(super) fn record_write(
        &mut self,
        txn: TransactionId,
        key: Key,
        old_and_new: [Option<Value>; 2],
    ) {
        if let Some(entry) = self.entries.entry(txn).or_default().last_mut() {
            entry.writes.push((key, old_and_new));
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
            let covers_key =
                read_filter(entry.statement).is_some_and(|filter| filter.covers_key(key));
            let takes_locks = !matches!(entry.statement, Statement::Read(_));
            (entry.writes.iter().any(|(row, _)| *row == key), covers_key, takes_locks)
        };
        self.entries_of(id).max_by_key(relevance).map(|entry| entry.statement)
    }

    /// Finds a key that `reader` read and `writer` wrote, with both statements.
    fn rw_dependency(
        &self,
        reader: TransactionId,
        writer: TransactionId,
    ) -> Option<(Key, Statement, Statement)> {
        self.entries_of(writer).find_map(|write| {
            write.writes.iter().find_map(|(key, old_and_new)| {
                let matches = |filter: Filter| {
                    old_and_new.iter().flatten().any(|it| filter.matches(*key, *it))
                };
                let read = self
                    .entries_of(reader)
                    .find(|entry| read_filter(entry.statement).is_some_and(matches))?;
                Some((*key, read.statement, write.statement))
            })
        })
    }

    /// `statements` are those of `id` and `other`; nothing is reported unless both are known.
    fn add_report(
        &mut self,
        id: TransactionId,
        other_txn: TransactionId,
        key: Key,
        statements: [Option<Statement>; 2],
    ) {
        if let [Some(statement), Some(other_statement)] = statements {
            self.reports.push((
                id,
                ConflictReport {
                    key,
                    statement,
                    other_txn,
                    other_statement,
                    deadlock_cycle: Vec::new(),
                },
            ));
        }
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
        journal.add_report(
            id,
            other,
            key,
            [journal.current_statement(id), journal.conflicting_statement(other, key)],
        );
    }

    /// Reports the shortest wait-for cycle from `id` through one of `blockers`.
    pub(super) fn report_deadlock(&mut self, id: TransactionId, blockers: &[TransactionId]) {
        if self.journal.is_none() {
            return;
        }
        // Search the wait-for graph breadth-first; `paths[path_index..]` is the queue.
        let mut paths: Vec<Vec<TransactionId>> =
            blockers.iter().map(|it| Vec::from([id, *it])).collect();
        let mut path_index = 0;
        let path = loop {
            let Some(path) = paths.get(path_index).cloned() else { return };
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
                break path;
            }
            next_blockers
                .retain(|other| paths.iter().all(|queued_path| !queued_path.contains(other)));
            paths.extend(next_blockers.iter().map(|other| [&path[..], &[*other]].concat()));
            path_index += 1;
        };
        self.report_conflict(id, path[1]);
        if let Some((_, report)) =
            self.journal.as_mut().and_then(|journal| journal.reports.last_mut())
        {
            report.deadlock_cycle =
                path.iter().map(|txn| (*txn, self.transactions[txn.index()].current_key)).collect();
        }
    }

    /// Wound-wait: reports that `id` was aborted because `older` needed a row that it had locked.
    pub(super) fn report_wound(&mut self, id: TransactionId, older: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let key = self.transactions[older.index()].current_key;
        journal.add_report(
            id,
            older,
            key,
            [journal.conflicting_statement(id, key), journal.current_statement(older)],
        );
    }

    /// Reports that `id` failed validation because of a conflict with `other` on `key`.
    pub(super) fn report_validation_failure(
        &mut self,
        id: TransactionId,
        other: TransactionId,
        key: Key,
    ) {
        let Some(journal) = &mut self.journal else { return };
        journal.add_report(
            id,
            other,
            key,
            [journal.conflicting_statement(id, key), journal.conflicting_statement(other, key)],
        );
    }

    /// Reports an abort by serializable snapshot isolation (SSI). Of the committed transactions
    /// that overwrote a row that `id` read, the report names the first to commit.
    pub(super) fn report_rw_dependency(&mut self, id: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let with_commit_ts = |other: &TransactionId| match self.transactions[other.index()].state {
            TxnState::Committed(commit_ts) => Some((commit_ts, *other)),
            TxnState::Active | TxnState::Aborted => None,
        };
        if let Some((_, other)) =
            self.ssi.overwriters_of_reads(id).iter().filter_map(with_commit_ts).min()
            && let Some((key, read, write)) = journal.rw_dependency(id, other)
        {
            journal.add_report(id, other, key, [Some(read), Some(write)]);
        }
    }
}
