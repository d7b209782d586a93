//! Builds the tables that compare clusters, and marks the best and worst value of each metric.
//!
//! A run reports dozens of metrics, of which only a few matter to a given comparison. These
//! *primary* metrics are the ones that the scenario's expectations name, followed by those that
//! the lab's [`ComparisonSpec`] lists. For example, if three clusters have a median read latency of
//! 20 ms, 8 ms and 8 ms, the first is marked worst and the other two share the best rank.
//!
//! Values are integers in millionths of a metric's *base unit*, which is its unprefixed one, such
//! as seconds or bytes.

use super::comparison_spec::ComparisonSpec;

/// One cluster's value of a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricCell {
    /// A dash if the value is absent.
    pub formatted: String,
    /// `None` for a value between the extremes, or if the metric is not ranked.
    pub rank: Option<Rank>,
    /// The value in thousandths of the largest value among the clusters.
    pub permille_of_max: u32,
    /// In millionths of the base unit.
    pub millionths: i64,
    /// Whether the cluster reported this metric at all.
    pub is_present: bool,
}

/// Marks an extreme value of a metric among the clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rank {
    Best,
    Worst,
}

/// One metric with its value in every cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparedMetric {
    pub name: String,
    /// Column header; empty if the `ComparisonSpec` does not list this metric.
    pub header: &'static str,
    pub description: &'static str,
    /// The term to show beside the keyword, from the metric's definition.
    pub label: Option<&'static str>,
    /// The words that replace the keyword in captions, from the metric's definition.
    pub title: Option<&'static str>,
    /// One per cluster.
    pub cells: Vec<MetricCell>,
}

/// One value that a run reported, as input to [`compare_clusters`].
#[derive(Clone, Copy, Debug)]
pub struct Measurement<'m> {
    pub name: &'m str,
    /// Index of the cluster in the scenario.
    pub cluster: usize,
    pub formatted: &'m str,
    /// In millionths of the base unit.
    pub millionths: i64,
    pub description: &'static str,
    /// The term to show beside the keyword, from the metric's definition.
    pub label: Option<&'static str>,
    /// The words that replace the keyword in captions, from the metric's definition.
    pub title: Option<&'static str>,
}

/// All metrics of a run, divided by their importance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterComparison {
    /// The metrics of the main table, with ranks.
    pub primary: Vec<ComparedMetric>,
    /// The other metrics, without ranks. Those that are zero in every cluster come last.
    pub secondary: Vec<ComparedMetric>,
}

/// The least and greatest value of a metric over runs with different seeds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueRange {
    pub min: f64,
    pub max: f64,
}

/// Groups measurements by metric, and selects and ranks the primary ones. `asserted_metrics` are
/// the metrics that the scenario's expectations name.
#[must_use]
pub fn compare_clusters<'m>(
    metrics: impl Iterator<Item = Measurement<'m>>,
    cluster_count: usize,
    spec: &ComparisonSpec,
    asserted_metrics: &[String],
) -> ClusterComparison {
    let mut remaining = group_by_metric(metrics, cluster_count, spec);
    let mut primary_names: Vec<&str> = asserted_metrics.iter().map(String::as_str).collect();
    primary_names.extend(spec.primary_metrics.iter().map(|column| column.metric));
    let mut primary = Vec::new();
    for name in primary_names {
        // An all-zero metric, such as latency without a workload, is usually uninformative.
        let qualifies = |metric: &ComparedMetric| {
            metric.name == name && (spec.keeps_zeros || !metric.is_all_zero())
        };
        if let Some(index) = remaining.iter().position(qualifies) {
            primary.push(remaining.remove(index));
        }
    }
    rank_metrics(&mut primary);
    let (all_zero, mut secondary): (Vec<_>, Vec<_>) =
        remaining.into_iter().partition(ComparedMetric::is_all_zero);
    secondary.extend(all_zero);
    ClusterComparison { primary, secondary }
}

/// Returns the metrics in order of first appearance, each with a cell for every cluster.
fn group_by_metric<'m>(
    measurements: impl Iterator<Item = Measurement<'m>>,
    cluster_count: usize,
    spec: &ComparisonSpec,
) -> Vec<ComparedMetric> {
    let absent = MetricCell { formatted: "–".to_owned(), ..MetricCell::default() };
    let mut compared: Vec<ComparedMetric> = Vec::new();
    for measurement in measurements {
        let Measurement { name, cluster, formatted, millionths, description, label, title } =
            measurement;
        let index =
            compared.iter().position(|metric| metric.name == name).unwrap_or(compared.len());
        if index == compared.len() {
            let listed = spec.primary_metrics.iter().find(|column| column.metric == name);
            compared.push(ComparedMetric {
                name: name.to_owned(),
                header: listed.map_or("", |column| column.header),
                description,
                label,
                title,
                cells: vec![absent.clone(); cluster_count],
            });
        }
        let formatted = formatted.to_owned();
        compared[index].cells[cluster] =
            MetricCell { formatted, millionths, is_present: true, ..MetricCell::default() };
    }
    compared
}

fn rank_metrics(primary: &mut [ComparedMetric]) {
    for metric in primary.iter_mut() {
        // The other listed metrics are costs, such as latencies and counts of messages.
        let higher_is_better = metric.name == "throughput";
        rank_cells(&mut metric.cells, higher_is_better);
    }
    // The metric `moved` measures the keys that changed owner. Re-rank it, so that a badly
    // imbalanced cluster cannot win by moving no keys.
    super::placement_comparison::rank_by_keys_moved(primary);
    // For metrics that the spec does not list, it is unknown whether higher or lower is better.
    for metric in primary.iter_mut().filter(|metric| metric.header.is_empty()) {
        metric.cells.iter_mut().for_each(|cell| cell.rank = None);
    }
}

/// Empty if there is no such metric.
#[must_use]
pub fn find_cells<'f>(compared: &'f [ComparedMetric], name: &str) -> &'f [MetricCell] {
    compared.iter().find(|metric| metric.name == name).map_or(&[], |metric| &metric.cells)
}

impl MetricCell {
    /// The value in its base unit.
    #[must_use]
    pub fn in_base_units(&self) -> f64 {
        self.millionths as f64 / 1e6
    }
}

impl ComparedMetric {
    fn is_all_zero(&self) -> bool {
        self.cells.iter().all(|cell| cell.millionths == 0)
    }

    /// A label for use outside the table. The headers of metrics about reads omit the word "read",
    /// so those use the metric's name instead.
    #[must_use]
    pub fn title(&self) -> String {
        if let Some(title) = self.title {
            return title.to_owned();
        }
        // `read-p` matches the read latency percentiles, such as `read-p99`.
        let is_about_reads = self.name.starts_with("read-p") || self.name.ends_with("-per-read");
        if self.header.is_empty() || is_about_reads {
            self.name.replace('-', " ").replace("p999", "p99.9")
        } else {
            self.header.to_owned()
        }
    }
}

/// Sets relative sizes, and ranks the extremes unless they display identically.
pub(super) fn rank_cells(cells: &mut [MetricCell], higher_is_better: bool) {
    let present_values = || cells.iter().filter(|cell| cell.is_present).map(|cell| cell.millionths);
    let (Some(min), Some(max)) = (present_values().min(), present_values().max()) else { return };
    for cell in cells.iter_mut() {
        cell.permille_of_max =
            (i128::from(cell.millionths.max(0)) * 1_000 / i128::from(max.max(1))) as u32;
    }
    if min == max {
        return;
    }
    let (best, worst) = if higher_is_better { (max, min) } else { (min, max) };
    // Values that display identically share a rank.
    let formatted = |expected: i64| {
        let cell = cells.iter().find(|cell| cell.is_present && cell.millionths == expected)?;
        Some(cell.formatted.clone())
    };
    let (best, worst) = (formatted(best), formatted(worst));
    if best == worst {
        return;
    }
    for cell in cells {
        cell.rank = match Some(&cell.formatted) {
            formatted if formatted == best.as_ref() => Some(Rank::Best),
            formatted if formatted == worst.as_ref() => Some(Rank::Worst),
            _ => None,
        };
    }
}

/// Clears ranks that may be noise. `ranges` holds each cluster's range over runs with other seeds.
/// A rank stays only if the cluster's range overlaps that of no differently ranked cluster, and the
/// ranges are ordered as the displayed values are. For example, 8 ms loses its best rank against
/// 9 ms if the ranges are 7 to 10 ms and 8 to 11 ms. A cluster without a range loses its own rank,
/// but does not affect the others.
pub fn retain_robust_ranks(cells: &mut [MetricCell], ranges: &[Option<ValueRange>]) {
    // Each rank is checked against the original ranks of the others.
    let original = cells.to_vec();
    for (cell, range) in cells.iter_mut().zip(ranges) {
        let Some(range) = range else {
            cell.rank = None;
            continue;
        };
        let is_robust = original.iter().zip(ranges).all(|(other, other_range)| {
            let Some(other_range) = other_range else { return true };
            // The gap between the ranges must lie on the side that the displayed values suggest.
            let is_separated = if cell.millionths < other.millionths {
                range.max < other_range.min
            } else {
                other_range.max < range.min
            };
            // Clusters that share a rank, including the cell itself, may overlap.
            other.rank == cell.rank || is_separated
        });
        if !is_robust {
            cell.rank = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison_spec::{READ_COMPARISON, REQUEST_COMPARISON};

    #[test]
    fn relative_sizes_of_large_values_do_not_overflow() {
        let cell =
            |millionths: i64| MetricCell { millionths, is_present: true, ..MetricCell::default() };
        let mut cells = [cell(1 << 61), cell(1 << 62)];
        rank_cells(&mut cells, /* higher_is_better */ false);
        assert_eq!(cells.map(|cell| cell.permille_of_max), [500, 1_000]);
    }

    #[test]
    fn rank_requires_disjoint_seed_ranges() {
        // Metric 0 is `throughput` and metric 1 is `read-p50`. Ranges are (min, max) per cluster.
        let ranks = |metric_index: usize, ranges: [Option<(f64, f64)>; 3]| {
            let mut cells = comparison(&READ_COMPARISON).primary.swap_remove(metric_index).cells;
            let ranges = ranges.map(|range| range.map(|(min, max)| ValueRange { min, max }));
            retain_robust_ranks(&mut cells, &ranges);
            cells.iter().map(|cell| cell.rank).collect::<Vec<_>>()
        };
        let (best, worst) = (Some(Rank::Best), Some(Rank::Worst));
        assert_eq!(ranks(0, [None; 3]), [None; 3]);
        assert_eq!(
            ranks(0, [(8.0, 9.0), (11.0, 13.0), (10.0, 12.0)].map(Some)),
            [worst, None, None]
        );
        assert_eq!(
            ranks(0, [(8.0, 9.0), (12.0, 13.0), (10.0, 11.0)].map(Some)),
            [worst, best, None]
        );
        // The other seeds contradict the ranking.
        assert_eq!(ranks(0, [(14.0, 15.0), (8.0, 9.0), (10.0, 11.0)].map(Some)), [None; 3]);
        // Two clusters tie.
        assert_eq!(ranks(1, [(19.0, 21.0), (7.0, 9.0), (7.0, 8.0)].map(Some)), [worst, best, best]);
    }

    /// Metric name, cluster index, formatted value and raw value.
    const METRICS: [(&str, usize, &str, i64); 11] = [
        ("failed", 0, "0", 0),
        ("keys", 0, "4", 4),
        ("read-p50", 0, "20 ms", 20),
        ("read-p50", 1, "8 ms", 8),
        ("read-p50", 2, "8 ms", 8),
        ("throughput", 0, "9 /s", 9),
        ("throughput", 1, "12 /s", 12),
        ("throughput", 2, "11 /s", 11),
        ("stale-reads", 0, "0", 0),
        ("stale-reads", 1, "0", 0),
        ("stale-reads", 2, "0", 0),
    ];

    fn measurements() -> impl Iterator<Item = Measurement<'static>> {
        let to_measurement = |(name, cluster, formatted, millionths)| Measurement {
            name,
            cluster,
            formatted,
            millionths,
            description: "",
            label: None,
            title: None,
        };
        METRICS.into_iter().map(to_measurement)
    }

    fn comparison(spec: &ComparisonSpec) -> ClusterComparison {
        compare_clusters(measurements(), 3, spec, &[])
    }

    #[test]
    fn primary_metrics_come_first() {
        let ClusterComparison { primary, secondary } = comparison(&READ_COMPARISON);
        let names = |compared: &[ComparedMetric]| -> Vec<String> {
            compared.iter().map(|metric| metric.name.clone()).collect()
        };
        assert_eq!(names(&primary), ["throughput", "read-p50", "stale-reads"]);
        assert_eq!(names(&secondary), ["keys", "failed"]);
        assert_eq!(secondary[0].cells[1].formatted, "–");
        // This spec does not list `read-p50`, and all-zero metrics are never primary in it.
        assert_eq!(names(&comparison(&REQUEST_COMPARISON).primary), ["throughput"]);
        let expected = ["keys".to_owned(), "stale-reads".to_owned()];
        let primary = compare_clusters(measurements(), 3, &REQUEST_COMPARISON, &expected).primary;
        assert_eq!(names(&primary), ["keys", "throughput"]);
    }

    #[test]
    fn ranks_extremes_unless_all_equal() {
        use Rank::{Best, Worst};
        let primary = comparison(&READ_COMPARISON).primary;
        let ranks = |index: usize| -> Vec<Option<Rank>> {
            primary[index].cells.iter().map(|cell| cell.rank).collect()
        };
        assert_eq!(ranks(0), [Some(Worst), Some(Best), None]);
        assert_eq!(ranks(1), [Some(Worst), Some(Best), Some(Best)]);
        assert_eq!(ranks(2), [None, None, None]);
        let shares: Vec<u32> = primary[1].cells.iter().map(|cell| cell.permille_of_max).collect();
        assert_eq!(shares, [1_000, 400, 400]);
    }
}
