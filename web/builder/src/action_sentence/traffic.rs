//! Findings about requests: saturation, failures, throughput and latency.
//!
//! Two periods of a healthy cluster never have equal figures, so a difference must pass a test
//! before it is reported. Counts are treated as Poisson variables, and must differ by three standard
//! deviations. For example, 100 requests in one period and 120 in an equally long one differ by
//! chance, whereas 100 and 160 do not.

use super::blame::{blame, credit, has_only_statement_errors, was_troubled};
use super::calm::has_idle_tail;
use super::leaders::{longest_outage, shards_led};
use super::period::{ends_stalled, has_load_gap, p99_at_action};
use super::{ActionKind, Finding, Subject, targets, time};
use shardlab_layout::unit::{self, quantity};
use shardlab_runtime::lab::RequestCounts;
use shardlab_runtime::session::{Duration, MachineLoad, Role, Time, TrafficPeriod};

/// Rates and percentiles are not compared over shorter periods.
pub(super) const MIN_PERIOD: Duration = Duration::millis(900);
const MIN_DEVIATIONS: f64 = 3.0;
/// A smaller relative change of a rate is not worth a mention, even if it is real.
const MIN_RATE_CHANGE: f64 = 0.15;
pub(super) const MIN_LATENCY_SAMPLES: u64 = 10;
/// The p99 of fewer requests is their maximum.
const MIN_TAIL_SAMPLES: u64 = 100;
/// The p99 of a few hundred requests is almost their maximum, and varies widely. It must change by
/// the first factor, or by the second together with the median.
const TAIL_ONLY_FACTOR: f64 = 4.0;
const WITH_MEDIAN_FACTOR: f64 = 1.6;
/// A spike in latency is over once the strip has stayed far below it for this long.
const SETTLING_PERIOD: Duration = Duration::seconds(1);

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
    /// `None` if a period is too short, or the difference could be chance.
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

/// The busiest machine, if it was saturated for long enough to tell.
pub(super) fn saturated(period: &TrafficPeriod) -> Option<MachineLoad> {
    period.busiest.filter(|machine| period.duration >= MIN_PERIOD && machine.is_saturated())
}

/// The state of an overload at the end of the window: draining, eased, unchanged or new.
pub(super) fn saturation(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    if after.duration < MIN_PERIOD || has_load_ended(subject) {
        return None;
    }
    let verb = subject.tense("is", "was");
    if after.is_catching_up() && was_troubled(subject) {
        let served = rate(after.throughput());
        return credit(subject, format!("the backlog {verb} draining at {served}"));
    }
    let node = saturated(after)?.node;
    let name = subject.name(node);
    let shortfall = shortfall(after).filter(|_| !has_partial_load(subject)).unwrap_or_default();
    let is_open_loop = after.offered.is_some();
    let may_add_capacity = !matches!(subject.kind, ActionKind::Fault | ActionKind::Load);
    if is_open_loop
        && may_add_capacity
        && let Some(gain) = throughput_change(subject).filter(RateChange::is_rise)
    {
        return Some(Finding::help(format!("{}, limited by {name}", gain.describe("throughput"))));
    }
    if saturated(before).is_some_and(|earlier| earlier.node == node) {
        let adverb = if subject.kind == ActionKind::Fault { "already" } else { "still" };
        // A closed loop keeps its bottleneck busy all the time.
        return is_open_loop
            .then(|| Finding::neutral(format!("{name} {verb} {adverb} saturated{shortfall}")));
    }
    let shards = shards_led(&subject.effect.after, node);
    let reason = if shards > shards_led(&subject.effect.before, node).max(1) {
        format!(" {} {shards} shards and", subject.tense("now leads", "then led"))
    } else {
        String::new()
    };
    let detail = if after.is_catching_up() { " while catching up" } else { shortfall.as_str() };
    Some(Finding::harm(format!("{name}{reason} {verb} saturated{detail}")))
}

/// `, with 80/s of 110/s served`, if more than a twentieth of the load went unserved.
fn shortfall(period: &TrafficPeriod) -> Option<String> {
    let offered = period.offered?;
    (offered > period.requests.completed + offered / 20).then(|| {
        let (served, load) = (rate(period.throughput()), rate(period.per_second(offered)));
        format!(", with {served} of {load} served")
    })
}

/// The way out of an overload that has outlived its cure, as one that retries sustain does.
pub(super) fn overload_advice(subject: &Subject<'_>) -> Option<String> {
    let after = &subject.effect.after.traffic;
    let persists = saturated(after).is_some() && shortfall(after).is_some();
    let is_latest_cure = subject.kind == ActionKind::Cure && subject.next.is_none();
    (is_latest_cure && persists && after.requests.failed > 0)
        .then(|| "if the overload persists, lower the load until the queues have drained".into())
}

/// Requests pile up in a window that is still too short for rates to be compared.
pub(super) fn early_backlog(subject: &Subject<'_>) -> Option<Finding> {
    /// Allows for the requests that are merely in flight.
    const SLACK: u64 = 10;
    let (before, during) = (&subject.effect.before.traffic, &subject.effect.during);
    let RequestCounts { arrived, completed, failed, aborted, .. } = during.requests;
    let waiting = arrived.saturating_sub(completed + failed + aborted);
    let is_early = subject.action.is_measuring && during.duration < MIN_PERIOD;
    let is_new = subject.kind == ActionKind::Fault && keeps_up(before) && !was_troubled(subject);
    (is_early && is_new && waiting > SLACK + arrived / 5)
        .then(|| Finding::harm(format!("{} are waiting", quantity(waiting, "requests"))))
}

/// An overload has ended, and its backlog is gone.
pub(super) fn relief(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    let name = subject.name(saturated(before)?.node);
    let has_headroom = after.duration >= MIN_PERIOD && saturated(after).is_none();
    if !has_headroom || !keeps_up(after) || after.is_catching_up() {
        return None;
    }
    credit(subject, format!("{name} {} no longer saturated", subject.tense("is", "was")))
}

/// Counts the failures of a healthy cluster. Of a troubled one, it reports only how they changed.
pub(super) fn failures(subject: &Subject<'_>) -> Option<Finding> {
    if has_only_statement_errors(subject) {
        return None;
    }
    let effect = subject.effect;
    // A cluster that was busy but failed nothing does not excuse the failures of a new outage.
    let is_first_outage = subject.kind != ActionKind::Cure
        && effect.before.traffic.requests.failed == 0
        && effect.inherited_outages.is_empty()
        && longest_outage(subject).is_some();
    if was_troubled(subject) && !is_first_outage {
        return failure_trend(subject);
    }
    let RequestCounts { completed, failed, timed_out, .. } = effect.during.requests;
    let verb = if timed_out == failed { "timed out" } else { "failed" };
    let commits = if subject.is_bank() && subject.kind == ActionKind::Request && completed > 0 {
        format!(", but {} committed", quantity(completed, "transfers"))
    } else {
        String::new()
    };
    (failed > 0).then(|| Finding::harm(format!("{} {verb}{commits}", subject.count_failed())))
}

fn failure_trend(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    let has_stopped = before.requests.failed > 0
        && after.requests.failed == 0
        && after.requests.completed > 0
        && after.duration >= MIN_PERIOD;
    // Failures also stop when an election ends, which no change of load or topology brings about.
    if has_stopped && (subject.kind == ActionKind::Cure || saturated(before).is_some()) {
        return credit(subject, "requests stopped failing".into());
    }
    let change = RateChange::between(before, after, |requests| requests.failed)?;
    if !change.is_rise() {
        return credit(subject, change.describe("failures"));
    }
    // Requests fail only at their deadline, so an earlier fault's failures may just be starting.
    let adds_to_overload = subject.kind == ActionKind::Load && saturated(after).is_some();
    let may_be_delayed =
        before.requests.failed == 0 && subject.effect.outages.is_empty() && !adds_to_overload;
    blame(subject, change.describe("failures")).filter(|_| !may_be_delayed)
}

/// Whether an open loop had at least nine tenths of its load served.
fn keeps_up(period: &TrafficPeriod) -> bool {
    period.offered.is_some_and(|offered| period.requests.completed >= offered - offered / 10)
}

/// Whether an open loop that ran before the action offers nothing by the end of the window.
pub(super) fn has_load_ended(subject: &Subject<'_>) -> bool {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    before.offered.is_some() && after.offered.unwrap_or(after.requests.completed) == 0
}

/// Whether the window's final rates include time in which no load was offered.
pub(super) fn has_partial_load(subject: &Subject<'_>) -> bool {
    !hits_client(subject)
        && has_load_gap(subject, &subject.effect.after.traffic, subject.action.until)
}

fn throughput_change(subject: &Subject<'_>) -> Option<RateChange> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    let change = RateChange::between(before, after, |requests| requests.completed)?;
    let (at, until) = (subject.action.at, subject.action.until);
    let (faster, end) = if change.is_rise() { (after, until) } else { (before, at) };
    let lacks_baseline = subject.kind == ActionKind::Load
        && (before.requests.completed < MIN_LATENCY_SAMPLES || has_load_gap(subject, before, at));
    (!lacks_baseline && !has_partial_load(subject) && !ends_stalled(subject, faster, end))
        .then_some(change)
}

pub(super) fn throughput(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    // `saturation` has given the throughput of an overloaded cluster.
    if after.offered.is_some() && saturation(subject).is_some() {
        return None;
    }
    let follows_load = keeps_up(before) && keeps_up(after);
    let change = throughput_change(subject).filter(|_| !follows_load && !has_idle_tail(subject))?;
    let text = change.describe("throughput");
    if subject.kind == ActionKind::Load {
        return Some(Finding::neutral(text));
    }
    // A workload with `from` or `for` starts and ends on its own schedule.
    if before.offered.is_some() != after.offered.is_some() && !hits_client(subject) {
        return None;
    }
    if change.is_rise() {
        return credit(subject, text);
    }
    blame(subject, text).filter(|_| subject.effect.inherited_outages.is_empty())
}

pub(super) fn hits_client(subject: &Subject<'_>) -> bool {
    let nodes = subject.session.node_table();
    targets(subject.action).filter_map(|node| nodes.get(node)).any(|node| node.role == Role::Client)
}

/// Clients rode out a fault by sending their requests again.
pub(super) fn retries(subject: &Subject<'_>) -> Option<Finding> {
    let requests = subject.effect.during.requests;
    let is_new = subject.effect.before.traffic.requests.retried == 0 && !was_troubled(subject);
    (is_new && requests.retried > 0 && requests.failed == 0 && subject.kind == ActionKind::Fault)
        .then(|| {
            Finding::harm(format!("{} had to be retried", quantity(requests.retried, "requests")))
        })
}

pub(super) fn latency(subject: &Subject<'_>) -> Option<Finding> {
    lasting_latency_change(subject).or_else(|| late_recovery(subject)).or_else(|| stall(subject))
}

/// The strip's highest p99 just before `end`, if `period` owes its own to a spike that had passed.
fn settled_p99(subject: &Subject<'_>, period: &TrafficPeriod, end: Time) -> Option<Duration> {
    let spike = period.p99?;
    if period.duration <= SETTLING_PERIOD || ratio(spike, period.p50?) < TAIL_ONLY_FACTOR {
        return None;
    }
    let buckets = subject.session.activity(subject.cluster, end - SETTLING_PERIOD, end).buckets;
    let completed: u64 = buckets.iter().map(|bucket| bucket.completed).sum();
    let peak = buckets.iter().filter_map(|bucket| bucket.p99).max()?;
    (completed >= MIN_LATENCY_SAMPLES && ratio(spike, peak) >= TAIL_ONLY_FACTOR).then_some(peak)
}

/// Whether the backlog was draining, or the spike in latency was over, before the action.
fn was_recovering(subject: &Subject<'_>) -> bool {
    let before = &subject.effect.before.traffic;
    let p99s = before.p99.zip(p99_at_action(subject));
    before.is_catching_up()
        || p99s.is_some_and(|(spike, last)| ratio(spike, last) >= TAIL_ONLY_FACTOR)
}

/// A cure has worked, although the last requests that the fault delayed dominate the window's p99.
fn late_recovery(subject: &Subject<'_>) -> Option<Finding> {
    if subject.kind != ActionKind::Cure || was_recovering(subject) {
        return None;
    }
    let (before, after) = (&subject.effect.before.traffic, &subject.effect.after.traffic);
    let new = settled_p99(subject, after, subject.action.until)?;
    let old = settled_p99(subject, before, subject.action.at).or(before.p99)?;
    (ratio(old, new) >= TAIL_ONLY_FACTOR).then(|| {
        let period = name_period(subject, SETTLING_PERIOD);
        Finding::help(format!("p99 fell from {} to at most {} {period}", time(old), time(new)))
    })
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
    let (mut old, new) = (before.p99?, after.p99?);
    let is_worse = new > old;
    if !is_worse {
        // An action gets no credit for a recovery that preceded it.
        old = settled_p99(subject, before, subject.action.at).unwrap_or(old);
    }
    let factor =
        |later, earlier| if is_worse { ratio(later, earlier) } else { ratio(earlier, later) };
    let (tail, median) = (factor(new, old), factor(after.p50?, before.p50?));
    let is_significant = tail >= TAIL_ONLY_FACTOR || tail.min(median) >= WITH_MEDIAN_FACTOR;
    if !is_significant || (is_worse && was_troubled(subject)) {
        return None;
    }
    // One slow request, long since answered, is enough to raise the p99 of a small sample.
    let may_be_outlier =
        before.requests.completed < MIN_TAIL_SAMPLES && median < WITH_MEDIAN_FACTOR;
    if !is_worse && (may_be_outlier || was_recovering(subject)) {
        return None;
    }
    let verb = if is_worse { "rose" } else { "fell" };
    let text = format!("p99 {verb} from {} to {} {}", time(old), time(new), final_period(subject));
    if is_worse { blame(subject, text) } else { credit(subject, text) }
}

/// Names the end of the window, over which a p99 is taken. The strip may show a higher peak.
pub(super) fn final_period(subject: &Subject<'_>) -> String {
    name_period(subject, subject.effect.after.traffic.duration)
}

fn name_period(subject: &Subject<'_>, length: Duration) -> String {
    if subject.action.is_measuring {
        return format!("(over the last {})", time(length));
    }
    let end = unit::playback_time(subject.action.until.0);
    format!("(over the {} before {end})", time(length))
}

/// Requests waited out an outage, after which the latency returned to normal.
fn stall(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let slowest = effect.during.max_latency;
    let is_caused = subject.kind == ActionKind::Fault
        && longest_outage(subject).is_some()
        && !was_troubled(subject);
    (is_caused && ratio(slowest, effect.before.traffic.p99?) >= WITH_MEDIAN_FACTOR)
        .then(|| Finding::harm(format!("requests took up to {}", time(slowest))))
}

/// Conflicts are part of normal operation, so a change in their rate is neither good nor bad.
pub(super) fn aborts(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let change =
        RateChange::between(&effect.before.traffic, &effect.during, |requests| requests.aborted)?;
    (change.is_rise() || subject.kind != ActionKind::Fault)
        .then(|| Finding::neutral(change.describe("aborts")))
}
