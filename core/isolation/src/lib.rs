//! An MVCC transaction engine that models the isolation levels of real databases.
//!
//! Each row has a chain of versions tagged with their writers. A snapshot is a commit timestamp: it
//! shows everything committed by then, plus the transaction's own writes. Snapshot readers and
//! writers do not block each other.
//!
//! The default rules are PostgreSQL's. READ COMMITTED takes a snapshot per statement and rechecks
//! concurrently updated rows. REPEATABLE READ uses one snapshot and aborts on such rows (first
//! updater wins). SERIALIZABLE adds `ssi`.
//!
//! Other products use `locking`, `timestamp_ordering` or optimistic validation, as configured in
//! `level`. Do not mix levels of different products in one engine.
//!
//! Invariant: the engine is deterministic. The same statements in the same order give the same
//! results.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod access;
mod bug;
mod change;
mod clash;
mod clock;
mod collect;
mod conflict;
mod deadlock;
mod ending;
mod engine;
mod holding;
mod level;
mod lock;
mod locking;
mod ordering;
mod quick;
mod read_only;
mod read_set;
mod row;
mod rows;
mod savepoint;
mod sight;
mod statement;
mod table;
mod transaction;

pub use access::{Access, Touch, VersionId};
pub use bug::{Bug, Bugs};
pub use clash::Clash;
pub use clock::Timestamp;
pub use deadlock::Deadlocks;
pub use engine::Engine;
pub use holding::Holding;
pub use level::Level;
pub use lock::{Mode, On};
pub use read_only::ReadOnly;
pub use savepoint::{Label, Point};
pub use statement::{Answer, Busy, Change, Failure, Filter, Key, KeySet, Statement, Step, Value};
pub use transaction::TransactionId;

#[cfg(test)]
mod tests;
