//! Infers dependencies from lists.

use super::{Analyzer, Write};
use crate::isolation::blind_writes::Register;
use crate::isolation::graph::{EdgeKind, Evidence};
use crate::isolation::{MicroOp, TxnOutcome};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A transaction, with evidence of the last list element it wrote or read.
type EdgeSource = (u32, Evidence);

/// Transaction index, statement index and the list read.
type ListRead<'h> = (u32, usize, &'h [Symbol]);

/// Every reader of a list's longest version precedes every *unobserved appender*, a transaction
/// whose element no read contains. Above this many such edges, a hub replaces them.
const MAX_DIRECT_EDGES: usize = 4_096;

impl<'h> Analyzer<'h> {
    /// Returns the lists that end in appends of an unknown order.
    pub(super) fn infer_list_edges(&mut self) -> Vec<Register> {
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
}
