//! Integration tests of `shardlab-placement`.

mod columns;
mod properties;
mod theory;
mod valkey;
