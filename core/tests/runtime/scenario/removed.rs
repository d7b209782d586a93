//! A keyword of a removed feature gets an error that says what to use instead.

use shardlab::LABS;
use shardlab::scenario::parse;

/// Asserts that `text` has an error which points at `keyword` and contains `advice`.
fn assert_advises(text: &str, keyword: &str, advice: &str) {
    let diagnostics = parse(LABS, text).diagnostics;
    let start = format!("`{keyword}` was removed");
    let error = diagnostics.iter().find(|error| error.message.starts_with(&start));
    let error = error.unwrap_or_else(|| panic!("{text}: {diagnostics:?}"));
    assert!(!error.is_warning && error.message.contains(advice), "{text}: {error:?}");
    assert_eq!(&text[error.start as usize..error.end as usize], keyword, "{text}");
}

#[test]
fn two_key_transactions_point_to_the_sql_lab() {
    for (text, keyword) in [
        ("shards 3 machines, pairs 30%", "pairs"),
        ("shards lock-ttl 1s", "lock-ttl"),
        ("shards 3 machines\nbug split-unlocks", "split-unlocks"),
        ("shards 3 machines\nwhen pair-committed crash n1", "pair-committed"),
        ("shards 3 machines\nwhen pair-locked c1: get x", "pair-locked"),
        ("shards 3 machines\nwhen n1 lock-resolved crash n1", "lock-resolved"),
        ("shards 3 machines\nexpect not atomic-pairs", "atomic-pairs"),
        ("shards a: 3 machines\nexpect locks-moved(a) = 1", "locks-moved"),
    ] {
        assert_advises(text, keyword, "`sql` cluster");
    }
    let diagnostics = parse(LABS, "shards 3 machines\nc1: put a 1 and put x 1").diagnostics;
    assert!(diagnostics.iter().any(|error| error.message.contains("`sql` cluster")));
}

#[test]
fn account_migration_points_to_the_labs_that_move_shards() {
    for (text, keyword) in [
        ("transfers 3 shards, 2 movers", "movers"),
        ("transfers 3 shards\nat 1s relocate 1 to n3", "relocate"),
        ("transfers a: 3 shards\nat 1s a: relocate 1 to n3", "relocate"),
        ("transfers 3 shards\nbug move-locked", "move-locked"),
        ("transfers 3 shards\nexpect misrouted > 0", "misrouted"),
    ] {
        assert_advises(text, keyword, "`join`");
    }
}
