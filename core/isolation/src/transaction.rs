//! Per-transaction and per-statement state.

use super::access::VersionId;
use super::read_only::Safety;
use super::row::RowId;
use super::savepoint::Savepoint;
use super::{Failure, Filter, Key, Level, Statement, Value};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Assigned sequentially from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId(pub u32);

impl TransactionId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Active,
    /// Commit timestamp.
    Committed(u64),
    Aborted,
}

/// Resumable state of a statement.
#[derive(Clone, Debug)]
pub(super) struct Running {
    pub(super) statement: Statement,
    /// Remaining rows, each with the version visible when the statement began.
    pub(super) rows: VecDeque<(RowId, u64)>,
    pub(super) found: Vec<(Key, Value)>,
    pub(super) changed: u32,
    pub(super) waits_for: Option<TransactionId>,
    /// The version since which `waits_for` has held the row.
    pub(super) held_since: VersionId,
    /// `waits_for` released the row by rolling back to a savepoint.
    pub(super) is_free: bool,
    /// Input to the access log.
    pub(super) seen: Vec<(RowId, VersionId)>,
    /// The last key that a locking scan finished.
    pub(super) after: Option<Key>,
}

impl Running {
    pub(super) fn new(statement: Statement) -> Self {
        Self {
            statement,
            rows: VecDeque::new(),
            found: Vec::new(),
            changed: 0,
            waits_for: None,
            held_since: 0,
            is_free: false,
            seen: Vec::new(),
            after: None,
        }
    }

    /// Records the version read, replacing any earlier entry for the row.
    pub(super) fn saw(&mut self, which: RowId, version: Option<VersionId>) {
        self.seen.retain(|(row, _)| *row != which);
        self.seen.extend(version.map(|version| (which, version)));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) level: Level,
    pub(super) snapshot: Option<u64>,
    /// Overrides `snapshot` for reads.
    pub(super) reads_at: Option<u64>,
    pub(super) state: State,
    pub(super) wrote: bool,
    /// The client has called commit or abort.
    pub(super) ended: bool,
    pub(super) running: Option<Box<Running>>,
    /// Must commit at a new timestamp because a written key was read at a later one.
    pub(super) is_moved: bool,
    /// Holds locks on rows it has not written.
    pub(super) holds: bool,
    /// Rows written or locked.
    pub(super) touched: Vec<RowId>,
    /// Predicates for commit-time validation.
    pub(super) reads: Vec<Filter>,
    /// Oldest first.
    pub(super) savepoints: Vec<Savepoint>,
    /// A statement failed, but work before the last savepoint is intact.
    pub(super) has_failed: bool,
    /// For a retry, the attempt whose age deadlock prevention uses.
    pub(super) first_try: Option<TransactionId>,
    /// An abort between statements, reported to the next one.
    pub(super) untold: Option<Failure>,
    /// Set if declared read-only.
    pub(super) read_only: Option<Safety>,
    pub(super) at: Key,
}

impl Transaction {
    pub(super) fn new(level: Level) -> Self {
        let (state, snapshot, reads_at) = (State::Active, None, None);
        let (wrote, ended, running, reads) = (false, false, None, Vec::new());
        let (savepoints, touched) = (Vec::new(), Vec::new());
        let (has_failed, is_moved, holds) = (false, false, false);
        Self {
            level,
            snapshot,
            reads_at,
            state,
            wrote,
            ended,
            running,
            is_moved,
            holds,
            touched,
            reads,
            savepoints,
            has_failed,
            first_try: None,
            untold: None,
            read_only: None,
            at: 0,
        }
    }
}
