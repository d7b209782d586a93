//! Runs of many minutes, in which logs are compacted by age and the checker prunes its history.

use shardlab_lab_raft::view_model::entry_history;
use shardlab_testkit::{assert_holds, run, run_to_end, violations};

use crate::LABS;

/// Slow heartbeats keep the number of events low.
const GROUP: &str = "raft 3 nodes, election 2s..4s, heartbeat 500ms\nat 10ms campaign n1\n";

#[test]
fn planted_bug_is_caught_after_several_prunings() {
    // n3 misses the last writes, and then campaigns while the leader is down.
    let scenario = format!(
        "{GROUP}at 1s traffic c: 3/s, 100% put, keys uniform of 3, 2 clients\n\
         at 380s crash n3\nat 390s crash n1\nat 390s crash n2\nat 391s restart n2 n3\n\
         every 100ms from 391100ms until 395s campaign n3\nend 400s\n\
         expect leader-completeness\nexpect log < 300\n"
    );
    assert_holds(&run(LABS, &scenario));
    let found = violations(&run(LABS, &format!("{scenario}bug skip-log-check")));
    assert_eq!(found.len(), 1, "{found:?}");
}

#[test]
fn old_entry_is_explained_from_the_events_around_it() {
    let session = run_to_end(LABS, &format!("{GROUP}at 200s c1: put x 1\nend 600s"));
    let (cluster, index, term) = (0, 2, 1);
    let steps = entry_history(&session, cluster, index, term);
    assert_eq!(steps[0].text, "proposes the entry as leader");
    assert!(steps.last().is_some_and(|step| step.text.ends_with("were not searched)")));
}
