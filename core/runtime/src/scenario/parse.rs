//! The parser's entry point.

use super::check;
use super::command::{Scenario, Statement, When};
use super::print::print_line;
use super::word::{OPERATIONS, events, verbs};
use super::{verb, world};
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::direction::turning;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{Read, Reader, Refused};
use shardlab_base::text::token::{TokenKind, lines};
use shardlab_base::{Span, Time};

pub const TEXT_MAX: usize = 256 * 1024;

pub const STATEMENTS_MAX: usize = 5_000;

pub(super) const PROBLEMS_MAX: usize = 200;

/// Parses and checks a scenario. Statements that fail to parse are reported and skipped.
#[must_use]
pub fn parse(labs: Registry, text: &str) -> (Scenario, Vec<Diagnostic>) {
    let mut scenario = Scenario { labs, seed: 1, ..Scenario::default() };
    let mut problems = Vec::new();
    if text.len() > TEXT_MAX {
        let (kilobytes, limit) = (text.len() / 1024, TEXT_MAX / 1024);
        problems.push(Diagnostic {
            line: 1,
            start: 0,
            end: 0,
            message: format!(
                "This text has {kilobytes} kB; a scenario has at most {limit} kB. Nothing of it was run."
            ),
            suggestion: None,
            mild: false,
        });
        return (scenario, problems);
    }
    let lines = lines(text);
    let mut last_when = When::Start;
    let mut statements = 0;
    for line in &lines {
        let mut head = 0;
        if !line.tokens.is_empty() {
            statements += 1;
            if statements > STATEMENTS_MAX {
                let mut reader = Reader::new(line, &mut problems);
                let whole = reader.whole();
                let message = format!("A scenario has at most {STATEMENTS_MAX} statements.");
                reader.complain(whole, message, None);
                break;
            }
            if problems.len() < PROBLEMS_MAX {
                let mut reader = Reader::new(line, &mut problems);
                let _ = statement(&mut reader, &mut scenario, &mut last_when, &mut head);
            } else {
                head = head_of(line.tokens[0].raw);
            }
        }
        scenario.printed.push(print_line(line, head));
    }
    while scenario.printed.last().is_some_and(String::is_empty) {
        scenario.printed.pop();
    }
    // Node names cannot be resolved if a cluster failed to parse.
    let knows_all = !lines.iter().any(|line| {
        line.tokens.first().is_some_and(|it| scenario.labs.declares_cluster(it.raw))
            && problems.iter().any(|it| !it.mild && it.line == line.number)
    });
    super::nemesis::unfold(&mut scenario);
    check::copies(&mut scenario, &lines, &mut problems);
    super::work::check(&mut scenario, &lines, &mut problems);
    check::flaws(&scenario, &lines, &mut problems);
    check::twice(&lines, &mut problems);
    check::stores(&scenario, &mut problems);
    check::leavers(&scenario, &mut problems);
    check::movers(&scenario, &mut problems);
    check::sets(&scenario, &lines, &mut problems);
    super::effect::check(&scenario, &lines, &mut problems);
    super::clock::check(&scenario, &mut problems);
    super::nemesis::remarks(&scenario, &lines, &mut problems);
    if knows_all {
        check::single(&scenario, &lines, &mut problems);
        check::names(&scenario, &lines, &mut problems);
    }
    super::table::check(&scenario, &mut problems);
    super::vary::check(&scenario, &lines, &mut problems);
    problems.truncate(PROBLEMS_MAX);
    (scenario, problems)
}

/// Length of the timing clause of a line that was not parsed.
fn head_of(first: &str) -> usize {
    if matches!(first, "at" | "after") { 2 } else { 0 }
}

fn statement(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
    last_when: &mut When,
    head: &mut usize,
) -> Read<()> {
    if let Some(mark) = turning(reader.line()) {
        let (whole, code) = (reader.whole(), u32::from(mark));
        let message = format!(
            "An invisible mark, U+{code:04X}, turns letters around, so that this reads otherwise than it runs. Take it out."
        );
        reader.complain(whole, message, None);
        return Err(Refused);
    }
    let labs = scenario.labs;
    let when = when(labs, reader, last_when)?;
    *head = reader.place();
    let timed = when != When::Start;
    if timed && reader.peek().is_none() {
        return reader.refuse(String::from("What should happen then? The statement ends here."));
    }
    let who = who(reader);
    let Some(first) = reader.peek() else { return Ok(()) };
    if first.kind != TokenKind::Word {
        reader.take();
        return reader.refuse(format!("A statement begins with a word, not with {}.", first.raw));
    }
    if !timed && who.is_none() && world::header(reader, scenario)? {
        reader.finish();
        return Ok(());
    }
    let whole = reader.whole();
    let line = reader.line().number;
    let what = verb::command(labs, reader, who.as_deref(), timed)?;
    reader.finish();
    let when = if timed || !what.is_step() { when } else { When::At(scenario.next_step()) };
    *last_when = when.clone();
    scenario.statements.push(Statement { span: whole, line, when, what });
    Ok(())
}

fn when(labs: Registry, reader: &mut Reader<'_, '_>, last: &When) -> Read<When> {
    match reader.ahead() {
        "at" => {
            reader.take();
            Ok(When::At(Time(reader.time("a time")?.0)))
        }
        "every" => {
            reader.take();
            let every = reader.time("a time")?;
            if every < Span::millis(1) {
                return reader.refuse(String::from("No more often than every 1ms."));
            }
            let mut from = Time(every.0);
            let mut until = None;
            loop {
                if reader.accept("from") {
                    from = Time(reader.time("a time")?.0);
                } else if reader.accept("until") {
                    until = Some(Time(reader.time("a time")?.0));
                } else {
                    return Ok(When::Every { every, from, until });
                }
            }
        }
        "after" => {
            reader.take();
            let span = reader.time("a time")?;
            match last.clone() {
                When::Start => Ok(When::At(Time(span.0))),
                When::At(time) => Ok(When::At(time + span)),
                When::On { node, event, again, delay } => {
                    Ok(When::On { node, event, again, delay: delay + span })
                }
                When::Every { .. } => reader.refuse(String::from(
                    "\"after\" counts from the statement above, and that one happens many times.",
                )),
            }
        }
        "when" => {
            reader.take();
            let known = |word: &str| events(labs).any(|(event, _)| event == word);
            let Some(first) = reader.take() else {
                return reader.refuse(String::from("When what? Name a node and an event."));
            };
            let (node, event) = if known(first.raw) {
                (None, first)
            } else {
                // If a command follows directly, the first word was meant as the event.
                let is_verb = |word: &str| !known(word) && verbs(labs).any(|it| it.0 == word);
                match reader.take().filter(|second| !is_verb(second.raw)) {
                    Some(event) => (Some(String::from(first.raw)), event),
                    None => return reader.unknown("event", first, &Vec::from_iter(events(labs))),
                }
            };
            if !known(event.raw) {
                return reader.unknown("event", event, &Vec::from_iter(events(labs)));
            }
            let again = reader.accept("again");
            let delay = Span::ZERO;
            Ok(When::On { node, event: String::from(event.raw), again, delay })
        }
        _ => Ok(When::Start),
    }
}

/// Reads `c1:` or `b:`.
fn who(reader: &mut Reader<'_, '_>) -> Option<String> {
    let first = reader.peek().filter(|token| token.kind == TokenKind::Word)?;
    if reader.peek_second()?.raw != ":" {
        return None;
    }
    reader.take();
    reader.take();
    Some(String::from(first.raw))
}

/// Refuses a word that cannot begin a statement.
pub(super) fn unknown_verb<T>(labs: Registry, reader: &mut Reader<'_, '_>, named: bool) -> Read<T> {
    if let word @ ("at" | "after" | "every" | "when") = reader.ahead() {
        reader.take();
        let message =
            format!("\"{word}\" says when something happens, and begins a line of its own.");
        return reader.refuse(message);
    }
    match reader.take() {
        // After `c1:` or `b:`, assume an operation unless the word resembles a statement keyword.
        Some(token) if named && reader.near(token.raw, &Vec::from_iter(verbs(labs))).is_none() => {
            reader.unknown("operation", token, OPERATIONS)
        }
        Some(token) => reader.unknown("word", token, &Vec::from_iter(verbs(labs))),
        None => Err(Refused),
    }
}

/// Parses a number without a unit, in millionths.
pub(super) fn plain(reader: &mut Reader<'_, '_>, what: &str) -> Read<u64> {
    reader.amount(what, Unit::Plain)
}
