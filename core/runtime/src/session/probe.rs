//! Lets an application follow a run through samples that are taken at fixed simulated times.
//!
//! An application that read the metrics once per frame would see different values at each playback
//! speed, and none of those that a seek skips. A *probe* is instead called by the run itself, and
//! folds each sample into a state that the run keeps. That state is part of every checkpoint, so it
//! follows seeks and edits as the metrics do.
//!
//! For example, the playground's probe remembers that throughput once reached a goal. If the user
//! undoes the edit that raised the load, the run resumes from an earlier checkpoint, whose state
//! knows nothing of it.
//!
//! Invariant: a probe cannot change the run, and its samples do not depend on where playback stops.

use super::Session;
use super::metric_source::MetricSource;
use super::run::Run;
use super::script::Script;
use crate::metric::Histogram;
use alloc::rc::Rc;
use core::any::Any;
use shardlab_base::{Duration, Time};

pub const SAMPLE_INTERVAL: Duration = Duration::millis(250);
/// Sampling pauses this long after the latest step, so that crossing an idle day costs nothing.
const MAX_SAMPLED_IDLE_TIME: Duration = Duration::seconds(10);

/// Returns the state that follows from a sample and the previous state, if there is one.
pub type Probe = fn(&Sample<'_>, Option<&dyn Any>) -> Option<Rc<dyn Any>>;

/// The state of a run after all events up to `source.now`.
#[derive(Clone, Copy, Debug)]
pub struct Sample<'r> {
    pub source: MetricSource<'r>,
    /// The latencies of the first cluster's successful requests so far.
    pub latencies: Option<&'r Histogram>,
}

/// A probe's state and its position in the run.
#[derive(Clone, Debug, Default)]
pub(super) struct Sampler {
    next_at: Time,
    state: Option<Rc<dyn Any>>,
}

impl Run {
    /// Takes the samples that are due before `time`. No step may be due before then.
    #[inline]
    pub(super) fn sample_until(&mut self, script: &Script, time: Time) {
        self.take_readings_until(script, time);
        let Some(probe) = script.probe else { return };
        while self.sampler.next_at < time {
            let now = self.sampler.next_at;
            if now.since(self.last_step_at()) > MAX_SAMPLED_IDLE_TIME {
                let intervals = time.0.div_ceil(SAMPLE_INTERVAL.0);
                self.sampler.next_at = Time(intervals.saturating_mul(SAMPLE_INTERVAL.0));
                return;
            }
            let source = MetricSource {
                metrics: &self.metrics,
                monitors: &self.monitors,
                latencies: &self.time_series.clusters,
                nodes: &self.nodes,
                world: &self.world,
                scenario: &script.scenario,
                planned_operations: &script.planned_operations,
                now,
            };
            let latencies = self.time_series.clusters.first().map(|cluster| &cluster.overall);
            let state = probe(&Sample { source, latencies }, self.sampler.state.as_deref());
            self.sampler = Sampler { next_at: now + SAMPLE_INTERVAL, state };
        }
    }
}

impl Session {
    /// Installs a probe, unless there is one already. A run that has advanced starts again.
    pub fn install_probe(&mut self, probe: Probe) {
        if self.script.probe.is_none() {
            self.script.probe = Some(probe);
            if self.frontier_time() > Time::ZERO {
                self.restart();
            }
        }
    }

    /// The probe's state at the playback position, if it has the type `T`.
    #[must_use]
    pub fn probe_state<T: Any>(&self) -> Option<&T> {
        self.playback_run().sampler.state.as_deref()?.downcast_ref()
    }
}
