//! Integration tests of `shardlab-check`.

mod brute_force;
mod imported;
