//! Integration tests of `shardlab-sql`.

mod data;
mod fuzz;
mod hashing;
mod routing;
mod shard_keys;
