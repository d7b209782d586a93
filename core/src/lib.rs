//! The engine of Shardlab: a text goes in, a trace comes out.
#![no_std]
extern crate alloc;
#[cfg(test)]
extern crate std;

pub use shardlab_base as base;
pub use shardlab_check as check;
pub mod client;
pub use shardlab_base::machine;
pub mod metric;
pub use shardlab_placement as placement;
pub use shardlab_quorum as quorum;
pub use shardlab_raft as raft;
pub mod scenario;
pub mod session;
pub use shardlab_sim as sim;
pub use shardlab_sql as sql;
pub use shardlab_storage as store;
pub mod tenant;
pub use shardlab_base::text;
pub use shardlab_ids as unique;
pub use shardlab_isolation as txn;
