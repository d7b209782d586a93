//! Verdicts of the weaker isolation levels on histories in Elle's formats.

use shardlab_check::isolation::{IsolationReport, check};
use shardlab_check::reader::{is_list_append, parse_transactions};

/// Checks committed transactions that ran one after another. Each is given by its operations in
/// EDN.
fn check_sequence(transactions: &[&str]) -> IsolationReport {
    let mut events = Vec::new();
    for (process, operations) in transactions.iter().enumerate() {
        for kind in ["invoke", "ok"] {
            events.push(format!("{{:process {process} :type :{kind} :value [{operations}]}}"));
        }
    }
    let text = events.join("\n");
    let has_lists = is_list_append(text.as_bytes()).expect("valid EDN");
    check(&parse_transactions(text.as_bytes(), has_lists).expect("valid history"))
}

/// The two updates replace the same versions, so either may be the later one. Whichever it is, a
/// reader must not see its write of `x` and then miss its write of `y`.
#[test]
fn monotonic_view_needs_one_order_of_the_writes_of_a_lost_update() {
    for (last_reader, is_valid) in [("[:r :x 3] [:r :y 3]", true), ("[:r :x 3] [:r :y 2]", false)] {
        let report = check_sequence(&[
            "[:w :x 1] [:w :y 1]",
            "[:r :x 1] [:r :y 1] [:w :x 2] [:w :y 2]",
            "[:r :x 1] [:r :y 1] [:w :x 3] [:w :y 3]",
            "[:r :x 2] [:r :y 3]",
            last_reader,
        ]);
        assert_eq!(report.verdict("monotonic-view"), Some(is_valid), "{report:?}");
        assert_eq!(report.verdict("read-committed"), Some(true), "{report:?}");
    }
}

/// Read uncommitted may return any transaction's write, but it may not invent a value.
#[test]
fn a_value_that_nobody_wrote_violates_read_uncommitted() {
    for transactions in [["[:w :x 1]", "[:r :x 7]"], ["[:append :x 1]", "[:r :x [1 7]]"]] {
        let report = check_sequence(&transactions);
        assert_eq!(report.verdict("read-uncommitted"), Some(false), "{report:?}");
    }
}
