//! Converts Jepsen events (process, type, function, value) into calls and returns.
//!
//! A `Form` is a parsed EDN or JSON value.

use super::form::Form;
use super::{ALL_KEYS, DEFAULT_KEY, Format};
use crate::history::{Input, Output};
use crate::record::{HistoryError, HistoryRecorder};
use crate::symbol::Symbol;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct JepsenEvent<'f> {
    pub(super) process: &'f str,
    pub(super) kind: EventType,
    pub(super) function: Function,
    pub(super) key: Option<&'f Form<'f>>,
    pub(super) value: &'f Form<'f>,
    /// Whether the event has a non-nil `error` field.
    pub(super) has_error: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventType {
    Invoke,
    Ok,
    Fail,
    /// The operation's outcome is unknown.
    Info,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Get,
    Put,
    Append,
    Delete,
    Cas,
    /// An Elle transaction. Its operations are recorded as one opaque value under the placeholder
    /// key `ALL_KEYS`.
    Transaction,
    /// An atomic group of operations, each recorded with its own key.
    Batch,
}

impl EventType {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        Ok(match name {
            "invoke" => Self::Invoke,
            "ok" => Self::Ok,
            "fail" => Self::Fail,
            "info" => Self::Info,
            other => {
                return Err(format!(
                    "expected one of `invoke`, `ok`, `fail`, `info`, found `{other}`"
                ));
            }
        })
    }
}

impl Function {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        Ok(match name {
            "read" | "get" | "r" => Self::Get,
            "write" | "put" | "w" => Self::Put,
            "append" => Self::Append,
            "delete" | "del" | "remove" => Self::Delete,
            "cas" => Self::Cas,
            "txn" => Self::Transaction,
            "batch" => Self::Batch,
            other => {
                return Err(format!(
                    "unknown operation `{other}`; expected one of: read, \
             write, append, delete, cas, txn, batch"
                ));
            }
        })
    }
}

const NIL: &Form<'_> = &Form::Nil;

impl<'f> JepsenEvent<'f> {
    /// Returns `None` for nemesis events.
    pub(super) fn from_form(form: &'f Form<'f>, format: Format) -> Result<Option<Self>, String> {
        if !matches!(form, Form::Map(_)) {
            return Err("expected an event map with `process`, `type`, `f` and `value`".to_string());
        }
        let field = |name: &str| {
            let found = form.get(name).and_then(Form::text);
            found.ok_or_else(|| format!("missing event field `{name}`"))
        };
        let process = field("process")?;
        let kind = field("type")?;
        // Injected faults are not client operations.
        if process == "nemesis" {
            return Ok(None);
        }
        let function = match format {
            Format::Elle => Function::Transaction,
            _ => Function::parse(field("f")?)?,
        };
        let needs_key = function != Function::Batch;
        if matches!(format, Format::PorcupineKv) && needs_key && form.get("key").is_none() {
            return Err("missing event field `key`".to_string());
        }
        Ok(Some(Self {
            process,
            kind: EventType::parse(kind)?,
            function,
            key: form.get("key"),
            value: form.get("value").unwrap_or(NIL),
            has_error: form.get("error").is_some_and(|error| *error != Form::Nil),
        }))
    }

    pub(super) fn record(&self, recorder: &mut HistoryRecorder, line: u32) -> Result<(), String> {
        if self.function == Function::Batch {
            return self.record_batch(recorder, line);
        }
        if self.kind == EventType::Invoke {
            let (key, value) = self.key_and_value(recorder);
            let input = self.input(value, recorder)?;
            recorder.call(self.process, key, input, line).map_err(|error| error.to_string())?;
            return Ok(());
        }
        let (_, invoked) =
            recorder.pending_call(self.process).map_err(|error| error.to_string())?;
        match (invoked, self.function) {
            (Input::Get, Function::Get)
            | (Input::Put(_), Function::Put)
            | (Input::Append(_), Function::Append)
            | (Input::Delete, Function::Delete)
            | (Input::Cas { .. }, Function::Cas)
            | (Input::Transaction(_), Function::Transaction) => {}
            (invoked, _) => {
                return Err(format!(
                    "completion by process {} does not match its pending `{}`",
                    self.process,
                    invoked.name()
                ));
            }
        };
        let (_, value) = self.key_and_value(recorder);
        let output = self.output(value, recorder);
        recorder.complete(self.process, output, line).map_err(|error| error.to_string())?;
        Ok(())
    }

    /// Records a batch, whose value is a list of `[function key value]`.
    fn record_batch(&self, recorder: &mut HistoryRecorder, line: u32) -> Result<(), String> {
        let to_message = |error: HistoryError| error.to_string();
        let accesses = match self.value {
            Form::List(accesses) if !accesses.is_empty() => accesses.as_slice(),
            _ if self.kind != EventType::Invoke && self.kind != EventType::Ok => &[],
            _ => {
                return Err(
                    "expected a list of operations, such as `[[put x 1] [get y nil]]`".to_string()
                );
            }
        };
        let mut events = Vec::new();
        for access in accesses {
            let parts = match access {
                Form::List(parts) => parts.as_slice(),
                _ => &[],
            };
            let [function, key, rest @ ..] = parts else {
                return Err("expected an operation with a key, such as `[put x 1]`".to_string());
            };
            let function = Function::parse(function.text().unwrap_or_default())?;
            if matches!(function, Function::Batch | Function::Transaction) {
                return Err("a batch cannot contain a batch or transaction".to_string());
            }
            events.push(Self {
                function,
                key: Some(key),
                value: rest.first().unwrap_or(NIL),
                ..*self
            });
        }
        if self.kind == EventType::Invoke {
            let mut invoked = Vec::new();
            for access in &events {
                let (key, value) = access.key_and_value(recorder);
                invoked.push((key, access.input(value, recorder)?));
            }
            recorder.call_batch(self.process, &invoked, line).map_err(to_message)?;
            return Ok(());
        }
        let invoked = recorder.pending_batch(self.process).map_err(to_message)?.to_vec();
        // A batch that failed, or whose outcome is unknown, has no per-operation results.
        if self.kind != EventType::Ok {
            let output =
                if self.kind == EventType::Fail { Output::Failed } else { Output::Unknown };
            recorder.complete(self.process, output, line).map_err(to_message)?;
            return Ok(());
        }
        let mut outputs = Vec::new();
        for (index, access) in events.iter().enumerate() {
            let (key, value) = access.key_and_value(recorder);
            if invoked.get(index).is_none_or(|invoked| invoked.key != key) {
                return Err(format!(
                    "completion by process {} does not match its pending batch",
                    self.process
                ));
            }
            outputs.push(access.output(value, recorder));
        }
        recorder.complete_batch(self.process, &outputs, line).map_err(to_message)?;
        Ok(())
    }

    /// Takes the key from the `key` field, from a `[key value]` pair, or else uses the default.
    fn key_and_value(&self, recorder: &mut HistoryRecorder) -> (Symbol, &'f Form<'f>) {
        if let Some(key) = self.key {
            return (intern(key, recorder), self.value);
        }
        // For `cas`, a flat pair is `[from to]`; only `[key [from to]]` has a key.
        if let Form::List(pair) = self.value
            && let [key, value] = pair.as_slice()
            && (self.function != Function::Cas || matches!(value, Form::List(_)))
            && self.function != Function::Transaction
        {
            return (intern(key, recorder), value);
        }
        let is_transaction = self.function == Function::Transaction;
        (recorder.intern(if is_transaction { ALL_KEYS } else { DEFAULT_KEY }), self.value)
    }

    fn input(&self, value: &Form<'_>, recorder: &mut HistoryRecorder) -> Result<Input, String> {
        Ok(match self.function {
            Function::Get => Input::Get,
            Function::Put => Input::Put(intern(value, recorder)),
            Function::Append => Input::Append(intern(value, recorder)),
            Function::Delete => Input::Delete,
            Function::Cas => {
                let pair = match value {
                    Form::List(pair) => pair.as_slice(),
                    _ => &[],
                };
                let [from, to] = pair else {
                    return Err("expected `[from to]` as the value of `cas`".to_string());
                };
                Input::Cas { expected: intern(from, recorder), new: intern(to, recorder) }
            }
            Function::Transaction | Function::Batch => Input::Transaction(intern(value, recorder)),
        })
    }

    fn output(&self, value: &Form<'_>, recorder: &mut HistoryRecorder) -> Output {
        // A `fail` event may carry a keyword such as `:timed-out` in place of the value. Without an
        // `error` field, such a write counts as unknown, since it may still have taken effect.
        let is_error_keyword =
            matches!(value, Form::Atom(name) if name.starts_with(|c: char| c.is_alphabetic()));
        match (self.kind, self.function) {
            (EventType::Info | EventType::Invoke, _) => Output::Unknown,
            (EventType::Ok, Function::Get | Function::Transaction | Function::Batch) => {
                Output::Found(intern(value, recorder))
            }
            (EventType::Ok, _) => Output::Done,
            // A `cas` that failed with no sign of an error ran, and found a different value.
            (EventType::Fail, Function::Cas) if !self.has_error && !is_error_keyword => {
                Output::Mismatch
            }
            (EventType::Fail, Function::Get) => Output::Failed,
            (EventType::Fail, _) if is_error_keyword && !self.has_error => Output::Unknown,
            (EventType::Fail, _) => Output::Failed,
        }
    }
}

fn intern(form: &Form<'_>, recorder: &mut HistoryRecorder) -> Symbol {
    form.symbol(|text| recorder.intern(text))
}
