//! Evaluates an assertion on one state of a run, without its temporal operator or negation.
//!
//! An assertion names an invariant or compares a metric. An invariant must hold in every cluster
//! that it targets. A metric is usually combined across clusters and then compared once, unless it
//! describes a single row or statement. Either kind may be undefined, which differs from false.
//!
//! The truth value alone can mislead, because a metric only covers the requests that have ended.
//! For example, a database answers one request in 2 ms and then crashes with six more waiting.
//! `p99 < 1s` is true, but only because the slow requests are missing from it. This module
//! therefore also works out what a result depends on: `bounded_operands` finds the operands that
//! would overturn it by growing, and `stalled_operand` repeats the comparison with the worst
//! outcome of the waiting requests. The module `verdict` reports such a fragile result as untested.
//!
//! Metrics are compared exactly, as integers in millionths of their unit. Only the text of a
//! measurement is rounded. The `result` of a query need not fit that form, so `query_results`
//! compares it.

use super::query_results;
use crate::client::recovery::RecoveryWindow;
use crate::lab::metrics::ClusterMetrics;
use crate::lab::{Coverage, ErasedCheckInput, InvariantRef};
use crate::scenario::{
    Assertion, Comparison, Expectation, Expected, MetricName, Scenario, TemporalQuantifier,
};
use crate::session::metric_source::{MetricSource, Number};
use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::number::Amount;

/// A cluster that has not exercised an invariant.
pub(super) struct VacuousCluster {
    pub(super) index: usize,
    pub(super) reason: String,
}

/// An expectation's invariant, looked up once in the registry.
#[derive(Clone, Debug)]
pub(super) struct ResolvedInvariant {
    pub(super) invariant: InvariantRef,
    /// The targeted clusters that define the invariant.
    pub(super) cluster_ids: Vec<usize>,
    /// Whether the expectation uses `eventually` or `sometimes`, which forgive earlier violations.
    allows_recovery: bool,
}

impl ResolvedInvariant {
    /// Returns `None` for a metric assertion.
    pub(super) fn new(scenario: &Scenario, expectation: &Expectation) -> Option<Self> {
        let Assertion::Invariant(keyword, subject) = &expectation.assertion else { return None };
        let names = scenario.cluster_names().enumerate();
        let targets =
            names.filter(|(_, name)| subject.as_deref().is_none_or(|subject| subject == *name));
        let supporting =
            targets.map(|(index, _)| index).filter(|index| scenario.has_invariant(*index, keyword));
        Some(Self {
            invariant: scenario.labs.invariant(keyword)?,
            cluster_ids: supporting.collect(),
            allows_recovery: matches!(
                expectation.quantifier,
                TemporalQuantifier::Eventually(_) | TemporalQuantifier::Sometimes
            ),
        })
    }

    /// The same invariant in one of its clusters.
    pub(super) fn in_cluster(&self, cluster: usize) -> Self {
        Self { cluster_ids: Vec::from([cluster]), ..self.clone() }
    }

    /// The state to check in each targeted cluster. `source.monitors` holds each cluster's
    /// lab-specific invariant state, and is unrelated to the temporal monitors.
    pub(super) fn inputs<'s>(
        &self,
        source: &MetricSource<'s>,
    ) -> impl Iterator<Item = ErasedCheckInput<'s>> {
        let (monitors, metrics, scenario) = (source.monitors, source.metrics, source.scenario);
        self.cluster_ids.iter().filter_map(move |index| {
            let common = &scenario.clusters.get(*index)?.common;
            let replicas = common.replicas as usize;
            let attempt_timeout = common.timeouts.attempt;
            let monitor = monitors.get(*index)?.as_ref()?;
            let (metrics, now) = (metrics.clusters().get(*index)?, source.now);
            let (world, nodes, cluster_index) = (source.world, source.nodes, *index);
            Some(ErasedCheckInput {
                monitor,
                metrics,
                latency: source.latencies.get(*index),
                world,
                nodes,
                cluster_index,
                replicas,
                attempt_timeout,
                planned_operations: source.planned_operations.get(*index)?,
                now,
            })
        })
    }

    /// Whether all targeted clusters satisfy `predicate`; `None` if there are none.
    fn in_every_cluster(
        &self,
        source: &MetricSource<'_>,
        predicate: impl Fn(&ErasedCheckInput<'_>) -> bool,
    ) -> Option<bool> {
        let mut inputs = self.inputs(source).peekable();
        let has_clusters = inputs.peek().is_some();
        has_clusters.then(|| inputs.all(|cluster| predicate(&cluster)))
    }

    /// Whether the invariant holds so far; `None` if no cluster defines it.
    pub(super) fn holds(&self, source: &MetricSource<'_>) -> Option<bool> {
        self.in_every_cluster(source, |cluster| {
            if self.allows_recovery {
                self.invariant.holds_again(cluster)
            } else {
                self.invariant.holds(cluster)
            }
        })
    }

    /// Whether the invariant may hold again in every cluster, because the only evidence against it
    /// comes from operations that began before `deadline`.
    pub(super) fn may_have_recovered(&self, source: &MetricSource<'_>, deadline: Time) -> bool {
        self.inputs(source).all(|cluster| self.invariant.may_have_recovered(&cluster, deadline))
    }

    /// Whether every cluster shows a recovery; `None` if no cluster defines the invariant.
    pub(super) fn has_recovered(
        &self,
        source: &MetricSource<'_>,
        window: RecoveryWindow,
    ) -> Option<bool> {
        self.in_every_cluster(source, |cluster| self.invariant.has_recovered(cluster, window))
    }

    /// The reason why some cluster could not have shown a violation at or after `time`, if any.
    pub(super) fn unexercised_since(
        &self,
        source: &MetricSource<'_>,
        time: Time,
    ) -> Option<String> {
        self.inputs(source).find_map(|cluster| self.invariant.unexercised_since(&cluster, time))
    }

    /// The number of keys that one evaluation may examine. An invariant that is meant to be checked
    /// after every event keeps running totals, and so examines none.
    pub(super) fn examined_keys(&self, source: &MetricSource<'_>) -> u64 {
        if !self.invariant.kind().is_checked_at_end() {
            return 0;
        }
        self.inputs(source).map(|cluster| cluster.metrics.common.ledger.live_key_count()).sum()
    }

    /// Whether some clusters only await work in flight, and all others satisfy the invariant.
    pub(super) fn awaits_work_in_flight(&self, source: &MetricSource<'_>) -> bool {
        let invariant = &self.invariant;
        let (waiting, others): (Vec<_>, Vec<_>) =
            self.inputs(source).partition(|cluster| invariant.awaits_work_in_flight(cluster));
        !waiting.is_empty() && others.iter().all(|cluster| invariant.holds(cluster))
    }

    /// The reason why the state of some cluster neither violates nor satisfies the invariant.
    pub(super) fn doubt(&self, source: &MetricSource<'_>) -> Option<&'static str> {
        self.inputs(source).find_map(|cluster| self.invariant.doubt(&cluster))
    }

    /// Whether an earlier violation still counts against the invariant in some cluster.
    pub(super) fn was_violated(&self, source: &MetricSource<'_>) -> bool {
        self.inputs(source).any(|cluster| !self.invariant.holds(&cluster))
    }

    /// The first cluster that has not exercised the invariant.
    pub(super) fn first_vacuous_cluster(
        &self,
        source: &MetricSource<'_>,
    ) -> Option<VacuousCluster> {
        let mut first_inapplicable = None;
        let mut is_exercised_anywhere = false;
        for (&index, input) in self.cluster_ids.iter().zip(self.inputs(source)) {
            match self.invariant.coverage(&input) {
                Coverage::Exercised => is_exercised_anywhere = true,
                Coverage::Vacuous { reason, detail } => {
                    let reason =
                        detail.map_or(reason.into(), |detail| format!("{reason} ({detail})"));
                    return Some(VacuousCluster { index, reason });
                }
                Coverage::Inapplicable { reason } => {
                    first_inapplicable
                        .get_or_insert_with(|| VacuousCluster { index, reason: reason.into() });
                }
            }
        }
        // Clusters to which the invariant does not apply are ignored, unless it applies to none.
        if is_exercised_anywhere { None } else { first_inapplicable }
    }

    /// The invariant's own summary of what it found in the targeted clusters.
    pub(super) fn describe(&self, source: &MetricSource<'_>) -> String {
        let inputs: Vec<ErasedCheckInput<'_>> = self.inputs(source).collect();
        if inputs.is_empty() {
            String::from("undefined")
        } else {
            self.invariant.describe(&inputs, source.nodes)
        }
    }

    /// The sequence numbers of the events that the invariant cites.
    pub(super) fn evidence(&self, source: &MetricSource<'_>) -> Vec<u32> {
        let inputs: Vec<ErasedCheckInput<'_>> = self.inputs(source).collect();
        self.invariant.evidence(&inputs)
    }
}

/// Whether a value equal to the bound satisfies the comparison.
fn is_inclusive(comparison: Comparison) -> bool {
    match comparison {
        Comparison::AtMost | Comparison::Equal | Comparison::AtLeast | Comparison::InRange => true,
        Comparison::Less | Comparison::NotEqual | Comparison::Greater => false,
    }
}

/// Restricts a comparison of per-cluster metrics to the cluster that decides it. Such a comparison
/// must hold in every cluster, because a sum or maximum could hide one wrong value. A cluster in
/// which it is false therefore comes first, and then one in which it is undefined. Any other
/// assertion is returned unchanged.
pub(super) fn restrict_to_worst_cluster<'a>(
    source: &MetricSource<'_>,
    assertion: &'a Assertion,
) -> Cow<'a, Assertion> {
    let unchanged = Cow::Borrowed(assertion);
    let Assertion::Metric { metric, comparison, expected } = assertion else { return unchanged };
    if source.scenario.clusters.len() < 2
        || !operands(assertion).any(|name| source.is_per_cluster(name))
    {
        return unchanged;
    }
    let in_cluster = |cluster: &str| {
        let restrict =
            |name: &MetricName| source.restrict(name, cluster).unwrap_or_else(|| name.clone());
        let expected = match expected {
            Expected::Metric(other) => Expected::Metric(restrict(other)),
            Expected::Number(_) | Expected::Range(..) => expected.clone(),
        };
        Assertion::Metric { metric: restrict(metric), comparison: *comparison, expected }
    };
    let find_with_result = |result: Option<bool>| {
        let mut restricted = source.scenario.cluster_names().map(in_cluster);
        restricted.find(|candidate| evaluate(source, candidate, /* resolved */ None) == result)
    };
    find_with_result(Some(false)).or_else(|| find_with_result(None)).map_or(unchanged, Cow::Owned)
}

/// Evaluates an assertion on the current state. `None` if its subject or metric is undefined, or if
/// its operands are incomparable.
pub(super) fn evaluate(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
) -> Option<bool> {
    match assertion {
        Assertion::Invariant(..) => resolved?.holds(source),
        Assertion::Metric { .. } if query_results::involves_result(source, assertion) => {
            query_results::evaluate(source, assertion)
        }
        Assertion::Metric { .. } => {
            compare(assertion, &|name| source.evaluate(name).map(|number| number.millionths))
        }
    }
}

/// Evaluates a metric assertion on the values, in millionths, that `value_of` gives its operands.
fn compare(assertion: &Assertion, value_of: &dyn Fn(&MetricName) -> Option<i64>) -> Option<bool> {
    let Assertion::Metric { metric, comparison, expected } = assertion else { return None };
    let number = value_of(metric)?;
    let compare_with = |other: i64| comparison.accepts(number.cmp(&other));
    Some(match expected {
        Expected::Number(other) => compare_with(*other),
        Expected::Metric(other) => compare_with(value_of(other)?),
        Expected::Range(low, high) => (*low..=*high).contains(&number),
    })
}

/// Whether two operands measure the same requests at least in part, as `failed` and `failed(a)` do.
/// A stalled request cannot be assumed to raise only one of them.
fn shares_requests(left: &MetricName, right: &MetricName) -> bool {
    left.keyword == right.keyword
        && (left.subject.is_none() || right.subject.is_none() || left.subject == right.subject)
}

/// An operand whose stalled requests could still overturn the present result `holds`.
pub(super) fn stalled_operand<'a>(
    source: &MetricSource<'_>,
    assertion: &'a Assertion,
    holds: bool,
) -> Option<&'a MetricName> {
    // A result does not depend on other requests, and its rounded metric may compare differently.
    if query_results::involves_result(source, assertion) {
        return None;
    }
    // The final value may lie anywhere between the present one and the worst case, so testing these
    // two is not enough. For example, `failed = 3` is false with 0 failures and with 6, but would
    // be true if half of six stalled requests failed.
    let bound = match assertion {
        Assertion::Metric {
            expected: Expected::Number(bound) | Expected::Range(bound, _), ..
        } => Some(*bound),
        Assertion::Metric { .. } | Assertion::Invariant(..) => None,
    };
    let present_value = |name: &MetricName| source.evaluate(name).map(|number| number.millionths);
    let closest_to_bound = |name: &MetricName| {
        let (present, worst) = (present_value(name)?, source.worst_case(name)?);
        Some(bound?.clamp(present.min(worst), present.max(worst)))
    };
    // Suppose that the stalled requests of one operand end badly while the other keeps its value.
    operands(assertion).find(|stalled| {
        let worst_value = |name: &MetricName| {
            if shares_requests(name, stalled) {
                source.worst_case(name)
            } else {
                present_value(name)
            }
        };
        compare(assertion, &worst_value) == Some(!holds)
            || compare(assertion, &closest_to_bound) == Some(!holds)
    })
}

/// The reason a metric assertion is vacuous, if either operand has no samples.
pub(super) fn metric_vacuous_reason(
    source: &MetricSource<'_>,
    assertion: &Assertion,
) -> Option<&'static str> {
    operands(assertion).find_map(|metric| {
        source.unmeasured_reason(metric).or_else(|| source.vacuous_reason(metric))
    })
}

/// The metrics that an assertion compares. An invariant has none.
pub(super) fn operands(assertion: &Assertion) -> impl Iterator<Item = &MetricName> {
    let operands = match assertion {
        Assertion::Invariant(..) => [None, None],
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
            [Some(metric), Some(other)]
        }
        Assertion::Metric { metric, .. } => [Some(metric), None],
    };
    operands.into_iter().flatten()
}

/// The operands for which a higher value could overturn the result `holds`. For example, if
/// `p99 < 1s` is true, a higher `p99` could make it false, but if it is false, it stays false. The
/// result is reliable only if no slow or failed requests are missing from these operands.
pub(super) fn bounded_operands<'a>(
    source: &MetricSource<'_>,
    assertion: &'a Assertion,
    holds: bool,
) -> Vec<&'a MetricName> {
    let Assertion::Metric { metric, comparison, expected } = assertion else { return Vec::new() };
    let value_of = |name: &MetricName| source.evaluate(name).map(|number| number.millionths);
    let (highest_expected, right_operand) = match expected {
        Expected::Number(high) | Expected::Range(_, high) => (Some(*high), None),
        Expected::Metric(other) => (value_of(other), Some(other)),
    };
    // Growth can overturn an inequality only from the side that is now the smaller one. For an
    // equality or a range, the same goes for a side that has not yet passed the other.
    let (is_left_bounded, is_right_bounded) = match comparison {
        Comparison::Less | Comparison::AtMost => (holds, !holds),
        Comparison::Greater | Comparison::AtLeast => (!holds, holds),
        Comparison::Equal | Comparison::NotEqual | Comparison::InRange => {
            let value = value_of(metric);
            (value <= highest_expected, highest_expected <= value)
        }
    };
    let mut bounded = Vec::new();
    if is_left_bounded {
        bounded.push(metric);
    }
    if is_right_bounded {
        bounded.extend(right_operand);
    }
    bounded
}

/// Whether the result `holds` may change once the first request succeeds and shows its latency.
pub(super) fn awaits_first_latency(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    holds: bool,
) -> bool {
    let is_unfinished = |metric: &MetricName| source.is_unfinished_latency(metric);
    operands(assertion).any(is_unfinished)
        && bounded_operands(source, assertion, holds).into_iter().any(is_unfinished)
}

/// The metrics of the cluster named `subject`, or of all clusters for `None`.
fn subject_metrics<'s>(
    source: &MetricSource<'s>,
    subject: Option<&str>,
) -> impl Iterator<Item = &'s ClusterMetrics> {
    let named = source.scenario.cluster_names().zip(source.metrics.clusters());
    named
        .filter(move |(cluster, _)| subject.is_none_or(|name| *cluster == name))
        .map(|(_, metrics)| metrics)
}

/// The state of an assertion at one moment.
#[derive(Clone, Debug)]
pub(super) struct Measurement {
    /// For example `18.9 %`, `3 vs 5` for a comparison of two metrics, or a checker's finding.
    pub(super) text: String,
    /// See [`Operands::values`](crate::session::Operands::values).
    pub(super) values: Vec<Amount>,
}

pub(super) fn measure(
    source: &MetricSource<'_>,
    assertion: &Assertion,
    resolved: Option<&ResolvedInvariant>,
) -> Measurement {
    const UNDEFINED: &str = "undefined";
    let Assertion::Metric { metric, comparison, expected } = assertion else {
        let text = resolved.map_or_else(|| UNDEFINED.into(), |resolved| resolved.describe(source));
        return Measurement { text, values: Vec::new() };
    };
    let amounts = query_results::exact_amounts(source, assertion).unwrap_or_else(|| {
        // Rounding can make a value look equal to the bound. If an equal value would give the
        // opposite result, print enough digits to tell them apart.
        let must_look_distinct =
            evaluate(source, assertion, resolved) != Some(is_inclusive(*comparison));
        let against = |number: Option<Number>, bound: Option<i64>| {
            let text = match bound {
                Some(bound) if must_look_distinct => number?.format_distinct_from(bound),
                _ => number?.format(),
            };
            Some(Amount { number, text })
        };
        let value = source.evaluate(metric);
        let millionths = |number: Option<Number>| number.map(|number| number.millionths);
        match expected {
            Expected::Metric(other) => {
                let other = source.evaluate(other);
                Vec::from([against(value, millionths(other)), against(other, millionths(value))])
            }
            Expected::Number(bound) => Vec::from([against(value, Some(*bound))]),
            Expected::Range(low, high) => {
                let is_below = value.is_some_and(|value| value.millionths < *low);
                Vec::from([against(value, Some(if is_below { *low } else { *high }))])
            }
        }
    });
    let texts =
        amounts.iter().map(|amount| amount.as_ref().map_or(UNDEFINED, |amount| &amount.text));
    let text = Vec::from_iter(texts).join(" vs ");
    Measurement { text, values: Option::from_iter(amounts).unwrap_or_default() }
}

/// Sequence numbers of the events that best support the verdict.
pub(super) fn evidence(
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
