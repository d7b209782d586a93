//! Parsers for external histories. EDN and JSON events may be wrapped in a list.
//!
//! - Jepsen log: `INFO  jepsen.util - 4 :invoke :cas [2 4]`
//! - EDN: `{:process 0, :type :ok, :f :read, :value 3}`
//! - JSON: `{"process": 0, "type": "ok", "f": "read", "value": 3}`
//! - Atomic batch: `{"f": "batch", "value": [["put", "x", 1], ["get", "y", null]]}`
//!
//! These rules affect verdicts:
//!
//! - An operation that ends in `info`, or never ends, is indeterminate.
//! - A `fail` has no effect and observes nothing, except that a CAS without an error saw a
//!   mismatch.
//! - Numbers and strings with the same spelling are equal.
//!
//! `Format::read` parses transactions for display only; use `transactions` to check isolation.

mod event;
mod form;
mod log;
mod transactions;

pub use transactions::transactions;

use super::history::History;
use super::linear::Object;
use super::record::Record;
use alloc::format;
use alloc::string::String;
use core::fmt;
use form::Forms;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Jepsen's etcd log: one CAS register.
    Etcd,
    /// EDN with get, put and append; an absent key reads as the empty string.
    PorcupineKv,
    /// EDN with CAS registers.
    KnossosCas,
    /// JSON with key-value operations.
    Jepsen,
    /// JSON with transactions.
    Elle,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrong {
    /// 1-based.
    pub line: u32,
    pub message: String,
}

impl fmt::Display for Wrong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

/// Used for events without a key.
pub const ONE_KEY: &str = "register";
/// Placeholder key for transactions.
pub const ALL_KEYS: &str = "all keys";

impl Format {
    pub const ALL: [(&'static str, Self); 5] = [
        ("etcd", Self::Etcd),
        ("porcupine-kv", Self::PorcupineKv),
        ("knossos-cas", Self::KnossosCas),
        ("jepsen", Self::Jepsen),
        ("elle", Self::Elle),
    ];

    #[must_use]
    pub fn word(self) -> &'static str {
        Self::ALL.iter().find(|(_, format)| *format == self).map_or("", |(word, _)| word)
    }

    #[must_use]
    pub fn object(self) -> Object {
        match self {
            Self::Etcd | Self::KnossosCas => Object::CasRegister,
            Self::PorcupineKv | Self::Jepsen | Self::Elle => Object::Store,
        }
    }

    /// Guesses the format from the first 4,000 bytes.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        let head = text.get(..text.len().min(4_000)).unwrap_or_else(|| {
            let end = (0..=4_000).rev().find(|at| text.is_char_boundary(*at));
            &text[..end.unwrap_or(0)]
        });
        let has = |part: &str| head.contains(part);
        if has("jepsen.util") {
            Some(Self::Etcd)
        } else if has("\"type\"") && (has("[[\"append\"") || has("[[\"r\"") || has("[[\"w\"")) {
            Some(Self::Elle)
        } else if has("\"type\"") || has("\"process\"") {
            Some(Self::Jepsen)
        } else if has(":key") {
            Some(Self::PorcupineKv)
        } else if has(":type") || has(":process") {
            Some(Self::KnossosCas)
        } else {
            None
        }
    }

    pub fn read(self, bytes: &[u8]) -> Result<History, Wrong> {
        let text = core::str::from_utf8(bytes).map_err(|error| {
            let before = &bytes[..error.valid_up_to()];
            let line = before.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
            Wrong { line, message: String::from("this is no text: bytes that are no UTF-8") }
        })?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut record = Record::new((self == Self::PorcupineKv).then_some(""));
        let last = match self {
            Self::Etcd => log::read(text, &mut record)?,
            _ => self.forms(text, &mut record)?,
        };
        let history = record.history();
        if history.operations.is_empty() {
            let message = format!("there is no operation of a history of {} in it", self.word());
            return Err(Wrong { line: last, message });
        }
        Ok(history)
    }

    fn forms(self, text: &str, record: &mut Record) -> Result<u32, Wrong> {
        let mut forms = Forms::new(text, matches!(self, Self::Jepsen | Self::Elle));
        while let Some((line, form)) = forms.next()? {
            let event = event::Event::of(&form, self).map_err(|message| Wrong { line, message })?;
            if let Some(event) = event {
                event.write(record, line).map_err(|message| Wrong { line, message })?;
            }
        }
        Ok(forms.line())
    }
}

#[cfg(test)]
mod tests;
