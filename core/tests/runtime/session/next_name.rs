use shardlab::LABS;
use shardlab::session::Session;

#[test]
fn next_name_avoids_existing_and_future_nodes() {
    let next = |text, cluster| Session::open(LABS, text).next_node_name(cluster);
    assert_eq!(next("ring 4 nodes\nat 1s caption \"join n9\"\n", Some(0)), "n5");
    assert_eq!(next("shards 5 machines\nat 9s join n11\n", Some(0)), "n12");
    let two = "raft a: 3 nodes\nraft b: 5 nodes\nat 1s join b.n6\n";
    assert_eq!([next(two, Some(0)), next(two, Some(1)), next(two, None)], ["a.n4", "b.n7", "n7"]);
    assert_eq!(next("place a: jump, 10 nodes\nat 1s join n11\n", None), "n12");
}
