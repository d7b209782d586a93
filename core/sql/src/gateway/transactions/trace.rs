//! The record of when a statement read and committed. A `Job` returns it to its driver, so that a
//! checker can put the statements of all sessions in order and replay them.

use crate::txn::{Timestamp, TxnId};
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::Time;

/// The position of a statement in the global order, for checkers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TxnTrace {
    pub txn: Option<TxnId>,
    /// The gateway's wall clock at the start of the transaction, which determines `now()`.
    pub started_at: Time,
    /// The wall clock at the start of the statement, which determines `clock_timestamp()`.
    pub statement_started_at: Time,
    /// `None` for a local transaction, whose snapshot only the shard knows.
    pub snapshot: Option<Timestamp>,
    /// The version of the catalog with which the statement was planned. The snapshot may be earlier
    /// than that version, or slightly later than the next one.
    pub catalog_version: Timestamp,
    /// The transaction had written before the statement began.
    pub had_writes: bool,
    /// The names of the asynchronous indexes that the statement read, which may lag behind its
    /// snapshot.
    pub async_indexes: Vec<String>,
    /// Set if the statement committed its transaction.
    pub commit: Option<CommitInfo>,
}

impl Hash for TxnTrace {
    /// Omits `statement_started_at`, which the time of the statement's arrival determines, and
    /// `async_indexes` and `catalog_version`, which the statement's requests determine.
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.txn, self.started_at, self.snapshot, self.had_writes, &self.commit).hash(state);
    }
}

/// When and where a transaction committed, as recorded in a `TxnTrace`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitInfo {
    pub timestamp: Timestamp,
    /// The shards that were sent writes.
    pub shards: Vec<usize>,
}

impl Hash for CommitInfo {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.timestamp.hash(state);
        // A slice of `usize` hashes as raw bytes, whose number depends on the target.
        self.shards.iter().for_each(|shard| shard.hash(state));
    }
}
