//! Reads the linearizability checker's JSON report on one history, and formats it for a terminal.
//!
//! `shardlab check` uses this, and so do the tests that run the checker in a browser.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::CheckError;

/// The result of checking one history.
#[derive(Debug, Clone)]
pub struct LinearizabilityReport {
    /// `None` if the verdict is unknown.
    pub linearizable: Option<bool>,
    /// The checker's output, plus the file name.
    pub json: Value,
}

impl LinearizabilityReport {
    /// Parses the output of `oracle::check_history`, whose keys are listed in
    /// `cli/conformance/src/oracle/history.rs`. Fails if it says that the history is invalid.
    pub fn parse(file: &str, output: &str) -> Result<Self, CheckError> {
        let mut json: Value = serde_json::from_str(output)
            .map_err(|source| CheckError::InvalidVerdict { file: file.into(), source })?;
        if let Some(message) = json["error"].as_str() {
            return Err(CheckError::InvalidHistory {
                file: file.into(),
                line: json["line"].as_u64().unwrap_or(1),
                reason: message.into(),
            });
        }
        let linearizable = match json["verdict"].as_str() {
            Some("linearizable") => Some(true),
            Some("not linearizable") => Some(false),
            _ => None,
        };
        json["file"] = json!(file);
        Ok(Self { linearizable, json })
    }

    /// One summary line, followed by a minimal counterexample if `explain` is set.
    #[must_use]
    pub fn render(&self, explain: bool) -> String {
        let number = |field: &str| self.json[field].as_u64().unwrap_or_default();
        let file = self.json["file"].as_str().unwrap_or_default();
        let verdict = self.json["verdict"].as_str().unwrap_or_default();
        let elapsed = std::time::Duration::from_micros(number("elapsed_us"));
        let mut text = format!(
            "{file:<44} {verdict:<17} {:>6} operations {:>10}",
            number("operations"),
            format_duration(elapsed)
        );
        // The culprit is the operation whose return first makes the history non-linearizable.
        if let Some(line) = self.json["culprit"]["line"].as_u64() {
            let description = self.json["culprit"]["description"].as_str().unwrap_or_default();
            let _ = write!(text, "   line {line}: {description} cannot be linearized");
        }
        if let Some(note) = self.json["note"].as_str() {
            let _ = write!(text, "   {note}");
        }
        text.push('\n');
        if !explain {
            return text;
        }
        for operation in self.json["counterexample"].as_array().into_iter().flatten() {
            let field = |name: &str| operation[name].as_str().unwrap_or_default();
            // The positions of the operation's call and return in the history file.
            let lines = format!("{}..{}", operation["call_line"], operation["return_line"]);
            let _ =
                writeln!(text, "    {lines:>14}  {:<8} {}", field("client"), field("description"));
        }
        text
    }
}

/// Finer than `terminal::format_duration`, because most checks take less than a millisecond.
fn format_duration(duration: std::time::Duration) -> String {
    match duration.as_micros() {
        micros @ 0..1_000 => format!("{micros} µs"),
        micros @ 1_000..1_000_000 => format!("{:.1} ms", micros as f64 / 1e3),
        micros => format!("{:.2} s", micros as f64 / 1e6),
    }
}
