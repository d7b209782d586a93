//! The parser's entry point.
//!
//! Each line is parsed on its own, so an error costs only that line and the editor can run the
//! rest. A line is an optional timing clause and an optional subject, followed by a declaration or
//! a command. In `at 1s c1: put x 1`, for example, this module reads `at 1s` and `c1:`, and hands
//! `put x 1` to `parse_command`. Once all lines are read, each nemesis is expanded, and the checks
//! that need the whole scenario run.
//!
//! The terms are defined in [`super`].

use super::aliases;
use super::ast::{Scenario, Statement, When};
use super::check;
use super::diagnostics::SourceLocation;
use super::end::parse_end_time;
use super::keywords::{OPERATIONS, events, statement_keywords};
use super::print::print_line;
use super::what_if::side_of;
use super::{header, parse_command, removed};
use crate::lab::{Registration, Registry};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::bidi::find_bidi_control;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ErrorReported, ParseResult, Reader};
use shardlab_base::text::token::{Line, Side, TokenKind, tokenize};
use shardlab_base::{Duration, Time};

/// Scenarios arrive in links and are untrusted, so their size is limited.
pub const MAX_SOURCE_BYTES: usize = 256 * 1024;

/// Parsing stops after this many statements, which bounds the work of the checks.
pub const MAX_STATEMENTS: usize = 5_000;

/// Once there are this many diagnostics, the remaining lines are only formatted.
pub(super) const MAX_DIAGNOSTICS: usize = 200;

/// The result of [`parse`].
#[derive(Clone, Debug)]
pub struct ParsedScenario {
    /// The valid statements, which can run even if others have errors.
    pub scenario: Scenario,
    /// Errors and warnings.
    pub diagnostics: Vec<Diagnostic>,
}

/// Parses and checks a scenario. Statements that fail to parse are reported and skipped. Surplus
/// words after a complete statement are reported too, but that statement is kept.
#[must_use]
pub fn parse(labs: Registry, text: &str) -> ParsedScenario {
    let declarations = labs.declarations().map(|info| (info.empty)()).collect();
    let mut scenario = Scenario { labs, declarations, seed: 1, ..Scenario::default() };
    let mut diagnostics = Vec::new();
    if text.len() > MAX_SOURCE_BYTES {
        let (kilobytes, limit) = (text.len() / 1024, MAX_SOURCE_BYTES / 1024);
        let message = format!("scenario is too large to run: {kilobytes} kB (at most {limit} kB)");
        diagnostics.push(SourceLocation::SCENARIO_START.error(message));
        return ParsedScenario { scenario, diagnostics };
    }
    let lines = tokenize(text);
    parse_lines(&mut scenario, &lines, &mut diagnostics);
    let all_clusters_parsed = are_all_clusters_parsed(labs, &lines, &diagnostics);
    expand_and_limit(&mut scenario, text, &lines, &mut diagnostics);
    check_scenario(&scenario, &lines, all_clusters_parsed, &mut diagnostics);
    diagnostics.truncate(MAX_DIAGNOSTICS);
    ParsedScenario { scenario, diagnostics }
}

/// Adds the declaration or statement of each line to `scenario`.
fn parse_lines(scenario: &mut Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    let declared = declared_clusters(scenario.labs, lines);
    let mut statement_count = 0;
    for line in lines {
        let mut timing_token_count = 0;
        if let Some(first) = line.tokens.first() {
            statement_count += 1;
            if statement_count > MAX_STATEMENTS {
                let message = format!("too many statements (at most {MAX_STATEMENTS})");
                diagnostics.push(SourceLocation::of_line(line).error(message));
                break;
            }
            timing_token_count = if diagnostics.len() < MAX_DIAGNOSTICS {
                parse_line(&mut Reader::new(line, diagnostics), scenario, &declared)
            } else {
                guess_timing_tokens(first.raw)
            };
        }
        // Keep an auto-formatted copy. The formatter needs to know where the timing clause ends.
        scenario.canonical_lines.push(print_line(line, timing_token_count));
    }
    while scenario.canonical_lines.last().is_some_and(String::is_empty) {
        scenario.canonical_lines.pop();
    }
}

/// Adds the faults of each nemesis, and removes whatever is too costly to simulate.
///
/// The limits apply after the expansion, so that they cover generated statements too. The placement
/// cost comes last, because loads that were dropped for their size must not count towards it.
fn expand_and_limit(
    scenario: &mut Scenario,
    text: &str,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    super::nemesis::resolve_default_ends(scenario, diagnostics);
    let is_what_if = lines.iter().any(|line| line.marker.is_some());
    let labs = scenario.labs;
    // A statement that begins with two markers must not cause another round.
    let earlier_text = is_what_if.then(|| side_of(text, Side::Before));
    let earlier_text =
        earlier_text.filter(|text| tokenize(text).iter().all(|line| line.marker.is_none()));
    super::nemesis::expand(scenario, || Some(parse(labs, &earlier_text?).scenario));
    check::drop_loads_if_too_large(scenario, lines, diagnostics);
    super::cost::enforce_placement_limit(scenario, lines, diagnostics);
}

/// Whether no line that declares a cluster has an error among `diagnostics`.
fn are_all_clusters_parsed(labs: Registry, lines: &[Line<'_>], diagnostics: &[Diagnostic]) -> bool {
    let declares_cluster =
        |line: &Line<'_>| line.tokens.first().is_some_and(|first| labs.declares_cluster(first.raw));
    let has_error = |line: &Line<'_>| {
        diagnostics
            .iter()
            .any(|diagnostic| !diagnostic.is_warning && diagnostic.line == line.number)
    };
    !lines.iter().any(|line| declares_cluster(line) && has_error(line))
}

/// Runs the checks that need the whole scenario. None of them changes it, so their order decides
/// only the order of the diagnostics.
///
/// A cluster that failed to parse has no nodes. Unless `all_clusters_parsed`, the names in
/// statements are therefore not resolved, or one typo would put an error on most lines. Groups,
/// racks and regions are checked regardless, since that check also finds their duplicate names.
fn check_scenario(
    scenario: &Scenario,
    lines: &[Line<'_>],
    all_clusters_parsed: bool,
    diagnostics: &mut Vec<Diagnostic>,
) {
    check::report_misconfigurations(scenario, lines, diagnostics);
    check::warn_duplicate_headers(lines, diagnostics);
    check::report_unsupported_commands(scenario, diagnostics);
    check::warn_if_last_voter_leaves(scenario, diagnostics);
    check::warn_fixed_membership(scenario, diagnostics);
    check::report_invalid_node_sets(scenario, lines, diagnostics);
    super::no_effect::check(scenario, lines, diagnostics);
    super::clock::warn_excess_drift(scenario, diagnostics);
    super::nemesis::check_faults(scenario, lines, diagnostics);
    if all_clusters_parsed {
        super::change::check(scenario, diagnostics);
        check::report_sets_used_as_nodes(scenario, lines, diagnostics);
        check::check_names_and_timing(scenario, lines, diagnostics);
    }
    check::warn_about_declarations(scenario, diagnostics);
    super::vary::check(scenario, lines, diagnostics);
}

/// A cluster statement, as far as it is known before parsing.
pub(super) struct DeclaredCluster<'t> {
    /// Empty for an unnamed cluster.
    pub(super) name: &'t str,
    pub(super) lab: &'static Registration,
}

/// Whether a command with this `subject` addresses one of the `declared` clusters of `lab`. A
/// command without a subject addresses all clusters.
pub(super) fn is_addressed(
    declared: &[DeclaredCluster<'_>],
    subject: Option<&str>,
    lab: &Registration,
) -> bool {
    let is_named = |cluster: &DeclaredCluster<'_>| subject.is_none_or(|name| name == cluster.name);
    declared.iter().any(|cluster| cluster.lab == lab && is_named(cluster))
}

/// Looks ahead for cluster statements, because a command may precede the cluster that it addresses.
pub(super) fn declared_clusters<'t>(
    labs: Registry,
    lines: &[Line<'t>],
) -> Vec<DeclaredCluster<'t>> {
    let declaration = |line: &Line<'t>| {
        let name = match &line.tokens[..] {
            [_, name, colon, ..] if colon.raw == ":" => name.raw,
            _ => "",
        };
        let lab = labs.declared_by(line.tokens.first()?.raw)?;
        Some(DeclaredCluster { name, lab })
    };
    lines.iter().filter_map(declaration).take(MAX_STATEMENTS).collect()
}

/// The number of tokens in the timing clause (such as `at 1s`) of a line that was not parsed.
fn guess_timing_tokens(first: &str) -> usize {
    if matches!(first, "at" | "after") { 2 } else { 0 }
}

/// Parses one line into `scenario`, or reports its error. Returns the number of tokens in the
/// timing clause, which the formatter needs even if the rest of the line has an error.
fn parse_line(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
    declared: &[DeclaredCluster<'_>],
) -> usize {
    if reject_bidi_control(reader).is_err() {
        return 0;
    }
    let previous = scenario.statements.iter().rfind(|statement| statement.command.is_anchor());
    let previous = previous.map_or(When::Start, |statement| statement.when.clone());
    let Ok(when) = parse_when(scenario.labs, reader, &previous) else { return 0 };
    let timing_token_count = reader.position();
    // The reader has already reported an error, and the line is skipped.
    let _ = parse_statement(reader, scenario, declared, when);
    timing_token_count
}

fn reject_bidi_control(reader: &mut Reader<'_, '_>) -> ParseResult<()> {
    if let Some(control_char) = find_bidi_control(reader.line()) {
        let (span, code) = (reader.statement_span(), u32::from(control_char));
        let message = format!(
            "bidirectional control character U+{code:04X} can make this line display differently \
             from how it runs; remove it"
        );
        reader.error_at(span, message, /* suggestion */ None);
        return Err(ErrorReported);
    }
    Ok(())
}

/// Parses the declaration or command that follows the timing clause `when`.
fn parse_statement(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
    declared: &[DeclaredCluster<'_>],
    when: When,
) -> ParseResult<()> {
    let labs = scenario.labs;
    let is_timed = when != When::Start;
    let subject = parse_subject(reader);
    // Blank lines never get here, so a timing clause or a subject lacks its command.
    let Some(first) = reader.peek() else { return reader.expected_next("a command") };
    if first.kind != TokenKind::Word {
        reader.next_token();
        return reader.expected("a keyword");
    }
    if !is_timed && subject.is_none() && header::parse_declaration(reader, scenario)? {
        reader.finish();
        return Ok(());
    }
    let span = reader.statement_span();
    let line = reader.line().number;
    let command = parse_command::parse(labs, declared, reader, subject.as_deref(), is_timed)?;
    reader.finish();
    // An untimed step of a transaction session, such as `t1: commit`, gets a default time.
    let has_default_time = !is_timed && command.is_session_step();
    let when = if has_default_time { When::At(scenario.next_step_time()) } else { when };
    scenario.statements.push(Statement { span, line, when, has_default_time, command });
    Ok(())
}

/// Parses the timing clause. `after` is relative to `last`, the timing of the previous statement.
pub(super) fn parse_when(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    last: &When,
) -> ParseResult<When> {
    match reader.peek_text() {
        "at" => {
            reader.next_token();
            Ok(When::At(Time(reader.duration("a time")?.0)))
        }
        "every" => {
            reader.next_token();
            let interval = reader.duration("an interval")?;
            if interval < Duration::millis(1) {
                return reader.fail(String::from("interval must be at least 1ms"));
            }
            let mut from = Time(interval.0);
            let mut until = None;
            loop {
                if reader.accept("from") {
                    from = Time(reader.duration("a time")?.0);
                } else if reader.accept("until") {
                    until = Some(parse_end_time(reader)?).filter(|time| *time != Time::NEVER);
                } else {
                    break;
                }
            }
            if until.is_some_and(|until| until < from) {
                let first = Duration(from.0);
                reader.warn(format!(
                    "statement never runs: `until` is earlier than its first time ({first})"
                ));
            }
            Ok(When::Every { interval, from, until })
        }
        "after" => {
            reader.next_token();
            let offset = reader.duration("a time")?;
            match last.clone() {
                When::Start => Ok(When::At(Time(offset.0))),
                When::At(time) => Ok(When::At(time + offset)),
                When::On { node, event, repeats, from, delay } => {
                    Ok(When::On { node, event, repeats, from, delay: delay + offset })
                }
                When::Every { .. } => {
                    reader.fail(String::from("`after` cannot follow a repeating statement"))
                }
            }
        }
        "when" => {
            reader.next_token();
            parse_trigger(labs, reader)
        }
        _ => Ok(When::Start),
    }
}

/// Parses `[node] event [again] [from time]`, which follows `when`. The trigger fires once, or on
/// every occurrence of the event if `again` is given.
fn parse_trigger(labs: Registry, reader: &mut Reader<'_, '_>) -> ParseResult<When> {
    let is_event = |word: &str| {
        let canonical = aliases::resolve(aliases::TRIGGERS, word);
        events(labs).any(|doc| doc.keyword == canonical)
    };
    let is_command = |word: &str| {
        let canonical = aliases::resolve(aliases::STATEMENTS, word);
        !is_event(word) && statement_keywords(labs).any(|doc| doc.keyword == canonical)
    };
    let Some(first) = reader.next_token() else {
        return reader.expected_next("an event, such as `n1 crashed`");
    };
    // A first word that is no event is a node, unless a command follows it directly. In that case
    // it is a misspelled event, as in `when crashd heal`.
    let (mut node, mut event) = (None, first);
    if !is_event(first.raw)
        && let Some(second) = reader.next_token()
        && !is_command(second.raw)
    {
        node = Some(String::from(first.raw));
        event = second;
    }
    if !is_event(event.raw) {
        // In `when pair-locked c1: get x`, the removed event was taken for a node.
        removed::reject(reader, first)?;
        removed::reject(reader, event)?;
        return reader.fail_unknown_keyword("event", event, &Vec::from_iter(events(labs)));
    }
    let event = String::from(aliases::resolve(aliases::TRIGGERS, event.raw));
    let repeats = reader.accept("again");
    let from = if reader.accept("from") { Time(reader.duration("a time")?.0) } else { Time::ZERO };
    Ok(When::On { node, event, repeats, from, delay: Duration::ZERO })
}

/// Reads the `name:` prefix that addresses a command to a client, session or cluster.
pub(super) fn parse_subject(reader: &mut Reader<'_, '_>) -> Option<String> {
    let first = reader.peek().filter(|token| token.kind == TokenKind::Word)?;
    if reader.peek_second()?.raw != ":" {
        return None;
    }
    reader.next_token();
    reader.next_token();
    Some(String::from(first.raw))
}

/// Reports a token that cannot begin a statement.
pub(super) fn unknown_keyword<T>(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    has_subject: bool,
) -> ParseResult<T> {
    if let word @ ("at" | "after" | "every" | "when") = reader.peek_text() {
        reader.next_token();
        let message = format!("timing clause `{word}` must begin the line");
        return reader.fail(message);
    }
    let Some(token) = reader.peek() else { return Err(ErrorReported) };
    removed::reject(reader, token)?;
    reader.next_token();
    let keywords = Vec::from_iter(statement_keywords(labs));
    // After a subject, assume a client operation unless the word resembles a statement keyword.
    if has_subject && reader.suggest(token.raw, &keywords).is_none() {
        return reader.fail_unknown_keyword("operation", token, OPERATIONS);
    }
    reader.fail_unknown_keyword("keyword", token, &keywords)
}

/// Parses a number without a unit, in millionths.
pub(super) fn parse_unitless(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u64> {
    reader.quantity_millionths(expected, Unit::Unitless)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_command_is_reported() {
        for text in ["at 1s", "c1:", "at 1s c1:"] {
            let diagnostics = parse(Registry::default(), text).diagnostics;
            let is_reported =
                diagnostics.iter().any(|diagnostic| diagnostic.message.contains("a command"));
            assert!(is_reported, "{text}");
        }
    }
}
