//! Transaction histories: the input of the isolation checker.

use crate::symbol::{Symbol, Symbols};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A read or write within a transaction, as (key, value).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    Append(Symbol, Symbol),
    Write(Symbol, Symbol),
    List(Symbol, Vec<Symbol>),
    /// The value is `ABSENT` if the key did not exist.
    Value(Symbol, Symbol),
}

impl Access {
    #[must_use]
    pub fn key(&self) -> Symbol {
        match self {
            Self::Append(key, _)
            | Self::Write(key, _)
            | Self::List(key, _)
            | Self::Value(key, _) => *key,
        }
    }

    #[must_use]
    pub fn written(&self) -> Option<Symbol> {
        match self {
            Self::Append(_, value) | Self::Write(_, value) => Some(*value),
            Self::List(..) | Self::Value(..) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Committed,
    Aborted,
    /// Indeterminate: the client received no result.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub client: Symbol,
    /// Logical time: position among all calls and returns.
    pub call: u32,
    /// Logical time at which the client learned the outcome, or `OPEN`.
    pub back: u32,
    pub fate: Fate,
    /// In program order. Reads are meaningful only if the transaction committed.
    pub accesses: Vec<Access>,
    /// The number shown in reports, as in `T3`.
    pub place: u32,
}

impl Transaction {
    #[must_use]
    pub fn name(&self) -> String {
        format!("T{}", self.place)
    }
}

/// Transactions in start order.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    pub all: Vec<Transaction>,
    /// Interned keys, values and client names.
    pub words: Symbols,
}
