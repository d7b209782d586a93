//! Finds the reads that are anomalies in themselves, whatever the order of the transactions.
//!
//! Each committed transaction is replayed alone. Its own reads and writes determine what its later
//! reads must return. For example, after it appends 3 to a list, its next read must end in 3, and
//! after that read, the whole list is known. Every value read is also traced to its writer, which
//! must exist, must not have aborted, and must not have replaced the value before it committed.
//!
//! `isolation::level` explains the names of the anomalies.

use super::{AcknowledgedTxn, Analyzer};
use crate::isolation::{MicroOp, TxnHistory, TxnOutcome};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

/// The value that a transaction must find in a key, given its own earlier accesses.
#[derive(Default)]
struct Expected {
    /// The elements of a list, or the one value of a register.
    values: Vec<Symbol>,
    /// False if the transaction has only appended, so that `values` is merely the end of the list.
    is_complete: bool,
}

impl Expected {
    fn exactly(values: &[Symbol]) -> Self {
        Self { values: values.to_vec(), is_complete: true }
    }

    fn allows_list(&self, list: &[Symbol]) -> bool {
        if self.is_complete { list == self.values.as_slice() } else { list.ends_with(&self.values) }
    }
}

impl<'h> Analyzer<'h> {
    /// Checks each transaction's internal consistency and the origin of the values it read.
    pub(super) fn check_transactions(&mut self) {
        let transactions: Vec<_> = self.acknowledged_transactions().collect();
        for AcknowledgedTxn { txn, accesses } in transactions {
            self.check_transaction(txn, accesses);
        }
    }

    fn check_transaction(&mut self, txn_index: u32, accesses: &[MicroOp]) {
        let mut expected_by_key: BTreeMap<Symbol, Expected> = BTreeMap::new();
        for (index, access) in accesses.iter().enumerate() {
            self.check_future_read(txn_index, access, &accesses[index + 1..]);
            let key = access.key();
            match access {
                MicroOp::Append { value, .. } => {
                    expected_by_key.entry(key).or_default().values.push(*value);
                }
                MicroOp::Write { value, .. } => {
                    expected_by_key.insert(key, Expected::exactly(&[*value]));
                }
                MicroOp::ReadList { values, .. } => {
                    let expected = expected_by_key.insert(key, Expected::exactly(values));
                    if expected.is_some_and(|expected| !expected.allows_list(values)) {
                        self.report_internal_inconsistency(txn_index, key);
                        self.check_own_appends(txn_index, index, values);
                    }
                    self.check_read(txn_index, key, values);
                }
                MicroOp::ReadRegister { value, .. } => {
                    let expected = expected_by_key.insert(key, Expected::exactly(&[*value]));
                    if expected.is_some_and(|expected| expected.values.last() != Some(value)) {
                        self.report_internal_inconsistency(txn_index, key);
                        if self.earlier_own_writes(txn_index, index).next().is_some() {
                            self.report_missed_own_write(txn_index, key);
                        }
                    }
                    if *value != ABSENT {
                        self.check_read(txn_index, key, &[*value]);
                    }
                }
            }
        }
    }

    /// Reports a read of a value that the same transaction writes later.
    fn check_future_read(&mut self, txn_index: u32, read: &MicroOp, later: &[MicroOp]) {
        let Some(values) = read.values_read() else { return };
        let key = read.key();
        let mut written =
            later.iter().filter(|access| access.key() == key).filter_map(MicroOp::written_value);
        if let Some(value) = written.find(|value| *value != ABSENT && values.contains(value)) {
            self.report_once("future-read", |analyzer| {
                let (key, value) = (analyzer.symbol(key), analyzer.symbol(value));
                format!(
                    "{} read {key} = {value}, a value that it only writes later",
                    analyzer.txn_name(txn_index)
                )
            });
        }
    }

    fn report_internal_inconsistency(&mut self, txn_index: u32, key: Symbol) {
        self.report_once("internal", |analyzer| {
            format!(
                "{}'s read of {} contradicts its own earlier reads or writes",
                analyzer.txn_name(txn_index),
                analyzer.symbol(key)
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
        self.report_once("missed-own-write", |analyzer| {
            format!(
                "{} did not see its own write of {}",
                analyzer.txn_name(txn_index),
                analyzer.symbol(key)
            )
        });
    }

    /// Reports reads of unwritten, aborted (G1a) and intermediate (G1b) values.
    fn check_read(&mut self, txn_index: u32, key: Symbol, values: &[Symbol]) {
        for (index, value) in values.iter().enumerate() {
            let Some(write) = self.writer(key, *value) else {
                self.report_once("garbage-read", |analyzer| {
                    let (key, value) = (analyzer.symbol(key), analyzer.symbol(*value));
                    format!(
                        "{} read {key} = {value}, which no transaction wrote",
                        analyzer.txn_name(txn_index)
                    )
                });
                continue;
            };
            if write.txn == txn_index {
                continue;
            }
            if self.history.transactions[write.txn as usize].outcome == TxnOutcome::Aborted {
                self.report_once("G1a", |analyzer| {
                    let (key, value) = (analyzer.symbol(key), analyzer.symbol(*value));
                    let txn = analyzer.txn_name(write.txn);
                    format!(
                        "{} read {key} = {value}, which {txn} wrote and then aborted",
                        analyzer.txn_name(txn_index)
                    )
                });
            } else if write.is_intermediate && index + 1 == values.len() {
                // A list keeps its intermediate elements, so only one at the end is an anomaly.
                self.report_once("G1b", |analyzer| {
                    let (key, value) = (analyzer.symbol(key), analyzer.symbol(*value));
                    let txn = analyzer.txn_name(write.txn);
                    format!(
                        "{} read {key} = {value}, an intermediate write of {txn}",
                        analyzer.txn_name(txn_index)
                    )
                });
            }
        }
    }
}
