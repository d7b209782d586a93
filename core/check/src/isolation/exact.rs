//! Isolation checking with a known version order, including predicate reads (Adya, 1999).
//!
//! The engine reports which versions each statement saw and in which order versions were written,
//! so nothing is inferred. A write that makes a row match an earlier predicate read is a predicate
//! anti-dependency (a phantom).
//!
//! Edges are write-write (`ww`), write-read (`wr`) or read-write (`rw`) dependencies. The
//! `premise_txn` of an `rw` edge is the writer of the version that was read.
//!
//! Keys and values are interned as `Symbol`s. A version is *installed* if it is the last one of its
//! key that a committed transaction wrote, or the initial one.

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
use core::cell::Cell;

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
    /// Visible versions as (key, number). Other keys were seen as absent.
    pub visible: Vec<(Symbol, u64)>,
    /// False if the reader learned only which rows match, and nothing else of their values.
    pub uses_values: bool,
}

/// A committed transaction's final version of a key.
#[derive(Clone, Copy, Debug)]
struct InstalledVersion {
    writer: Option<u32>,
    value: Symbol,
    number: u64,
}

/// A key's versions in order. The flag in `all` marks each writer's final version.
#[derive(Clone, Debug, Default)]
struct VersionChain {
    all: Vec<(Version, bool)>,
    installed: Vec<InstalledVersion>,
    /// Where the last search of `all` ended.
    all_hint: Cell<usize>,
    /// Where the last search of `installed` ended.
    installed_hint: Cell<usize>,
}

/// Like `partition_point`, but starts at the previous result: reads arrive roughly in version
/// order.
fn galloping_search<T>(items: &[T], hint: &Cell<usize>, is_before: impl Fn(&T) -> bool) -> usize {
    let (mut low, mut high, mut stride) = (hint.get(), hint.get(), 1);
    while low > 0 && !is_before(&items[low - 1]) {
        (low, stride) = (low.saturating_sub(stride), stride * 2);
    }
    while items.get(high).is_some_and(&is_before) {
        (high, stride) = (items.len().min(high + stride), stride * 2);
    }
    hint.set(low + items[low..high].partition_point(is_before));
    hint.get()
}

impl VersionChain {
    /// The version with this number, and whether it is its writer's final one.
    fn find(&self, number: u64) -> Option<(Version, bool)> {
        let index = galloping_search(&self.all, &self.all_hint, |(it, _)| it.number < number);
        self.all.get(index).filter(|(it, _)| it.number == number).copied()
    }

    /// Counts the installed versions with a lower number.
    fn installed_before(&self, number: u64) -> usize {
        galloping_search(&self.installed, &self.installed_hint, |it| it.number < number)
    }
}

struct ExactChecker<'h> {
    history: &'h TxnHistory,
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
    if history.transactions.iter().any(|it| it.return_time != OPEN) {
        checker.graph.add_session_and_real_time_edges(&history.transactions, |index| {
            history.transactions[index].outcome == TxnOutcome::Committed
        });
    }
    checker.graph.build_index();
    let (graph, mut anomalies) = (checker.graph, checker.anomalies);
    let hit_work_limit = cycle::find(history, &graph, &mut anomalies);
    let committed_count =
        history.transactions.iter().filter(|it| it.outcome == TxnOutcome::Committed).count();
    IsolationReport { anomalies, committed_count, hit_work_limit, undecided: Vec::new() }
}

fn version_chains(
    history: &TxnHistory,
    versions: &[Version],
) -> BTreeMap<Symbol, Rc<VersionChain>> {
    let mut keys: BTreeMap<Symbol, Vec<Version>> = BTreeMap::new();
    for version in versions {
        keys.entry(version.key).or_default().push(*version);
    }
    // Per transaction, the last key for which the scan below met one of its retained writes. Keys
    // are scanned one at a time, newest version first, so the first such write is the final one.
    let mut last_key: Vec<Option<Symbol>> = alloc::vec![None; history.transactions.len()];
    let chain = |(key, mut all): (Symbol, Vec<Version>)| {
        if !all.is_sorted_by_key(|version| version.number) {
            all.sort_by_key(|version| version.number);
        }
        let mut chain = VersionChain::default();
        for version in all.into_iter().rev() {
            let writer_last_key =
                version.writer.and_then(|writer| last_key.get_mut(writer as usize));
            let is_final = version.is_retained && writer_last_key.as_deref() != Some(&Some(key));
            if let Some(writer_last_key) = writer_last_key.filter(|_| version.is_retained) {
                *writer_last_key = Some(key);
            }
            if is_final && is_committed(history, version.writer) {
                let Version { writer, value, number, .. } = version;
                chain.installed.push(InstalledVersion { writer, value, number });
            }
            chain.all.push((version, is_final));
        }
        chain.all.reverse();
        chain.installed.reverse();
        (key, Rc::new(chain))
    };
    keys.into_iter().map(chain).collect()
}

fn is_committed(history: &TxnHistory, writer: Option<u32>) -> bool {
    let outcome = |writer: u32| {
        history.transactions.get(writer as usize).map(|transaction| transaction.outcome)
    };
    writer.is_none_or(|writer| outcome(writer) == Some(TxnOutcome::Committed))
}

impl ExactChecker<'_> {
    fn has_committed(&self, writer: Option<u32>) -> bool {
        is_committed(self.history, writer)
    }

    fn txn_name(&self, txn: u32) -> String {
        self.history.transactions.get(txn as usize).map_or_else(String::new, Transaction::name)
    }

    fn add_dependency(
        &mut self,
        (from, to): (Option<u32>, Option<u32>),
        kind: EdgeKind,
        evidence: Evidence,
    ) {
        if let (Some(from), Some(to)) = (from, to) {
            self.graph.add_edge_with_evidence((from, to), kind, evidence);
        }
    }

    /// Records an anomaly, unless one with this name is already recorded. Its only edge is a `wr`
    /// edge on `key`; `from` and `to` are both the reader if there is no writer to point to.
    fn report(
        &mut self,
        name: &'static str,
        (key, [from, to]): (Symbol, [u32; 2]),
        description: String,
    ) {
        if !self.anomalies.iter().any(|it| it.name == name) {
            let key = String::from(self.history.symbols.display(key));
            let edge = DependencyEdge {
                from,
                to,
                kind: DependencyKind::WriteRead,
                key,
                value: String::new(),
                premise_txn: None,
            };
            self.anomalies.push(Anomaly {
                name,
                description,
                cycle: Vec::new(),
                edges: [edge].into(),
            });
        }
    }

    fn add_ww_edges(&mut self) {
        let (versions, graph) = (&self.versions, &mut self.graph);
        for (key, chain) in versions.iter() {
            for pair in chain.installed.windows(2) {
                if let (Some(from), Some(to)) = (pair[0].writer, pair[1].writer) {
                    graph.add_edge((from, to), EdgeKind::Ww, *key, pair[1].value);
                }
            }
        }
    }

    fn check_read<F: Fn(Symbol, Symbol) -> bool>(&mut self, statement: &StatementRead<F>) {
        let all_keys: Vec<Symbol>;
        let keys = match &statement.keys {
            Some(keys) => keys,
            None => {
                all_keys = self.versions.keys().copied().collect();
                &all_keys
            }
        };
        let mut seen = Cow::from(&statement.visible);
        if !seen.is_sorted() {
            seen.to_mut().sort();
        }
        for key in keys.iter().copied() {
            let Some(chain) = self.versions.get(&key).cloned() else { continue };
            let seen = &seen[seen.partition_point(|(seen_key, _)| *seen_key < key)..];
            let seen =
                seen.iter().take_while(|(seen_key, _)| *seen_key == key).map(|(_, number)| *number);
            let newest = seen.clone().max();
            // If a row is deleted after a transaction's snapshot and the transaction reinserts the
            // key, it sees both the old row and its own. Both versions are checked.
            let is_older_match = |number: &u64| {
                let is_match =
                    |it: &Version| it.value != ABSENT && (statement.predicate)(key, it.value);
                Some(*number) != newest && chain.find(*number).is_some_and(|(it, _)| is_match(&it))
            };
            let older_matches: Vec<u64> = seen.filter(is_older_match).collect();
            for seen in older_matches.into_iter().map(Some).chain([newest]) {
                self.check_key_read(statement, (key, &chain), seen);
            }
        }
    }

    /// Checks a statement's read of one key; `seen` is the number of the visible version, if any.
    fn check_key_read<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        statement: &StatementRead<F>,
        (key, chain): (Symbol, &VersionChain),
        seen: Option<u64>,
    ) {
        let is_match = |value: Symbol| value != ABSENT && (statement.predicate)(key, value);
        let installed = &chain.installed;
        let (version, is_final) = match seen.and_then(|seen| chain.find(seen)) {
            Some((version, is_final)) => (Some(version), is_final || version.writer.is_none()),
            None => (None, true),
        };
        // A read by key observes the row whatever its value; a scan observes only matching rows.
        let is_relevant = |value: Symbol| statement.keys.is_some() || is_match(value);
        // Seeing a non-matching version that never committed is still a dirty read if the version
        // hid a committed one that matches.
        let hides_match = |version: &Version| {
            let before =
                chain.installed_before(version.number).checked_sub(1).map(|index| installed[index]);
            !(version.is_retained && self.has_committed(version.writer))
                && before.is_some_and(|it| is_match(it.value))
        };
        let other_txn_version = version.filter(|it| it.writer != Some(statement.reader));
        if let Some(version) =
            other_txn_version.filter(|it| is_relevant(it.value) || hides_match(it))
        {
            self.check_dirty_read(statement.reader, &version, is_final);
        }
        // Even a deleted key has a visible version, so seeing none contradicts an initial version.
        let initial_match =
            installed.first().filter(|it| it.writer.is_none() && is_match(it.value));
        if version.is_none() && initial_match.is_some() {
            let (row, reader) =
                (self.history.symbols.display(key), self.txn_name(statement.reader));
            let description =
                format!("{reader} read {row} as absent, although it exists in the initial state");
            self.report("unwritten-read", (key, [statement.reader, statement.reader]), description);
            if statement.keys.is_none() && installed.iter().all(|it| is_match(it.value)) {
                let description = format!(
                    "a predicate read by {reader} missed {row}, although all of its \
                     versions match"
                );
                self.report(
                    "predicate-read-miss",
                    (key, [statement.reader, statement.reader]),
                    description,
                );
            }
        }
        // Reading one's own write adds no dependency.
        if version.is_some_and(|version| version.writer == Some(statement.reader)) {
            return;
        }
        // Intermediate and rolled-back versions fall between installed ones.
        let next = version.map_or(0, |version| chain.installed_before(version.number + 1));
        let (past, future) = installed.split_at(next);
        let uninstalled =
            version.filter(|it| past.last().is_none_or(|last| last.number != it.number));
        let uninstalled = uninstalled.map(|Version { writer, value, number, .. }| {
            InstalledVersion { writer, value, number }
        });
        self.add_read_edges(statement, key, (past, uninstalled, future));
    }

    /// Orders the reader after the writer of the version it saw and before the next writer. `past`
    /// and `future` are the installed versions up to and after the one seen; `uninstalled` is the
    /// version seen if it was intermediate or rolled back.
    fn add_read_edges<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        statement: &StatementRead<F>,
        key: Symbol,
        (past, uninstalled, future): (
            &[InstalledVersion],
            Option<InstalledVersion>,
            &[InstalledVersion],
        ),
    ) {
        let reader = Some(statement.reader);
        let is_match =
            |it: &InstalledVersion| it.value != ABSENT && (statement.predicate)(key, it.value);
        let (seen, statement_index) = (
            uninstalled.as_ref().or(past.last()),
            self.statement_counts[statement.reader as usize] as usize,
        );
        let evidence = |value| Evidence {
            key,
            value,
            statement_index,
            premise_txn: seen.and_then(|it| it.writer),
        };
        let seen_match = seen.filter(|seen| is_match(seen));
        if let Some(seen) = seen_match.filter(|_| statement.uses_values) {
            self.add_dependency((seen.writer, reader), EdgeKind::Wr, evidence(seen.value));
            if let Some(next) = future.first() {
                self.add_dependency((reader, next.writer), EdgeKind::Rw, evidence(seen.value));
            }
            return;
        }
        // The reader knows only whether the row matched. It follows the last write that changed this
        // and precedes the next one. A row that has always matched began to do so with its insert.
        let has_other_result =
            |version: &InstalledVersion| is_match(version) != seen_match.is_some();
        let newest_first = || uninstalled.iter().chain(past.iter().rev());
        let mut pairs = newest_first().zip(newest_first().skip(1));
        let last_change =
            pairs.find(|(_, before)| has_other_result(before)).map(|(after, _)| after);
        let insert = seen_match.map(|seen| past.first().unwrap_or(seen));
        if let Some(change) = last_change.or(insert) {
            self.add_dependency((change.writer, reader), EdgeKind::Wr, evidence(change.value));
        }
        if let Some(next) = future.iter().find(|version| has_other_result(version)) {
            self.add_dependency((reader, next.writer), EdgeKind::PredicateRw, evidence(next.value));
        }
    }

    /// Reports aborted reads (G1a) and intermediate reads (G1b).
    fn check_dirty_read(&mut self, reader: u32, version: &Version, is_final: bool) {
        let Some(writer) = version.writer else { return };
        let symbols = &self.history.symbols;
        let (key, value) = (symbols.display(version.key), symbols.display(version.value));
        let read = format!("{} read {key} = {value}", self.txn_name(reader));
        let wr_edge = (version.key, [writer, reader]);
        let outcome = self.history.transactions.get(writer as usize).map(|it| it.outcome);
        if outcome == Some(TxnOutcome::Aborted) || !version.is_retained {
            let description =
                format!("{}, which {} wrote and then rolled back", read, self.txn_name(writer));
            self.report("G1a", wr_edge, description);
        } else if !is_final && self.has_committed(version.writer) {
            let description =
                format!("{}, an intermediate write of {}", read, self.txn_name(writer));
            self.report("G1b", wr_edge, description);
        }
    }

    /// Reports a transaction that read a key and then overwrote an intervening write.
    fn check_lost_updates<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        versions: &[Version],
        statements: &[StatementRead<F>],
    ) {
        // (key, overwritten transaction, overwriting transaction).
        let mut lost_update: Option<(Symbol, u32, u32)> = None;
        // Each transaction's highest version number bounds the search for its write.
        let mut max_versions = alloc::vec![0; self.history.transactions.len()];
        for version in versions {
            if let Some(max_version) =
                version.writer.and_then(|writer| max_versions.get_mut(writer as usize))
            {
                *max_version = version.number.max(*max_version);
            }
        }
        for statement in statements.iter().filter(|read| read.keys.is_some() && read.uses_values) {
            let max_version = max_versions.get(statement.reader as usize).copied().unwrap_or(0);
            for (key, number) in
                statement.visible.iter().filter(|(_, number)| *number < max_version)
            {
                let Some(chain) = self.versions.get(key) else { continue };
                let later = chain.installed[chain.installed_before(number + 1)..].windows(2);
                let own_write = later
                    .take_while(|pair| pair[1].number <= max_version)
                    .find(|pair| pair[1].writer == Some(statement.reader));
                // A read of one's own write, later rolled back to a savepoint, depends on no one.
                if let Some(other) = own_write.and_then(|pair| pair[0].writer)
                    && let Some((seen, _)) = chain.find(*number)
                    && seen.value != ABSENT
                    && seen.writer != Some(statement.reader)
                {
                    lost_update =
                        lost_update.into_iter().chain([(*key, other, statement.reader)]).min();
                }
            }
        }
        if let Some((key, other, writer)) = lost_update {
            let (other_name, name) = (self.txn_name(other), self.txn_name(writer));
            let description = format!(
                "{name} read {} before {other_name} wrote it, then overwrote that write",
                self.history.symbols.display(key)
            );
            let key = String::from(self.history.symbols.display(key));
            let edges = [
                (writer, other, DependencyKind::ReadWrite),
                (other, writer, DependencyKind::WriteWrite),
            ];
            let edges = edges.map(|(from, to, kind)| DependencyEdge {
                from,
                to,
                kind,
                key: key.clone(),
                value: String::new(),
                premise_txn: None,
            });
            self.anomalies.push(Anomaly {
                name: "lost-update",
                description,
                cycle: Vec::new(),
                edges: edges.into(),
            });
        }
    }
}
