//! Follows a run through the phases of each challenge's goal.
//!
//! The run calls [`probe`] four times per simulated second. For each challenge, a sliding window
//! keeps as many samples as the current phase lasts. When the window meets all conditions, the next
//! phase begins at its last sample. After the last phase the challenge is met, and is no longer
//! measured.
//!
//! For example, a phase that asks for ten requests in one second keeps five samples of the completed
//! count. The window 40, 42, 44, 46, 48 grows by only eight. If the next sample is 53, the window
//! runs from 42 to 53, and the phase has occurred.

use std::any::Any;
use std::rc::Rc;

use shardlab_runtime::session::Session;
use shardlab_runtime::session::probe::Sample;

use super::Phase;
use crate::presets::{self, Preset};

/// The progress of a run toward the challenges of one preset.
#[derive(Clone)]
struct Progress {
    preset: &'static Preset,
    trackers: Vec<Tracker>,
}

/// The progress toward one goal.
#[derive(Clone)]
struct Tracker {
    remaining_phases: &'static [Phase],
    /// For each condition of the current phase, the latest values of its quantity.
    windows: Vec<Vec<f64>>,
}

impl Tracker {
    fn new(remaining_phases: &'static [Phase]) -> Self {
        let count = remaining_phases.first().map_or(0, |phase| phase.conditions.len());
        Self { remaining_phases, windows: vec![Vec::new(); count] }
    }

    fn observe(&mut self, sample: &Sample<'_>) {
        let [phase, later_phases @ ..] = self.remaining_phases else { return };
        let mut is_complete = true;
        for (condition, window) in phase.conditions.iter().zip(&mut self.windows) {
            if window.len() == phase.sample_count() {
                window.remove(0);
            }
            window.push(condition.quantity().read(sample));
            is_complete &= window.len() == phase.sample_count() && condition.holds(window);
        }
        if is_complete {
            *self = Self::new(later_phases);
            self.observe(sample);
        }
    }
}

/// Makes the session's run decide the challenges of its playground. Call this before the run
/// advances, because it must otherwise start again.
pub fn track(session: &mut Session) {
    session.install_probe(probe);
}

/// Whether the run has met its playground's challenge with this index by the playhead.
#[must_use]
pub fn is_met(session: &Session, index: usize) -> bool {
    let progress = session.probe_state::<Progress>();
    let tracker = progress.and_then(|progress| progress.trackers.get(index));
    tracker.is_some_and(|tracker| tracker.remaining_phases.is_empty())
}

/// The number of phases of that challenge's goal that the run has gone through by the playhead.
#[must_use]
pub fn completed_phases(session: &Session, index: usize) -> usize {
    let count = |progress: &Progress| {
        let goal = progress.preset.challenges.get(index)?.goal;
        Some(goal.len() - progress.trackers.get(index)?.remaining_phases.len())
    };
    session.probe_state::<Progress>().and_then(count).unwrap_or(0)
}

fn probe(sample: &Sample<'_>, previous: Option<&dyn Any>) -> Option<Rc<dyn Any>> {
    let preset = presets::of(sample.source.scenario)?;
    let mut progress = match previous.and_then(|state| state.downcast_ref::<Progress>()) {
        Some(progress) if progress.preset == preset => progress.clone(),
        _ => {
            let goals = preset.challenges.iter().map(|challenge| challenge.goal);
            Progress { preset, trackers: goals.map(Tracker::new).collect() }
        }
    };
    for tracker in &mut progress.trackers {
        tracker.observe(sample);
    }
    Some(Rc::new(progress))
}
