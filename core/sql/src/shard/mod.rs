//! A shard: the rows of one part of the database, and the transactions in progress on them.
//!
//! [`ShardStore`] is a deterministic state machine, so a driver can replicate it by applying the
//! same commands to every copy. A gateway communicates with it only through the [`ShardRequest`]
//! and [`ShardResponse`] values of `wire`. The crate root defines the terms.
//!
//! - `store` defines the state. The committed rows are in `partition` and `time_partitions`, and
//!   the uncommitted ones in `intents`.
//! - `reads` serves snapshot reads, through the views of `read_view`. `waiting` holds back the
//!   requests that depend on another transaction.
//! - `commands` locks, writes and commits. `modify` runs a whole UPDATE or DELETE.
//! - `transfer` copies a whole shard to another Raft group, whereas `relocation` copies some rows
//!   to other shards. `arrivals` keeps older snapshots from reading those rows there.
//! - `schema` installs table versions and checks requests against them. `holds` keeps statements
//!   away from a rewrite or a cut-over, and `backfill` fills new indexes.
//! - `key_values` and `row_interner` reduce the memory of keys and of replicated rows.
//! - `contents` and `reference` give checkers access to the data.

mod arrivals;
mod backfill;
mod commands;
mod contents;
mod holds;
mod inspect;
mod intents;
mod key_values;
mod modify;
mod partition;
mod read_view;
mod reads;
mod reference;
mod relocation;
mod row_interner;
mod schema;
mod settlement;
mod store;
mod time_partitions;
mod transfer;
mod waiting;
mod wire;

pub use arrivals::KeyOrigin;
pub use commands::{AppliedCommand, Effects, RowLock};
pub use holds::Hold;
pub use key_values::KeyValues;
pub use modify::Modification;
pub use partition::{IndexMismatch, TablePartition};
pub use read_view::{ReadView, TableReadView};
pub use reads::ServedRead;
pub use reference::{RowImages, RowOverwrite};
pub use relocation::Relocation;
pub(crate) use row_interner::RowInterner;
pub use schema::SchemaOp;
pub use settlement::ResolvedTimestamps;
pub use store::{ShardStore, TxnState};
pub use transfer::{TransferBatch, TransferCursor, TransferStep};
pub(crate) use wire::row_bytes;
pub use wire::{
    Change, ConcurrentChange, LockRequest, LockStatus, LockTarget, PageRange, ProbedRow, Receipt,
    ReturnedRow, RowWrite, RowWriteEntry, ShardRequest, ShardResponse, SharedChange, StageInput,
    TableWrite, WireSize,
};

pub use shardlab_sql_query::contents::ValueVisitor;
pub use shardlab_sql_query::storage::{
    AccessPath, Layout, Sharding, ShardingRule, Split, SplitRule, Subpartitioning, VendorHash,
    mongodb_hash, row_id,
};
