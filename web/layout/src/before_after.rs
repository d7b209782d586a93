//! Compares metrics before and after a point in time.

use super::unit;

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

#[derive(Clone, Debug, PartialEq)]
pub struct ChangeRow {
    pub name: &'static str,
    pub before: String,
    pub after: String,
    pub change: String,
    /// `Some(true)` if worse, `Some(false)` if better, `None` if neutral or possibly noise.
    pub worse: Option<bool>,
}

struct MetricSpec {
    name: &'static str,
    unit_name: &'static str,
    extract: fn(&PeriodSummary) -> Option<f64>,
    /// `None` if neither direction is a regression.
    worse_when: Option<WorseWhen>,
    /// Operations that each period needs for a change to count as better or worse.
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
        min_samples: 0.0,
    },
    MetricSpec {
        name: "success rate",
        unit_name: "%",
        extract: success_rate,
        worse_when: Some(WorseWhen::Lower),
        min_samples: 20.0,
    },
    MetricSpec {
        name: "mean latency",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|_| period.mean_latency),
        worse_when: Some(WorseWhen::Higher),
        min_samples: 20.0,
    },
    MetricSpec {
        name: "p50",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[p50, _, _]| p50),
        worse_when: Some(WorseWhen::Higher),
        min_samples: 20.0,
    },
    MetricSpec {
        name: "p99",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[_, p99, _]| p99),
        worse_when: Some(WorseWhen::Higher),
        min_samples: 100.0,
    },
    MetricSpec {
        name: "p99.9",
        unit_name: "us",
        extract: |period| period.latency_quantiles.map(|[_, _, p999]| p999),
        worse_when: Some(WorseWhen::Higher),
        min_samples: 1_000.0,
    },
];

fn success_rate(period: &PeriodSummary) -> Option<f64> {
    let total = period.succeeded + period.failed;
    (total > 0.0).then(|| period.succeeded / total)
}

fn format_change(before: f64, after: f64) -> String {
    let ratio = after / before;
    match () {
        () if before <= 0.0 => "–".to_owned(),
        () if ratio >= 3.0 => format!("{} times", unit::significant(ratio)),
        () if (ratio - 1.0).abs() < 0.001 => "same".to_owned(),
        () if (ratio - 1.0).abs() < 0.005 => "under 1 %".to_owned(),
        () if ratio > 1.0 => format!("+{:.0} %", (ratio - 1.0) * 100.0),
        () => format!("−{:.0} %", (1.0 - ratio) * 100.0),
    }
}

/// A change counts as better or worse above 5%, or 0.1 percentage points for the success rate.
#[must_use]
pub fn compare(before: &PeriodSummary, after: &PeriodSummary) -> Vec<ChangeRow> {
    let row = |MetricSpec { name, unit_name, extract, worse_when, min_samples }: &MetricSpec| {
        let (old, new) = (extract(before), extract(after));
        let format = |amount: Option<f64>| {
            amount.map_or("–".to_owned(), |it| unit::format_value(it, unit_name))
        };
        let both = old.zip(new);
        let too_few_samples =
            (before.succeeded + before.failed).min(after.succeeded + after.failed) < *min_samples;
        let is_worse = both.zip(*worse_when).filter(|_| !too_few_samples).and_then(
            |((old, new), worse_when)| {
                let tolerance = if *unit_name == "%" { 0.001 } else { old * 0.05 };
                ((new - old).abs() > tolerance)
                    .then_some((new > old) == (worse_when == WorseWhen::Higher))
            },
        );
        ChangeRow {
            name,
            before: format(old),
            after: format(new),
            change: both.map_or("–".to_owned(), |(old, new)| format_change(old, new)),
            worse: is_worse,
        }
    };
    METRICS.iter().map(row).collect()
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
}
