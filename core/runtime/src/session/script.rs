//! Compiles a scenario into a schedule of timed statements and a list of triggers.
//!
//! After an edit, [`Script::divergence_time`] finds the time at which the old and the new script
//! begin to differ, and the session keeps everything that it has computed before that time.
//!
//! The [`session`](crate::session) module defines *timed*, *untimed* and *trigger*.

use super::Limits;
use super::key_source::Files;
use super::planned_operations;
use super::precomputed::Precomputed;
use super::probe::Probe;
use super::schedule::{self, Schedule, TICK};
use crate::lab::PlannedOperation;
use crate::scenario::end::MAX_END;
use crate::scenario::{Command, Scenario, Statement, When};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Time};

/// A triggered statement whose delay has not elapsed.
///
/// A run continues after a scenario edit only if the triggers that may have fired keep their
/// indexes. This type holds a trigger index because that stays valid, whereas a statement index
/// shifts when a line is added or removed.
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
    pub(super) schedule: Rc<Schedule>,
    /// Indexes of the statements that run when an event occurs (`When::On`).
    pub triggers: Vec<u32>,
    /// `Scenario::finite_end`, or `MAX_END` if the run is endless.
    pub end: Time,
    /// For each cluster, the requests that it must be able to serve.
    pub(super) planned_operations: Vec<Vec<PlannedOperation>>,
    pub limits: Limits,
    /// Input files for `load` statements.
    pub files: Rc<Files>,
    /// The results of the work that labs do before the run starts.
    pub precomputed: Rc<Precomputed>,
    /// Wall-clock limit on computing one event, so that the page cannot freeze. `None` is no limit.
    pub event_time_budget: BudgetRef,
    /// Whether to check the clients' histories even if no expectation needs that.
    pub is_history_requested: bool,
    pub(super) probe: Option<Probe>,
}

impl Script {
    #[must_use]
    pub fn new(
        scenario: Scenario,
        files: Rc<Files>,
        precomputed: Precomputed,
        limits: Limits,
    ) -> Self {
        let is_endless = scenario.is_endless() && limits.allows_endless;
        let end = if is_endless { MAX_END } else { scenario.finite_end() };
        let triggers = (0..)
            .zip(&scenario.statements)
            .filter(|(_, statement)| matches!(statement.when, When::On { .. }))
            .map(|(index, _)| index)
            .collect();
        Self {
            schedule: Rc::new(Schedule::new(&scenario)),
            triggers,
            end,
            planned_operations: planned_operations::plan(&scenario, end),
            scenario,
            limits,
            files,
            precomputed: Rc::new(precomputed),
            event_time_budget: None,
            is_history_requested: false,
            probe: None,
        }
    }

    /// Whether the scenario says `end never` and the limits allow that.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        self.scenario.is_endless() && self.limits.allows_endless
    }

    /// Whether some cluster's events take several times the usual wall-clock time to simulate.
    pub(super) fn has_heavy_events(&self) -> bool {
        self.scenario.clusters.iter().any(|spec| spec.lab_spec.lab().has_heavy_events)
    }

    #[must_use]
    pub fn statement(&self, index: u32) -> Option<&Statement> {
        self.scenario.statements.get(index as usize)
    }

    /// The untimed statements, excluding environment settings and node weights, which are
    /// applied while the simulation is built, and nemeses, which act only through their faults.
    pub fn initial_statements(&self) -> impl Iterator<Item = InitialStatement<'_>> {
        let all = (0..).zip(&self.scenario.statements);
        let initial = all.filter(|(_, statement)| {
            statement.when == When::Start
                && !is_environment_setting(&statement.command)
                && !matches!(statement.command, Command::Weight { .. } | Command::Nemesis(_))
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
        let observer_divergence =
            planned_operations::divergence_time(self, other).min(self.trigger_divergence(other));
        // Even the first checkpoint has checked the expectations and the triggers once.
        if observer_divergence == Time::ZERO {
            return None;
        }
        // The events at the earlier end belong to both runs.
        let end_divergence =
            if self.end == other.end { Time::NEVER } else { self.end.min(other.end) + TICK };
        Some(schedule::divergence_time(self, other).min(end_divergence).min(observer_divergence))
    }

    /// The first time at which a trigger can fire that the scripts do not share at the same index.
    fn trigger_divergence(&self, other: &Self) -> Time {
        let mut earliest = Time::NEVER;
        for trigger in 0..self.triggers.len().max(other.triggers.len()) as u32 {
            let (ours, theirs) =
                (self.trigger_statement(trigger), other.trigger_statement(trigger));
            let is_shared = ours.zip(theirs).is_some_and(|(left, right)| {
                left.when == right.when && left.command == right.command
            });
            for statement in ours.into_iter().chain(theirs) {
                if !is_shared && let When::On { from, .. } = statement.when {
                    earliest = earliest.min(from);
                }
            }
        }
        earliest
    }

    /// Whether the scripts agree on all but their timed statements, triggers, nemeses and ends.
    /// Anything else can affect the run from its start. That includes the expectations, which are
    /// checked as the run proceeds, and the evidence that is recorded on the way.
    fn has_same_setup(&self, other: &Self) -> bool {
        let (ours, theirs) = (&self.scenario, &other.scenario);
        // Statements and expectations are compared without their positions in the source.
        let is_unscheduled = |statement: &&Statement| match statement.when {
            When::Start => !matches!(statement.command, Command::Nemesis(_)),
            When::At(_) | When::Every { .. } | When::On { .. } => false,
        };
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
            && ours.clusters == theirs.clusters
            && ours.declarations == theirs.declarations
            && ours.groups == theirs.groups
            && ours.locations == theirs.locations
            && Rc::ptr_eq(&self.files, &other.files)
            && ours.bugs == theirs.bugs
            && ours.loads == theirs.loads
            && unscheduled(ours) == unscheduled(theirs)
            && expectations(ours) == expectations(theirs)
            && ours.evidence.quotations == theirs.evidence.quotations
            && ours.evidence.readings().eq(theirs.evidence.readings())
    }
}

/// The commands of all untimed statements, in source order.
pub(super) fn initial_commands(scenario: &Scenario) -> impl Iterator<Item = &Command> {
    let untimed = scenario.statements.iter().filter(|statement| statement.when == When::Start);
    untimed.map(|statement| &statement.command)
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
