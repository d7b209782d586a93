//! Evaluates a scenario's expectations during a run and produces verdicts with evidence.
//!
//! An assertion's *subject* is the name in parentheses, such as the cluster `a` in `moved(a)`. A
//! lab may have one combined invariant, whose *conjuncts* are all its other invariants. An
//! assertion is *vacuous* if nothing in the run exercised it.
//!
//! An *expectation* is an `expect` line: an assertion (an invariant or a metric comparison) with a
//! temporal operator and an optional negation. A *decision* is the result before negation. A run is
//! *truncated* if a resource limit stopped it early. `MetricSource` is a view of the run's state.

use super::metric_source::{MetricSource, Number};
use super::run::Truncation;
use super::view_model::{Verdict, VerdictBasis};
use crate::client;
use crate::lab::Registry;
use crate::lab::metrics::ClusterMetrics;
use crate::lab::{ErasedCheckInput, InvariantRef};
use crate::scenario::{self, Assertion, Comparison, Expectation, Expected, Scenario};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_check::{PropertyMonitor, TemporalOperator};

/// An expectation's invariant, looked up once in the registry.
#[derive(Clone, Debug)]
struct ResolvedInvariant {
    invariant: InvariantRef,
    /// The targeted clusters that define the invariant.
    cluster_ids: Vec<usize>,
}

impl ResolvedInvariant {
    /// Returns `None` for a metric assertion.
    fn new(scenario: &Scenario, assertion: &Assertion) -> Option<Self> {
        let Assertion::Invariant(keyword, subject) = assertion else { return None };
        let names = scenario.cluster_names().enumerate();
        let targets =
            names.filter(|(_, name)| subject.as_deref().is_none_or(|subject| subject == *name));
        let supporting =
            targets.map(|(index, _)| index).filter(|index| scenario.has_invariant(*index, keyword));
        Some(Self {
            invariant: scenario.labs.invariant(keyword)?,
            cluster_ids: supporting.collect(),
        })
    }

    /// The state to check in each targeted cluster. `source.monitors` holds each cluster's
    /// lab-specific invariant state, and is unrelated to the temporal monitors below.
    fn inputs<'s>(&self, source: &MetricSource<'s>) -> impl Iterator<Item = ErasedCheckInput<'s>> {
        let (monitors, metrics, scenario) = (source.monitors, source.metrics, source.scenario);
        self.cluster_ids.iter().filter_map(move |index| {
            let replicas =
                scenario.clusters.get(*index).map_or(1, |spec| spec.common.replicas as usize);
            let monitor = monitors.get(*index)?.as_ref()?;
            let (metrics, now) = (metrics.clusters().get(*index)?, source.now);
            let (world, nodes, cluster_index) = (source.world, source.nodes, *index);
            Some(ErasedCheckInput { monitor, metrics, world, nodes, cluster_index, replicas, now })
        })
    }

    /// Whether the invariant holds so far; `None` if no cluster defines it.
    fn holds(&self, source: &MetricSource<'_>) -> Option<bool> {
        let mut inputs = self.inputs(source).peekable();
        inputs.peek()?;
        Some(inputs.all(|cluster| self.invariant.holds(&cluster)))
    }

    /// The index of the first cluster that has not exercised the invariant, with the reason.
    fn first_vacuous_cluster(&self, source: &MetricSource<'_>) -> Option<(usize, String)> {
        let invariant = &self.invariant;
        let applies_nowhere = !self.inputs(source).any(|input| invariant.is_applicable(&input));
        let inputs = self.cluster_ids.iter().zip(self.inputs(source));
        let mut relevant =
            inputs.filter(|(_, input)| applies_nowhere || invariant.is_applicable(input));
        relevant.find_map(|(index, input)| {
            let reason = invariant.vacuous_reason(&input)?;
            let detail = invariant.vacuous_detail(&input);
            Some((*index, detail.map_or(reason.into(), |detail| format!("{reason} ({detail})"))))
        })
    }

    fn describe(&self, source: &MetricSource<'_>) -> String {
        let inputs: Vec<ErasedCheckInput<'_>> = self.inputs(source).collect();
        match inputs.is_empty() {
            true => String::from("undefined"),
            false => self.invariant.describe(&inputs, source.nodes),
        }
    }

    fn evidence(&self, source: &MetricSource<'_>) -> Vec<u32> {
        let inputs: Vec<ErasedCheckInput<'_>> = self.inputs(source).collect();
        self.invariant.evidence(&inputs)
    }
}

#[derive(Clone, Debug, Default)]
pub struct ExpectationChecker {
    /// The labs' implicit expectations, which follow the scenario's own.
    implicit: Rc<[Expectation]>,
    /// One per expectation; tracks its temporal operator, such as `always`.
    temporal_monitors: Vec<PropertyMonitor>,
    /// One entry per expectation; `None` for metric assertions.
    resolved_invariants: Rc<[Option<ResolvedInvariant>]>,
    /// Expectation index and measurement at the first violation of each `always` expectation.
    first_violations: Vec<(usize, Rc<str>)>,
    /// Time and sequence number of the last event observed.
    last_observed: (Time, u32),
}

impl ExpectationChecker {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        let implicit: Rc<[_]> = scenario.implicit_expectations().into();
        let expectations = scenario.expectations.iter().chain(&*implicit);
        let resolved_invariants: Rc<[_]> = expectations
            .clone()
            .map(|expectation| ResolvedInvariant::new(scenario, &expectation.assertion))
            .collect();
        let monitors = expectations.zip(resolved_invariants.iter());
        let monitors = monitors.map(|(expectation, resolved)| {
            PropertyMonitor::new(temporal_operator(expectation, resolved.as_ref()))
        });
        Self {
            temporal_monitors: monitors.collect(),
            resolved_invariants,
            implicit,
            first_violations: Vec::new(),
            last_observed: (Time::ZERO, 0),
        }
    }

    /// Restarts the deadlines of the `eventually` expectations that a fault in `cluster` concerns.
    /// `None` stands for a fault that belongs to no cluster, such as a partition.
    pub fn record_fault(&mut self, scenario: &Scenario, cluster: Option<usize>, at: Time) {
        for (monitor, expectation) in self.temporal_monitors.iter_mut().zip(&scenario.expectations)
        {
            if cluster.is_none_or(|cluster| concerns(scenario, &expectation.assertion, cluster)) {
                monitor.record_fault(at);
            }
        }
    }

    /// Lets `eventually` expectations with a deadline observe the initial state. Otherwise one that
    /// is true from the start would count as satisfied only from the first event.
    pub fn observe_initial(&mut self, source: MetricSource<'_>) {
        let assertions = self.resolved_invariants.iter().zip(&source.scenario.expectations);
        for (monitor, (resolved, expectation)) in self.temporal_monitors.iter_mut().zip(assertions)
        {
            if matches!(monitor.operator(), TemporalOperator::Eventually(Some(_))) {
                let result = evaluate(&source, &expectation.assertion, resolved.as_ref());
                monitor.observe(source.now, /* seq */ 0, result != Some(false));
            }
        }
    }

    /// Re-evaluates the expectations after event `seq`.
    pub fn observe(&mut self, source: MetricSource<'_>, seq: u32) {
        let now = source.now;
        self.last_observed = (now, seq);
        let expectations = source.scenario.expectations.iter().chain(&*self.implicit);
        let assertions = self.resolved_invariants.iter().zip(expectations);
        for (index, (monitor, (resolved, expectation))) in
            self.temporal_monitors.iter_mut().zip(assertions).enumerate()
        {
            // End-of-run expectations are evaluated only in `verdicts`.
            // Keys are preloaded one replica at a time, so an invariant about the final state, such
            // as `replicated`, is not judged until the run has begun.
            let is_preloading = now == Time::ZERO
                && monitor.operator() == TemporalOperator::Always
                && resolved.as_ref().is_some_and(|found| found.invariant.is_checked_at_end());
            if monitor.operator() != TemporalOperator::AtEnd && !is_preloading {
                let result = evaluate(&source, &expectation.assertion, resolved.as_ref());
                // An undefined metric neither violates nor witnesses an assertion.
                let is_satisfied = match monitor.operator() {
                    // Every safety invariant is true before anything has happened.
                    TemporalOperator::Sometimes => {
                        result == Some(true)
                            && resolved.as_ref().is_none_or(|invariant| {
                                invariant.first_vacuous_cluster(&source).is_none()
                            })
                    }
                    TemporalOperator::Always
                    | TemporalOperator::Eventually(_)
                    | TemporalOperator::AtEnd => result != Some(false),
                };
                let is_first_violation = !is_satisfied
                    && monitor.operator() == TemporalOperator::Always
                    && monitor.decision(/* ended */ None).is_none();
                if is_first_violation {
                    let measured =
                        format_measurement(&source, &expectation.assertion, resolved.as_ref());
                    self.first_violations.push((index, measured.into()));
                }
                monitor.observe(now, seq, is_satisfied);
            }
        }
    }

    /// The conjuncts of an expectation that hold only vacuously, each with the reason.
    #[must_use]
    pub fn vacuous_conjuncts(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
    ) -> Vec<(&'static str, &'static str)> {
        self.map_conjuncts(source, expectation_index, |invariant, cluster| {
            invariant.vacuous_reason(cluster)
        })
    }

    /// Applies `find` to each conjunct in each cluster. Returns the distinct results with the
    /// conjuncts' names.
    fn map_conjuncts<F: PartialEq>(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
        find: impl Fn(InvariantRef, &ErasedCheckInput<'_>) -> Option<F>,
    ) -> Vec<(&'static str, F)> {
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
                let result = source
                    .scenario
                    .labs
                    .invariant(conjunct)
                    .and_then(|invariant| find(invariant, &cluster));
                let result = result
                    .map(|result| (conjunct, result))
                    .filter(|result| !found.contains(result));
                found.extend(result);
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
            &expectation.assertion,
            self.resolved_invariants.get(expectation_index)?.as_ref(),
        )
    }

    #[must_use]
    pub fn violated_conjuncts(
        &self,
        source: &MetricSource<'_>,
        expectation_index: usize,
    ) -> Vec<&'static str> {
        let violated = self.map_conjuncts(source, expectation_index, |invariant, cluster| {
            (!invariant.holds(cluster)).then_some(())
        });
        violated.into_iter().map(|(conjunct, ())| conjunct).collect()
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
        let ended = ended && truncated.is_none();
        let (_, last_seq) = self.last_observed;
        let expectations = source.scenario.expectations.iter().chain(&*self.implicit);
        let assertions = self.resolved_invariants.iter().zip(expectations);
        let explicit_count = source.scenario.expectations.len();
        let pairs = self.temporal_monitors.iter().zip(assertions);
        pairs
            .enumerate()
            .filter(|(index, (monitor, _))| {
                *index < explicit_count || ended || monitor.decision(None).is_some()
            })
            .map(|(expectation_index, (monitor, (resolved, expectation)))| {
                let (mut monitor, resolved) = (monitor.clone(), resolved.as_ref());
                let holds_now = evaluate(source, &expectation.assertion, resolved);
                if monitor.operator() == TemporalOperator::AtEnd {
                    monitor.observe(source.now, last_seq, holds_now == Some(true));
                }
                let end = ended.then_some((source.now, last_seq));
                let mut decision = monitor.decision(end);
                if holds_now.is_none() && ended {
                    // An undefined assertion fails, negated or not. Setting `holds` to `negated`
                    // makes the comparison below false in both cases.
                    decision = decision.map(|decision| shardlab_check::Decision {
                        holds: expectation.negated,
                        ..decision
                    });
                }
                let mut holds = decision.map(|decision| decision.holds != expectation.negated);
                // If the invariant held but any targeted cluster never exercised it, the
                // expectation fails as vacuous, negated or not. A violation in any cluster takes
                // precedence.
                let holds_before_negation = decision.is_some_and(|decision| decision.holds);
                let vacuous_cluster = resolved
                    .filter(|_| ended && holds_before_negation)
                    .and_then(|resolved| resolved.first_vacuous_cluster(source));
                // Any comparison of a metric without samples is vacuous too.
                let no_samples_reason = metric_vacuous_reason(source, &expectation.assertion);
                let vacuous = vacuous_cluster.as_ref().map(|(_, reason)| reason.as_str());
                let vacuous = vacuous.or(no_samples_reason.filter(|_| ended));
                // Name the cluster if there are several.
                let in_cluster = vacuous_cluster
                    .as_ref()
                    .filter(|_| resolved.is_some_and(|resolved| resolved.cluster_ids.len() > 1))
                    .and_then(|(cluster, _)| source.scenario.cluster(*cluster))
                    .filter(|spec| !spec.name.is_empty())
                    .map_or_else(String::new, |spec| format!(" in cluster {}", spec.name));
                if vacuous.is_some() {
                    holds = Some(false);
                }
                let measured = match no_samples_reason {
                    Some(_) if holds_now.is_none() => String::from("no samples"),
                    _ => format_measurement(source, &expectation.assertion, resolved),
                };
                let first_violation =
                    self.first_violations.iter().find(|(index, _)| *index == expectation_index);
                let first_violation =
                    first_violation.map(|(_, measured)| &**measured).filter(|it| *it != measured);
                // Report the first violation's measurement for a metric, or for an invariant that
                // holds again. An invariant that is still violated is described as it is now.
                let first_violation =
                    first_violation.filter(|_| resolved.is_none() || holds_now == Some(true));
                let mut evidence = evidence(source, &expectation.assertion, resolved);
                if evidence.is_empty() {
                    // Fall back to the deciding event, unless it was the end of the run that
                    // decided.
                    let at_event = decision.filter(|it| end != Some((it.at, it.seq)));
                    evidence.extend(at_event.map(|decision| decision.seq));
                }
                let (labs, assertion) = (source.scenario.labs, &expectation.assertion);
                let description = keyword_description(labs, assertion);
                // The reason without its leading measurement; set only for a plain decided verdict.
                let mut short_reason = None;
                let reason = match (monitor.operator(), decision) {
                    _ if let Some(cause) = vacuous => {
                        let problem = match resolved {
                            Some(_) => format!("The invariant was never exercised{in_cluster}"),
                            None => String::from("The metric has no samples"),
                        };
                        format!("{problem}: {cause}. This does not count as a pass.")
                    }
                    // The final value may differ from the one that decided the verdict.
                    (TemporalOperator::Always, Some(decision))
                        if let Some(value) = first_violation =>
                    {
                        let at = Duration(decision.at.0);
                        format!("Measured {value} at {at}. Now {measured}: {description}.")
                    }
                    (TemporalOperator::Sometimes, Some(decision))
                        if decision.holds && holds_now == Some(false) =>
                    {
                        let at = Duration(decision.at.0);
                        format!("Satisfied at {at}. Now {measured}: {description}.")
                    }
                    (TemporalOperator::Eventually(Some(within)), Some(decision))
                        if !decision.holds && monitor.is_late() =>
                    {
                        let (at, fault_at) = (Duration(decision.at.0), monitor.last_fault());
                        let origin = match fault_at {
                            Time::ZERO => String::from("the start"),
                            _ => format!("the last fault at {}", Duration(fault_at.0)),
                        };
                        let delay = decision.at.since(fault_at);
                        format!(
                            "Satisfied only since {at}, {delay} after {origin}, and not within \
                             {within}. Now {measured}: {description}."
                        )
                    }
                    _ => {
                        let is_undefined = holds_now.is_none() && no_samples_reason.is_none();
                        let reason =
                            default_reason(labs, assertion, &measured, holds, is_undefined);
                        if holds.is_some() && !is_undefined {
                            short_reason = Some(describe_assertion(labs, assertion));
                        }
                        match truncated.filter(|_| holds.is_none()) {
                            Some(truncated) => undecided_reason(&truncated, &reason),
                            None => reason,
                        }
                    }
                };
                Verdict {
                    text: expectation.text.clone(),
                    span: expectation.span,
                    negated: expectation.negated,
                    holds,
                    reason,
                    short_reason,
                    measured: first_violation.map_or(measured.clone(), String::from),
                    at: decision.map(|decision| decision.at),
                    evidence,
                    basis: match holds_now {
                        // The metric or invariant is undefined in this scenario.
                        None if no_samples_reason.is_none() => VerdictBasis::UnknownName,
                        _ if vacuous.is_some() => VerdictBasis::Vacuous,
                        _ if holds.is_none() && truncated.is_some() => VerdictBasis::Truncated,
                        _ => VerdictBasis::Measured,
                    },
                }
            })
            .enumerate()
            .filter(|(index, verdict)| *index < explicit_count || !verdict.is_untested())
            .map(|(_, verdict)| verdict)
            .collect()
    }
}

/// Whether an assertion may depend on `cluster`, because it does not name only other clusters.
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

fn temporal_operator(
    expectation: &Expectation,
    resolved: Option<&ResolvedInvariant>,
) -> TemporalOperator {
    match expectation.quantifier {
        // `AtEnd` is the parser's default, but most invariants must hold throughout the run.
        scenario::TemporalQuantifier::AtEnd
            if resolved.is_some_and(|resolved| !resolved.invariant.is_checked_at_end()) =>
        {
            TemporalOperator::Always
        }
        scenario::TemporalQuantifier::AtEnd => TemporalOperator::AtEnd,
        scenario::TemporalQuantifier::Always => TemporalOperator::Always,
        scenario::TemporalQuantifier::Sometimes => TemporalOperator::Sometimes,
        scenario::TemporalQuantifier::Eventually(within) => TemporalOperator::Eventually(within),
    }
}

/// Whether a value equal to the bound satisfies the comparison.
fn is_inclusive(comparison: Comparison) -> bool {
    match comparison {
        Comparison::AtMost | Comparison::Equal | Comparison::AtLeast | Comparison::InRange => true,
        Comparison::Less | Comparison::NotEqual | Comparison::Greater => false,
    }
}

/// Evaluates an assertion on the current state. `None` if its subject or metric is undefined.
fn evaluate(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
) -> Option<bool> {
    match assertion {
        Assertion::Invariant(..) => resolved?.holds(source),
        Assertion::Metric { metric, comparison, expected } => {
            let number = source.evaluate(metric)?.millionths;
            let compare_with = |other: i64| match comparison {
                Comparison::Less => number < other,
                Comparison::AtMost => number <= other,
                Comparison::Equal => number == other,
                Comparison::NotEqual => number != other,
                Comparison::AtLeast => number >= other,
                Comparison::Greater => number > other,
                // Always paired with `Expected::Range`, which is handled below.
                Comparison::InRange => false,
            };
            Some(match expected {
                Expected::Number(other) => compare_with(*other),
                Expected::Metric(other) => compare_with(source.evaluate(other)?.millionths),
                Expected::Range(low, high) => (*low..=*high).contains(&number),
            })
        }
    }
}

/// The reason a metric assertion is vacuous, if either operand has no samples.
fn metric_vacuous_reason(source: &MetricSource<'_>, assertion: &Assertion) -> Option<&'static str> {
    match assertion {
        Assertion::Invariant(..) => None,
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
            source.vacuous_reason(metric).or_else(|| source.vacuous_reason(other))
        }
        Assertion::Metric { metric, .. } => source.vacuous_reason(metric),
    }
}

fn subject_metrics<'s>(
    source: &MetricSource<'s>,
    subject: Option<&str>,
) -> impl Iterator<Item = &'s ClusterMetrics> {
    let named = source.scenario.cluster_names().zip(source.metrics.clusters());
    named
        .filter(move |(cluster, _)| subject.is_none_or(|name| *cluster == name))
        .map(|(_, metrics)| metrics)
}

fn format_measurement(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
) -> String {
    match assertion {
        Assertion::Metric { metric, comparison, expected } => {
            let value = source.evaluate(metric);
            // Rounding can make a value look equal to the bound. If an equal value would give the
            // opposite result, print enough digits to tell them apart.
            let format_against_bound = |number: Option<Number>, bound: Option<i64>| {
                let bound = bound.filter(|_| {
                    evaluate(source, assertion, resolved) != Some(is_inclusive(*comparison))
                });
                let format_number = |number: Number| match bound {
                    Some(bound) => number.format_distinct_from(bound),
                    None => number.format(),
                };
                number.map_or_else(|| String::from("undefined"), format_number)
            };
            match expected {
                Expected::Metric(other) => {
                    let other = source.evaluate(other);
                    let millionths =
                        |number: Option<Number>| number.map(|number| number.millionths);
                    format!(
                        "{} vs {}",
                        format_against_bound(value, millionths(other)),
                        format_against_bound(other, millionths(value))
                    )
                }
                Expected::Number(other) => format_against_bound(value, Some(*other)),
                Expected::Range(low, high) => {
                    let below = value.is_some_and(|value| value.millionths < *low);
                    format_against_bound(value, Some(if below { *low } else { *high }))
                }
            }
        }
        Assertion::Invariant(..) => {
            resolved.map_or_else(|| String::from("undefined"), |resolved| resolved.describe(source))
        }
    }
}

/// Sequence numbers of the events that best support the verdict.
fn evidence(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
) -> Vec<u32> {
    let metric = match assertion {
        Assertion::Invariant(..) => {
            return resolved.map_or_else(Vec::new, |resolved| resolved.evidence(source));
        }
        Assertion::Metric { metric, .. } => metric,
    };
    let inputs = subject_metrics(source, metric.subject.as_deref());
    let mut events: Vec<u32> =
        inputs.flat_map(|metrics| metrics.evidence(&metric.keyword)).collect();
    events.sort();
    events
}

/// Whether the assertion is vacuous without client operations.
#[must_use]
pub fn requires_operations(labs: Registry, assertion: &Assertion) -> bool {
    let is_operation_metric = |keyword: &str| {
        client::keywords::METRICS.iter().any(|(known, _)| *known == keyword)
            || labs.keywords(|lab| lab.operation_metrics).any(|metric| metric == keyword)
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

fn keyword_description(labs: Registry, assertion: &Assertion) -> &'static str {
    let matches = |(known, _): &(&str, &str)| *known == assertion_keyword(assertion);
    let description = match assertion {
        Assertion::Invariant(..) => scenario::keywords::invariants(labs).find(matches),
        Assertion::Metric { .. } => scenario::keywords::metrics(labs).find(matches),
    };
    description.map_or("", |(_, description)| description)
}

fn assertion_keyword(assertion: &Assertion) -> &str {
    match assertion {
        Assertion::Invariant(invariant, _) => invariant,
        Assertion::Metric { metric, .. } => &metric.keyword,
    }
}

/// Explains the lack of a verdict in a truncated run.
#[must_use]
pub fn undecided_reason(truncated: &Truncation, so_far: &str) -> String {
    format!("Undecided. {} {so_far}", truncated.message())
}

fn default_reason(
    labs: Registry,
    assertion: &Assertion,
    measured: &str,
    holds: Option<bool>,
    is_undefined: bool,
) -> String {
    if is_undefined {
        return match assertion_keyword(assertion) {
            // These metrics measure a node's processing queue and utilization.
            keyword @ ("queue" | "busy") => format!(
                "`{keyword}` is undefined because processing takes no time. Set a cost, such as \
                 `node message 50us`."
            ),
            "nic-queue" => String::from(
                "`nic-queue` is undefined because no network card has a rate limit. Set one, \
                 such as `node nic 10MB/s`.",
            ),
            invariant if matches!(assertion, Assertion::Invariant(_, Some(_))) => {
                format!("No cluster of that name defines the invariant `{invariant}`.")
            }
            keyword => format!("`{keyword}` is undefined in this scenario."),
        };
    }
    match holds {
        None => format!("So far {measured}: {}.", keyword_description(labs, assertion)),
        Some(_) if matches!(assertion, Assertion::Invariant(..)) => {
            format!("Measured: {measured}. {}", describe_assertion(labs, assertion))
        }
        Some(_) => format!("Measured {measured}: {}", describe_assertion(labs, assertion)),
    }
}

/// The description that follows the measurement in a verdict's reason.
fn describe_assertion(labs: Registry, assertion: &Assertion) -> String {
    let prefix = if matches!(assertion, Assertion::Invariant(..)) { "Invariant: " } else { "" };
    format!("{prefix}{}.", keyword_description(labs, assertion))
}
