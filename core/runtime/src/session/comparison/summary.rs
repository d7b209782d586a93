//! Reduces a finished run to the data that a comparison needs, which a worker can send to the page.

use super::measure::{MEASURES, Source};
use crate::metric::Merge;
use crate::scenario::evidence::{Claim, Scope};
use crate::scenario::keywords::find_invariant;
use crate::scenario::{MetricName, Statement};
use crate::session::time_series::Outcomes;
use crate::session::{ActivityBucket, MetricView, Outcome, Session, Verdict};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};

/// The first requests wait for elections and for a workload's set-up. They would decide the p99 of
/// a short run, whatever the change.
const WARM_UP: Duration = Duration::seconds(2);

/// The results of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunSummary {
    pub clusters: Vec<ClusterSummary>,
    /// The results that the scenario's `evidence` lines name, in their written order.
    pub claims: Vec<ClaimedValue>,
    /// Whether each decided expectation was true, by its wording.
    pub(super) checks: BTreeMap<String, bool>,
    /// The source of each action that did nothing, or that waited for its trigger in vain.
    pub(super) idle_actions: Vec<String>,
    pub(super) trace_hash: u64,
    /// The reason why the run stopped before its end, if it did.
    pub(super) truncation: Option<String>,
}

/// The value of a metric over the whole run, under the label that the scenario gives it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimedValue {
    pub label: String,
    /// For example, `p99` or `p99(reads)`.
    pub metric: String,
    pub value: Number,
}

/// The results of one cluster in a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterSummary {
    pub name: String,
    /// The traffic over time.
    pub buckets: Vec<ActivityBucket>,
    /// The end of the warm-up.
    pub(super) warm_at: Time,
    /// The effect of an action must not be left out as part of either run's warm-up.
    pub(super) first_action_at: Time,
    /// One for each bucket of the latency chart, in order. Percentiles cannot be subtracted, and the
    /// start of the compared period depends on the other run too, so every candidate is kept.
    pub(super) tails: Vec<Tail>,
    /// The values of the measures that cover the whole run, by their names.
    pub(super) totals: BTreeMap<String, Number>,
}

/// The requests that ended between some time and the end of the run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Tail {
    pub(super) from: Time,
    pub(super) completed: u64,
    pub(super) failed: u64,
    pub(super) p50: Duration,
    pub(super) p99: Duration,
}

impl Session {
    /// Summarizes the run, which should have been computed to its end.
    #[must_use]
    pub fn run_summary(&self) -> RunSummary {
        let actions = self.frontier_actions();
        let first_action = actions.iter().find(|action| !action.is_setup && !action.is_request);
        let first_action_at = first_action.map_or(Time::NEVER, |action| action.at);
        let commands = actions.iter().flat_map(|action| &action.commands);
        let no_ops = commands
            .filter(|command| command.is_no_op)
            .filter_map(|command| self.statement_of(command));
        let triggers = self.script.triggers.iter().copied();
        let unfired =
            triggers.filter(|index| !self.timeline.frontier().has_fired(&self.script, *index));
        let idle = no_ops.chain(unfired.filter_map(|index| self.script.statement(index)));
        let source = |Statement { span, .. }: &Statement| {
            self.text.get(span.start as usize..span.end as usize)
        };
        let clusters = 0..self.scenario().clusters.len();
        let claims = self.scenario().evidence.claims.iter();
        RunSummary {
            clusters: clusters.map(|index| self.cluster_summary(index, first_action_at)).collect(),
            claims: claims.filter_map(|claim| self.claimed_value(claim)).collect(),
            checks: self.verdicts().iter().filter_map(|verdict| self.check(verdict)).collect(),
            idle_actions: idle.filter_map(source).map(String::from).collect(),
            trace_hash: self.trace_hash(),
            truncation: self.truncation().map(|truncation| truncation.message()),
        }
    }

    fn claimed_value(&self, claim: &Claim) -> Option<ClaimedValue> {
        let Claim::Metric { label, metric, scope: Scope::WholeRun } = claim else { return None };
        let value = self.metric_source(self.timeline.frontier()).evaluate(metric)?;
        let metric = MetricView::qualified_name(&metric.keyword, metric.subject.as_deref());
        Some(ClaimedValue { label: label.clone(), metric, value })
    }

    /// The claim of a decided verdict and its truth, whether or not the scenario expected that.
    fn check(&self, verdict: &Verdict) -> Option<(String, bool)> {
        if matches!(verdict.outcome(), Outcome::Untested | Outcome::Undecided) {
            return None;
        }
        let subject = verdict
            .operands
            .subject
            .as_ref()
            .filter(|name| verdict.text.contains(&format!("({name})")));
        let claim = match find_invariant(self.labs(), &verdict.operands.keyword) {
            Some(invariant) if subject.is_none() => {
                invariant.held.trim_suffix(" ({value})").replace("{subject}", "the cluster")
            }
            _ => verdict.text.trim_prefix("not ").into(),
        };
        Some((claim, verdict.holds? != verdict.negated))
    }

    fn cluster_summary(&self, cluster: usize, first_action_at: Time) -> ClusterSummary {
        let (run, end) = (self.timeline.frontier(), self.frontier_time());
        let name = self.scenario().clusters[cluster].name.clone();
        let subject = (self.scenario().clusters.len() > 1).then(|| name.clone());
        let (mut totals, mut counts) = (BTreeMap::new(), run.data_counts(cluster));
        // A later write of the same key takes a loss out of the present count, but does not undo it.
        let peak_lost = run.metrics.clusters()[cluster].common.ledger.peak_lost();
        counts.lost_writes = counts.lost_writes.max(peak_lost);
        for measure in MEASURES {
            let value = match measure.source {
                Source::Requests(..) => None,
                Source::Anomalies(count) => Some(Number::count(count(&counts))),
                Source::Metric(keyword) => {
                    let metric = MetricName { keyword: keyword.into(), subject: subject.clone() };
                    self.metric_source(run).evaluate(&metric)
                }
            };
            totals.extend(value.map(|value| (measure.name.into(), value)));
        }
        let (mut tails, mut warm_at) = (Vec::new(), Time::ZERO);
        if let Some(latency) = run.time_series.clusters.get(cluster) {
            let (width, mut outcomes) = (latency.buckets.width_at(end), Outcomes::default());
            for (index, bucket) in latency.buckets.until(end).iter().enumerate().rev() {
                outcomes.merge(bucket);
                tails.push(Tail {
                    from: Time(index as u64 * width.0),
                    completed: outcomes.latencies.sample_count(),
                    failed: outcomes.failed,
                    p50: outcomes.latencies.quantile(/* per mille */ 500),
                    p99: outcomes.latencies.quantile(/* per mille */ 990),
                });
            }
            tails.reverse();
            warm_at = latency.disturbances.first_success_at.map_or(Time::ZERO, |at| at + WARM_UP);
        }
        ClusterSummary {
            name,
            buckets: self.activity(cluster, Time::ZERO, end).buckets,
            warm_at: warm_at.min(Time(end.0 / 2)),
            first_action_at,
            tails,
            totals,
        }
    }
}

impl RunSummary {
    /// The value of the result with this label.
    #[must_use]
    pub fn claim(&self, label: &str) -> Option<Number> {
        Some(self.claims.iter().find(|claim| claim.label == label)?.value)
    }
}

impl ClusterSummary {
    /// The requests from the start of the bucket that contains `from`.
    pub(super) fn tail(&self, from: Time) -> Option<&Tail> {
        self.tails.iter().rfind(|tail| tail.from <= from)
    }

    /// The arrivals in each bucket from `from` on. A closed loop has none.
    pub(super) fn arrivals(&self, from: Time) -> Vec<u64> {
        let compared = self.buckets.iter().filter(|bucket| bucket.from >= from);
        compared.filter_map(|bucket| bucket.offered).collect()
    }
}
