//! The description of stored rows that planning and execution need: which shard holds a row, how
//! it is encoded, how a scan reaches it, and the chunks in which a scan returns it.
//!
//! The crate root defines *shard key*, *reference table* and *row ID*. Two tables are *co-located*
//! if equal keys are on the same shard in both, so that a join on those keys moves no rows.
//!
//! The store itself, with its versions and locks, belongs to the database above this crate.

mod access_path;
pub mod chunk;
mod layout;
mod row_source;
mod sharding;
mod stored_row;
mod tuple;
mod vendor_hash;

pub use access_path::{AccessPath, IndexRange, ScanRole};
pub use chunk::{Chunk, overlay_chunks};
pub use layout::{Layout, RangeSplit, Split, SplitRule};
pub use row_source::{RowSource, RowVisitor, TableScan, row_id};
pub(crate) use sharding::hash_key;
pub use sharding::{RingToken, ShardSet, Sharding, ShardingRule, Subpartitioning};
pub use stored_row::{ColumnMask, RowStorage, StoredRow};
pub use tuple::Tuple;
pub(crate) use vendor_hash::{PartitionKeyPart, partition_hash};
pub use vendor_hash::{VendorHash, mongodb_hash};
