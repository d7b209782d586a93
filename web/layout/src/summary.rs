//! Short prose summaries of a run's results.
//!
//! An *expectation* is an assertion in the scenario, on a metric or an invariant.

use super::comparison::{ComparedMetric, MetricCell, Rank};
use super::unit;

/// Request outcomes for one cluster. Times are in microseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestStats {
    pub name: String,
    pub succeeded: u64,
    pub failed: u64,
    pub stale_reads: u64,
    pub p50: f64,
    pub p99: f64,
    /// The client timeout, if `p99` is that high because requests timed out and were retried.
    pub timeout_in_p99: Option<f64>,
    /// Each client waits for a response before sending its next request.
    pub closed_loop: bool,
}

/// With fewer completed requests, a p99 is just the slowest request.
pub const MIN_QUANTILE_SAMPLES: u64 = 20;

/// Latencies within this ratio are reported as equal.
const SIMILAR_RATIO: f64 = 1.1;

/// Formats `a, b and c`.
#[must_use]
pub fn join_names(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [name] => (*name).to_owned(),
        [rest @ .., last] => format!("{} and {last}", rest.join(", ")),
    }
}

#[must_use]
pub fn summarize_requests(clusters: &[RequestStats]) -> String {
    let responsive: Vec<&RequestStats> =
        clusters.iter().filter(|cluster| cluster.succeeded > 0).collect();
    // Above 1% failures, lead with them: the latency of the rest would mislead.
    let many_failed = |cluster: &RequestStats| cluster.failed * 100 > cluster.succeeded;
    let mut text = match responsive.as_slice() {
        [] if clusters.iter().any(|cluster| cluster.failed > 0) => {
            "No request completed.".to_owned()
        }
        [] => String::new(),
        [cluster] if cluster.succeeded < MIN_QUANTILE_SAMPLES => {
            let noun = if cluster.succeeded == 1 { "request" } else { "requests" };
            format!(
                "{} {noun} completed; max latency {}.",
                cluster.succeeded,
                unit::time(cluster.p99)
            )
        }
        [cluster] if clusters.len() == 1 && many_failed(cluster) => {
            let total = cluster.succeeded + cluster.failed;
            format!(
                "{} % of {} requests failed; the rest had a p99 latency of {} and a median of {}.",
                unit::significant((cluster.failed * 1000 / total) as f64 / 10.0),
                unit::with_commas(total),
                unit::time(cluster.p99),
                unit::time(cluster.p50),
            )
        }
        [cluster] => format!(
            "{} requests completed with a p99 latency of {} and a median of {}.",
            unit::with_commas(cluster.succeeded),
            unit::time(cluster.p99),
            unit::time(cluster.p50),
        ),
        many => compare_latency(many),
    };
    text += &summarize_timeouts(&responsive);
    let names_with = |count_of: fn(&RequestStats) -> u64| {
        let affected = clusters.iter().filter(move |cluster| count_of(cluster) > 0);
        affected.map(|cluster| cluster.name.as_str()).collect::<Vec<_>>()
    };
    let stale_reads = names_with(|cluster| cluster.stale_reads);
    if let ([_], [cluster]) = (&stale_reads[..], clusters) {
        let noun = if cluster.stale_reads == 1 { "read" } else { "reads" };
        text += &format!(" {} {noun} returned stale data.", unit::with_commas(cluster.stale_reads));
    } else if !stale_reads.is_empty() {
        text += &format!(" Stale reads came from {}.", join_names(&stale_reads));
    }
    let failed: u64 = clusters.iter().map(|cluster| cluster.failed).sum();
    let already_reported = matches!(clusters, [cluster] if cluster.succeeded >= MIN_QUANTILE_SAMPLES && many_failed(cluster));
    if failed > 0 && !responsive.is_empty() && !already_reported {
        let attribution = if clusters.len() > 1 {
            format!(" on {}", join_names(&names_with(|it| it.failed)))
        } else {
            String::new()
        };
        let noun = if failed == 1 { "request" } else { "requests" };
        text += &format!(" {} {noun} failed{attribution}.", unit::with_commas(failed));
    }
    text
}

fn summarize_timeouts(responsive: &[&RequestStats]) -> String {
    let well_sampled =
        responsive.iter().filter(|cluster| cluster.succeeded >= MIN_QUANTILE_SAMPLES);
    let named_timeouts =
        well_sampled.filter_map(|cluster| Some((cluster.name.as_str(), cluster.timeout_in_p99?)));
    let (names, timeouts): (Vec<&str>, Vec<f64>) = named_timeouts.unzip();
    let Some(longest) = timeouts.iter().copied().reduce(f64::max) else { return String::new() };
    let attribution =
        if responsive.len() > 1 { format!(" on {}", join_names(&names)) } else { String::new() };
    let up_to = if timeouts.iter().any(|time| *time < longest) { "up to " } else { "" };
    format!(
        " The slowest 1 %{attribution} exceeded the client timeout of {up_to}{} and were retried.",
        unit::time(longest)
    )
}

/// Compares the fastest cluster without stale reads to the slowest.
/// If all clusters have stale reads, the fastest overall is used.
fn compare_latency(responsive: &[&RequestStats]) -> String {
    let consistent: Vec<&&RequestStats> =
        responsive.iter().filter(|cluster| cluster.stale_reads == 0).collect();
    let by_p99 = |a: &&&RequestStats, b: &&&RequestStats| a.p99.total_cmp(&b.p99);
    let fastest = consistent.iter().copied().min_by(by_p99).or(responsive.iter().min_by(by_p99));
    let slowest = responsive.iter().max_by(by_p99);
    let (Some(fastest), Some(slowest)) = (fastest, slowest) else { return String::new() };
    let ratio = slowest.p99 / fastest.p99.max(1.0);
    if slowest.p99 == 0.0 {
        return "Latencies are similar: p99 is zero.".to_owned();
    }
    let by_median = |a: &&&RequestStats, b: &&&RequestStats| a.p50.total_cmp(&b.p50);
    if ratio < SIMILAR_RATIO
        && let (Some(low), Some(high)) =
            (responsive.iter().min_by(by_median), responsive.iter().max_by(by_median))
        && high.p50 > low.p50 * SIMILAR_RATIO
    {
        return format!(
            "The median latency is {} on “{}” and {} on “{}”; p99 is at most {}.",
            unit::time(low.p50),
            low.name,
            unit::time(high.p50),
            high.name,
            unit::time(slowest.p99)
        );
    }
    if ratio < SIMILAR_RATIO {
        return format!("Latencies are similar: p99 is at most {}.", unit::time(slowest.p99));
    }
    if fastest.closed_loop && !slowest.closed_loop {
        return format!(
            "Coordinated omission: {} reports a p99 latency of {} because its closed-loop \
             clients send nothing while they wait. The open-loop clients of {} keep sending and \
             see {}, {} times as long.",
            fastest.name,
            unit::time(fastest.p99),
            slowest.name,
            unit::time(slowest.p99),
            unit::significant(ratio),
        );
    }
    let some_excluded = consistent.len() < responsive.len() && !consistent.is_empty();
    let qualifier = if some_excluded { " without stale reads" } else { "" };
    format!(
        "The fastest{qualifier} is “{}”, with a p99 latency of {}. The slowest, “{}”, takes {}, \
         {} times as long.",
        fastest.name,
        unit::time(fastest.p99),
        slowest.name,
        unit::time(slowest.p99),
        unit::significant(ratio),
    )
}

/// Describes where latency first exceeds three times its minimum in a sweep of `parameter`, such as
/// the request rate. `latencies` pairs each parameter value with its p99 in microseconds.
#[must_use]
pub fn describe_knee(latencies: &[(String, f64)], parameter: &str) -> Option<String> {
    const KNEE_FACTOR: f64 = 3.0;
    let min = latencies.iter().map(|(_, p99)| *p99).fold(f64::MAX, f64::min);
    let knee = latencies.iter().position(|(_, p99)| *p99 > min * KNEE_FACTOR)?;
    let (value, time) = &latencies[knee];
    let (previous_value, previous_p99) = knee.checked_sub(1).map(|before| &latencies[before])?;
    let with_unit = |value: &str| match value.parse::<f64>() {
        Ok(_) => format!("{value} {parameter}"),
        Err(_) => value.to_owned(),
    };
    Some(format!(
        "The p99 latency stays within {} up to {}; at {} it rises to {}.",
        unit::time(*previous_p99),
        with_unit(previous_value),
        with_unit(value),
        unit::time(*time),
    ))
}

/// Describes up to two metrics that appear in expectations and differ between clusters.
/// `primary` holds the metrics of the main comparison table, each with one cell per cluster.
#[must_use]
pub fn summarize_metrics_in_expectations(
    primary: &[ComparedMetric],
    cluster_names: &[String],
    asserted_metrics: &[String],
) -> String {
    const MAX_LISTED_CLUSTERS: usize = 3;
    // If the first such metric is latency or throughput, `summarize_requests` says enough.
    let is_performance =
        |name: &str| matches!(name, "p50" | "p99" | "p999" | "latency" | "throughput");
    if primary
        .iter()
        .find(|metric| asserted_metrics.contains(&metric.name))
        .is_some_and(|it| is_performance(&it.name))
    {
        return String::new();
    }
    let relevant = primary.iter().filter(|metric| asserted_metrics.contains(&metric.name));
    let sentence = |metric: &ComparedMetric| {
        let cells: Vec<(&MetricCell, &String)> =
            metric.cells.iter().zip(cluster_names).filter(|(cell, _)| cell.is_present).collect();
        // If the table marks a best and a worst cell, use those rather than the raw extremes, which
        // can mislead: a placement strategy that leaves all keys on one node also moves the fewest.
        let has_rank = |rank| cells.iter().any(|(cell, _)| cell.rank == Some(rank));
        let is_ranked = has_rank(Rank::Best) && has_rank(Rank::Worst);
        let candidates = || cells.iter().filter(|(cell, _)| !is_ranked || cell.rank.is_some());
        // `min` and `max` each pair a cell with the name of its cluster. `millionths` is the cell's
        // numeric value, in fixed point.
        let min = candidates().min_by_key(|(cell, _)| cell.millionths)?;
        let max = candidates().max_by_key(|(cell, _)| cell.millionths)?;
        if min.0.formatted == max.0.formatted {
            return None;
        }
        let title = metric.title();
        let with_cluster =
            |(cell, name): &(&MetricCell, &String)| format!("{} with {name}", cell.formatted);
        let text = if cells.len() > MAX_LISTED_CLUSTERS {
            let other_cells_equal_to = |extreme: &MetricCell| {
                cells.iter().filter(|it| it.0.formatted == extreme.formatted).count() - 1
            };
            let describe_extreme =
                |extreme: &(&MetricCell, &String)| match other_cells_equal_to(extreme.0) {
                    0 => with_cluster(extreme),
                    more => format!("{} ({} and {more} more)", extreme.0.formatted, extreme.1),
                };
            // One extreme is an outlier if all remaining clusters tie with the opposite extreme,
            // `rest`. The 2 counts the two extremes themselves.
            let is_outlier = |(_, rest): &(_, &(&MetricCell, &String))| {
                other_cells_equal_to(rest.0) + 2 == cells.len()
            };
            match [(min, max), (max, min)].into_iter().find(is_outlier) {
                Some((outlier, rest)) => {
                    format!("{}, {} with all others", with_cluster(outlier), rest.0.formatted)
                }
                None => format!("from {} to {}", describe_extreme(min), describe_extreme(max)),
            }
        } else {
            let phrases: Vec<String> = cells.iter().map(with_cluster).collect();
            join_names(&phrases.iter().map(String::as_str).collect::<Vec<_>>())
        };
        let (first, rest) = title.split_at(title.chars().next().map_or(0, char::len_utf8));
        Some(format!("{}{rest}: {text}.", first.to_uppercase()))
    };
    relevant.filter_map(sentence).take(2).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(name: &str, p99: f64, stale_reads: u64, failed: u64) -> RequestStats {
        RequestStats {
            name: name.into(),
            succeeded: 1_000,
            failed,
            stale_reads,
            p50: 1_000.0,
            p99,
            timeout_in_p99: None,
            closed_loop: false,
        }
    }

    #[test]
    fn reports_coordinated_omission_for_closed_loop_clients() {
        let closed_loop =
            |name, p99| RequestStats { closed_loop: true, ..cluster(name, p99, 0, 0) };
        let text = summarize_requests(&[
            cluster("open", 950_000.0, 0, 0),
            closed_loop("closed", 147_000.0),
        ]);
        assert!(text.starts_with("Coordinated omission: closed reports"), "{text}");
        assert!(
            summarize_requests(&[closed_loop("a", 950_000.0), closed_loop("b", 9_000.0)])
                .starts_with("The fastest is “b”")
        );
    }

    #[test]
    fn distinguishes_timeouts_from_slow_responses() {
        let timed_out = |name: &str| RequestStats {
            timeout_in_p99: Some(250_000.0),
            ..cluster(name, 256_000.0, 0, 0)
        };
        assert_eq!(
            summarize_requests(&[timed_out("a")]),
            "1,000 requests completed with a p99 latency of 256 ms and a median of 1 ms. The \
             slowest 1 % exceeded the client timeout of 250 ms and were retried."
        );
        let text = summarize_requests(&[cluster("a", 9_000.0, 0, 0), timed_out("b")]);
        assert!(text.contains(" The slowest 1 % on b exceeded the client timeout"), "{text}");
        assert!(!summarize_requests(&[cluster("a", 256_000.0, 0, 0)]).contains("timeout"));
    }

    #[test]
    fn summarizes_single_cluster() {
        let text = summarize_requests(&[cluster("a", 20_000.0, 0, 1)]);
        assert_eq!(
            text,
            "1,000 requests completed with a p99 latency of 20 ms and a median of 1 ms. 1 \
             request failed."
        );
        let failing = RequestStats { failed: 500, ..cluster("a", 20_000.0, 0, 0) };
        assert_eq!(
            summarize_requests(&[failing]),
            "33.3 % of 1,500 requests failed; the rest had a p99 latency of 20 ms and a median \
             of 1 ms."
        );
        assert_eq!(summarize_requests(&[]), "");
        let few = RequestStats { succeeded: 2, ..cluster("a", 20_000.0, 1, 0) };
        assert_eq!(
            summarize_requests(&[few]),
            "2 requests completed; max latency 20 ms. 1 read returned stale data."
        );
        let unresponsive = RequestStats { failed: 3, ..RequestStats::default() };
        assert_eq!(summarize_requests(&[unresponsive]), "No request completed.");
    }

    #[test]
    fn fastest_excludes_stale_readers() {
        let clusters = [
            cluster("log", 40_000.0, 0, 0),
            cluster("lease", 10_000.0, 0, 0),
            cluster("local", 5_000.0, 7, 2),
        ];
        assert_eq!(
            summarize_requests(&clusters),
            "The fastest without stale reads is “lease”, with a p99 latency of 10 ms. The slowest, \
             “log”, takes 40 ms, 4 times as long. Stale reads came from local. 2 requests failed \
             on local."
        );
        let quick = RequestStats { p50: 500.0, ..cluster("b", 10_000.0, 0, 0) };
        assert!(
            summarize_requests(&[cluster("a", 10_000.0, 0, 0), quick]).starts_with("The median")
        );
        let similar = [cluster("a", 10_000.0, 0, 0), cluster("b", 10_100.0, 0, 0)];
        assert_eq!(summarize_requests(&similar), "Latencies are similar: p99 is at most 10.1 ms.");
    }

    #[test]
    fn finds_latency_knee() {
        let times = [("100/s", 4e3), ("200/s", 5e3), ("400/s", 90e3)]
            .map(|(rate, time)| (rate.to_owned(), time));
        let expected = "The p99 latency stays within 5 ms up to 200/s; at 400/s it rises to 90 ms.";
        assert_eq!(describe_knee(&times, "rate").as_deref(), Some(expected));
        assert_eq!(describe_knee(&times[..2], "rate"), None);
        assert_eq!(describe_knee(&[], "rate"), None);
    }

    #[test]
    fn summarizes_metrics_named_in_expectations() {
        let cell = |(formatted, millionths): (&str, i64)| MetricCell {
            formatted: formatted.into(),
            millionths,
            is_present: true,
            ..MetricCell::default()
        };
        let metric = |name: &str, cells: Vec<(&str, i64)>| ComparedMetric {
            name: name.into(),
            header: if name == "moved" { "keys moved" } else { "" },
            description: "",
            cells: cells.into_iter().map(cell).collect(),
        };
        let names = ["a", "b", "c", "d"].map(String::from);
        let expected = ["write-cost", "same", "moved"].map(String::from);
        let primary = [
            metric("write-cost", vec![("7", 7), ("4", 4)]),
            metric("same", vec![("1", 1), ("1", 1)]),
            metric("p50", vec![("1", 1), ("2", 2)]),
            metric("moved", vec![("9 %", 9), ("10 %", 10), ("89 %", 89), ("11 %", 11)]),
        ];
        assert_eq!(
            summarize_metrics_in_expectations(&primary, &names, &expected),
            "Write cost: 7 with a and 4 with b. Keys moved: from 9 % with a to 89 % with c."
        );
        let summarize = |values: [(i64, Option<Rank>); 4]| {
            let cell =
                |(value, rank): (i64, _)| MetricCell { rank, ..cell((&value.to_string(), value)) };
            let moved =
                ComparedMetric { cells: values.map(cell).into(), ..metric("moved", Vec::new()) };
            summarize_metrics_in_expectations(&[moved], &names, &expected)
        };
        let summarize_unranked = |values: [i64; 4]| summarize(values.map(|it| (it, None)));
        assert_eq!(summarize_unranked([1, 0, 1, 1]), "Keys moved: 0 with b, 1 with all others.");
        assert_eq!(summarize_unranked([0, 0, 0, 1]), "Keys moved: 1 with d, 0 with all others.");
        assert_eq!(
            summarize_unranked([0, 0, 1, 2]),
            "Keys moved: from 0 (a and 1 more) to 2 with d."
        );
        let ranked = [(0, None), (9, Some(Rank::Best)), (20, None), (89, Some(Rank::Worst))];
        assert_eq!(summarize(ranked), "Keys moved: from 9 with b to 89 with d.");
    }
}
