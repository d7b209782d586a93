//! Metrics of the last second, for live display. An average over the run would hide an outage.

use super::TrafficMetrics;
use crate::{Outcome, TrafficEvent};
use alloc::collections::VecDeque;
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::Histogram;

const WINDOW: Duration = Duration::seconds(1);

/// The requests that ended in the last second, and the latest error.
#[derive(Clone, Debug, Default)]
pub(super) struct Recent {
    completions: VecDeque<Completion>,
    last_error: Option<RecentError>,
}

#[derive(Clone, Copy, Debug)]
struct Completion {
    at: Time,
    latency: Duration,
    is_commit: bool,
}

/// A failure of the set-up, of a request or of an audit.
#[derive(Clone, Debug)]
pub struct RecentError {
    pub at: Time,
    pub event: TrafficEvent,
}

impl Recent {
    pub(super) fn observe(&mut self, time: Time, event: &TrafficEvent) {
        match event {
            TrafficEvent::SetupStarted | TrafficEvent::Started { .. } => *self = Self::default(),
            TrafficEvent::SetupFailed { .. }
            | TrafficEvent::AuditFailed { .. }
            | TrafficEvent::WrongResult { .. }
            | TrafficEvent::Ended { outcome: Outcome::Failed(_) | Outcome::Unknown(_), .. } => {
                self.last_error = Some(RecentError { at: time, event: event.clone() });
            }
            _ => {}
        }
    }

    pub(super) fn add(&mut self, at: Time, latency: Duration, outcome: &Outcome) {
        while self.completions.pop_front_if(|oldest| at.since(oldest.at) >= WINDOW).is_some() {}
        let is_commit = *outcome == Outcome::Committed;
        self.completions.push_back(Completion { at, latency, is_commit });
    }

    fn completions(&self, now: Time) -> impl Iterator<Item = &Completion> {
        self.completions.iter().filter(move |completion| now.since(completion.at) < WINDOW)
    }
}

impl TrafficMetrics {
    /// Commits per second of the running workload.
    #[must_use]
    pub fn recent_throughput(&self, now: Time) -> u64 {
        let commits =
            self.recent.completions(now).filter(|completion| completion.is_commit).count() as u64;
        let elapsed = self.window.map_or(WINDOW, |window| now.since(window.start).min(WINDOW));
        (commits * 1_000_000).checked_div(elapsed.0).unwrap_or(0)
    }

    /// Like [`Self::latencies`], without the requests that ended over a second ago.
    #[must_use]
    pub fn recent_latencies(&self, now: Time) -> Histogram {
        let mut latencies = Histogram::default();
        self.recent.completions(now).for_each(|completion| latencies.add(completion.latency));
        self.with_unfinished(latencies, /* kind */ None, now)
    }

    /// The latest failure since the current set-up or traffic began.
    #[must_use]
    pub fn last_error(&self) -> Option<&RecentError> {
        self.recent.last_error.as_ref()
    }
}
