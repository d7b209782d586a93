//! Tests of the chart data: latency, per-node load and fault intervals.
//!
//! `latencies()` and `node_loads()` return one chart per cluster. A latency chart's `cdf` pairs
//! each latency with the number of operations at or below it; `completed` and `failed` are counts
//! per time bucket. A load chart has one *cell* per node and time bucket.
//!
//! Metric values are in millionths, so `METRIC_SCALE` represents 1. In scenarios,
//! `node message 400us` sets the CPU time per message. `node n2 slow 10x` slows a node's
//! processing, whereas `slow n2 10x` slows its links.

use super::METRIC_SCALE;
use shardlab::LABS;
use shardlab::session::{Duration, FaultInterval, Session, Time};

const SCENARIO: &str = "\
end      5s
ring     a: 4 nodes, 50 vnodes
ring     b: 3 nodes
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash a.n2
";

/// Runs a scenario to its end, `events_per_update` events at a time.
fn run_with_series(text: &str, events_per_update: u32) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(events_per_update) {}
    session
}

#[test]
fn charts_agree_with_metrics() {
    let session = run_with_series(SCENARIO, 777);
    let final_metrics = session.final_metrics();
    let metric_value = |name: String| {
        final_metrics.iter().find(|metric| metric.name == name).map_or(-1, |metric| metric.value)
    };
    let views = session.latencies();
    assert_eq!(views.len(), 2);
    for view in views {
        let completed = view.cdf.last().map_or(0, |point| point.count);
        let failed: u64 = view.failed.iter().map(|count| u64::from(*count)).sum();
        let name = &view.name;
        assert!(completed > 500);
        assert_eq!(
            (completed + failed) as i64 * METRIC_SCALE,
            metric_value(format!("operations({name})"))
        );
        let p99_point = view.cdf.iter().find(|point| point.count * 1_000 >= completed * 990);
        let p99 = p99_point.map(|point| point.latency);
        // Duration metrics are in millionths of a second.
        assert_eq!(p99.map(|latency| latency.0 as i64), Some(metric_value(format!("p99({name})"))));
    }
}

#[test]
fn final_stall_is_charted_and_matches_availability() {
    let text = "raft 3 nodes\nat 1s traffic c: 100/s, 4 clients\nat 3s pause n1 n2 n3\nend 9s\n";
    let session = run_with_series(text, 999);
    let view = &session.latencies()[0];
    let lengths = [view.percentiles.len(), view.completed.len(), view.failed.len()];
    assert_eq!(view.bucket_width, Duration::millis(125));
    assert_eq!((lengths, view.completed.last()), ([72; 3], Some(&0)));
    let sum = |counts: &[u32]| counts.iter().map(|count| u64::from(*count)).sum::<u64>();
    let (completed, final_metrics) = (sum(&view.completed), session.final_metrics());
    // Overdue operations are pending past their timeout, or queued behind one that is.
    let expected_availability =
        completed * 1_000_000 / (completed + sum(&view.failed) + view.overdue);
    let available = final_metrics
        .iter()
        .find(|metric| metric.name == "available")
        .map_or(0, |metric| metric.value);
    assert!(
        view.overdue > 100 && available.abs_diff(expected_availability as i64) <= 1,
        "{expected_availability} {available}"
    );
}

#[test]
fn timeout_dominated_p99_is_flagged() {
    let text = "\
end      9s
quorum   5 nodes, 3 replicas, timeout 250ms
network  latency 1ms
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash n2
";
    // `timeout_dominating_p99` is set only if the timeout determines the p99 latency.
    let flagged_timeout =
        |text: &str| run_with_series(text, 10_000).latencies()[0].timeout_dominating_p99;
    assert_eq!(flagged_timeout(text), Some(Duration::millis(250)));
    assert_eq!(flagged_timeout(&text.replace("250ms", "90ms")), Some(Duration::millis(90)));
    assert_eq!(flagged_timeout(&text.replace("at 1s    crash n2\n", "")), None);
}

#[test]
fn series_are_independent_of_edit_history_and_events_per_update() {
    let mut session = run_with_series(SCENARIO, 100_000);
    assert_eq!(session.latencies(), run_with_series(SCENARIO, 13).latencies());
    let fault_free = SCENARIO.replace("at 1s    crash a.n2\n", "");
    session.edit(&fault_free);
    while !session.compute(1_000) {}
    assert_eq!(session.latencies(), run_with_series(&fault_free, 1_000).latencies());
    assert_eq!(session.node_loads(), run_with_series(&fault_free, 1_000).node_loads());
}

/// A scenario is a comparison if its point is to compare metrics, rather than to walk through
/// events with captions. `transfers` declares a cluster of the atomic commit lab.
#[test]
fn classifies_scenarios_as_comparisons() {
    let is_comparison = |text: &str| Session::open(LABS, text).is_comparison();
    assert!(is_comparison(SCENARIO));
    // Without traffic there is nothing to measure.
    assert!(!is_comparison("end 2s\nring a: 3 nodes\nring b: 3 nodes\n"));
    // With as many captions as clusters, the scenario counts as a walkthrough.
    assert!(!is_comparison(&format!("{SCENARIO}at 1s caption \"One.\"\nat 2s caption \"Two.\"\n")));
    // `transfers` makes a comparison if it has workload clients or is one of several clusters. A
    // single one with only a scripted payment is a walkthrough.
    assert!(
        is_comparison("transfers 2 clients\n")
            && is_comparison("transfers a: saga\ntransfers b: saga\n")
    );
    assert!(!is_comparison("transfers 3 shards\nat 1s pay 30 from 1 to 2\n"));
    // `place` only computes where keys go, so it has metrics without traffic.
    assert!(is_comparison("end 2s\nplace a: ring, 3 nodes\nplace b: jump, 3 nodes\nload 9 keys\n"));
}

#[test]
fn load_chart_agrees_with_latency_chart_and_queue_metric() {
    let text = "\
end      4s
raft     a: 3 nodes
node     message 400us
node     a.n2 slow 3x
load     50 keys \"user:{n}\"
traffic  c: 300/s, 50% get 50% put, 4 clients
";
    let session = run_with_series(text, 10_000);
    let loads = session.node_loads();
    let cells = || loads[0].nodes.iter().flat_map(|node| &node.cells);
    let completed: u64 = cells().map(|cell| u64::from(cell.completed)).sum();
    let total_latency: u64 = cells().map(|cell| cell.total_latency.0).sum();
    let cdf_total = session.latencies()[0].cdf.last().map_or(0, |point| point.count);
    assert!(completed > 500);
    assert_eq!(completed, cdf_total);
    assert!(
        total_latency / completed > 400,
        "mean latency should exceed the cost of processing one message"
    );
    assert!(cells().all(|cell| (cell.messages > 0) == (cell.bytes > 0)));
    // The peak queue length must match the `queue` metric.
    let final_metrics = session.final_metrics();
    let queue = final_metrics
        .iter()
        .find(|metric| metric.name.starts_with("queue"))
        .map(|metric| metric.value);
    let max_queue = cells().map(|cell| cell.peak_queue_len).max().unwrap_or(0);
    assert_eq!(queue, Some(i64::from(max_queue) * METRIC_SCALE));
    let without_message_cost =
        run_with_series(&text.replace("node     message 400us\n", ""), 10_000);
    assert!(
        without_message_cost.node_loads()[0]
            .nodes
            .iter()
            .flat_map(|node| &node.cells)
            .all(|cell| cell.peak_queue_len == 0)
    );
}

#[test]
fn fault_interval_lasts_until_recovery() {
    // Returns each interval's start and end in seconds; the end is `None` while it lasts.
    let fault_intervals = |lines: &str| {
        let session = run_with_series(&format!("end 5s\nring 3 nodes\n{lines}\n"), 1_000);
        assert_eq!(session.diagnostics(), [], "{lines}");
        let seconds = |time: Time| time.0 / 1_000_000;
        let span = |interval: &FaultInterval| (seconds(interval.from), interval.until.map(seconds));
        session.fault_intervals().iter().map(span).collect::<Vec<_>>()
    };
    for (initial_setting, fault, recovery) in [
        ("node message 300us", "node n2 message 3ms", "node n2 message 300us"),
        ("", "node n2 slow 10x", "node n2 slow none"),
        ("", "node n2 nic 1MB/s", "node n2 nic none"),
        ("disk sync 2ms", "disk n2 sync 50ms", "disk sync 2ms"),
        ("slow n1 2x", "slow n2 10x", "slow n2 1x"),
        ("", "slow n2 10x", "network slow none"),
        ("network loss 1%", "network loss 5%", "network loss 1%"),
    ] {
        assert_eq!(
            fault_intervals(&format!("{initial_setting}\nat 1s {fault}")),
            [(1, None)],
            "{fault}"
        );
        let with_recovery = format!("{initial_setting}\nat 1s {fault}\nat 3s {recovery}");
        assert_eq!(fault_intervals(&with_recovery), [(1, Some(3))], "{fault}");
        // Without `at`, the fault's line is part of the initial settings.
        assert_eq!(
            fault_intervals(&format!("{initial_setting}\n{fault}\nat 3s {recovery}")),
            [],
            "an improvement over the initial setting is not a fault: {fault}"
        );
    }
    let overlapping_faults =
        "at 1s slow n2 10x\nat 2s crash n1\nat 3s slow n2 1x\nat 4s restart n1";
    assert_eq!(fault_intervals(overlapping_faults), [(1, Some(4))]);
}

#[test]
fn crashed_node_receives_no_messages() {
    let session = run_with_series(SCENARIO, 100_000);
    let loads = session.node_loads();
    let node = &loads[0].nodes[1];
    let received: Vec<u32> = node.cells.iter().map(|cell| cell.messages).collect();
    assert_eq!((loads.len(), node.name.as_str()), (2, "n2"));
    let bucket_at_2s = (2_000_000 / loads[0].bucket_width.0) as usize;
    // The crash is at 1 s, so the first third of the buckets up to 2 s precedes it.
    assert!(received.iter().take(bucket_at_2s / 3).sum::<u32>() > 0);
    assert_eq!(received.iter().skip(bucket_at_2s).sum::<u32>(), 0);
    let crash = FaultInterval { from: Time(1_000_000), until: None };
    assert_eq!(session.fault_intervals(), [crash]);
}
