//! Collects metric values and time series for the page's tables and charts, and for the CLI.
//!
//! `MetricSource` computes each value. This module decides which metrics to list, and converts the
//! time buckets of the metric collectors into the units that charts show.
//!
//! `metric_source` defines a metric's *subject*. Values are fixed-point numbers, in millionths of a
//! base unit such as a second or a byte. The [`session`](crate::session) module defines *frontier*.

use super::run::Run;
use super::{ExpectedRange, MetricView, Number, SeriesView, Session};
use crate::lab::metrics::ClusterMetrics;
use crate::metric::Series;
use crate::metric::buckets::fill_last_bucket;
use crate::scenario::{self, Assertion, Command, Comparison, Expected, MetricName};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::text::{ChartUnit, Listing, MetricDoc};

/// A metric value of one base unit. A time is thus in microseconds.
const MILLIONTHS_PER_UNIT: f64 = 1e6;
const MICROS_PER_MILLI: f64 = 1e3;
const BYTES_PER_MB: f64 = 1e6;

impl MetricView {
    /// The metric's name in scenario syntax, such as `moved(b)`.
    #[must_use]
    pub fn qualified_name(keyword: &str, subject: Option<&str>) -> String {
        subject.map_or_else(|| keyword.to_string(), |subject| format!("{keyword}({subject})"))
    }

    /// Whether this is metric `keyword` of `cluster`. An unqualified metric matches any cluster.
    #[must_use]
    pub fn matches(&self, keyword: &str, cluster: &str) -> bool {
        self.keyword == keyword && self.subject.as_ref().is_none_or(|subject| subject == cluster)
    }
}

impl Session {
    /// Whether the scenario is mainly a comparison of metrics rather than a narrated walkthrough.
    /// That is the case if any of these holds:
    ///
    /// - It has a parameter sweep (`vary`).
    /// - One of its labs (the kinds of simulated system) asks for metrics to be shown first.
    /// - It has several key-value clusters, and more of them than captions, which are the lines of
    ///   narration. The clusters must also yield something to compare: either they receive traffic,
    ///   or none of them has clients, so that their results need no traffic.
    #[must_use]
    pub fn is_comparison(&self) -> bool {
        let scenario = &self.script.scenario;
        let count = |predicate: fn(&Command) -> bool| {
            scenario.statements.iter().filter(|statement| predicate(&statement.command)).count()
        };
        let captions = count(|command| matches!(command, Command::Caption(_)));
        let has_traffic = count(|command| matches!(command, Command::Traffic(_))) > 0;
        let has_measurements =
            has_traffic || !scenario.clusters.iter().any(|spec| spec.lab_spec.lab().has_clients());
        let is_only_cluster = scenario.clusters.len() == 1;
        let metrics_first = scenario
            .clusters
            .iter()
            .any(|spec| spec.capabilities().shows_metrics_first(is_only_cluster));
        scenario.vary.is_some()
            || metrics_first
            || (scenario.key_holding_clusters().count() > captions.max(1) && has_measurements)
    }

    /// All metrics at the playback position.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricView> {
        self.collect_metrics(self.playback_run())
    }

    /// The value of `keyword(subject)` at the playback position; `None` if it is undefined.
    #[must_use]
    pub fn metric(&self, keyword: &str, subject: Option<&str>) -> Option<Number> {
        let name = MetricName { keyword: keyword.into(), subject: subject.map(String::from) };
        self.metric_source(self.playback_run()).evaluate(&name)
    }

    /// All metrics at the frontier. They are final only once the simulation has reached its end.
    #[must_use]
    pub fn final_metrics(&self) -> Vec<MetricView> {
        self.collect_metrics(self.timeline.frontier())
    }

    fn collect_metrics(&self, run: &Run) -> Vec<MetricView> {
        let source = self.metric_source(run);
        let scenario = &self.script.scenario;
        let is_multi_cluster = scenario.cluster_names().count() > 1;
        let mut views = Vec::new();
        for definition in scenario::keywords::metrics(scenario.labs) {
            let MetricDoc { keyword, help: description, listing, label, title, .. } = definition;
            if listing == Listing::Never {
                continue;
            }
            let to_view = |subject: Option<String>, number: Number| MetricView {
                name: MetricView::qualified_name(keyword, subject.as_deref()),
                keyword,
                subject,
                formatted: number.format(),
                value: number.millionths,
                description,
                label,
                title,
            };
            // A metric of declared objects, such as tables, is listed for each of them.
            if let Some(declared) = scenario.declarations_with_metric(keyword) {
                for object in declared.names() {
                    let subject = Some(object.to_string());
                    let metric = MetricName { keyword: keyword.to_string(), subject };
                    if let Some(number) = source.evaluate(&metric) {
                        views.push(to_view(metric.subject, number));
                    }
                }
                continue;
            }
            for (index, spec) in scenario.clusters.iter().enumerate() {
                // The generic key-value metrics do not apply to a lab (a kind of cluster) that
                // stores no keys, so it reports only the metrics that it declares.
                if !spec.lab_spec.lab().holds_keys() && !scenario.has_metric(index, keyword) {
                    continue;
                }
                let subject = is_multi_cluster.then(|| spec.name.clone());
                let metric = MetricName { keyword: keyword.to_string(), subject };
                let Some(number) = source.evaluate(&metric) else { continue };
                if number.millionths == 0 && listing == Listing::UnlessZero {
                    continue;
                }
                views.push(to_view(metric.subject, number));
            }
        }
        views
    }

    /// The time series `throughput`, `failed`, `unavailable`, `moved-bytes`, `latency` or
    /// `elections`, or one that a lab keeps itself. It may be that of one cluster: `latency(b)`.
    #[must_use]
    pub fn series(&self, name: &str) -> Option<SeriesView> {
        let (keyword, subject) = match name.strip_suffix(')').and_then(|name| name.split_once('('))
        {
            Some((keyword, subject)) => (keyword, Some(subject)),
            None => (name, None),
        };
        let (frontier, now) = (self.timeline.frontier(), self.frontier_time());
        let clusters = self.script.scenario.cluster_names();
        let selected: Vec<&ClusterMetrics> = clusters
            .zip(frontier.metrics.clusters())
            .filter(|(cluster, _)| subject.is_none_or(|subject| *cluster == subject))
            .map(|(_, metrics)| metrics)
            .collect();
        if selected.is_empty() {
            return None;
        }
        let collectors: Vec<_> = selected.iter().map(|metrics| &metrics.lab).collect();
        let mut labs = self.script.scenario.labs.loaded();
        let lab_series = labs.find_map(|lab| (lab.series)(keyword, &collectors, now));
        let values = lab_series.or_else(|| common_series(keyword, &selected, now))?;
        let bucket_width = Series::bucket_width_at(now);
        let unit = self.chart_unit(keyword)?.name;
        let expected_range = self.expected_range(keyword, subject);
        Some(SeriesView { name: String::from(name), unit, bucket_width, values, expected_range })
    }

    /// The range that the scenario's `expect` line allows for a duration metric, in microseconds.
    #[must_use]
    pub fn expected_duration_range(
        &self,
        keyword: &str,
        subject: Option<&str>,
    ) -> Option<ExpectedRange> {
        let ExpectedRange { low, high } = self.expected_range(keyword, subject)?;
        Some(ExpectedRange { low: low * MILLIONTHS_PER_UNIT, high: high * MILLIONTHS_PER_UNIT })
    }

    fn chart_unit(&self, keyword: &str) -> Option<ChartUnit> {
        scenario::keywords::find_metric(self.script.scenario.labs, keyword)?.chart_unit
    }

    /// The range that an `expect` line allows for a metric, in the unit of its chart if it has one,
    /// and otherwise in the base unit, such as seconds.
    fn expected_range(&self, keyword: &str, subject: Option<&str>) -> Option<ExpectedRange> {
        // Bounds are in millionths of the base unit.
        let scale =
            self.chart_unit(keyword).map_or(MILLIONTHS_PER_UNIT, |unit| unit.millionths as f64);
        // The range of a negated expectation is not the one that it allows.
        let expectations = self.script.scenario.expectations.iter();
        expectations.filter(|expectation| !expectation.negated).find_map(|expectation| {
            let Assertion::Metric { metric, comparison, expected } = &expectation.assertion else {
                return None;
            };
            if metric.keyword != keyword || metric.subject.as_deref() != subject {
                return None;
            }
            match (comparison, expected) {
                (Comparison::InRange, Expected::Range(low, high)) => {
                    Some(ExpectedRange { low: *low as f64 / scale, high: *high as f64 / scale })
                }
                (Comparison::Less | Comparison::AtMost, Expected::Number(high)) => {
                    Some(ExpectedRange { low: 0.0, high: *high as f64 / scale })
                }
                (Comparison::Greater | Comparison::AtLeast, Expected::Number(low)) => {
                    Some(ExpectedRange { low: *low as f64 / scale, high: f64::INFINITY })
                }
                _ => None,
            }
        })
    }
}

/// The values of a time series that the runtime keeps for every lab, combined over `clusters`.
fn common_series(keyword: &str, clusters: &[&ClusterMetrics], now: Time) -> Option<Vec<f64>> {
    let cluster_buckets: Vec<_> =
        clusters.iter().map(|metrics| metrics.common.series.until(now)).collect();
    let bucket_width = Series::bucket_width_at(now);
    let bucket_seconds = bucket_width.0 as f64 / MILLIONTHS_PER_UNIT;
    let len = cluster_buckets.first()?.len();
    // `elections` and `moved-bytes` are charted as running totals.
    let mut cumulative = 0.0;
    let mut values = Vec::with_capacity(len);
    for index in 0..len {
        let buckets = || cluster_buckets.iter().filter_map(|buckets| buckets.get(index));
        values.push(match keyword {
            "throughput" => {
                buckets().map(|bucket| f64::from(bucket.succeeded)).sum::<f64>() / bucket_seconds
            }
            "failed" => {
                buckets().map(|bucket| f64::from(bucket.failed)).sum::<f64>() / bucket_seconds
            }
            "unavailable" => {
                buckets().map(|bucket| f64::from(bucket.peak_unavailable_keys())).sum()
            }
            "elections" => {
                cumulative += buckets().map(|bucket| f64::from(bucket.elections)).sum::<f64>();
                cumulative
            }
            "moved-bytes" => {
                cumulative +=
                    buckets().map(|bucket| bucket.moved_bytes as f64).sum::<f64>() / BYTES_PER_MB;
                cumulative
            }
            "latency" => {
                // Average over all answered operations, even those with a wrong result.
                let count: u64 = buckets()
                    .map(|bucket| u64::from(bucket.succeeded) + u64::from(bucket.wrong_results))
                    .sum();
                let sum: u64 = buckets().map(|bucket| bucket.latency_sum).sum();
                if count == 0 { 0.0 } else { sum as f64 / count as f64 / MICROS_PER_MILLI }
            }
            _ => return None,
        });
    }
    if matches!(keyword, "throughput" | "failed") {
        fill_last_bucket(&mut values, bucket_width, now);
    }
    Some(values)
}
