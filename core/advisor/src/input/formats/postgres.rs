//! PostgreSQL's csvlog and stderr log.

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

/// Later versions append fields.
const MIN_CSVLOG_FIELDS: usize = 22;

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

/// The entry being read.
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
