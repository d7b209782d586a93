//! Evaluates a scenario's expectations during a run and produces verdicts with evidence.
//!
//! An expectation consists of an assertion (an invariant or a metric comparison) with a temporal
//! operator and an optional negation. `metric_source` defines an assertion's *subject*. A lab may
//! have one combined invariant, whose *conjuncts* are all its other invariants.
//!
//! `always`, `sometimes` and `eventually` speak of the whole run, so the checker evaluates their
//! assertions as the run proceeds and hands the results to a `PropertyMonitor`. It begins once all
//! keys are preloaded, and looks again after each event that may change a result. Metrics such as
//! `idle`, and invariants that limit the age of a lock, also change while nothing happens, so they
//! are sampled between events too.
//!
//! An assertion is *vacuous* while nothing has exercised it, and its value may then mislead. For
//! example, if the first operation is answered at 2 s, `p99` has no samples before that time. Such
//! states are withheld from the monitor, so `eventually p99 < 1s within 100ms` is untested instead
//! of passing on an empty histogram.
//!
//! A state is *doubtful* if it neither satisfies nor violates the assertion, as when a query
//! returns no number to compare. An `eventually` expectation therefore has two monitors. The main
//! one counts a doubtful state as false, and the *optimistic* one counts it as true. If only the
//! optimistic monitor passes, the run has not shown whether the cluster recovered, and the verdict
//! is untested.
//!
//! `assertion` evaluates a single state, `tracker` holds what has been seen so far, and `verdict`
//! draws the conclusion.
//!
//! The crate root defines *expectation*.

mod assertion;
mod event_times;
mod pacing;
mod query_results;
mod tracker;
mod verdict;

use super::history::SHORT_RUN_END;
use super::metric_source::MetricSource;
use super::run::Truncation;
use super::view_model::{UntestedConjunct, Verdict};
use crate::client;
use crate::client::recovery::RecoveryWindow;
use crate::lab::{ErasedCheckInput, InvariantRef, Registry};
use crate::scenario::{self, Assertion, Expectation, Expected, Scenario};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use assertion::{ResolvedInvariant, evaluate, measure, metric_vacuous_reason, operands};
use event_times::EventTimes;
use shardlab_base::text::contains_keyword;
use shardlab_base::{Duration, Time};
use shardlab_check::{PropertyMonitor, TemporalOperator};
use tracker::{Severity, Tracker, attribute_to_cluster};
use verdict::VerdictInput;

/// The interval at which metrics are sampled between events.
const SAMPLE_INTERVAL: Duration = Duration::millis(1);

/// Invariants are sampled less often, because one such as `replicated` examines every key.
const INVARIANT_SAMPLE_INTERVAL: Duration = Duration::millis(20);

/// A longer gap between two events is sampled more coarsely, so that idle time stays cheap.
const MAX_SAMPLES_PER_GAP: u64 = 100;

/// The metrics that change without raising `RunMetrics::revision`.
const MESSAGE_METRICS: [&str; 3] = ["messages", "sent-bytes", "lost-messages"];

/// Follows all expectations of a scenario through one run.
#[derive(Clone, Debug, Default)]
pub struct ExpectationChecker {
    /// The labs' implicit expectations, which follow the scenario's own.
    implicit: Rc<[Expectation]>,
    /// At least one per expectation, in the order of the expectations.
    trackers: Vec<Tracker>,
    /// One entry per expectation; `None` for metric assertions.
    resolved_invariants: Rc<[Option<ResolvedInvariant>]>,
    /// Whether any expectation has an explicit temporal operator.
    follows_clock: bool,
    /// Whether a temporal operator applies to one of the `MESSAGE_METRICS`.
    follows_messages: bool,
    /// Sequence number of the event that completes the initial state.
    first_seq: u32,
    /// Sequence number of the last event observed.
    last_seq: u32,
    /// `None` unless some expectation is about a whole history.
    event_times: Option<EventTimes>,
}

impl ExpectationChecker {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        let implicit: Rc<[_]> = scenario.implicit_expectations().into();
        let expectations = scenario.expectations.iter().chain(&*implicit);
        let resolved_invariants: Rc<[_]> = expectations
            .clone()
            .map(|expectation| ResolvedInvariant::new(scenario, expectation))
            .collect();
        let mut trackers = Vec::new();
        for (index, expectation) in expectations.enumerate() {
            let resolved = resolved_invariants[index].as_ref();
            trackers.extend(Tracker::for_expectation(index, expectation, resolved));
        }
        let followed_metrics: Vec<&str> = scenario
            .expectations
            .iter()
            .filter(|expectation| has_temporal_operator(expectation))
            .flat_map(|expectation| operands(&expectation.assertion))
            .map(|metric| metric.keyword.as_str())
            .collect();
        let event_times = trackers.iter().any(Tracker::is_about_history).then(EventTimes::default);
        Self {
            trackers,
            resolved_invariants,
            implicit,
            follows_clock: scenario.expectations.iter().any(has_temporal_operator),
            follows_messages: followed_metrics.iter().any(|name| MESSAGE_METRICS.contains(name)),
            first_seq: 0,
            last_seq: 0,
            event_times,
        }
    }

    /// Restarts the deadlines of the `eventually` expectations that a fault in `cluster` concerns.
    /// `None` stands for a fault that concerns all clusters, such as a change to every link.
    pub fn record_fault(&mut self, scenario: &Scenario, cluster: Option<usize>, at: Time) {
        self.require_next_state();
        for tracker in &mut self.trackers {
            let Some(expectation) = scenario.expectations.get(tracker.expectation_index) else {
                continue;
            };
            let is_affected = |cluster: usize| {
                tracker.cluster.is_none_or(|own| own == cluster)
                    && concerns(scenario, &expectation.assertion, cluster)
            };
            if cluster.is_none_or(is_affected) {
                tracker.monitor.record_fault(at);
                tracker.optimistic_monitor.record_fault(at);
            }
        }
    }

    /// Ensures that `pacing` does not skip the next state.
    pub fn require_next_state(&mut self) {
        self.trackers.iter_mut().for_each(|tracker| tracker.pacer.reset());
    }

    /// Ignores the states before event `seq`. Keys are preloaded one replica at a time, and a
    /// half-loaded cluster is an artifact of the simulator.
    pub fn begin_at(&mut self, seq: u32) {
        self.first_seq = seq;
    }

    /// Whether event `seq` must be observed even if it has not raised `RunMetrics::revision`.
    #[must_use]
    #[inline]
    pub fn needs_event(&self, seq: u32) -> bool {
        self.follows_messages || seq == self.first_seq
    }

    /// Notes that the next event is `seq`, and that it occurs no earlier than `at`.
    #[inline]
    pub fn record_step(&mut self, at: Time, seq: u32) {
        if let Some(times) = &mut self.event_times {
            times.record(at, seq);
        }
    }

    /// Whether `observe_gap` has anything to do.
    #[must_use]
    #[inline]
    pub fn follows_clock(&self) -> bool {
        self.follows_clock
    }

    /// Re-evaluates the expectations after event `seq`.
    pub fn observe(&mut self, source: MetricSource<'_>, seq: u32) {
        if seq >= self.first_seq {
            self.last_seq = seq;
            for index in 0..self.trackers.len() {
                self.observe_expectation(&source, index, seq);
            }
        }
    }

    /// Samples the assertions from `source.now` to `until`, a gap in which only the clock changes.
    /// `seq` is the event before the gap.
    pub fn observe_gap(&mut self, source: MetricSource<'_>, until: Time, seq: u32) {
        for index in 0..self.trackers.len() {
            if self.trackers[index].pacer.must_catch_up(until) {
                self.trackers[index].pacer.reset();
                self.observe_expectation(&source, index, seq);
            }
        }
        // A tick is a multiple of `SAMPLE_INTERVAL`, and every `stride`-th one is sampled.
        let first_tick = source.now.0 / SAMPLE_INTERVAL.0 + 1;
        let last_tick = until.0 / SAMPLE_INTERVAL.0;
        let Some(span) = last_tick.checked_sub(first_tick) else { return };
        let stride = span / MAX_SAMPLES_PER_GAP + 1;
        let mut invariant_tick = source.now.0 / INVARIANT_SAMPLE_INTERVAL.0;
        // The samples are counted back from the last tick, so that this tick is always sampled. A
        // metric that grows during the gap has its highest value there.
        for remaining in (0..=span / stride).rev() {
            let now = Time((last_tick - remaining * stride) * SAMPLE_INTERVAL.0);
            let are_invariants_due = now.0 / INVARIANT_SAMPLE_INTERVAL.0 > invariant_tick;
            invariant_tick = now.0 / INVARIANT_SAMPLE_INTERVAL.0;
            for index in 0..self.trackers.len() {
                let Tracker { expectation_index, resolved, .. } = &self.trackers[index];
                let is_due = are_invariants_due || resolved.is_none();
                let expectation = source.scenario.expectations.get(*expectation_index);
                if is_due && expectation.is_some_and(has_temporal_operator) {
                    self.observe_expectation(&MetricSource { now, ..source }, index, seq);
                }
            }
        }
    }

    /// Evaluates the tracker at `index`, unless it is decided or not due. That is true of most.
    #[inline]
    fn observe_expectation(&mut self, source: &MetricSource<'_>, index: usize, seq: u32) {
        let Tracker { monitor, pacer, .. } = &mut self.trackers[index];
        // End-of-run expectations are evaluated only in `verdicts`.
        let is_open = monitor.operator() != TemporalOperator::AtEnd
            && monitor.decision(/* ended */ None).is_none();
        if is_open && !pacer.skips(source.now) {
            self.evaluate_tracker(source, index, seq);
        }
    }

    /// Evaluates the assertion of the tracker at `index` and, if the result counts as evidence,
    /// passes it to the tracker's monitors.
    fn evaluate_tracker(&mut self, source: &MetricSource<'_>, index: usize, seq: u32) {
        let tracker = &mut self.trackers[index];
        let Tracker { monitor, optimistic_monitor, pacer, .. } = tracker;
        let operator = monitor.operator();
        let mut expectations = source.scenario.expectations.iter().chain(&*self.implicit);
        let Some(Expectation { assertion, .. }) = expectations.nth(tracker.expectation_index)
        else {
            return;
        };
        let restricted = assertion::restrict_to_worst_cluster(source, assertion);
        let assertion = &*restricted;
        let resolved = tracker.resolved.as_deref();
        let has_failed_statement =
            || operands(assertion).any(|metric| source.has_failed_statement(metric));
        let window = recovery_window(monitor);
        // A fault can consist of several simultaneous events, and none of them may be skipped.
        if let Some(invariant) = resolved
            && source.now > monitor.last_fault()
        {
            let deadline = window.map(RecoveryWindow::end);
            pacer.schedule_next(source.now, invariant.examined_keys(source), deadline);
        }
        let holds = match resolved.zip(window) {
            Some((invariant, window)) => invariant.has_recovered(source, window),
            None => evaluate(source, assertion, resolved),
        };
        let doubt = match holds {
            Some(true) => resolved.and_then(|invariant| invariant.doubt(source)),
            Some(false) => None,
            None => query_results::is_incomparable(source, assertion)
                .then_some("a query returned no number"),
        };
        tracker.doubt = doubt.or(tracker.doubt);
        if holds.is_none() || doubt.is_some() {
            // A failed statement or a doubtful state does not show a recovery, but neither is it a
            // violation. The two monitors therefore disagree about it.
            let is_eventually = matches!(operator, TemporalOperator::Eventually(_));
            if is_eventually && (doubt.is_some() || has_failed_statement()) {
                monitor.observe(source.now, seq, /* holds */ false);
                optimistic_monitor.observe(source.now, seq, /* holds */ true);
            }
            return;
        }
        record_result(tracker, source, assertion, seq, holds == Some(true));
    }

    /// The conjuncts of an expectation that hold only vacuously, each with the reason.
    #[must_use]
    pub fn vacuous_conjuncts(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
    ) -> Vec<UntestedConjunct> {
        self.map_conjuncts(source, expectation_index, |name, invariant, cluster| {
            Some(UntestedConjunct { name, reason: invariant.coverage(cluster).gap()? })
        })
    }

    /// Calls `find` with the name and definition of each conjunct, for each cluster. Returns the
    /// distinct results.
    fn map_conjuncts<F: PartialEq>(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
        find: impl Fn(&'static str, InvariantRef, &ErasedCheckInput<'_>) -> Option<F>,
    ) -> Vec<F> {
        let expectation = source.scenario.expectations.get(expectation_index);
        let (Some(Some(resolved)), Some(Assertion::Invariant(keyword, _))) = (
            self.resolved_invariants.get(expectation_index),
            expectation.map(|expectation| &expectation.assertion),
        ) else {
            return Vec::new();
        };
        let mut found = Vec::new();
        for (index, cluster) in resolved.cluster_ids.iter().zip(resolved.inputs(source)) {
            let Some(spec) = source.scenario.cluster(*index) else { continue };
            for conjunct in spec.lab_spec.lab().conjuncts(keyword) {
                if let Some(invariant) = source.scenario.labs.invariant(conjunct)
                    && let Some(result) = find(conjunct, invariant, &cluster)
                    && !found.contains(&result)
                {
                    found.push(result);
                }
            }
        }
        found
    }

    /// Evaluates an expectation's assertion on the current state alone. `None` if it is undefined.
    #[must_use]
    pub fn holds_now(&self, source: &MetricSource<'_>, expectation_index: usize) -> Option<bool> {
        let expectation = source.scenario.expectations.get(expectation_index)?;
        evaluate(
            source,
            &assertion::restrict_to_worst_cluster(source, &expectation.assertion),
            self.resolved_invariants.get(expectation_index)?.as_ref(),
        )
    }

    /// The names of the expectation's conjuncts that are violated in some cluster.
    #[must_use]
    pub fn violated_conjuncts(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
    ) -> Vec<&'static str> {
        self.map_conjuncts(source, expectation_index, |name, invariant, cluster| {
            (!invariant.holds(cluster)).then_some(name)
        })
    }

    /// The verdicts so far. Expectations still open when a run is truncated remain undecided.
    /// Implicit expectations come last, and are omitted while undecided or if untested.
    #[must_use]
    pub fn verdicts(
        &self,
        source: &MetricSource<'_>,
        ended: bool,
        truncated: Option<Truncation>,
    ) -> Vec<Verdict> {
        let end_seq = (ended && truncated.is_none()).then_some(self.last_seq);
        let is_long = source.scenario.end.is_some_and(|end| end > SHORT_RUN_END);
        let expectations = source.scenario.expectations.iter().chain(&*self.implicit);
        let mut verdicts = Vec::new();
        let groups =
            self.trackers.chunk_by(|left, right| left.expectation_index == right.expectation_index);
        for (index, (expectation, trackers)) in expectations.zip(groups).enumerate() {
            let is_explicit = index < source.scenario.expectations.len();
            let has_violated_history = |tracker: &Tracker| {
                // Checking a whole history can be costly, so the implicit expectations of a short
                // run wait for its end. An explicit one is evaluated for its measurement anyway.
                let is_checked_early = is_long || is_explicit;
                end_seq.is_none()
                    && is_checked_early
                    && tracker.has_violated_history(expectation, source)
            };
            let is_open = |tracker: &Tracker| {
                tracker.monitor.decision(/* ended */ None).is_none()
                    && !has_violated_history(tracker)
            };
            if !is_explicit && end_seq.is_none() && trackers.iter().all(is_open) {
                continue;
            }
            let restricted = assertion::restrict_to_worst_cluster(source, &expectation.assertion);
            let verdict_of = |tracker: &Tracker| {
                let input = VerdictInput {
                    source,
                    expectation,
                    assertion: &restricted,
                    resolved: tracker.resolved.as_deref(),
                    monitor: &tracker.monitor,
                    optimistic_monitor: &tracker.optimistic_monitor,
                    first_violation: tracker.first_violation.as_deref(),
                    doubt: tracker.doubt,
                    has_held_vacuously: tracker.has_held_vacuously,
                    forbids_violations: tracker.forbids_violations(expectation),
                    has_violated_history: has_violated_history(tracker),
                    end_seq,
                    truncated,
                };
                let mut verdict = input.verdict();
                let is_refuted = input.forbids_violations
                    && tracker.is_about_history()
                    && Severity::of(&verdict) == Severity::Violated;
                if is_refuted && (is_long || end_seq.is_none()) {
                    verdict.at = self.evidence_time(&verdict).map(|at| at.min(source.now));
                }
                match tracker.cluster.and_then(|cluster| source.scenario.cluster(cluster)) {
                    Some(cluster) => attribute_to_cluster(verdict, &cluster.name),
                    None => verdict,
                }
            };
            // Of several maxima the last is chosen, so reversing selects the first such cluster.
            let worst = trackers.iter().rev().map(verdict_of).max_by_key(Severity::of);
            verdicts.extend(worst.filter(|verdict| is_explicit || !verdict.is_untested()));
        }
        verdicts
    }

    /// The time by which all the evidence for a verdict had occurred.
    fn evidence_time(&self, verdict: &Verdict) -> Option<Time> {
        Some(self.event_times.as_ref()?.time_of(*verdict.evidence.iter().max()?))
    }
}

/// Passes a result that is neither undefined nor doubtful to the tracker's monitors, unless the
/// state is no evidence for it. `seq` is the event that led to the state.
fn record_result(
    tracker: &mut Tracker,
    source: &MetricSource<'_>,
    assertion: &Assertion,
    seq: u32,
    holds: bool,
) {
    let Tracker { monitor, optimistic_monitor, .. } = tracker;
    let resolved = tracker.resolved.as_deref();
    let operator = monitor.operator();
    let window = recovery_window(monitor);
    if !is_evidence(source, operator, assertion, resolved, holds) {
        tracker.has_held_vacuously |= holds && resolved.is_some();
        return;
    }
    let is_in_flight =
        !holds && resolved.is_some_and(|invariant| invariant.awaits_work_in_flight(source));
    // Work in flight is no violation, but neither does it show a recovery. The monitor
    // therefore keeps its previous value wherever a false one would decide the verdict.
    if is_in_flight && must_hold_at(monitor, source.now) {
        optimistic_monitor.observe(source.now, seq, /* holds */ true);
        return;
    }
    if operator == TemporalOperator::Always && !holds {
        let measured = measure(source, assertion, resolved);
        tracker.first_violation.get_or_insert_with(|| measured.into());
    }
    monitor.observe(source.now, seq, holds);
    if let Some(deadline) = window.map(RecoveryWindow::end) {
        let may_hold = holds
            || is_in_flight
            || resolved.is_some_and(|invariant| invariant.may_have_recovered(source, deadline));
        optimistic_monitor.observe(source.now, seq, may_hold);
    }
}

fn has_temporal_operator(expectation: &Expectation) -> bool {
    expectation.quantifier != scenario::TemporalQuantifier::AtEnd
}

/// Returns `None` unless the monitor's operator is `eventually`.
fn recovery_window(monitor: &PropertyMonitor) -> Option<RecoveryWindow> {
    let TemporalOperator::Eventually(within) = monitor.operator() else { return None };
    Some(RecoveryWindow { last_fault: monitor.last_fault(), within })
}

/// Whether the monitor's temporal operator requires its assertion to hold at the time `now`.
fn must_hold_at(monitor: &PropertyMonitor, now: Time) -> bool {
    match monitor.operator() {
        TemporalOperator::Always => true,
        TemporalOperator::Eventually(Some(within)) => now > monitor.last_fault() + within,
        TemporalOperator::Eventually(None)
        | TemporalOperator::Sometimes
        | TemporalOperator::AtEnd => false,
    }
}

/// Whether a state in which the assertion evaluated to `holds` counts for the temporal operator.
fn is_evidence(
    source: &MetricSource<'_>,
    operator: TemporalOperator,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
    holds: bool,
) -> bool {
    if assertion::awaits_first_latency(source, assertion, holds)
        || operands(assertion).any(|metric| source.is_starting_up(metric))
    {
        return false;
    }
    // A throughput that rests on a few answers may be far off. One such sample could decide
    // `always` or `sometimes`, whereas `eventually` tolerates early states.
    if !matches!(operator, TemporalOperator::Eventually(_))
        && operands(assertion).any(|metric| source.is_early_throughput(metric))
    {
        return false;
    }
    match (operator, resolved) {
        // One state decides `sometimes`, so that state must have exercised the assertion. Every
        // safety invariant is true before anything has happened.
        (TemporalOperator::Sometimes, Some(invariant)) => {
            !holds || invariant.first_vacuous_cluster(source).is_none()
        }
        (TemporalOperator::Sometimes, None) => metric_vacuous_reason(source, assertion).is_none(),
        // The verdict checks whether the whole run exercised the assertion.
        (_, Some(_)) => true,
        (TemporalOperator::Always, None) if holds => true,
        (_, None) => !operands(assertion).any(|metric| source.is_placeholder(metric)),
    }
}

/// Whether an assertion may depend on `cluster`. That is so unless all of its subjects lie in other
/// clusters.
fn concerns(scenario: &Scenario, assertion: &Assertion, cluster: usize) -> bool {
    let is_included = |subject: &Option<String>| {
        // A subject such as `a.n1` lies in cluster `a`.
        let prefix = subject.as_deref().and_then(|subject| subject.split('.').next());
        let named = scenario.cluster_names().position(|name| Some(name) == prefix);
        named.is_none_or(|named| named == cluster)
    };
    match assertion {
        Assertion::Invariant(_, subject) => is_included(subject),
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
            is_included(&metric.subject) || is_included(&other.subject)
        }
        Assertion::Metric { metric, .. } => is_included(&metric.subject),
    }
}

/// The operator with which an expectation is monitored, which may differ from the one written.
fn temporal_operator(
    expectation: &Expectation,
    resolved: Option<&ResolvedInvariant>,
) -> TemporalOperator {
    match expectation.quantifier {
        // `unchecked_past` decides what the one result says about the temporal operator.
        _ if resolved.is_some_and(|resolved| resolved.invariant.kind().is_checked_once()) => {
            TemporalOperator::AtEnd
        }
        // `AtEnd` is the parser's default, but most invariants must hold throughout the run.
        scenario::TemporalQuantifier::AtEnd
            if resolved.is_some_and(|resolved| !resolved.invariant.kind().is_checked_at_end()) =>
        {
            TemporalOperator::Always
        }
        scenario::TemporalQuantifier::AtEnd => TemporalOperator::AtEnd,
        scenario::TemporalQuantifier::Always => TemporalOperator::Always,
        scenario::TemporalQuantifier::Sometimes => TemporalOperator::Sometimes,
        scenario::TemporalQuantifier::Eventually(within) => TemporalOperator::Eventually(within),
    }
}

/// Whether the assertion is vacuous without client operations.
#[must_use]
pub fn requires_operations(labs: Registry, assertion: &Assertion) -> bool {
    let is_operation_metric = |keyword: &str| {
        contains_keyword(client::keywords::METRICS, keyword)
            || scenario::keywords::find_metric(labs, keyword)
                .is_some_and(|metric| metric.requires_operations)
    };
    match assertion {
        // Not every invariant needs operations: `durable`, for example, also checks preloaded keys.
        Assertion::Invariant(keyword, _) => {
            labs.invariant(keyword).is_some_and(|invariant| invariant.requires_operations())
        }
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
            is_operation_metric(&metric.keyword) || is_operation_metric(&other.keyword)
        }
        Assertion::Metric { metric, .. } => is_operation_metric(&metric.keyword),
    }
}

/// Explains why `eventually` is untested on an invariant that covers the run as a whole. Such an
/// invariant neither forgets a violation nor knows whether it was exercised after a deadline.
pub(super) fn untracked_recovery(
    expectation: &Expectation,
    has_held: bool,
) -> Option<&'static str> {
    let scenario::TemporalQuantifier::Eventually(within) = expectation.quantifier else {
        return None;
    };
    if has_held {
        within.map(|_| {
            "The invariant judges the run as a whole, so it cannot confirm a deadline. Expect it \
             without `eventually`"
        })
    } else {
        Some(
            "The invariant was violated, and since it judges the run as a whole, it cannot show \
             whether the violations stopped. Expect it without `eventually`",
        )
    }
}

/// Explains the lack of a verdict in a truncated run.
#[must_use]
pub fn undecided_reason(truncated: &Truncation, so_far: &str) -> String {
    format!("Undecided. {} {so_far}", truncated.message())
}
