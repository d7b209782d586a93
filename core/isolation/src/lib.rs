//! Transactions on rows with versions, under the rules of a product's levels of isolation.
//!
//! ```text
//! statement ─▶ snapshot ─▶ rows that fit ─▶ one after the other: free, or held by somebody ─▶ waits
//!                                                     │
//!                                  changed since the snapshot? ─▶ looked at again, or refused
//! ```
//!
//! A row keeps its versions, each with the transaction that wrote it. A snapshot is a number of commits: what was
//! committed by then is in it, and what the transaction has written itself. So nothing that is read waits for a
//! writer, and no writer for a reader.
//!
//! The first rules are those of PostgreSQL. Read committed takes a snapshot for each statement, and looks again at a row that
//! somebody else has changed meanwhile; repeatable read has one for all, and refuses to change such a row (first
//! updater wins); serializable follows on top who has read what others replaced (`conflict`), and refuses a
//! transaction in whose middle two such dependencies meet (Cahill, Röhm and Fekete, 2008; Ports and Grittner, 2012).
//!
//! Other products lock what they read or change (`locking`), and all of their rules are made of the same few (`level`).
//! Transactions of different products do not belong into one table.
//!
//! **Invariant:** no clock, no chance: the same statements in the same order have the same answers.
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
