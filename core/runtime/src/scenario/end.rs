//! Decides when a scenario's run ends.
//!
//! A scenario can name a time, say `end never`, or leave the choice to the runtime. Only an
//! interactive session can run without an end. Sweeps and tests need a result, so they read
//! `end never` as a finite run that is long enough for every statement to take effect.

use super::ast::{Command, Scenario, Statement, When};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, Time};

/// The latest `end` that a scenario may name, and the time at which an endless run stops.
pub const MAX_END: Time = Time(Duration::seconds(24 * 3_600).0);
/// The earliest time that stands in for `end never` where a run has to be finite.
const MIN_SUBSTITUTE_END: Time = Time(Duration::seconds(60).0);
/// A finite copy of an endless run lets each nemesis act for at least this long.
const MIN_NEMESIS_DURATION: Duration = Duration::seconds(30);
/// A scenario that sets no end runs at least until this time.
const MIN_DEFAULT_END: Time = Time(Duration::seconds(10).0);
/// Time simulated after the last statement if the scenario names no time for its end.
const DEFAULT_TAIL: Duration = Duration::seconds(5);

/// The keyword for `Time::NEVER`, as in `end never` and `until never`.
pub(super) const NEVER: &str = "never";

/// Reads a time or `never`.
pub(super) fn parse_end_time(reader: &mut Reader<'_, '_>) -> ParseResult<Time> {
    if reader.accept(NEVER) {
        return Ok(Time::NEVER);
    }
    Ok(Time(reader.duration("an end time")?.0))
}

impl Scenario {
    /// Whether the scenario says `end never`.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        self.end == Some(Time::NEVER)
    }

    /// The end of a run that has to be finite: the time that the scenario names, or else one that
    /// leaves some time after the last statement, as far as `MAX_END` allows.
    #[must_use]
    pub fn finite_end(&self) -> Time {
        let earliest = match self.end {
            Some(Time::NEVER) => MIN_SUBSTITUTE_END,
            Some(end) => return end,
            None => MIN_DEFAULT_END,
        };
        let times = self.statements.iter().filter_map(|statement| self.completion_time(statement));
        (times.max().unwrap_or(Time::ZERO) + DEFAULT_TAIL).clamp(earliest, MAX_END)
    }

    /// The end for a finite copy of an endless run that has got as far as `reached`. A nemesis may
    /// have been added just then, and a sweep without its faults would pass for the wrong reason.
    pub(crate) fn substitute_end(&self, reached: Time) -> Time {
        let nemesis_ends =
            self.statements.iter().filter_map(|statement| match &statement.command {
                Command::Nemesis(spec) => Some(spec.from + MIN_NEMESIS_DURATION),
                _ => None,
            });
        nemesis_ends.fold(reached, Time::max).clamp(MIN_SUBSTITUTE_END, MAX_END)
    }

    /// The end of the statement's last execution, or of its first if it repeats forever. `None` if
    /// the statement does not prolong the run.
    fn completion_time(&self, statement: &Statement) -> Option<Time> {
        let start = match &statement.when {
            When::Start => Time::ZERO,
            When::At(at) => *at,
            When::Every { from, until, .. } => until.unwrap_or(*from),
            When::On { from, .. } if self.is_endless() => *from,
            When::On { .. } => return None,
        };
        match &statement.command {
            Command::Nemesis(spec) if spec.is_endless() => {
                Some(spec.stops_at.unwrap_or(spec.from + MIN_NEMESIS_DURATION))
            }
            // A short nemesis is expanded into statements, which count by themselves. A long one
            // draws its `later_faults` during the run, so only `until` tells when it is done.
            Command::Nemesis(spec) if self.later_faults.is_some() => Some(spec.until),
            // The faults of an endless nemesis are covered by the first case.
            _ if self.has_endless_nemesis_on(statement.line) => None,
            Command::Lab(targeted) => {
                Some(start + targeted.command.info().duration.unwrap_or_default())
            }
            _ => Some(start),
        }
    }

    /// Whether this line holds a nemesis with `until never`, whose statements share the line.
    pub(super) fn has_endless_nemesis_on(&self, line: u32) -> bool {
        self.later_faults.is_some()
            && self.statements.iter().any(|statement| {
                statement.line == line
                    && matches!(&statement.command, Command::Nemesis(spec) if spec.is_endless())
            })
    }
}
