//! Compiles a scenario into a time-ordered schedule and a list of triggers.
//!
//! A run then only has to walk down the schedule. For example, an `every` statement becomes one
//! entry for each repetition. Two schedules are also easy to compare: after an edit,
//! [`Script::divergence_time`] finds the first entry that differs, and the session keeps everything
//! that it has computed before that time.
//!
//! The [`session`](crate::session) module defines *timed*, *untimed* and *trigger*.

use super::key_source::Files;
use super::precomputed::Precomputed;
use crate::scenario::{Command, Scenario, Statement, When};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Time};

/// One execution of a timed statement. The derived order is by time, and then by source order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ScheduledStatement {
    pub at: Time,
    /// Index into `Scenario::statements`.
    pub statement: u32,
}

/// A triggered statement whose delay has not elapsed.
///
/// A run continues after a scenario edit only if the list of triggers is unchanged. This type holds
/// a trigger index because that stays valid, whereas a statement index shifts when a line is added
/// or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PendingTrigger {
    pub at: Time,
    /// Index into `Script::triggers`.
    pub trigger: u32,
}

/// An untimed statement that is executed once all nodes have started.
#[derive(Clone, Copy, Debug)]
pub struct InitialStatement<'s> {
    /// Index into `Scenario::statements`.
    pub index: u32,
    pub command: &'s Command,
}

/// Everything that determines a run. It stays unchanged while the run proceeds.
#[derive(Clone, Debug)]
pub struct Script {
    pub scenario: Scenario,
    /// Timed statements in order, with repetitions expanded.
    pub schedule: Vec<ScheduledStatement>,
    /// For each `every` statement that hit a limit, the first repetition that `schedule` lacks.
    pub first_omitted_repeats: Vec<ScheduledStatement>,
    /// Indexes of the statements that run when an event occurs (`When::On`).
    pub triggers: Vec<u32>,
    /// The scenario's `end`, or a default that leaves some time after the last statement.
    pub end: Time,
    /// Input files for `load` statements.
    pub files: Rc<Files>,
    /// The results of the work that labs do before the run starts.
    pub precomputed: Rc<Precomputed>,
    /// Wall-clock limit on computing one event, so that the page cannot freeze. `None` is no limit.
    pub event_time_budget: BudgetRef,
}

/// Limit on repetitions of one statement.
pub(super) const MAX_REPEATS: usize = crate::scenario::cost::MAX_REPEATS as usize;
/// Repetitions are no longer expanded once the schedule has this length.
const MAX_SCHEDULE_LEN: usize = 200_000;
/// Time simulated after the last statement if the scenario sets no end.
const DEFAULT_TAIL_MICROS: u64 = 5_000_000;
/// A scenario that sets no end runs for at least this long.
const MIN_DEFAULT_END_MICROS: u64 = 10_000_000;

impl Script {
    #[must_use]
    pub fn new(scenario: Scenario, files: Rc<Files>, precomputed: Precomputed) -> Self {
        let last_times = scenario.statements.iter().filter_map(completion_micros);
        let last_statement_micros = last_times.max().unwrap_or(0);
        let end = scenario.end.unwrap_or(Time(
            last_statement_micros.saturating_add(DEFAULT_TAIL_MICROS).max(MIN_DEFAULT_END_MICROS),
        ));
        let mut schedule = Vec::new();
        let mut first_omitted_repeats = Vec::new();
        let mut triggers = Vec::new();
        for (index, statement) in (0..).zip(&scenario.statements) {
            match &statement.when {
                When::Start => {}
                When::At(at) => schedule.push(ScheduledStatement { at: *at, statement: index }),
                When::Every { interval, from, until } => {
                    let until = until.unwrap_or(end).min(end);
                    let mut at = *from;
                    for _ in 0..MAX_REPEATS {
                        if at > until || schedule.len() >= MAX_SCHEDULE_LEN {
                            break;
                        }
                        schedule.push(ScheduledStatement { at, statement: index });
                        at += *interval;
                    }
                    if at <= until {
                        first_omitted_repeats.push(ScheduledStatement { at, statement: index });
                    }
                }
                When::On { .. } => triggers.push(index),
            }
        }
        schedule.sort();
        let precomputed = Rc::new(precomputed);
        Self {
            scenario,
            schedule,
            first_omitted_repeats,
            triggers,
            end,
            files,
            precomputed,
            event_time_budget: None,
        }
    }

    #[must_use]
    pub fn statement(&self, index: u32) -> Option<&Statement> {
        self.scenario.statements.get(index as usize)
    }

    /// The untimed statements, excluding environment settings and node weights, which are
    /// applied while the simulation is built.
    pub fn initial_statements(&self) -> impl Iterator<Item = InitialStatement<'_>> {
        let all = (0..).zip(&self.scenario.statements);
        let initial = all.filter(|(_, statement)| {
            statement.when == When::Start
                && !is_environment_setting(&statement.command)
                && !matches!(statement.command, Command::Weight { .. })
        });
        initial.map(|(index, statement)| InitialStatement { index, command: &statement.command })
    }

    /// The statement of the trigger with this index into `triggers`.
    #[must_use]
    pub fn trigger_statement(&self, trigger: u32) -> Option<&Statement> {
        self.statement(*self.triggers.get(trigger as usize)?)
    }

    /// The time before which both scripts produce the same run: `Time::NEVER` if they never differ,
    /// and `None` if their setup differs, so that the run must restart.
    #[must_use]
    pub fn divergence_time(&self, other: &Self) -> Option<Time> {
        if !self.has_same_setup(other) {
            return None;
        }
        let command = |script: &'_ Self, scheduled: &ScheduledStatement| {
            script.statement(scheduled.statement).map(|statement| statement.command.clone())
        };
        for (ours, theirs) in self.schedule.iter().zip(&other.schedule) {
            if ours.at != theirs.at || command(self, ours) != command(other, theirs) {
                return Some(ours.at.min(theirs.at));
            }
        }
        // One schedule is a prefix of the other, so they diverge at the first extra entry.
        let common_len = self.schedule.len().min(other.schedule.len());
        let next = self.schedule.get(common_len).or_else(|| other.schedule.get(common_len));
        Some(next.map_or(Time::NEVER, |scheduled| scheduled.at))
    }

    /// Whether the scripts agree on everything but their timed statements. Anything else can affect
    /// the run from its start. That includes the end time, which sets the metrics' bucket width,
    /// and the expectations, which are checked as the run proceeds.
    fn has_same_setup(&self, other: &Self) -> bool {
        let (ours, theirs) = (&self.scenario, &other.scenario);
        // Statements and expectations are compared without their positions in the source.
        let is_unscheduled =
            |statement: &&Statement| !matches!(statement.when, When::At(_) | When::Every { .. });
        let unscheduled = |scenario: &Scenario| {
            let statements = scenario.statements.iter().filter(is_unscheduled);
            statements
                .map(|statement| (statement.when.clone(), statement.command.clone()))
                .collect::<Vec<_>>()
        };
        let expectations = |scenario: &Scenario| {
            let expectations = scenario.expectations.iter();
            expectations
                .map(|expect| (expect.negated, expect.quantifier, expect.assertion.clone()))
                .collect::<Vec<_>>()
        };
        ours.seed == theirs.seed
            && self.end == other.end
            && ours.clusters == theirs.clusters
            && ours.declarations == theirs.declarations
            && ours.groups == theirs.groups
            && ours.locations == theirs.locations
            && Rc::ptr_eq(&self.files, &other.files)
            && ours.bugs == theirs.bugs
            && ours.loads == theirs.loads
            && unscheduled(ours) == unscheduled(theirs)
            && expectations(ours) == expectations(theirs)
    }
}

/// The commands of all untimed statements, in source order.
pub(super) fn initial_commands(scenario: &Scenario) -> impl Iterator<Item = &Command> {
    let untimed = scenario.statements.iter().filter(|statement| statement.when == When::Start);
    untimed.map(|statement| &statement.command)
}

/// The end of the statement's last execution; `None` for a trigger.
fn completion_micros(statement: &Statement) -> Option<u64> {
    let start = match &statement.when {
        When::Start => Time::ZERO,
        When::At(at) => *at,
        When::Every { from, until, .. } => until.unwrap_or(*from),
        When::On { .. } => return None,
    };
    let Command::Lab(targeted) = &statement.command else { return Some(start.0) };
    Some(start.0.saturating_add(targeted.command.duration().map_or(0, |duration| duration.0)))
}

/// Whether the command configures the network, a disk, a node's speed or a clock. If untimed, it is
/// applied before any node starts.
#[must_use]
pub fn is_environment_setting(command: &Command) -> bool {
    matches!(
        command,
        Command::Link { .. }
            | Command::Disk(..)
            | Command::SetNodeCosts(..)
            | Command::Skew { .. }
            | Command::Drift { .. }
    )
}
