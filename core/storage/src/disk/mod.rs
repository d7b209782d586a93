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
pub mod log;
pub mod lsm;
#[cfg(test)]
pub(super) mod tests;
pub mod wait;

pub use btree::Btree;
pub use engine::{Answer, Cost, Engine, Mistakes, Op, Out, Setting, Work};
pub use entry::{Entry, Key};
pub use files::{Block, Change, Files, Place, Read};
pub use lsm::Lsm;
