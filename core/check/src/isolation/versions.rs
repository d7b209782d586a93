//! Infers version orders and dependencies from reads, and detects the anomalies that need no cycle
//! search, as in Elle (Kingsbury and Alvaro, 2020). A *hub* is a synthetic graph node that stands
//! for all edges between two sets of transactions.
//!
//! An edge's `Evidence` is the read that proves it. Its `premise_txn` is the transaction that the
//! proof relies on: the writer of the value read or, for a ww edge, the reader that saw the order.
//!
//! `ABSENT` is the value of a key that has not been written. Graph edges refer to transactions by
//! their index in the history.

mod lists;
mod reads;
mod registers;

use super::Anomaly;
use super::blind_writes::Register;
use super::graph::DependencyGraph;
use super::history::{MicroOp, Transaction, TxnHistory, TxnOutcome};
use crate::symbol::Symbol;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct InferredDependencies {
    pub(super) graph: DependencyGraph,
    pub(super) anomalies: Vec<Anomaly>,
    pub(super) committed_count: usize,
    pub(super) unordered: Vec<Register>,
    /// The lists with several unobserved appenders, whose order no read reveals.
    pub(super) unordered_lists: Vec<Register>,
    /// Whether a list read has no place in the version order, because an append was rolled back.
    pub(super) has_unplaced_dirty_read: bool,
}

/// A write is intermediate if its transaction writes the key again.
#[derive(Clone, Copy, Debug)]
struct Write {
    txn: u32,
    /// The position among the accesses of its transaction.
    statement_index: usize,
    is_intermediate: bool,
}

struct Analyzer<'h> {
    history: &'h TxnHistory,
    /// Indexed by key: each value written to it, with its writer, sorted by value.
    writes: Vec<Vec<(Symbol, Write)>>,
    /// Per transaction: whether it is known or inferred to have committed.
    committed: Vec<bool>,
    graph: DependencyGraph,
    anomalies: Vec<Anomaly>,
    has_unplaced_dirty_read: bool,
}

pub(super) fn infer_dependencies(history: &TxnHistory) -> InferredDependencies {
    let count = history.transactions.len();
    let mut writes: Vec<Vec<_>> = Vec::new();
    for (txn, transaction) in (0..).zip(&history.transactions) {
        let is_final_write = |key: Symbol, index: usize| {
            !transaction.accesses[index + 1..]
                .iter()
                .any(|it| it.key() == key && it.written_value().is_some())
        };
        for (index, access) in transaction.accesses.iter().enumerate() {
            if let Some(value) = access.written_value() {
                let key = access.key().0 as usize;
                writes.resize(writes.len().max(key + 1), Vec::new());
                writes[key].push((
                    value,
                    Write {
                        txn,
                        statement_index: index,
                        is_intermediate: !is_final_write(access.key(), index),
                    },
                ));
            }
        }
    }
    for key_writes in &mut writes {
        key_writes.sort_by_key(|(value, _)| *value);
    }
    let mut analyzer = Analyzer {
        history,
        writes,
        committed: history
            .transactions
            .iter()
            .map(|it| it.outcome == TxnOutcome::Committed)
            .collect(),
        graph: DependencyGraph::new(count as u32),
        anomalies: Vec::new(),
        has_unplaced_dirty_read: false,
    };
    analyzer.infer_commits();
    analyzer.check_transactions();
    let unordered_lists = analyzer.infer_list_edges();
    let unordered = analyzer.infer_register_edges();
    analyzer.graph.add_session_and_real_time_edges(&history.transactions, |txn_index| {
        analyzer.committed[txn_index]
    });
    analyzer.graph.build_index();
    let committed_count = analyzer.committed.iter().filter(|it| **it).count();
    InferredDependencies {
        graph: analyzer.graph,
        anomalies: analyzer.anomalies,
        committed_count,
        unordered,
        unordered_lists,
        has_unplaced_dirty_read: analyzer.has_unplaced_dirty_read,
    }
}

impl<'h> Analyzer<'h> {
    /// Transactions whose client saw the commit. Excludes inferred commits, whose reads are
    /// unknown.
    fn acknowledged_transactions(
        &self,
    ) -> impl Iterator<Item = (u32, &'h Transaction)> + use<'_, 'h> {
        let transactions = (0..).zip(&self.history.transactions);
        transactions.filter(|(txn_index, it)| {
            it.outcome == TxnOutcome::Committed && self.committed[*txn_index as usize]
        })
    }

    fn writer(&self, key: Symbol, value: Symbol) -> Option<Write> {
        let writes = self.writes.get(key.0 as usize)?;
        writes
            .get(writes.partition_point(|(written_value, _)| *written_value < value))
            .filter(|(written_value, _)| *written_value == value)
            .map(|(_, write)| *write)
    }

    fn report_once(&mut self, name: &'static str, description: impl FnOnce(&Self) -> String) {
        if !self.anomalies.iter().any(|it| it.name == name) {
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
        format!(
            "T{}",
            self.history.transactions.get(transaction as usize).map_or(0, |it| it.display_id)
        )
    }

    fn symbol(&self, symbol: Symbol) -> &str {
        self.history.symbols.display(symbol)
    }

    /// An indeterminate transaction committed if a committed one read its write.
    fn infer_commits(&mut self) {
        let mut observed = Vec::new();
        for (_, transaction) in self.acknowledged_transactions() {
            for access in &transaction.accesses {
                let (key, values) = match access {
                    MicroOp::ReadList { key, values } => (*key, values.as_slice()),
                    MicroOp::ReadRegister { key, value } => (*key, core::slice::from_ref(value)),
                    MicroOp::Append { .. } | MicroOp::Write { .. } => continue,
                };
                observed.extend(values.iter().filter_map(|value| self.writer(key, *value)));
            }
        }
        for write in observed {
            let txn = write.txn as usize;
            self.committed[txn] |= self.history.transactions[txn].outcome == TxnOutcome::Unknown;
        }
    }

    /// Finds a committed version that was built on an aborted one.
    fn check_dirty_update(&mut self, key: Symbol, previous_writer: u32, next_writer: u32) {
        if self.history.transactions[previous_writer as usize].outcome == TxnOutcome::Aborted
            && self.committed[next_writer as usize]
        {
            self.report_once("dirty-update", |this| {
                let (previous_writer, next_writer) = (this.txn_name(previous_writer), this.txn_name(next_writer));
                format!("{next_writer} updated a version of {} written by {previous_writer}, which aborted", this.symbol(key))
            });
        }
    }

    /// Reports two transactions that read the same version and both wrote the key.
    /// Each update is ((key, version read), transaction index).
    /// A version is identified by a list's length or by the symbol of a register's value.
    fn check_lost_updates(&mut self, mut updates: Vec<((Symbol, u32), u32)>) {
        updates.sort();
        updates.dedup();
        let conflict = updates.windows(2).find(|pair| pair[0].0 == pair[1].0);
        if let Some(&[((key, _), first_txn), (_, second_txn)]) = conflict {
            self.report_once("lost-update", |this| {
                let (first_txn, second_txn) = (this.txn_name(first_txn), this.txn_name(second_txn));
                format!(
                    "{first_txn} and {second_txn} both read the same version of {} and then wrote it",
                    this.symbol(key)
                )
            });
        }
    }
}
