//! Infers version orders and dependencies from reads, and detects the anomalies that need no cycle
//! search, as in Elle (Kingsbury and Alvaro, 2020). A *hub* is a synthetic graph node that stands
//! for all edges between two sets of transactions.
//!
//! An edge's `Evidence` is the read that proves it. Its `premise_txn` is the transaction that the
//! proof relies on: the writer of the value read or, for a ww edge, the reader that saw the order.
//!
//! `ABSENT` is the value of a key that has not been written. Graph edges refer to transactions by
//! their index in the history.

use super::Anomaly;
use super::blind_writes::Register;
use super::graph::{DependencyGraph, EdgeKind, Evidence};
use super::history::{MicroOp, Transaction, TxnHistory, TxnOutcome};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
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

/// A transaction, with evidence of the last list element it wrote or read.
type EdgeSource = (u32, Evidence);

/// Transaction index, statement index and the list read.
type ListRead<'h> = (u32, usize, &'h [Symbol]);

/// A write is intermediate if its transaction writes the key again.
#[derive(Clone, Copy, Debug)]
struct Write {
    txn: u32,
    /// The position among the accesses of its transaction.
    statement_index: usize,
    is_intermediate: bool,
}

/// Every reader of a list's longest version precedes every *unobserved appender*, a transaction
/// whose element no read contains. Above this many such edges, a hub replaces them.
const MAX_DIRECT_EDGES: usize = 4_096;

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

    /// Checks each transaction's internal consistency and the origin of the values it read.
    fn check_transactions(&mut self) {
        let transactions: Vec<_> = self.acknowledged_transactions().collect();
        for (txn_index, transaction) in transactions {
            // Per key: the whole expected value (true), or only the suffix this transaction
            // appended (false).
            let mut expected_by_key: BTreeMap<Symbol, (bool, Vec<Symbol>)> = BTreeMap::new();
            for (index, access) in transaction.accesses.iter().enumerate() {
                self.check_future_read(txn_index, access, &transaction.accesses[index + 1..]);
                match access {
                    MicroOp::Append { key, value } => {
                        expected_by_key.entry(*key).or_default().1.push(*value);
                    }
                    MicroOp::Write { key, value } => {
                        expected_by_key.insert(*key, (true, Vec::from([*value])));
                    }
                    MicroOp::ReadList { key, values } => {
                        if let Some((is_complete, expected)) = expected_by_key.get(key) {
                            let consistent = if *is_complete {
                                values == expected
                            } else {
                                values.ends_with(expected)
                            };
                            if !consistent {
                                self.report_internal_inconsistency(txn_index, *key);
                                self.check_own_appends(txn_index, index, values);
                            }
                        }
                        expected_by_key.insert(*key, (true, values.clone()));
                        self.check_read(txn_index, *key, values);
                    }
                    MicroOp::ReadRegister { key, value } => {
                        if expected_by_key
                            .get(key)
                            .is_some_and(|(_, expected)| expected.last() != Some(value))
                        {
                            self.report_internal_inconsistency(txn_index, *key);
                            if self.earlier_own_writes(txn_index, index).next().is_some() {
                                self.report_missed_own_write(txn_index, *key);
                            }
                        }
                        expected_by_key.insert(*key, (true, Vec::from([*value])));
                        if *value != ABSENT {
                            self.check_read(txn_index, *key, core::slice::from_ref(value));
                        }
                    }
                }
            }
        }
    }

    /// Reports a read of a value that the same transaction writes later.
    fn check_future_read(&mut self, txn_index: u32, read: &MicroOp, later: &[MicroOp]) {
        let (key, values) = match read {
            MicroOp::ReadList { key, values } => (*key, values.as_slice()),
            MicroOp::ReadRegister { key, value } => (*key, core::slice::from_ref(value)),
            MicroOp::Append { .. } | MicroOp::Write { .. } => return,
        };
        let mut written =
            later.iter().filter(|it| it.key() == key).filter_map(MicroOp::written_value);
        if let Some(value) = written.find(|value| *value != ABSENT && values.contains(value)) {
            self.report_once("future-read", |this| {
                let (key, value) = (this.symbol(key), this.symbol(value));
                format!(
                    "{} read {key} = {value}, a value that it only writes later",
                    this.txn_name(txn_index)
                )
            });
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

    /// Reports a cycle in a register's version order. `predecessors` maps (key, writer) to the
    /// previous version's writer.
    fn check_cyclic_versions(&mut self, predecessors: &BTreeMap<(Symbol, u32), u32>) {
        // Maps each visited write to the start of the walk that first reached it. A walk that ends
        // at one of its own writes has found a cycle.
        let mut reached_from: BTreeMap<(Symbol, u32), u32> = BTreeMap::new();
        for &(key, start) in predecessors.keys() {
            let mut txn_index = start;
            while let Some(next) = predecessors
                .get(&(key, txn_index))
                .filter(|_| !reached_from.contains_key(&(key, txn_index)))
            {
                reached_from.insert((key, txn_index), start);
                txn_index = *next;
            }
            if reached_from.get(&(key, txn_index)) == Some(&start) {
                return self.report_once("cyclic-versions", |this| {
                    format!(
                        "the version order of {} has a cycle through the write by {}",
                        this.symbol(key),
                        this.txn_name(txn_index)
                    )
                });
            }
        }
    }

    fn report_internal_inconsistency(&mut self, txn_index: u32, key: Symbol) {
        self.report_once("internal", |this| {
            format!(
                "{}'s read of {} contradicts its own earlier reads or writes",
                this.txn_name(txn_index),
                this.symbol(key)
            )
        });
    }

    /// The values that a transaction wrote to the key of its access `index` before that access.
    fn earlier_own_writes(
        &self,
        txn_index: u32,
        index: usize,
    ) -> impl Iterator<Item = Symbol> + use<'h> {
        let history: &'h TxnHistory = self.history;
        let accesses = &history.transactions[txn_index as usize].accesses;
        let key = accesses[index].key();
        let on_key = accesses[..index].iter().filter(move |access| access.key() == key);
        on_key.filter_map(MicroOp::written_value)
    }

    /// Reports a list, read by the transaction's access `index`, that lacks one of its own appends.
    fn check_own_appends(&mut self, txn_index: u32, index: usize, values: &[Symbol]) {
        if self.earlier_own_writes(txn_index, index).any(|value| !values.contains(&value)) {
            let key = self.history.transactions[txn_index as usize].accesses[index].key();
            self.report_missed_own_write(txn_index, key);
        }
    }

    /// `internal` also covers non-repeatable reads, which read committed permits. Missing one's own
    /// write is worse, so it has a name of its own.
    fn report_missed_own_write(&mut self, txn_index: u32, key: Symbol) {
        self.report_once("missed-own-write", |this| {
            format!(
                "{} did not see its own write of {}",
                this.txn_name(txn_index),
                this.symbol(key)
            )
        });
    }

    /// Reports reads of unwritten, aborted (G1a) and intermediate (G1b) values.
    fn check_read(&mut self, txn_index: u32, key: Symbol, values: &[Symbol]) {
        for (index, value) in values.iter().enumerate() {
            let Some(write) = self.writer(key, *value) else {
                self.report_once("garbage-read", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    format!(
                        "{} read {key} = {value}, which no transaction wrote",
                        this.txn_name(txn_index)
                    )
                });
                continue;
            };
            if write.txn == txn_index {
                continue;
            }
            if self.history.transactions[write.txn as usize].outcome == TxnOutcome::Aborted {
                self.report_once("G1a", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    let txn = this.txn_name(write.txn);
                    format!(
                        "{} read {key} = {value}, which {txn} wrote and then aborted",
                        this.txn_name(txn_index)
                    )
                });
            } else if write.is_intermediate && index + 1 == values.len() {
                self.report_once("G1b", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    let txn = this.txn_name(write.txn);
                    format!(
                        "{} read {key} = {value}, an intermediate write of {txn}",
                        this.txn_name(txn_index)
                    )
                });
            }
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

    /// Reports a list that holds two appends of one transaction in reverse order. No cycle shows
    /// this, because a transaction has no edge to itself.
    fn check_append_order(&mut self, key: Symbol, order: &[Symbol]) {
        let writes: Vec<Write> =
            order.iter().filter_map(|value| self.writer(key, *value)).collect();
        let reversed = writes.windows(2).find(|pair| {
            pair[0].txn == pair[1].txn && pair[0].statement_index > pair[1].statement_index
        });
        if let Some(pair) = reversed {
            self.report_once("incompatible-order", |this| {
                let (list, writer) = (this.symbol(key), this.txn_name(pair[0].txn));
                format!(
                    "list {list} holds the appends of {writer} in another order than it made them"
                )
            });
        }
    }

    /// Reports a list that holds an append of a transaction, but not one that it made earlier.
    fn check_append_gaps(&mut self, key: Symbol, observed: &BTreeSet<Symbol>) {
        let follows_gap = |write: &Write| {
            let accesses = &self.history.transactions[write.txn as usize].accesses;
            let earlier = accesses[..write.statement_index].iter().rev();
            let previous =
                earlier.filter(|access| access.key() == key).find_map(MicroOp::written_value);
            previous.is_some_and(|value| !observed.contains(&value))
        };
        let after_gap =
            observed.iter().filter_map(|value| self.writer(key, *value)).find(follows_gap);
        if let Some(write) = after_gap {
            self.report_once("incompatible-order", |this| {
                let (list, writer) = (this.symbol(key), this.txn_name(write.txn));
                format!(
                    "list {list} holds an append of {writer}, but lacks one that it made earlier"
                )
            });
        }
    }

    /// Reports a read that is no prefix of `order`, the longest read of its list.
    ///
    /// Lists only grow, unless an append is rolled back. If the reads first differ at an append that
    /// was never acknowledged, one of them may thus be a dirty read, which read uncommitted permits.
    fn report_diverging_read(
        &mut self,
        txn_index: u32,
        key: Symbol,
        values: &[Symbol],
        order: &[Symbol],
    ) {
        let may_be_rolled_back = |value: Symbol| {
            self.writer(key, value).is_some_and(|write| {
                self.history.transactions[write.txn as usize].outcome != TxnOutcome::Committed
            })
        };
        let first_difference = values.iter().zip(order).find(|(own, other)| own != other);
        let is_dirty_read = first_difference.is_some_and(|(own, other)| {
            may_be_rolled_back(*own) && !order.contains(own)
                || may_be_rolled_back(*other) && !values.contains(other)
        });
        let (reader, list) = (self.txn_name(txn_index), String::from(self.symbol(key)));
        if is_dirty_read {
            self.has_unplaced_dirty_read = true;
            self.report_once("G1a", |_| {
                format!(
                    "{reader} and another reader of {list} disagree on an unacknowledged append"
                )
            });
        } else {
            self.report_once("incompatible-order", |_| {
                format!("{reader} read list {list} in an order incompatible with other reads")
            });
        }
    }

    /// Returns the lists that end in appends of an unknown order.
    fn infer_list_edges(&mut self) -> Vec<Register> {
        let mut reads: BTreeMap<Symbol, Vec<ListRead<'h>>> = BTreeMap::new();
        for (txn_index, transaction) in self.acknowledged_transactions() {
            for (statement_index, access) in transaction.accesses.iter().enumerate() {
                if let MicroOp::ReadList { key, values } = access {
                    reads.entry(*key).or_default().push((txn_index, statement_index, values));
                }
            }
        }
        // The reads of an inferred commit are unknown, but all of its appends took effect.
        let mut appends: BTreeMap<Symbol, Vec<(u32, Symbol)>> = BTreeMap::new();
        for (txn_index, transaction) in (0..).zip(&self.history.transactions) {
            for access in &transaction.accesses {
                if let MicroOp::Append { key, value } = access
                    && self.committed[txn_index as usize]
                {
                    appends.entry(*key).or_default().push((txn_index, *value));
                }
            }
        }
        // A list that nobody read still has appends to order.
        for key in appends.keys() {
            reads.entry(*key).or_default();
        }
        let (mut read_modify_writes, mut unordered) = (Vec::new(), Vec::new());
        for (key, reads) in reads {
            // The longest read of a list gives its version order.
            let longest = reads.iter().copied().max_by_key(|(.., values)| values.len());
            let (longest_reader, statement_index, order) = longest.unwrap_or_default();
            let order_evidence =
                |value| Evidence { key, value, statement_index, premise_txn: Some(longest_reader) };
            let observed: BTreeSet<Symbol> = order.iter().copied().collect();
            if observed.len() < order.len() {
                self.report_once("duplicate-elements", |this| {
                    format!("list {} contains a duplicate element", this.symbol(key))
                });
                continue;
            }
            self.check_append_order(key, order);
            self.check_append_gaps(key, &observed);
            let writers: Vec<Option<u32>> =
                order.iter().map(|value| self.writer(key, *value).map(|it| it.txn)).collect();
            for (pair, value) in writers.windows(2).zip(order.get(1..).unwrap_or_default()) {
                if let [Some(previous_writer), Some(next_writer)] = pair {
                    self.graph.add_edge_with_evidence(
                        (*previous_writer, *next_writer),
                        EdgeKind::Ww,
                        order_evidence(*value),
                    );
                    self.check_dirty_update(key, *previous_writer, *next_writer);
                }
            }
            // Unobserved appends follow all observed ones.
            let key_appends = appends.get(&key).map(Vec::as_slice).unwrap_or_default();
            let mut unobserved_appenders: Vec<u32> = key_appends
                .iter()
                .filter(|(_, value)| !observed.contains(value))
                .map(|(txn, _)| *txn)
                .collect();
            unobserved_appenders.dedup();
            if unobserved_appenders.len() > 1 {
                let versions = unobserved_appenders.iter().map(|txn| (*txn, Vec::new())).collect();
                unordered.push(Register { key, versions });
            }
            let mut longest_list_readers = Vec::new();
            for (txn_index, statement_index, values) in reads {
                if !order.starts_with(values) {
                    self.report_diverging_read(txn_index, key, values, order);
                    continue;
                }
                // Ignore the reader's own trailing appends.
                let is_own_write = |index: &usize| writers[*index] == Some(txn_index);
                let version_len = (0..values.len())
                    .rev()
                    .find(|index| !is_own_write(index))
                    .map_or(0, |it| it + 1);
                let (value, premise_txn) = version_len
                    .checked_sub(1)
                    .map_or((ABSENT, None), |index| (values[index], writers[index]));
                let read = Evidence { key, value, statement_index, premise_txn };
                if let Some(writer) = premise_txn {
                    self.graph.add_edge_with_evidence((writer, txn_index), EdgeKind::Wr, read);
                }
                if key_appends.binary_search_by_key(&txn_index, |(txn, _)| *txn).is_ok() {
                    read_modify_writes.push(((key, version_len as u32), txn_index));
                }
                match writers.get(values.len()) {
                    Some(Some(next)) => {
                        self.graph.add_edge_with_evidence((txn_index, *next), EdgeKind::Rw, read);
                    }
                    // No transaction wrote the next element; `check_read` reports that.
                    Some(None) => {}
                    None => longest_list_readers.push((txn_index, read)),
                }
            }
            let last_writer = writers
                .last()
                .copied()
                .flatten()
                .map(|txn| (txn, order_evidence(order[order.len() - 1])));
            self.add_unobserved_append_edges(
                key,
                (last_writer, &longest_list_readers),
                &unobserved_appenders,
            );
        }
        self.check_lost_updates(read_modify_writes);
        unordered
    }

    /// Orders unobserved appenders after the last observed writer and the readers of the longest
    /// list.
    fn add_unobserved_append_edges(
        &mut self,
        key: Symbol,
        (last_writer, readers): (Option<EdgeSource>, &[EdgeSource]),
        unobserved_appenders: &[u32],
    ) {
        let sources = readers.iter().map(|(txn_index, read)| (*txn_index, *read, EdgeKind::Rw));
        let sources =
            sources.chain(last_writer.map(|(txn_index, read)| (txn_index, read, EdgeKind::Ww)));
        if readers.len().saturating_mul(unobserved_appenders.len()) <= MAX_DIRECT_EDGES {
            for (txn_index, read, kind) in sources {
                for txn in unobserved_appenders {
                    self.graph.add_edge_with_evidence((txn_index, *txn), kind, read);
                }
            }
            return;
        }
        let hub = self.graph.add_hub();
        for (txn_index, read, kind) in sources {
            self.graph.add_edge_with_evidence((txn_index, hub), kind, read);
        }
        for txn in unobserved_appenders {
            self.graph.add_edge((hub, *txn), EdgeKind::FromHub, key, /* value */ ABSENT);
        }
    }

    /// The committed writers of each register, including inferred commits.
    fn registers(&self) -> BTreeMap<Symbol, Register> {
        let mut registers = BTreeMap::new();
        for (txn, transaction) in (0..).zip(&self.history.transactions) {
            for access in transaction.accesses.iter().filter(|_| self.committed[txn as usize]) {
                if let MicroOp::Write { key, .. } = *access {
                    let empty = Register { key, versions: BTreeMap::new() };
                    registers.entry(key).or_insert(empty).versions.insert(txn, Vec::new());
                }
            }
        }
        registers
    }

    /// Returns the registers whose version order remains open.
    fn infer_register_edges(&mut self) -> Vec<Register> {
        // Per version (key, value): the reads that precede any write of the key by the reader, as
        // (transaction, statement index), and the readers that then wrote the key.
        let mut readers: BTreeMap<(Symbol, Symbol), Vec<(u32, usize)>> = BTreeMap::new();
        let mut overwriters: BTreeMap<(Symbol, Symbol), Vec<u32>> = BTreeMap::new();
        let mut registers = self.registers();
        for (txn_index, transaction) in self.acknowledged_transactions() {
            // Per key: the first value read, or `None` once the transaction has written the key.
            let mut first_reads: BTreeMap<Symbol, Option<Symbol>> = BTreeMap::new();
            for (statement_index, access) in transaction.accesses.iter().enumerate() {
                match access {
                    MicroOp::ReadRegister { key, value } if !first_reads.contains_key(key) => {
                        first_reads.insert(*key, Some(*value));
                        readers
                            .entry((*key, *value))
                            .or_default()
                            .push((txn_index, statement_index));
                    }
                    // A repeated read before any own write.
                    MicroOp::ReadRegister { key, value } if first_reads.get(key) != Some(&None) => {
                        readers
                            .entry((*key, *value))
                            .or_default()
                            .push((txn_index, statement_index));
                    }
                    MicroOp::Write { key, .. } => {
                        if let Some(value) = first_reads.entry(*key).or_insert(None).take() {
                            overwriters.entry((*key, value)).or_default().push(txn_index);
                        }
                    }
                    _ => {}
                }
            }
        }
        let mut read_modify_writes = Vec::new();
        let mut predecessors = BTreeMap::new();
        for ((key, value), readers) in readers {
            let writer = self.writer(key, value).filter(|_| value != ABSENT).map(|write| write.txn);
            let mut next_writers = overwriters.remove(&(key, value)).unwrap_or_default();
            read_modify_writes
                .extend(next_writers.iter().map(|txn_index| ((key, value.0), *txn_index)));
            let read =
                |statement_index| Evidence { key, value, statement_index, premise_txn: writer };
            for (txn_index, statement_index) in &readers {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence(
                        (writer, *txn_index),
                        EdgeKind::Wr,
                        read(*statement_index),
                    );
                    if let Some(reads) =
                        registers.get_mut(&key).and_then(|it| it.versions.get_mut(&writer))
                    {
                        reads.push((*txn_index, read(*statement_index)));
                    }
                }
            }
            // An overwriter's own read proves the order. The index of that statement is not kept,
            // so the evidence uses 0.
            for txn_index in &next_writers {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence(
                        (writer, *txn_index),
                        EdgeKind::Ww,
                        Evidence { premise_txn: Some(*txn_index), ..read(0) },
                    );
                    self.check_dirty_update(key, writer, *txn_index);
                    if writer != *txn_index {
                        predecessors.insert((key, *txn_index), writer);
                    }
                }
            }
            // Every write follows the initial, absent version.
            if value == ABSENT
                && let Some(register) = registers.get(&key)
            {
                next_writers = register.versions.keys().copied().collect();
            }
            if !next_writers.is_empty() {
                let hub = self.graph.add_hub();
                for (txn_index, statement_index) in readers {
                    self.graph.add_edge_with_evidence(
                        (txn_index, hub),
                        EdgeKind::Rw,
                        read(statement_index),
                    );
                }
                for txn_index in next_writers {
                    self.graph.add_edge((hub, txn_index), EdgeKind::FromHub, key, value);
                }
            }
        }
        self.check_cyclic_versions(&predecessors);
        self.check_lost_updates(read_modify_writes);
        // The order is known only if the versions form a single chain, which has one end. A blind
        // write starts another chain, and a lost update forks one.
        let overwritten: BTreeSet<(Symbol, u32)> =
            predecessors.iter().map(|((key, _), writer)| (*key, *writer)).collect();
        registers.retain(|key, register| {
            let writers = register.versions.keys();
            writers.filter(|writer| !overwritten.contains(&(*key, **writer))).count() > 1
        });
        registers.into_values().collect()
    }
}
