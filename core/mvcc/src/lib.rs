//! Concurrency control structures of one shard: a lock table and a history of superseded versions.
//!
//! Both are plain values without I/O or clocks, so they can be part of a replicated state machine.
//! SQL shards use both, and key-value regions use the history.
//!
//! # Example
//!
//! ```
//! use shardlab_mvcc::{LockMode, LockTable};
//!
//! let mut locks = LockTable::default();
//! let seq = 1;
//! assert_eq!(locks.try_acquire("ann", &"row", LockMode::Update, seq), Ok(()));
//! assert_eq!(locks.try_acquire("bob", &"row", LockMode::Share, seq), Err(vec!["ann"]));
//! ```
#![no_std]

extern crate alloc;

mod chains;
mod history;
mod locks;

pub use chains::{Chain, ChainMap, IndexedChains};
pub use history::VersionHistory;
pub use locks::{LockMode, LockTable};
