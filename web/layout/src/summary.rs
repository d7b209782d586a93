//! Writes the sentences that open the results view, so that a reader gets the outcome of a run
//! before its tables.
//!
//! [`summarize_requests`] reports latency and failures: "1,000 requests completed with a p99
//! latency of 20 ms and a median of 1 ms." [`summarize_metrics_in_expectations`] reports how the
//! clusters differ in what the scenario's author asserted: "Keys moved: from 9 % with a to 89 %
//! with c." [`describe_knee`] reports the load at which latency takes off in a sweep.

mod expectations;
mod knee;

pub use expectations::summarize_metrics_in_expectations;
pub use knee::{SweepLatency, describe_knee};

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
    let by_p99 = |left: &&RequestStats, right: &&RequestStats| left.p99.total_cmp(&right.p99);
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
    let by_median = |left: &&RequestStats, right: &&RequestStats| left.p50.total_cmp(&right.p50);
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
}
