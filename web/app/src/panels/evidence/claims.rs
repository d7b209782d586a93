//! Measures the claims of a scenario: over its whole run, at an earlier time, or in a variant.

use serde::Serialize;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_runtime::scenario::evidence::{Claim, Scope};
use shardlab_runtime::scenario::{MetricName, Scenario};
use shardlab_runtime::session::comparison::ClaimedValue;
use shardlab_runtime::session::history::LINEARIZABLE;
use shardlab_ui::player::session::{MetricView, Number, Outcome, Session};
use shardlab_worker::parameter_sweep::VariantResult;

use crate::lab::scorecard::final_value;
use crate::panels::verdicts::{Finding, findings};

/// A claim with its result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) enum MeasuredClaim {
    Metric {
        label: String,
        /// `None` if the run has not measured the metric.
        value: Option<String>,
        /// The value in the earlier run of a what-if.
        earlier: Option<String>,
        /// The value relative to the largest claim of the same metric, if there are several.
        percent: Option<u32>,
        /// The time of a value that does not cover the whole run, such as "at 2 s".
        moment: Option<String>,
    },
    Verdict {
        outcome: Outcome,
        sentence: String,
        /// The checker's account of a violation, unless the sentence already quotes it.
        detail: Option<String>,
    },
}

/// The value of a claimed metric.
struct Value {
    text: String,
    /// In the metric's base unit; `None` if the value is no number.
    size: Option<f64>,
}

/// The metrics whose final values the scenario offers as its evidence, in their written order.
pub fn claimed_metrics(scenario: &Scenario) -> impl Iterator<Item = &MetricName> {
    scenario.evidence.claims.iter().filter_map(|claim| match claim {
        Claim::Metric { metric, scope: Scope::WholeRun, .. } => Some(metric),
        Claim::Metric { .. } | Claim::Verdict(_) => None,
    })
}

/// The claims with their results so far. There are none if the scenario has an error or an
/// expectation has failed, because the author's choice of results would then hide the surprise.
/// `variants` are the finished runs of the scenario's `vary` statement, and `earlier` has the results
/// of a what-if's earlier run.
pub(super) fn measure(
    session: &Session,
    variants: &[VariantResult],
    earlier: &[ClaimedValue],
) -> Vec<MeasuredClaim> {
    let scenario = session.scenario();
    if scenario.evidence.claims.is_empty() || session.is_endless() {
        return Vec::new();
    }
    let findings = findings(session);
    let has_error = session.diagnostics().iter().any(|diagnostic| !diagnostic.is_warning);
    if has_error || findings.iter().any(|finding| finding.verdict.outcome() == Outcome::Failed) {
        return Vec::new();
    }
    let measure_claim = |claim: &Claim| match claim {
        Claim::Metric { label, metric, scope } => Some(MeasuredClaim::Metric {
            label: label.clone(),
            value: value_of(session, variants, metric, scope)
                .map(|value| with_separators(&value.text)),
            earlier: earlier
                .iter()
                .find(|claim| claim.label == *label)
                .map(|claim| claim.value.format()),
            percent: relative_size(session, variants, metric, scope),
            moment: match scope {
                Scope::Until(at) => Some(format!("at {}", unit::time(at.0 as f64))),
                Scope::WholeRun | Scope::Variant(_) => None,
            },
        }),
        Claim::Verdict(name) => findings.get(scenario.expectation_about(name)?).map(verdict),
    };
    scenario.evidence.claims.iter().filter_map(measure_claim).collect()
}

/// The sentences of the first two expectations about claimed metrics, once the run is complete.
#[must_use]
pub fn claims_summary(session: &Session) -> Option<String> {
    if !session.is_complete() {
        return None;
    }
    let (scenario, findings) = (session.scenario(), findings(session));
    let sentences: Vec<&str> = claimed_metrics(scenario)
        .filter_map(|metric| findings.get(scenario.expectation_about(metric)?))
        .map(|finding| finding.sentence.as_str())
        .take(2)
        .collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// A query's result arrives as plain digits, unlike other metrics.
fn with_separators(value: &str) -> String {
    value.parse().map_or_else(|_| value.to_owned(), unit::with_commas)
}

fn verdict(Finding { verdict, sentence, .. }: &Finding) -> MeasuredClaim {
    let (outcome, sentence) = (verdict.outcome(), readable(sentence));
    // The measurement of a history only counts it, whereas the reason names the offending read.
    let account =
        if verdict.operands.keyword == LINEARIZABLE { &verdict.reason } else { &verdict.measured };
    let detail = Some(readable(account))
        .filter(|detail| outcome == Outcome::ExpectedViolation && !sentence.contains(detail));
    MeasuredClaim::Verdict { outcome, sentence, detail }
}

fn value_of(
    session: &Session,
    variants: &[VariantResult],
    metric: &MetricName,
    scope: &Scope,
) -> Option<Value> {
    let in_base_unit = |number: Number| number.millionths as f64 / 1e6;
    Some(match scope {
        Scope::WholeRun => Value {
            text: session.final_measurement(metric)?,
            size: final_value(session, metric).map(in_base_unit),
        },
        Scope::Until(at) => {
            let measured = session.earlier_measurement(metric, *at)?;
            Value { text: measured.text, size: measured.number.map(in_base_unit) }
        }
        Scope::Variant(value) => {
            let Some(variant) = variants.iter().find(|variant| variant.value == *value) else {
                // The worker has not come to this variant yet.
                let is_planned = session.scenario().vary.as_ref()?.values.contains(value);
                return is_planned.then(|| Value { text: "…".to_owned(), size: None });
            };
            let name = MetricView::qualified_name(&metric.keyword, metric.subject.as_deref());
            let measured = variant.metrics.iter().find(|measured| measured.name == name)?;
            Value { text: measured.formatted.clone(), size: Some(measured.value) }
        }
    })
}

fn relative_size(
    session: &Session,
    variants: &[VariantResult],
    metric: &MetricName,
    scope: &Scope,
) -> Option<u32> {
    // These metrics report stored data, such as a user's ID, whose size means nothing.
    if ["result", "value", "last-read"].contains(&metric.keyword.as_str()) {
        return None;
    }
    let peer_size = |claim: &Claim| match claim {
        Claim::Metric { metric: peer, scope, .. } if peer.keyword == metric.keyword => {
            value_of(session, variants, peer, scope)?.size
        }
        Claim::Metric { .. } | Claim::Verdict(_) => None,
    };
    let sizes: Vec<f64> = session.scenario().evidence.claims.iter().filter_map(peer_size).collect();
    let largest = sizes.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
    let size = value_of(session, variants, metric, scope)?.size?;
    (sizes.len() > 1).then_some((size / largest * 100.0).ceil() as u32)
}
