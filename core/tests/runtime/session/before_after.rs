//! `Session::before_after(from, split)`: each cluster's statistics for the operations that
//! completed between the times `from` and `split`, and for those that completed after `split`.

use shardlab::LABS;
use shardlab::session::{PeriodStats, Session, Time};

const SCENARIO: &str = "\
end      6s
raft     a: 3 nodes
load     50 keys \"user:{n}\"
traffic  c: 200/s, 50% get 50% put, 4 clients
at 3s    slow n1 n2 n3 20x
";

/// Runs the scenario to its end and builds the time series that `before_after` reads.
fn run_with_series(text: &str) -> Session {
    const EVENTS_PER_CALL: u32 = 100_000;
    let mut session = Session::open(LABS, text);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    while !session.compute(EVENTS_PER_CALL) {}
    session
}

#[test]
fn before_and_after_sum_to_whole_run() {
    let session = run_with_series(SCENARIO);
    let whole_run = &session.before_after(Time::ZERO, Time::ZERO)[0];
    assert_eq!(whole_run.before, PeriodStats::default());
    assert!(whole_run.after.completed > 800);
    let metric_value = |name: &str| {
        let final_metrics = session.final_metrics();
        final_metrics.iter().find(|metric| metric.name == name).map_or(-1, |metric| metric.value)
    };
    // Durations and latency metrics are both in microseconds.
    let percentiles =
        whole_run.after.percentiles.unwrap_or_default().map(|latency| latency.0 as i64);
    assert_eq!(percentiles, [metric_value("p50"), metric_value("p99"), metric_value("p999")]);
    assert_eq!(whole_run.after.mean_latency.0 as i64, metric_value("latency"));
    for split_micros in [1, 1_234_567, 3_000_000, 5_999_999] {
        let periods = &session.before_after(Time::ZERO, Time(split_micros))[0];
        let sum = |field: fn(&PeriodStats) -> u64| field(&periods.before) + field(&periods.after);
        assert_eq!(sum(|period| period.completed), whole_run.after.completed);
        assert_eq!(sum(|period| period.failed), whole_run.after.failed);
        assert_eq!(sum(|period| period.duration.0), whole_run.after.duration.0);
    }
}

#[test]
fn warm_up_can_be_excluded() {
    let session = run_with_series(SCENARIO);
    let p99 = |start_micros| {
        session.before_after(Time(start_micros), Time(3_000_000))[0]
            .before
            .percentiles
            .map_or(0, |[_p50, p99, _p999]| p99.0)
    };
    // The first operations wait for a leader to be elected, which inflates the p99.
    assert!(p99(1_500_000) > 0 && p99(1_500_000) * 2 < p99(0));
}

#[test]
fn slowdown_shows_after_split_point() {
    let periods = &run_with_series(SCENARIO).before_after(Time::ZERO, Time(3_000_000))[0];
    let median = |period: &PeriodStats| period.percentiles.map_or(0, |[p50, ..]| p50.0);
    assert!(median(&periods.after) > median(&periods.before) * 3, "{periods:?}");
}

#[test]
fn split_at_a_fault_is_exact_after_buckets_have_merged() {
    let (text, fault_at) = (SCENARIO.replace("at 3s ", "at 1234567us "), Time(1_234_567));
    let periods = &run_with_series(&text).before_after(Time::ZERO, fault_at)[0];
    let until_fault = run_with_series(
        &SCENARIO.replace("6s", "1234567us").replace("at 3s    slow n1 n2 n3 20x\n", ""),
    );
    assert_eq!(periods.split, fault_at);
    assert_eq!(periods.before, until_fault.before_after(Time::ZERO, Time::ZERO)[0].after);
}
