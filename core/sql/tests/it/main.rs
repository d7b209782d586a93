//! Integration tests of `shardlab-sql`.

mod change_feeds;
mod commit;
mod data;
mod equal_values;
mod fuzz;
mod hashing;
mod import;
mod memory;
mod pushdown;
mod replies;
mod resharding;
mod routing;
mod routing_analysis;
mod shard_keys;
mod sql_text;
mod statements;
mod temporary;
mod transfer;
mod vendor_hashes;
