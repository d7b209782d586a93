//! `shardlab check`: counterexamples, budgets, large and malformed histories, exit statuses.
//!
//! `oracle::check_history` is the checker that the command calls. The format `etcd` is the text log
//! of Jepsen's etcd test. A report's `culprit` is the operation that cannot be linearized. The exit
//! status is 0 if every history has the expected verdict (linearizable, unless `--expect no`), 1 if
//! not, and 2 for unusable input.

use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use serde_json::Value;
use shardlab_cli::fs;
use shardlab_conformance::oracle;
use shardlab_test_scale::corpora;

use crate::CliRun;

/// Checks a history of the given format within `budget` search steps and returns the report.
fn check(format: &str, text: &str, budget: u64) -> Value {
    serde_json::from_str(&oracle::check_history(format, text.as_bytes(), budget))
        .expect("the report is JSON")
}

#[test]
fn reports_minimal_counterexample() {
    let file = crate::root().join("tests/golden/histories/etcd.no.stale_read.log");
    let stale = fs::read(&file).expect("the golden file exists");
    // Irrelevant writes, which minimization must remove.
    let noise = |value: u32| {
        format!(
            "INFO  jepsen.util - 9\t:invoke\t:write\t{value}\nINFO  jepsen.util - 9\t:ok\t:write\t{value}\n"
        )
    };
    let mut text: String = (10..60).map(noise).collect();
    for line in stale.lines() {
        text.push_str(line);
        text.push('\n');
    }
    let report = check("etcd", &text, u64::MAX);
    // The stale read is on line 6 of the golden file, after 100 lines of noise.
    assert_eq!(report["culprit"]["line"], 106);
    let counterexample: Vec<&str> = report["counterexample"]
        .as_array()
        .expect("a JSON array")
        .iter()
        .filter_map(|operation| operation["description"].as_str())
        .collect();
    assert_eq!(counterexample, ["put 1", "put 2", "get 1"]);
}

#[test]
fn exhausted_budget_yields_unknown() {
    let text = fs::read(
        &crate::root()
            .join("tests/golden/histories/etcd.yes.timed_out_write_takes_effect_later.log"),
    );
    let text = text.expect("the golden file exists");
    assert_eq!(check("etcd", &text, 1)["verdict"], "unknown");
    assert_eq!(check("etcd", &text, u64::MAX)["verdict"], "linearizable");
}

#[test]
fn checks_fifty_megabyte_history() {
    use std::fmt::Write as _;
    let mut text = String::new();
    let mut index = 0;
    while text.len() < 50_000_000 {
        let (process, key, value) = (index % 40, index / 40 % 1_000, index);
        for kind in ["invoke", "ok"] {
            let _ = writeln!(
                text,
                "{{\"process\": {process}, \"type\": \"{kind}\", \"f\": \"put\", \"key\": \"k{key}\", \"value\": {value}}}"
            );
        }
        index += 1;
    }
    let start = Instant::now();
    assert_eq!(check("jepsen", &text, u64::MAX)["verdict"], "linearizable");
    assert!(start.elapsed().as_secs() < 60, "{:?}", start.elapsed());
}

/// Runs `shardlab check` and returns its exit code and combined output.
fn run_check(arguments: &[&str]) -> CliRun {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    let output = command.arg("check").args(arguments).output().expect("the binary runs");
    let printed = [output.stdout, output.stderr].concat();
    CliRun { code: output.status.code(), printed: String::from_utf8_lossy(&printed).into_owned() }
}

/// The path of a golden history. `yes` or `no` in its name says whether it is linearizable.
fn golden(name: &str) -> String {
    crate::root().join("tests/golden/histories").join(name).display().to_string()
}

fn write_temp_file(name: &str, content: &str) -> String {
    let file: PathBuf = crate::scratch().join("histories").join(name);
    fs::write(&file, content).expect("the file is writable");
    file.display().to_string()
}

#[test]
fn exit_status_reflects_verdict() {
    let valid = golden("etcd.yes.timed_out_write_takes_effect_later.log");
    let invalid = golden("etcd.no.stale_read.log");
    assert_eq!(run_check(&["etcd", &valid]).code, Some(0));
    let CliRun { code, printed } = run_check(&["etcd", &valid, &invalid, "--explain"]);
    assert_eq!(code, Some(1));
    assert!(
        printed.contains("line 6: get 1 cannot be linearized") && printed.contains("put 2"),
        "{printed}"
    );
    assert_eq!(run_check(&["etcd", &invalid, "--expect", "no"]).code, Some(0));
    assert_eq!(run_check(&["etcd", &valid, &invalid, "--expect", "no"]).code, Some(1));
    assert_eq!(
        run_check(&["etcd", &valid, "--budget", "1"]).code,
        Some(1),
        "unknown must not count as valid"
    );
    assert_eq!(
        run_check(&["etcd", &invalid, "--budget", "1", "--expect", "no"]).code,
        Some(1),
        "unknown must not count as invalid"
    );
    let CliRun { code, printed } = run_check(&["etcd", &valid, "--json"]);
    let line: Value = serde_json::from_str(&printed).expect("a line of JSON");
    assert_eq!((code, &line["operations"]), (Some(0), &Value::from(5)));
}

#[test]
fn malformed_history_exits_2_with_location() {
    let truncated = write_temp_file(
        "torn.log",
        "INFO  jepsen.util - 3\t:invoke\t:read\tnil\nINFO  jepsen.util - 3\t:o",
    );
    let duplicate_completion = write_temp_file(
        "twice.edn",
        "{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
",
    );
    let transactional = write_temp_file(
        "cycle.json",
        r#"[{"process": 0, "type": "invoke", "value": [["append", 1, 1]]}]"#,
    );
    for (format, file, expected_text) in [
        ("etcd", truncated.as_str(), "torn.log:2"),
        ("knossos-cas", &duplicate_completion, "twice.edn:3"),
        ("etcd", &write_temp_file("empty.log", ""), "empty.log:1"),
        // `elle` is not a format name. The error suggests the formats that check transactions for
        // dependency cycles.
        ("elle", &transactional, "cycles"),
        ("etcd", "/there/is/no/such.log", "such.log"),
    ] {
        let CliRun { code, printed } = run_check(&[format, file]);
        assert_eq!(code, Some(2), "{printed}");
        assert!(printed.contains(expected_text), "{printed}");
    }
    assert_eq!(run_check(&["unknown-format", &truncated]).code, Some(2));
}

#[test]
fn finds_anomalies_in_elle_histories() {
    let Some(folder) = corpora::find_or_skip("histories/elle") else { return };
    for (file, expected) in [
        ("list-append__g0-cycle", &["G0"][..]),
        ("list-append__g1a-aborted-read", &["G1a"]),
        ("list-append__g1c-circular-information-flow", &["G1c"]),
        ("list-append__g-single-item", &["G-single-item"]),
        ("list-append__lost-update", &["lost-update", "G2-item"]),
        ("rw-register__lost-update", &["lost-update"]),
        // No particular anomaly is required here, only a violated level.
        ("paper-example", &[]),
    ] {
        let format = if file.starts_with("rw") { "elle-register" } else { "elle-append" };
        let path = folder.join(format!("{file}.json")).display().to_string();
        let CliRun { printed, .. } = run_check(&[format, &path, "--json"]);
        let report: Value = serde_json::from_str(&printed).expect("the report is JSON");
        let found = report["anomalies"].as_array().expect("a JSON array");
        for name in expected {
            assert!(found.iter().any(|anomaly| anomaly["name"] == *name), "{file}: {printed}");
        }
        // The report lists the violated levels, and every anomaly violates the strongest one.
        assert!(printed.contains("\"strict-serializable\""), "{file}: {printed}");
    }
}

#[test]
fn closed_pipe_neither_panics_nor_reports_success() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    // Any subcommand that prints will do.
    let output = command.arg("keywords").stdout(writer).output().expect("the binary runs");
    assert!(output.status.code() == Some(141) && output.stderr.is_empty(), "{output:?}");
}
