//! Splits a stream of SQL into statements, as `psql` and `mysql` do.
//!
//! A semicolon ends a statement only outside quotes and comments, so the splitter scans tokens:
//! `SELECT ';'; SELECT 2;` is two statements. Text arrives in batches of lines, and an unfinished
//! statement stays in the buffer until its delimiter arrives. Client commands such as `\connect`
//! are skipped, and MySQL's DELIMITER changes the delimiter.

use crate::input::scanner::{Class, Syntax};
use alloc::string::String;
use core::mem::take;

/// A statement without its delimiter.
pub(super) struct SourceStatement<'a> {
    pub(super) sql: &'a str,
    /// The line of the file on which the statement starts, from 1.
    pub(super) line: usize,
}

/// The text that ends a statement.
pub(super) enum Delimiter {
    Semicolon,
    /// Each line is one statement.
    LineBreak,
    /// Set by MySQL's DELIMITER command, so that a routine's body can hold semicolons.
    Custom(String),
}

impl Delimiter {
    fn text(&self) -> &str {
        match self {
            Self::Semicolon => ";",
            Self::LineBreak => "\n",
            Self::Custom(text) => text,
        }
    }
}

/// A buffer of SQL text from which complete statements or lines are taken.
pub(super) struct Splitter {
    syntax: Syntax,
    delimiter: Delimiter,
    buffer: String,
    /// The bytes at the start of `buffer` that have already been returned or skipped.
    consumed: usize,
    /// The length of the prefix of `rest` that is known to have no delimiter.
    scanned: usize,
    /// The number of line breaks consumed.
    lines: usize,
}

pub(super) fn line_breaks(text: &str) -> usize {
    text.bytes().filter(|byte| *byte == b'\n').count()
}

impl Splitter {
    pub(super) fn new(syntax: Syntax, delimiter: Delimiter) -> Self {
        Self { syntax, delimiter, buffer: String::new(), consumed: 0, scanned: 0, lines: 0 }
    }

    pub(super) fn push(&mut self, lines: &str) {
        self.buffer.drain(..take(&mut self.consumed));
        self.buffer += lines;
    }

    /// The text that has been neither returned nor skipped.
    pub(super) fn rest(&self) -> &str {
        &self.buffer[self.consumed..]
    }

    /// The line on which `rest` starts.
    pub(super) fn line(&self) -> usize {
        self.lines + 1
    }

    /// Returns the first `length` bytes of `rest`, and also skips the terminator after them.
    fn consume(&mut self, length: usize, terminator_length: usize) -> &str {
        let text = &self.buffer[self.consumed..][..length + terminator_length];
        self.lines += line_breaks(text);
        self.consumed += text.len();
        self.scanned = 0;
        &text[..length]
    }

    /// The next complete line, without its line break.
    pub(super) fn next_line(&mut self) -> Option<&str> {
        let length = self.rest().find('\n')?;
        Some(self.consume(length, "\n".len()).trim_end_matches('\r'))
    }

    /// Returns `None` if the next statement is not complete yet.
    pub(super) fn next_statement(&mut self) -> Option<SourceStatement<'_>> {
        // An earlier call may have stopped within the statement, for lack of text.
        let is_at_statement_start = self.scanned == 0;
        if is_at_statement_start {
            let has_skipped_all = self.skip_client_commands();
            if !has_skipped_all {
                return None;
            }
        }
        let delimiter_length = self.delimiter.text().len();
        let length = match self.delimiter {
            // A line break is not a token, so `find_delimiter` would miss it.
            Delimiter::LineBreak => self.rest().find('\n')?,
            Delimiter::Semicolon | Delimiter::Custom(_) => self.find_delimiter()?,
        };
        let line = self.line();
        Some(SourceStatement { sql: self.consume(length, delimiter_length), line })
    }

    /// Skips client commands and comments, except the version comments in which MySQL hides
    /// statements. Returns false if the line of a command is incomplete.
    fn skip_client_commands(&mut self) -> bool {
        loop {
            let rest = self.rest();
            let first = self.syntax.scan(rest).next();
            let start = first.map_or(rest.len(), |token| token.start);
            // `#` starts one of MySQL's comments, which the scanner misses in a file of another
            // syntax.
            let is_command = first.is_some_and(|token| token.text.starts_with(['\\', '#']));
            let sets_delimiter = first.is_some_and(|token| token.is("delimiter"));
            if !is_command && !sets_delimiter {
                let statement_start = find_version_comment(&rest[..start]).unwrap_or(start);
                self.consume(statement_start, /* terminator_length */ 0);
                return true;
            }
            self.consume(start, /* terminator_length */ 0);
            let Some(command) = self.next_line() else { return false };
            if sets_delimiter {
                self.delimiter = match command.split_whitespace().nth(1) {
                    None | Some(";") => Delimiter::Semicolon,
                    Some(text) => Delimiter::Custom(text.into()),
                };
            }
        }
    }

    /// The offset of the delimiter in `rest`. An open quote is scanned again when more has arrived.
    fn find_delimiter(&mut self) -> Option<usize> {
        let unscanned = &self.buffer[self.consumed + self.scanned..];
        let delimiter = self.delimiter.text();
        // DELIMITER is MySQL's, so `$$` does not start a string.
        let is_custom = matches!(self.delimiter, Delimiter::Custom(_));
        let syntax = if is_custom { Syntax::MySql } else { self.syntax };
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

/// The offset of the first version comment, such as `/*!50001 CREATE VIEW … */`, if it starts a
/// line.
fn find_version_comment(comments: &str) -> Option<usize> {
    let offset = comments.find("/*!")?;
    (offset == 0 || comments[..offset].ends_with('\n')).then_some(offset)
}
