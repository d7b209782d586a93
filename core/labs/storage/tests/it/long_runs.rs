//! Engines that run for minutes.

use shardlab_testkit::evidence::verdict_on;

use crate::LABS;

const ENGINE: &str =
    "engine lsm levelled, memtable 8kB, 200 keys, 2 workers, reads 30%, think 100ms";

#[test]
fn a_bug_that_first_acts_after_five_minutes_is_caught() {
    let faults = "at 300s disk sync 200ms\nevery 3007ms from 301s until 350s restart n1\nend 360s";
    for (bug, holds) in [("", true), ("bug ack-before-sync", false)] {
        for invariant in ["crash-safe", "correct-reads"] {
            let verdict = verdict_on(LABS, invariant, &format!("{ENGINE}\n{bug}\n{faults}"));
            assert_eq!(verdict.holds, Some(holds), "{verdict:?}");
        }
    }
}
