//! The order in which a scenario's timed statements and later faults execute.
//!
//! A statement such as `every 10ms c1: get x` executes millions of times in a long run, so the
//! schedule does not list executions. It keeps the timing of each statement, and computes the
//! execution that follows a given *position*: a time, and the number of statements that have
//! executed at that time. Simultaneous statements execute in source order.
//!
//! For example, under `every 1s heal` and `at 2s crash n1`, the position (2 s, 1) is followed by
//! the crash, and (2 s, 2) by the `heal` at 3 s.
//!
//! A long nemesis is not listed in advance either. The faults that the run draws from it as it
//! proceeds are the *later faults*. Two scripts *diverge* at the first time at which they may
//! execute different commands.
//!
//! Invariant: a [`ScheduleCursor`] is valid for every script that diverges from its own after the
//! cursor's time. A run can therefore continue after an edit has renumbered the statements.

use super::script::Script;
use crate::scenario::nemesis::{FaultPlan, FaultStream};
use crate::scenario::{Command, Scenario, When};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// The smallest step of simulated time.
pub(super) const TICK: Duration = Duration::micros(1);

/// The times at which an `at` or `every` statement executes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    /// Index into `Scenario::statements`.
    pub(super) statement: u32,
    /// The statement's place in the order of first executions. Unlike its index, this cannot change
    /// through an edit that takes effect after the statement has first executed.
    pub(super) rank: u32,
    first: Time,
    /// `None` for an `at` statement.
    interval: Option<Duration>,
    /// No execution is later than this.
    until: Time,
}

impl Timing {
    /// The first execution at or after `time`.
    fn next_from(&self, time: Time) -> Option<Time> {
        let next = if time <= self.first {
            self.first
        } else {
            self.first
                + Duration(time.since(self.first).0.checked_next_multiple_of(self.interval?.0)?)
        };
        (next <= self.until).then_some(next)
    }

    /// The last execution at or before `time`.
    fn last_until(&self, time: Time) -> Option<Time> {
        let limit = time.min(self.until);
        let elapsed = limit.0.checked_sub(self.first.0)?;
        Some(limit - Duration(self.interval.map_or(0, |interval| elapsed % interval.0)))
    }

    /// The number of executions at or before `time`.
    fn count_until(&self, time: Time) -> u64 {
        let Some(last) = self.last_until(time) else { return 0 };
        1 + self.interval.map_or(0, |interval| last.since(self.first).0 / interval.0)
    }

    fn execution_at(&self, at: Time) -> ScheduledStatement {
        ScheduledStatement { at, statement: self.statement, rank: self.rank }
    }
}

/// One execution of a timed statement. The derived order is by time, and then by source order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ScheduledStatement {
    pub(super) at: Time,
    /// Index into `Scenario::statements`.
    pub(super) statement: u32,
    /// See `Timing::rank`.
    pub(super) rank: u32,
}

/// A point in the schedule: `executed` of the statements that are due at `at` have run.
#[derive(Clone, Copy, Debug, Default)]
struct Position {
    at: Time,
    executed: usize,
}

/// The timings of a scenario's `at` and `every` statements.
#[derive(Debug)]
pub(super) struct Schedule {
    /// In source order.
    pub(super) timings: Vec<Timing>,
}

impl Schedule {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut timings = Vec::new();
        for (index, statement) in (0..).zip(&scenario.statements) {
            let (first, interval, until) = match statement.when {
                When::At(at) => (at, None, at),
                When::Every { interval, from, until } => {
                    (from, Some(interval), until.unwrap_or(Time::NEVER))
                }
                When::Start | When::On { .. } => continue,
            };
            timings.push(Timing { statement: index, rank: 0, first, interval, until });
        }
        let mut by_first_execution: Vec<&mut Timing> = timings.iter_mut().collect();
        by_first_execution.sort_by_key(|timing| timing.first);
        for (rank, timing) in (0..).zip(by_first_execution) {
            timing.rank = rank;
        }
        Self { timings }
    }

    /// The last execution at or before `time`.
    pub(super) fn last_until(&self, time: Time) -> Option<ScheduledStatement> {
        let timings = self.timings.iter();
        timings.filter_map(|timing| Some(timing.execution_at(timing.last_until(time)?))).max()
    }

    /// Each statement's first execution at or after `time`, in source order.
    fn executions_from(&self, time: Time) -> impl Iterator<Item = ScheduledStatement> {
        let timings = self.timings.iter();
        timings.filter_map(move |timing| Some(timing.execution_at(timing.next_from(time)?)))
    }

    /// The next statement that is due at the same time, or else the earliest later one.
    fn next_after(&self, position: Position) -> Option<ScheduledStatement> {
        let Position { at, executed } = position;
        let simultaneous = self.executions_from(at).filter(|due| due.at == at).nth(executed);
        simultaneous.or_else(|| self.executions_from(Time(at.0.checked_add(TICK.0)?)).min())
    }
}

/// A time before which two scripts with the same setup execute the same commands; `Time::NEVER` if
/// they always do.
///
/// The statements that begin before that time must be the same, in the same source order. The two
/// lists are walked side by side, and each mismatch lowers the time just enough to exclude it.
pub(super) fn divergence_time(left: &Script, right: &Script) -> Time {
    let plans = left.scenario.later_faults.as_ref().zip(right.scenario.later_faults.as_ref());
    let mut divergence = plans
        .and_then(|(ours, theirs)| ours.divergence_time(theirs))
        .or_else(|| Time::earlier(left.later_faults_start(), right.later_faults_start()))
        .unwrap_or(Time::NEVER);
    let mut left_timings = left.schedule.timings.iter().peekable();
    let mut right_timings = right.schedule.timings.iter().peekable();
    loop {
        // Statements that begin at or after the divergence cannot make it any earlier.
        while left_timings.next_if(|timing| timing.first >= divergence).is_some() {}
        while right_timings.next_if(|timing| timing.first >= divergence).is_some() {}
        let (ours, theirs) = match (left_timings.peek().copied(), right_timings.peek().copied()) {
            (Some(ours), Some(theirs)) => (ours, theirs),
            (Some(extra), None) | (None, Some(extra)) => {
                divergence = extra.first;
                continue;
            }
            (None, None) => return divergence,
        };
        let begin_alike = ours.first == theirs.first
            && ours.interval == theirs.interval
            && command_of(left, ours) == command_of(right, theirs);
        if !begin_alike {
            // Exclude only the later of the two. The earlier may still match the other list's next
            // statement, as when an edit has inserted a line above it.
            divergence = ours.first.max(theirs.first);
            continue;
        }
        if ours.until != theirs.until {
            divergence = divergence.min(ours.until.min(theirs.until) + TICK);
        }
        left_timings.next();
        right_timings.next();
    }
}

fn command_of<'s>(script: &'s Script, timing: &Timing) -> Option<&'s Command> {
    script.statement(timing.statement).map(|statement| &statement.command)
}

/// The progress of a run through the timed statements and the later faults of its script.
#[derive(Clone, Debug)]
pub(super) struct ScheduleCursor {
    position: Position,
    /// The execution that follows `position`. Cached, because a run asks for it before every event.
    next: Option<ScheduledStatement>,
    /// The schedule of the script for which `next` and `faults` were computed.
    schedule: Rc<Schedule>,
    /// `None` until the first later fault, so that an edit can still replace them all.
    faults: Option<FaultStream>,
}

impl ScheduleCursor {
    pub(super) fn new(script: &Script) -> Self {
        let (position, schedule) = (Position::default(), script.schedule.clone());
        Self { position, next: schedule.next_after(position), schedule, faults: None }
    }

    #[inline]
    pub(super) fn next_statement(&self, script: &Script) -> Option<ScheduledStatement> {
        if Rc::ptr_eq(&self.schedule, &script.schedule) {
            self.next
        } else {
            script.schedule.next_after(self.position)
        }
    }

    /// Adapts the cursor to the script if that has been edited.
    #[inline]
    pub(super) fn refresh(&mut self, script: &Script) {
        if !Rc::ptr_eq(&self.schedule, &script.schedule) {
            self.faults = self.resumed_faults(script);
            self.schedule = script.schedule.clone();
            self.next = self.schedule.next_after(self.position);
        }
    }

    fn resumed_faults(&self, script: &Script) -> Option<FaultStream> {
        Some(script.scenario.later_faults.as_ref()?.resume(self.faults.as_ref()?))
    }

    /// Moves past the next statement, which is due at `at`.
    pub(super) fn advance(&mut self, at: Time) {
        let earlier = if at == self.position.at { self.position.executed } else { 0 };
        self.position = Position { at, executed: earlier + 1 };
        self.next = self.schedule.next_after(self.position);
    }

    /// How often a timed statement has executed. `next` is the result of `next_statement`.
    pub(super) fn execution_count(&self, timing: &Timing, next: Option<ScheduledStatement>) -> u32 {
        let at = self.position.at;
        // `count_until` includes an execution at this very time, which may still await its turn.
        let is_still_due = timing.next_from(at) == Some(at)
            && next.is_some_and(|next| next <= timing.execution_at(at));
        u32::try_from(timing.count_until(at) - u64::from(is_still_due)).unwrap_or(u32::MAX)
    }

    /// The time of the next step of the later faults.
    #[inline]
    pub(super) fn next_fault_at(&self, script: &Script) -> Option<Time> {
        match &self.faults {
            Some(stream) if Rc::ptr_eq(&self.schedule, &script.schedule) => stream.next_at(),
            Some(_) => self.resumed_faults(script)?.next_at(),
            None => script.later_faults_start(),
        }
    }

    /// Takes the next step of the later faults, and returns the commands to execute, if any.
    pub(super) fn take_fault_commands(&mut self, script: &Script) -> Vec<Command> {
        let Some(plan) = &script.scenario.later_faults else { return Vec::new() };
        plan.step(self.faults.get_or_insert_with(|| plan.start()), &script.scenario)
    }
}

impl Script {
    /// The time from which the run draws faults that are not among the scenario's statements.
    #[inline]
    pub(super) fn later_faults_start(&self) -> Option<Time> {
        self.scenario.later_faults.as_ref().and_then(FaultPlan::next_at)
    }
}
