//! The options that decide how long a run is, and the streamed trace.

use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

fn run_endless_scenario(dir: &TempDir, args: &str) -> Output {
    std::fs::write(dir.path().join("a.lab"), "raft 3 nodes\nend never\n").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.args(args.split(' ')).current_dir(dir).output().unwrap()
}

#[test]
fn endless_scenario_says_how_long_it_runs() {
    let output = run_endless_scenario(&tempfile::tempdir().unwrap(), "run a.lab");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("`end never` runs for 60s"), "{stderr}");
}

#[test]
fn trace_has_every_event_of_a_run_that_outgrows_the_cache() {
    let dir = tempfile::tempdir().unwrap();
    let output = run_endless_scenario(&dir, "run a.lab --until 3min --json --trace out/trace");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["end_us"], 180_000_000);
    let trace = std::fs::read_to_string(dir.path().join("out/trace")).unwrap();
    let seqs = trace.lines().map(|line| line[..7].trim().parse::<u64>().unwrap());
    assert!(seqs.eq(0..report["events"].as_u64().unwrap()));
}

#[test]
fn sweep_reports_its_event_budget() {
    let args = "sweep a.lab --seeds 0..1 --max-events 500 --json";
    let output = run_endless_scenario(&tempfile::tempdir().unwrap(), args);
    let record = String::from_utf8_lossy(&output.stdout);
    assert!(record.contains("limit is 500 events") && record.contains("--max-events"), "{record}");
    assert_eq!(output.status.code(), Some(1));
}
