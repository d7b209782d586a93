//! Sweeps run a scenario once for each value of its `vary` statement, or once for each seed.

use super::METRIC_SCALE;
use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::key_source::Files;
use shardlab::session::sweep::*;
use std::rc::Rc;

const SCENARIO: &str = "\
end      3s
ring     a: 4 nodes
traffic  c: 100/s, 100% put
vary     rate 50/s 200/s
";

const EVENTS_PER_STEP: u32 = 500;

fn run_sweep(mut sweep: ParameterSweep) -> Vec<SweepPoint> {
    let mut runs = Vec::new();
    while !sweep.is_done() {
        runs.extend(sweep.step(EVENTS_PER_STEP));
    }
    runs
}

/// The metric's value in whole units, or -1 if the run has no such metric.
fn metric_value(run: &SweepPoint, name: &str) -> i64 {
    run.metrics
        .iter()
        .find(|metric| metric.name == name)
        .map_or(-1, |metric| metric.value / METRIC_SCALE)
}

#[test]
fn sweep_runs_once_per_value() {
    let runs = run_sweep(ParameterSweep::new(LABS, SCENARIO));
    // The varied parameter is the request rate.
    assert_eq!(
        runs.iter().map(|run| run.numeric_value).collect::<Vec<_>>(),
        [Some(50.0), Some(200.0)]
    );
    let operations = |index: usize| metric_value(&runs[index], "operations");
    assert!(operations(0) > 100 && operations(1) > 3 * operations(0));
}

#[test]
fn every_variant_loads_attached_file() {
    // `place` computes where keys would be stored; the metric `keys` counts the loaded keys.
    let text = "place ring, 4 nodes\nload file \"t.csv\" column \"id\"\nvary nodes 2 4\n";
    let mut files = Files::new();
    files.insert("t.csv".into(), b"id\na\nb\nc\n"[..].into());
    let files = Rc::new(files);
    let seed_count = 2;
    for sweep in [ParameterSweep::new(LABS, text), ParameterSweep::seeds(LABS, text, seed_count)] {
        let runs = run_sweep(sweep.with_files(files.clone()));
        assert_eq!(runs.iter().map(|run| metric_value(run, "keys")).collect::<Vec<_>>(), [3, 3]);
    }
}

#[test]
fn first_seed_matches_original_scenario() {
    let seed_count = 3;
    let runs = run_sweep(ParameterSweep::seeds(LABS, SCENARIO, seed_count));
    assert_eq!(runs.len(), 3);
    let mut session = Session::open(LABS, SCENARIO);
    // Simulate 10,000 events at a time until the run ends.
    while !session.compute(10_000) {}
    assert_eq!(runs[0].metrics, session.final_metrics());
}
