//! ID generators under clock skew, crashes and extreme settings.
//!
//! The metric `ids` counts generated IDs, `refused` the requests that a generator rejected, and
//! `collisions` the duplicates.

use shardlab_ids::IdScheme;
use shardlab_testkit::{metric_millionths, run_strict};

use crate::LABS;

/// Metrics are fixed-point numbers in millionths, so this value represents a count of one.
const METRIC_SCALE: i64 = 1_000_000;

/// Runs a scenario and returns a metric in millionths.
fn final_metric_millionths(scenario: &str, name: &str) -> i64 {
    metric_millionths(&run_strict(LABS, scenario), name)
}

#[test]
fn extreme_clock_skew_does_not_panic() {
    for skew in ["300000000s", "-300000000s", "9000000000000s", "-9000000000000s"] {
        for scheme in IdScheme::ALL {
            let scenario = format!(
                "ids {}, 2 nodes, 1000/s each, 400 ids\nat 50ms skew n1 {skew}\nend 2s\n",
                scheme.name()
            );
            let (generated, rejected) = (
                final_metric_millionths(&scenario, "ids"),
                final_metric_millionths(&scenario, "refused"),
            );
            // Only n1 is skewed, so n2 still generates its half of the 400 IDs.
            assert!(generated >= 200 * METRIC_SCALE, "{scenario}: {generated}, {rejected}");
            assert!(generated + rejected <= 400 * METRIC_SCALE, "{scenario}");
        }
    }
}

#[test]
fn counter_survives_crash_but_snowflake_can_collide() {
    let crash = "at 500ms crash n1\nat 600ms skew n1 -300ms\nat 700ms restart n1\nend 5s\n";
    let counter_scenario = format!("ids auto-increment, 1 node, 1000/s each, 2000 ids\n{crash}");
    assert_eq!(final_metric_millionths(&counter_scenario, "collisions"), 0);
    assert!(final_metric_millionths(&counter_scenario, "ids") >= 1_990 * METRIC_SCALE);
    // Snowflake keeps its last timestamp only in memory, which is why deployments wait at startup.
    let snowflake_scenario = format!("ids snowflake, 1 node, 1000/s each, 2000 ids\n{crash}");
    assert!(final_metric_millionths(&snowflake_scenario, "collisions") > 50 * METRIC_SCALE);
}

#[test]
fn extreme_settings_run_to_completion() {
    // `pages of 2` is the smallest page capacity of the simulated index that receives the IDs.
    let scenario = "ids uuidv4, 1000 nodes, 10000000/s each, 100000 ids, pages of 2\nend 1s\n";
    assert_eq!(final_metric_millionths(scenario, "ids"), 100_000 * METRIC_SCALE);
    // At one ID per 1,000 s, none is due within the run.
    let scenario = "ids discord, 1 node, 0.001/s each, 100000 ids\nend 20s\n";
    assert_eq!(final_metric_millionths(scenario, "ids"), 0);
}
