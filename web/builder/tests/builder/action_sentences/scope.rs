//! Checks that a sentence speaks only of the clusters and requests that its action concerns.

use super::{assert_says, report, run};
use shardlab_builder::action_sentence::{ActionReport, Tone};

fn example_report(name: &str, index: usize) -> ActionReport {
    let path = format!("{}/../../static/scenarios/{name}.lab", env!("CARGO_MANIFEST_DIR"));
    report(&run(&std::fs::read_to_string(path).expect(name), ""), index)
}

#[test]
fn move_is_not_blamed_for_a_refused_read() {
    assert_eq!(example_report("shards/region-versions", 3).tone, Tone::Neutral);
}

#[test]
fn untargeted_clusters_are_left_out() {
    assert_eq!(example_report("placement/paper-modulo", 0).sentence.lines().count(), 1);
}

#[test]
fn clusters_with_one_outcome_share_a_line() {
    assert_says(
        &example_report("commit/commit-crash-map", 10),
        "asking, logging and undelivered alike: ",
    );
}

#[test]
fn cluster_without_load_is_not_said_to_stall() {
    assert_says(&example_report("raft/raft-bug-amnesia", 7), "no traffic");
}

#[test]
fn only_the_cluster_without_a_standby_lacks_a_successor() {
    assert_eq!(example_report("sql/sql-standby", 1).sentence.matches("no other").count(), 1);
}

#[test]
fn title_agrees_with_the_number_of_machines() {
    let session = run("raft 3 nodes\n", "at 1s wipe n1 n2\nend 2s");
    assert_eq!(report(&session, 0).title, "You wiped the disks of n1 and n2");
}

#[test]
fn cancelled_move_is_not_reported_as_done() {
    assert_says(&example_report("shards/shards-dual-write", 2), "Shard 0 ended up assigned");
}
