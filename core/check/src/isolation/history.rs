//! What clients did in transactions, and what they were told.

use crate::symbol::{Symbol, Symbols};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// What a transaction did with a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// It wrote a value behind what the key holds.
    Append(Symbol, Symbol),
    /// It let the key hold a value.
    Write(Symbol, Symbol),
    /// It read the whole list of a key.
    List(Symbol, Vec<Symbol>),
    /// It read the value of a key; [`crate::ABSENT`] if there was none.
    Value(Symbol, Symbol),
}

impl Access {
    /// The key.
    #[must_use]
    pub fn key(&self) -> Symbol {
        match self {
            Self::Append(key, _)
            | Self::Write(key, _)
            | Self::List(key, _)
            | Self::Value(key, _) => *key,
        }
    }

    /// What it wrote.
    #[must_use]
    pub fn written(&self) -> Option<Symbol> {
        match self {
            Self::Append(_, value) | Self::Write(_, value) => Some(*value),
            Self::List(..) | Self::Value(..) => None,
        }
    }
}

/// What became of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// All of it happened.
    Committed,
    /// Nothing of it happened.
    Aborted,
    /// Nobody was told: it may have happened, or not.
    Unknown,
}

/// One transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// Whose.
    pub client: Symbol,
    /// When it began, in the order of all beginnings and ends.
    pub call: u32,
    /// When its client was told of its end, in the same order; [`crate::OPEN`] if never.
    pub back: u32,
    /// What became of it.
    pub fate: Fate,
    /// What it did, in its order. Reads of one that was not committed tell nothing.
    pub accesses: Vec<Access>,
    /// What it is known by outside, such as a line of a file.
    pub place: u32,
}

impl Transaction {
    /// How it is called in a sentence.
    #[must_use]
    pub fn name(&self) -> String {
        format!("T{}", self.place)
    }
}

/// A history of transactions, in the order in which they began.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    /// The transactions.
    pub all: Vec<Transaction>,
    /// Keys, values and names of clients.
    pub words: Symbols,
}
