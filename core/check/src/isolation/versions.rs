//! Infers the dependencies between transactions from the values that they read, as Elle does
//! (Kingsbury and Alvaro, 2020).
//!
//! Clients see neither versions nor their order. But if each value is written to a key only once, a
//! value identifies its writer. For example, if T3 reads `x = 7` and only T1 wrote 7 to `x`, there
//! is a `wr` edge from T1 to T3. T1 must then also have committed, even if its client never learned
//! that.
//!
//! This module indexes the writes and infers such commits. `reads` then reports the reads that are
//! wrong in themselves, and `lists` and `registers` infer the version orders and the edges. The
//! parent module defines the terms.

mod lists;
mod reads;
mod registers;

use super::Anomaly;
use super::blind_writes::Register;
use super::graph::DependencyGraph;
use super::history::{MicroOp, TxnHistory, TxnOutcome};
use crate::symbol::Symbol;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Everything that the reads of a history reveal.
#[derive(Clone, Debug, Default)]
pub(super) struct InferredDependencies {
    pub(super) graph: DependencyGraph,
    /// The anomalies that need no cycle search.
    pub(super) anomalies: Vec<Anomaly>,
    /// Includes the inferred commits.
    pub(super) committed_count: usize,
    /// The registers whose version order remains open.
    pub(super) unordered_registers: Vec<Register>,
    /// The lists with several unobserved appenders, whose order no read reveals.
    pub(super) unordered_lists: Vec<Register>,
    /// Whether a list read has no place in the version order, because an append was rolled back.
    pub(super) has_unplaced_dirty_read: bool,
}

/// A value and the access that wrote it.
#[derive(Clone, Copy, Debug)]
struct Write {
    value: Symbol,
    txn: u32,
    /// The position among the accesses of its transaction.
    statement_index: usize,
    /// Whether the transaction writes the key again.
    is_intermediate: bool,
}

/// A transaction that read a version of a key and also wrote the key. The derived order brings
/// the updates of one version together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReadModifyWrite {
    key: Symbol,
    /// Identifies the version read: a list's length, or the symbol of a register's value.
    version: u32,
    txn: u32,
}

/// A transaction whose client saw it commit, so that the results of its reads are known.
#[derive(Clone, Copy)]
struct AcknowledgedTxn<'h> {
    txn: u32,
    accesses: &'h [MicroOp],
}

/// The state that the steps of the inference share.
struct Analyzer<'h> {
    history: &'h TxnHistory,
    /// Indexed by key: the writes to it, sorted by value.
    writes: Vec<Vec<Write>>,
    /// Per transaction: whether it is known or inferred to have committed.
    committed: Vec<bool>,
    graph: DependencyGraph,
    anomalies: Vec<Anomaly>,
    has_unplaced_dirty_read: bool,
}

/// Builds `Analyzer::writes`.
fn index_writes(history: &TxnHistory) -> Vec<Vec<Write>> {
    let mut writes: Vec<Vec<Write>> = Vec::new();
    for (txn, transaction) in (0..).zip(&history.transactions) {
        for (statement_index, access) in transaction.accesses.iter().enumerate() {
            let Some(value) = access.written_value() else { continue };
            let key = access.key();
            let mut later = transaction.accesses[statement_index + 1..].iter();
            let is_intermediate =
                later.any(|other| other.key() == key && other.written_value().is_some());
            let key_index = key.0 as usize;
            writes.resize(writes.len().max(key_index + 1), Vec::new());
            writes[key_index].push(Write { value, txn, statement_index, is_intermediate });
        }
    }
    for key_writes in &mut writes {
        key_writes.sort_by_key(|write| write.value);
    }
    writes
}

/// Builds the dependency graph, ready for searching, and reports the anomalies met on the way.
pub(super) fn infer_dependencies(history: &TxnHistory) -> InferredDependencies {
    let transactions = &history.transactions;
    let mut analyzer = Analyzer {
        history,
        writes: index_writes(history),
        committed: transactions.iter().map(|txn| txn.outcome == TxnOutcome::Committed).collect(),
        graph: DependencyGraph::new(transactions.len() as u32),
        anomalies: Vec::new(),
        has_unplaced_dirty_read: false,
    };
    analyzer.infer_commits();
    analyzer.check_transactions();
    let unordered_lists = analyzer.infer_list_edges();
    let unordered_registers = analyzer.infer_register_edges();
    analyzer.graph.add_session_and_real_time_edges(&history.transactions, |txn_index| {
        analyzer.committed[txn_index]
    });
    analyzer.graph.build_index();
    let committed_count = analyzer.committed.iter().filter(|is_committed| **is_committed).count();
    InferredDependencies {
        graph: analyzer.graph,
        anomalies: analyzer.anomalies,
        committed_count,
        unordered_registers,
        unordered_lists,
        has_unplaced_dirty_read: analyzer.has_unplaced_dirty_read,
    }
}

impl<'h> Analyzer<'h> {
    /// Transactions whose client saw the commit. Excludes inferred commits, whose reads are
    /// unknown.
    fn acknowledged_transactions(&self) -> impl Iterator<Item = AcknowledgedTxn<'h>> + use<'_, 'h> {
        let transactions = (0..).zip(&self.history.transactions);
        transactions
            .filter(|(_, transaction)| transaction.outcome == TxnOutcome::Committed)
            .map(|(txn, transaction)| AcknowledgedTxn { txn, accesses: &transaction.accesses })
    }

    /// The write of `value` to `key`, or `None` if no transaction made one.
    fn writer(&self, key: Symbol, value: Symbol) -> Option<Write> {
        let writes = self.writes.get(key.0 as usize)?;
        let index = writes.partition_point(|write| write.value < value);
        writes.get(index).copied().filter(|write| write.value == value)
    }

    /// Records an anomaly, unless one with this name is already recorded. The description is built
    /// only if it is needed.
    fn report_once(&mut self, name: &'static str, description: impl FnOnce(&Self) -> String) {
        if !self.anomalies.iter().any(|anomaly| anomaly.name == name) {
            let description = description(self);
            self.anomalies.push(Anomaly {
                name,
                description,
                cycle: Vec::new(),
                edges: Vec::new(),
            });
        }
    }

    fn txn_name(&self, transaction: u32) -> String {
        let txn = self.history.transactions.get(transaction as usize);
        format!("T{}", txn.map_or(0, |txn| txn.display_id))
    }

    fn symbol(&self, symbol: Symbol) -> &str {
        self.history.symbols.display(symbol)
    }

    /// An indeterminate transaction committed if a committed one read its write.
    fn infer_commits(&mut self) {
        let mut observed = Vec::new();
        for AcknowledgedTxn { accesses, .. } in self.acknowledged_transactions() {
            for access in accesses {
                let Some(values) = access.values_read() else { continue };
                let key = access.key();
                observed.extend(values.iter().filter_map(|value| self.writer(key, *value)));
            }
        }
        for write in observed {
            let txn = write.txn as usize;
            self.committed[txn] |= self.history.transactions[txn].outcome == TxnOutcome::Unknown;
        }
    }

    /// Reports a committed version that was built on an aborted one.
    fn check_dirty_update(&mut self, key: Symbol, previous_writer: u32, next_writer: u32) {
        if self.history.transactions[previous_writer as usize].outcome == TxnOutcome::Aborted
            && self.committed[next_writer as usize]
        {
            self.report_once("dirty-update", |analyzer| {
                let (previous, next) =
                    (analyzer.txn_name(previous_writer), analyzer.txn_name(next_writer));
                let key = analyzer.symbol(key);
                format!("{next} updated a version of {key} written by {previous}, which aborted")
            });
        }
    }

    /// Reports two transactions that read the same version and both wrote the key.
    fn check_lost_updates(&mut self, mut updates: Vec<ReadModifyWrite>) {
        updates.sort();
        updates.dedup();
        let version_read = |update: ReadModifyWrite| (update.key, update.version);
        let conflict =
            updates.windows(2).find(|pair| version_read(pair[0]) == version_read(pair[1]));
        if let Some(&[first, second]) = conflict {
            self.report_once("lost-update", |analyzer| {
                let key = analyzer.symbol(first.key);
                let (first, second) = (analyzer.txn_name(first.txn), analyzer.txn_name(second.txn));
                format!(
                    "{first} and {second} both read the same version of {key} and then wrote it"
                )
            });
        }
    }
}
