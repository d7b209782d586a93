//! Chooses the metrics by which clusters are compared, and the ranges that are expected of them.
//! The Metrics panel, the results view and the parameter sweep all use this choice.
//!
//! A run has dozens of metrics, of which only a few tell its clusters apart. A *profile*
//! (`ComparisonSpec`) names these *primary* metrics for one kind of scenario. For example, latency
//! matters under client traffic, and the number of moved keys matters for a placement strategy.

use leptos::prelude::*;

use shardlab_layout::chart::ExpectedBand;
use shardlab_layout::comparison::{ComparedMetric, Measurement, compare_clusters};
use shardlab_layout::comparison_spec::{ComparisonSpec, READ_COMPARISON, REQUEST_COMPARISON};
use shardlab_layout::placement_comparison::PLACEMENT_COMPARISON;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MetricView, Session};

/// Selects the profile of a run. The first of these cases that applies decides.
#[must_use]
pub fn select_comparison_spec(labs: &'static Labs, session: &Session) -> &'static ComparisonSpec {
    // A cluster with a built-in workload generates its own load, without a `traffic` statement.
    let has_builtin_workload =
        session.scenario().active_clusters().any(|spec| spec.capabilities().has_builtin_workload());
    let mut lab_profiles = labs.used_by(session).filter_map(|lab_ui| lab_ui.comparison);
    let applicable =
        lab_profiles.find(|profile| has_builtin_workload || profile.applies_without_workload);
    if let Some(lab_profile) = applicable {
        return lab_profile;
    }
    if has_builtin_workload {
        return &REQUEST_COMPARISON;
    }
    // This case is the Raft lab's, whose clusters are compared by read latency and staleness.
    if labs.used_by(session).any(|lab_ui| lab_ui.has_live_metrics) {
        return &READ_COMPARISON;
    }
    // A placement analysis only assigns keys to nodes, so there are no requests to compare.
    let mut clusters = session.scenario().key_holding_clusters();
    let is_placement_analysis = clusters.all(|spec| !spec.lab_spec.lab().has_clients());
    if is_placement_analysis { &PLACEMENT_COMPARISON } else { &REQUEST_COMPARISON }
}

/// The ranges that expectations allow for a duration metric, per cluster and overall. `scale`
/// converts the unit of the metric's time series to the unit of the chart's axis.
#[must_use]
pub fn expectation_bands(
    player: Player,
    cluster_names: &[String],
    keyword: &str,
    scale: f64,
) -> Vec<ExpectedBand> {
    player.text.track();
    let band = |cluster_name: Option<&String>| {
        let range = player.read(|session| {
            session.expected_duration_range(keyword, cluster_name.map(String::as_str))
        })?;
        // The bounds are in millionths of the metric's unit.
        Some(ExpectedBand {
            series: cluster_name.cloned(),
            low: range.low / 1e6 * scale,
            high: range.high / 1e6 * scale,
        })
    };
    // `None` stands for an expectation that names no cluster.
    let subjects = cluster_names.iter().map(Some).chain([None]);
    subjects.filter_map(band).collect()
}

/// The metrics of a comparison, each with one cell for every cluster.
#[derive(Clone, PartialEq)]
pub struct MetricGroups {
    pub primary: Vec<ComparedMetric>,
    pub others: Vec<ComparedMetric>,
}

/// Arranges the metrics of the named clusters side by side. A metric is primary if the profile or
/// one of the scenario's expectations names it.
#[must_use]
pub fn compare_metrics(
    metrics: &[MetricView],
    cluster_names: &[String],
    profile: &ComparisonSpec,
    metrics_in_expectations: &[String],
) -> MetricGroups {
    let measurements = metrics.iter().filter_map(|metric| {
        Some(Measurement {
            name: metric.keyword,
            cluster: cluster_index(metric, cluster_names)?,
            formatted: &metric.formatted,
            millionths: metric.value,
            description: metric.description,
            label: metric.label,
            title: metric.title,
        })
    });
    let comparison =
        compare_clusters(measurements, cluster_names.len(), profile, metrics_in_expectations);
    MetricGroups { primary: comparison.primary, others: comparison.secondary }
}

/// The index in `names` of the metric's cluster.
pub(super) fn cluster_index(metric: &MetricView, names: &[String]) -> Option<usize> {
    names.iter().position(|name| Some(name) == metric.subject.as_ref())
}
