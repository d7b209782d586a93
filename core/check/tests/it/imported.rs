//! Verdicts on imported histories, mostly those of the weaker isolation levels in Elle's formats.

use shardlab_check::isolation::{IsolationReport, check};
use shardlab_check::reader::{Format, is_list_append, parse_transactions};
use shardlab_check::{Budget, LinearizabilityChecker, Verdict};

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

/// The second transaction depends on the first, so its append to `y` is the later one, although no
/// read shows that. Its read of `y` missed the earlier append, which makes this a lost update.
#[test]
fn cursor_stability_orders_unread_appends_even_if_monotonic_view_is_violated() {
    let writer = "[:append :x 1] [:append :y 1]";
    let report = check_sequence(&[writer, "[:r :x [1]] [:r :y []] [:append :y 2]"]);
    assert_eq!(report.verdict("cursor-stability"), Some(false), "{report:?}");
    assert_eq!(report.verdict("read-committed"), Some(true), "{report:?}");

    // Cursor stability permits the stale read if the transaction appends to another list.
    let report =
        check_sequence(&[writer, "[:r :x [1]] [:r :y []] [:append :x 2]", "[:append :y 2]"]);
    assert_eq!(report.verdict("cursor-stability"), Some(true), "{report:?}");
}

/// A completion need not repeat its `key` field. A list of two elements is then still the value
/// that was read, and not a `[key value]` pair.
#[test]
fn a_completion_without_its_key_field_keeps_a_list_value_whole() {
    for (written, read, expected) in [
        ("[1 2]", "[1 2]", Verdict::Linearizable),
        ("[3 4]", "[3 4]", Verdict::Linearizable),
        ("2", "[1 2]", Verdict::NotLinearizable),
    ] {
        let text = format!(
            "{{:process 0 :type :invoke :f :write :key 1 :value {written}}}
             {{:process 0 :type :ok :f :write :value {written}}}
             {{:process 0 :type :invoke :f :read :key 1}}
             {{:process 0 :type :ok :f :read :value {read}}}"
        );
        let history = Format::Jepsen.read(text.as_bytes()).expect("valid history");
        let mut checker =
            LinearizabilityChecker::new(history.into(), Format::Jepsen.model(), Budget::default())
                .expect("supported operations");
        assert_eq!(checker.decide(), expected, "{text}");
    }
}
