//! Parser for the `datadriven` format of etcd's Raft tests.
//!
//! Each entry has a line with a command and its arguments, optional input lines, `----`, and the
//! expected output. A blank line ends the entry:
//!
//! ```text
//! vote cfg=(1,2,3) votes=(y,y,_)
//! ----
//! VoteWon
//! ```

use std::iter::{Enumerate, Peekable};
use std::str::Lines;

const SEPARATOR: &str = "----";

/// A syntax error in a test file.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    #[error("line {line}: expected `)`, found end of line")]
    UnclosedList { line: usize },
    #[error("line {line}: expected `----`, found end of file")]
    MissingSeparator { line: usize },
    #[error("expected at least one entry")]
    Empty,
}

/// The entries of one file, of which there is at least one.
#[derive(Debug, Clone)]
pub struct TestFile {
    entries: Vec<TestEntry>,
}

/// One command and the output that it must produce.
#[derive(Debug, Clone)]
pub(super) struct TestEntry {
    /// The line of the command, counted from 1.
    pub(super) line: usize,
    pub(super) command: String,
    arguments: Vec<Argument>,
    /// The lines between the command and the separator.
    pub(super) input: Vec<String>,
    pub(super) expected: String,
}

/// `name=value`, or `name=(value, value)` for a list.
#[derive(Debug, Clone)]
struct Argument {
    name: String,
    values: Vec<String>,
}

impl TestEntry {
    pub(super) fn argument(&self, name: &str) -> Option<&[String]> {
        let argument = self.arguments.iter().find(|argument| argument.name == name)?;
        Some(&argument.values)
    }

    /// One line for failure reports: the command and arguments, then each input line after " / ".
    pub(super) fn display_summary(&self) -> String {
        let mut text = self.command.clone();
        for Argument { name, values } in &self.arguments {
            text += &format!(" {name}=({})", values.join(","));
        }
        for line in &self.input {
            text += " / ";
            text += line;
        }
        text
    }
}

impl TestFile {
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let mut lines = text.lines().enumerate().peekable();
        let mut entries = Vec::new();
        while let Some((line_index, line)) = lines.next() {
            let line = line.trim_end();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let line_number = line_index + 1;
            let (command, arguments) = line.split_once(' ').unwrap_or((line, ""));
            let (command, arguments) =
                (command.to_owned(), parse_arguments(arguments, line_number)?);
            let missing_separator = || ParseError::MissingSeparator { line: line_number };
            let input = read_input(&mut lines).ok_or_else(missing_separator)?;
            let expected = read_expected(&mut lines).ok_or_else(missing_separator)?;
            entries.push(TestEntry { line: line_number, command, arguments, input, expected });
        }
        if entries.is_empty() { Err(ParseError::Empty) } else { Ok(Self { entries }) }
    }

    pub(super) fn entries(&self) -> &[TestEntry] {
        &self.entries
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// The remaining lines of a file, with their zero-based indexes.
type NumberedLines<'a> = Peekable<Enumerate<Lines<'a>>>;

/// Reads up to and including the separator. Returns `None` if there is none.
fn read_input(lines: &mut NumberedLines<'_>) -> Option<Vec<String>> {
    let mut input = Vec::new();
    loop {
        match lines.next()? {
            (_, SEPARATOR) => return Some(input),
            (_, line) => input.push(line.trim_end().to_owned()),
        }
    }
}

/// Reads up to the next blank line. Output that contains blank lines is enclosed in pairs of
/// separators instead; the result is `None` if the closing pair is missing.
fn read_expected(lines: &mut NumberedLines<'_>) -> Option<String> {
    let is_enclosed = lines.next_if(|(_, line)| *line == SEPARATOR).is_some();
    let mut expected = String::new();
    loop {
        match lines.next() {
            Some((_, SEPARATOR))
                if is_enclosed && lines.next_if(|(_, line)| *line == SEPARATOR).is_some() =>
            {
                return Some(expected);
            }
            None if is_enclosed => return None,
            Some((_, "")) if !is_enclosed => return Some(expected),
            None => return Some(expected),
            Some((_, line)) => {
                expected += line;
                expected.push('\n');
            }
        }
    }
}

fn parse_arguments(mut rest: &str, line_number: usize) -> Result<Vec<Argument>, ParseError> {
    let mut arguments = Vec::new();
    while !rest.trim().is_empty() {
        let (name, after_name) = rest.trim_start().split_once('=').unwrap_or((rest.trim(), ""));
        let (values, after_values) = match after_name.strip_prefix('(') {
            Some(list) => {
                list.split_once(')').ok_or(ParseError::UnclosedList { line: line_number })?
            }
            None => after_name.split_once(' ').unwrap_or((after_name, "")),
        };
        let values = values.split(',').map(str::trim).filter(|value| !value.is_empty());
        let values = values.map(str::to_owned).collect();
        arguments.push(Argument { name: name.to_owned(), values });
        rest = after_values;
    }
    Ok(arguments)
}
