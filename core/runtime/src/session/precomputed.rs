//! Drives the work that labs do before a run starts, and keeps its results.
//!
//! The session plans this work whenever the scenario changes. Each lab later finds its own results
//! here while it builds its clusters. See [`crate::lab::PrecomputeHooks`] for the labs' side.

use super::key_source::Files;
use crate::lab::Precomputation;
use crate::scenario::Scenario;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::any::Any;

/// The most work units that an interactive session spends in one blocking call.
const MAX_BLOCKING_WORK: u64 = 1_200_000;

/// Progress of long-running work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The work completed, in a unit that its reporter chooses.
    pub done: u64,
    /// The estimated total, in the same unit.
    pub total: u64,
}

/// The precomputations of all labs for one scenario. The default value has none and is incomplete.
#[derive(Clone, Debug, Default)]
pub struct Precomputed {
    jobs: Vec<Box<dyn Precomputation>>,
    is_complete: bool,
}

impl Precomputed {
    /// Asks the labs for their work on `scenario`. They may reuse the results in `previous`.
    pub(super) fn plan(scenario: &Scenario, files: &Rc<Files>, previous: &Self) -> Self {
        let labs = scenario.labs.loaded();
        let jobs = labs.filter_map(|lab| (lab.plan_precomputation)(scenario, files, previous));
        Self { jobs: jobs.collect(), is_complete: false }
    }

    /// The precomputation of type `T`, if there is one.
    #[must_use]
    pub fn get<T: Precomputation>(&self) -> Option<&T> {
        self.jobs.iter().find_map(|job| (&**job as &dyn Any).downcast_ref())
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Does all the work now and returns `None`, unless that would block an incremental session for
    /// too long. In that case it moves the work to the returned value, and leaves `self` empty.
    pub(super) fn finish_or_defer(
        &mut self,
        scenario: &Scenario,
        incremental: bool,
    ) -> Option<Self> {
        if incremental && self.progress().total > MAX_BLOCKING_WORK {
            return Some(core::mem::take(self));
        }
        while !self.step(scenario, u64::MAX) {}
        None
    }

    /// Gives each job in turn about `budget` work units, and stops at the first that remains
    /// unfinished. Returns true if none does.
    pub(super) fn step(&mut self, scenario: &Scenario, budget: u64) -> bool {
        self.is_complete = self.jobs.iter_mut().all(|job| job.step(scenario, budget));
        self.is_complete
    }

    /// The combined progress of all jobs.
    pub(super) fn progress(&self) -> Progress {
        let mut sum = Progress::default();
        for progress in self.jobs.iter().map(|job| job.progress()) {
            sum.done += progress.done;
            sum.total += progress.total;
        }
        sum
    }
}
