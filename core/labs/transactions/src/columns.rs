//! Parses a schedule written with one column per session.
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

use super::keywords::COMMANDS;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Returns the initial rows, and the steps in reading order, one per line.
#[must_use]
pub fn parse(text: &str) -> (&str, String) {
    let is_step =
        |cell: &str| COMMANDS.iter().any(|command| cell.split(' ').next() == Some(command.keyword));
    let mut lines =
        text.lines().filter(|line| line.bytes().any(|it| it.is_ascii_alphanumeric())).peekable();
    let initial_rows = lines.next_if(|line| !line.contains(['|', '\t']) && !is_step(line.trim()));
    let header_line = lines.next_if(|line| !cells(line).any(is_step));
    let mut steps = Vec::new();
    for (column, step) in lines.flat_map(|line| cells(line).enumerate()) {
        match header_line.and_then(|names| cells(names).nth(column)).filter(|name| !name.is_empty())
        {
            _ if step.is_empty() => {}
            Some(name) => steps.push(format!("{name}: {step}")),
            None => steps.push(format!("t{}: {step}", column + 1)),
        }
    }
    (initial_rows.map_or("", str::trim), steps.join("\n"))
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.split(['|', '\t']).map(|cell| cell.trim().trim_end_matches(';'))
}
