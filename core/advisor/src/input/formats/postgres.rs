//! Parses PostgreSQL's csvlog and stderr log.
//!
//! Both formats carry the same messages, such as `duration: 0.2 ms  statement: SELECT 1`, and give
//! the parameters of a prepared statement in a separate detail. A csvlog has fields for the session
//! and the transaction. In a stderr log, the time and the session must be recovered from the
//! configurable prefix of each line.

use super::{
    Contents, Detected, Format, HEAD_LINES, append_line, decode, quantity, starts_with_date,
};
use crate::input::Result;
use crate::input::recorder::Event;
use crate::input::scanner::{Class, Syntax, scan};
use crate::input::statement::is_well_formed;
use crate::input::template::Bindings;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

/// The fewest fields that a csvlog record may have. Later versions of PostgreSQL append more.
const MIN_CSVLOG_FIELDS: usize = 22;

// The positions of the fields in a csvlog record.
const TIME_FIELD: usize = 0;
const SESSION_FIELD: usize = 5;
const TRANSACTION_FIELD: usize = 9;
const SQLSTATE_FIELD: usize = 12;
const MESSAGE_FIELD: usize = 13;
const DETAIL_FIELD: usize = 14;

const SQLSTATE_BYTES: usize = 5;
/// The SQLSTATE of success, which precedes each message if `log_error_verbosity` is `verbose`.
const VERBOSE_PREFIX: &str = "00000: ";
/// The labels that can end the prefix of a line: the severities and the further parts of an entry.
const LABELS: &str = "LOG DETAIL DEBUG INFO NOTICE WARNING ERROR FATAL PANIC HINT QUERY CONTEXT \
    LOCATION STATEMENT BACKTRACE";
const LABEL_SEPARATOR: &str = ":  ";
/// The most unmarked lines that are tried as the end of a statement, since each costs a parse.
const MAX_TRIED_LINES: usize = 64;
/// Words that show a line to be a part of a statement, even if the parser rejects it.
const CLAUSE_KEYWORDS: [&str; 8] = ["from", "using", "join", "on", "where", "and", "or", "limit"];

/// Recognizes a csvlog record by its leading timestamp and its five-character SQLSTATE.
pub(super) fn is_csvlog(record: &[String]) -> bool {
    record.len() >= MIN_CSVLOG_FIELDS
        && starts_with_date(&record[TIME_FIELD])
        && record[SQLSTATE_FIELD].len() == SQLSTATE_BYTES
}

/// Reads one record. The caller has checked that it is complete, so all fields exist.
pub(super) fn read_csvlog(record: &[Vec<u8>], contents: &mut Contents) {
    let field = |position: usize| decode(&record[position]);
    let (time, session, transaction) =
        (field(TIME_FIELD), field(SESSION_FIELD), field(TRANSACTION_FIELD));
    // The virtual transaction ID is `backend/0` once the transaction has ended.
    let transaction = if transaction.ends_with("/0") { "" } else { &transaction };
    let origin = Event { time: &time, session: &session, transaction, ..Event::default() };
    read_message(&field(MESSAGE_FIELD), &field(DETAIL_FIELD), &origin, contents);
}

/// Records the statement or the duration in a log message, and ignores other messages. `origin`
/// supplies the time, the session and the transaction.
fn read_message(message: &str, detail: &str, origin: &Event<'_>, contents: &mut Contents) {
    // A full message reads `duration: 0.2 ms  execute S_1: SELECT 1`. Either the duration or the
    // step with its statement may be missing.
    let timed = message.strip_prefix("duration: ").and_then(|rest| rest.split_once(" ms"));
    let (total_ms, after_duration) = match timed {
        Some((ms, rest)) => (quantity(ms), rest.trim_start()),
        None => (None, message),
    };
    if after_duration.is_empty() {
        // With `log_duration`, the duration is a message of its own after the statement.
        return contents.recorder.record_duration(origin.session, total_ms);
    }
    let Some((step, sql)) = after_duration.split_once(": ") else { return };
    // The parse, bind and fetch steps repeat the statement, and must not count as further calls.
    let is_execution = step.starts_with("execute ") && !step.starts_with("execute fetch from");
    if step == "statement" || is_execution {
        contents.recorder.record(&Event {
            sql,
            total_ms,
            bindings: Some(&|| parameters(detail)),
            ..*origin
        });
    }
}

/// Parses `parameters: $1 = '7', $2 = NULL`.
fn parameters(detail: &str) -> Bindings {
    let mut tokens = scan(detail);
    let mut bindings = Bindings::new();
    while let Some(name) = tokens.find(|token| token.class == Class::Parameter) {
        // The value follows the equals sign.
        if let Some(value) = tokens.nth(1)
            && (value.class == Class::Text || value.is("null"))
        {
            bindings.insert(name.text.into(), value.text.into());
        }
    }
    bindings
}

/// The parser of a stderr log. It holds the current entry, which later lines may continue.
#[derive(Default)]
struct StderrLog {
    /// The text before the message, such as `2025-01-31 12:00:00 UTC [4711] LOG`.
    prefix: String,
    message: String,
    detail: String,
    /// The lines from the first one that has neither a severity nor an indent, each after a line
    /// break. They may or may not belong to the entry.
    unmarked_lines: String,
}

/// Recognizes a stderr log.
pub(super) fn detect(head: &str) -> Option<Detected> {
    let has_entry = head.lines().take(HEAD_LINES).any(|line| line.contains("LOG:  "));
    has_entry.then(|| Detected { name: "PostgreSQL log", parser: Box::<StderrLog>::default() })
}

/// The first process ID or session ID after a `[`, which is where common values of
/// `log_line_prefix` have it. Empty if there is none.
fn process_id(prefix: &str) -> &str {
    // A time or a client's address also starts with a number, which many sessions share.
    let bracketed = prefix.split('[').skip(1).filter(|text| !starts_with_date(text));
    let ends_word = |symbol: char| !symbol.is_ascii_alphanumeric() && symbol != '.';
    let mut words = bracketed.filter_map(|text| text.split(ends_word).next());
    let is_hexadecimal = |text: &str| u64::from_str_radix(text, 16).is_ok();
    let is_id = |word: &&str| match word.split_once('.') {
        Some((start_time, process)) => is_hexadecimal(start_time) && is_hexadecimal(process),
        None => word.parse::<u64>().is_ok(),
    };
    words.find(is_id).unwrap_or_default()
}

/// The part of a prefix that starts with its timestamp. Empty if there is none.
fn timestamp(prefix: &str) -> &str {
    let mut suffixes = prefix.char_indices().map(|(offset, _)| &prefix[offset..]);
    suffixes.find(|suffix| starts_with_date(suffix)).unwrap_or_default()
}

/// The length in bytes of the most leading `lines` with which `sql` parses. Returns `None` if the
/// statement may go on beyond them. Each line follows a line break.
fn continuation_length(sql: &str, lines: &str) -> Option<usize> {
    let parses = |end: &usize| is_well_formed(&[sql, &lines[..*end]].concat(), Syntax::Postgres);
    if parses(&lines.len()) {
        return Some(lines.len());
    }
    let ends: Vec<usize> = lines.match_indices('\n').map(|(end, _)| end).collect();
    if ends.len() > MAX_TRIED_LINES {
        return None;
    }
    let length = ends.into_iter().rfind(parses).unwrap_or(0);
    let mut first_tokens = lines[length..].lines().filter_map(|line| scan(line).next());
    let skips_clause = first_tokens.any(|token| token.is_any(&CLAUSE_KEYWORDS));
    (!skips_clause).then_some(length)
}

impl StderrLog {
    /// The prefix of a line, including its label. Returns `None` if the line has none, and so may
    /// continue the current entry.
    fn prefix_of<'a>(&self, line: &'a str) -> Option<&'a str> {
        if line.starts_with('\t') {
            return None;
        }
        let mut candidates = line.match_indices(LABEL_SEPARATOR).map(|(end, _)| &line[..end]);
        let prefix =
            candidates.find(|text| LABELS.split(' ').any(|label| text.ends_with(label)))?;
        // A string such as `'ERROR:  x'` has a label too, but lacks the rest of this log's prefix.
        let has_origin = |text: &str| starts_with_date(text) || !process_id(text).is_empty();
        (has_origin(prefix) || !has_origin(&self.prefix)).then_some(prefix)
    }

    /// The part of the entry that a further line would continue.
    fn last_field(&mut self) -> &mut String {
        if self.detail.is_empty() { &mut self.message } else { &mut self.detail }
    }

    /// Appends the unmarked lines to the entry if they continue it, and otherwise skips them.
    ///
    /// PostgreSQL indents every continuation, so such lines usually come from another program, such
    /// as `archive_command`. But a copied log may have lost its tabs, and skipping a real line
    /// could remove a WHERE clause. Lines are therefore kept as far as the statement parses with
    /// them, or if a parameter's value still lacks its closing quote. A statement whose end is in
    /// doubt is skipped as a whole.
    fn settle_unmarked_lines(&mut self, contents: &mut Contents) {
        let lines = take(&mut self.unmarked_lines);
        if lines.is_empty() {
            return;
        }
        let kept_bytes = if self.detail.is_empty() {
            let step_and_sql = self.message.trim_start_matches("duration: ").split_once(": ");
            step_and_sql.map_or(Some(0), |(_, sql)| continuation_length(sql, &lines))
        } else {
            let has_open_quote = scan(&self.detail).any(|token| token.class == Class::Unterminated);
            Some(if has_open_quote { lines.len() } else { 0 })
        };
        match kept_bytes {
            Some(length) => self.last_field().push_str(&lines[..length]),
            None => self.message.clear(),
        }
        if kept_bytes != Some(lines.len()) {
            contents.warn(
                "Skipped lines that seem to belong to no log entry. The further lines of a \
                statement should start with a tab.",
            );
        }
    }

    /// Records the current entry and clears it.
    fn flush(&mut self, contents: &mut Contents) {
        let Self { prefix, message, detail, .. } = take(self);
        // Other messages may quote a statement, but do not show that it ran.
        if !prefix.ends_with("LOG") {
            return;
        }
        let session = process_id(&prefix);
        if session.is_empty() && !message.is_empty() {
            contents.warn(
                "log_line_prefix lacks [%p], so concurrent transactions cannot be told apart.",
            );
        }
        let time = timestamp(&prefix);
        read_message(&message, &detail, &Event { session, time, ..Event::default() }, contents);
    }
}

impl Format for StderrLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        for line in text.lines() {
            if let Some(prefix) = self.prefix_of(line) {
                let body = &line[prefix.len() + LABEL_SEPARATOR.len()..];
                self.settle_unmarked_lines(contents);
                if prefix.ends_with("DETAIL") && process_id(prefix) == process_id(&self.prefix) {
                    self.detail = body.into();
                } else {
                    self.flush(contents);
                    self.prefix = prefix.into();
                    self.message = body.trim_start_matches(VERBOSE_PREFIX).into();
                }
            } else {
                // Copying a log may turn its tabs into spaces, or trim them from blank lines.
                let is_indented = line.is_empty() || line.starts_with(['\t', ' ']);
                let field = if is_indented && self.unmarked_lines.is_empty() {
                    self.last_field()
                } else {
                    &mut self.unmarked_lines
                };
                append_line(field, line.trim_prefix('\t'))?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        self.settle_unmarked_lines(contents);
        self.flush(contents);
        contents.finish_log()
    }
}
