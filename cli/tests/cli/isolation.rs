//! `shardlab conformance isolation` must fail whenever the expected output is not reproduced.

use std::fs;
use std::process::Command;

const SPEC: &str = "\
setup { create table t (k int primary key, v int); insert into t values (1, 10); }
session a
setup { begin isolation level repeatable read; }
step read { select v from t; }
step write { update t set v = 12; }
session b
step other { update t set v = 11; }
permutation read other write
";

const EXPECTED: &str = "\
starting permutation: read other write
step read: select v from t;
 v
--
10
(1 row)

step other: update t set v = 11;
step write: update t set v = 12;
ERROR:  could not serialize access due to concurrent update
";

fn exit_code(spec: &str, expected: &str) -> Option<i32> {
    let dir = tempfile::tempdir().unwrap();
    for (folder, file, text) in [("specs", "t.spec", spec), ("expected", "t.out", expected)] {
        fs::create_dir(dir.path().join(folder)).unwrap();
        fs::write(dir.path().join(folder).join(file), text).unwrap();
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.args(["conformance", "isolation"]).arg(dir.path().join("specs"));
    command.output().unwrap().status.code()
}

#[test]
fn only_the_expected_output_passes() {
    assert_eq!(exit_code(SPEC, EXPECTED), Some(0));
    for (original, changed) in [
        ("10\n", "99\n"),
        ("could not serialize access", "could not do anything"),
        ("could not serialize access due to concurrent update", "deadlock detected"),
        ("ERROR:", "NOTICE:"),
    ] {
        assert_eq!(exit_code(SPEC, &EXPECTED.replace(original, changed)), Some(1), "{changed}");
    }
}

#[test]
fn running_nothing_does_not_pass() {
    assert_eq!(exit_code(SPEC, ""), Some(2));
    assert_eq!(exit_code(&SPEC.replace("v int", "v polygon"), EXPECTED), Some(1));
}

#[test]
fn missing_permutations_do_not_pass() {
    assert_eq!(exit_code(&format!("{SPEC}permutation read write"), EXPECTED), Some(2));
    assert_eq!(exit_code(&SPEC.replace("permutation", "#"), EXPECTED), Some(2));
}

#[test]
fn a_wait_is_recognized_after_a_multiline_step() {
    let expected =
        EXPECTED.replace("update t set v = 11;", "\n\tupdate t set v = 11;\n <waiting ...>");
    assert_eq!(exit_code(SPEC, &expected), Some(1));
}

#[test]
fn expected_output_is_sought_above_a_spec_in_the_current_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("t.spec"), SPEC).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.args(["conformance", "isolation", "t.spec"]).current_dir(&dir);
    let stderr = String::from_utf8(command.output().unwrap().stderr).unwrap();
    assert!(stderr.contains("cannot read ../expected/t.out"), "{stderr}");
}
