//! Conflict reports: the row and the two statements that caused an abort.

use super::engine::Engine;
use super::statement::read_by;
use super::transaction::State;
use super::{Filter, Key, Statement, TransactionId, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Clash {
    pub key: Key,
    /// The aborted transaction's statement.
    pub own: Statement,
    pub other: TransactionId,
    pub theirs: Statement,
    /// For a deadlock, the wait-for cycle starting at the victim: each transaction with the key it
    /// waits on.
    pub cycle: Vec<(TransactionId, Key)>,
}

/// A statement and its writes, each with the old and new value.
#[derive(Clone, Debug)]
struct Line {
    statement: Statement,
    wrote: Vec<(Key, [Option<Value>; 2])>,
}

/// Statements of retained transactions, and the reports not yet taken.
#[derive(Clone, Debug, Default)]
pub(super) struct Journal {
    lines: BTreeMap<TransactionId, Vec<Line>>,
    clashes: Vec<(TransactionId, Clash)>,
}

impl Journal {
    pub(super) fn begin(&mut self, by: TransactionId, statement: Statement) {
        self.lines.entry(by).or_default().push(Line { statement, wrote: Vec::new() });
    }

    pub(super) fn wrote(&mut self, by: TransactionId, key: Key, values: [Option<Value>; 2]) {
        if let Some(line) = self.lines.entry(by).or_default().last_mut() {
            line.wrote.push((key, values));
        }
    }

    pub(super) fn forget(&mut self, first: TransactionId) {
        self.lines.extract_if(..first, |_, _| true).for_each(drop);
        self.clashes.retain(|(id, _)| *id >= first);
    }

    fn of(&self, id: TransactionId) -> impl DoubleEndedIterator<Item = &Line> {
        self.lines.get(&id).into_iter().flatten()
    }

    fn current(&self, id: TransactionId) -> Option<Statement> {
        self.of(id).next_back().map(|line| line.statement)
    }

    /// The statement most relevant to `key`. In order of preference it wrote, locked, read or
    /// gap-locked the row.
    fn claim(&self, id: TransactionId, key: Key) -> Option<Statement> {
        let strength = |line: &&Line| {
            let is_about = read_by(line.statement).is_some_and(|filter| filter.is_about(key));
            let locks = !matches!(line.statement, Statement::Read(_));
            (line.wrote.iter().any(|(row, _)| *row == key), is_about, locks)
        };
        self.of(id).max_by_key(strength).map(|line| line.statement)
    }

    /// Finds a key that `reader` read and `writer` wrote, with both statements.
    fn dependency(
        &self,
        reader: TransactionId,
        writer: TransactionId,
    ) -> Option<(Key, Statement, Statement)> {
        self.of(writer).find_map(|write| {
            write.wrote.iter().find_map(|(key, values)| {
                let fits =
                    |filter: Filter| values.iter().flatten().any(|it| filter.fits(*key, *it));
                let read =
                    self.of(reader).find(|line| read_by(line.statement).is_some_and(fits))?;
                Some((*key, read.statement, write.statement))
            })
        })
    }

    fn add(
        &mut self,
        id: TransactionId,
        other: TransactionId,
        key: Key,
        both: [Option<Statement>; 2],
    ) {
        if let [Some(own), Some(theirs)] = both {
            self.clashes.push((id, Clash { key, own, other, theirs, cycle: Vec::new() }));
        }
    }
}

impl Engine {
    /// Starts recording statements and accesses for `take_conflict_report`.
    pub fn keep_statements(&mut self) {
        self.keep_accesses();
        self.journal.get_or_insert_default();
    }

    /// Takes the report for the transaction's most recent failure.
    pub fn clash(&mut self, id: TransactionId) -> Option<Clash> {
        let clashes = &mut self.journal.as_mut()?.clashes;
        let (_, clash) = clashes.iter().rfind(|(of, _)| *of == id).cloned()?;
        clashes.retain(|(of, _)| *of != id);
        Some(clash)
    }

    /// Reports that the current statement reached a row that `other` locked or changed.
    pub(super) fn explain(&mut self, id: TransactionId, other: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let key = self.transactions[id.index()].at;
        journal.add(id, other, key, [journal.current(id), journal.claim(other, key)]);
    }

    /// Reports the shortest wait-for cycle from `id` through one of `others`.
    pub(super) fn explain_deadlock(&mut self, id: TransactionId, others: &[TransactionId]) {
        if self.journal.is_none() {
            return;
        }
        let mut paths: Vec<Vec<TransactionId>> =
            others.iter().map(|it| Vec::from([id, *it])).collect();
        let mut at = 0;
        let path = loop {
            let Some(path) = paths.get(at).cloned() else { return };
            let last = path[path.len() - 1];
            let mut next = self.locks.waits_for(last);
            if let Some(running) = &self.transactions[last.index()].running
                && !self.takes_locks(last, running.statement)
            {
                next.extend(running.waits_for);
            }
            if next.contains(&id) {
                break path;
            }
            next.retain(|other| paths.iter().all(|known| !known.contains(other)));
            paths.extend(next.iter().map(|other| [&path[..], &[*other]].concat()));
            at += 1;
        };
        self.explain(id, path[1]);
        if let Some((_, clash)) = self.journal.as_mut().and_then(|it| it.clashes.last_mut()) {
            clash.cycle = path.iter().map(|it| (*it, self.transactions[it.index()].at)).collect();
        }
    }

    /// Reports that `older` needed a row locked by `id`.
    pub(super) fn explain_wound(&mut self, id: TransactionId, older: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let key = self.transactions[older.index()].at;
        journal.add(id, older, key, [journal.claim(id, key), journal.current(older)]);
    }

    pub(super) fn explain_stale(&mut self, id: TransactionId, other: TransactionId, key: Key) {
        let Some(journal) = &mut self.journal else { return };
        journal.add(id, other, key, [journal.claim(id, key), journal.claim(other, key)]);
    }

    /// An SSI victim has an rw-antidependency on a committed writer. Reports the earliest such
    /// writer.
    pub(super) fn explain_dependency(&mut self, id: TransactionId) {
        let Some(journal) = &mut self.journal else { return };
        let committed = |other: &TransactionId| match self.transactions[other.index()].state {
            State::Committed(at) => Some((at, *other)),
            State::Active | State::Aborted => None,
        };
        if let Some((_, other)) = self.conflicts.writers(id).iter().filter_map(committed).min()
            && let Some((key, read, write)) = journal.dependency(id, other)
        {
            journal.add(id, other, key, [Some(read), Some(write)]);
        }
    }
}
