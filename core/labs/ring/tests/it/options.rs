//! The options of a cluster mean the same in any order.

use shardlab_testkit::options::assert_order_is_irrelevant;

use crate::LABS;

#[test]
fn options_do_not_depend_on_their_order() {
    for declaration in [
        "ring 4 nodes, 2 replicas, 8 vnodes, 32 bits, hash murmur3, timeout 2s, deadline 500ms",
        "ring 4 nodes, heartbeat 1s, suspect after 4s, rebuild after 9s, timeout 50ms, deadline 100ms",
        "ring 1 node, 8 vnodes, hash murmur3, 64 bits, n1 at 25%",
        "range 3 nodes, split at \"h\", 2 ranges each, at most 100 keys",
        "anchor 8 nodes, 4 buckets, 2 replicas",
        "maglev 4 nodes, 997 slots",
    ] {
        assert_order_is_irrelevant(LABS, declaration);
    }
}
