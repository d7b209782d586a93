//! The options of a cluster mean the same in any order.

use shardlab_testkit::options::assert_order_is_irrelevant;

use crate::LABS;

#[test]
fn reference_lists_the_batch_option() {
    let sections = shardlab_runtime::scenario::reference::search_reference(LABS, "batch");
    assert!(sections.iter().any(|section| section.title == "Raft cluster options"));
}

#[test]
fn options_do_not_depend_on_their_order() {
    for declaration in [
        "raft 3 nodes, reads lease, election 60ms..120ms, heartbeat 10ms",
        "raft 3 nodes, reads lease, lease 20ms, election 1s..2s, heartbeat 200ms",
        "raft 5 nodes, 1 learner, reads lease 50ms, no pre-vote, timeout 2s, deadline 500ms",
        "raft 3 nodes, snapshot every 4kB, chunk 1kB, window 8, batch 2kB, no check-quorum",
    ] {
        assert_order_is_irrelevant(LABS, declaration);
    }
}
