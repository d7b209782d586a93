//! Infers version orders and dependencies from keys that hold lists, as Elle does (Kingsbury and
//! Alvaro, VLDB 2020).
//!
//! A list records its own history: each of its prefixes is an earlier version. The longest read of
//! a list therefore gives the version order, and every other read must be a prefix of it.
//!
//! For example, let T1 append 1, T2 append 2 and T3 append 3, while T4 reads `[1]` and T5 reads
//! `[1, 2]`. The longest read shows a `ww` edge from T1 to T2. T4 saw T1's version but not T2's,
//! which gives a `wr` edge from T1 and an `rw` edge to T2. T3 is an *unobserved appender*: no read
//! contains its element, so it comes after T2 and T5. The order among several unobserved appenders
//! stays open, and is left to `blind_writes`.
//!
//! The `isolation` module defines the other terms.

use super::{AcknowledgedTxn, Analyzer, ReadModifyWrite, Write};
use crate::isolation::blind_writes::Register;
use crate::isolation::graph::{EdgeKind, Evidence, Witness};
use crate::isolation::{MicroOp, TxnOutcome};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A read of a list by a committed transaction.
#[derive(Clone, Copy, Default)]
struct ListRead<'h> {
    txn: u32,
    statement_index: usize,
    values: &'h [Symbol],
}

/// An append by a committed transaction.
#[derive(Clone, Copy)]
struct Append {
    txn: u32,
    value: Symbol,
}

/// The accesses to one list, in the order of their transactions.
#[derive(Default)]
struct ListAccesses<'h> {
    reads: Vec<ListRead<'h>>,
    appends: Vec<Append>,
}

/// The version order of a list, as its longest read shows it.
struct ObservedList<'h> {
    key: Symbol,
    longest: ListRead<'h>,
    /// The writer of each element of `longest`, or `None` if no transaction wrote that element.
    writers: Vec<Option<u32>>,
}

impl ObservedList<'_> {
    /// Cites the longest read as the evidence for the position of the element `value`.
    fn order_evidence(&self, value: Symbol) -> Evidence {
        let ListRead { txn, statement_index, .. } = self.longest;
        Evidence { key: self.key, value, statement_index, premise_txn: Some(txn) }
    }

    /// The writer of the last observed element.
    fn last_writer(&self) -> Option<Witness> {
        let txn = self.writers.last().copied().flatten()?;
        let value = *self.longest.values.last()?;
        Some(Witness { txn, evidence: self.order_evidence(value) })
    }
}

/// Every reader of a list's longest version precedes every unobserved appender. Above this many
/// such edges, a hub replaces them.
const MAX_DIRECT_EDGES: usize = 4_096;

impl<'h> Analyzer<'h> {
    /// Adds the edges of all lists, and returns the lists that end in appends of an unknown order.
    pub(super) fn infer_list_edges(&mut self) -> Vec<Register> {
        let (mut updates, mut unordered) = (Vec::new(), Vec::new());
        for (key, accesses) in self.accesses_by_list() {
            let unobserved_appenders = self.infer_edges_of_list(key, &accesses, &mut updates);
            if unobserved_appenders.len() > 1 {
                let versions = unobserved_appenders.iter().map(|txn| (*txn, Vec::new())).collect();
                unordered.push(Register { key, versions });
            }
        }
        self.check_lost_updates(updates);
        unordered
    }

    fn accesses_by_list(&self) -> BTreeMap<Symbol, ListAccesses<'h>> {
        let mut lists: BTreeMap<Symbol, ListAccesses<'h>> = BTreeMap::new();
        for AcknowledgedTxn { txn, accesses } in self.acknowledged_transactions() {
            for (statement_index, access) in accesses.iter().enumerate() {
                if let MicroOp::ReadList { key, values } = access {
                    let read = ListRead { txn, statement_index, values };
                    lists.entry(*key).or_default().reads.push(read);
                }
            }
        }
        // The reads of an inferred commit are unknown, but all of its appends took effect.
        for (txn, transaction) in (0_u32..).zip(&self.history.transactions) {
            for access in &transaction.accesses {
                if let MicroOp::Append { key, value } = *access
                    && self.committed[txn as usize]
                {
                    lists.entry(key).or_default().appends.push(Append { txn, value });
                }
            }
        }
        lists
    }

    /// Adds the edges of one list, adds its read-modify-writes to `updates`, and returns its
    /// unobserved appenders.
    fn infer_edges_of_list(
        &mut self,
        key: Symbol,
        accesses: &ListAccesses<'_>,
        updates: &mut Vec<ReadModifyWrite>,
    ) -> Vec<u32> {
        // The longest read gives the version order, unless it is itself impossible.
        let longest = accesses.reads.iter().copied().max_by_key(|read| read.values.len());
        let longest = longest.unwrap_or_default();
        let order = longest.values;
        let observed: BTreeSet<Symbol> = order.iter().copied().collect();
        if observed.len() < order.len() {
            self.report_once("duplicate-elements", |analyzer| {
                format!("list {} contains a duplicate element", analyzer.symbol(key))
            });
            return Vec::new();
        }
        self.check_append_order(key, order);
        self.check_append_gaps(key, &observed);

        let writers: Vec<Option<u32>> =
            order.iter().map(|value| self.writer(key, *value).map(|write| write.txn)).collect();
        let list = ObservedList { key, longest, writers };
        self.add_append_order_edges(&list);
        let longest_list_readers = self.add_list_read_edges(&list, accesses, updates);

        // Unobserved appends follow all observed ones.
        let unobserved = accesses.appends.iter().filter(|append| !observed.contains(&append.value));
        let mut unobserved_appenders: Vec<u32> = unobserved.map(|append| append.txn).collect();
        unobserved_appenders.dedup();
        self.add_unobserved_append_edges(
            key,
            list.last_writer(),
            &longest_list_readers,
            &unobserved_appenders,
        );
        unobserved_appenders
    }

    /// Orders each element's writer after the writer of the previous element.
    fn add_append_order_edges(&mut self, list: &ObservedList<'_>) {
        for (pair, value) in list.writers.windows(2).zip(list.longest.values.iter().skip(1)) {
            if let [Some(previous), Some(next)] = *pair {
                let evidence = list.order_evidence(*value);
                self.graph.add_edge_with_evidence(previous, next, EdgeKind::Ww, evidence);
                self.check_dirty_update(list.key, previous, next);
            }
        }
    }

    /// Orders each reader after the writer of its version and before the writer of the next
    /// element. Readers that also append are added to `updates`. Returns the readers of the longest
    /// list, for which no read shows a next element.
    fn add_list_read_edges(
        &mut self,
        list: &ObservedList<'_>,
        accesses: &ListAccesses<'_>,
        updates: &mut Vec<ReadModifyWrite>,
    ) -> Vec<Witness> {
        let (key, order, writers) = (list.key, list.longest.values, &list.writers);
        let mut longest_list_readers = Vec::new();
        for &ListRead { txn, statement_index, values } in &accesses.reads {
            if !order.starts_with(values) {
                self.report_diverging_read(txn, key, values, order);
                continue;
            }
            // The version read ends before the reader's own trailing appends.
            let last_index =
                writers[..values.len()].iter().rposition(|writer| *writer != Some(txn));
            let value = last_index.map_or(ABSENT, |index| values[index]);
            let writer = last_index.and_then(|index| writers[index]);
            let evidence = Evidence { key, value, statement_index, premise_txn: writer };
            if let Some(writer) = writer {
                self.graph.add_edge_with_evidence(writer, txn, EdgeKind::Wr, evidence);
            }
            if accesses.appends.binary_search_by_key(&txn, |append| append.txn).is_ok() {
                let version = last_index.map_or(0, |index| index as u32 + 1);
                updates.push(ReadModifyWrite { key, version, txn });
            }
            match writers.get(values.len()) {
                Some(Some(next)) => {
                    self.graph.add_edge_with_evidence(txn, *next, EdgeKind::Rw, evidence);
                }
                // No transaction wrote the next element; `check_read` reports that.
                Some(None) => {}
                None => longest_list_readers.push(Witness { txn, evidence }),
            }
        }
        longest_list_readers
    }

    /// Orders unobserved appenders after the last observed writer and the readers of the longest
    /// list.
    fn add_unobserved_append_edges(
        &mut self,
        key: Symbol,
        last_writer: Option<Witness>,
        readers: &[Witness],
        unobserved_appenders: &[u32],
    ) {
        let rw_sources = readers.iter().map(|reader| (*reader, EdgeKind::Rw));
        let sources = rw_sources.chain(last_writer.map(|writer| (writer, EdgeKind::Ww)));
        if readers.len().saturating_mul(unobserved_appenders.len()) <= MAX_DIRECT_EDGES {
            for (source, kind) in sources {
                for appender in unobserved_appenders {
                    self.graph.add_edge_with_evidence(source.txn, *appender, kind, source.evidence);
                }
            }
            return;
        }
        let hub = self.graph.add_hub();
        for (source, kind) in sources {
            self.graph.add_edge_with_evidence(source.txn, hub, kind, source.evidence);
        }
        for txn in unobserved_appenders {
            self.graph.add_edge(hub, *txn, EdgeKind::FromHub, key, /* value */ ABSENT);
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
            self.report_once("incompatible-order", |analyzer| {
                let (list, writer) = (analyzer.symbol(key), analyzer.txn_name(pair[0].txn));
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
            self.report_once("incompatible-order", |analyzer| {
                let (list, writer) = (analyzer.symbol(key), analyzer.txn_name(write.txn));
                format!(
                    "list {list} holds an append of {writer}, but lacks one that it made earlier"
                )
            });
        }
    }

    /// Reports a read that is no prefix of `order`, the longest read of its list.
    ///
    /// Lists only grow, unless an append is rolled back. If the reads first differ at an append
    /// that was never acknowledged, one of them may thus be a dirty read, which read uncommitted
    /// permits.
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
            // An element can have been rolled back only if the other read lacks it. If both have
            // it, they merely disagree on its position.
            let own_is_dirty = may_be_rolled_back(*own) && !order.contains(own);
            let other_is_dirty = may_be_rolled_back(*other) && !values.contains(other);
            own_is_dirty || other_is_dirty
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
}
