//! Edits of the `nemesis` statements.
//!
//! In a finite run, a new choice of faults replaces the old one. An endless run must keep the past
//! that the user has seen, so the old nemesis is stopped at the playhead and a new one begins there.
//! For example, choosing `pause` at 90 s turns `nemesis crash` into `nemesis crash, stopping
//! 90001ms`, followed by `nemesis pause, from 90001ms`.

use super::{
    Replacement, SourceStatement, replace_spans, replace_statements, source_statements, span,
};
use crate::scenario::end::NEVER;
use crate::scenario::nemesis::{NemesisSpec, parse_nemesis};
use crate::scenario::print::join_tokens;
use crate::scenario::{Command, aliases};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::text::Reader;
use shardlab_base::text::token::Token;

/// The words that begin an option of `nemesis`. `aim` is a legacy alias of `target`.
const OPTIONS: [&str; 7] = ["every", "lasting", "from", "until", "stopping", "target", "aim"];

/// A `nemesis` statement, in which faults and options may alternate.
struct NemesisSource<'t> {
    statement: SourceStatement<'t>,
    faults: Vec<Token<'t>>,
    /// The name and the value of each option.
    options: Vec<[Token<'t>; 2]>,
}

impl<'t> NemesisSource<'t> {
    fn new(statement: SourceStatement<'t>) -> Self {
        let mut arguments = statement.line.tokens.iter().skip(1).filter(|token| token.raw != ",");
        let (mut faults, mut options) = (Vec::new(), Vec::new());
        while let Some(token) = arguments.next() {
            if OPTIONS.contains(&token.raw) {
                options.extend(arguments.next().map(|value| [*token, *value]));
            } else {
                faults.push(*token);
            }
        }
        Self { statement, faults, options }
    }

    fn option(&self, name: &str) -> Option<Token<'t>> {
        self.options.iter().rfind(|[option, _]| option.raw == name).map(|[_, value]| *value)
    }

    fn set_option(&self, name: &str, value: &str) -> Replacement {
        if let Some(old) = self.option(name) {
            return Replacement { bytes: span(old), text: String::from(value) };
        }
        let end = self.statement.line.tokens.last().map_or(0, |last| span(*last).end);
        Replacement { bytes: end..end, text: format!(", {name} {value}") }
    }

    /// The parsed statement, if it is valid and begins before `time`.
    fn begun_before(&self, time: Time) -> Option<NemesisSpec> {
        let mut diagnostics = Vec::new();
        match parse_nemesis(&mut Reader::new(&self.statement.line, &mut diagnostics)) {
            Ok(Command::Nemesis(spec)) if spec.from < time => Some(spec),
            _ => None,
        }
    }

    /// The statement with other faults, and without the `dropped` options.
    fn with_faults(&self, faults: &str, dropped: &[&str]) -> String {
        let kept = self.options.iter().filter(|[name, _]| !dropped.contains(&name.raw));
        let mut clauses = Vec::from([format!("nemesis  {faults}")]);
        clauses.extend(kept.map(|option| join_tokens(option)));
        clauses.join(", ")
    }
}

fn nemeses(text: &str) -> Vec<NemesisSource<'_>> {
    let statements = source_statements(text).into_iter();
    statements
        .filter(|statement| statement.keyword() == "nemesis")
        .map(NemesisSource::new)
        .collect()
}

/// The space-separated faults of every `nemesis` that has not been stopped, with aliases replaced
/// by canonical names.
#[must_use]
pub fn nemesis_faults(text: &str) -> Option<String> {
    let mut running = nemeses(text);
    running.retain(|nemesis| nemesis.option("stopping").is_none());
    let tokens = running.iter().flat_map(|nemesis| &nemesis.faults);
    let faults: Vec<&str> =
        tokens.map(|token| aliases::resolve(aliases::FAULTS, token.raw)).collect();
    (!running.is_empty()).then(|| faults.join(" "))
}

/// Applies `Edit::Nemesis`, where `None` for `faults` turns the nemesis off. `end` is the end of a
/// finite run, or the playhead of an endless one.
pub(super) fn set_faults(text: &str, faults: Option<&str>, end: Time) -> String {
    let existing = nemeses(text);
    let end_ms = if end == Time::NEVER { 0 } else { end.0 / 1_000 };
    // Events at the playhead have already happened, so the switch is at the next whole millisecond.
    let next = Time((end_ms + 1) * 1_000);
    if is_endless(text) && existing.iter().any(|nemesis| nemesis.begun_before(next).is_some()) {
        return replace_spans(text, &switch_faults(text, &existing, faults, next));
    }
    let line = faults.map(|faults| match existing.first() {
        Some(first) => first.with_faults(faults, &["stopping"]),
        None => format!("nemesis  {faults}, {}", default_timing(text, end_ms)),
    });
    let insert_before =
        |keyword: &str| matches!(keyword, "at" | "when" | "every" | "end" | "expect");
    replace_statements(text, "nemesis", line.as_slice(), insert_before)
}

/// The timing options for a scenario's first nemesis.
fn default_timing(text: &str, end_ms: u64) -> String {
    let pace = "every 300ms..1500ms, lasting 200ms..2s";
    if is_endless(text) {
        return format!("{pace}, from {}ms", (end_ms + 1).max(1_000));
    }
    // Start after an eighth of the run (at most 1 s), and leave the last quarter for recovery.
    let from = (end_ms / 8).clamp(1, 1_000);
    let until = (end_ms / 4 * 3).max(from + 1);
    format!("{pace}, from {from}ms, until {until}ms")
}

/// Stops the nemeses that have begun before `at`, removes the others, and starts one with `faults`.
fn switch_faults(
    text: &str,
    existing: &[NemesisSource<'_>],
    faults: Option<&str>,
    at: Time,
) -> Vec<Replacement> {
    let time = format!("{}ms", at.0 / 1_000);
    let mut changes = Vec::new();
    for nemesis in existing {
        match nemesis.begun_before(at) {
            Some(spec) if spec.stops_at.is_some_and(|stop| stop <= at) => {}
            Some(_) => changes.push(nemesis.set_option("stopping", &time)),
            None => changes.push(nemesis.statement.removal()),
        }
    }
    // The new nemesis comes last, because the position of each one seeds its faults.
    if let Some((faults, last)) = faults.zip(existing.last()) {
        let line = last.with_faults(faults, &["from", "until", "stopping"]);
        let end = last.statement.bytes.end;
        let separator = if text[..end].ends_with('\n') { "" } else { "\n" };
        changes.push(Replacement {
            bytes: end..end,
            text: format!("{separator}{line}, from {time}\n"),
        });
    }
    changes
}

/// Spells out the `until never` that `end never` implies, so that another end keeps the faults.
pub(super) fn with_explicit_ends(text: &str) -> String {
    let endless = if is_endless(text) { nemeses(text) } else { Vec::new() };
    let implicit = endless.iter().filter(|nemesis| nemesis.option("until").is_none());
    let changes: Vec<Replacement> =
        implicit.map(|nemesis| nemesis.set_option("until", NEVER)).collect();
    replace_spans(text, &changes)
}

/// Whether the text says `end never`.
fn is_endless(text: &str) -> bool {
    let end = source_statements(text).into_iter().rfind(|statement| statement.keyword() == "end");
    end.is_some_and(|end| end.line.tokens.get(1).is_some_and(|time| time.raw == NEVER))
}
