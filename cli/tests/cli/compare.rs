//! `shardlab compare`, which runs a what-if.

use std::process::{Command, Output};

const TWO_CRASHES: &str = "before raft 3 nodes\nwhat-if raft 5 nodes\n\
    traffic web: 50/s, steady, 50% get 50% put, 4 clients\nat 3s crash n1 n2\ncompare until 12s\n";

fn compare(scenario: &str, options: &[&str]) -> Output {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("a.lab"), scenario).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.args(["compare", "a.lab"]).args(options).current_dir(&dir).output().unwrap()
}

#[test]
fn prints_the_sentence_and_the_spread() {
    let printed = String::from_utf8(compare(TWO_CRASHES, &["--seeds", "3"]).stdout).unwrap();
    assert!(printed.starts_with("With 5 nodes instead of 3, failed requests fall"), "{printed}");
    assert!(printed.contains("(medians of 3 seeds).\nSame arrivals and faults.\n"), "{printed}");
}

#[test]
fn refuses_an_ordinary_or_invalid_scenario() {
    for (scenario, reason) in [
        ("raft 3 nodes\n", "begins with `before` or `what-if`"),
        ("before raft many nodes\nwhat-if raft 5 nodes\n", "The earlier run has an error"),
    ] {
        let output = compare(scenario, &[]);
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && message.contains(reason), "{message}");
    }
}
