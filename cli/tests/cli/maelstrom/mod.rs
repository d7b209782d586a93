//! End-to-end tests of `shardlab conformance node` and `shardlab maelstrom`.
//!
//! The former speaks the protocol of Jepsen's Maelstrom. The latter runs a workload against such
//! nodes and checks the history; arguments after `--` are passed to the nodes.

mod programs;
mod starters;

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::CliRun;

fn maelstrom_in(directory: &Path, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.arg("maelstrom").args(arguments.split_whitespace()).current_dir(directory);
    command
}

/// Runs `shardlab maelstrom`. The result has its standard output, followed by its standard error.
fn run_in(directory: &Path, arguments: &str) -> CliRun {
    let output = maelstrom_in(directory, arguments).output().expect("the binary starts");
    let printed = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    CliRun { code: output.status.code(), printed }
}

#[track_caller]
fn assert_run(run: &CliRun, code: i32, expected: &str) {
    assert_eq!(run.code, Some(code), "{}", run.printed);
    assert!(run.printed.contains(expected), "expected `{expected}` in:\n{}", run.printed);
}

/// On a busy machine, a short run may complete too few operations to show anything. This returns
/// the first of ever longer runs that `is_conclusive`, or else the longest.
fn run_until(directory: &Path, arguments: &str, is_conclusive: fn(&CliRun) -> bool) -> CliRun {
    let run_for = |seconds| {
        let limits = "--init-timeout 60 --healing-timeout 60";
        run_in(directory, &format!("--seconds {seconds} --rate 300 {limits} {arguments}"))
    };
    [2, 8].into_iter().map(run_for).find(is_conclusive).unwrap_or_else(|| run_for(30))
}

/// Retries only while the run shows nothing, so a violation is never retried away.
fn assert_passes(directory: &Path, arguments: &str) -> CliRun {
    let run = run_until(directory, arguments, |run| {
        let has_violation = ["not linearizable", "violates", "malformed", "not recovered"]
            .iter()
            .any(|text| run.printed.contains(text));
        has_violation || run.code != Some(1)
    });
    assert_run(&run, 0, "cannot be replayed");
    run
}

#[test]
fn built_in_raft_survives_partitions_and_pauses() {
    let run = assert_passes(crate::scratch(), "--nemesis partition,one-way,pause");
    assert_run(&run, 0, "recovered after");
}

#[test]
fn transactions_through_the_log_are_strictly_serializable_and_local_reads_are_not() {
    std::thread::scope(|scope| {
        for workload in ["txn-list-append", "txn-rw-register"] {
            let arguments = format!("--partition-interval 0 --workload {workload}");
            scope.spawn(move || assert_passes(crate::scratch(), &arguments));
        }
        // G-single is Adya's anomaly of a dependency cycle with exactly one anti-dependency.
        const ANOMALY: &str = "G-single-item-";
        let arguments = "--partition-interval 0 --workload txn-list-append --keys 1 --nodes 5 \
                         --clients 20 -- --reads local";
        let run = run_until(crate::scratch(), arguments, |run| run.printed.contains(ANOMALY));
        assert_run(&run, 1, ANOMALY);
    });
}

#[test]
fn migration_preserves_linearizability() {
    for strategy in ["catch-up", "on-demand"] {
        let arguments = format!(
            "--partition-interval 0 --nodes 4 --move-interval 0.1 --loss 1 -- --shards 4 \
             --strategy {strategy} --snapshot-bytes 2000"
        );
        assert_passes(crate::scratch(), &arguments);
    }
}

#[test]
fn transactions_fail_a_migration_test_in_which_no_shard_moved() {
    let arguments = "--seconds 1 --workload txn-list-append --move-interval 0.3";
    assert_run(&run_in(crate::scratch(), arguments), 1, "0 shards moved");
}

#[test]
fn sharded_store_rejects_single_op_transactions() {
    let mut node = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    node.args(["conformance", "node", "--shards", "4"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut node = node.spawn().expect("the binary starts");
    let mut input = node.stdin.take().expect("stdin is piped");
    for body in [
        r#""type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1"]"#,
        r#""type": "txn", "msg_id": 2, "txn": [["r", 1, null]]"#,
    ] {
        writeln!(input, r#"{{"src": "c1", "dest": "n1", "body": {{{body}}}}}"#)
            .expect("stdin is open");
    }
    let mut lines = BufReader::new(node.stdout.take().expect("stdout is piped")).lines();
    let reply =
        lines.find(|line| line.as_ref().is_ok_and(|line| line.contains(r#""in_reply_to":2"#)));
    drop((node.kill(), node.wait()));
    assert!(reply.expect("the node replies").unwrap().contains("transactions are not supported"));
}
