//! A scenario compiled into a time-ordered schedule and a list of triggers.

use super::key_cache::KeyCache;
use super::source::Files;
use crate::scenario::{Command, Scenario, Statement, When};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Time, Watch};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Due {
    pub at: Time,
    /// Index into `Scenario::statements`.
    pub statement: u32,
}

/// A triggered statement whose delay has not elapsed.
///
/// Stores a trigger index because edits shift statement indexes, whereas a run survives an edit
/// only if its triggers are unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pending {
    pub at: Time,
    /// Index into `Script::triggers`.
    pub trigger: u32,
}

#[derive(Clone, Debug)]
pub struct Script {
    pub scenario: Scenario,
    /// Timed statements in order, with repetitions expanded.
    pub schedule: Vec<Due>,
    /// Indexes of the `on` statements.
    pub triggers: Vec<u32>,
    pub end: Time,
    /// Input files for `load` statements.
    pub files: Rc<Files>,
    pub key_cache: Rc<KeyCache>,
    /// Real-time limit per event, for interactive sessions.
    pub watch: Watch,
}

/// Limit on repetitions of one statement.
pub(super) const REPEATS_MAX: usize = crate::scenario::work::REPEATS_MAX as usize;
/// Repetitions are no longer expanded once the schedule has this length.
const SCHEDULE_MAX: usize = 200_000;
/// Time simulated after the last statement if the scenario sets no end.
const AFTERMATH: u64 = 5_000_000;
const END_LEAST: u64 = 10_000_000;

impl Script {
    #[must_use]
    pub fn new(scenario: Scenario, files: Rc<Files>, key_cache: KeyCache) -> Self {
        let last = scenario.statements.iter().filter_map(|statement| match &statement.when {
            When::At(at) => Some(at.0),
            When::Every { from, until, .. } => Some(until.unwrap_or(*from).0),
            When::Start | When::On { .. } => None,
        });
        let last = last.max().unwrap_or(0);
        let end = scenario.end.unwrap_or(Time(last.saturating_add(AFTERMATH).max(END_LEAST)));
        let mut schedule = Vec::new();
        let mut triggers = Vec::new();
        for (number, statement) in (0..).zip(&scenario.statements) {
            match &statement.when {
                When::Start => {}
                When::At(at) => schedule.push(Due { at: *at, statement: number }),
                When::Every { every, from, until } => {
                    let until = until.unwrap_or(end).min(end);
                    let mut at = *from;
                    for _ in 0..REPEATS_MAX {
                        if at > until || schedule.len() >= SCHEDULE_MAX {
                            break;
                        }
                        schedule.push(Due { at, statement: number });
                        at += *every;
                    }
                }
                When::On { .. } => triggers.push(number),
            }
        }
        schedule.sort();
        let key_cache = Rc::new(key_cache);
        Self { scenario, schedule, triggers, end, files, key_cache, watch: None }
    }

    #[must_use]
    pub fn statement(&self, number: u32) -> Option<&Statement> {
        self.scenario.statements.get(number as usize)
    }

    /// The untimed statements with their indexes, excluding settings already applied while building
    /// the world.
    pub fn at_start(&self) -> impl Iterator<Item = (u32, &Statement)> {
        let all = (0..).zip(&self.scenario.statements);
        all.filter(|(_, it)| {
            it.when == When::Start
                && !is_ground(&it.what)
                && !matches!(it.what, Command::Weight(..))
        })
    }

    #[must_use]
    pub fn triggered(&self, trigger: u32) -> Option<&Statement> {
        self.statement(*self.triggers.get(trigger as usize)?)
    }

    /// The time before which both scripts produce the same run; `None` if nothing can be reused.
    #[must_use]
    pub fn agrees_until(&self, other: &Self) -> Option<Time> {
        let (a, b) = (&self.scenario, &other.scenario);
        let timeless =
            |statement: &&Statement| !matches!(statement.when, When::At(_) | When::Every { .. });
        let fixed = |scenario: &Scenario| {
            let kept = scenario.statements.iter().filter(timeless);
            kept.map(|statement| (statement.when.clone(), statement.what.clone()))
                .collect::<Vec<_>>()
        };
        let claims = |scenario: &Scenario| {
            let kept = scenario.expectations.iter();
            kept.map(|e| (e.negated, e.mood, e.claim.clone())).collect::<Vec<_>>()
        };
        // The end time matters because it determines the bucket width of metric series.
        let same = a.seed == b.seed
            && self.end == other.end
            && a.clusters == b.clusters
            && a.tables == b.tables
            && a.groups == b.groups
            && a.sites == b.sites
            && Rc::ptr_eq(&self.files, &other.files)
            && a.bugs == b.bugs
            && a.loads == b.loads
            && fixed(a) == fixed(b)
            && claims(a) == claims(b);
        if !same {
            return None;
        }
        let what =
            |script: &'_ Self, due: &Due| script.statement(due.statement).map(|s| s.what.clone());
        for (one, two) in self.schedule.iter().zip(&other.schedule) {
            if one.at != two.at || what(self, one) != what(other, two) {
                return Some(one.at.min(two.at));
            }
        }
        let rest = self.schedule.len().min(other.schedule.len());
        let next = self.schedule.get(rest).or_else(|| other.schedule.get(rest));
        Some(next.map_or(Time::NEVER, |due| due.at))
    }
}

/// Whether the command, if untimed, is applied before any node starts.
#[must_use]
pub fn is_ground(command: &Command) -> bool {
    matches!(
        command,
        Command::Link { .. }
            | Command::Disk(..)
            | Command::Node(..)
            | Command::Skew(..)
            | Command::Drift(..)
    )
}
