//! One transaction, and the statement that it is at.

use super::access::VersionId;
use super::read_only::Safety;
use super::row::RowId;
use super::savepoint::Savepoint;
use super::{Failure, Filter, Key, Level, Statement, Value};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// The number of a transaction, from nought.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId(pub u32);

impl TransactionId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// How a transaction stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Active,
    /// The how manieth commit it was.
    Committed(u64),
    Aborted,
}

/// A statement on its way.
#[derive(Clone, Debug)]
pub(super) struct Running {
    pub(super) statement: Statement,
    /// The rows that are left, each with the place of the version that was seen.
    pub(super) rows: VecDeque<(RowId, u64)>,
    pub(super) found: Vec<(Key, Value)>,
    pub(super) changed: u32,
    pub(super) waits_for: Option<TransactionId>,
    /// Since when that one holds what it waits for, in the order of versions.
    pub(super) held_since: VersionId,
    /// That one has let it go, though it goes on itself.
    pub(super) is_free: bool,
    /// The versions that it saw, if somebody keeps a log.
    pub(super) seen: Vec<(RowId, VersionId)>,
    /// The last row that it is through with, if it goes from one to the next.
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

    /// Notes which version of a row it has seen in the end.
    pub(super) fn saw(&mut self, which: RowId, version: Option<VersionId>) {
        self.seen.retain(|(row, _)| *row != which);
        self.seen.extend(version.map(|version| (which, version)));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) level: Level,
    pub(super) snapshot: Option<u64>,
    /// The timestamp of its reads, if that is not its snapshot.
    pub(super) reads_at: Option<u64>,
    pub(super) state: State,
    pub(super) wrote: bool,
    /// Its client has ended it, or knows that it has ended.
    pub(super) ended: bool,
    pub(super) running: Option<Box<Running>>,
    /// It has to commit behind all others: somebody has read, or committed, at a later time what it changes.
    pub(super) is_moved: bool,
    /// It holds rows that it has not written.
    pub(super) holds: bool,
    /// The rows that it has written or held.
    pub(super) touched: Vec<RowId>,
    /// What it has looked for, if that is looked at again in the end.
    pub(super) reads: Vec<Filter>,
    /// Where it can go back to, the oldest first.
    pub(super) savepoints: Vec<Savepoint>,
    /// Something in it has failed, and what it did before its last savepoint still stands.
    pub(super) has_failed: bool,
    /// The first attempt of the same work, if this is a retry: its age counts.
    pub(super) first_try: Option<TransactionId>,
    /// Why it was aborted between two statements; the next one is told.
    pub(super) untold: Option<Failure>,
    /// If it was declared read-only: what is known of its snapshot.
    pub(super) read_only: Option<Safety>,
    /// The row that its current statement has reached.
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
