//! Reads the histories that Jepsen, Knossos, Porcupine and Elle write.
//!
//! A history is a sequence of *events*. An operation has two: its invocation and its completion.
//! The syntax is recognized from the file, and EDN and JSON events may be wrapped in a list.
//!
//! - Jepsen's log: `INFO  jepsen.util - 4 :invoke :cas [2 4]`
//! - EDN: `{:process 0, :type :ok, :f :read, :value 3}`
//! - JSON: `{"process": 0, "type": "ok", "f": "read", "value": 3}`
//! - Atomic batch: `{"f": "batch", "value": [["put", "x", 1], ["get", "y", null]]}`
//!
//! These rules affect verdicts:
//!
//! - An operation that ends in `info`, or never ends, is indeterminate.
//! - An operation that ends in `fail` has no effect and says nothing about the state, as in
//!   Knossos. Only `Format::Etcd` follows Porcupine instead, for which a failed CAS without an
//!   error shows that the value was not the expected one.
//! - Keys and values are equal if they are in Clojure, so `1`, `1.0`, `"1"` and `:1` all differ.
//! - The result of a read is in `value`. A history that omits it or has it elsewhere is refused.
//! - Real-time order is the order of the events. A history whose times contradict it is refused.
//! - If every operation is invoked with a `[key value]` pair, the keys are independent registers.
//!
//! `Format::read` treats a transaction as one opaque operation, which suffices to display it. Use
//! `parse_transactions` to check isolation.

mod event;
mod form;
mod log;
mod operations;
mod parser;
mod survey;
mod time_order;
mod transactions;

pub use transactions::{is_list_append, parse_transactions};

use super::history::History;
use super::linear::ModelKind;
use alloc::string::String;
use core::fmt;
use operations::OperationReader;
use parser::Notation;
use survey::Survey;

/// The tool whose conventions a history follows. They decide the model and the initial value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Compare-and-set registers, in the log of Jepsen's etcd test. Its client fails a CAS without
    /// an error only if the comparison was false. A file does not show which client wrote it, so
    /// this format is never detected.
    Etcd,
    /// Get, put and append; an absent key reads as the empty string.
    PorcupineKv,
    /// Compare-and-set registers, in EDN or in any Jepsen log.
    KnossosCas,
    /// All key-value operations; an absent key reads as `nil`.
    Jepsen,
    /// Transactions.
    Elle,
}

/// The reason why a file is not a valid history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryParseError {
    /// 1-based.
    pub line: u32,
    pub message: String,
}

impl fmt::Display for HistoryParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

/// Used for events without a key.
pub const DEFAULT_KEY: &str = "register";
/// The pseudo-key under which `Format::read` records transactions, which may span many keys.
pub const ALL_KEYS: &str = "all keys";

impl Format {
    /// Each format with the name by which users select it.
    pub const ALL: [(&'static str, Self); 5] = [
        ("etcd", Self::Etcd),
        ("porcupine-kv", Self::PorcupineKv),
        ("knossos-cas", Self::KnossosCas),
        ("jepsen", Self::Jepsen),
        ("elle", Self::Elle),
    ];

    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, format)| *format == self).map_or("", |(name, _)| name)
    }

    /// The specification that histories of this format are checked against.
    #[must_use]
    pub fn model(self) -> ModelKind {
        match self {
            Self::Etcd | Self::KnossosCas => ModelKind::CasRegister,
            Self::PorcupineKv | Self::Jepsen | Self::Elle => ModelKind::Store,
        }
    }

    /// Infers the format from the operations in a file.
    pub fn detect(bytes: &[u8]) -> Result<Self, HistoryParseError> {
        let text = decode(bytes)?;
        let survey = Survey::of(text)?;
        // Porcupine's histories have `key` fields and read a missing key as "", never as nil. A
        // log has no notation. `Jepsen` accepts the most, so it is the fallback.
        Ok(match event::notation_of(text) {
            _ if survey.has_transactions => Self::Elle,
            Some(Notation::Edn) if survey.has_key_fields && !survey.reads_nil => Self::PorcupineKv,
            Some(Notation::Edn) | None if !survey.needs_store => Self::KnossosCas,
            _ => Self::Jepsen,
        })
    }

    /// Reads a history of at least one operation.
    pub fn read(self, bytes: &[u8]) -> Result<History, HistoryParseError> {
        let text = decode(bytes)?;
        let mut reader = OperationReader::new(self, Survey::of(text)?);
        let last_line = event::for_each_event(text, &mut |event| reader.record(&event))?;
        let history = reader.into_history();
        if history.operations.is_empty() {
            let message = String::from(
                "no operations found; expected Jepsen's log, or events in EDN or JSON such as \
                 `{:process 0, :type :invoke, :f :read, :value nil}`",
            );
            return Err(HistoryParseError { line: last_line, message });
        }
        Ok(history)
    }
}

/// The text of a file, without a byte order mark.
fn decode(bytes: &[u8]) -> Result<&str, HistoryParseError> {
    let text = core::str::from_utf8(bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        let line = before.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
        HistoryParseError { line, message: String::from("input is not valid UTF-8") }
    })?;
    Ok(text.trim_prefix('\u{feff}'))
}

#[cfg(test)]
mod tests;
