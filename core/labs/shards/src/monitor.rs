//! Operational gauges, sampled once per second, and their alerts.
//!
//! A replica that catches up by snapshot is only seen as caught up when it applies its next entry.

use super::configuration::Group;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::{Number, even, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::Index;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::Alert;
use shardlab_runtime::metric::Histogram;

pub const EVERY: Span = Span::seconds(1);
const STAMPED: Span = Span::millis(100);
/// Smaller samples would report noise as a hot group.
const ENOUGH: u64 = 50;

#[derive(Clone, Copy, Debug)]
pub struct Gauge {
    /// Name of the metric for the gauge's peak value.
    pub word: &'static str,
    pub name: &'static str,
    pub number: fn(i64) -> Number,
    pub limit: i64,
}

fn time(micros: i64) -> Number {
    Number::time(micros as u64)
}

fn bytes(count: i64) -> Number {
    Number::bytes(count as u64)
}

/// Gauges with customary thresholds. The migration rate alerts only if unthrottled under high load.
pub const GAUGES: [Gauge; 6] = [
    Gauge { word: "size-variance", name: "size variance", number: Number::share, limit: 200_000 },
    Gauge { word: "replica-lag", name: "replication lag", number: time, limit: 30_000_000 },
    Gauge { word: "scatter-ratio", name: "scatter ratio", number: Number::share, limit: 50_000 },
    Gauge { word: "worst-p99", name: "p99 latency", number: time, limit: 1_000_000 },
    Gauge { word: "migration-rate", name: "copied in a second", number: bytes, limit: 0 },
    Gauge { word: "hot-shard", name: "hottest group", number: Number::share, limit: 1_500_000 },
];
/// Index into `GAUGES`.
pub const COPIES: usize = 4;
const P99: usize = 3;
const HOT: usize = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Reading {
    pub values: [i64; GAUGES.len()],
    /// Load exceeded 1.5 times the running mean while migrations were unthrottled.
    is_rushed: bool,
}

impl Reading {
    #[must_use]
    pub fn alerts(&self, gauge: usize) -> bool {
        self.values[gauge] > GAUGES[gauge].limit && (gauge != COPIES || self.is_rushed)
    }
}

#[derive(Clone, Debug, Default)]
struct Second {
    latency: Histogram,
    scattered: u64,
    copied: u64,
}

#[derive(Clone, Debug, Default)]
struct Watched {
    bytes: u64,
    /// Operations since the last load comparison.
    load: u64,
    applied: BTreeMap<NodeId, Index>,
    /// Commit times of entries that some replica may lack.
    stamps: Vec<(Index, Time)>,
    newest: Time,
}

impl Watched {
    /// Time from the oldest entry missing on any replica to the newest. Prunes fully applied
    /// entries.
    fn lag(&mut self, replicas: &[NodeId]) -> Span {
        let least = replicas.iter().map(|it| self.applied.get(it).copied()).min().flatten();
        self.stamps.retain(|(index, _)| Some(*index) > least);
        self.stamps.first().map_or(Span::ZERO, |(_, at)| self.newest.since(*at))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Monitor {
    pub readings: Rc<Vec<Reading>>,
    second: Second,
    groups: BTreeMap<GroupId, Watched>,
    operations: u64,
}

impl Monitor {
    pub fn applied(&mut self, (group, node): (GroupId, NodeId), index: Index) {
        let upto = self.groups.entry(group).or_default().applied.entry(node).or_default();
        *upto = index.max(*upto);
    }

    /// `bytes` is the group's size after the entry.
    pub fn committed(
        &mut self,
        (group, index): (GroupId, Index),
        is_operation: bool,
        bytes: u64,
        at: Time,
    ) {
        let it = self.groups.entry(group).or_default();
        (it.bytes, it.newest) = (bytes, at);
        it.load += u64::from(is_operation);
        if it.stamps.last().is_none_or(|(_, last)| at.since(*last) >= STAMPED) {
            it.stamps.push((index, at));
        }
    }

    pub fn ended(&mut self, took: Span, scatters: bool) {
        self.second.latency.add(took);
        self.second.scattered += u64::from(scatters);
    }

    pub fn copied(&mut self, bytes: u64) {
        self.second.copied += bytes;
    }

    #[must_use]
    pub fn is_due(&self, now: Time) -> bool {
        (self.readings.len() as u64) < now.0 / EVERY.0
    }

    pub fn read(&mut self, groups: &[Group], is_throttled: bool, now: Time) {
        while self.is_due(now) {
            let reading = self.reading(groups, is_throttled);
            Rc::make_mut(&mut self.readings).push(reading);
        }
    }

    fn reading(&mut self, groups: &[Group], is_throttled: bool) -> Reading {
        let Second { latency, scattered, copied } = core::mem::take(&mut self.second);
        let (mut sizes, mut loads, mut lag) = (Vec::new(), Vec::new(), Span::ZERO);
        for group in groups.iter().filter(|group| group.capacity > 0) {
            let it = self.groups.entry(group.id).or_default();
            // Normalize by capacity.
            let fair = |has: u64| has.saturating_mul(100) / u64::from(group.capacity);
            sizes.push(fair(it.bytes));
            loads.push(it.load);
            lag = lag.max(it.lag(&group.machines));
        }
        let asked = latency.total();
        // No completions may mean that all requests are stuck, so keep the previous value.
        let before = self.readings.last().copied().unwrap_or_default().values;
        let p99 = if asked == 0 { before[P99] } else { latency.quantile(990).0 as i64 };
        let mut hot = if asked == 0 { 0 } else { before[HOT] };
        if loads.iter().sum::<u64>() >= ENOUGH * loads.len() as u64 {
            hot = even(&loads).0;
            groups.iter().for_each(|group| self.groups.entry(group.id).or_default().load = 0);
        }
        let is_busy = 2 * asked * self.readings.len() as u64 > 3 * self.operations;
        self.operations += asked;
        let values =
            [even(&sizes).1, lag.0 as i64, part(scattered, asked.max(1)), p99, copied as i64, hot];
        Reading { values, is_rushed: is_busy && !is_throttled }
    }
}

/// The times at which alerts fire and clear.
#[must_use]
pub fn alerts(readings: &[Reading]) -> Vec<Alert> {
    let (mut all, mut before) = (Vec::new(), Reading::default());
    for (second, reading) in (1..).zip(readings) {
        for (at, gauge) in GAUGES.iter().enumerate() {
            let is_over = !reading.alerts(at);
            if is_over == before.alerts(at) {
                let (name, shown) = (gauge.name, |value| (gauge.number)(value).shown());
                let value = shown(reading.values[at]);
                let text = match (is_over, at) {
                    (true, _) => format!("alert over: {name} {value}"),
                    (false, COPIES) => format!("alert: {value} {name}, unthrottled in a busy time"),
                    (false, _) => format!("alert: {name} {value}, above {}", shown(gauge.limit)),
                };
                all.push(Alert { at: Time(second * EVERY.0), text, is_over });
            }
        }
        before = *reading;
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups() -> [Group; 2] {
        let machines = Rc::from([NodeId(0), NodeId(1)]);
        [1, 2].map(|id| Group {
            id: GroupId(id),
            capacity: 100,
            machines: Rc::clone(&machines),
            home: None,
        })
    }

    #[test]
    fn a_replica_lags_from_the_first_entry_that_it_lacks_until_it_has_caught_up() {
        let (mut monitor, group) = (Monitor::default(), GroupId(1));
        for second in 0..45 {
            let (index, at) = (Index(second + 1), Time(second * EVERY.0));
            monitor.read(&groups(), false, at);
            monitor.committed((group, index), false, 0, at);
            monitor.applied((group, NodeId(0)), index);
            if !(5..40).contains(&second) {
                monitor.applied((group, NodeId(1)), index);
            }
        }
        let told: Vec<_> =
            alerts(&monitor.readings).into_iter().map(|it| (it.at.0, it.text)).collect();
        let raised = (37_000_000, "alert: replication lag 31 s, above 30 s".into());
        assert_eq!(told, [raised, (41_000_000, "alert over: replication lag 0 ms".into())]);
    }

    #[test]
    fn a_few_operations_make_no_group_hot() {
        let mut monitor = Monitor::default();
        for second in 1..=10 {
            for _ in 0..10 {
                monitor.committed((GroupId(1), Index(1)), true, 0, Time::ZERO);
                monitor.ended(Span::millis(1), false);
            }
            monitor.read(&groups(), false, Time(second * EVERY.0));
        }
        let hot: Vec<i64> = monitor.readings.iter().map(|it| it.values[HOT]).collect();
        assert_eq!(hot[8..], [0, 2_000_000]);
    }
}
