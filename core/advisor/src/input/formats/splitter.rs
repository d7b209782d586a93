//! Splits a stream of SQL into statements, as `psql` and `mysql` do.
//!
//! A semicolon ends a statement only outside quotes and comments, so the splitter scans tokens:
//! `SELECT ';'; SELECT 2;` is two statements. Text arrives in batches of lines, and an unfinished
//! statement stays in the buffer until its delimiter arrives. Client commands such as `\connect`
//! are skipped, and MySQL's DELIMITER changes the delimiter.

use crate::input::scanner::{Class, Syntax};
use alloc::string::String;
use core::mem::take;

/// A buffer of SQL text from which complete statements or lines are taken.
pub(super) struct Splitter {
    syntax: Syntax,
    /// Set by MySQL's DELIMITER, or a line break if each line is a statement.
    delimiter: Option<String>,
    buffer: String,
    /// The bytes at the start of `buffer` that have already been returned or skipped.
    consumed: usize,
    /// The length of the prefix of `rest` that is known to have no delimiter.
    scanned: usize,
    /// The number of line breaks consumed.
    lines: usize,
}

pub(super) fn line_breaks(text: &str) -> usize {
    text.bytes().filter(|it| *it == b'\n').count()
}

impl Splitter {
    pub(super) fn new(syntax: Syntax, delimiter: Option<String>) -> Self {
        Self { syntax, delimiter, buffer: String::new(), consumed: 0, scanned: 0, lines: 0 }
    }

    pub(super) fn push(&mut self, lines: &str) {
        self.buffer.drain(..take(&mut self.consumed));
        self.buffer += lines;
    }

    pub(super) fn rest(&self) -> &str {
        &self.buffer[self.consumed..]
    }

    /// The line on which `rest` starts.
    pub(super) fn line(&self) -> usize {
        self.lines + 1
    }

    fn consume(&mut self, length: usize, terminator_length: usize) -> &str {
        let text = &self.buffer[self.consumed..][..length + terminator_length];
        self.lines += line_breaks(text);
        (self.consumed, self.scanned) = (self.consumed + text.len(), 0);
        &text[..length]
    }

    pub(super) fn next_line(&mut self) -> Option<&str> {
        Some(self.consume(self.rest().find('\n')?, 1).trim_end_matches('\r'))
    }

    /// The next complete statement, with its line.
    pub(super) fn next_statement(&mut self) -> Option<(usize, &str)> {
        if self.scanned == 0 {
            self.skip_client_commands()?;
        }
        let (length, terminator_length) = match &self.delimiter {
            Some(delimiter) if delimiter == "\n" => (self.rest().find('\n')?, 1),
            delimiter => {
                let length = delimiter.as_ref().map_or(1, String::len);
                (self.find_delimiter()?, length)
            }
        };
        Some((self.line(), self.consume(length, terminator_length)))
    }

    /// Skips client commands and comments, except the version comments in which MySQL hides
    /// statements. Returns `None` if the line of a command is incomplete.
    fn skip_client_commands(&mut self) -> Option<()> {
        loop {
            let rest = self.rest();
            let first = self.syntax.scan(rest).next();
            let start = first.map_or(rest.len(), |it| it.start);
            let (is_command, sets_delimiter) = first.map_or((false, false), |it| {
                (it.text.starts_with(['\\', '#']), it.is("delimiter"))
            });
            let hidden = rest[..start].find("/*!").filter(|it| {
                !is_command && !sets_delimiter && (*it == 0 || rest[..*it].ends_with('\n'))
            });
            self.consume(hidden.unwrap_or(start), 0);
            if sets_delimiter {
                self.delimiter = self
                    .next_line()?
                    .split_whitespace()
                    .nth(1)
                    .filter(|it| *it != ";")
                    .map(String::from);
            } else if is_command {
                self.next_line()?;
            } else {
                return Some(());
            }
        }
    }

    /// The offset of the delimiter in `rest`. An open quote is scanned again when more has arrived.
    fn find_delimiter(&mut self) -> Option<usize> {
        let unscanned = &self.buffer[self.consumed + self.scanned..];
        let delimiter = self.delimiter.as_deref().unwrap_or(";");
        // DELIMITER is MySQL's, so `$$` does not start a string.
        let syntax = if self.delimiter.is_some() { Syntax::MySql } else { self.syntax };
        for token in syntax.scan(unscanned) {
            if let Some(offset) = token.find_delimiter(unscanned, delimiter) {
                self.scanned += offset;
                return Some(self.scanned);
            }
            if token.class == Class::Unterminated {
                self.scanned += token.start;
                return None;
            }
        }
        self.scanned += unscanned.len();
        None
    }
}
