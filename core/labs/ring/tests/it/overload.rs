//! Relief from overload, by the end of a fault or by a new node.

use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

/// Resending every overdue write five times a second used to keep all nodes saturated for good.
#[test]
fn cluster_recovers_after_a_node_was_slow() {
    assert_holds(&run_headless(
        LABS,
        "ring 4 nodes, 16 vnodes, 3 replicas\n\
         network latency 1ms..3ms, bandwidth 100kB/s\n\
         node message 4ms\n\
         load 1000 keys \"user:{n}\"\n\
         traffic web: 50/s, steady, 80% get 20% put, 4 clients\n\
         at 5s node n1 slow 20x\n\
         at 5s slow n1 20x\n\
         at 16s slow n1 1x\n\
         at 16s node n1 slow 1x\n\
         end 45s\n\
         expect durable\n\
         expect failed < 300",
    ));
}

/// Each former primary remains an owner, so no rejection tells the clients about n4.
#[test]
fn joined_node_takes_over_reads_in_a_replicated_ring() {
    assert_holds(&run_headless(
        LABS,
        "ring 3 nodes, 64 vnodes, 3 replicas\n\
         node message 2ms\n\
         load 200 keys\n\
         traffic web: 400/s, steady, 100% get, 4 clients\n\
         at 500ms join n4\n\
         end 6s\n\
         expect busy(n4) > 12%\n\
         expect fresh\n\
         expect failed = 0",
    ));
}
