//! The geometry of the *strip*, which plots throughput, p99 latency and failures on the timeline.
//!
//! Requests arrive at random, so the counts of short time buckets are noisy enough to hide an
//! outage. Each point therefore sums up a trailing period. A trailing period, unlike a centered
//! one, never shows an effect before its cause, and a point stays put once it has been drawn.
//!
//! The period is usually half a second, so that an outage of one second still reaches the baseline.
//! For example, if nothing completes from 10 s to 11 s, throughput starts to fall at 10 s and is
//! zero at 10.5 s.
//!
//! [`samples`] turns a cluster's buckets into such points, and [`plot`] draws one measure of them.

use std::fmt::Write as _;

use shardlab_base::{Duration, Time};

use super::point::{Point, format_px};
use super::timeline::{TimeScale, WINDOW_MICROS};
use super::unit;

/// The height of a row in the units of its paths. The style sheet stretches it to fit.
pub const ROW_HEIGHT: f64 = 100.0;
/// The longest period that a point sums up, unless a single bucket is longer.
pub const MAX_PERIOD_MICROS: u64 = 1_000_000;
/// The period on an axis that is short enough to show single seconds.
const PERIOD_MICROS: u64 = 500_000;
/// A short axis has a shorter period, so that this many fit on it.
const MIN_PERIODS_PER_AXIS: u64 = 24;
/// A request that takes a while completes in a later period than it was offered. Throughput must
/// therefore fall below this share of the offered load to count as falling behind.
const KEEPING_UP_SHARE: f64 = 0.8;
/// The p99 of a few dozen requests is their maximum, which varies by less than this when healthy.
const SLOW_FACTOR: f64 = 6.0;
/// A rise to a lower latency may just be the price of a setting, such as a quorum across regions.
const MIN_DEGRADED_MICROS: f64 = 100_000.0;
/// A blocked client fails only once per timeout, so a failure marks a stall for this long.
const STALL_MICROS: u64 = 3_000_000;
/// A rate over the first moments of a workload would rest on one or two requests.
const MIN_FIRST_PERIOD: Duration = Duration::millis(100);
/// Trouble that lasts beyond this time is more than a cluster's start-up.
const MAX_START_UP_MICROS: u64 = 2_000_000;

/// A quantity that has a row in the strip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Measure {
    Throughput,
    Latency,
    Failures,
    StaleReads,
    OutOfOrderIds,
    DuplicateIds,
}

impl Measure {
    /// The rows of every strip, from top to bottom.
    pub const COMMON: [Self; 3] = [Self::Throughput, Self::Latency, Self::Failures];

    /// The value in `sample` with its unit, or a dash if there is none.
    #[must_use]
    pub fn readout(self, sample: Option<Sample>) -> String {
        let value = sample.and_then(|sample| self.value(&sample));
        value.map_or_else(|| "–".to_owned(), |value| self.format(value))
    }

    /// Whether the value in `sample` shows that requests go unserved or get bad answers.
    #[must_use]
    pub fn is_alarming(self, sample: Sample) -> bool {
        match self {
            Self::Throughput => sample.is_behind,
            Self::Latency => false,
            _ => self.value(&sample).is_some_and(|rate| rate > 0.0),
        }
    }

    /// Whether this counts failures or bad answers, of which a healthy cluster has none.
    #[must_use]
    pub fn counts_errors(self) -> bool {
        !matches!(self, Self::Throughput | Self::Latency)
    }

    fn value(self, sample: &Sample) -> Option<f64> {
        match self {
            Self::Throughput => Some(sample.completed),
            Self::Latency => sample.p99_micros,
            Self::Failures => Some(sample.failed),
            Self::StaleReads => Some(sample.stale_reads),
            Self::OutOfOrderIds => Some(sample.out_of_order_ids),
            Self::DuplicateIds => Some(sample.duplicate_ids),
        }
    }

    fn format(self, value: f64) -> String {
        match self {
            Self::Latency => unit::time(value),
            _ if value >= 10.0 => unit::format_value(value.round(), "/s"),
            // Rounding up keeps a rare failure from reading as none.
            _ => unit::format_value((value * 10.0).ceil() / 10.0, "/s"),
        }
    }
}

/// The requests that were counted in one interval of the run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bucket {
    pub from: Time,
    pub until: Time,
    /// `None` in a closed loop, whose clients wait for each answer.
    pub offered: Option<u64>,
    pub completed: u64,
    pub failed: u64,
    pub stale_reads: u64,
    pub out_of_order_ids: u64,
    pub duplicate_ids: u64,
    pub p99: Option<Duration>,
    /// Whether some machine's CPU was busy throughout.
    pub is_saturated: bool,
}

/// The traffic of one cluster in the period that ends with a bucket. Rates are per second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample {
    /// The start of that bucket, not of the period.
    from: u64,
    until: u64,
    /// `None` if the clients wait for each answer, and so offer no fixed load.
    offered: Option<f64>,
    completed: f64,
    failed: f64,
    stale_reads: f64,
    out_of_order_ids: f64,
    duplicate_ids: f64,
    /// The highest p99 among the period's buckets; `None` if no request completed.
    p99_micros: Option<f64>,
    /// The share of the period's buckets in which a machine was saturated.
    saturated_share: f64,
    /// Whether throughput is further below the offered load than chance explains, or has stalled.
    is_behind: bool,
    /// Whether throughput clearly exceeds the offered load, because a backlog is being worked off.
    pub is_catching_up: bool,
    /// Set by [`mark_start_up`].
    is_starting_up: bool,
}

/// One sample for each of `buckets`, which must be consecutive.
#[must_use]
pub fn samples(buckets: &[Bucket], scale: TimeScale) -> Vec<Sample> {
    let period = period_micros(scale);
    let set_up = set_up_length(buckets);
    let sample_ending_with = |last: usize| {
        // The last bucket may have only just begun, so the period is rounded up to whole buckets.
        let precedes_period = |bucket: &Bucket| bucket.until.0 + period <= buckets[last].until.0;
        let first = buckets[..last].partition_point(precedes_period);
        let has_begun =
            set_up <= last && buckets[last].until.since(buckets[set_up].from) >= MIN_FIRST_PERIOD;
        let first = if has_begun { first.max(set_up) } else { first };
        let mut sample = sum_up(&buckets[first..=last])?;
        let was_open_loop = buckets[..=last].iter().any(|bucket| bucket.offered.is_some());
        let is_idle = was_open_loop && sample.offered.unwrap_or(0.0) <= 0.0 && sample.failed <= 0.0;
        sample.is_behind |= !is_idle && sample.completed <= 0.0 && is_stalled(&buckets[..=last]);
        Some(sample)
    };
    (0..buckets.len()).filter_map(sample_ending_with).collect()
}

/// The number of buckets before an open loop's first arrivals, apart from one that waits for the
/// workload's set-up. Averaging over them would understate the first rates.
fn set_up_length(buckets: &[Bucket]) -> usize {
    let is_idle = |bucket: &&Bucket| {
        bucket.offered.is_some_and(|count| count <= 1) && bucket.completed + bucket.failed == 0
    };
    let starts_run = buckets.first().is_some_and(|first| first.from == Time::ZERO);
    if starts_run { buckets.iter().take_while(is_idle).count() } else { 0 }
}

/// Whether a request has failed lately, and none has completed since. This reveals an outage in a
/// closed loop, which has no offered load to fall behind.
fn is_stalled(buckets: &[Bucket]) -> bool {
    let now = buckets.last().map_or(0, |last| last.until.0);
    let is_in_stall =
        |bucket: &&Bucket| bucket.completed == 0 && bucket.until.0 + STALL_MICROS > now;
    buckets.iter().rev().take_while(is_in_stall).any(|bucket| bucket.failed > 0)
}

/// The length of the trailing period. A longer axis shows less detail, and is smoothed more.
fn period_micros(scale: TimeScale) -> u64 {
    let span = (scale.end - scale.start) as u64;
    if span > WINDOW_MICROS {
        MAX_PERIOD_MICROS
    } else {
        PERIOD_MICROS.min(span / MIN_PERIODS_PER_AXIS)
    }
}

/// Converts the counts of consecutive buckets to rates; `None` if there is no bucket.
fn sum_up(period: &[Bucket]) -> Option<Sample> {
    let (first, last) = (period.first()?, period.last()?);
    let seconds = last.until.0.saturating_sub(first.from.0).max(1) as f64 / 1e6;
    let total = |count: fn(&Bucket) -> u64| period.iter().map(count).sum::<u64>() as f64;
    let offered = total(|bucket| bucket.offered.unwrap_or(0));
    let completed = total(|bucket| bucket.completed);
    // The standard deviation of a count of random arrivals is its square root.
    let deviation = offered.sqrt();
    let has_deficit = offered - completed > 2.0 * deviation;
    let has_surplus = offered > 0.0 && completed - offered > deviation;
    Some(Sample {
        from: last.from.0,
        until: last.until.0,
        offered: period.iter().any(|bucket| bucket.offered.is_some()).then_some(offered / seconds),
        completed: completed / seconds,
        failed: total(|bucket| bucket.failed) / seconds,
        stale_reads: total(|bucket| bucket.stale_reads) / seconds,
        out_of_order_ids: total(|bucket| bucket.out_of_order_ids) / seconds,
        duplicate_ids: total(|bucket| bucket.duplicate_ids) / seconds,
        p99_micros: period.iter().filter_map(|bucket| bucket.p99).max().map(|p99| p99.0 as f64),
        saturated_share: total(|bucket| u64::from(bucket.is_saturated)) / period.len() as f64,
        is_catching_up: has_surplus && completed * KEEPING_UP_SHARE > offered,
        is_behind: has_deficit && completed < KEEPING_UP_SHARE * offered,
        is_starting_up: false,
    })
}

/// Whether the samples reach as far as `time`.
#[must_use]
pub fn covers(samples: &[Sample], time: u64) -> bool {
    samples.last().is_some_and(|last| time <= last.until)
}

/// The values of the curves at `time`. A curve is straight between two samples, so this interpolates.
#[must_use]
pub fn sample_at(samples: &[Sample], time: u64) -> Option<Sample> {
    let (complete, later) =
        samples.split_at(samples.partition_point(|sample| sample.until <= time));
    let Some(next) = later.first().filter(|next| next.from < time) else {
        return complete.last().copied();
    };
    let previous = complete.last().unwrap_or(next);
    let fraction = (time - next.from) as f64 / (next.until - next.from) as f64;
    let between = |start: f64, end: f64| start + (end - start) * fraction;
    let nearest = if fraction < 0.5 { *previous } else { *next };
    Some(Sample {
        completed: between(previous.completed, next.completed),
        failed: between(previous.failed, next.failed),
        stale_reads: between(previous.stale_reads, next.stale_reads),
        out_of_order_ids: between(previous.out_of_order_ids, next.out_of_order_ids),
        duplicate_ids: between(previous.duplicate_ids, next.duplicate_ids),
        p99_micros: next.p99_micros.map(|end| between(previous.p99_micros.unwrap_or(end), end)),
        ..nearest
    })
}

/// Marks the *start-up*, in which the first requests wait for the cluster to elect its leaders. Its
/// spike would flatten the rest of a curve, so [`plot`] cuts it off. Trouble counts as start-up only
/// if it ends by itself, soon and before the `first_action`.
pub fn mark_start_up(samples: &mut [Sample], first_action: Time) {
    let deadline = first_action.0.min(MAX_START_UP_MICROS);
    let is_settled = |sample: &Sample| {
        let keeps_pace = !sample.is_behind && !sample.is_catching_up;
        keeps_pace && sample.p99_micros.is_some() && !is_slow(*sample, samples)
    };
    let length = samples.iter().take_while(|sample| sample.from <= deadline).position(is_settled);
    let start_up = &mut samples[..length.unwrap_or(0)];
    if start_up.iter().any(|sample| sample.is_behind) {
        for sample in start_up {
            sample.is_starting_up = true;
        }
    }
}

/// The time at which the marked start-up ends, if there is one.
#[must_use]
pub fn start_up_end(samples: &[Sample]) -> Option<u64> {
    samples.iter().rfind(|sample| sample.is_starting_up).map(|sample| sample.until)
}

/// Whether the latency deserves a warning: requests queue at a saturated machine, or it is both high
/// and unusual. A closed loop always saturates its bottleneck, which is no trouble.
#[must_use]
pub fn is_degraded(sample: Sample, samples: &[Sample]) -> bool {
    let Some(latency) = sample.p99_micros else { return false };
    let is_overloaded = sample.offered.is_some() && sample.saturated_share >= 1.0;
    is_overloaded || (latency >= MIN_DEGRADED_MICROS && is_slow(sample, samples))
}

/// Whether the latency of `sample` is far above the usual one. The lower quartile of `samples` stands
/// for the usual latency, since trouble may fill most of the strip.
fn is_slow(sample: Sample, samples: &[Sample]) -> bool {
    let Some(latency) = sample.p99_micros else { return false };
    let latencies = samples.iter().filter_map(|other| other.p99_micros);
    let far_lower = latencies.clone().filter(|other| other * SLOW_FACTOR < latency).count();
    4 * far_lower > latencies.count()
}

/// The SVG path data of a line, and of the area between that line and zero.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Curve {
    pub line: String,
    pub area: String,
}

/// The drawing of one measure. All its curves share a scale that starts at zero.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RowPlot {
    /// One curve for each cluster.
    pub curves: Vec<Curve>,
    /// The line of the load offered to the chosen cluster. Only throughput has one.
    pub offered: String,
    /// The area under that line. Whatever throughput leaves uncovered is the load that went unserved.
    pub offered_area: String,
    /// The end of that line, where its label goes.
    pub offered_end: Option<Point>,
    /// The value at the top of the row; `None` if nothing rises above zero.
    pub top_label: Option<String>,
}

/// Draws `measure` for each cluster's samples. `chosen` is an index into `clusters`.
#[must_use]
pub fn plot(measure: Measure, clusters: &[&[Sample]], chosen: usize, scale: TimeScale) -> RowPlot {
    let value = |sample: &Sample| measure.value(sample);
    let offered = |sample: &Sample| sample.offered.filter(|_| measure == Measure::Throughput);
    let shown = clusters.iter().flat_map(|samples| visible(samples, scale));
    // A view that is zoomed in on the start-up has nothing else to take its scale from.
    let fits_start_up =
        measure.counts_errors() || shown.clone().all(|sample| sample.is_starting_up);
    let fitted = shown.filter(|sample| fits_start_up || !sample.is_starting_up);
    let values = fitted.flat_map(|sample| [value(sample), offered(sample)]).flatten();
    let highest = values.fold(0.0, f64::max);
    let top = round_upper_bound(highest);
    let chosen_samples = clusters.get(chosen).copied().unwrap_or_default();
    let offered_curve = curve(chosen_samples, &offered, scale, top);
    let offered_end = visible(chosen_samples, scale).iter().rev().find_map(|sample| {
        let x = scale.x(sample.until).min(scale.width);
        Some(Point { x, y: row_y(offered(sample)?, top) })
    });
    RowPlot {
        curves: clusters.iter().map(|samples| curve(samples, &value, scale, top)).collect(),
        offered: offered_curve.line,
        offered_area: offered_curve.area,
        offered_end,
        top_label: (highest > 0.0).then(|| measure.format(top)),
    }
}

/// The position of `value` in a row that reaches from zero up to `top`. In SVG, y grows downward.
fn row_y(value: f64, top: f64) -> f64 {
    ROW_HEIGHT * (1.0 - value / top).max(0.0)
}

/// The samples whose last bucket overlaps the axis.
fn visible(samples: &[Sample], scale: TimeScale) -> &[Sample] {
    let rest = &samples[samples.partition_point(|sample| sample.until as f64 <= scale.start)..];
    &rest[..rest.partition_point(|sample| (sample.from as f64) < scale.end)]
}

/// A missing value leaves a gap, because a latency of zero would make an outage look fast.
fn curve(
    samples: &[Sample],
    value: &dyn Fn(&Sample) -> Option<f64>,
    scale: TimeScale,
    top: f64,
) -> Curve {
    let x = |time: u64| format_px(scale.x(time).clamp(0.0, scale.width));
    let y = |sample: &Sample| format_px(row_y(value(sample).unwrap_or(0.0), top));
    let mut curve = Curve::default();
    for stretch in visible(samples, scale).split(|sample| value(sample).is_none()) {
        let Some(first) = stretch.first() else { continue };
        let mut line = format!("M{} {}", x(first.from), y(first));
        for sample in stretch {
            let _ = write!(line, "L{} {}", x(sample.until), y(sample));
        }
        let _ = write!(curve.area, "{line}V{}H{}Z", format_px(ROW_HEIGHT), x(first.from));
        curve.line.push_str(&line);
    }
    curve
}

/// A round number that is at least `value`, and at least 1.
fn round_upper_bound(value: f64) -> f64 {
    let power_of_ten = crate::floor_power_of_ten(value.max(1.0));
    let bounds = [1.0, 1.5, 2.0, 3.0, 4.0, 6.0, 8.0].map(|factor| factor * power_of_ten);
    bounds.into_iter().find(|bound| *bound >= value).unwrap_or(10.0 * power_of_ten)
}

#[cfg(test)]
mod tests;
