//! Integration tests of `shardlab-sql`.

mod change_feeds;
mod commit;
mod data;
mod fuzz;
mod hashing;
mod pushdown;
mod resharding;
mod routing;
mod shard_keys;
mod transfer;
mod vendor_hashes;
