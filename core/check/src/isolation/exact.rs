//! Isolation checking with a known version order, including predicate reads (Adya, 1999).
//!
//! The database reports in which order versions were written and which of them each statement saw,
//! so nothing has to be inferred. A version is *installed* if it is the last one of its key that a
//! committed transaction wrote, or the initial one. Consecutive installed versions give the `ww`
//! edges. A read gives a `wr` edge from the writer of the version that it saw, and an `rw` edge to
//! the writer of the next one.
//!
//! A statement also learns something about the rows that it does not return: that they do not
//! match. It depends only on the writes that change this. For example, let T1 select the rows with
//! `value > 10` while `x` is 5. A later write of `x = 7` creates no edge, but a write of `x = 20`
//! is a phantom and gets a predicate `rw` edge from T1.
//!
//! Dirty reads and lost updates are reported directly, and `cycle` finds the other anomalies. The
//! parent module defines the terms.

mod chain;
mod lost_update;

use super::graph::{DependencyGraph, EdgeKind, Evidence};
use super::{
    Anomaly, DependencyEdge, DependencyKind, IsolationReport, Transaction, TxnHistory, TxnOutcome,
    cycle,
};
use crate::history::OPEN;
use crate::symbol::{ABSENT, Symbol};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use chain::{ChainEntry, InstalledVersion, VersionChain, version_chains};

/// One write of a key, whether or not its transaction committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    /// Transaction index; `None` for the initial version.
    pub writer: Option<u32>,
    pub key: Symbol,
    /// Increases with each version of the key.
    pub number: u64,
    /// `ABSENT` for a deletion.
    pub value: Symbol,
    /// False if undone while its transaction went on, as by a rollback to a savepoint.
    pub is_retained: bool,
}

/// A statement's read, by key or by predicate. A transaction's reads must be listed in statement
/// order.
#[derive(Clone, Debug)]
pub struct StatementRead<F> {
    /// Transaction index.
    pub reader: u32,
    /// `None` for a scan of all keys.
    pub keys: Option<Vec<Symbol>>,
    /// Whether a key and value match the read.
    pub predicate: F,
    /// Keys without a visible version were seen as absent.
    pub visible: Vec<VisibleVersion>,
    /// False if the reader learned only which rows match, and nothing else of their values.
    pub uses_values: bool,
}

/// A version that a statement could see. Ordered by key, then by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VisibleVersion {
    pub key: Symbol,
    /// The `number` of the [`Version`].
    pub number: u64,
}

impl<F: Fn(Symbol, Symbol) -> bool> StatementRead<F> {
    /// Whether a row exists and satisfies the predicate.
    fn matches(&self, key: Symbol, value: Symbol) -> bool {
        value != ABSENT && (self.predicate)(key, value)
    }
}

/// The place of a read in its key's version order.
#[derive(Clone, Copy)]
struct ReadPosition<'c> {
    /// The installed versions up to the one that was seen.
    past: &'c [InstalledVersion],
    /// The version that was seen, if it is intermediate or uncommitted and so not in `past`.
    uninstalled: Option<InstalledVersion>,
    /// The installed versions after the one that was seen.
    future: &'c [InstalledVersion],
}

/// The dependencies and anomalies that `check_exact` has found so far.
struct ExactChecker<'h> {
    history: &'h TxnHistory,
    /// The `Rc` lets a check hold on to a chain while it adds edges.
    versions: BTreeMap<Symbol, Rc<VersionChain>>,
    graph: DependencyGraph,
    anomalies: Vec<Anomaly>,
    /// Per transaction, the number of statements checked so far.
    statement_counts: Vec<u32>,
}

/// Finds anomalies from `versions` and `statements`. `history` supplies each transaction's outcome,
/// session and times; the reads and writes that it lists are ignored.
#[must_use]
pub fn check_exact<F: Fn(Symbol, Symbol) -> bool>(
    history: &TxnHistory,
    versions: &[Version],
    statements: &[StatementRead<F>],
) -> IsolationReport {
    let graph = DependencyGraph::new(history.transactions.len() as u32);
    let (chains, anomalies) = (version_chains(history, versions), Vec::new());
    let statement_counts = alloc::vec![0; history.transactions.len()];
    let mut checker =
        ExactChecker { history, versions: chains, graph, anomalies, statement_counts };
    checker.add_ww_edges();
    for statement in statements {
        if checker.has_committed(Some(statement.reader)) {
            checker.check_read(statement);
            checker.statement_counts[statement.reader as usize] += 1;
        }
    }
    checker.check_lost_updates(versions, statements);
    // Add session-order and real-time edges if any transaction has a known return time. `OPEN`
    // stands for an unknown one.
    if history.transactions.iter().any(|txn| txn.return_time != OPEN) {
        checker.graph.add_session_and_real_time_edges(&history.transactions, |index| {
            history.transactions[index].outcome == TxnOutcome::Committed
        });
    }
    checker.graph.build_index();
    let (graph, mut anomalies) = (checker.graph, checker.anomalies);
    let hit_work_limit = cycle::find(history, &graph, &mut anomalies);
    let committed_count =
        history.transactions.iter().filter(|txn| txn.outcome == TxnOutcome::Committed).count();
    let mut report =
        IsolationReport { anomalies, committed_count, hit_work_limit, undecided: Vec::new() };
    report.account_for_fractured_reads();
    report
}

/// The initial version, which has no writer, counts as committed.
fn is_committed(history: &TxnHistory, writer: Option<u32>) -> bool {
    let outcome = |writer: u32| {
        history.transactions.get(writer as usize).map(|transaction| transaction.outcome)
    };
    writer.is_none_or(|writer| outcome(writer) == Some(TxnOutcome::Committed))
}

/// Whether `seen`, a version that does not match, hid an installed one that does. Reading it is
/// then dirty if it was never installed, although the statement did not return the row.
///
/// The exception is an intermediate version whose writer went on to install another non-matching
/// one, which gives the same result.
fn hides_match<F: Fn(Symbol, Symbol) -> bool>(
    statement: &StatementRead<F>,
    chain: &VersionChain,
    seen: Version,
) -> bool {
    let is_match = |version: &InstalledVersion| statement.matches(seen.key, version.value);
    let (earlier, later) = chain.installed.split_at(chain.installed_before(seen.number));
    if !earlier.last().is_some_and(is_match) {
        return false;
    }
    let final_write = later.iter().find(|version| version.writer == seen.writer);
    let has_same_result = seen.is_retained && final_write.is_some_and(|write| !is_match(write));
    !has_same_result
}

impl ExactChecker<'_> {
    fn has_committed(&self, writer: Option<u32>) -> bool {
        is_committed(self.history, writer)
    }

    fn txn_name(&self, txn: u32) -> String {
        self.history.transactions.get(txn as usize).map_or_else(String::new, Transaction::name)
    }

    /// Adds an edge, unless one of its ends is the missing writer of an initial version.
    fn add_dependency(
        &mut self,
        from: Option<u32>,
        to: Option<u32>,
        kind: EdgeKind,
        evidence: Evidence,
    ) {
        if let (Some(from), Some(to)) = (from, to) {
            self.graph.add_edge_with_evidence(from, to, kind, evidence);
        }
    }

    /// Records a forbidden read, unless an anomaly with this name is already recorded. Its only
    /// edge is the `wr` edge on `key`. If there is no writer to point to, `writer` is the reader.
    fn report_read(
        &mut self,
        name: &'static str,
        key: Symbol,
        writer: u32,
        reader: u32,
        description: String,
    ) {
        if !self.anomalies.iter().any(|anomaly| anomaly.name == name) {
            let edges =
                Vec::from([self.plain_edge(writer, reader, DependencyKind::WriteRead, key)]);
            self.anomalies.push(Anomaly { name, description, cycle: Vec::new(), edges });
        }
    }

    /// An edge of an anomaly that is found without the cycle search.
    fn plain_edge(&self, from: u32, to: u32, kind: DependencyKind, key: Symbol) -> DependencyEdge {
        let key = String::from(self.history.symbols.display(key));
        DependencyEdge { from, to, kind, key, value: String::new(), premise_txn: None }
    }

    fn add_ww_edges(&mut self) {
        let (versions, graph) = (&self.versions, &mut self.graph);
        for (key, chain) in versions.iter() {
            for pair in chain.installed.windows(2) {
                if let (Some(from), Some(to)) = (pair[0].writer, pair[1].writer) {
                    graph.add_edge(from, to, EdgeKind::Ww, *key, pair[1].value);
                }
            }
        }
    }

    /// Checks a statement's read of each key that it covers.
    fn check_read<F: Fn(Symbol, Symbol) -> bool>(&mut self, statement: &StatementRead<F>) {
        let all_keys: Vec<Symbol>;
        let keys = match &statement.keys {
            Some(keys) => keys,
            None => {
                all_keys = self.versions.keys().copied().collect();
                &all_keys
            }
        };
        let mut visible = Cow::from(&statement.visible);
        if !visible.is_sorted() {
            visible.to_mut().sort();
        }
        for key in keys.iter().copied() {
            let Some(chain) = self.versions.get(&key).cloned() else { continue };
            let from_key = &visible[visible.partition_point(|version| version.key < key)..];
            let of_key = from_key.iter().take_while(|version| version.key == key);
            let numbers = of_key.map(|version| version.number);
            let newest = numbers.clone().max();
            // If a row is deleted after a transaction's snapshot and the transaction reinserts the
            // key, it sees both the old row and its own. Both versions are checked.
            for older in numbers.filter(|number| Some(*number) != newest) {
                if chain
                    .find(older)
                    .is_some_and(|entry| statement.matches(key, entry.version.value))
                {
                    self.check_key_read(statement, key, &chain, Some(older));
                }
            }
            self.check_key_read(statement, key, &chain, newest);
        }
    }

    /// Checks a statement's read of one key; `seen` is the number of the visible version, if any.
    fn check_key_read<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        statement: &StatementRead<F>,
        key: Symbol,
        chain: &VersionChain,
        seen: Option<u64>,
    ) {
        let entry = seen.and_then(|number| chain.find(number));
        let Some(ChainEntry { version, is_final }) = entry else {
            self.check_missing_row(statement, key, chain);
            let position = ReadPosition { past: &[], uninstalled: None, future: &chain.installed };
            self.add_read_edges(statement, key, position);
            return;
        };
        // Reading one's own write is never dirty and adds no dependency.
        if version.writer == Some(statement.reader) {
            return;
        }

        // A read by key observes the row whatever its value; a scan observes only matching rows.
        let is_observed = statement.keys.is_some() || statement.matches(key, version.value);
        if is_observed || hides_match(statement, chain, version) {
            self.check_dirty_read(statement.reader, &version, is_final);
        }

        // Intermediate and rolled-back versions fall between installed ones.
        let Version { writer, value, number, .. } = version;
        let (past, future) = chain.installed.split_at(chain.installed_before(number + 1));
        let is_installed = past.last().is_some_and(|last| last.number == number);
        let uninstalled = (!is_installed).then_some(InstalledVersion { writer, value, number });
        self.add_read_edges(statement, key, ReadPosition { past, uninstalled, future });
    }

    /// Checks a statement that saw no version of `key`. Even a deleted key has a visible version,
    /// so that contradicts an initial version which the statement would have returned.
    fn check_missing_row<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        statement: &StatementRead<F>,
        key: Symbol,
        chain: &VersionChain,
    ) {
        let is_match = |version: &InstalledVersion| statement.matches(key, version.value);
        let initial = chain.installed.first().filter(|version| version.writer.is_none());
        if !initial.is_some_and(is_match) {
            return;
        }
        let txn = statement.reader;
        let (row, reader) = (self.history.symbols.display(key), self.txn_name(txn));
        let description =
            format!("{reader} read {row} as absent, although it exists in the initial state");
        self.report_read("unwritten-read", key, txn, txn, description);
        if statement.keys.is_none() && chain.installed.iter().all(is_match) {
            let description = format!(
                "a predicate read by {reader} missed {row}, although all of its versions match"
            );
            self.report_read("predicate-read-miss", key, txn, txn, description);
        }
    }

    /// Orders the reader after the writer of the version that it saw and before the next writer.
    fn add_read_edges<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        statement: &StatementRead<F>,
        key: Symbol,
        position: ReadPosition<'_>,
    ) {
        let ReadPosition { past, uninstalled, future } = position;
        let reader = Some(statement.reader);
        let is_match = |version: &InstalledVersion| statement.matches(key, version.value);
        let seen = uninstalled.as_ref().or(past.last());
        let statement_index = self.statement_counts[statement.reader as usize] as usize;
        let evidence = |value| Evidence {
            key,
            value,
            statement_index,
            premise_txn: seen.and_then(|version| version.writer),
        };
        let seen_match = seen.filter(|seen| is_match(seen));
        // A reader that used the value depends on exactly this version, so any later write
        // conflicts.
        if statement.uses_values
            && let Some(seen) = seen_match
        {
            self.add_dependency(seen.writer, reader, EdgeKind::Wr, evidence(seen.value));
            if let Some(next) = future.first() {
                self.add_dependency(reader, next.writer, EdgeKind::Rw, evidence(seen.value));
            }
            return;
        }
        // The reader knows only whether the row matched. It follows the last write that changed
        // this and precedes the next one. For example, let the filter be `value > 10`, the versions
        // 20, 5, 7, 8 and 30, and the version seen 7. The reader then follows the writer of 5 and
        // precedes that of 30.
        let has_other_result =
            |version: &InstalledVersion| is_match(version) != seen_match.is_some();
        let newest_first = || uninstalled.iter().chain(past.iter().rev());
        // Pair each version with its predecessor, going back from the one that was seen.
        let mut pairs = newest_first().zip(newest_first().skip(1));
        let last_change =
            pairs.find(|(_, before)| has_other_result(before)).map(|(after, _)| after);
        // A row that has always matched began to do so with its first version. One that has never
        // matched depends on no earlier write.
        let insert = seen_match.map(|seen| past.first().unwrap_or(seen));
        if let Some(change) = last_change.or(insert) {
            self.add_dependency(change.writer, reader, EdgeKind::Wr, evidence(change.value));
        }
        if let Some(next) = future.iter().find(|version| has_other_result(version)) {
            self.add_dependency(reader, next.writer, EdgeKind::PredicateRw, evidence(next.value));
        }
    }

    /// Reports aborted reads (G1a) and intermediate reads (G1b).
    fn check_dirty_read(&mut self, reader: u32, version: &Version, is_final: bool) {
        let Some(writer) = version.writer else { return };
        let symbols = &self.history.symbols;
        let (key, value) = (symbols.display(version.key), symbols.display(version.value));
        let read = format!("{} read {key} = {value}", self.txn_name(reader));

        let outcome = self.history.transactions.get(writer as usize).map(|txn| txn.outcome);
        if outcome == Some(TxnOutcome::Aborted) || !version.is_retained {
            let description =
                format!("{read}, which {} wrote and then rolled back", self.txn_name(writer));
            self.report_read("G1a", version.key, writer, reader, description);
        } else if !is_final && self.has_committed(version.writer) {
            let description = format!("{read}, an intermediate write of {}", self.txn_name(writer));
            self.report_read("G1b", version.key, writer, reader, description);
        }
    }
}
