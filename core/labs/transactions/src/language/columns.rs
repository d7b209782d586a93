//! Parses a schedule that is written with one column per session, as textbooks print them. The page
//! uses this for schedules that the user pastes in.
//!
//! ```text
//! x = 10
//! alice        | bob
//! read x       |
//!              | write x = 11
//! ```
//!
//! Bars or tabs separate columns. An optional first line without separators gives the database's
//! initial rows (`x = 10`); a line of session names may follow.

use super::keywords::STEPS;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A schedule in the syntax of scenarios.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule<'t> {
    /// Such as `x = 10, y = 20`; empty if the text gives none.
    pub initial_rows: &'t str,
    /// The steps in reading order, one per line, such as `alice: read x`.
    pub steps: String,
}

/// Converts the columns into steps. The steps are not validated here, but when the scenario is
/// parsed. Columns without a name become the sessions `t1`, `t2` and so on.
#[must_use]
pub fn parse(text: &str) -> Schedule<'_> {
    let is_step =
        |cell: &str| STEPS.iter().any(|command| cell.split(' ').next() == Some(command.keyword));
    // Blank lines and rules such as `---|---` are skipped.
    let has_content = |line: &&str| line.bytes().any(|byte| byte.is_ascii_alphanumeric());
    let mut lines = text.lines().filter(has_content).peekable();
    let initial_rows = lines.next_if(|line| !line.contains(['|', '\t']) && !is_step(line.trim()));
    let header_line = lines.next_if(|line| !cells(line).any(is_step));
    let mut steps = Vec::new();
    for (column, step) in lines.flat_map(|line| cells(line).enumerate()) {
        if step.is_empty() {
            continue;
        }
        let session = header_line.and_then(|names| cells(names).nth(column));
        steps.push(match session {
            Some(name) if !name.is_empty() => format!("{name}: {step}"),
            _ => format!("t{}: {step}", column + 1),
        });
    }
    Schedule { initial_rows: initial_rows.map_or("", str::trim), steps: steps.join("\n") }
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.split(['|', '\t']).map(|cell| cell.trim().trim_end_matches(';'))
}
