//! End-to-end tests of `shardlab conformance node` and `shardlab maelstrom`.
//!
//! The former speaks the protocol of Jepsen's Maelstrom. The latter runs a workload against such
//! nodes and checks the history; arguments after `--` are passed to the nodes.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use crate::CliRun;

/// Runs `shardlab maelstrom` without partitions and returns its exit code and standard output.
fn run_maelstrom(arguments: &str) -> CliRun {
    let command_line = format!("maelstrom --rate 300 --partition-interval 0 {arguments}");
    let output = Command::new(env!("CARGO_BIN_EXE_shardlab"))
        .args(command_line.split(' '))
        .output()
        .expect("the binary starts");
    CliRun {
        code: output.status.code(),
        printed: String::from_utf8_lossy(&output.stdout).into_owned(),
    }
}

#[test]
fn transactions_through_the_log_are_strictly_serializable_and_local_reads_are_not() {
    std::thread::scope(|scope| {
        for workload in ["txn-list-append", "txn-rw-register"] {
            scope.spawn(move || {
                let CliRun { code, printed: stdout } =
                    run_maelstrom(&format!("--seconds 2 --workload {workload}"));
                assert_eq!(code, Some(0), "{stdout}");
            });
        }
        // Runs use wall-clock time and may not produce a stale read, so retry.
        let finds_anomaly = |_| {
            let CliRun { code, printed: stdout } = run_maelstrom(
                "--seconds 2 --workload txn-list-append --keys 1 --nodes 5 --clients 20 -- --reads local",
            );
            // G-single is Adya's anomaly of a dependency cycle with exactly one anti-dependency.
            code == Some(1) && stdout.contains("G-single-item-")
        };
        assert!((0..5).any(finds_anomaly));
    });
}

#[test]
fn migration_preserves_linearizability() {
    for strategy in ["catch-up", "on-demand"] {
        // On a busy machine a short run may end before any shard moves, so retry with longer ones.
        let has_moved = |seconds| {
            let arguments = format!(
                "--seconds {seconds} --nodes 4 --move-interval 0.1 --loss 1 -- --shards 4 \
                 --strategy {strategy} --snapshot-bytes 2000"
            );
            let CliRun { code, printed: stdout } = run_maelstrom(&arguments);
            assert!(stdout.lines().any(|line| line == "linearizable"), "{stdout}");
            // The exit code is nonzero if no shard moved. The summary contains `: 0 ok` if no
            // operation succeeded.
            code == Some(0) && !stdout.contains(": 0 ok")
        };
        assert!([3, 10, 30].into_iter().any(has_moved), "{strategy}");
    }
}

#[test]
fn transactions_fail_a_migration_test_in_which_no_shard_moved() {
    let CliRun { code, printed: stdout } =
        run_maelstrom("--seconds 2 --workload txn-list-append --move-interval 0.5");
    assert!(stdout.starts_with("0 shards moved"), "{stdout}");
    assert_eq!(code, Some(1), "{stdout}");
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
