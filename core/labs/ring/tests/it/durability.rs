//! A node reveals no value that its disk could still lose.

use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

/// n1's lease lapses, so three puts wait for a witness whose confirmations are lost. The new weight
/// brings a new map, which restarts them all in one step. c4 reads the last of them while n1's slow
/// disk is busy with the first, and again after n1 has lost its memory.
/// The last put and get give the checker a value that is read back, whatever became of `d`.
#[test]
fn puts_restarted_by_one_map_are_not_read_before_they_are_durable() {
    assert_holds(&run_headless(
        LABS,
        "ring 2 nodes, 2 replicas\n\
         network latency 1ms\n\
         disk n1 sync 50ms\n\
         at 1s partition n1 | controller n2\n\
         at 1180ms c1: put b 1\n\
         at 1180ms c2: put c 1\n\
         at 1180ms c3: put d 1\n\
         at 1200ms heal\n\
         at 1310ms weight n2 2\n\
         at 1314ms partition n1 | n2\n\
         at 1330ms c4: get d\n\
         at 1380ms restart n1\n\
         at 1380ms crash c3\n\
         at 1500ms heal\n\
         at 3s c4: get d\n\
         at 3200ms c4: put e 1\n\
         at 3600ms c4: get e\n\
         end 4s\n\
         expect linearizable",
    ));
}
