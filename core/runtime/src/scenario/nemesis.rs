//! Seeded random fault injection, after Jepsen's nemesis.
//!
//! `nemesis crash cut, every 500ms..2s, until 20s` expands to ordinary statements such as `at
//! 1.204s crash n3`, so a fault schedule can be read, edited and shrunk. Outages are healed by the
//! time the nemesis ends.

mod day;
mod idle;
mod prey;

pub(super) use idle::remarks;

use super::check::LEADER;
use super::command::{Command, Scenario, Statement};
use super::parse::parse;
use super::word::CALAMITIES;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use day::lines;
use prey::Prey;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{Read, Reader, range};
use shardlab_base::{Span, Time};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NemesisSpec {
    /// Fault keywords.
    pub calamities: Vec<&'static str>,
    /// Minimum and maximum time between faults.
    pub every: (Span, Span),
    /// Minimum and maximum duration of a fault.
    pub lasting: (Span, Span),
    pub from: Time,
    pub until: Time,
    /// Each eligible fault hits the current leader with probability 1/2.
    pub aims: bool,
}

const CALAMITIES_MAX: usize = 2_000;

/// Keyword for a random subset of fault kinds.
const MIX: &str = "mix";

/// Reads `nemesis crash cut, every 500ms..2s, lasting 200ms..3s, from 1s, until 20s`.
pub(super) fn nemesis(reader: &mut Reader<'_, '_>) -> Read<Command> {
    reader.take();
    let mut spec = NemesisSpec {
        calamities: Vec::new(),
        every: (Span::millis(500), Span::seconds(2)),
        lasting: (Span::millis(200), Span::seconds(3)),
        from: Time(1_000_000),
        until: Time(20_000_000),
        aims: false,
    };
    while let Some(token) = reader.peek() {
        match token.raw {
            "," => {
                reader.take();
            }
            "every" => {
                reader.take();
                spec.every = spans(reader)?;
                if spec.every.0 < Span::millis(1) {
                    return reader.refuse(String::from("It acts no more often than every 1ms."));
                }
            }
            "lasting" => {
                reader.take();
                spec.lasting = spans(reader)?;
            }
            "from" => {
                reader.take();
                spec.from = Time(reader.time("when it begins")?.0);
            }
            "aim" => {
                reader.take();
                if !reader.accept(LEADER) {
                    return reader.refuse(String::from("It aims at the leader: aim leader"));
                }
                spec.aims = true;
            }
            "until" => {
                reader.take();
                spec.until = Time(reader.time("when all is mended")?.0);
            }
            raw => {
                reader.take();
                match CALAMITIES.iter().find(|(word, _)| *word == raw) {
                    Some((word, _)) => spec.calamities.push(word),
                    None => return reader.unknown("calamity", token, CALAMITIES),
                }
            }
        }
    }
    if spec.calamities.is_empty() {
        let message = "What does it do? Such as: nemesis crash cut, every 500ms..2s, until 20s";
        return reader.refuse(String::from(message));
    }
    if spec.from >= spec.until {
        let (from, until) = (Span(spec.from.0), Span(spec.until.0));
        return reader
            .refuse(format!("It begins at {from} and ends at {until}, which is no later."));
    }
    Ok(Command::Nemesis(spec))
}

fn spans(reader: &mut Reader<'_, '_>) -> Read<(Span, Span)> {
    let ahead = reader.ahead();
    if let Some((low, high)) = range(ahead) {
        reader.take();
        if low.unit != Unit::Time || high.unit != Unit::Time || low.millionths < 0 {
            return reader.refuse(format!("{ahead} are no times, such as 500ms..2s."));
        }
        if low.millionths > high.millionths {
            let message = "A range begins with its shorter end, such as 500ms..2s.";
            return reader.refuse(String::from(message));
        }
        let span = |millionths: i64| Span(u64::try_from(millionths).unwrap_or(0));
        return Ok((span(low.millionths), span(high.millionths)));
    }
    let span = reader.time("a range such as 500ms..2s, or one time")?;
    Ok((span, span))
}

/// Appends the statements that each nemesis generates.
pub(super) fn unfold(scenario: &mut Scenario) {
    let prey = Prey::of(scenario);
    let mut unfolded: Vec<Statement> = Vec::new();
    for (number, statement) in (0..).zip(&scenario.statements) {
        let Command::Nemesis(spec) = &statement.what else { continue };
        let text = lines(spec, scenario.seed, number, &prey).join("\n");
        let (parsed, _) = parse(scenario.labs, &text);
        unfolded.extend(parsed.statements.into_iter().map(|unfolded| Statement {
            span: statement.span,
            line: statement.line,
            ..unfolded
        }));
    }
    scenario.statements.extend(unfolded);
}

/// The source with each nemesis replaced by its statements; `None` if there is no nemesis.
#[must_use]
pub fn written_out(labs: Registry, text: &str) -> Option<String> {
    let (scenario, _) = parse(labs, text);
    let prey = Prey::of(&scenario);
    let mut out = String::with_capacity(text.len() * 2);
    let mut found = false;
    for (place, line) in (1..).zip(text.lines()) {
        let here =
            (0..).zip(&scenario.statements).find_map(|(number, statement)| match &statement.what {
                Command::Nemesis(spec) if statement.line == place => Some((number, spec)),
                _ => None,
            });
        match here {
            Some((number, spec)) => {
                found = true;
                for line in lines(spec, scenario.seed, number, &prey) {
                    out.push_str(&line);
                    out.push('\n');
                }
            }
            None => {
                out.push_str(line);
                out.push('\n');
            }
        }
    }
    found.then_some(out)
}
