//! Data-driven quorum and membership tests: ours, and etcd's if available.

use std::path::Path;

use shardlab_cli::fs;
use shardlab_conformance::raft_tests::{TestFile, check, files};
use shardlab_test_scale::corpora;

fn read(path: &Path) -> TestFile {
    let text = fs::read(path).expect("the file is readable");
    TestFile::parse(&text).unwrap_or_else(|error| panic!("{}:{error}", path.display()))
}

#[test]
fn golden_files_pass() {
    let files = files(&[crate::root().join("tests/golden/raft")]).expect("golden files exist");
    let case_count: usize = files.iter().map(|path| read(path).len()).sum();
    assert!(case_count >= 18, "{case_count}");
    for path in files {
        assert_eq!(check(&read(&path)), [], "{}", path.display());
    }
}

#[test]
fn etcd_files_pass_if_present() {
    let Some(folder) = corpora::find_or_skip("raft") else { return };
    for path in files(&[folder]).expect("etcd's test files exist") {
        assert_eq!(check(&read(&path)), [], "{}", path.display());
    }
}

#[test]
fn detects_wrong_expected_output() {
    let golden = |name: &str| {
        fs::read(&crate::root().join("tests/golden/raft").join(name))
            .expect("the golden file exists")
    };
    // Corrupts one expected output in `text`; exactly one test case must then fail.
    let assert_detected = |text: &str, original: &str, replacement: &str| {
        assert!(text.contains(original), "{original}");
        let test_file =
            TestFile::parse(&text.replacen(original, replacement, 1)).expect("the file parses");
        let failures = check(&test_file);
        assert_eq!(failures.len(), 1, "{replacement}: {failures:#?}");
        // The reported line is that of the corrupted case, not simply the file's first.
        assert!(failures[0].line > 1 || text.starts_with(original));
    };
    let majorities = golden("majorities.txt");
    assert_detected(&majorities, "VotePending", "VoteWon");
    assert_detected(&majorities, "VoteLost", "VotePending");
    // These corrupt `committed` output: an empty quorum's index, an ordinary commit index, and
    // a bar in etcd's chart of acknowledged indexes.
    assert_detected(&majorities, "∞", "0");
    assert_detected(&majorities, "\n7\n", "\n8\n");
    assert_detected(&majorities, "xxx>      9    (id=1)", "xx>      9    (id=1)");
    let members = golden("members.txt");
    assert_detected(&members, "removed all voters", "voters=()");
    assert_detected(&members, "autoleave\n1:", "\n1:");
    assert_detected(&members, "learners=(1)", "learners=(2)");
    assert_detected(&members, "next=4", "next=5");
}

#[test]
fn rejects_malformed_files() {
    // A test case is a command, a `----` line and the expected output. These files do not parse.
    for text in
        ["", "# nothing\n", "committed cfg=(1\n----\n0\n", "vote", "vote cfg=(1) votes=(y)\n--"]
    {
        assert!(TestFile::parse(text).is_err(), "{text}");
    }
    assert!(TestFile::parse("vote\n----\n----\nVoteWon\n").is_err(), "unterminated output");
    assert!(TestFile::parse("vote\n----\n----\nVoteWon\n----\n").is_err(), "half a closing pair");
    // These parse, but the command or one of its arguments is invalid, so the case fails.
    for text in [
        "vote cfg=(1,x) votes=(y,y)\n----\nVoteWon\n",
        "vote cfg=(1) votes=(maybe)\n----\nVoteWon\n",
        "vote cfg=(1,2) votes=(y)\n----\nVoteWon\n",
        "committed cfg=(1) idx=(-5)\n----\n0\n",
        "committed cfg=(1) idx=(18446744073709551616)\n----\n0\n",
        "simple\nv99999999999\n----\nvoters=(1)\n",
        "simple\nx1\n----\nvoters=(1)\n",
        "simple\né\n----\nvoters=(1)\n",
        "leave-joint\nv1\n----\n",
        "unknown-command\n----\n",
    ] {
        let test_file = TestFile::parse(text).expect("the file parses");
        assert_eq!(check(&test_file).len(), 1, "{text}");
    }
}
