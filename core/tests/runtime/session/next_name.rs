//! `Session::next_node_name` picks the name of a node to add to one cluster, given by its index, or
//! to all clusters (`None`).

use shardlab::LABS;
use shardlab::session::Session;

#[test]
fn next_name_avoids_existing_and_future_nodes() {
    let next_name = |text, cluster| Session::open(LABS, text).next_node_name(cluster);
    // A caption is only display text, so the `n9` in it is not taken.
    assert_eq!(next_name("ring 4 nodes\nat 1s caption \"join n9\"\n", Some(0)), "n5");
    assert_eq!(next_name("shards 5 machines\nat 9s join n11\n", Some(0)), "n12");
    let two_clusters = "raft a: 3 nodes\nraft b: 5 nodes\nat 1s join b.n6\n";
    assert_eq!(
        [
            next_name(two_clusters, Some(0)),
            next_name(two_clusters, Some(1)),
            next_name(two_clusters, None)
        ],
        ["a.n4", "b.n7", "n7"]
    );
    // A `place` cluster only computes key placement; its nodes are named but not simulated.
    assert_eq!(next_name("place a: jump, 10 nodes\nat 1s join n11\n", None), "n12");
}
