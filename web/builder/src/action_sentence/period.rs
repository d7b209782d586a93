//! Detects periods whose averages would mislead, by looking at the strip's buckets within them.
//!
//! For example, a load of 250/s that ends 200 ms into a period of 2 s averages 25/s.

use super::{ActionKind, Subject};
use shardlab_runtime::session::{ActivityBucket, Duration, Time, TrafficPeriod};

/// The last part of a period, which shows the state in which it ended.
const ENDING: Duration = Duration::millis(500);
/// Narrower buckets do not record the offered load.
const MIN_LOAD_BUCKET: Duration = Duration::millis(250);
/// A gap in which fewer requests were due could be chance.
const MIN_MISSING_REQUESTS: u64 = 7;

fn buckets_before(subject: &Subject<'_>, end: Time, length: Duration) -> Vec<ActivityBucket> {
    let mut buckets = subject.session.activity(subject.cluster, end - length, end).buckets;
    buckets.retain(|bucket| bucket.until <= end);
    buckets
}

/// Whether a scripted load ran for only part of the period that lasted until `end`.
pub(super) fn has_load_gap(subject: &Subject<'_>, period: &TrafficPeriod, end: Time) -> bool {
    // Completions stand in for unrecorded arrivals, unless a fault may have stopped them.
    let load = |bucket: &ActivityBucket| {
        if bucket.until.since(bucket.from) >= MIN_LOAD_BUCKET {
            return Some(bucket.offered.unwrap_or(0));
        }
        (subject.kind == ActionKind::Load && bucket.offered.is_none()).then_some(bucket.completed)
    };
    let loads: Vec<u64> = buckets_before(subject, end, period.duration)
        .iter()
        .filter(|bucket| bucket.from >= end - period.duration)
        .filter_map(load)
        .collect();
    // A lone request does not make a load.
    let is_busy = |&load: &u64| load > 1;
    let Some(leading) = loads.iter().position(is_busy) else { return false };
    let idle = (leading + loads.iter().rev().position(is_busy).unwrap_or(0)) as u64;
    let usual_load =
        period.offered.unwrap_or_else(|| loads.iter().sum()) / (loads.len() as u64 - idle);
    !subject.session.is_endless() && idle * usual_load >= MIN_MISSING_REQUESTS
}

/// Whether throughput had dropped to zero by the `end` of the period.
pub(super) fn ends_stalled(subject: &Subject<'_>, period: &TrafficPeriod, end: Time) -> bool {
    let buckets = buckets_before(subject, end, ENDING);
    let silent = buckets.iter().rev().take_while(|bucket| bucket.completed == 0);
    let silence: u64 = silent.map(|bucket| bucket.until.since(bucket.from).0).sum();
    period.requests.completed * silence > MIN_MISSING_REQUESTS * period.duration.0
}

/// The strip's highest p99 just before the action.
pub(super) fn p99_at_action(subject: &Subject<'_>) -> Option<Duration> {
    buckets_before(subject, subject.action.at, ENDING).iter().filter_map(|bucket| bucket.p99).max()
}
