//! Seeded random fault injection, after Jepsen's nemesis.
//!
//! Hand-written scenarios test only the faults that their author thought of, so a nemesis chooses
//! faults at random. It does so before the run, by expanding into ordinary statements. The schedule
//! can therefore be read, edited and shrunk like any other part of a scenario, and the same seed
//! always gives the same one.
//!
//! For example, `nemesis crash partition, every 500ms..2s, until 20s` might expand to `at 1000ms
//! crash n3`, `at 2204ms restart n3`, and so on. Outages are healed by the time the nemesis ends.
//!
//! This file parses and expands the statement. `targets` finds out what the clusters tolerate,
//! `generator` draws the faults, `schedule` tracks which are safe, and `commands` writes them out.
//! `link_history` restores the links afterwards. `warnings` reports faults that can have no effect.

mod commands;
mod fault_kind;
mod generator;
mod link_history;
mod schedule;
mod targets;
mod warnings;

pub use fault_kind::FaultKind;
pub(super) use warnings::check_faults;

use super::aliases;
use super::ast::{Command, Scenario, Statement, When};
use super::check::LEADER;
use super::keywords::NEMESIS_FAULTS;
use super::parse::parse;
use super::rewrite::source_statements;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use generator::generate_expansions;
use shardlab_base::text::QuantityRange;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_base::{Duration, Time};

/// A parsed `nemesis` statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NemesisSpec {
    pub faults: Vec<FaultKind>,
    /// The time from the start of one fault to the start of the next.
    pub interval_range: DurationRange,
    /// How long a fault lasts.
    pub duration_range: DurationRange,
    pub from: Time,
    pub until: Time,
    /// If set, about half of the crashes, pauses and partitions hit the current leader.
    pub targets_leader: bool,
}

/// The inclusive bounds from which a duration is drawn, as in `500ms..2s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurationRange {
    pub min: Duration,
    pub max: Duration,
}

/// Limit on the faults that one nemesis generates.
const MAX_FAULTS: usize = 2_000;

/// Reads `nemesis crash partition, every 500ms..2s, lasting 200ms..3s, from 1s, until 20s`.
pub(super) fn parse_nemesis(reader: &mut Reader<'_, '_>) -> ParseResult<Command> {
    reader.next_token();
    let mut spec = NemesisSpec {
        faults: Vec::new(),
        interval_range: DurationRange { min: Duration::millis(500), max: Duration::seconds(2) },
        duration_range: DurationRange { min: Duration::millis(200), max: Duration::seconds(3) },
        from: Time::ZERO + Duration::seconds(1),
        until: Time::ZERO + Duration::seconds(20),
        targets_leader: false,
    };
    while let Some(token) = reader.peek() {
        match token.raw {
            "," => {
                reader.next_token();
            }
            "every" => {
                reader.next_token();
                spec.interval_range = parse_duration_range(reader)?;
                if spec.interval_range.min < Duration::millis(1) {
                    return reader.fail(String::from("fault interval must be at least 1ms"));
                }
            }
            "lasting" => {
                reader.next_token();
                spec.duration_range = parse_duration_range(reader)?;
            }
            "from" => {
                reader.next_token();
                spec.from = Time(reader.duration("a start time")?.0);
            }
            // `aim` is a legacy alias.
            "target" | "aim" => {
                reader.next_token();
                if !reader.accept(LEADER) {
                    return reader.fail(String::from("expected `leader` after `target`"));
                }
                spec.targets_leader = true;
            }
            "until" => {
                reader.next_token();
                spec.until = Time(reader.duration("an end time")?.0);
            }
            raw => {
                reader.next_token();
                let canonical = aliases::resolve(aliases::FAULTS, raw);
                match FaultKind::from_keyword(canonical) {
                    Some(kind) => spec.faults.push(kind),
                    None => return reader.fail_unknown_keyword("fault", token, NEMESIS_FAULTS),
                }
            }
        }
    }
    if spec.faults.is_empty() {
        let message = "expected at least one fault, as in `nemesis crash partition, \
                       every 500ms..2s, until 20s`";
        return reader.fail(String::from(message));
    }
    if spec.from >= spec.until {
        let (from, until) = (Duration(spec.from.0), Duration(spec.until.0));
        return reader.fail(format!("`until` ({until}) must be later than `from` ({from})"));
    }
    Ok(Command::Nemesis(spec))
}

/// Parses a range such as `500ms..2s`, or a single duration that serves as both bounds.
fn parse_duration_range(reader: &mut Reader<'_, '_>) -> ParseResult<DurationRange> {
    let next_text = reader.peek_text();
    if let Some(QuantityRange { low, high }) = parse_range(next_text) {
        reader.next_token();
        if low.unit != Unit::Time || high.unit != Unit::Time || low.millionths < 0 {
            return reader.expected("a duration range, such as `500ms..2s`");
        }
        if low.millionths > high.millionths {
            let message = "lower bound of the range exceeds its upper bound";
            return reader.fail(String::from(message));
        }
        // Times are parsed as millionths of a second, which is also the unit of `Duration`.
        let duration = |millionths: i64| Duration(u64::try_from(millionths).unwrap_or(0));
        return Ok(DurationRange { min: duration(low.millionths), max: duration(high.millionths) });
    }
    let duration = reader.duration("a duration range or a duration")?;
    Ok(DurationRange { min: duration, max: duration })
}

/// Appends the statements that each nemesis generates.
pub(super) fn expand(scenario: &mut Scenario) {
    let mut expanded: Vec<Statement> = Vec::new();
    for expansion in generate_expansions(scenario) {
        let statement = &scenario.statements[expansion.statement_index];
        let text = expansion.lines.join("\n");
        let parsed = parse(scenario.labs, &text).scenario;
        // The generated statements take the nemesis's source location, for diagnostics.
        expanded.extend(parsed.statements.into_iter().map(|expanded| Statement {
            span: statement.span,
            line: statement.line,
            ..expanded
        }));
    }
    scenario.statements.extend(expanded);
}

/// The source with each nemesis replaced by its statements; `None` if there is no nemesis.
///
/// The statements follow the scenario's own timed ones, as in `expand`. Any earlier, they would
/// change the order of simultaneous commands, and the time from which an `after` counts.
#[must_use]
pub fn expand_source(labs: Registry, text: &str) -> Option<String> {
    let scenario = parse(labs, text).scenario;
    let expansions = generate_expansions(&scenario);
    let nemesis_lines: Vec<u32> = expansions
        .iter()
        .map(|expansion| scenario.statements[expansion.statement_index].line)
        .collect();
    let timed = scenario.statements.iter().filter(|statement| statement.when != When::Start);
    let insertion_line =
        timed.map(|statement| statement.line).fold(*nemesis_lines.last()?, u32::max);
    let mut lines: Vec<&str> = Vec::new();
    for source in source_statements(text) {
        if !nemesis_lines.contains(&source.line.number) {
            lines.extend(text[source.bytes].lines());
        }
        if source.line.number == insertion_line {
            let generated = expansions.iter().flat_map(|expansion| &expansion.lines);
            lines.extend(generated.map(String::as_str));
        }
    }
    Some(lines.join("\n") + "\n")
}
