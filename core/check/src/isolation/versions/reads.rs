//! Checks the values that each transaction read.

use super::Analyzer;
use crate::isolation::{MicroOp, TxnHistory, TxnOutcome};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

impl<'h> Analyzer<'h> {
    /// Checks each transaction's internal consistency and the origin of the values it read.
    pub(super) fn check_transactions(&mut self) {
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
}
