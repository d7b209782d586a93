//! Transaction histories, which are the input of the isolation checker.
//!
//! `reader::parse_transactions` reads them from files, and the labs build them from their traces.

use crate::symbol::{Symbol, SymbolTable};
use alloc::collections::BTreeMap;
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
    /// Whether a committed transaction read a key that some transaction had tried to write by then.
    /// Only such a read can show what the database did with the writes, so a history without one
    /// confirms no isolation level.
    #[must_use]
    pub fn has_read_of_written_key(&self) -> bool {
        let mut first_write_calls = BTreeMap::new();
        for txn in &self.transactions {
            for write in txn.accesses.iter().filter(|access| access.written_value().is_some()) {
                first_write_calls.entry(write.key()).or_insert(txn.call_time);
            }
        }
        let mut committed =
            self.transactions.iter().filter(|txn| txn.outcome == TxnOutcome::Committed);
        committed.any(|txn| {
            let reads = txn.accesses.iter().filter(|access| access.values_read().is_some());
            reads
                .filter_map(|read| first_write_calls.get(&read.key()))
                .any(|write_call| *write_call < txn.return_time)
        })
    }
}
