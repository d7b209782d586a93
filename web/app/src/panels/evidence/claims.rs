//! Measures the claims of a scenario over its whole run.

use serde::Serialize;
use shardlab_layout::wording::readable;
use shardlab_runtime::scenario::evidence::Claim;
use shardlab_runtime::scenario::{MetricName, Scenario};
use shardlab_ui::player::session::{Outcome, Session};

use crate::lab::scorecard::final_value;
use crate::panels::verdicts::{Finding, findings};

/// A claim with its result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) enum MeasuredClaim {
    Metric {
        label: String,
        /// `None` if the run has not measured the metric.
        value: Option<String>,
        /// The value relative to the largest claim of the same metric, if there are several.
        percent: Option<u32>,
    },
    Verdict {
        outcome: Outcome,
        sentence: String,
        /// The checker's account of a violation, unless the sentence already quotes it.
        detail: Option<String>,
    },
}

/// The metrics that the scenario offers as its evidence, in their written order.
pub fn claimed_metrics(scenario: &Scenario) -> impl Iterator<Item = &MetricName> {
    scenario.evidence.claims.iter().filter_map(|claim| match claim {
        Claim::Metric { metric, .. } => Some(metric),
        Claim::Verdict(_) => None,
    })
}

/// The claims with their results so far. There are none if the scenario has an error or an
/// expectation has failed, because the author's choice of results would then hide the surprise.
pub(super) fn measure(session: &Session) -> Vec<MeasuredClaim> {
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
        Claim::Metric { label, metric } => Some(MeasuredClaim::Metric {
            label: label.clone(),
            value: session.final_measurement(metric).map(|text| with_separators(&text)),
            percent: relative_size(session, metric),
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
    value.parse().map_or_else(|_| value.to_owned(), shardlab_layout::unit::with_commas)
}

fn verdict(Finding { verdict, sentence, .. }: &Finding) -> MeasuredClaim {
    let (outcome, sentence) = (verdict.outcome(), readable(sentence));
    // A checker may open its account with the rule or a count, which the sentence has covered.
    let account = verdict.measured.split_once(": ").map_or(&*verdict.measured, |(_, rest)| rest);
    let detail = Some(readable(account))
        .filter(|detail| !detail.ends_with("not linearizable"))
        .filter(|detail| outcome == Outcome::ExpectedViolation && !sentence.contains(detail));
    MeasuredClaim::Verdict { outcome, sentence, detail }
}

fn relative_size(session: &Session, metric: &MetricName) -> Option<u32> {
    // These metrics report stored data, such as a user's ID, whose size means nothing.
    if ["result", "value", "last-read"].contains(&metric.keyword.as_str()) {
        return None;
    }
    let size = |name: &MetricName| Some(final_value(session, name)?.millionths as f64);
    let peers = claimed_metrics(session.scenario()).filter(|peer| peer.keyword == metric.keyword);
    let sizes: Vec<f64> = peers.filter_map(size).collect();
    let largest = sizes.iter().copied().fold(1.0, f64::max);
    let percent = (size(metric)? / largest * 100.0).ceil() as u32;
    (sizes.len() > 1).then_some(percent)
}
