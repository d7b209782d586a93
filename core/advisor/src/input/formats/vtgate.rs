//! Parses the tab-separated query log of Vitess's VTGate.
//!
//! VTGate is the proxy that routes queries to shards. Each line of its log holds one statement with
//! placeholders such as `:id`, and their values as JSON. This reader passes both to the recorder.

use super::{Contents, Detected, Format, MS_PER_SECOND, quantity, starts_with_date};
use crate::input::Result;
use crate::input::recorder::Event;
use crate::input::scanner::{Syntax, unescape};
use crate::input::template::{Bindings, rewrite};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::string::ToString;
use alloc::vec::Vec;
use serde_json::Value;
use shardlab_sql::quote_literal;

// The positions of the fields in a line.
const CLIENT_ADDRESS_FIELD: usize = 1;
const START_TIME_FIELD: usize = 5;
const DURATION_FIELD: usize = 7;
const SQL_FIELD: usize = 12;
const VARIABLES_FIELD: usize = 13;
const SESSION_FIELD: usize = 18;

/// The parser of a VTGate log, in which no entry spans lines.
struct VtGateLog {
    /// The number of lines read, for error messages.
    lines: u64,
}

/// The fields of one line that the advisor uses.
struct Entry<'a> {
    time: &'a str,
    seconds: &'a str,
    /// Without its enclosing quotes, but still with backslash escapes.
    sql: &'a str,
    /// The values of the placeholders, as JSON.
    variables: &'a str,
    session: &'a str,
}

impl<'a> Entry<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let fields: Vec<&str> = line.split('\t').collect();
        let field = |position: usize| fields.get(position).copied();
        Some(Self {
            time: field(START_TIME_FIELD).filter(|time| starts_with_date(time))?,
            seconds: field(DURATION_FIELD)?,
            sql: field(SQL_FIELD)?.strip_circumfix('"', '"')?,
            variables: field(VARIABLES_FIELD)?,
            // In a log without session IDs, the client's address identifies the connection.
            session: field(SESSION_FIELD)
                .filter(|id| !matches!(*id, "" | "\"\""))
                .or(field(CLIENT_ADDRESS_FIELD))?,
        })
    }
}

pub(super) fn detect(head: &str) -> Option<Detected> {
    let starts_with_entry = head.lines().next().and_then(Entry::parse).is_some();
    starts_with_entry
        .then(|| Detected { name: "VTGate query log", parser: Box::new(VtGateLog { lines: 0 }) })
}

/// Converts the JSON bind variables of a log entry to SQL literals.
fn bindings(json: &str) -> Bindings {
    let Ok(Value::Object(variables)) = serde_json::from_str(json) else { return Bindings::new() };
    let literal = |variable: &Value| match &variable["value"] {
        _ if variable["type"] == "NULL_TYPE" => Some("NULL".into()),
        Value::String(text) if is_length(text) => None,
        Value::String(text) if variable["type"] != "TUPLE" => Some(quote_literal(text)),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    };
    variables
        .iter()
        .filter_map(|(name, variable)| Some((format!(":{name}"), literal(variable)?)))
        .collect()
}

/// Recognizes `3 items` and `5 bytes`. VTGate logs only the length of a tuple, and also of a string
/// unless the full log was requested. Taken as a value, a length would look like a hot key.
fn is_length(text: &str) -> bool {
    let Some((number, "bytes" | "items")) = text.split_once(' ') else { return false };
    number.parse::<u64>().is_ok()
}

/// Rewrites Vitess's list placeholder, `IN ::list`, as `IN (:list)`, which the parser accepts. The
/// log is in MySQL's syntax, so `::` is never a cast.
fn parenthesize_lists(sql: &str) -> String {
    rewrite(sql, |token| match token.text {
        "::" => Some("(:".into()),
        name => sql[..token.start].ends_with("::").then(|| format!("{name})")),
    })
}

impl Format for VtGateLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        for line in text.lines() {
            self.lines += 1;
            // Preparing a statement does not run it.
            if line.is_empty() || line.starts_with("Prepare") {
                continue;
            }
            let Entry { time, seconds, sql, variables, session } =
                Entry::parse(line).ok_or_else(|| {
                    format!("line {} is truncated or is not a VTGate log entry", self.lines)
                })?;
            contents.recorder.record(&Event {
                sql: &parenthesize_lists(&unescape(sql)),
                syntax: Syntax::MySql,
                session,
                time,
                bindings: Some(&|| bindings(variables)),
                total_ms: quantity(seconds).map(|seconds| seconds * MS_PER_SECOND),
                ..Event::default()
            });
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        contents.finish_log()
    }
}
