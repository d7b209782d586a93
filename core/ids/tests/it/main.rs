//! Integration tests of `shardlab-ids`.

mod properties;
