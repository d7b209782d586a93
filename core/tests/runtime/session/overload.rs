//! Every lab counts and traces the operations that overloaded clients shed.
//!
//! A client *sheds* an operation by dropping it without sending it. The metric `available` is the
//! fraction of operations that succeed, in millionths.

use super::METRIC_SCALE;
use shardlab::LABS;
use shardlab::base::NodeId;
use shardlab::session::Session;

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert_eq!(session.diagnostics(), [], "{text}");
    let events_per_step = 10_000;
    while !session.compute(events_per_step) {}
    session
}

fn metric_value(session: &Session, name: &str) -> Option<i64> {
    session.final_metrics().iter().find(|metric| metric.name == name).map(|metric| metric.value)
}

/// A two-second total outage under `rate` writes per second.
fn outage_scenario(store: &str, rate: u32) -> String {
    format!(
        "seed 1\nend 6s\n{store}\ntraffic c: {rate}/s, 100% put, keys uniform of 9, 1 clients\n\
         at 1s crash n1 n2 n3\nat 3s restart n1 n2 n3\nexpect available\n"
    )
}

#[test]
fn shed_operations_reduce_availability() {
    for store in ["ring 3 nodes, 2 replicas", "raft 3 nodes", "quorum 3 nodes, 3 replicas"] {
        let (light, heavy) =
            (run_to_end(&outage_scenario(store, 10)), run_to_end(&outage_scenario(store, 900)));
        // A Raft client sends one operation at a time, so even under light load it sheds those
        // whose deadlines expire in its queue.
        let is_sequential = store.starts_with("raft");
        assert_eq!(metric_value(&light, "shed-operations").is_some(), is_sequential, "{store}");
        let (first_seq, no_limit) = (0, u32::MAX);
        let traced = heavy.events(first_seq, no_limit);
        let traced = traced.iter().filter(|event| event.kind == "shed").count();
        let shed_count = metric_value(&heavy, "shed-operations").unwrap_or(0) / METRIC_SCALE;
        assert!(
            shed_count > 100 && shed_count == traced as i64,
            "{store}: {shed_count} counted, {traced} traced"
        );
        let count = |name: &str| metric_value(&heavy, name).unwrap_or(0) / METRIC_SCALE;
        let (completed, failed) = (count("operations"), count("failed"));
        // Overdue operations also count as unavailable: those still in flight past their timeout,
        // and those queued behind them. With a single client, that is the whole queue or nothing.
        let final_state = heavy.timeline().frontier();
        let in_flight = final_state.metrics.clusters()[0].client.pending_as_failed(heavy.end());
        let overdue_in_flight = in_flight
            .filter(|op| op.latency > heavy.scenario().clusters[0].common.timeouts.attempt)
            .count() as i64;
        let machines = (0..final_state.world.len() as u32)
            .filter_map(|id| final_state.world.machine(NodeId(id)));
        let queued = machines.map(|process| process.queued_count()).sum::<u64>() as i64;
        let overdue = if overdue_in_flight > 0 { overdue_in_flight + queued } else { 0 };
        let expected_availability =
            (completed - failed) * METRIC_SCALE / (completed + shed_count + overdue);
        let available = metric_value(&heavy, "available").unwrap_or(0);
        assert!(
            (available - expected_availability).abs() <= 1,
            "{store}: availability {available}, expected {expected_availability}"
        );
        // The scenario's `expect available` must fail.
        assert!(heavy.verdicts().iter().all(|verdict| verdict.holds == Some(false)), "{store}");
    }
}

#[test]
fn queue_time_counts_as_latency() {
    // Writes arrive every 25 ms and take a 50 ms sync, so the queue keeps growing.
    let text = "seed 1\nend 2s\nraft 1 nodes, deadline 9s\ndisk sync 50ms\n\
                traffic c: 40/s, 100% put, keys uniform of 9, 1 clients\n";
    let session = run_to_end(text);
    let latency_ms = |name: &str| metric_value(&session, name).unwrap_or(0) / 1_000;
    assert!(latency_ms("p99") > 700, "{} ms", latency_ms("p99"));
    assert!(latency_ms("latency") > 300, "{} ms", latency_ms("latency"));
}

#[test]
fn unanswered_operations_reduce_availability() {
    for store in ["ring 3 nodes", "raft 3 nodes", "quorum 3 nodes, 3 replicas"] {
        let text = format!(
            "seed 1\n{store}\ntraffic c: 100/s, keys uniform of 9\nat 5s crash n1 n2 n3\nend 10s\n"
        );
        let available = metric_value(&run_to_end(&text), "available").unwrap_or(0);
        // About half, because the cluster is down for the second half of the run.
        assert!((480_000..650_000).contains(&available), "{store}: {available}");
    }
}
