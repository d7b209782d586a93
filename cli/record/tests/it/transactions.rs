//! The grouping of calls into transactions, with and without `--savepoints`.

use crate::messages::{Conversation, observe_all, query, responses};
use shardlab_record::{Event, Tracker, TransactionMode, UnanalyzedReason};
use std::num::NonZeroUsize;

/// Runs statements that are separated by semicolons, each as a Query of its own. A number stands
/// for an INSERT of that number. Returns the numbers, with a bar after each transaction, and
/// with `!` where a split is reported. A `savepoint_depth` of 0 turns the option off.
fn group(savepoint_depth: usize, script: &str) -> String {
    let mode =
        NonZeroUsize::new(savepoint_depth).map(|depth| TransactionMode::Savepoints { depth });
    let mut tracker = Tracker::new(mode.unwrap_or(TransactionMode::Server));
    let mut status = "idle";
    for statement in script.split("; ") {
        let sql = match statement.parse::<u32>() {
            Ok(number) => format!("insert into t values ({number})"),
            Err(_) => statement.into(),
        };
        status = match statement {
            "begin" => "block",
            "commit" | "rollback" => "idle",
            _ => status,
        };
        let tag = sql.split(' ').next().unwrap().to_uppercase();
        tracker.observe_requests(&query(&sql));
        observe_all(&mut tracker, &responses(&format!("{tag}, {status}")));
    }
    tracker.disconnect();
    let mut text = String::new();
    for event in tracker.drain_events() {
        match event {
            Event::Call(call) => {
                assert_eq!(call.transaction, text.matches('|').count() as u64);
                text += &call.arguments[0];
            }
            Event::TransactionEnd => text.push('|'),
            Event::Unanalyzed(UnanalyzedReason::SplitTransaction) => text.push('!'),
            other => panic!("{other:?}"),
        }
    }
    text
}

#[test]
fn transactions_count_however_they_end() {
    let script =
        "1; begin; 2; 3; rollback; begin; 4; commit and chain; 5; begin; 6; commit; begin; 7";
    assert_eq!(group(0, script), "1|23|4|56|7|");
}

#[test]
fn savepoints_are_transactions_only_on_request() {
    let savepoints: String =
        (1..=8).map(|row| format!("savepoint s; {row}; release s; ")).collect();
    let script = format!("begin; {savepoints}rollback");
    assert_eq!(group(0, &script), "12345678|");
    assert_eq!(group(1, &script), "1|2|3|4|5|6|7|8|");
}

#[test]
fn calls_outside_savepoints_are_in_autocommit_mode() {
    let script =
        "begin; 1; 2; savepoint a; 3; savepoint b; 4; release b; 5; release a; 6; 7; rollback";
    assert_eq!(group(1, script), "1|2|345|6|7|");
    assert_eq!(group(1, "begin; 1; 2; rollback; begin; 3; 4"), "1|2|3|4|");
}

#[test]
fn a_committed_block_stays_whole_despite_its_savepoints() {
    assert_eq!(group(1, "begin; 1; 2; commit; 3"), "12|3|");
    let body = "1; savepoint a; 2; release a; savepoint b; 3; rollback to b; 4";
    assert_eq!(
        group(1, &format!("begin; {body}; commit; begin; {body}; rollback")),
        "1234|1|2|3|4|"
    );
}

#[test]
fn a_commit_that_fails_still_shows_a_real_transaction() {
    for ending in ["!40001, idle", "ROLLBACK, idle"] {
        let mode = TransactionMode::Savepoints { depth: NonZeroUsize::MIN };
        let mut conversation = Conversation(Tracker::new(mode));
        conversation.send(&[query("begin; delete from a; delete from b"), query("commit")]);
        assert!(conversation.receive("BEGIN, DELETE 1, DELETE 1, block").is_empty());
        assert_eq!(conversation.receive(ending), ["delete from a []", "delete from b []", "end"]);
    }
}

#[test]
fn a_long_block_is_split_and_its_commit_is_reported() {
    let long = format!("delete from t where a = '{}'", "x".repeat(600_000));
    for (command, is_reported) in [("ROLLBACK", false), ("COMMIT", true)] {
        let mode = TransactionMode::Savepoints { depth: NonZeroUsize::MIN };
        let mut conversation = Conversation(Tracker::new(mode));
        conversation.0.observe_requests(&[query("begin"), query(&long), query(&long)].concat());
        // The first call and the end of its transaction do not wait for the end of the block.
        assert_eq!(conversation.receive("BEGIN, block, DELETE 1, block, DELETE 1, block").len(), 2);
        conversation.send(&[query(command)]);
        let rest = conversation.receive(&format!("{command}, idle"));
        assert_eq!(rest[0] == "SplitTransaction", is_reported);
        assert_eq!(rest.len(), 2 + usize::from(is_reported));
    }
}

#[test]
fn a_rolled_back_savepoint_ends_whether_or_not_it_is_released() {
    let script = "begin; savepoint a; 1; 2; rollback to savepoint a; 3; \
        savepoint a; 4; savepoint a; 5; rollback to a; release a; 6; release a; 7; rollback";
    assert_eq!(group(1, script), "12|3|456|7|");
}

#[test]
fn a_framework_may_own_the_outer_savepoints() {
    let test = "savepoint test; 1; savepoint s; 2; 3; release s; 4; rollback to test; release test";
    assert_eq!(group(2, &format!("begin; {test}; {test}; rollback")), "1|23|4|1|23|4|");
}

#[test]
fn calls_after_a_rollback_are_a_retry_only_if_the_savepoint_is_named_again() {
    for (rest, expected) in [
        ("2; 3; release s; 4; 5", "1|23|4|5|"),
        ("2; 3; rollback to s; 4; 5; release s", "1|23|45|"),
        ("2; 3; rollback to s; 4; 5", "1|23|4|5|"),
        ("2; savepoint t; 3; rollback to t; 4; release s", "1|234|"),
        // Django releases the savepoint at once.
        ("release s; 2; 3", "1|2|3|"),
        // Rails uses the name again for another savepoint, and SQLAlchemy takes a new one.
        ("2; 3; savepoint s; 4; 5; release s; 6", "1|2|3|45|6|"),
        ("2; 3; savepoint t; 4; 5; release t; 6", "1|2|3|45|6|"),
    ] {
        let script = format!("begin; savepoint s; 1; rollback to s; {rest}; rollback");
        assert_eq!(group(1, &script), expected, "{rest}");
    }
}

#[test]
fn releasing_a_rolled_back_savepoint_ends_those_within_it() {
    let script = "begin; savepoint a; rollback to a; savepoint b; 1; release a; 2; 3; rollback";
    assert_eq!(group(1, script), "1|2|3|");
}

#[test]
fn a_framework_may_return_to_one_savepoint_after_each_test() {
    let test = "1; savepoint s; 2; 3; rollback to s; 4; 5; rollback to clean";
    let script = format!("begin; savepoint clean; {test}; {test}; rollback");
    assert_eq!(group(2, &script), "1|23|4|5|".repeat(2));
}

#[test]
fn a_retry_beyond_the_limits_is_grouped_or_reported() {
    let retry = |calls: &str| format!("savepoint s; rollback to s; {calls}release s");
    for filler in ["1; ".repeat(20_000), "savepoint t; rollback to t; ".repeat(1_100)] {
        let after = group(1, &format!("begin; {filler}{}; rollback", retry("2; 3; ")));
        assert_eq!(after.replace("1|", ""), "23|");
        let within = group(1, &format!("begin; {}; rollback", retry(&filler)));
        assert_eq!(within.matches('!').count(), 1);
    }
}
