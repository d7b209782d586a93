//! Builds the table that compares throughput and latency before and after a point in a run, such
//! as a crash.
//!
//! A change is marked as better or worse only if it exceeds a tolerance and both periods have
//! enough operations. For example, a p99 that doubles is not marked if one period has only 50
//! operations, because a single slow one would explain it.

use super::unit;

/// A smaller change, relative to the old value, is neither better nor worse.
const RELATIVE_TOLERANCE: f64 = 0.05;
/// The tolerance for a percentage is absolute: a tenth of a percentage point.
const PERCENTAGE_TOLERANCE: f64 = 0.001;

/// Operation statistics for part of a run. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PeriodSummary {
    pub duration: f64,
    pub succeeded: f64,
    pub failed: f64,
    pub mean_latency: f64,
    /// Latency p50, p99 and p99.9; `None` without responses.
    pub latency_quantiles: Option<[f64; 3]>,
}

impl PeriodSummary {
    fn operations(&self) -> f64 {
        self.succeeded + self.failed
    }
}

/// One metric's row of the table, formatted for display. A missing value is a dash.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangeRow {
    pub name: &'static str,
    pub before: String,
    pub after: String,
    pub change: String,
    /// `Some(true)` if worse, `Some(false)` if better, `None` if neutral or possibly noise.
    pub worse: Option<bool>,
}

/// Describes how to compute and format one row, and when its change counts as a regression.
struct MetricSpec {
    name: &'static str,
    /// A unit that `unit::format_value` understands.
    unit_name: &'static str,
    /// Returns `None` if the period has no data for the metric.
    extract: fn(&PeriodSummary) -> Option<f64>,
    /// `None` if neither direction is a regression.
    worse_when: Option<WorseWhen>,
    /// The number of operations behind the metric. A failed operation has no latency.
    sample_count: fn(&PeriodSummary) -> f64,
    /// Samples that each period needs for a change to count as better or worse.
    min_samples: f64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WorseWhen {
    Higher,
    Lower,
}

const METRICS: [MetricSpec; 6] = [
    MetricSpec {
        name: "throughput",
        unit_name: "/s",
        extract: |period| (period.duration > 0.0).then(|| period.succeeded * 1e6 / period.duration),
        worse_when: None,
        sample_count: |period| period.succeeded,
        min_samples: 0.0,
    },
    MetricSpec {
        name: "success rate",
        unit_name: "%",
        extract: success_rate,
        worse_when: Some(WorseWhen::Lower),
        sample_count: PeriodSummary::operations,
        min_samples: 20.0,
    },
    MetricSpec {
        name: "mean latency",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|_| period.mean_latency),
        worse_when: Some(WorseWhen::Higher),
        sample_count: |period| period.succeeded,
        min_samples: 20.0,
    },
    MetricSpec {
        name: "p50",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[p50, _, _]| p50),
        worse_when: Some(WorseWhen::Higher),
        sample_count: |period| period.succeeded,
        min_samples: 20.0,
    },
    MetricSpec {
        name: "p99",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[_, p99, _]| p99),
        worse_when: Some(WorseWhen::Higher),
        sample_count: |period| period.succeeded,
        min_samples: 100.0,
    },
    MetricSpec {
        name: "p99.9",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[_, _, p999]| p999),
        worse_when: Some(WorseWhen::Higher),
        sample_count: |period| period.succeeded,
        min_samples: 1_000.0,
    },
];

fn success_rate(period: &PeriodSummary) -> Option<f64> {
    let total = period.operations();
    (total > 0.0).then(|| period.succeeded / total)
}

/// Describes a change as a percentage or, from threefold upward, as a factor.
fn format_change(before: f64, after: f64) -> String {
    if before <= 0.0 {
        return "–".to_owned();
    }
    let ratio = after / before;
    let relative_change = (ratio - 1.0).abs();
    if ratio >= 3.0 {
        format!("{} times", unit::significant(ratio))
    } else if relative_change < 0.001 {
        "same".to_owned()
    } else if relative_change < 0.005 {
        // The change would be rounded to 0 %.
        "under 1 %".to_owned()
    } else {
        let sign = if ratio > 1.0 { '+' } else { '−' };
        format!("{sign}{:.0} %", relative_change * 100.0)
    }
}

impl MetricSpec {
    /// `None` if the change is within the tolerance, or if neither direction is worse.
    fn is_regression(&self, old: f64, new: f64) -> Option<bool> {
        let is_percentage = self.unit_name == "%";
        let tolerance = if is_percentage { PERCENTAGE_TOLERANCE } else { old * RELATIVE_TOLERANCE };
        let is_worse = match self.worse_when? {
            WorseWhen::Higher => new > old,
            WorseWhen::Lower => new < old,
        };
        ((new - old).abs() > tolerance).then_some(is_worse)
    }

    fn row(&self, before: &PeriodSummary, after: &PeriodSummary) -> ChangeRow {
        let (old, new) = ((self.extract)(before), (self.extract)(after));
        let format = |amount: Option<f64>| {
            amount.map_or("–".to_owned(), |amount| unit::format_value(amount, self.unit_name))
        };
        let has_enough_samples =
            (self.sample_count)(before).min((self.sample_count)(after)) >= self.min_samples;
        ChangeRow {
            name: self.name,
            before: format(old),
            after: format(new),
            change: old.zip(new).map_or("–".to_owned(), |(old, new)| format_change(old, new)),
            worse: match old.zip(new) {
                Some((old, new)) if has_enough_samples => self.is_regression(old, new),
                _ => None,
            },
        }
    }
}

/// Returns one row for each metric.
#[must_use]
pub fn compare(before: &PeriodSummary, after: &PeriodSummary) -> Vec<ChangeRow> {
    METRICS.iter().map(|metric| metric.row(before, after)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASELINE: PeriodSummary = PeriodSummary {
        duration: 2e6,
        succeeded: 400.0,
        failed: 0.0,
        mean_latency: 1_500.0,
        latency_quantiles: Some([1_000.0, 4_000.0, 5_000.0]),
    };

    #[test]
    fn reports_regressions() {
        let after = PeriodSummary {
            succeeded: 300.0,
            failed: 100.0,
            latency_quantiles: Some([1_020.0, 3_000.0, 50_000.0]),
            ..BASELINE
        };
        let rows = compare(&BASELINE, &after);
        let formatted: Vec<(&str, Option<bool>)> =
            rows.iter().map(|row| (&*row.change, row.worse)).collect();
        // One (change, is worse) pair per metric, in the order of `METRICS`.
        assert_eq!(
            formatted,
            [
                ("−25 %", None),
                ("−25 %", Some(true)),
                ("same", None),
                ("+2 %", None),
                ("−25 %", Some(false)),
                // Too few samples for p99.9.
                ("10 times", None),
            ]
        );
        assert_eq!(
            (&*rows[0].before, &*rows[1].after, &*rows[4].before),
            ("200/s", "75 %", "4 ms")
        );
    }

    #[test]
    fn empty_period_has_no_values() {
        let rows = compare(&PeriodSummary::default(), &BASELINE);
        assert!(
            rows.iter().all(|row| row.before == "–" && row.change == "–" && row.worse.is_none())
        );
    }

    #[test]
    fn failed_operations_are_not_latency_samples() {
        let outage = PeriodSummary {
            succeeded: 1.0,
            failed: 399.0,
            mean_latency: 500.0,
            latency_quantiles: Some([500.0; 3]),
            ..BASELINE
        };
        let marked = compare(&BASELINE, &outage).into_iter().filter(|row| row.worse.is_some());
        assert_eq!(marked.map(|row| row.name).collect::<Vec<_>>(), ["success rate"]);
    }
}
