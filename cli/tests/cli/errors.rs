//! Invalid input exits with status 2 and a message that includes the cause.

use std::process::Command;

#[test]
fn invalid_input_is_reported_with_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("bad"), "nonsense\n").unwrap();
    std::fs::write(dir.path().join("good"), "ring 3 nodes\n").unwrap();
    std::fs::write(dir.path().join("empty"), "").unwrap();
    let dump = "create table t (k int primary key); select create_distributed_table('t', 'k');";
    std::fs::write(dir.path().join("dump"), dump).unwrap();
    // The arguments name the files just written, and `missing` is a file that does not exist.
    for (args, expected) in [
        ("run missing", "cannot read missing: No such file"),
        ("run missing bad", "bad:1:1: error:"),
        ("link --decode x", "invalid link: "),
        ("place --column 0", "found `0`"),
        ("place --nodes 4294967295 --add 1", "<options>:1:"),
        ("place --add 4000000000", "--add"),
        ("advise bad --shards 0", "--shards"),
        ("rebalance bad", "line 1: expected `group` or `shards`, found `nonsense`"),
        ("interleavings bad", "at least two sessions"),
        ("sweep bad --seeds 9..1", "expected a non-empty range"),
        ("sweep good --seeds 0..18446744073709551615", "divide the sweep"),
        ("merge bad", "bad:1: expected a line of"),
        ("check elle-append bad", "bad:1: "),
        ("conformance isolation bad", "cannot parse bad: expected `setup`"),
        ("conformance isolation bad --shards 0", "--shards"),
        ("sql bad --shards 0", "expected 1 to 4096 shards, found 0"),
        ("sql --scenario dump bad", "cannot convert bad"),
        ("conformance slt empty", "no records"),
        ("conformance slt bad", "bad:1"),
        ("conformance slt .", "no .test or .slt files in ."),
        ("conformance tpch --scale 9", "found 9"),
        ("conformance raft-tests bad", "cannot parse bad: line 1: expected `----`"),
        ("conformance vectors bad", "cannot parse bad: expected"),
        ("conformance node --reads x", "found `x`"),
        ("maelstrom --seconds 1 sleep -- 60", "not every node answered `init`"),
        ("maelstrom ./missing", "cannot start ./missing: No such file"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
        let output = command.args(args.split(' ')).current_dir(&dir).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{args}: {stderr}");
        assert!(stderr.contains(expected), "{args}: {stderr}");
    }
}

#[test]
fn overriding_the_seed_keeps_the_line_numbers_of_warnings() {
    let dir = tempfile::tempdir().unwrap();
    let scenario = "raft 3 nodes\nend 2s\nnemesis jump, until 2s\n";
    std::fs::write(dir.path().join("a.lab"), scenario).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    let output = command.args(["run", "a.lab", "--seed", "3"]).current_dir(&dir).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("a.lab:3:9: warning"), "{stderr}");
}
