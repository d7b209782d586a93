//! The statements that clients send to the engine, with their results and errors.
//!
//! They model SQL on one table with an integer key and an integer value. For example, `UPDATE t SET
//! value = value + 1 WHERE key = 3` is `Update(Filter::Key(3), Assignment::By(1))`.

use super::TransactionId;
use shardlab_base::hash::tagged;
use smallvec::SmallVec;

/// The primary key of a row.
pub type Key = i64;

/// The one other column of a row.
pub type Value = i64;

/// A row as a client sees it. The derived order is by key, then by value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyValue {
    pub key: Key,
    pub value: Value,
}

impl KeyValue {
    #[must_use]
    pub const fn new(key: Key, value: Value) -> Self {
        Self { key, value }
    }
}

/// A bit set of keys in `0..64`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeySet(u64);

impl KeySet {
    pub(super) const CAPACITY: Key = 64;

    /// Adds `key`, ignoring keys out of range.
    #[must_use]
    pub fn with(self, key: Key) -> Self {
        Self(self.0 | Self::bit(key))
    }

    #[must_use]
    pub fn contains(self, key: Key) -> bool {
        self.0 & Self::bit(key) != 0
    }

    /// The bit for `key`, or no bit if the key is out of range.
    fn bit(key: Key) -> u64 {
        u32::try_from(key).ok().and_then(|key| 1_u64.checked_shl(key)).unwrap_or(0)
    }
}

/// An inclusive range of keys. It is empty if `last` is less than `first`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyBounds {
    pub first: Key,
    pub last: Key,
}

/// A statement's WHERE predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    All,
    Key(Key),
    Keys(KeySet),
    /// `count` consecutive keys, starting at `first`.
    Range {
        first: Key,
        count: u32,
    },
    ValueEquals(Value),
    /// Rows whose value is divisible by this number.
    MultipleOf(Value),
}

impl Filter {
    /// Whether a row with this key could match, whatever its value.
    #[must_use]
    pub fn covers_key(self, key: Key) -> bool {
        match self {
            Self::All | Self::ValueEquals(_) | Self::MultipleOf(_) => true,
            Self::Key(wanted) => key == wanted,
            Self::Keys(keys) => keys.contains(key),
            Self::Range { first, count } => first <= key && key.abs_diff(first) < u64::from(count),
        }
    }

    /// A range that contains all covered keys.
    #[must_use]
    pub fn bounds(self) -> KeyBounds {
        let (first, last) = match self {
            Self::Key(key) => (key, key),
            Self::Keys(_) => (0, KeySet::CAPACITY - 1),
            Self::Range { first, count } => (first, first.saturating_add(i64::from(count) - 1)),
            Self::All | Self::ValueEquals(_) | Self::MultipleOf(_) => (Key::MIN, Key::MAX),
        };
        KeyBounds { first, last }
    }

    /// Whether the filter names its keys, so that no scan is needed.
    #[must_use]
    pub fn is_point_lookup(self) -> bool {
        matches!(self, Self::Key(_) | Self::Keys(_))
    }

    #[must_use]
    pub fn matches(self, key: Key, value: Value) -> bool {
        match self {
            Self::All => true,
            Self::Key(_) | Self::Keys(_) | Self::Range { .. } => self.covers_key(key),
            Self::ValueEquals(wanted) => value == wanted,
            Self::MultipleOf(divisor) => value.checked_rem(divisor) == Some(0),
        }
    }
}

/// The SET clause of an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum Assignment {
    /// Sets the value to a constant.
    To(Value),
    /// Adds to the current value, wrapping on overflow.
    By(Value),
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(Assignment { 0 To(payload), 1 By(payload) });

impl Assignment {
    pub(super) fn apply(self, value: Value) -> Value {
        match self {
            Self::To(value) => value,
            Self::By(delta) => value.wrapping_add(delta),
        }
    }
}

/// How a locking read treats a locked row: wait, NOWAIT or SKIP LOCKED.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize)]
#[repr(u8)]
pub enum WaitPolicy {
    Wait = 0,
    NoWait = 1,
    Skip = 2,
}

/// A query or modification within a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    /// A plain SELECT.
    Read(Filter),
    /// SELECT FOR UPDATE.
    Lock(Filter, WaitPolicy),
    Update(Filter, Assignment),
    Delete(Filter),
    Insert(Key, Value),
}

/// The predicate a statement reads. Writes read the rows they target.
#[must_use]
pub fn read_filter(statement: Statement) -> Filter {
    match statement {
        Statement::Read(filter)
        | Statement::Lock(filter, _)
        | Statement::Update(filter, _)
        | Statement::Delete(filter) => filter,
        Statement::Insert(key, _) => Filter::Key(key),
    }
}

/// The result of a statement that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementOutput {
    /// Rows in key order.
    Rows(SmallVec<KeyValue, 1>),
    RowsAffected(u32),
    /// A savepoint operation succeeded.
    Savepoint,
    /// `committed` is false if COMMIT rolled back because a statement had failed.
    Ended {
        committed: bool,
    },
}

/// The reason why a statement or a commit failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnError {
    /// Another transaction has changed the row since the snapshot.
    ConcurrentUpdate(TransactionId),
    /// Serialization failure due to read/write dependencies.
    SerializationFailure,
    /// The transaction was chosen as the victim of a deadlock.
    Deadlock,
    /// Wound-wait: the given older transaction needed a lock that this one held.
    Wounded(TransactionId),
    /// Wait-die: this transaction would have had to wait for the given older one.
    Died(TransactionId),
    /// Write or lock in a read-only transaction.
    ReadOnly,
    /// The requested timestamp is below the GC watermark or in the future.
    SnapshotUnavailable,
    DuplicateKey,
    /// Lock conflict under a no-wait policy.
    Locked(TransactionId),
    /// The transaction has no savepoint of the given name.
    NoSavepoint,
    /// An earlier statement failed and aborted the transaction.
    Aborted,
    /// The transaction is unknown, has ended, or has a statement in progress.
    InvalidState,
}

/// The state of a statement when the engine returns to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementStatus {
    Done(StatementOutput),
    /// The statement waits for this transaction. `Engine::resume_next` continues it.
    Blocked(TransactionId),
    Failed(TxnError),
}
