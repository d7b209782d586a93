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
//! - An operation that ends in `fail` has no effect and says nothing about the state. The exception
//!   is a failed CAS without an `error` field: it shows that the value was not the expected one.
//! - Numbers and strings with the same spelling are equal.
//!
//! `Format::read` treats a transaction as one opaque operation, which suffices to display it. Use
//! `parse_transactions` to check isolation.

mod event;
mod form;
mod log;
mod transactions;

pub use transactions::parse_transactions;

use super::history::History;
use super::linear::ModelKind;
use super::record::HistoryRecorder;
use alloc::format;
use alloc::string::String;
use core::fmt;
use form::FormParser;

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

    #[must_use]
    pub fn model(self) -> ModelKind {
        match self {
            Self::Etcd | Self::KnossosCas => ModelKind::CasRegister,
            Self::PorcupineKv | Self::Jepsen | Self::Elle => ModelKind::Store,
        }
    }

    /// Guesses the format from the first 4,000 bytes.
    #[must_use]
    pub fn detect(text: &str) -> Option<Self> {
        let head = text.get(..text.len().min(4_000)).unwrap_or_else(|| {
            let end = (0..=4_000).rev().find(|offset| text.is_char_boundary(*offset));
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

    pub fn read(self, bytes: &[u8]) -> Result<History, HistoryParseError> {
        let text = core::str::from_utf8(bytes).map_err(|error| {
            let before = &bytes[..error.valid_up_to()];
            let line = before.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
            HistoryParseError { line, message: String::from("input is not valid UTF-8") }
        })?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let initial_value = (self == Self::PorcupineKv).then_some("");
        let mut recorder = HistoryRecorder::new(initial_value);
        let last_line = match self {
            Self::Etcd => log::read(text, &mut recorder)?,
            _ => self.read_forms(text, &mut recorder)?,
        };
        let history = recorder.into_history();
        if history.operations.is_empty() {
            let message = format!("no operations found in `{}` format", self.name());
            return Err(HistoryParseError { line: last_line, message });
        }
        Ok(history)
    }

    /// Records the event in each *form*, which is one parsed EDN or JSON value. Returns the number
    /// of the last line.
    fn read_forms(
        self,
        text: &str,
        recorder: &mut HistoryRecorder,
    ) -> Result<u32, HistoryParseError> {
        let is_json = matches!(self, Self::Jepsen | Self::Elle);
        let mut forms = FormParser::new(text, is_json);
        while let Some((line, form)) = forms.next()? {
            let event = event::JepsenEvent::from_form(&form, self)
                .map_err(|message| HistoryParseError { line, message })?;
            if let Some(event) = event {
                event
                    .record(recorder, line)
                    .map_err(|message| HistoryParseError { line, message })?;
            }
        }
        Ok(forms.line())
    }
}

#[cfg(test)]
mod tests;
