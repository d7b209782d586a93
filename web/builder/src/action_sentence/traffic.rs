//! Findings about requests: saturation, failures, throughput and latency.
//!
//! Two periods of a healthy cluster never have equal figures, so a difference must pass a test
//! before it is reported. Counts are treated as Poisson variables, and must differ by three standard
//! deviations. For example, 100 requests in one period and 120 in an equally long one differ by
//! chance, whereas 100 and 160 do not.

use super::leaders::longest_outage;
use super::{ActionKind, Finding, Subject, Tone, count_was, time};
use shardlab_layout::unit::{self, quantity};
use shardlab_runtime::lab::RequestCounts;
use shardlab_runtime::session::{Duration, MachineLoad, TrafficPeriod};

/// Rates and percentiles are not compared over shorter periods.
pub(super) const MIN_PERIOD: Duration = Duration::millis(900);
const MIN_DEVIATIONS: f64 = 3.0;
/// A smaller relative change of a rate is not worth a mention, even if it is real.
const MIN_RATE_CHANGE: f64 = 0.15;
pub(super) const MIN_LATENCY_SAMPLES: u64 = 10;
/// The p99 of a few hundred requests is almost their maximum, and varies widely. It must change by
/// the first factor, or by the second together with the median.
const TAIL_ONLY_FACTOR: f64 = 4.0;
const WITH_MEDIAN_FACTOR: f64 = 1.6;
/// The utilization, in millionths, from which a machine is called saturated.
const SATURATED_PPM: u32 = 960_000;

/// `48/s`.
pub(super) fn rate(per_second: f64) -> String {
    format!("{}/s", unit::count(if per_second < 1.0 { per_second } else { per_second.round() }))
}

/// `40 %`.
pub(super) fn utilization(machine: MachineLoad) -> String {
    unit::percent((f64::from(machine.utilization) / 1e4).round() / 100.0)
}

/// A rate that differs between two periods by more than chance.
struct RateChange {
    before: f64,
    after: f64,
}

impl RateChange {
    fn between(
        first: &TrafficPeriod,
        second: &TrafficPeriod,
        count: fn(&RequestCounts) -> u64,
    ) -> Option<Self> {
        if first.duration.min(second.duration) < MIN_PERIOD {
            return None;
        }
        let (first_count, second_count) = (count(&first.requests), count(&second.requests));
        let (before, after) = (first.per_second(first_count), second.per_second(second_count));
        // If both periods have the same rate, this is the variance of the difference.
        let variance = first.per_second(first_count + second_count) * second.per_second(1);
        let threshold = (MIN_DEVIATIONS * variance.sqrt()).max(MIN_RATE_CHANGE * before.max(after));
        ((after - before).abs() > threshold).then_some(Self { before, after })
    }

    fn is_rise(&self) -> bool {
        self.after > self.before
    }

    fn describe(&self, noun: &str) -> String {
        let verb = if self.is_rise() { "rose" } else { "fell" };
        format!("{noun} {verb} from {} to {}", rate(self.before), rate(self.after))
    }
}

fn saturated(period: &TrafficPeriod) -> Option<MachineLoad> {
    period
        .busiest
        .filter(|machine| period.duration >= MIN_PERIOD && machine.utilization >= SATURATED_PPM)
}

/// Whether earlier trouble would have harmed requests even without the action.
pub(super) fn was_troubled(subject: &Subject<'_>) -> bool {
    let before = &subject.effect.before;
    let is_overloaded = before.traffic.offered.is_some() && saturated(&before.traffic).is_some();
    is_overloaded
        || before.traffic.requests.failed > 0
        || before.data.unavailable_keys + before.data.in_doubt > 0
        || !subject.effect.inherited_outages.is_empty()
        || before.groups.iter().any(|group| group.is_cut_off_from_clients)
}

/// Whether it is worth saying that a fault or a change of topology made no request fail.
pub(super) fn is_unscathed(subject: &Subject<'_>) -> bool {
    let effect = subject.effect;
    matches!(subject.kind, ActionKind::Fault | ActionKind::Topology)
        && effect.during.duration >= MIN_PERIOD
        && effect.during.requests.failed == 0
        && effect.after.traffic.requests.completed > 0
        && effect
            .outages
            .iter()
            .all(|outage| outage.until.is_some_and(|until| until < subject.action.until))
}

/// A fault gets no credit for a recovery that coincides with it, and a cure no blame for the
/// aftermath of its fault.
fn judge(subject: &Subject<'_>, text: String, is_worse: bool) -> Option<Finding> {
    match subject.kind {
        ActionKind::Fault if !is_worse => None,
        ActionKind::Cure if is_worse && was_troubled(subject) => None,
        _ => Some(Finding { text, tone: if is_worse { Tone::Harm } else { Tone::Help } }),
    }
}

pub(super) fn saturation(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    if after.duration < MIN_PERIOD {
        return None;
    }
    let (verb, served) = (subject.tense("is", "was"), rate(after.throughput()));
    if after.is_catching_up() && was_troubled(subject) {
        return judge(
            subject,
            format!("the backlog {verb} draining at {served}"),
            /* is_worse */ false,
        );
    }
    let machine = saturated(after)?;
    let name = subject.name(machine.node);
    let gain = RateChange::between(before, after, |requests| requests.completed).filter(|change| {
        change.is_rise() && !matches!(subject.kind, ActionKind::Fault | ActionKind::Load)
    });
    if let Some(gain) = gain.filter(|_| after.offered.is_some()) {
        return Some(Finding::help(format!("{}, limited by {name}", gain.describe("throughput"))));
    }
    let shortfall = after
        .offered
        .filter(|offered| *offered > after.requests.completed + offered / 20)
        .map(|offered| format!(", with {served} of {} served", rate(after.per_second(offered))))
        .unwrap_or_default();
    if saturated(before).is_some_and(|earlier| earlier.node == machine.node) {
        let adverb = if subject.kind == ActionKind::Fault { "already" } else { "still" };
        // A closed loop keeps its bottleneck busy all the time.
        return after
            .offered
            .map(|_| Finding::neutral(format!("{name} {verb} {adverb} saturated{shortfall}")));
    }
    Some(Finding::harm(format!("{name} {verb} saturated{shortfall}")))
}

pub(super) fn failures(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let (before, after) = (&effect.before.traffic, &effect.after.traffic);
    // A cluster that was busy but failed nothing does not excuse the failures of a new outage.
    let is_first_outage = before.requests.failed == 0
        && effect.inherited_outages.is_empty()
        && longest_outage(subject).is_some();
    if (is_first_outage || !was_troubled(subject)) && subject.kind != ActionKind::Cure {
        let RequestCounts { failed, timed_out, shed, .. } = effect.during.requests;
        let text = if timed_out == failed {
            format!("{} timed out", quantity(failed, "requests"))
        } else if shed == failed {
            format!("{} shed by the clients", count_was(failed, "requests"))
        } else {
            format!("{} failed", quantity(failed, "requests"))
        };
        return (failed > 0).then(|| Finding::harm(text));
    }
    let has_stopped = before.requests.failed > 0
        && after.requests.failed == 0
        && after.requests.completed > 0
        && after.duration >= MIN_PERIOD;
    if has_stopped && subject.kind == ActionKind::Cure {
        return Some(Finding::help("requests stopped failing"));
    }
    let change = RateChange::between(before, after, |requests| requests.failed)?;
    // Requests fail only at their deadline, so an earlier fault's failures may just be starting.
    let may_be_delayed = before.requests.failed == 0 && effect.outages.is_empty();
    judge(subject, change.describe("failures"), change.is_rise()).filter(|_| !may_be_delayed)
}

/// Counts the failed requests for which the action cannot be blamed.
pub(super) fn unattributed_failures(subject: &Subject<'_>) -> Option<String> {
    let failed = subject.effect.during.requests.failed;
    (failed > 0 && (was_troubled(subject) || subject.kind == ActionKind::Cure)).then(|| {
        format!("{} failed, but the trouble had begun earlier", quantity(failed, "requests"))
    })
}

pub(super) fn throughput(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    // `saturation` has given the throughput of an overloaded cluster.
    if after.offered.is_some() && saturation(subject).is_some() {
        return None;
    }
    let change = RateChange::between(before, after, |requests| requests.completed)?;
    let keeps_up = |period: &TrafficPeriod| {
        period.offered.is_some_and(|offered| period.requests.completed >= offered - offered / 10)
    };
    if keeps_up(before) && keeps_up(after) {
        // The throughput has merely followed the load.
        return None;
    }
    if subject.kind == ActionKind::Load {
        return Some(Finding::neutral(change.describe("throughput")));
    }
    let is_earlier_damage = !change.is_rise() && !subject.effect.inherited_outages.is_empty();
    judge(subject, change.describe("throughput"), !change.is_rise()).filter(|_| !is_earlier_damage)
}

pub(super) fn retries(subject: &Subject<'_>) -> Option<Finding> {
    let requests = subject.effect.during.requests;
    let is_new = subject.effect.before.traffic.requests.retried == 0 && !was_troubled(subject);
    (is_new && requests.retried > 0 && requests.failed == 0 && subject.kind == ActionKind::Fault)
        .then(|| {
            Finding::harm(format!("{} had to be retried", quantity(requests.retried, "requests")))
        })
}

pub(super) fn latency(subject: &Subject<'_>) -> Option<Finding> {
    lasting_latency_change(subject).or_else(|| stall(subject))
}

fn ratio(later: Duration, earlier: Duration) -> f64 {
    later.0.max(1) as f64 / earlier.0.max(1) as f64
}

fn lasting_latency_change(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    if after.duration < MIN_PERIOD
        || before.requests.completed.min(after.requests.completed) < MIN_LATENCY_SAMPLES
    {
        return None;
    }
    let (old, new) = (before.p99?, after.p99?);
    let is_worse = new > old;
    let factor =
        |later, earlier| if is_worse { ratio(later, earlier) } else { ratio(earlier, later) };
    let (tail, median) = (factor(new, old), factor(after.p50?, before.p50?));
    let is_significant = tail >= TAIL_ONLY_FACTOR || tail.min(median) >= WITH_MEDIAN_FACTOR;
    if !is_significant || (is_worse && was_troubled(subject)) {
        return None;
    }
    let verb = if is_worse { "rose" } else { "fell" };
    judge(subject, format!("p99 {verb} from {} to {}", time(old), time(new)), is_worse)
}

/// Requests waited out an outage, after which the latency returned to normal.
fn stall(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let slowest = effect.during.max_latency;
    let is_caused =
        subject.kind == ActionKind::Fault && !effect.outages.is_empty() && !was_troubled(subject);
    (is_caused && ratio(slowest, effect.before.traffic.p99?) >= WITH_MEDIAN_FACTOR).then(|| {
        let reassurance = if is_unscathed(subject) { " but none failed" } else { "" };
        Finding::harm(format!("requests took up to {}{reassurance}", time(slowest)))
    })
}

pub(super) fn aborts(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let change =
        RateChange::between(&effect.before.traffic, &effect.during, |requests| requests.aborted)?;
    (change.is_rise() || subject.kind != ActionKind::Fault)
        .then(|| Finding::neutral(change.describe("aborts")))
}
