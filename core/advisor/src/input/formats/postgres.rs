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
use crate::input::scanner::{Class, scan};
use crate::input::template::Bindings;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

/// The fewest fields that a csvlog record may have. Later versions of PostgreSQL append more.
const MIN_CSVLOG_FIELDS: usize = 22;

/// Recognizes a csvlog record by its leading timestamp and its five-character SQLSTATE.
pub(super) fn is_csvlog(record: &[String]) -> bool {
    record.len() >= MIN_CSVLOG_FIELDS
        && starts_with_date(&record[0])
        && record[12].len() == "00000".len()
}

pub(super) fn read_csvlog(record: &[Vec<u8>], contents: &mut Contents) {
    let [time, session, transaction, message, detail] =
        [0, 5, 9, 13, 14].map(|it| decode(&record[it]));
    // The virtual transaction ID is `backend/0` once the transaction has ended.
    let transaction = if transaction.ends_with("/0") { "" } else { &transaction };
    read_message(
        &message,
        &detail,
        &Event { time: &time, session: &session, transaction, ..Event::default() },
        contents,
    );
}

/// Records the statement or the duration in a log message, and ignores other messages. `origin`
/// supplies the time, the session and the transaction.
fn read_message(message: &str, detail: &str, origin: &Event<'_>, contents: &mut Contents) {
    let timed = message.strip_prefix("duration: ").and_then(|it| it.split_once(" ms"));
    let (total_ms, message) =
        timed.map_or((None, message), |(ms, rest)| (quantity(ms), rest.trim_start()));
    let Some((step, sql)) = message.split_once(": ") else {
        if message.is_empty() {
            contents.recorder.record_duration(origin.session, total_ms);
        }
        return;
    };
    // The parse, bind and fetch steps repeat the statement.
    if step == "statement"
        || step.starts_with("execute ") && !step.starts_with("execute fetch from")
    {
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
    let (mut tokens, mut bindings) = (scan(detail), Bindings::new());
    while let Some(name) = tokens.find(|it| it.class == Class::Parameter) {
        let value = tokens.nth(1).filter(|it| it.class == Class::Text || it.is("null"));
        bindings.extend(value.map(|it| (name.text.into(), it.text.into())));
    }
    bindings
}

/// The parser of a stderr log. It holds the current entry, which later lines may continue.
#[derive(Default)]
struct StderrLog {
    prefix: String,
    message: String,
    detail: String,
}

pub(super) fn detect(head: &str) -> Option<Detected> {
    head.lines().take(HEAD_LINES).find(|it| it.contains("LOG:  "))?;
    Some(("PostgreSQL log", Box::<StderrLog>::default()))
}

impl StderrLog {
    fn flush(&mut self, contents: &mut Contents) {
        let Self { prefix, message, detail } = take(self);
        // Common values of `log_line_prefix` have the process ID in brackets.
        let mut numbers = prefix
            .split('[')
            .skip(1)
            .filter_map(|it| it.split(|it: char| !it.is_ascii_digit()).next());
        let session = numbers.find(|it| !it.is_empty()).unwrap_or_default();
        if session.is_empty() && !message.is_empty() {
            contents.warn(
                "log_line_prefix lacks [%p], so concurrent transactions cannot be told apart.",
            );
        }
        let time = if starts_with_date(&prefix) { &prefix } else { "" };
        read_message(&message, &detail, &Event { session, time, ..Event::default() }, contents);
    }
}

impl Format for StderrLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        for line in text.lines() {
            match line.split_once(":  ").filter(|_| !line.starts_with('\t')) {
                Some((prefix, detail)) if prefix.ends_with("DETAIL") => self.detail = detail.into(),
                Some((prefix, message)) => {
                    self.flush(contents);
                    (self.prefix, self.message) =
                        (prefix.into(), message.trim_start_matches("00000: ").into());
                }
                None => {
                    let field =
                        if self.detail.is_empty() { &mut self.message } else { &mut self.detail };
                    append_line(field, line.strip_prefix('\t').unwrap_or(line))?;
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        self.flush(contents);
        contents.finish_log()
    }
}
