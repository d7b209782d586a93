//! Shard storage and row placement.
//!
//! The gateway and a shard communicate only through `ShardRequest` and `ShardResponse` values,
//! independent of any transport.

mod chunk;
mod commands;
mod contents;
mod intents;
mod layout;
mod local_schema;
mod modify;
mod partition;
mod read_view;
mod reads;
mod reference;
mod relocation;
mod sharding;
mod store;
mod time_partitions;
mod transfer;
mod vendor_hash;
mod wire;

pub use chunk::Chunk;
pub use commands::{Effects, RowLock};
pub use contents::ValueVisitor;
pub(crate) use contents::visit_expr;
pub use layout::{Layout, Split, SplitRule};
pub use local_schema::{ColumnName, MISSING_ON_SHARD, TableColumn};
pub use modify::Modification;
pub use partition::TablePartition;
pub use read_view::{ReadView, ScanRole, TableReadView};
pub use relocation::Relocation;
pub use sharding::{Sharding, ShardingRule, Subpartitioning};
pub use store::{ShardStore, TxnState};
pub use transfer::{TransferBatch, TransferCursor};
pub(crate) use vendor_hash::partition_hash;
pub use vendor_hash::{VendorHash, mongodb_hash};
pub use wire::{
    Change, ConcurrentChange, LockRequest, LockStatus, LockTarget, ProbedRow, Receipt, RowCounts,
    RowWrite, SchemaOp, ShardRequest, ShardResponse, TableWrite, WireSize,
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
