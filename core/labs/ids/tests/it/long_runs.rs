//! Generators with `unlimited ids`, whose index forgets all but its last two partitions.

use shardlab_lab_ids::view::view_model::generators;
use shardlab_testkit::evidence::verdict_on;
use shardlab_testkit::{metric, run_strict};

use crate::LABS;

/// Fills a partition every 100 ms, and issues 120,000 IDs in all.
fn scenario(scheme: &str, faults: &str) -> String {
    format!(
        "ids {scheme}, 2 nodes, 50000/s each, unlimited ids, backwards trust\n\
         {faults}\nend 1200ms"
    )
}

#[test]
fn the_index_stays_small_while_the_metrics_cover_the_whole_run() {
    let session = run_strict(LABS, &scenario("uuidv4", ""));
    let view = generators(&session, 0).expect("the cluster should exist");
    assert!(view.generated > 110_000 && view.leaf_count <= 200, "{view:?}");
    assert!(view.splits > 1_100, "{view:?}");
}

#[test]
fn the_verdict_says_if_it_covers_less_than_the_whole_run() {
    for (scheme, is_partial) in [("snowflake", false), ("composite", false), ("uuidv4", true)] {
        let verdict = verdict_on(LABS, "unique", &scenario(scheme, ""));
        assert!(verdict.holds == Some(true) && !verdict.is_untested(), "{verdict:?}");
        assert_eq!(verdict.measured.contains("compared only"), is_partial, "{verdict:?}");
    }
}

#[test]
fn late_duplicates_are_counted_across_a_partition_boundary() {
    let session = run_strict(LABS, &scenario("snowflake", "at 1020ms skew n1 -60ms"));
    assert_eq!(metric(&session, "collisions"), 60 * 50);
    assert!(metric(&session, "out-of-order") >= 60 * 50);
}

#[test]
fn duplicates_of_forgotten_ids_do_not_pass() {
    let text = scenario("snowflake", "at 1100ms skew n1 -900ms");
    for assertion in ["unique", "collisions = 0"] {
        assert!(verdict_on(LABS, assertion, &text).is_untested(), "{assertion}");
    }
}
