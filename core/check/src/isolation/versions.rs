//! Infers version orders and dependencies from reads, and detects the anomalies that need no cycle
//! search, as in Elle (Kingsbury and Alvaro, 2020). A *hub* is a synthetic graph node that stands
//! for all edges between two sets of transactions.

use super::Anomaly;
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
    pub(super) committed: usize,
}

/// A transaction, with evidence of the last list element it wrote or read.
type ListPosition = (u32, Evidence);

/// Transaction index, statement index and the list read.
type ListRead<'h> = (u32, usize, &'h [Symbol]);

/// A write is intermediate if its transaction writes the key again.
#[derive(Clone, Copy, Debug)]
struct Write {
    txn: u32,
    is_intermediate: bool,
}

/// Above this many edges from a list's last readers to its unobserved appenders, a hub replaces
/// them.
const MAX_DIRECT_EDGES: usize = 4_096;

struct Analyzer<'h> {
    history: &'h TxnHistory,
    /// Indexed by key, then sorted by value.
    writes: Vec<Vec<(Symbol, Write)>>,
    committed: Vec<bool>,
    graph: DependencyGraph,
    anomalies: Vec<Anomaly>,
}

pub(super) fn infer_dependencies(history: &TxnHistory) -> InferredDependencies {
    let count = history.transactions.len();
    let mut writes: Vec<Vec<_>> = Vec::new();
    for (txn, transaction) in (0..).zip(&history.transactions) {
        let last = |key: Symbol, at: usize| {
            !transaction.accesses[at + 1..]
                .iter()
                .any(|it| it.key() == key && it.written().is_some())
        };
        for (at, access) in transaction.accesses.iter().enumerate() {
            if let Some(value) = access.written() {
                let key = access.key().0 as usize;
                writes.resize(writes.len().max(key + 1), Vec::new());
                writes[key].push((value, Write { txn, is_intermediate: !last(access.key(), at) }));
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
    };
    analyzer.infer_commits();
    analyzer.check_transactions();
    analyzer.infer_list_edges();
    analyzer.infer_register_edges();
    analyzer.graph.add_order_edges(&history.transactions, |at| analyzer.committed[at]);
    analyzer.graph.build_index();
    let committed = analyzer.committed.iter().filter(|it| **it).count();
    InferredDependencies { graph: analyzer.graph, anomalies: analyzer.anomalies, committed }
}

impl<'h> Analyzer<'h> {
    fn committed_transactions(&self) -> impl Iterator<Item = (u32, &'h Transaction)> + use<'_, 'h> {
        let all = (0..).zip(&self.history.transactions);
        all.filter(|(at, it)| it.outcome == TxnOutcome::Committed && self.committed[*at as usize])
    }

    fn writer(&self, key: Symbol, value: Symbol) -> Option<Write> {
        let writes = self.writes.get(key.0 as usize)?;
        writes
            .get(writes.partition_point(|(of, _)| *of < value))
            .filter(|(of, _)| *of == value)
            .map(|(_, write)| *write)
    }

    fn report(&mut self, name: &'static str, description: impl FnOnce(&Self) -> String) {
        if !self.anomalies.iter().any(|it| it.name == name) {
            let description = description(self);
            self.anomalies.push(Anomaly {
                name,
                description,
                cycle: Vec::new(),
                links: Vec::new(),
            });
        }
    }

    fn name(&self, transaction: u32) -> String {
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
        let mut seen = Vec::new();
        for (_, transaction) in self.committed_transactions() {
            for access in &transaction.accesses {
                let (key, values) = match access {
                    MicroOp::ReadList(key, values) => (*key, values.as_slice()),
                    MicroOp::ReadRegister(key, value) => (*key, core::slice::from_ref(value)),
                    MicroOp::Append(..) | MicroOp::Write(..) => continue,
                };
                seen.extend(values.iter().filter_map(|value| self.writer(key, *value)));
            }
        }
        for write in seen {
            let txn = write.txn as usize;
            self.committed[txn] |= self.history.transactions[txn].outcome == TxnOutcome::Unknown;
        }
    }

    /// Checks each transaction's internal consistency and the origin of the values it read.
    fn check_transactions(&mut self) {
        let all: Vec<_> = self.committed_transactions().collect();
        for (at, transaction) in all {
            // Per key: the whole expected value (true), or only the suffix this transaction
            // appended (false).
            let mut known: BTreeMap<Symbol, (bool, Vec<Symbol>)> = BTreeMap::new();
            for (index, access) in transaction.accesses.iter().enumerate() {
                self.check_future_read(at, access, &transaction.accesses[index + 1..]);
                match access {
                    MicroOp::Append(key, value) => known.entry(*key).or_default().1.push(*value),
                    MicroOp::Write(key, value) => {
                        known.insert(*key, (true, Vec::from([*value])));
                    }
                    MicroOp::ReadList(key, values) => {
                        if let Some((whole, expected)) = known.get(key) {
                            let consistent = if *whole {
                                values == expected
                            } else {
                                values.ends_with(expected)
                            };
                            if !consistent {
                                self.report_internal(at, *key);
                            }
                        }
                        known.insert(*key, (true, values.clone()));
                        self.check_read(at, *key, values);
                    }
                    MicroOp::ReadRegister(key, value) => {
                        if known
                            .get(key)
                            .is_some_and(|(_, expected)| expected.last() != Some(value))
                        {
                            self.report_internal(at, *key);
                        }
                        known.insert(*key, (true, Vec::from([*value])));
                        if *value != ABSENT {
                            self.check_read(at, *key, core::slice::from_ref(value));
                        }
                    }
                }
            }
        }
    }

    /// Reports a read of a value that the same transaction writes later.
    fn check_future_read(&mut self, at: u32, read: &MicroOp, later: &[MicroOp]) {
        let (key, values) = match read {
            MicroOp::ReadList(key, values) => (*key, values.as_slice()),
            MicroOp::ReadRegister(key, value) => (*key, core::slice::from_ref(value)),
            MicroOp::Append(..) | MicroOp::Write(..) => return,
        };
        let mut written = later.iter().filter(|it| it.key() == key).filter_map(MicroOp::written);
        if let Some(value) = written.find(|value| *value != ABSENT && values.contains(value)) {
            self.report("future-read", |this| {
                let (key, value) = (this.symbol(key), this.symbol(value));
                format!("{} read {key} = {value}, a value that it only writes later", this.name(at))
            });
        }
    }

    /// Finds a committed version that was built on an aborted one.
    fn check_dirty_update(&mut self, key: Symbol, before: u32, after: u32) {
        if self.history.transactions[before as usize].outcome == TxnOutcome::Aborted
            && self.committed[after as usize]
        {
            self.report("dirty-update", |this| {
                let (before, after) = (this.name(before), this.name(after));
                format!("{after} updated a version of {} written by {before}, which aborted", this.symbol(key))
            });
        }
    }

    /// Reports a cycle in a register's version order. `before` maps (key, writer) to the previous
    /// version's writer.
    fn check_cyclic_versions(&mut self, before: &BTreeMap<(Symbol, u32), u32>) {
        let mut reached: BTreeMap<(Symbol, u32), u32> = BTreeMap::new();
        for &(key, start) in before.keys() {
            let mut at = start;
            while let Some(next) =
                before.get(&(key, at)).filter(|_| !reached.contains_key(&(key, at)))
            {
                reached.insert((key, at), start);
                at = *next;
            }
            if reached.get(&(key, at)) == Some(&start) {
                return self.report("cyclic-versions", |this| {
                    format!(
                        "the version order of {} has a cycle through the write by {}",
                        this.symbol(key),
                        this.name(at)
                    )
                });
            }
        }
    }

    fn report_internal(&mut self, at: u32, key: Symbol) {
        self.report("internal", |this| {
            format!("{}'s read of {} contradicts its own earlier reads or writes", this.name(at), this.symbol(key))
        });
    }

    /// Reports reads of unwritten, aborted (G1a) and intermediate (G1b) values.
    fn check_read(&mut self, at: u32, key: Symbol, values: &[Symbol]) {
        for (index, value) in values.iter().enumerate() {
            let Some(write) = self.writer(key, *value) else {
                self.report("unwritten-read", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    format!("{} read {key} = {value}, which no transaction wrote", this.name(at))
                });
                continue;
            };
            if write.txn == at {
                continue;
            }
            if self.history.transactions[write.txn as usize].outcome == TxnOutcome::Aborted {
                self.report("G1a", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    let txn = this.name(write.txn);
                    format!(
                        "{} read {key} = {value}, which {txn} wrote and then aborted",
                        this.name(at)
                    )
                });
            } else if write.is_intermediate && index + 1 == values.len() {
                self.report("G1b", |this| {
                    let (key, value) = (this.symbol(key), this.symbol(*value));
                    let txn = this.name(write.txn);
                    format!(
                        "{} read {key} = {value}, an intermediate write of {txn}",
                        this.name(at)
                    )
                });
            }
        }
    }

    /// Reports two transactions that read the same version and both wrote the key.
    /// Each update is ((key, version read), transaction index).
    fn check_lost_updates(&mut self, mut updates: Vec<((Symbol, u32), u32)>) {
        updates.sort();
        updates.dedup();
        let same = updates.windows(2).find(|pair| pair[0].0 == pair[1].0);
        if let Some(&[((key, _), one), (_, other)]) = same {
            self.report("lost-update", |this| {
                let (one, other) = (this.name(one), this.name(other));
                format!(
                    "{one} and {other} both read the same version of {} and then wrote it",
                    this.symbol(key)
                )
            });
        }
    }

    fn infer_list_edges(&mut self) {
        let mut reads: BTreeMap<Symbol, Vec<ListRead<'h>>> = BTreeMap::new();
        let mut appends: BTreeMap<Symbol, Vec<(u32, Symbol)>> = BTreeMap::new();
        for (at, transaction) in self.committed_transactions() {
            for (step, access) in transaction.accesses.iter().enumerate() {
                match access {
                    MicroOp::ReadList(key, values) => {
                        reads.entry(*key).or_default().push((at, step, values));
                    }
                    MicroOp::Append(key, value) => {
                        appends.entry(*key).or_default().push((at, *value));
                    }
                    MicroOp::Write(..) | MicroOp::ReadRegister(..) => {}
                }
            }
        }
        let mut updates = Vec::new();
        for (key, reads) in reads {
            let longest = reads.iter().copied().max_by_key(|(.., values)| values.len());
            let (witness, step, order) = longest.unwrap_or_default();
            let ordered = |value| Evidence { key, value, step, source: Some(witness) };
            let seen: BTreeSet<Symbol> = order.iter().copied().collect();
            if seen.len() < order.len() {
                self.report("duplicate-elements", |this| {
                    format!("list {} contains a duplicate element", this.symbol(key))
                });
                continue;
            }
            let writers: Vec<Option<u32>> =
                order.iter().map(|value| self.writer(key, *value).map(|it| it.txn)).collect();
            for (pair, value) in writers.windows(2).zip(order.get(1..).unwrap_or_default()) {
                if let [Some(before), Some(after)] = pair {
                    self.graph.add_edge_with_evidence(
                        (*before, *after),
                        EdgeKind::Ww,
                        ordered(*value),
                    );
                    self.check_dirty_update(key, *before, *after);
                }
            }
            // Unobserved appends follow all observed ones.
            let key_writes = appends.get(&key).map(Vec::as_slice).unwrap_or_default();
            let mut unseen: Vec<u32> = key_writes
                .iter()
                .filter(|(_, value)| !seen.contains(value))
                .map(|(txn, _)| *txn)
                .collect();
            unseen.dedup();
            let mut last_readers = Vec::new();
            for (at, step, values) in reads {
                if !order.starts_with(values) {
                    self.report("incompatible-order", |this| {
                        format!(
                            "{} read list {} in an order incompatible with other reads",
                            this.name(at),
                            this.symbol(key)
                        )
                    });
                    continue;
                }
                // Ignore the reader's own trailing appends.
                let is_own_write = |index: &usize| writers[*index] == Some(at);
                let length = (0..values.len())
                    .rev()
                    .find(|index| !is_own_write(index))
                    .map_or(0, |it| it + 1);
                let (value, source) = length
                    .checked_sub(1)
                    .map_or((ABSENT, None), |index| (values[index], writers[index]));
                let read = Evidence { key, value, step, source };
                if let Some(writer) = source {
                    self.graph.add_edge_with_evidence((writer, at), EdgeKind::Wr, read);
                }
                if key_writes.binary_search_by_key(&at, |(txn, _)| *txn).is_ok() {
                    updates.push(((key, length as u32), at));
                }
                match writers.get(values.len()) {
                    Some(Some(next)) => {
                        self.graph.add_edge_with_evidence((at, *next), EdgeKind::Rw, read);
                    }
                    Some(None) => {}
                    None => last_readers.push((at, read)),
                }
            }
            let last =
                writers.last().copied().flatten().map(|txn| (txn, ordered(order[order.len() - 1])));
            self.add_unobserved_append_edges(key, (last, &last_readers), &unseen);
        }
        self.check_lost_updates(updates);
    }

    /// Orders unobserved appenders after the last observed writer and the readers of the longest
    /// list.
    fn add_unobserved_append_edges(
        &mut self,
        key: Symbol,
        (last, readers): (Option<ListPosition>, &[ListPosition]),
        unseen: &[u32],
    ) {
        let from = readers.iter().map(|(at, read)| (*at, *read, EdgeKind::Rw));
        let from = from.chain(last.map(|(at, read)| (at, read, EdgeKind::Ww)));
        if readers.len().saturating_mul(unseen.len()) <= MAX_DIRECT_EDGES {
            for (at, read, kind) in from {
                for txn in unseen {
                    self.graph.add_edge_with_evidence((at, *txn), kind, read);
                }
            }
            return;
        }
        let hub = self.graph.add_hub();
        for (at, read, kind) in from {
            self.graph.add_edge_with_evidence((at, hub), kind, read);
        }
        for txn in unseen {
            self.graph.add_edge((hub, *txn), EdgeKind::FromHub, key, ABSENT);
        }
    }

    fn infer_register_edges(&mut self) {
        // Per version: its external readers, and those of them that then wrote the key.
        let mut readers: BTreeMap<(Symbol, Symbol), Vec<(u32, usize)>> = BTreeMap::new();
        let mut overwriters: BTreeMap<(Symbol, Symbol), Vec<u32>> = BTreeMap::new();
        let mut writers: BTreeMap<Symbol, Vec<u32>> = BTreeMap::new();
        for (at, transaction) in self.committed_transactions() {
            // Per key: the first value read, or `None` once the transaction has written the key.
            let mut first: BTreeMap<Symbol, Option<Symbol>> = BTreeMap::new();
            for (step, access) in transaction.accesses.iter().enumerate() {
                match access {
                    MicroOp::ReadRegister(key, value) if !first.contains_key(key) => {
                        first.insert(*key, Some(*value));
                        readers.entry((*key, *value)).or_default().push((at, step));
                    }
                    // A repeated read before any own write.
                    MicroOp::ReadRegister(key, value) if first.get(key) != Some(&None) => {
                        readers.entry((*key, *value)).or_default().push((at, step));
                    }
                    MicroOp::Write(key, _) => {
                        if let Some(value) = first.entry(*key).or_insert(None).take() {
                            overwriters.entry((*key, value)).or_default().push(at);
                        }
                        let writers = writers.entry(*key).or_default();
                        if writers.last() != Some(&at) {
                            writers.push(at);
                        }
                    }
                    _ => {}
                }
            }
        }
        let mut updates = Vec::new();
        let mut before = BTreeMap::new();
        for ((key, value), readers) in readers {
            let writer = self.writer(key, value).filter(|_| value != ABSENT).map(|write| write.txn);
            let mut next = overwriters.remove(&(key, value)).unwrap_or_default();
            updates.extend(next.iter().map(|at| ((key, value.0), *at)));
            let read = |step| Evidence { key, value, step, source: writer };
            for (at, step) in &readers {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence((writer, *at), EdgeKind::Wr, read(*step));
                }
            }
            for at in &next {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence(
                        (writer, *at),
                        EdgeKind::Ww,
                        Evidence { source: Some(*at), ..read(0) },
                    );
                    self.check_dirty_update(key, writer, *at);
                    if writer != *at {
                        before.insert((key, *at), writer);
                    }
                }
            }
            // Every write follows the initial, absent version.
            if value == ABSENT {
                next = writers.get(&key).cloned().unwrap_or_default();
            }
            if !next.is_empty() {
                let hub = self.graph.add_hub();
                for (at, step) in readers {
                    self.graph.add_edge_with_evidence((at, hub), EdgeKind::Rw, read(step));
                }
                for at in next {
                    self.graph.add_edge((hub, at), EdgeKind::FromHub, key, value);
                }
            }
        }
        self.check_cyclic_versions(&before);
        self.check_lost_updates(updates);
    }
}
