//! The terms in which a challenge states its goal, and how they are measured.
//!
//! A goal is a list of phases that the run must go through in order. A phase is a stretch of time
//! in which some conditions hold, and each condition is about one quantity. For example, "cure the
//! stale reads" has two phases: a moment in which the count of stale reads grows, and then three
//! seconds in which it stays the same while requests complete.

use shardlab_base::{Duration, NodeId, Role};
use shardlab_runtime::scenario::MetricName;
use shardlab_runtime::session::PowerState;
use shardlab_runtime::session::probe::{SAMPLE_INTERVAL, Sample};

/// A number that can be read from a run at any time.
#[derive(Clone, Copy, Debug)]
pub enum Quantity {
    /// A metric of the scenario language. Times are in seconds, and shares are fractions of one.
    Metric(&'static str),
    /// The requests that have succeeded so far.
    Completed,
    /// The requests that have succeeded so far, but took more than this many milliseconds.
    SlowerThan(u64),
    /// The machines, other than clients, that are down.
    MachinesDown,
    /// The number of messages that wait for the busiest CPU.
    LongestQueue,
    /// The network partitions in force.
    Partitions,
    Custom(fn(&Sample<'_>) -> f64),
}

impl Quantity {
    /// The present value. A metric that is still undefined counts as zero.
    #[must_use]
    pub fn read(self, sample: &Sample<'_>) -> f64 {
        let world = sample.source.world;
        match self {
            Self::Metric(keyword) => metric(sample, keyword, None),
            Self::Completed => sample.latencies.map_or(0.0, |all| all.sample_count() as f64),
            Self::SlowerThan(millis) => sample.latencies.map_or(0.0, |all| {
                let limit = Duration::millis(millis);
                let fast = all.cumulative_counts().take_while(|point| point.latency <= limit);
                (all.sample_count() - fast.last().map_or(0, |point| point.count)) as f64
            }),
            Self::MachinesDown => machines(sample)
                .filter(|node| world.power(*node) == PowerState::Down)
                .count() as f64,
            Self::LongestQueue => {
                let loads = machines(sample).filter_map(|node| world.cpu_load(node));
                loads.map(|load| load.queue_len).max().map_or(0.0, f64::from)
            }
            Self::Partitions => world.network().partitions().len() as f64,
            Self::Custom(read) => read(sample),
        }
    }
}

/// The value of `keyword(subject)`, or zero if it is undefined.
pub(super) fn metric(sample: &Sample<'_>, keyword: &str, subject: Option<&str>) -> f64 {
    let name = MetricName { keyword: keyword.to_owned(), subject: subject.map(str::to_owned) };
    sample.source.evaluate(&name).map_or(0.0, |number| number.millionths as f64 / 1e6)
}

/// All nodes but the clients.
pub(super) fn machines<'r>(sample: &Sample<'r>) -> impl Iterator<Item = NodeId> + use<'r> {
    let nodes = (0..).map(NodeId).zip(sample.source.nodes.all());
    nodes.filter(|(_, entry)| entry.role != Role::Client).map(|(node, _)| node)
}

/// A requirement on one quantity during a phase.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    /// The quantity is at least this large in every sample.
    AtLeast(Quantity, f64),
    /// The quantity is at most this large in every sample.
    AtMost(Quantity, f64),
    /// The quantity is at least this large in the last sample. This suits a cause whose effect can
    /// follow before the next sample, as an election follows a crash.
    EndsAtLeast(Quantity, f64),
    /// The quantity grows by at least this much from the phase's start to its end.
    Grows(Quantity, f64),
    /// The quantity grows by at most this much. A negative bound requires it to shrink.
    GrowsAtMost(Quantity, f64),
}

impl Condition {
    pub(super) fn quantity(self) -> Quantity {
        let (Self::AtLeast(quantity, _)
        | Self::AtMost(quantity, _)
        | Self::EndsAtLeast(quantity, _)
        | Self::Grows(quantity, _)
        | Self::GrowsAtMost(quantity, _)) = self;
        quantity
    }

    /// Whether consecutive values of the quantity, oldest first, meet the condition.
    pub(super) fn holds(self, values: &[f64]) -> bool {
        let growth = values.last().zip(values.first()).map_or(0.0, |(last, first)| last - first);
        match self {
            Self::AtLeast(_, bound) => values.iter().all(|value| *value >= bound),
            Self::AtMost(_, bound) => values.iter().all(|value| *value <= bound),
            Self::EndsAtLeast(_, bound) => values.last().is_some_and(|last| *last >= bound),
            Self::Grows(_, bound) => growth >= bound,
            Self::GrowsAtMost(_, bound) => growth <= bound,
        }
    }
}

/// A stretch of the run in which several conditions hold together.
#[derive(Clone, Copy, Debug)]
pub struct Phase {
    /// Completes the words "Waiting for", which the user sees until the phase has occurred. If
    /// the phase needs a cure, the text names its button, since waiting alone would not help.
    pub awaits: &'static str,
    /// The length of the stretch. Zero stands for the time between two samples.
    pub seconds: u64,
    pub conditions: &'static [Condition],
}

impl Phase {
    /// The number of samples in the phase, including those at both ends.
    pub(super) fn sample_count(&self) -> usize {
        (Duration::seconds(self.seconds).0 / SAMPLE_INTERVAL.0).max(1) as usize + 1
    }
}
