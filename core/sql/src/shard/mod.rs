//! Shard storage and row placement.
//!
//! The gateway and a shard communicate only through `ShardRequest` and `ShardResponse` values,
//! independent of any transport.

mod chunk;
mod mvcc;
mod read_view;
mod sharding;
mod store;
mod vendor_hash;
mod wire;

pub use chunk::Chunk;
pub use mvcc::{INTENTS_LOST_MESSAGE, ShardTxn};
pub use read_view::{ReadView, TableReadView};
pub use sharding::{Sharding, ShardingRule, Subpartitioning};
pub use store::{ShardStore, TablePartition};
pub use vendor_hash::VendorHash;
pub use wire::{
    CommitSeq, GcWatermark, RecheckRows, ShardRequest, ShardResponse, Snapshot, TxnContext, TxnId,
};

use super::executor::PhysicalExpr;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub enum AccessPath {
    FullScan,
    /// Scans ranges of an index. `index` is its position among the table's indexes.
    Index {
        index: usize,
        ranges: Vec<IndexRange>,
    },
    /// Probes an index with the keys produced by a stage: a part of the distributed plan that ran
    /// earlier and whose rows were materialized.
    BatchedIndexLookup {
        index: usize,
        stage: usize,
        /// Positions of the leading index columns in the stage's rows.
        key_positions: Vec<usize>,
    },
}

/// An equality prefix of an index, with optional bounds on the next column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct IndexRange {
    /// Values of the leading columns.
    pub prefix: Vec<PhysicalExpr>,
    /// Inclusive lower bound: one expression, or none if unbounded.
    pub low: Vec<PhysicalExpr>,
    /// Inclusive upper bound: one expression, or none if unbounded.
    pub high: Vec<PhysicalExpr>,
}
