//! Finds the conventions that a history follows, in a pass over the whole file.
//!
//! One event does not always say what it means. `{:f :write, :value [3 4]}` writes 4 to key 3 in
//! most Jepsen tests, but in a test of a single register it writes the list `[3 4]`. The reads
//! settle the question: they are invoked with `[3 nil]` in the first case and `nil` in the second.

use super::HistoryParseError;
use super::event::{Event, EventType, for_each_event};
use super::form::Form;
use super::operations::{Function, key_value_pair};
use alloc::collections::BTreeSet;
use alloc::string::String;

/// What the events of a file have in common.
#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    /// Whether any event has a `key` field.
    pub(super) has_key_fields: bool,
    /// Whether any operation without a `key` field is invoked with something other than a
    /// `[key value]` pair. Such operations then all act on a single register.
    pub(super) has_bare_values: bool,
    /// Whether any operation without a `key` field is invoked with a `[key value]` pair.
    pub(super) has_pairs: bool,
    /// Whether any read without a `key` field is invoked with `[key nil]`, which makes no sense for
    /// a single register.
    pub(super) has_keyed_reads: bool,
    /// Whether any write is invoked with a key, or any batch is invoked.
    pub(super) has_keyed_writes: bool,
    /// Whether any put, append or compare-and-set is invoked without a key.
    pub(super) has_bare_writes: bool,
    /// The canonical texts of the keys that are appended to, if keys are named by a field or pair.
    pub(super) appended_keys: BTreeSet<String>,
    /// Whether any operation appends without a `key` field and outside a batch.
    pub(super) has_keyless_appends: bool,
    /// Whether any operation is one that a compare-and-set register lacks.
    pub(super) needs_store: bool,
    /// Whether any read returns `nil`, which is how most stores report an absent key.
    pub(super) reads_nil: bool,
    /// Whether any operation is a transaction.
    pub(super) has_transactions: bool,
    /// Whether any transaction writes a register, as opposed to appending to a list.
    pub(super) writes_registers: bool,
}

impl Survey {
    /// Surveys a file. Events that make no sense are left for the second pass to report.
    pub(super) fn of(text: &str) -> Result<Self, HistoryParseError> {
        let mut survey = Self::default();
        for_each_event(text, &mut |event| {
            survey.observe(&event);
            Ok(())
        })?;
        Ok(survey)
    }

    fn observe(&mut self, event: &Event<'_>) {
        // Only Elle's histories omit the function, and they consist of transactions.
        let Ok(function) = event.function.map_or(Ok(Function::Transaction), Function::parse) else {
            return;
        };
        self.has_key_fields |= event.key.is_some();
        self.needs_store |= !matches!(function, Function::Get | Function::Put | Function::Cas);
        self.reads_nil |=
            (event.kind, function) == (EventType::Ok, Function::Get) && *event.value == Form::Nil;
        if event.kind != EventType::Invoke {
            return;
        }
        match function {
            Function::Transaction | Function::Batch => self.observe_accesses(function, event.value),
            _ => self.observe_single_key_invocation(function, event),
        }
    }

    /// Observes how the invocation of an operation on one key names that key, if it does.
    fn observe_single_key_invocation(&mut self, function: Function, event: &Event<'_>) {
        let pair = key_value_pair(function, event.value);
        self.has_pairs |= event.key.is_none() && pair.is_some();
        self.has_keyed_reads |= function == Function::Get
            && event.key.is_none()
            && pair.as_ref().is_some_and(|pair| *pair.value == Form::Nil);
        let key = event.key.or(pair.map(|pair| pair.key));
        self.has_bare_values |= key.is_none();
        if matches!(function, Function::Put | Function::Append | Function::Cas) {
            self.has_keyed_writes |= key.is_some();
            self.has_bare_writes |= key.is_none();
        }
        if function == Function::Append {
            self.has_keyless_appends |= event.key.is_none();
            self.appended_keys.extend(key.map(|key| key.canonical_text().into_owned()));
        }
    }

    /// Observes the `[function key value]` lists of a transaction or batch.
    fn observe_accesses(&mut self, outer: Function, accesses: &Form<'_>) {
        self.has_transactions |= outer == Function::Transaction;
        self.has_keyed_writes |= outer == Function::Batch;
        for access in accesses.elements() {
            let [function, key, ..] = access.elements() else { continue };
            match (outer, Function::parse(function.name().unwrap_or_default())) {
                (Function::Transaction, Ok(Function::Put)) => self.writes_registers = true,
                (Function::Batch, Ok(Function::Append)) => {
                    self.appended_keys.insert(key.canonical_text().into_owned());
                }
                _ => {}
            }
        }
    }
}
