//! The history of throughput and latency. The lines end at the playhead. Their scale covers the
//! whole run so that it holds still, and can therefore hint at a peak that is yet to come.

use super::retries::RetryHistory;
use super::{Options, WINDOW, count};
use alloc::vec;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::session::{ActivityBucket, Session};

/// A beat often stops just before a change. The bucket that ends with that change counts as past.
const LOOKAHEAD: Duration = Duration::millis(10);

/// A bucket without answers repeats the latency of an earlier one for less than this long.
const MAX_LATENCY_AGE: Duration = Duration::millis(250);

/// The lines of one quantity, which share a scale.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Chart {
    pub quantity: Quantity,
    pub lines: Vec<Line>,
    /// The highest value of the whole run, so that the scale holds still during playback.
    pub highest: f64,
    /// The requests per second that a sole machine can serve. Only a run with a retry policy has one.
    pub capacity: Option<f64>,
    /// The time at which the load begins.
    pub start: Time,
    /// The end of the run.
    pub end: Time,
}

/// The subject of a chart, which decides the unit of its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Quantity {
    /// In requests per second.
    Throughput,
    /// In microseconds.
    Latency,
}

/// One measurement over time, such as the rate of answered requests.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Line {
    pub name: &'static str,
    /// Oldest first, and ending at the playhead.
    pub points: Vec<Point>,
}

impl Line {
    /// The value at the playhead.
    #[must_use]
    pub fn latest(&self) -> Option<f64> {
        self.points.last()?.value
    }
}

/// The value of a line at the end of one bucket of time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Point {
    pub at: Time,
    /// `None` leaves a gap in the line.
    pub value: Option<f64>,
}

/// The charts that the scenario asks for; empty if the run has no sustained load.
#[must_use]
pub fn load_charts(session: &Session, cluster: usize) -> Vec<Chart> {
    let mut buckets = session.activity(cluster, Time::ZERO, session.end()).buckets;
    let Some(first) = first_loaded_bucket(&buckets) else { return Vec::new() };
    let (start, end) = (buckets[first].from, session.end());
    buckets.drain(..first);

    let options = Options::of(session.text());
    let past = buckets.partition_point(|bucket| bucket.until <= session.now() + LOOKAHEAD);
    let chart = |quantity, mut lines: Vec<Line>| {
        let points = lines.iter().flat_map(|line| &line.points);
        let highest = points.filter_map(|point| point.value).fold(0.0, f64::max);
        for line in &mut lines {
            line.points.truncate(past);
        }
        Chart { quantity, lines, highest, capacity: None, start, end }
    };
    let throughput = options.shows_throughput.then(|| {
        let mut lines = vec![
            // A closed loop has no arrival rate apart from its throughput, so this has no values.
            rate_line("new", &buckets, |bucket| bucket.offered),
            rate_line("answered", &buckets, |bucket| Some(bucket.completed)),
        ];
        if buckets[..past].iter().any(|bucket| bucket.failed > 0) {
            let name = failure_name(session, cluster);
            lines.push(rate_line(name, &buckets, |bucket| Some(bucket.failed)));
        }
        let Some(history) = RetryHistory::scan(session, cluster) else {
            return chart(Quantity::Throughput, lines);
        };
        lines.push(attempts_line(&buckets, &history));
        // Only a machine that has been saturated reveals its capacity.
        let is_saturated = buckets.iter().any(|bucket| bucket.is_saturated);
        let capacity = history.capacity().filter(|_| is_saturated);
        let mut throughput = Chart { capacity, ..chart(Quantity::Throughput, lines) };
        // Until the first retry, the attempts are just the new requests, and only set the scale.
        if history.retries_between(Time::ZERO, session.now()) == 0 {
            throughput.lines.pop();
        }
        throughput
    });
    let latency = options.shows_latency.then(|| chart(Quantity::Latency, vec![p99_line(&buckets)]));
    throughput.into_iter().chain(latency).collect()
}

/// The highest rate of attempts in the whole run, or 0 for a closed loop.
pub(super) fn peak_arrival_rate(session: &Session, cluster: usize, history: &RetryHistory) -> u64 {
    let buckets = session.activity(cluster, Time::ZERO, session.end()).buckets;
    let rates = attempts_line(&buckets, history).points.into_iter();
    rates.filter_map(|point| point.value).fold(0.0, f64::max) as u64
}

/// The new requests and the retries together.
fn attempts_line(buckets: &[ActivityBucket], history: &RetryHistory) -> Line {
    rate_line("attempts", buckets, |bucket| {
        Some(bucket.offered? + history.retries_between(bucket.from, bucket.until))
    })
}

/// Failures are called refusals if a throttle can account for all of them. Under a retry policy it
/// cannot, because a refused attempt may succeed later.
fn failure_name(session: &Session, cluster: usize) -> &'static str {
    let total = |keyword| count(session, cluster, keyword).unwrap_or(0);
    let has_retry_policy = total("retry-amplification") > 0;
    if !has_retry_policy && total("throttled") >= total("failed").max(1) {
        "refused"
    } else {
        "failed"
    }
}

/// Set-up statements count as load too, but their bucket has an empty or far fuller successor.
fn first_loaded_bucket(buckets: &[ActivityBucket]) -> Option<usize> {
    let is_open_loop = buckets.iter().any(|bucket| bucket.offered.is_some());
    let load = |bucket: &ActivityBucket| {
        if is_open_loop { bucket.offered.unwrap_or(0) } else { bucket.completed }
    };
    buckets.windows(2).position(|pair| {
        let (current, next) = (load(&pair[0]), load(&pair[1]));
        next > 1 && current > next / 2
    })
}

/// The rate of `requests` in the window that ends with each bucket.
fn rate_line(
    name: &'static str,
    buckets: &[ActivityBucket],
    requests: impl Fn(&ActivityBucket) -> Option<u64>,
) -> Line {
    let point = |last: usize| {
        let at = buckets[last].until;
        let first = buckets[..last].partition_point(|bucket| bucket.from + WINDOW < at);
        let seconds = at.since(buckets[first].from).0.max(1) as f64 / 1e6;
        let total = buckets[first..=last].iter().filter_map(&requests).reduce(u64::saturating_add);
        Point { at, value: total.map(|total| total as f64 / seconds) }
    };
    Line { name, points: (0..buckets.len()).map(point).collect() }
}

/// The 99th percentile of each bucket. A narrow bucket may be empty by chance, which should not
/// break the line. Failures or a longer silence are an outage, and leave a gap.
fn p99_line(buckets: &[ActivityBucket]) -> Line {
    let point = |last: usize| {
        let at = buckets[last].until;
        let mut recent =
            buckets[..=last].iter().rev().take_while(|bucket| bucket.until + MAX_LATENCY_AGE > at);
        let latest = recent.find(|bucket| bucket.p99.is_some() || bucket.failed > 0);
        let latency = latest.and_then(|bucket| bucket.p99);
        Point { at, value: latency.map(|latency| latency.0 as f64) }
    };
    Line { name: "p99", points: (0..buckets.len()).map(point).collect() }
}
