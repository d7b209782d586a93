//! Tests of splitting, merging and balancing regions (key-range shards). They reproduce expected
//! outcomes from the simulators of TiKV's placement driver and of CockroachDB.

mod balancing;
mod merges;
mod splits;
