//! An MVCC transaction engine that models the isolation levels of real databases.
//!
//! Each row has a chain of versions tagged with their writers. A snapshot is a commit timestamp: it
//! shows everything committed by then, plus the transaction's own writes. Snapshot readers and
//! writers do not block each other.
//!
//! The default rules are PostgreSQL's. READ COMMITTED takes a snapshot per statement and rechecks
//! concurrently updated rows. REPEATABLE READ uses one snapshot and aborts on such rows (first
//! updater wins). SERIALIZABLE adds serializable snapshot isolation (the `ssi` module).
//!
//! Other products use `locking`, `timestamp_ordering` or optimistic validation, as configured in
//! `level`. Do not mix levels of different products in one engine.
//!
//! Invariant: the engine is deterministic. The same statements in the same order give the same
//! results.
//!
//! # Terms
//!
//! - The engine holds one table of integer keys and values. Every statement, including a write,
//!   selects its rows with a [`Filter`]. A filter *covers* the keys that it must examine, and
//!   *matches* the rows that it selects.
//! - A *tombstone* is a version without a value, which a delete writes.
//! - Inserting a deleted key again may create a new row, the key's next *incarnation*.
//! - An *implicit lock* is stored in the row itself: an uncommitted version locks its row, and so
//!   does a mark that `SELECT FOR UPDATE` leaves. Other levels keep their locks in a *lock table*.
//! - An *optimistic* transaction keeps its writes private and validates them when it commits.
//! - An *rw-antidependency* leads from a transaction that read a row to a concurrent one that
//!   overwrote it. Serializable snapshot isolation (*SSI*) tracks these.
//! - The *watermark* is the oldest snapshot in use. A finished transaction that no longer matters
//!   to any other is *frozen*: it is forgotten, and its writes are visible to every snapshot.
//! - A [`Bug`] is a planted bug, which a scenario can enable to show that the checkers detect it.
//!
//! # Example
//!
//! Read committed prevents dirty reads:
//!
//! ```
//! use shardlab_isolation::{Assignment, Engine, Filter, IsolationLevel, KeyValue, Statement};
//!
//! let mut engine = Engine::new([KeyValue { key: 1, value: 10 }]);
//! let reader = engine.begin(IsolationLevel::ReadCommitted);
//! let writer = engine.begin(IsolationLevel::ReadCommitted);
//! let read = Statement::Read(Filter::Key(1));
//!
//! let before = engine.execute(reader, read);
//! engine.execute(writer, Statement::Update(Filter::Key(1), Assignment::To(20)));
//! assert_ne!(engine.execute(writer, read), before);
//! assert_eq!(engine.execute(reader, read), before);
//! ```
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod access;
mod bug;
mod clock;
mod commit;
mod conflict_report;
mod deadlock;
mod engine;
mod execute;
mod fast_path;
mod gc;
mod level;
mod lock_info;
mod lock_table;
mod lock_wait;
mod locking;
mod read_only;
mod read_set;
mod row;
mod row_store;
mod savepoint;
mod scan;
mod ssi;
mod statement;
mod timestamp_ordering;
mod transaction;
mod txn_table;
mod visibility;

pub use access::{Access, AccessKind, SKIPPED_VERSION, VersionId, VersionRef};
pub use bug::{Bug, Bugs};
pub use clock::Timestamp;
pub use conflict_report::{ConflictReport, DeadlockedTxn};
pub use deadlock::DeadlockPolicy;
pub use engine::{Engine, ResumedStatement};
pub use level::IsolationLevel;
pub use lock_info::LockInfo;
pub use lock_table::{LockMode, LockTarget};
pub use read_only::ReadOnlyMode;
pub use savepoint::{SavepointName, SavepointOp};
pub use statement::{
    Assignment, Filter, Key, KeyBounds, KeySet, KeyValue, Statement, StatementOutput,
    StatementStatus, TxnError, Value, WaitPolicy, read_filter,
};
pub use transaction::TransactionId;
pub use visibility::{CommittedVersion, OpenSnapshot, WrittenKey};

#[cfg(test)]
mod tests;
