//! Transaction histories, which are the input of the isolation checker.
//!
//! `reader::parse_transactions` reads them from files, and the labs build them from their traces.

use crate::evidence::EarliestWriters;
use crate::symbol::{ABSENT, Symbol, SymbolTable};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A read or write within a transaction (Elle's "micro-operation").
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MicroOp {
    Append {
        key: Symbol,
        value: Symbol,
    },
    Write {
        key: Symbol,
        value: Symbol,
    },
    ReadList {
        key: Symbol,
        values: Vec<Symbol>,
    },
    /// The value is `ABSENT` if the key did not exist.
    ReadRegister {
        key: Symbol,
        value: Symbol,
    },
}

impl MicroOp {
    #[must_use]
    pub fn key(&self) -> Symbol {
        match self {
            Self::Append { key, .. }
            | Self::Write { key, .. }
            | Self::ReadList { key, .. }
            | Self::ReadRegister { key, .. } => *key,
        }
    }

    /// The elements of the list or the one value of the register that was read; `None` for a write.
    pub(super) fn values_read(&self) -> Option<&[Symbol]> {
        match self {
            Self::ReadList { values, .. } => Some(values),
            Self::ReadRegister { value, .. } => Some(core::slice::from_ref(value)),
            Self::Append { .. } | Self::Write { .. } => None,
        }
    }

    /// The value written or appended; `None` for a read.
    #[must_use]
    pub fn written_value(&self) -> Option<Symbol> {
        match self {
            Self::Append { value, .. } | Self::Write { value, .. } => Some(*value),
            Self::ReadList { .. } | Self::ReadRegister { .. } => None,
        }
    }
}

/// How a transaction ended, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnOutcome {
    Committed,
    Aborted,
    /// Indeterminate: the client received no result.
    Unknown,
}

/// One transaction as its client saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub client: Symbol,
    /// Logical time: position among all calls and returns.
    pub call_time: u32,
    /// Logical time at which the client learned the outcome, or `OPEN` if it never did.
    pub return_time: u32,
    pub outcome: TxnOutcome,
    /// In program order. Reads are meaningful only if the transaction committed.
    pub accesses: Vec<MicroOp>,
    /// The number shown in reports, as in `T3`.
    pub display_id: u32,
}

impl Transaction {
    /// The reads that can show the writes of other transactions. Once a transaction has written a
    /// register, it reads its own value, so those reads are left out. After an append, a read still
    /// shows the other elements of the list, so it is included.
    fn external_reads(&self) -> impl Iterator<Item = &MicroOp> {
        let mut overwritten = BTreeSet::new();
        self.accesses.iter().filter(move |access| {
            let key = access.key();
            if matches!(access, MicroOp::Write { .. }) {
                overwritten.insert(key);
            }
            access.values_read().is_some() && !overwritten.contains(&key)
        })
    }

    /// Whether `read` returned a value that this transaction did not append itself.
    fn found_external_value(&self, read: &MicroOp) -> bool {
        let is_own = |value| self.accesses.contains(&MicroOp::Append { key: read.key(), value });
        read.values_read().into_iter().flatten().any(|value| *value != ABSENT && !is_own(*value))
    }

    #[must_use]
    pub fn name(&self) -> String {
        format!("T{}", self.display_id)
    }
}

/// Transactions in start order.
#[derive(Clone, Debug, Default)]
pub struct TxnHistory {
    pub transactions: Vec<Transaction>,
    /// Interned keys, values and client names.
    pub symbols: SymbolTable,
}

impl TxnHistory {
    /// Whether a committed transaction read a key that another transaction writes, and that writer
    /// began before the reader returned. Only such a read can show what the database did with the
    /// writes, so a history without one confirms no isolation level.
    ///
    /// A writer that is not known to have committed counts only if the read found another
    /// transaction's value. Finding nothing would be right even if the database lost every write.
    #[must_use]
    pub fn has_read_of_written_key(&self) -> bool {
        let mut attempted = EarliestWriters::default();
        let mut committed = EarliestWriters::default();
        for (index, txn) in self.transactions.iter().enumerate() {
            for write in txn.accesses.iter().filter(|access| access.written_value().is_some()) {
                attempted.record(write.key(), index, txn.call_time);
                if txn.outcome == TxnOutcome::Committed {
                    committed.record(write.key(), index, txn.call_time);
                }
            }
        }
        self.transactions.iter().enumerate().any(|(index, txn)| {
            txn.outcome == TxnOutcome::Committed
                && txn.external_reads().any(|read| {
                    let writers =
                        if txn.found_external_value(read) { &attempted } else { &committed };
                    writers.has_other_writer(read.key(), index, txn.return_time)
                })
        })
    }
}
