//! Parses Jepsen log lines such as `INFO  jepsen.util - 4 :invoke :cas [2 4]`; skips other loggers.

use super::HistoryParseError;
use super::event::{EventType, Function, JepsenEvent};
use super::form::{Form, FormParser};
use crate::record::HistoryRecorder;
use alloc::format;
use alloc::string::{String, ToString};

/// Returns the number of the last line.
pub(super) fn read(text: &str, recorder: &mut HistoryRecorder) -> Result<u32, HistoryParseError> {
    let mut last_line = 1;
    for (line_number, line) in (1..).zip(text.lines()) {
        last_line = line_number;
        if !line.trim().is_empty() {
            parse_line(line, recorder, line_number)
                .map_err(|message| HistoryParseError { line: line_number, message })?;
        }
    }
    Ok(last_line)
}

fn parse_line(line: &str, recorder: &mut HistoryRecorder, line_number: u32) -> Result<(), String> {
    let Some((logger, message)) = line.split_once(" - ").filter(|(it, _)| it.contains("jepsen."))
    else {
        return Err("expected a Jepsen log line, such as `INFO jepsen.util - 0 :invoke :read nil`"
            .to_string());
    };
    if !logger.trim_end().ends_with("jepsen.util") {
        return Ok(());
    }
    let mut fields = message.trim().splitn(2, char::is_whitespace);
    let process = fields.next().unwrap_or_default();
    if process == ":nemesis" {
        return Ok(());
    }
    if process.parse::<u64>().is_err() {
        return Err(format!("expected a process number, found `{process}`"));
    }
    // The remaining fields are EDN values, which Clojure calls forms.
    let is_json = false;
    let mut forms = FormParser::new(fields.next().unwrap_or_default(), is_json);
    let mut next_field = |expected: &str| {
        forms
            .next_value()
            .map_err(|error| error.message)?
            .ok_or_else(|| format!("expected {expected}, found end of line"))
    };
    let (kind, function, value) =
        (next_field("an event type")?, next_field("an operation")?, next_field("a value")?);
    let kind = EventType::parse(kind.text().unwrap_or_default())?;
    let function = Function::parse(function.text().unwrap_or_default())?;
    // This format has no keys: all operations act on a single register.
    let key = Form::Atom(super::DEFAULT_KEY.into());
    let event =
        JepsenEvent { process, kind, function, key: Some(&key), value: &value, has_error: false };
    event.record(recorder, line_number)
}
