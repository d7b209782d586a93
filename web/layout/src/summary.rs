//! Writes the sentences that open the results view, so that a reader gets the outcome of a run
//! before its tables.
//!
//! [`summarize_requests`] reports latency and failures: "1,000 requests completed with a p99
//! latency of 20 ms and a median of 1 ms." [`summarize_metrics_in_expectations`] reports how the
//! clusters differ in what the scenario's author asserted: "Keys moved: from 9 % with a to 89 %
//! with c." [`describe_knee`] reports the load at which latency takes off in a sweep.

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

impl RequestStats {
    /// Whether more than about 1 % of requests failed. The latency of the rest would then mislead.
    fn has_many_failures(&self) -> bool {
        self.failed * 100 > self.succeeded
    }
}

/// Describes latency, followed by any timeouts, stale reads and failures.
#[must_use]
pub fn summarize_requests(clusters: &[RequestStats]) -> String {
    let responsive: Vec<&RequestStats> =
        clusters.iter().filter(|cluster| cluster.succeeded > 0).collect();
    let mut text = opening_sentence(clusters, &responsive);
    text += &summarize_timeouts(&responsive);
    text += &summarize_stale_reads(clusters);
    if !responsive.is_empty() {
        text += &summarize_failures(clusters);
    }
    text
}

/// `responsive` holds the clusters that completed at least one request.
fn opening_sentence(clusters: &[RequestStats], responsive: &[&RequestStats]) -> String {
    match responsive {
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
        [cluster] if clusters.len() == 1 && cluster.has_many_failures() => {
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
    }
}

/// The joined names of the clusters that are `affected`.
fn names_where(clusters: &[RequestStats], affected: fn(&RequestStats) -> bool) -> String {
    let clusters = clusters.iter().filter(|cluster| affected(cluster));
    join_names(&clusters.map(|cluster| cluster.name.as_str()).collect::<Vec<_>>())
}

/// Like the other follow-up sentences, this one is empty or starts with a space.
fn summarize_stale_reads(clusters: &[RequestStats]) -> String {
    if clusters.iter().all(|cluster| cluster.stale_reads == 0) {
        return String::new();
    }
    if let [cluster] = clusters {
        let noun = if cluster.stale_reads == 1 { "read" } else { "reads" };
        return format!(" {} {noun} returned stale data.", unit::with_commas(cluster.stale_reads));
    }
    format!(" Stale reads came from {}.", names_where(clusters, |cluster| cluster.stale_reads > 0))
}

fn summarize_failures(clusters: &[RequestStats]) -> String {
    let failed: u64 = clusters.iter().map(|cluster| cluster.failed).sum();
    let is_in_opening_sentence = match clusters {
        [cluster] => cluster.succeeded >= MIN_QUANTILE_SAMPLES && cluster.has_many_failures(),
        _ => false,
    };
    if failed == 0 || is_in_opening_sentence {
        return String::new();
    }
    let attribution = if clusters.len() > 1 {
        format!(" on {}", names_where(clusters, |cluster| cluster.failed > 0))
    } else {
        String::new()
    };
    let noun = if failed == 1 { "request" } else { "requests" };
    format!(" {} {noun} failed{attribution}.", unit::with_commas(failed))
}

/// Points out a p99 that measures the client's timeout rather than the cluster's speed.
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

/// Compares the fastest cluster to the slowest. Stale reads are cheap, so a cluster that served any
/// does not count as the fastest, unless all did.
fn compare_latency(responsive: &[&RequestStats]) -> String {
    let all = || responsive.iter().copied();
    let consistent: Vec<&RequestStats> = all().filter(|cluster| cluster.stale_reads == 0).collect();
    let by_p99 = |a: &&RequestStats, b: &&RequestStats| a.p99.total_cmp(&b.p99);
    let fastest = consistent.iter().copied().min_by(by_p99).or(all().min_by(by_p99));
    let slowest = all().max_by(by_p99);
    let (Some(fastest), Some(slowest)) = (fastest, slowest) else { return String::new() };
    let ratio = slowest.p99 / fastest.p99.max(1.0);
    if slowest.p99 == 0.0 {
        return "Latencies are similar: p99 is zero.".to_owned();
    }
    if ratio < SIMILAR_RATIO {
        // Only a cluster that was passed over for its stale reads can still be much faster.
        let is_much_faster =
            |cluster: &&RequestStats| slowest.p99 / cluster.p99.max(1.0) >= SIMILAR_RATIO;
        if let Some(stale) = all().min_by(by_p99).filter(is_much_faster) {
            return format!(
                "“{}” has the lowest p99 latency, {}, but served stale reads. Without stale reads, \
                 the lowest is {}.",
                stale.name,
                unit::time(stale.p99),
                unit::time(fastest.p99),
            );
        }
        return compare_medians(responsive, slowest.p99).unwrap_or_else(|| {
            format!("Latencies are similar: p99 is at most {}.", unit::time(slowest.p99))
        });
    }
    // Closed-loop clients understate latency, so such a cluster is not really the faster one.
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

/// Contrasts the medians of clusters whose p99 does not tell them apart; `None` if the medians are
/// similar too.
fn compare_medians(responsive: &[&RequestStats], max_p99: f64) -> Option<String> {
    let by_median = |a: &&RequestStats, b: &&RequestStats| a.p50.total_cmp(&b.p50);
    let low = responsive.iter().copied().min_by(by_median)?;
    let high = responsive.iter().copied().max_by(by_median)?;
    (high.p50 > low.p50 * SIMILAR_RATIO).then(|| {
        format!(
            "The median latency is {} on “{}” and {} on “{}”; p99 is at most {}.",
            unit::time(low.p50),
            low.name,
            unit::time(high.p50),
            high.name,
            unit::time(max_p99)
        )
    })
}

/// The latency measured at one step of a parameter sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepLatency {
    /// The parameter's value as written, such as `8` or `200/s`.
    pub value: String,
    pub p99_micros: f64,
}

/// Describes where latency first exceeds three times its minimum in a sweep of `parameter`, such as
/// the request rate. Returns `None` if it never does, or already does at the first step.
#[must_use]
pub fn describe_knee(latencies: &[SweepLatency], parameter: &str) -> Option<String> {
    const KNEE_FACTOR: f64 = 3.0;
    let min = latencies.iter().map(|step| step.p99_micros).fold(f64::MAX, f64::min);
    let index = latencies.iter().position(|step| step.p99_micros > min * KNEE_FACTOR)?;
    let (previous, knee) = (&latencies[index.checked_sub(1)?], &latencies[index]);
    let with_unit = |value: &str| match value.parse::<f64>() {
        Ok(_) => format!("{value} {parameter}"),
        Err(_) => value.to_owned(),
    };
    Some(format!(
        "The p99 latency stays within {} up to {}; at {} it rises to {}.",
        unit::time(previous.p99_micros),
        with_unit(&previous.value),
        with_unit(&knee.value),
        unit::time(knee.p99_micros),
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
    let asserted = || primary.iter().filter(|metric| asserted_metrics.contains(&metric.name));
    // If the first such metric is latency or throughput, `summarize_requests` says enough.
    let is_performance =
        |name: &str| matches!(name, "p50" | "p99" | "p999" | "latency" | "throughput");
    if asserted().next().is_some_and(|metric| is_performance(&metric.name)) {
        return String::new();
    }
    let sentences = asserted().filter_map(|metric| describe_metric(metric, cluster_names));
    sentences.take(2).collect::<Vec<_>>().join(" ")
}

/// A metric's value together with the name of its cluster.
#[derive(Clone, Copy)]
struct NamedValue<'a> {
    cell: &'a MetricCell,
    cluster: &'a str,
}

impl NamedValue<'_> {
    fn phrase(&self) -> String {
        format!("{} with {}", self.cell.formatted, self.cluster)
    }
}

/// `None` if the clusters do not visibly differ in the metric.
fn describe_metric(metric: &ComparedMetric, cluster_names: &[String]) -> Option<String> {
    const MAX_LISTED_CLUSTERS: usize = 3;
    let present = metric.cells.iter().zip(cluster_names).filter(|(cell, _)| cell.is_present);
    let values: Vec<NamedValue<'_>> =
        present.map(|(cell, name)| NamedValue { cell, cluster: name.as_str() }).collect();
    // If the table marks a best and a worst cell, use those rather than the raw extremes, which can
    // mislead: a placement strategy that leaves all keys on one node also moves the fewest.
    let has_rank = |rank| values.iter().any(|value| value.cell.rank == Some(rank));
    let is_ranked = has_rank(Rank::Best) && has_rank(Rank::Worst);
    let candidates = || values.iter().filter(|value| !is_ranked || value.cell.rank.is_some());
    let min = *candidates().min_by_key(|value| value.cell.millionths)?;
    let max = *candidates().max_by_key(|value| value.cell.millionths)?;
    if min.cell.formatted == max.cell.formatted {
        return None;
    }
    let text = if values.len() > MAX_LISTED_CLUSTERS {
        describe_extremes(&values, min, max)
    } else {
        let phrases: Vec<String> = values.iter().map(NamedValue::phrase).collect();
        join_names(&phrases.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let title = metric.title();
    let (initial, rest) = title.split_at(title.chars().next().map_or(0, char::len_utf8));
    Some(format!("{}{rest}: {text}.", initial.to_uppercase()))
}

/// Sums up many values by the one that differs from all others, or else by their range.
fn describe_extremes<'a>(
    values: &[NamedValue<'a>],
    min: NamedValue<'a>,
    max: NamedValue<'a>,
) -> String {
    let count_equal_to = |extreme: NamedValue<'a>| {
        values.iter().filter(|value| value.cell.formatted == extreme.cell.formatted).count()
    };
    for (outlier, common) in [(min, max), (max, min)] {
        if count_equal_to(common) == values.len() - 1 {
            return format!("{}, {} with all others", outlier.phrase(), common.cell.formatted);
        }
    }
    let describe = |extreme: NamedValue<'a>| match count_equal_to(extreme) - 1 {
        0 => extreme.phrase(),
        more => format!("{} ({} and {more} more)", extreme.cell.formatted, extreme.cluster),
    };
    format!("from {} to {}", describe(min), describe(max))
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
            .map(|(rate, p99_micros)| SweepLatency { value: rate.to_owned(), p99_micros });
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
        let summarize_unranked = |values: [i64; 4]| summarize(values.map(|value| (value, None)));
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
