//! ID generators under clock skew, crashes and extreme settings.

use shardlab_ids::Kind;
use shardlab_testkit::{metric_millionths, run_strict};

use crate::LABS;

/// Runs a scenario and returns a metric in millionths.
fn number(text: &str, name: &str) -> i64 {
    metric_millionths(&run_strict(LABS, text), name)
}

#[test]
fn clocks_at_both_ends_of_time_are_refused_and_not_crashed_by() {
    for skew in ["300000000s", "-300000000s", "9000000000000s", "-9000000000000s"] {
        for kind in Kind::ALL {
            let text = format!(
                "ids {}, 2 nodes, 1000/s each, 400 ids\nat 50ms skew n1 {skew}\nend 2s\n",
                kind.name()
            );
            let (made, refused) = (number(&text, "ids"), number(&text, "refused"));
            assert!(made >= 200_000_000, "{text}: {made}, {refused}");
            assert!(made + refused <= 400_000_000, "{text}");
        }
    }
}

#[test]
fn a_counter_goes_on_behind_a_crash_and_a_clock_may_not() {
    let crash = "at 500ms crash n1\nat 600ms skew n1 -300ms\nat 700ms restart n1\nend 5s\n";
    let count = format!("ids auto-increment, 1 node, 1000/s each, 2000 ids\n{crash}");
    assert_eq!(number(&count, "collisions"), 0);
    assert!(number(&count, "ids") >= 1_990_000_000);
    // Snowflake keeps its last timestamp only in memory, which is why deployments wait at startup.
    let snow = format!("ids snowflake, 1 node, 1000/s each, 2000 ids\n{crash}");
    assert!(number(&snow, "collisions") > 50_000_000);
}

#[test]
fn the_most_that_a_scenario_may_ask_for_is_played_to_its_end() {
    let text = "ids uuidv4, 1000 nodes, 10000000/s each, 100000 ids, pages of 2\nend 1s\n";
    assert_eq!(number(text, "ids"), 100_000_000_000);
    let text = "ids discord, 1 node, 0.001/s each, 100000 ids\nend 20s\n";
    assert_eq!(number(text, "ids"), 0);
}
