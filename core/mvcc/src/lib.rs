//! Multi-version concurrency control (MVCC) on one shard.
//!
//! A table keeps the older versions of its rows for a while, so that a reader can see one moment in
//! time while writers carry on. Four modules make that work:
//!
//! - `snapshot` has the visibility rule and the write conflict rule. Start there.
//! - `intents` holds a transaction's writes until it commits.
//! - `history` holds the versions that commits have replaced, in the containers of `chains`.
//! - `locks` makes two writers of one key take turns.
//!
//! All are plain values without I/O or clocks, so they can be part of a replicated state machine.
//! The shards of the SQL database use all four (`core/sql/src/shard`), and those of the key-value
//! store use only the history.
//!
//! Three other multi-version stores deliberately share none of this code. `core/storage/src/mvcc`
//! teaches versions as keys of an LSM tree, and `core/isolation` imitates the concurrency control of
//! several products. The SQL lab's `check/invariants/versions.rs` checks the shards, which it could
//! not do if it shared their errors.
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
//! Ann and Bob both begin at timestamp 10, when `x` is 100, and each adds to it. Ann commits first,
//! so Bob must not write a value that he has computed from 100.
//!
//! ```
//! use shardlab_mvcc::{Intents, LockMode, LockTable, SeqSet, Snapshot, VersionHistory, Visible};
//!
//! let (mut locks, mut history) = (LockTable::default(), VersionHistory::default());
//! let (mut anns_writes, hidden, seq) = (Intents::default(), &SeqSet::default(), 1);
//!
//! // Ann locks x and writes it. Only she sees her intent, and Bob has to wait for the lock.
//! assert_eq!(locks.try_acquire("ann", &"x", LockMode::Update, seq), Ok(()));
//! anns_writes.write("x", seq, 110);
//! let ann = Snapshot { timestamp: 10, history: Some(&history), own_writes: Some(&anns_writes), hidden };
//! let bob = Snapshot { own_writes: None, ..ann };
//! assert_eq!(ann.read(&"x"), Visible::OwnWrite(&110));
//! assert_eq!(bob.read(&"x"), Visible::Latest);
//! assert_eq!(locks.try_acquire("bob", &"x", LockMode::Update, seq), Err(vec!["ann"]));
//!
//! // Ann commits at 11. The table now stores 110, and 100 moves to the history.
//! history.record("x", 11, 100);
//! locks.release("ann", |_| true);
//!
//! // Bob still reads 100. He gets the lock, but finds a write conflict and has to start again.
//! let bob = Snapshot::<_, _, _, i32> { timestamp: 10, history: Some(&history), own_writes: None, hidden };
//! assert_eq!(bob.read(&"x"), Visible::Superseded(&100));
//! assert_eq!(locks.try_acquire("bob", &"x", LockMode::Update, seq), Ok(()));
//! assert!(bob.conflict(&"x").is_some());
//! ```
#![no_std]

extern crate alloc;

mod chains;
mod history;
mod intents;
mod locks;
mod snapshot;

pub use chains::{Chain, ChainMap, IndexedChains, OldVersion};
pub use history::VersionHistory;
pub use intents::{Intents, SeqSet};
pub use locks::{LockMode, LockTable};
pub use snapshot::{Snapshot, Visible};
