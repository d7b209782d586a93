//! Concurrency control structures of one shard: a lock table and a history of superseded versions.
//!
//! Both are plain values without I/O or clocks, so they can be part of a replicated state machine.
//! The shards of the SQL database use both, and those of the key-value store use only the history.
//!
//! # Terms
//!
//! - A write *supersedes* the version of its key that was the latest until then.
//! - A *chain* is the list of the superseded versions of one key.
//! - A *snapshot* is a timestamp. It sees exactly the writes at or before that timestamp.
//! - The *horizon* is a timestamp that no snapshot in use precedes. Versions that were superseded
//!   at or before it are garbage.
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

pub use chains::{Chain, ChainMap, IndexedChains, OldVersion};
pub use history::VersionHistory;
pub use locks::{LockMode, LockTable};
