//! Sans-I/O disk engines: a B+ tree and an LSM tree.
//!
//! An engine takes operations and emits responses, block reads and file changes. The caller
//! performs the I/O and reports completions, which also drive background work. The caller thus
//! controls timing, and tests can crash between any two writes.
//!
//! **Invariant:** acknowledged writes survive recovery, even if each in-flight write is
//! independently applied, lost or torn.
//!
//! # Terms
//!
//! - An *entry* is one write of an integer key. Only the length of its value is modelled. An entry
//!   without a value is a *tombstone*, which records a delete.
//! - A file consists of numbered *blocks*. A block is *torn*, and unreadable, if a crash
//!   interrupted its write.
//! - The file changes that one call of an engine emits form a *batch*. A batch is *in flight* until
//!   the caller reports that it is durable.
//! - The *WAL* (write-ahead log) makes a write durable before the engine's main structure has it on
//!   disk. Each of its files is a *segment*.
//! - Writes *stall*, that is, wait, while background work has fallen too far behind.
//! - [`StorageBugs`] enables planted bugs, which the lab's checkers must detect.

pub mod btree;
pub mod cache;
pub mod engine;
pub mod entry;
pub mod files;
pub mod lsm;
pub mod pending_reads;
#[cfg(test)]
pub(super) mod tests;
pub mod wal;

pub use btree::Btree;
pub use engine::{
    BackgroundEvent, Completion, DiskEngine, EngineConfig, EngineOutput, IoCost, Recovered,
    StorageBugs, StorageOp, StorageResponse,
};
pub use entry::{Entry, Key};
pub use files::{Block, BlockAddr, BlockRead, FileChange, Files};
pub use lsm::Lsm;
