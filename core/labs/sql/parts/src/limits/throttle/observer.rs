//! Checks that the shards served no more requests than a throttle allows.
//!
//! Gateways enforce a throttle with token buckets, which may have bugs. The observer therefore
//! ignores the buckets, and counts the requests that they let through. In any period, a limit
//! allows `rate * (length + burst)` requests, plus one for each bucket. For example, with one
//! gateway, 100 requests per second and a burst of 1 s allow 301 requests in 2 s. A 302nd is a
//! violation.
//!
//! Trying every period would take quadratic time. The observer instead replays the requests in the
//! order in which they were sent, and tests only the period that is furthest ahead of the rate
//! (`BusyPeriod`). If a period has had no more requests than the rate alone allows, leaving it out
//! cannot reduce the excess of a longer period. The busy period then begins anew with the next
//! request.
//!
//! Two limits are checked, for reads and writes separately: the hard limit of each shard, and the
//! provisioned total of all shards. The division of that total among the shards is not checked. The
//! requests of all gateways count together and in true time, so a gateway whose clock runs fast
//! cannot hide the capacity that it hands out.
//!
//! Requests are reported when they are answered, so only the older ones can be replayed for good. A
//! request that is answered after the replay has passed it is counted as unchecked.
//!
//! The parent module explains the limits and their *burst*.

use super::{INVARIANT, MIN_BURST, Throttle};
use crate::limits::{Access, LimitEvent, MILLION};
use crate::pruning::{RETENTION, prune_log};
use crate::{Observation, Observer, ObserverView, Status, StatusLine, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, vec, vec::Vec};
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;

/// A request that a shard has answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Served {
    sent_at: Time,
    access: Access,
    /// The trace event that reported the answer.
    seq: u32,
}

/// The number of requests that a limit admits.
#[derive(Clone, Copy, Debug)]
struct Allowance {
    per_second: u64,
    burst: Duration,
    /// However low the rate, each bucket can save up for one request. A bucket that the shards
    /// share counts once for each of them.
    buckets: u64,
}

/// The period that ends with the latest request and is furthest ahead of a rate.
#[derive(Clone, Copy, Debug, Default)]
struct BusyPeriod {
    start: Time,
    requests: u64,
}

impl BusyPeriod {
    /// Counts a request, and describes the period if it now exceeds the allowance.
    fn add(&mut self, request: Served, allowance: Allowance) -> Option<String> {
        let earned = |time: Duration| allowance.per_second.saturating_mul(time.0) / MILLION;
        // Once the rate has caught up with the period, a new one is at least as far ahead.
        if self.requests <= earned(request.sent_at.since(self.start)) {
            *self = Self { start: request.sent_at, requests: 0 };
        }
        self.requests += 1;
        let length = request.sent_at.since(self.start);
        let noun = if request.access.is_write { "write" } else { "read" };
        let allowed = earned(length + allowance.burst) + allowance.buckets;
        (self.requests > allowed).then(|| format!("{} in {length}", pluralize(self.requests, noun)))
    }
}

/// The busy period of each limit after the requests that have been replayed.
#[derive(Clone, Debug, Default)]
struct Replay {
    /// The shards that have answered a request, whether or not it has been replayed.
    shards: BTreeSet<u16>,
    by_shard: BTreeMap<Access, BusyPeriod>,
    all_reads: BusyPeriod,
    all_writes: BusyPeriod,
}

impl Replay {
    /// Replays the requests in the order in which they were sent, and finds the first over a limit.
    fn advance(&mut self, served: &CowLog<Served>, throttle: Throttle) -> Option<Verdict> {
        let Throttle { spec, gateways, .. } = throttle;
        let mut requests = Vec::from_iter(served.iter_from(0).copied());
        requests.sort_unstable();
        let provisioned = spec.provisioned.map(|per_second| Allowance {
            per_second,
            burst: spec.burst,
            buckets: gateways * self.shards.len() as u64,
        });
        for request in requests {
            let Served { access, seq, .. } = request;
            let per_second = spec.hard_limit(access.is_write);
            let hard_limit = Allowance { per_second, burst: MIN_BURST, buckets: gateways };
            if let Some(excess) = self.by_shard.entry(access).or_default().add(request, hard_limit)
            {
                let text = format!("s{} served {excess}", access.shard);
                return Some(Verdict::Violated(text, seq));
            }
            let total = if access.is_write { &mut self.all_writes } else { &mut self.all_reads };
            if let Some(excess) = provisioned.and_then(|allowance| total.add(request, allowance)) {
                return Some(Verdict::Violated(format!("the shards served {excess}"), seq));
            }
        }
        None
    }
}

/// Records the answered requests, and checks them for `within-capacity` when a verdict is due.
#[derive(Clone, Debug, Default)]
pub(super) struct ThrottleObserver {
    throttle: Option<Throttle>,
    /// The answered requests that were sent since `replayed_until`.
    served: CowLog<Served>,
    served_count: u64,
    replay: Replay,
    replayed_until: Time,
    /// The requests that were answered too late for the replay.
    unchecked: u64,
    /// The first violation before `replayed_until`.
    earlier_violation: Option<Verdict>,
    /// The number of rejected statements, by the shard whose request exceeded a limit.
    throttled: BTreeMap<u16, u64>,
}

impl ThrottleObserver {
    fn violation(&self) -> Option<Verdict> {
        self.earlier_violation
            .clone()
            .or_else(|| self.replay.clone().advance(&self.served, self.throttle?))
    }
}

impl Observer for ThrottleObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let Observation::Own(event) = observation else { return };
        // Every application node reports the settings. They are the same, so the first is kept.
        if self.throttle.is_none() {
            self.throttle = event.get::<Throttle>().copied();
        }
        match event.get() {
            Some(LimitEvent::Served { accesses, period }) => {
                // `period` is on the gateway's clock, so only its length is used.
                let sent_at = Time(meta.at.0.saturating_sub(period.end.since(period.start).0));
                for &access in accesses {
                    self.served_count += 1;
                    self.replay.shards.insert(access.shard);
                    if sent_at < self.replayed_until {
                        self.unchecked += 1;
                    } else {
                        self.served.push(Served { sent_at, access, seq: meta.seq });
                    }
                }
            }
            Some(LimitEvent::Throttled(shard)) => *self.throttled.entry(*shard).or_default() += 1,
            _ => {}
        }
    }

    fn prune(&mut self, tables: Tables<'_>) {
        let Some(throttle) = self.throttle else { return };
        self.replayed_until = tables.now() - RETENTION;
        let old = prune_log(&mut self.served, |request| request.sent_at >= self.replayed_until);
        if self.earlier_violation.is_none() {
            self.earlier_violation = self.replay.advance(&old, throttle);
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "throttled").then(|| Number::count(self.throttled.values().sum()))
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        (keyword == "throttled" && self.served_count == 0)
            .then_some("no request passed through the throttle")
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT).then(|| match self.violation() {
            Some(violation) => violation,
            None if self.served_count == 0 => Verdict::Untested("no request passed the throttle"),
            // A throttle that rejected nothing has not shown that it can enforce its limits.
            None if self.throttled.is_empty() => Verdict::Untested("no request was throttled"),
            None => {
                let requests = pluralize(self.served_count - self.unchecked, "shard request");
                Verdict::holds_except(
                    format!("{requests} within the limits"),
                    self.unchecked,
                    "slow request",
                )
            }
        })
    }

    fn view(&self) -> Option<ObserverView<'_>> {
        self.throttle.map(ObserverView::Throttle)
    }

    fn status(&self, _: Time) -> Status {
        let worst = self.throttled.iter().max_by_key(|(_, count)| **count);
        vec![
            StatusLine::new("Served", self.served_count.to_string()),
            StatusLine::new("Throttled", self.throttled.values().sum::<u64>().to_string()),
            StatusLine::new(
                "Most throttled",
                worst.map_or("none".into(), |(shard, _)| format!("s{shard}")),
            ),
        ]
    }
}
