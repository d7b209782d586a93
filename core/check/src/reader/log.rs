//! Reads the events in Jepsen's text output.
//!
//! Jepsen prints an event as its process, type, function and value, optionally followed by an
//! error. What precedes them depends on the version and on where the line was written:
//!
//! ```text
//! INFO  jepsen.util - 4  :invoke  :cas  [2 4]
//! INFO [2024-07-06 13:24:45,115] jepsen worker 3 - jepsen.util 3  :info  :write  [0 4]  :timeout
//! 2024-07-06 13:24:45,115{GMT}  INFO  [jepsen worker 3] jepsen.print: 3  :ok  :read  [0 4]
//! 3  :ok  :read  [0 4]
//! ```
//!
//! The last line is from `history.txt`, which holds nothing but events. A log also holds other
//! messages, stack traces and the results of the analysis, all of which are skipped.

use super::HistoryParseError;
use super::event::{Event, EventType, NEMESIS};
use super::form::Form;
use super::parser::{FormParser, Notation};
use alloc::format;
use alloc::string::String;

/// The loggers that print events.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// Calls `visit` with each client event in order, and returns the number of the last line.
pub(super) fn for_each_event(
    text: &str,
    visit: &mut dyn FnMut(Event<'_>) -> Result<(), String>,
) -> Result<u32, HistoryParseError> {
    // In a log, only the lines of these loggers count. Otherwise the file is a `history.txt`.
    let has_loggers = text.lines().any(|line| logged_message(line).is_some_and(is_event));
    let mut last_line = 1;
    for (line, content) in (1..).zip(text.lines()) {
        last_line = line;
        let message = if has_loggers { logged_message(content) } else { Some(content) };
        if let Some(message) = message.filter(|message| is_event(message)) {
            read_event(line, message, visit)
                .map_err(|message| HistoryParseError { line, message })?;
        }
    }
    Ok(last_line)
}

/// The part of a line after the name of a logger that prints events.
fn logged_message(line: &str) -> Option<&str> {
    let (_, message) = LOGGERS.iter().find_map(|logger| line.split_once(logger))?;
    // A longer name, such as `jepsen.util$timeout` in a stack trace, is not the logger.
    Some(message.strip_prefix([':', ' ', '\t'])?.trim_start_matches([' ', '-']))
}

/// Whether a message is meant to be an event. Either of its first two fields suffices to tell, so
/// that a truncated or damaged event is reported instead of skipped.
fn is_event(message: &str) -> bool {
    let mut fields = message.split_whitespace();
    let has_process = fields.next().is_some_and(|process| process.parse::<u64>().is_ok());
    // A lone number is an event that was cut off after its process.
    let Some(kind) = fields.next() else { return has_process };
    match kind.strip_prefix(':') {
        Some(name) => has_process || EventType::parse(name).is_ok(),
        // Without the colon, either field alone could be ordinary text.
        None => has_process && EventType::parse(kind).is_ok(),
    }
}

/// Parses a message for which `is_event` holds, and visits the event unless it is the nemesis's.
fn read_event(
    line: u32,
    message: &str,
    visit: &mut dyn FnMut(Event<'_>) -> Result<(), String>,
) -> Result<(), String> {
    let mut fields = FormParser::new(message, Notation::Edn);
    let mut next_field = |expected: &str| {
        let field = fields.next_value().map_err(|error| error.message)?;
        field.ok_or_else(|| format!("expected {expected}, found end of line"))
    };
    let process = next_field("a process")?;
    let process = process.name().unwrap_or_default();
    if process == NEMESIS {
        return Ok(());
    }
    if process.parse::<u64>().is_err() {
        return Err(format!("expected a process number, found `{process}`"));
    }
    let kind = EventType::parse(next_field("an event type")?.name().unwrap_or_default())?;
    let (function, value) = (next_field("an operation")?, next_field("a value")?);
    // The error is free text, so only its presence is noted.
    let has_error = !fields.rest().trim().is_empty();
    // An invocation has no error, and an `:ok` event can only have a keyword or a structure as one.
    // Other text is probably a part of the value, and dropping it could make different values
    // equal.
    let may_be_error = match kind {
        EventType::Invoke => false,
        // In `:read :x [1 2]`, the keyword is probably a key, and the rest is its value.
        EventType::Ok if matches!(value, Form::Keyword(_)) => false,
        EventType::Ok => fields.rest().trim_start().starts_with([':', '[', '{']),
        _ => true,
    };
    if has_error && !may_be_error {
        return Err(format!(
            "expected end of line after the value, found `{}`; quote a text that contains spaces, \
             and write a key and its value as `[key value]`",
            fields.rest().trim()
        ));
    }
    let function = function.name();
    visit(Event { line, process, kind, function, key: None, value: &value, has_error })
}
