//! Throughput, latency and failures of a workload, from its events. Set-up and audits do not count.
//!
//! Measuring only the requests that end would make a stalled database look fast. Latency therefore
//! runs from a request's arrival, including its time in the queue and its retries, and a request
//! that is still open counts with its age. For example, if the database stops for the last five
//! seconds of a run, the requests that wait raise the p99 although none of them ends.

mod requests;

use crate::{Origin, Outcome, RequestCost, TrafficEvent};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use requests::RequestStats;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::{Backlog, Histogram};

/// A client is starved if it has tried for this long without completing a transaction.
const STARVATION_THRESHOLD: Duration = Duration::seconds(1);

/// Attempts by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TxnCounts {
    pub committed: u64,
    pub rolled_back: u64,
    pub retries: u64,
    pub failed: u64,
    pub unknown: u64,
}

impl TxnCounts {
    fn add(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Committed => self.committed += 1,
            Outcome::RolledBack => self.rolled_back += 1,
            Outcome::Retrying(_) => self.retries += 1,
            Outcome::Failed(_) => self.failed += 1,
            Outcome::Unknown(_) => self.unknown += 1,
        }
    }

    fn abort_rate(&self) -> Number {
        let aborted = self.retries + self.failed;
        let attempts = aborted + self.committed + self.rolled_back + self.unknown;
        Number::fraction(fraction_millionths(aborted, attempts))
    }
}

/// A failure of the set-up, of a request or of an audit.
#[derive(Clone, Debug)]
pub struct RecentError {
    pub at: Time,
    pub event: TrafficEvent,
}

/// The time since the running workload finished its set-up.
#[derive(Clone, Copy, Debug)]
struct Window {
    start: Time,
    last_commit: Time,
}

/// A request that has arrived and has not ended.
#[derive(Clone, Debug)]
struct OpenRequest {
    kind: Rc<str>,
    arrived_at: Time,
}

/// The metrics of all workloads of a run, in total and by kind of request.
#[derive(Clone, Debug, Default)]
pub struct TrafficMetrics {
    has_started: bool,
    totals: RequestStats,
    by_kind: BTreeMap<Rc<str>, RequestStats>,
    /// The requests that wait for a client, oldest first.
    queue: VecDeque<OpenRequest>,
    /// Each busy client's request.
    in_progress: BTreeMap<u32, OpenRequest>,
    /// The start of each client's first attempt since it last completed a transaction.
    trying_since: BTreeMap<u32, Time>,
    /// The clients that were starved when one of their attempts ended.
    starved: BTreeSet<u32>,
    window: Option<Window>,
    /// The running time of the workloads that have stopped.
    earlier_windows: Duration,
    /// The longest time without a commit, other than the one since the latest.
    longest_gap: Duration,
    last_error: Option<RecentError>,
}

impl TrafficMetrics {
    pub fn observe(&mut self, time: Time, event: &TrafficEvent) {
        match event {
            TrafficEvent::SetupStarted | TrafficEvent::Started { .. } => self.last_error = None,
            TrafficEvent::SetupFailed { .. }
            | TrafficEvent::AuditFailed { .. }
            | TrafficEvent::WrongResult { .. }
            | TrafficEvent::Ended { outcome: Outcome::Failed(_) | Outcome::Unknown(_), .. } => {
                self.last_error = Some(RecentError { at: time, event: event.clone() });
            }
            _ => {}
        }
        match event {
            TrafficEvent::SetupStarted => self.has_started = true,
            TrafficEvent::Started { .. } => {
                self.close_window(time);
                self.trying_since.clear();
                self.has_started = true;
                self.window = Some(Window { start: time, last_commit: time });
            }
            TrafficEvent::Stopped => self.close_window(time),
            TrafficEvent::Queued { kind } => {
                self.queue.push_back(OpenRequest { kind: kind.clone(), arrived_at: time });
            }
            TrafficEvent::Shed { kind } => self.update(kind, |stats| stats.shed += 1),
            TrafficEvent::Expired => {
                let Some(OpenRequest { kind, arrived_at }) = self.queue.pop_front() else { return };
                self.update(&kind, |stats| stats.expire(time.since(arrived_at)));
            }
            TrafficEvent::Began { client, kind, origin, .. } if *origin != Origin::Retry => {
                let queued = if *origin == Origin::Queue { self.queue.pop_front() } else { None };
                let request =
                    queued.unwrap_or(OpenRequest { kind: kind.clone(), arrived_at: time });
                self.in_progress.insert(*client, request);
                self.trying_since.entry(*client).or_insert(time);
            }
            TrafficEvent::Ended { client, outcome, latency, cost, .. } => {
                self.end_attempt(*client, outcome, *latency, cost, time);
            }
            _ => {}
        }
    }

    /// Ends the running workload's time, and gives up on its queued requests.
    fn close_window(&mut self, time: Time) {
        self.earlier_windows = self.active_time(time);
        self.longest_gap = self.longest_commit_gap(time);
        self.window = None;
        while let Some(OpenRequest { kind, arrived_at }) = self.queue.pop_front() {
            self.update(&kind, |stats| stats.abandon(time.since(arrived_at)));
        }
    }

    fn update(&mut self, kind: &Rc<str>, update: impl Fn(&mut RequestStats)) {
        update(&mut self.totals);
        update(self.by_kind.entry(kind.clone()).or_default());
    }

    fn end_attempt(
        &mut self,
        client: u32,
        outcome: &Outcome,
        latency: Duration,
        cost: &RequestCost,
        time: Time,
    ) {
        let Some(OpenRequest { kind, .. }) = self.in_progress.get(&client).cloned() else { return };
        self.update(&kind, |stats| stats.add_attempt(outcome, latency, cost));
        if self.is_starving(client, time) {
            self.starved.insert(client);
        }
        if !matches!(outcome, Outcome::Retrying(_)) {
            self.in_progress.remove(&client);
        }
        if matches!(outcome, Outcome::Committed | Outcome::RolledBack) {
            self.trying_since.remove(&client);
        }
        if let (Outcome::Committed, Some(window)) = (outcome, &mut self.window) {
            self.longest_gap = self.longest_gap.max(time.since(window.last_commit));
            window.last_commit = time;
            self.update(&kind, |stats| stats.commits_in_windows += 1);
        }
    }

    fn is_starving(&self, client: u32, now: Time) -> bool {
        self.trying_since.get(&client).is_some_and(|since| now.since(*since) > STARVATION_THRESHOLD)
    }

    fn starved_clients(&self, now: Time) -> u64 {
        let others = self.in_progress.keys().filter(|client| !self.starved.contains(client));
        let starving_now = others.filter(|client| self.is_starving(**client, now)).count();
        (self.starved.len() + starving_now) as u64
    }

    /// Whether a workload has finished its set-up and has not stopped.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.window.is_some()
    }

    /// Whether a workload is running, or has stopped but is still finishing its last requests.
    #[must_use]
    pub fn has_traffic(&self) -> bool {
        self.is_running() || !self.in_progress.is_empty()
    }

    /// The total time for which workloads have been running.
    #[must_use]
    pub fn active_time(&self, now: Time) -> Duration {
        self.earlier_windows + self.window.map_or(Duration::ZERO, |window| now.since(window.start))
    }

    fn longest_commit_gap(&self, now: Time) -> Duration {
        self.longest_gap
            .max(self.window.map_or(Duration::ZERO, |window| now.since(window.last_commit)))
    }

    /// Commits per second of running time.
    fn throughput(&self, stats: &RequestStats, now: Time) -> Number {
        // One factor of a million converts microseconds to seconds, and the other gives millionths.
        let scaled = u128::from(stats.commits_in_windows) * 1_000_000_000_000;
        Number::rate(scaled.checked_div(self.active_time(now).0.into()).unwrap_or(0))
    }

    /// Latencies from arrival, whatever the outcome. An unfinished request counts with its age.
    #[must_use]
    pub fn latencies(&self, now: Time) -> Histogram {
        self.with_unfinished(self.totals.latencies.clone(), /* kind */ None, now)
    }

    /// The stalled requests of one type, or of all.
    #[must_use]
    pub fn backlog(&self, kind: Option<&str>, now: Time) -> Backlog {
        let stats = kind.map_or(Some(&self.totals), |kind| self.by_kind.get(kind));
        let no_samples = Histogram::default();
        let answered = stats.map_or(&no_samples, |stats| &stats.latencies);
        Backlog::new(answered, self.unfinished(kind).map(|arrival| now.since(arrival)))
    }

    /// Whether requests of this type are open, but it has no metrics yet (see `has_kind`).
    #[must_use]
    pub fn awaits_first_attempt(&self, kind: &str) -> bool {
        !self.by_kind.contains_key(kind) && self.unfinished(Some(kind)).next().is_some()
    }

    /// Whether requests of one type, or of all, have ended, and none is known to have succeeded.
    #[must_use]
    pub fn has_only_failures(&self, kind: Option<&str>) -> bool {
        let stats = kind.map_or(Some(&self.totals), |kind| self.by_kind.get(kind));
        stats.is_some_and(|stats| {
            let TxnCounts { committed, rolled_back, unknown, failed, .. } = stats.counts;
            failed + unknown > 0 && committed + rolled_back == 0
        })
    }

    /// The arrival times of the open requests of one type, or of all.
    fn unfinished(&self, kind: Option<&str>) -> impl Iterator<Item = Time> {
        let open = self.in_progress.values().chain(&self.queue);
        let selected = open.filter(move |request| kind.is_none_or(|kind| *request.kind == *kind));
        selected.map(|request| request.arrived_at)
    }

    /// Adds the age of each open request to `latencies`.
    fn with_unfinished(
        &self,
        mut latencies: Histogram,
        kind: Option<&str>,
        now: Time,
    ) -> Histogram {
        self.unfinished(kind).for_each(|arrival| latencies.add(now.since(arrival)));
        latencies
    }

    #[must_use]
    pub fn totals(&self) -> TxnCounts {
        self.totals.counts
    }

    /// Whether a request of this kind has ended an attempt, or has been shed or abandoned.
    #[must_use]
    pub fn has_kind(&self, kind: &str) -> bool {
        self.by_kind.contains_key(kind)
    }

    /// The latest failure since the current set-up or traffic began.
    #[must_use]
    pub fn last_error(&self) -> Option<&RecentError> {
        self.last_error.as_ref()
    }

    /// The kind of the request on which a client is working.
    #[must_use]
    pub fn kind_in_progress(&self, client: u32) -> Option<&str> {
        self.in_progress.get(&client).map(|request| &*request.kind)
    }

    /// Whether any workload has begun its set-up.
    #[must_use]
    pub fn has_started(&self) -> bool {
        self.has_started
    }

    /// Looks up one of [`crate::keywords::METRICS`] or [`crate::keywords::CLIENT_METRICS`].
    #[must_use]
    pub fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "starved-clients" => Some(Number::count(self.starved_clients(now))),
            "longest-commit-gap" => Some(Number::time(self.longest_commit_gap(now).0)),
            _ => self.request_metric(keyword, /* kind */ None, now),
        }
    }

    /// A metric of one transaction type, or of all. A type has none until `has_kind` holds.
    #[must_use]
    pub fn request_metric(&self, keyword: &str, kind: Option<&str>, now: Time) -> Option<Number> {
        let stats = kind.map_or(Some(&self.totals), |kind| self.by_kind.get(kind))?;
        let latencies = || self.with_unfinished(stats.latencies.clone(), kind, now);
        Some(match keyword {
            "unfinished-requests" => {
                Number::count(stats.abandoned + self.unfinished(kind).count() as u64)
            }
            "throughput" => self.throughput(stats, now),
            "latency" => Number::time(latencies().mean().0),
            "p50" => Number::time(latencies().quantile(/* permille */ 500).0),
            "p99" => Number::time(latencies().quantile(/* permille */ 990).0),
            _ => stats.get(keyword)?,
        })
    }
}
