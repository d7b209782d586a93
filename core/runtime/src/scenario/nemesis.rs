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
//! Hours of faults would be too many statements. The parser therefore expands only the beginning of
//! a *long* nemesis, such as one with `until never`, and the run draws the rest as it proceeds.
//! Both read the same stream of faults, so the run does not depend on where the expansion stops.
//!
//! This file parses and expands the statement. `targets` finds out what the clusters tolerate,
//! `generator` draws the faults, `schedule` tracks which are safe, and `commands` writes them out.
//! `link_history`, `node_history` and `load_history` restore the settings afterwards. `warnings`
//! reports faults that can have no effect.

mod commands;
mod fault_kind;
mod generator;
mod link_history;
mod load_history;
mod node_history;
mod schedule;
mod targets;
mod warnings;

pub use fault_kind::FaultKind;
pub(crate) use generator::{FaultPlan, FaultStream};
pub(super) use warnings::check_faults;

use super::aliases;
use super::ast::{Command, Scenario, Statement, When};
use super::check::LEADER;
use super::diagnostics::{SourceLocation, report};
use super::end::parse_end_time;
use super::keywords::NEMESIS_FAULTS;
use super::parse::{DeclaredCluster, MAX_SOURCE_BYTES, MAX_STATEMENTS, parse, parse_subject};
use super::parse_command;
use super::rewrite::source_statements;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_base::text::token::tokenize;
use shardlab_base::text::{Diagnostic, QuantityRange};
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
    /// `Time::NEVER` for `until never`.
    pub until: Time,
    /// Set for a statement without `until`, until `resolve_default_ends` has chosen one.
    pub(super) lacks_until: bool,
    /// No fault begins from this time on. Unlike `until`, it lets the faults in progress take their
    /// course, so adding it changes nothing before that time.
    pub stops_at: Option<Time>,
    /// If set, about half of the crashes, pauses and partitions hit the current leader.
    pub targets_leader: bool,
}

impl NemesisSpec {
    /// Whether the nemesis lasts as long as the run, unless `stops_at` ends it.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        self.until == Time::NEVER
    }

    fn empty_span_error(&self) -> Option<String> {
        let (from, until) = (Duration(self.from.0), Duration(self.until.0));
        (from >= until).then(|| format!("`until` ({until}) must be later than `from` ({from})"))
    }

    fn is_long(&self) -> bool {
        self.until.since(self.from) > MAX_SHORT_DURATION
    }
}

/// The inclusive bounds from which a duration is drawn, as in `500ms..2s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurationRange {
    pub min: Duration,
    pub max: Duration,
}

/// A nemesis that lasts longer than this is *long*.
const MAX_SHORT_DURATION: Duration = Duration::seconds(300);
/// The parser expands this much of a long nemesis, which gives the static checks a sample.
const EXPANDED_DURATION: Duration = Duration::seconds(60);
/// Limit on the steps of the fault stream that the parser takes.
const MAX_PARSER_STEPS: usize = 6_000;
/// Limit on the steps of the fault stream that `expand_source` takes.
const MAX_SOURCE_STEPS: usize = 100_000;

/// Reads `nemesis crash partition, every 500ms..2s, lasting 200ms..3s, from 1s, until 20s`.
pub(super) fn parse_nemesis(reader: &mut Reader<'_, '_>) -> ParseResult<Command> {
    reader.next_token();
    let mut spec = NemesisSpec {
        faults: Vec::new(),
        interval_range: DurationRange { min: Duration::millis(500), max: Duration::seconds(2) },
        duration_range: DurationRange { min: Duration::millis(200), max: Duration::seconds(3) },
        from: Time::ZERO + Duration::seconds(1),
        until: Time::ZERO + Duration::seconds(20),
        lacks_until: true,
        stops_at: None,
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
                spec.until = parse_end_time(reader)?;
                spec.lacks_until = false;
            }
            "stopping" => {
                reader.next_token();
                spec.stops_at = Some(Time(reader.duration("a time")?.0));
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
    if spec.stops_at.is_some_and(|stop| stop <= spec.from) {
        return reader.fail(String::from("`stopping` must be later than `from`"));
    }
    if !spec.lacks_until
        && let Some(message) = spec.empty_span_error()
    {
        return reader.fail(message);
    }
    Ok(Command::Nemesis(spec))
}

/// Lets a nemesis without `until` go on for ever under `end never`, which may follow it in the text.
pub(super) fn resolve_default_ends(scenario: &mut Scenario, diagnostics: &mut Vec<Diagnostic>) {
    let is_endless = scenario.is_endless();
    scenario.statements.retain_mut(|statement| {
        let Command::Nemesis(spec) = &mut statement.command else { return true };
        if core::mem::take(&mut spec.lacks_until) && is_endless {
            spec.until = Time::NEVER;
        }
        let Some(message) = spec.empty_span_error() else { return true };
        report(diagnostics, SourceLocation::of_statement(statement).error(message));
        false
    });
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

/// Parses the text of a generated command, which has no timing clause.
fn parse_generated(scenario: &Scenario, text: &str) -> Option<Command> {
    let line = tokenize(text).into_iter().next()?;
    let mut diagnostics = Vec::new();
    let mut reader = Reader::new(&line, &mut diagnostics);
    let labs = scenario.labs;
    let declared = Vec::from_iter(scenario.clusters.iter().filter_map(|cluster| {
        Some(DeclaredCluster { name: &cluster.name, lab: labs.declared_by(cluster.keyword())? })
    }));
    let (subject, has_timing_clause) = (parse_subject(&mut reader), true);
    parse_command::parse(labs, &declared, &mut reader, subject.as_deref(), has_timing_clause).ok()
}

/// The scenario's `nemesis` statements, in source order.
fn nemesis_statements(scenario: &Scenario) -> Vec<&Statement> {
    let statements = scenario.statements.iter();
    statements.filter(|statement| matches!(statement.command, Command::Nemesis(_))).collect()
}

/// The statements that no nemesis has generated. A generated one shares the line of its nemesis.
fn written_statements(scenario: &Scenario) -> impl Iterator<Item = &Statement> {
    let lines = Vec::from_iter(nemesis_statements(scenario).iter().map(|nemesis| nemesis.line));
    scenario.statements.iter().filter(move |statement| !lines.contains(&statement.line))
}

/// Appends the statements that each nemesis generates, and leaves the rest in `later_faults`.
///
/// If the `earlier_run` of a what-if has the same nemeses, the faults are those of that run.
pub(super) fn expand(scenario: &mut Scenario, earlier_run: impl FnOnce() -> Option<Scenario>) {
    let commands = |scenario: &Scenario| {
        Vec::from_iter(nemesis_statements(scenario).iter().map(|nemesis| nemesis.command.clone()))
    };
    let own = commands(scenario);
    if own.is_empty() {
        return;
    }
    let earlier = earlier_run().filter(|earlier| commands(earlier) == own);
    let Some(mut plan) = FaultPlan::new(earlier.as_ref().unwrap_or(scenario)) else { return };
    let until = plan.long_nemesis_start().map_or(Time::NEVER, |start| start + EXPANDED_DURATION);
    let nemeses = nemesis_statements(scenario);
    let mut expanded: Vec<Statement> = Vec::new();
    for generated in plan.take_commands(until, MAX_PARSER_STEPS) {
        // The generated statements take the nemesis's source location, for diagnostics.
        let Statement { span, line, .. } = *nemeses[generated.nemesis];
        if let Some(command) = parse_generated(scenario, &generated.text) {
            expanded.push(Statement {
                span,
                line,
                when: When::At(generated.at),
                has_default_time: false,
                command,
            });
        }
    }
    scenario.statements.extend(expanded);
    scenario.later_faults = plan.next_at().is_some().then_some(plan);
}

/// The source with each nemesis replaced by its statements; `None` if there is no nemesis, or if
/// the result would be too large to parse. A long nemesis is expanded to the end of a finite run.
///
/// The statements follow the scenario's own timed ones, as in `expand`. Any earlier, they would
/// change the order of simultaneous commands, and the time from which an `after` counts.
#[must_use]
pub fn expand_source(labs: Registry, text: &str) -> Option<String> {
    let scenario = parse(labs, text).scenario;
    expand_source_until(&scenario, text, scenario.finite_end())
}

/// Like `expand_source`, for the `scenario` that was parsed from `text`. If it has later faults,
/// only the commands up to `until` are written.
pub(crate) fn expand_source_until(scenario: &Scenario, text: &str, until: Time) -> Option<String> {
    let until = if scenario.later_faults.is_some() { until } else { Time::NEVER };
    let mut plan = FaultPlan::new(scenario)?;
    let commands = plan.take_commands(until, MAX_SOURCE_STEPS);
    if plan.next_at().is_some_and(|at| at <= until) {
        return None;
    }
    let generated: Vec<String> = commands
        .iter()
        .map(|command| format!("at {}ms {}", command.at.0 / 1_000, command.text))
        .collect();
    let nemesis_lines: Vec<u32> =
        nemesis_statements(scenario).iter().map(|statement| statement.line).collect();
    let timed = scenario.statements.iter().filter(|statement| statement.when != When::Start);
    let insertion_line =
        timed.map(|statement| statement.line).fold(*nemesis_lines.last()?, u32::max);
    let mut lines: Vec<&str> = Vec::new();
    for source in source_statements(text) {
        if !nemesis_lines.contains(&source.line.number) {
            lines.extend(text[source.bytes].lines());
        }
        if source.line.number == insertion_line {
            lines.extend(generated.iter().map(String::as_str));
        }
    }
    let source = lines.join("\n") + "\n";
    (lines.len() <= MAX_STATEMENTS && source.len() <= MAX_SOURCE_BYTES).then_some(source)
}
