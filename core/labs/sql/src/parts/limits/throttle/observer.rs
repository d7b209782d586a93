//! Counts the requests that shards answered in overlapping windows, without looking at any bucket.

use super::{INVARIANT, MIN_BURST, Throttle};
use crate::invariants::Tables;
use crate::parts::limits::{Access, LimitEvent, MILLION};
use crate::parts::{Observation, Observer, Verdict};
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::{format, vec, vec::Vec};
use core::ops::Range;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;

/// A window opens each second. The first and the latest few are kept.
const MAX_WINDOWS: usize = 6;

#[derive(Clone, Debug)]
struct Window {
    start: Time,
    served: BTreeMap<Access, u64>,
    /// Reads and writes.
    totals: [u64; 2],
}

impl Window {
    /// Counts an access, and describes the limit that it exceeds, if any.
    fn add(&mut self, access: Access, throttle: &Throttle, now: Time) -> Option<String> {
        let (spec, elapsed) = (throttle.spec, now.since(self.start));
        let allowed = |rate: u64, burst: Duration| {
            rate.saturating_mul((elapsed + burst).0) / MILLION / throttle.gateways
        };
        let count = *self.served.entry(access).and_modify(|it| *it += 1).or_insert(1);
        let total = &mut self.totals[usize::from(access.is_write)];
        *total += 1;
        let noun = if access.is_write { "writes" } else { "reads" };
        // However low the rate, each shard can save up for one request.
        if count > allowed(spec.hard_limit(access.is_write), MIN_BURST) + 1 {
            return Some(format!("s{} served {count} {noun} in {elapsed}", access.shard));
        }
        (*total > allowed(spec.provisioned?, spec.burst) + self.served.len() as u64)
            .then(|| format!("the shards served {total} {noun} in {elapsed}"))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct ThrottleObserver {
    throttle: Option<Throttle>,
    windows: BTreeMap<NodeId, Vec<Window>>,
    served: u64,
    throttled: BTreeMap<u16, u64>,
    violation: Option<Verdict>,
}

impl ThrottleObserver {
    fn on_served(&mut self, meta: EventMeta, access: Access, period: &Range<Time>) {
        let Some(throttle) = &self.throttle else { return };
        self.served += 1;
        let windows = self.windows.entry(meta.node).or_default();
        if windows.last().is_none_or(|it| period.start.since(it.start) >= MIN_BURST) {
            windows.push(Window { start: period.start, served: BTreeMap::new(), totals: [0; 2] });
        }
        if windows.len() > MAX_WINDOWS {
            windows.remove(1);
        }
        for window in windows.iter_mut().filter(|it| it.start <= period.start) {
            if let Some(excess) = window.add(access, throttle, period.end) {
                self.violation.get_or_insert(Verdict::Violated(excess, Some(meta.seq)));
            }
        }
    }
}

impl Observer for ThrottleObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let Observation::Own(event) = observation else { return };
        self.throttle = self.throttle.or(event.get().copied());
        match event.get() {
            Some(LimitEvent::Served { accesses, period }) => {
                for access in accesses {
                    self.on_served(meta, *access, period);
                }
            }
            Some(LimitEvent::Throttled(shard)) => *self.throttled.entry(*shard).or_default() += 1,
            _ => {}
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "throttled").then(|| Number::count(self.throttled.values().sum()))
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT).then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.served == 0 => Verdict::Untested("no request passed the throttle"),
            None => Verdict::Holds(format!(
                "{} within the limits",
                pluralize(self.served, "shard request")
            )),
        })
    }

    fn status(&self, _: Time) -> Vec<(&'static str, String)> {
        let worst = self.throttled.iter().max_by_key(|(_, count)| **count);
        vec![
            ("Served", self.served.to_string()),
            ("Throttled", self.throttled.values().sum::<u64>().to_string()),
            ("Most throttled", worst.map_or("none".into(), |(shard, _)| format!("s{shard}"))),
        ]
    }
}
