//! Reads the events of a history file, whether it is EDN, JSON or Jepsen's log.
//!
//! The other readers call `for_each_event` and so need not know the syntax. An event is the
//! invocation or the completion of an operation, such as `{:process 0, :type :ok, :f :read, :value
//! 3}`. An event is refused if a field that matters would otherwise be ignored, since the verdict
//! would then be about a different history.

use super::form::Form;
use super::operations::Function;
use super::parser::{FormParser, LocatedForm, Notation};
use super::time_order::TimeOrderValidator;
use super::{HistoryParseError, log};
use alloc::format;
use alloc::string::String;

/// The invocation or completion of one client operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Event<'f> {
    /// The line on which the event begins, 1-based.
    pub(super) line: u32,
    /// Jepsen's term for a client.
    pub(super) process: &'f str,
    pub(super) kind: EventType,
    /// The `f` field, such as `read` or `txn`. Elle's histories may omit it.
    pub(super) function: Option<&'f str>,
    /// The `key` field, which only Porcupine's histories have. A nil key counts as none, because
    /// some tools print every field of an event, whether or not they use it.
    pub(super) key: Option<&'f Form<'f>>,
    pub(super) value: &'f Form<'f>,
    /// Whether the event names an error, such as a timeout.
    pub(super) has_error: bool,
}

impl Event<'_> {
    /// Refuses an event of a transaction or batch if a part of it would otherwise be ignored or
    /// guessed. The value of such an event is a list of `[function key value]`.
    pub(super) fn validate_access_list(&self) -> Result<(), String> {
        // The field might name one of several independent databases, whose keys must not be mixed.
        if self.key.is_some() {
            return Err(
                "a transaction or batch cannot have a `key` field, because its operations \
                        name their own keys; put independent histories in separate files"
                    .into(),
            );
        }
        let is_malformed_read = |access: &Form<'_>| {
            let parts = access.elements();
            let function = parts.first().and_then(Form::name);
            function.map(Function::parse) == Some(Ok(Function::Get)) && parts.len() != 3
        };
        if self.kind == EventType::Ok && self.value.elements().iter().any(is_malformed_read) {
            return Err("expected a read with a key and its result, such as `[r x 1]`".into());
        }
        // The value of an unsuccessful completion is not read, and may describe an error instead.
        let is_value_read = matches!(self.kind, EventType::Invoke | EventType::Ok);
        let has_surplus = |access: &Form<'_>| access.elements().len() > 3;
        if is_value_read && self.value.elements().iter().any(has_surplus) {
            return Err("expected at most a function, a key and a value in each operation".into());
        }
        Ok(())
    }
}

/// The `type` field of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventType {
    Invoke,
    Ok,
    /// The operation had no effect.
    Fail,
    /// The operation's outcome is unknown.
    Info,
}

impl EventType {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        match name {
            "invoke" => Ok(Self::Invoke),
            "ok" => Ok(Self::Ok),
            "fail" => Ok(Self::Fail),
            "info" => Ok(Self::Info),
            _ => Err(format!("expected one of `invoke`, `ok`, `fail`, `info`, found `{name}`")),
        }
    }
}

/// The process that injects faults. Its events are not client operations.
pub(super) const NEMESIS: &str = "nemesis";

/// The fields in which other tools record what an operation returned.
const RESULT_FIELDS: [&str; 3] = ["result", "output", "return"];

/// The results that agree with the type `ok` of a compare-and-set.
const SUCCESS_RESULTS: [&str; 4] = ["true", "ok", "done", "success"];

/// The notation of a file of EDN or JSON values, or `None` for a log.
pub(super) fn notation_of(text: &str) -> Option<Notation> {
    let first_value = text.trim_start_matches(|character: char| {
        character.is_whitespace() || matches!(character, '[' | '(')
    });
    match first_value.strip_prefix('{') {
        // JSON quotes its field names, whereas EDN writes `:type`.
        Some(fields) if fields.trim_start().starts_with('"') => Some(Notation::Json),
        Some(_) => Some(Notation::Edn),
        None => first_value.starts_with(['#', ';']).then_some(Notation::Edn),
    }
}

/// Calls `visit` with each client event in order, and returns the number of the last line. An error
/// that `visit` returns is reported at the event's line.
pub(super) fn for_each_event(
    text: &str,
    visit: &mut dyn FnMut(Event<'_>) -> Result<(), String>,
) -> Result<u32, HistoryParseError> {
    let Some(notation) = notation_of(text) else { return log::for_each_event(text, visit) };
    let mut forms = FormParser::new(text, notation);
    let mut time_order = TimeOrderValidator::default();
    while let Some(LocatedForm { line, form }) = forms.next()? {
        let locate = |message| HistoryParseError { line, message };
        if let Some(event) = event_from_map(line, &form).map_err(locate)? {
            time_order.validate(&event, form.field("time")).map_err(locate)?;
            visit(event).map_err(locate)?;
        }
    }
    Ok(forms.line())
}

/// Returns `None` for an event of the nemesis.
fn event_from_map<'f>(line: u32, map: &'f Form<'f>) -> Result<Option<Event<'f>>, String> {
    if !matches!(map, Form::Map(_) | Form::Tagged(..)) {
        return Err("expected an event map with `process`, `type`, `f` and `value`".into());
    }
    let required = |field: &str| {
        let name = map.field(field).and_then(Form::name);
        name.ok_or_else(|| format!("missing event field `{field}`"))
    };
    let process = required("process")?;
    if process == NEMESIS {
        return Ok(None);
    }
    if let Some(field) = map.repeated_field() {
        return Err(format!("the event field `{field}` is given twice"));
    }
    let is_set = |field: &str| map.field(field).is_some_and(|value| *value != Form::Nil);
    let kind = EventType::parse(required("type")?)?;
    let function = map.field("f").and_then(Form::name);
    validate_value_field(map, kind, function.and_then(|name| Function::parse(name).ok()))?;
    Ok(Some(Event {
        line,
        process,
        kind,
        function,
        key: map.field("key").filter(|key| **key != Form::Nil),
        value: map.field("value").unwrap_or(&Form::Nil),
        has_error: is_set("error") || is_set("exception"),
    }))
}

/// Refuses an event that has the value which it wrote or read anywhere but in `value`. The
/// operation would seem to write or read nil, so the verdict would be about another history. The
/// same goes for a compare-and-set that reports its outcome anywhere but in `type`.
fn validate_value_field(
    map: &Form<'_>,
    kind: EventType,
    function: Option<Function>,
) -> Result<(), String> {
    let value = map.field("value");
    match (kind, function) {
        (EventType::Invoke, Some(Function::Put | Function::Append)) if value.is_none() => {
            Err("missing event field `value`".into())
        }
        (EventType::Ok, Some(Function::Get)) if value.is_none() => {
            Err("missing event field `value`, which must hold the result of a read, even if nil"
                .into())
        }
        (EventType::Ok, Some(Function::Get | Function::Transaction | Function::Batch) | None) => {
            match conflicting_result_field(map) {
                Some(field) => Err(format!(
                    "the event fields `{field}` and `value` differ; the result of a read must be \
                     in `value`"
                )),
                None => Ok(()),
            }
        }
        (EventType::Ok, Some(Function::Cas)) => match unsuccessful_result_field(map) {
            Some(field) => Err(format!(
                "the event field `{field}` does not confirm the type `ok`; a `cas` whose \
                 comparison failed must have the type `fail`"
            )),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Finds a field that may say that a compare-and-set failed. Tools report that in many ways, such
/// as `false`, `0` or the value that was found, so only the known ways to report success pass.
fn unsuccessful_result_field(map: &Form<'_>) -> Option<&'static str> {
    let may_report_failure = |result: &Form<'_>| {
        let is_success = result.name().is_some_and(|name| SUCCESS_RESULTS.contains(&name));
        *result != Form::Nil && !is_success && Some(result) != map.field("value")
    };
    RESULT_FIELDS.into_iter().find(|field| map.field(field).is_some_and(may_report_failure))
}

/// Finds a field that gives another result than `value` does. A completion often starts as a copy
/// of its invocation, so its `value` may be a mere placeholder.
fn conflicting_result_field(map: &Form<'_>) -> Option<&'static str> {
    let value = map.field("value").unwrap_or(&Form::Nil);
    let conflicts = |result: &Form<'_>| {
        // The result of a keyed read is the second half of a `[key value]` pair.
        let is_in_pair = matches!(value.elements(), [_, second] if second == result);
        *result != Form::Nil && result != value && !is_in_pair
    };
    RESULT_FIELDS.into_iter().find(|field| map.field(field).is_some_and(conflicts))
}
