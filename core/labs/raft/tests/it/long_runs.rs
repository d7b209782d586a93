//! Runs of many minutes.

use shardlab_lab_raft::view::view_model::entry_history;
use shardlab_testkit::run_to_end;

use crate::LABS;

/// Slow heartbeats keep the number of events low.
const GROUP: &str = "raft 3 nodes, election 2s..4s, heartbeat 500ms\nat 10ms campaign n1\n";

#[test]
fn old_entry_is_explained_from_the_events_around_it() {
    let session = run_to_end(LABS, &format!("{GROUP}at 200s c1: put x 1\nend 600s"));
    let (cluster, index, term) = (0, 2, 1);
    let steps = entry_history(&session, cluster, index, term);
    assert_eq!(steps[0].text, "proposes the entry as leader");
    assert!(steps.last().is_some_and(|step| step.text.ends_with("were not searched)")));
}
