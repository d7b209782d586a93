//! Turns the events of a file into the calls and returns that the linearizability checker reads.
//!
//! `Format::read` passes each event to an `OperationReader`. An invocation becomes a call, and the
//! next completion by the same process becomes its return. For example, `:invoke :write [3 4]`
//! followed by `:ok :write [3 4]` is a successful put of 4 to key 3, provided that the file's
//! `Survey` shows that its values are `[key value]` pairs.
//!
//! An event that is ambiguous or contradicts its invocation is refused, because a guess could
//! change the verdict. The parent module lists the conventions of the formats.

use super::event::{Event, EventType};
use super::form::Form;
use super::survey::Survey;
use super::{ALL_KEYS, DEFAULT_KEY, Format};
use crate::history::{History, Input, Output};
use crate::record::{HistoryRecorder, KeyedInput};
use crate::symbol::{ABSENT, Symbol};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// The `f` field of an event.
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

impl Function {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        match name {
            "read" | "get" | "r" => Ok(Self::Get),
            "write" | "put" | "w" => Ok(Self::Put),
            "append" => Ok(Self::Append),
            "delete" | "del" | "remove" => Ok(Self::Delete),
            "cas" => Ok(Self::Cas),
            "txn" => Ok(Self::Transaction),
            "batch" => Ok(Self::Batch),
            _ => Err(format!(
                "unknown operation `{name}`; expected one of: read, write, append, delete, cas, \
                 txn, batch"
            )),
        }
    }
}

/// A value in the form `[key value]`, as Jepsen's `independent` tests write it.
pub(super) struct KeyValuePair<'f> {
    pub(super) key: &'f Form<'f>,
    pub(super) value: &'f Form<'f>,
}

/// Splits a value that has the shape of a pair. For `cas`, a flat pair is `[from to]`, and only
/// `[key [from to]]` has a key.
pub(super) fn key_value_pair<'f>(
    function: Function,
    value: &'f Form<'f>,
) -> Option<KeyValuePair<'f>> {
    let [key, value] = value.elements() else { return None };
    let is_flat_cas = function == Function::Cas && value.elements().len() != 2;
    (!is_flat_cas).then_some(KeyValuePair { key, value })
}

/// The part of an event that concerns one key.
struct KeyAccess<'f> {
    function: Function,
    /// `None` for the single register, or for a completion that does not repeat its key.
    key: Option<&'f Form<'f>>,
    value: &'f Form<'f>,
}

/// Builds a history from the events of one file.
pub(super) struct OperationReader {
    format: Format,
    survey: Survey,
    recorder: HistoryRecorder,
}

impl OperationReader {
    pub(super) fn new(format: Format, survey: Survey) -> Self {
        let initial_value = (format == Format::PorcupineKv).then_some("");
        Self { format, survey, recorder: HistoryRecorder::new(initial_value) }
    }

    pub(super) fn into_history(self) -> History {
        self.recorder.into_history()
    }

    /// Adds an event to the history. An error is a message for the user, without the line number.
    pub(super) fn record(&mut self, event: &Event<'_>) -> Result<(), String> {
        let function = match (self.format, event.function) {
            (Format::Elle, _) => Function::Transaction,
            (_, Some(name)) => Function::parse(name)?,
            (_, None) => return Err("missing event field `f`".into()),
        };
        if self.format == Format::PorcupineKv && function != Function::Batch && event.key.is_none()
        {
            return Err("missing event field `key`".into());
        }
        if function == Function::Batch {
            event.validate_access_list()?;
        }
        match (function, event.kind) {
            (Function::Batch, EventType::Invoke) => self.call_batch(event),
            (Function::Batch, _) => self.complete_batch(event),
            (_, EventType::Invoke) => self.call(event, function),
            (_, _) => self.complete(event, function),
        }
    }

    fn call(&mut self, event: &Event<'_>, function: Function) -> Result<(), String> {
        // One operation without a key would turn the whole history into that of a single register.
        // It is therefore refused if the rest of the file shows that there are several keys.
        let lacks_key = function != Function::Transaction
            && event.key.is_none()
            && key_value_pair(function, event.value).is_none();
        if lacks_key && self.survey.has_key_fields {
            return Err("missing event field `key`, which other events of this history have".into());
        }
        if lacks_key && self.survey.has_keyed_reads {
            return Err(
                "expected `[key value]`, because the reads of this history name keys".into()
            );
        }
        // If every write names a key, the lone argument of a read or delete is probably a key too.
        // It would be taken for a value and ignored.
        let writes_only_pairs = self.survey.has_keyed_writes && !self.survey.has_bare_writes;
        if lacks_key && writes_only_pairs && *event.value != Form::Nil {
            return Err("expected `[key nil]`, because the writes of this history name keys".into());
        }
        let access = self.access_of(event, function);
        let key = self.key_of(&access);
        let input = self.input(key, &access)?;
        let recorded = self.recorder.call(event.process, key, input, event.line);
        recorded.map(drop).map_err(|error| error.to_string())
    }

    fn complete(&mut self, event: &Event<'_>, function: Function) -> Result<(), String> {
        let KeyedInput { key, input } =
            self.recorder.pending_call(event.process).map_err(|error| error.to_string())?;
        let access = self.access_of(event, function);
        if !self.matches_call(event, &access, key, input) {
            let (process, name) = (event.process, input.name());
            return Err(format!(
                "completion by process {process} does not match its pending `{name}`"
            ));
        }
        let output = match event.kind {
            EventType::Ok => self.successful_output(key, &access)?,
            EventType::Fail => self.failed_output(event, &access, key, input),
            EventType::Info | EventType::Invoke => Output::Unknown,
        };
        let recorded = self.recorder.complete(event.process, output, event.line);
        recorded.map(drop).map_err(|error| error.to_string())
    }

    fn call_batch(&mut self, event: &Event<'_>) -> Result<(), String> {
        let mut inputs = Vec::new();
        for (access, form) in batch_accesses(event.value)?.into_iter().zip(event.value.elements()) {
            let is_write = matches!(access.function, Function::Put | Function::Append);
            if is_write && form.elements().len() != 3 {
                return Err("expected a write with a key and a value, such as `[put x 1]`".into());
            }
            let key = self.key_of(&access);
            inputs.push(KeyedInput { key, input: self.input(key, &access)? });
        }
        let recorded = self.recorder.call_batch(event.process, &inputs, event.line);
        recorded.map(drop).map_err(|error| error.to_string())
    }

    fn complete_batch(&mut self, event: &Event<'_>) -> Result<(), String> {
        let Event { process, line, .. } = *event;
        let invoked = self.recorder.pending_batch(process).map_err(|error| error.to_string())?;
        let invoked = invoked.to_vec();
        let recorded = match event.kind {
            // A batch that failed, or whose outcome is unknown, has no results for its accesses.
            EventType::Fail => self.recorder.complete(process, Output::Failed, line),
            EventType::Info | EventType::Invoke => {
                self.recorder.complete(process, Output::Unknown, line)
            }
            EventType::Ok => {
                let mut outputs = Vec::new();
                for (index, access) in batch_accesses(event.value)?.iter().enumerate() {
                    let call = invoked
                        .get(index)
                        .filter(|call| self.matches_call(event, access, call.key, call.input));
                    let Some(call) = call else {
                        return Err(format!(
                            "completion by process {process} does not match its pending batch"
                        ));
                    };
                    outputs.push(self.successful_output(call.key, access)?);
                }
                self.recorder.complete_batch(process, &outputs, line)
            }
        };
        recorded.map(drop).map_err(|error| error.to_string())
    }

    /// Separates an event's key from its value, following the conventions of the file.
    fn access_of<'f>(&self, event: &Event<'f>, function: Function) -> KeyAccess<'f> {
        // A list of two elements is a key and a value only if no `key` field gives the key, and
        // only if all such invocations in the file are pairs. A transaction's list holds its
        // operations, so it is never a pair.
        let has_pair = event.key.is_none()
            && function != Function::Transaction
            && self.survey.has_pairs
            && !self.survey.has_bare_values;
        if has_pair && let Some(pair) = key_value_pair(function, event.value) {
            return KeyAccess { function, key: Some(pair.key), value: pair.value };
        }
        KeyAccess { function, key: event.key, value: event.value }
    }

    /// Interns the key of an access. Transactions and the single register get placeholder keys.
    fn key_of(&mut self, access: &KeyAccess<'_>) -> Symbol {
        match (access.key, access.function) {
            (Some(key), _) => key.symbol(|text| self.recorder.intern(text)),
            (None, Function::Transaction) => self.recorder.intern(ALL_KEYS),
            (None, _) => self.recorder.intern(DEFAULT_KEY),
        }
    }

    /// Whether a completion agrees with the pending call in everything that it repeats. Checking a
    /// history whose two halves disagree would give a verdict on operations that never ran.
    fn matches_call(
        &mut self,
        event: &Event<'_>,
        access: &KeyAccess<'_>,
        key: Symbol,
        input: Input,
    ) -> bool {
        let has_same_function = match access.function {
            Function::Get => input == Input::Get,
            Function::Put => matches!(input, Input::Put(_)),
            Function::Append => matches!(input, Input::Append(_)),
            Function::Cas => matches!(input, Input::Cas { .. }),
            Function::Transaction => matches!(input, Input::Transaction(_)),
            // One format records a delete as a put, so compare with what the call would have
            // become.
            Function::Delete => self.input(key, access) == Ok(input),
            Function::Batch => false,
        };
        // The value of an unsuccessful completion may be an error, which repeats nothing.
        if event.kind != EventType::Ok {
            return has_same_function;
        }
        // A completion may omit its key or leave its value nil. Only a write is held to the
        // arguments of its call; the value of a read, for example, is its result.
        let has_same_key = access.key.is_none() || self.key_of(access) == key;
        let repeats_arguments =
            matches!(access.function, Function::Put | Function::Append | Function::Cas)
                && *access.value != Form::Nil;
        has_same_function
            && has_same_key
            && (!repeats_arguments || self.input(key, access) == Ok(input))
    }

    /// The request that an access makes of `key`.
    fn input(&mut self, key: Symbol, access: &KeyAccess<'_>) -> Result<Input, String> {
        Ok(match access.function {
            Function::Get => Input::Get,
            Function::Put => Input::Put(self.value(key, access.value)?),
            Function::Append => Input::Append(self.value(key, access.value)?),
            // Porcupine's model has no absent keys, so a delete writes the empty string.
            Function::Delete if self.format == Format::PorcupineKv => {
                Input::Put(self.value(key, &Form::Nil)?)
            }
            Function::Delete => Input::Delete,
            Function::Cas => {
                let [from, to] = access.value.elements() else {
                    return Err("expected `[from to]` as the value of `cas`".into());
                };
                Input::Cas { expected: self.value(key, from)?, new: self.value(key, to)? }
            }
            Function::Transaction | Function::Batch => {
                Input::Transaction(self.value(key, access.value)?)
            }
        })
    }

    /// The result of an access whose completion has the type `ok`.
    fn successful_output(&mut self, key: Symbol, access: &KeyAccess<'_>) -> Result<Output, String> {
        match access.function {
            Function::Get | Function::Transaction => {
                self.value(key, access.value).map(Output::Found)
            }
            _ => Ok(Output::Done),
        }
    }

    /// The result of an access whose completion has the type `fail`.
    fn failed_output(
        &mut self,
        event: &Event<'_>,
        access: &KeyAccess<'_>,
        key: Symbol,
        input: Input,
    ) -> Output {
        // Early versions of Jepsen put a keyword such as `:timed-out` in place of the value.
        let names_error = matches!(access.value, Form::Keyword(_) | Form::Identifier(_))
            && self.input(key, access) != Ok(input);
        let names_timeout = access
            .value
            .name()
            .is_some_and(|name| name.contains("timeout") || name.contains("timed-out"));
        match access.function {
            Function::Get => Output::Failed,
            _ if event.has_error => Output::Failed,
            // Those versions also reported timeouts as failures, although a write that has timed
            // out may still take effect.
            _ if names_error && names_timeout => Output::Unknown,
            _ if names_error => Output::Failed,
            // The etcd client names every error, so its other failures are failed comparisons.
            // Jepsen itself promises no such thing: a client may fail a `cas` that never ran.
            Function::Cas if self.format == Format::Etcd => Output::Mismatch,
            _ => Output::Failed,
        }
    }

    /// Interns a value of `key`. An append concatenates texts, so a key that is appended to holds
    /// the characters of strings instead of canonical texts, and can hold nothing else.
    fn value(&mut self, key: Symbol, value: &Form<'_>) -> Result<Symbol, String> {
        let key_text = self.recorder.as_history().symbols.display(key);
        let is_single_register = self.survey.has_bare_values && key_text == DEFAULT_KEY;
        let is_appended_to = self.survey.appended_keys.contains(key_text)
            || (is_single_register && self.survey.has_keyless_appends);
        match value {
            // Porcupine's model does not tell an absent key from an empty one.
            Form::Nil if self.format == Format::PorcupineKv => Ok(self.recorder.intern("")),
            Form::Nil => Ok(ABSENT),
            _ if !is_appended_to => Ok(value.symbol(|text| self.recorder.intern(text))),
            Form::Text(text) => Ok(self.recorder.intern(text)),
            _ => Err(format!(
                "expected a string, found `{}`: `append` concatenates strings, and {key_text} is \
                 appended to. Write appends to lists as transactions, in the `elle-append` format",
                value.canonical_text()
            )),
        }
    }
}

/// Parses the value of a batch, which is a list of `[function key value]`.
fn batch_accesses<'f>(value: &'f Form<'f>) -> Result<Vec<KeyAccess<'f>>, String> {
    if value.elements().is_empty() {
        return Err("expected a list of operations, such as `[[put x 1] [get y nil]]`".into());
    }
    let parse_access = |access: &'f Form<'f>| {
        let [function, key, rest @ ..] = access.elements() else {
            return Err(String::from("expected an operation with a key, such as `[put x 1]`"));
        };
        let function = Function::parse(function.name().unwrap_or_default())?;
        if matches!(function, Function::Batch | Function::Transaction) {
            return Err(String::from("a batch cannot contain a batch or transaction"));
        }
        Ok(KeyAccess { function, key: Some(key), value: rest.first().unwrap_or(&Form::Nil) })
    };
    value.elements().iter().map(parse_access).collect()
}
