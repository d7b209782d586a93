//! Sans-I/O disk engines: a B+ tree and an LSM tree.
//!
//! An engine takes operations and emits responses, block reads and file changes. The caller
//! performs the I/O and reports completions, which also drive background work. The caller thus
//! controls timing, and tests can crash between any two writes.
//!
//! **Invariant:** acknowledged writes survive recovery, even if each in-flight write is
//! independently applied, lost or torn.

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
    BackgroundEvent, DiskEngine, EngineConfig, EngineOutput, IoCost, StorageBugs, StorageOp,
    StorageResponse,
};
pub use entry::{Entry, Key};
pub use files::{Block, BlockAddr, BlockRead, FileChange, Files};
pub use lsm::Lsm;
