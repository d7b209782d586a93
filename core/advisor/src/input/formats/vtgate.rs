//! The tab-separated query log of Vitess's VTGate.
//!
//! VTGate is the proxy that routes queries to shards. Each line of its log holds one statement with
//! placeholders such as `:id`, and their values as JSON. This reader passes both to the recorder.

use super::{Contents, Detected, Format, quantity, starts_with_date};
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

struct VtGateLog {
    lines: u64,
}

/// The time, duration, SQL, bind variables and session.
fn fields(line: &str) -> Option<[&str; 5]> {
    let fields: Vec<&str> = line.split('\t').collect();
    let sql = fields.get(12)?.strip_prefix('"')?.strip_suffix('"')?;
    let session = fields.get(18).unwrap_or(&fields[1]);
    starts_with_date(fields[5]).then_some([fields[5], fields[7], sql, fields.get(13)?, session])
}

pub(super) fn detect(head: &str) -> Option<Detected> {
    fields(head.lines().next()?)?;
    Some(("VTGate query log", Box::new(VtGateLog { lines: 0 })))
}

/// Converts the JSON bind variables of a log entry to SQL literals.
fn bindings(json: &str) -> Bindings {
    let Ok(Value::Object(variables)) = serde_json::from_str(json) else { return Bindings::new() };
    let literal = |variable: &Value| match &variable["value"] {
        _ if variable["type"] == "NULL_TYPE" => Some("NULL".into()),
        // The log has only the length of a tuple.
        Value::String(text) if variable["type"] != "TUPLE" => Some(quote_literal(text)),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    };
    variables.iter().filter_map(|(name, it)| Some((format!(":{name}"), literal(it)?))).collect()
}

/// Rewrites `IN ::list` as `IN (:list)`.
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
            if line.is_empty() || line.starts_with("Prepare") {
                continue;
            }
            let [time, seconds, sql, variables, session] = fields(line).ok_or_else(|| {
                format!("line {} is truncated or is not a VTGate log entry", self.lines)
            })?;
            contents.recorder.record(&Event {
                sql: &parenthesize_lists(&unescape(sql)),
                syntax: Syntax::MySql,
                session,
                time,
                bindings: Some(&|| bindings(variables)),
                total_ms: quantity(seconds).map(|it| it * 1e3),
                ..Event::default()
            });
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        contents.finish_log()
    }
}
