//! Integration tests of `shardlab-raft`.

mod swarm;
