//! Shard storage and row placement.
//!
//! The gateway and a shard communicate only through `ShardRequest` and `ShardResponse` values,
//! independent of any transport.

mod commands;
mod contents;
mod intents;
mod local_schema;
mod modify;
mod partition;
mod read_view;
mod reads;
mod reference;
mod relocation;
mod store;
mod time_partitions;
mod transfer;
mod wire;

pub use commands::{Effects, RowLock};
pub use local_schema::{ColumnName, MISSING_ON_SHARD};
pub use modify::Modification;
pub use partition::TablePartition;
pub use read_view::{ReadView, TableReadView};
pub use relocation::Relocation;
pub use store::{ShardStore, TxnState};
pub use transfer::{TransferBatch, TransferCursor};
pub use wire::{
    Change, ConcurrentChange, LockRequest, LockStatus, LockTarget, ProbedRow, Receipt, RowWrite,
    SchemaOp, ShardRequest, ShardResponse, TableWrite, WireSize,
};

pub use shardlab_sql_query::contents::ValueVisitor;
pub use shardlab_sql_query::storage::{
    AccessPath, Layout, Sharding, ShardingRule, Split, SplitRule, Subpartitioning, VendorHash,
    mongodb_hash,
};
