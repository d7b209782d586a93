//! Recovery from faults that leave many writes unacknowledged.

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
