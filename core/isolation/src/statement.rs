//! What a transaction can be asked, and what it is answered.

use super::TransactionId;
use shardlab_base::hash::tagged;
use smallvec::SmallVec;

/// What a row is known by.
pub type Key = i64;

/// What a row holds.
pub type Value = i64;

/// A few of the keys from 0 to 63.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeySet(u64);

impl KeySet {
    /// The same with that key; a key beyond 63 is not taken up.
    #[must_use]
    pub fn and(self, key: Key) -> Self {
        Self(self.0 | Self::bit(key))
    }

    /// Whether a key is one of them.
    #[must_use]
    pub fn has(self, key: Key) -> bool {
        self.0 & Self::bit(key) != 0
    }

    fn bit(key: Key) -> u64 {
        u32::try_from(key).ok().and_then(|key| 1_u64.checked_shl(key)).unwrap_or(0)
    }
}

/// Which rows a statement is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// All of them.
    All,
    /// The one of that key.
    Key(Key),
    /// Those of these keys.
    Keys(KeySet),
    /// Those in a range: its first key, and how many keys it spans.
    Range(Key, u32),
    /// Those that hold that value.
    Value(Value),
    /// Those whose value leaves no rest when it is divided by that number.
    Multiple(Value),
}

impl Filter {
    /// Whether it can be about a row of that key, whatever that holds.
    #[must_use]
    pub fn is_about(self, key: Key) -> bool {
        match self {
            Self::All | Self::Value(_) | Self::Multiple(_) => true,
            Self::Key(wanted) => key == wanted,
            Self::Keys(these) => these.has(key),
            Self::Range(first, count) => first <= key && key.abs_diff(first) < u64::from(count),
        }
    }

    /// The lowest and the highest key that it can be about.
    pub(super) fn bounds(self) -> (Key, Key) {
        match self {
            Self::Key(key) => (key, key),
            Self::Keys(_) => (0, 63),
            Self::Range(first, count) => (first, first.saturating_add(i64::from(count) - 1)),
            Self::All | Self::Value(_) | Self::Multiple(_) => (Key::MIN, Key::MAX),
        }
    }

    /// Whether it names the rows that it is about, instead of looking for them.
    #[must_use]
    pub fn names_keys(self) -> bool {
        matches!(self, Self::Key(_) | Self::Keys(_))
    }

    /// Whether it is about a row.
    #[must_use]
    pub fn fits(self, key: Key, value: Value) -> bool {
        match self {
            Self::All => true,
            Self::Key(_) | Self::Keys(_) | Self::Range(..) => self.is_about(key),
            Self::Value(wanted) => value == wanted,
            Self::Multiple(of) => value.checked_rem(of) == Some(0),
        }
    }
}

/// What becomes of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum Change {
    /// It is this.
    To(Value),
    /// It is so much more.
    By(Value),
}

tagged!(Change { 0 To(a), 1 By(a) });

impl Change {
    pub(super) fn of(self, value: Value) -> Value {
        match self {
            Self::To(value) => value,
            Self::By(more) => value.wrapping_add(more),
        }
    }
}

/// What to do about a row that somebody else holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize)]
#[repr(u8)]
pub enum Busy {
    /// Wait until it is free.
    Wait = 0,
    /// Fail at once.
    NoWait = 1,
    /// Leave it out.
    Skip = 2,
}

/// What a transaction is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    /// Read rows.
    Read(Filter),
    /// Read rows, and hold them until the end.
    Lock(Filter, Busy),
    /// Change rows.
    Update(Filter, Change),
    /// Delete rows.
    Delete(Filter),
    /// Add a row.
    Insert(Key, Value),
}

/// What a statement reads, if it reads: a change reads the rows that it changes.
pub(super) fn read_by(statement: Statement) -> Option<Filter> {
    match statement {
        Statement::Read(filter)
        | Statement::Lock(filter, _)
        | Statement::Update(filter, _)
        | Statement::Delete(filter) => Some(filter),
        Statement::Insert(key, _) => Some(Filter::Key(key)),
    }
}

/// What a statement brought.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The rows that were read, in the order of their keys.
    Rows(SmallVec<[(Key, Value); 1]>),
    /// So many rows were changed.
    Changed(u32),
    /// A savepoint was set, gone back to, or released.
    Marked,
    /// The transaction has ended; false if nothing of it was kept, as a statement had failed.
    Ended(bool),
}

/// Why a statement failed, and with it its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Another transaction has changed the row since the snapshot.
    Updated(TransactionId),
    /// With these reads and writes among others, no order of transactions explains what all have seen.
    Dependencies,
    /// It waits for whom waits for it.
    Deadlock,
    /// Wound-wait: that older transaction needed a lock that this one held.
    Wounded(TransactionId),
    /// Wait-die: it would have had to wait for that older transaction.
    Died(TransactionId),
    /// It was declared read-only, and tried to write or lock.
    ReadOnly,
    /// It was to read at a timestamp that is below the watermark, or in the future.
    NoSnapshot,
    /// There is a row of that key.
    Exists,
    /// Somebody holds the row, and it was not to wait.
    Locked(TransactionId),
    /// There is no savepoint of that name.
    NoSavepoint,
    /// The transaction has failed before.
    Aborted,
    /// There is no such transaction, or it still does something else.
    Busy,
}

/// How far a statement has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// It is done.
    Done(Answer),
    /// It waits for the end of that transaction.
    Waits(TransactionId),
    /// It has failed.
    Failed(Failure),
}
