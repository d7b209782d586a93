//! The state that the engine keeps for each transaction and for a statement in progress.
//!
//! One `Transaction` type serves all isolation levels, so some fields matter only to one kind of
//! concurrency control. The crate's documentation defines the terms.

use super::access::VersionId;
use super::read_only::SnapshotSafety;
use super::row::{RowId, SeenVersion};
use super::savepoint::Savepoint;
use super::{Filter, IsolationLevel, Key, KeyValue, Statement, TxnError};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Identifies a transaction. IDs are assigned sequentially from 0, so a lower one began earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId(pub u32);

impl TransactionId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// Whether a transaction has ended, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TxnState {
    Active,
    /// Holds the commit timestamp.
    Committed(u64),
    Aborted,
}

/// A statement in progress. The engine never blocks its caller, so a statement that must wait
/// stores here everything that it needs in order to continue.
#[derive(Clone, Debug)]
pub(super) struct ActiveStatement {
    pub(super) statement: Statement,
    /// Remaining rows, each with the version visible when the statement began.
    pub(super) rows: VecDeque<SeenVersion>,
    pub(super) result_rows: Vec<KeyValue>,
    pub(super) affected_rows: u32,
    /// The transaction that blocks this statement.
    pub(super) waits_for: Option<TransactionId>,
    /// The `RowLock::since` of the implicit lock that blocks this statement.
    pub(super) blocker_lock_version: VersionId,
    /// The blocker released the row by rolling back to a savepoint.
    pub(super) lock_released: bool,
    /// Versions read so far, which are logged for the isolation checker.
    pub(super) read_versions: Vec<SeenVersion>,
    /// The last key that a locking scan finished.
    pub(super) cursor: Option<Key>,
}

impl ActiveStatement {
    pub(super) fn new(statement: Statement) -> Self {
        Self {
            statement,
            rows: VecDeque::new(),
            result_rows: Vec::new(),
            affected_rows: 0,
            waits_for: None,
            blocker_lock_version: 0,
            lock_released: false,
            read_versions: Vec::new(),
            cursor: None,
        }
    }

    /// Records the version read, replacing any earlier entry for the row. `None` means that the row
    /// was found absent.
    pub(super) fn record_read(&mut self, row_id: RowId, version: Option<VersionId>) {
        self.read_versions.retain(|seen| seen.row_id != row_id);
        self.read_versions.extend(version.map(|version_id| SeenVersion { row_id, version_id }));
    }
}

/// An entry of the transaction table.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) level: IsolationLevel,
    /// The snapshot's timestamp; `None` until one is taken.
    pub(super) snapshot: Option<u64>,
    /// If set, reads use this timestamp, while `snapshot` still decides write conflicts.
    pub(super) read_ts: Option<u64>,
    pub(super) state: TxnState,
    pub(super) has_writes: bool,
    /// The client has called commit or abort. The engine may abort the transaction earlier, which
    /// changes `state` but not this flag.
    pub(super) ended_by_client: bool,
    /// The statement that is waiting, if any.
    pub(super) active_statement: Option<Box<ActiveStatement>>,
    /// Under timestamp ordering, the transaction must commit at a new timestamp, because a key that
    /// it wrote was read at a later one.
    pub(super) is_commit_ts_pushed: bool,
    /// Holds locks on rows it has not written.
    pub(super) has_row_locks: bool,
    /// Rows written or locked.
    pub(super) touched_rows: Vec<RowId>,
    /// The filters of the reads that a commit validates, or that push writers under timestamp
    /// ordering.
    pub(super) read_predicates: Vec<Filter>,
    /// Oldest first.
    pub(super) savepoints: Vec<Savepoint>,
    /// A statement failed, and the transaction remains active only so that it can roll back to a
    /// savepoint.
    pub(super) has_failed_statement: bool,
    /// For a retry, the original transaction. Wound-wait and wait-die use its age.
    pub(super) first_attempt: Option<TransactionId>,
    /// The error of an abort that happened between statements. The next statement returns it.
    pub(super) pending_failure: Option<TxnError>,
    /// Set if declared read-only. Tracks whether the snapshot is safe from SSI anomalies.
    pub(super) read_only_safety: Option<SnapshotSafety>,
    /// The key that the current statement is processing or waiting on.
    pub(super) current_key: Key,
}

impl Transaction {
    pub(super) fn new(level: IsolationLevel) -> Self {
        Self {
            level,
            snapshot: None,
            read_ts: None,
            state: TxnState::Active,
            has_writes: false,
            ended_by_client: false,
            active_statement: None,
            is_commit_ts_pushed: false,
            has_row_locks: false,
            touched_rows: Vec::new(),
            read_predicates: Vec::new(),
            savepoints: Vec::new(),
            has_failed_statement: false,
            first_attempt: None,
            pending_failure: None,
            read_only_safety: None,
            current_key: 0,
        }
    }
}
