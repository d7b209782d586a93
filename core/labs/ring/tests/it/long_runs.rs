//! Faults that last for minutes.

use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

/// The owners ignore new writes after the first minute of the partition.
#[test]
fn writes_resume_after_a_long_partition_between_owners() {
    assert_holds(&run_headless(
        LABS,
        "ring 2 nodes, 2 replicas\n\
         traffic c: 1/s, 100% put, keys uniform of 8\n\
         at 1s partition n1 | n2\n\
         at 200s heal\n\
         at 202s traffic r: 20/s, 100% get, keys uniform of 8\n\
         end 215s\n\
         expect durable\n\
         expect fresh\n\
         expect eventually available within 5s",
    ));
}
