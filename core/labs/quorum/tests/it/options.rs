//! The options of a cluster mean the same in any order.

use shardlab_testkit::options::assert_order_is_irrelevant;

use crate::LABS;

#[test]
fn options_do_not_depend_on_their_order() {
    for declaration in [
        "quorum 5 nodes, hints keep 9s, tombstones keep 10s, wait 100ms",
        "quorum 5 nodes, hints keep 20s, tombstones keep 30s, timeout 2s, deadline 500ms",
        "quorum 7 nodes, 5 replicas, read 4, write 5, tombstones keep 1s, lww, sloppy",
        "quorum 5 nodes, N=4, R=4, suspect-rounds 5, gossip 100ms, no read-repair",
    ] {
        assert_order_is_irrelevant(LABS, declaration);
    }
}
