//! The form in which a run stores its clients' operations.
//!
//! A `shardlab_check::History` refers to one table of all its keys and values, so no part of it can
//! be freed. A [`Record`] instead owns what it mentions, and checkpoints share it.

use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_storage::{Key, Value};

/// The synthetic client that writes preloaded keys.
pub(super) const PRELOAD_CLIENT_NAME: &str = "loaded";
/// The synthetic client that writes the values that earlier windows have left behind.
pub(super) const CARRY_CLIENT_NAME: &str = "(earlier)";

/// The sequence number and the time of a trace event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) seq: u32,
    pub(super) at: Time,
}

impl Moment {
    pub(super) const START: Self = Self { seq: 0, at: Time::ZERO };
}

/// A client's request for one key: a `shardlab_check::Input` that owns its values. A tombstone is
/// the value of a missing key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Get,
    Put(Value),
    Delete,
    Append(Value),
    Cas { expected: Value, new: Value },
}

/// The result that a client saw: a `shardlab_check::Output` that owns its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Response {
    /// No response has arrived, so the request may take effect at any time, or never.
    Unknown,
    Done,
    /// The value that a read returned, or that a compare-and-set found instead of the expected one.
    Found(Value),
    /// A compare-and-set found another value than expected, and did not say which.
    Mismatch,
    /// The request was refused, and certainly had no effect.
    Failed,
}

/// The part of an operation that concerns one key.
#[derive(Clone, Debug)]
pub(super) struct KeyAccess {
    pub(super) key: Key,
    pub(super) request: Request,
    pub(super) response: Response,
}

impl KeyAccess {
    pub(super) fn may_write(&self) -> bool {
        self.request != Request::Get && matches!(self.response, Response::Done | Response::Unknown)
    }

    /// Whether the response depends on the stored value.
    pub(super) fn reads(&self) -> bool {
        matches!(self.request, Request::Get | Request::Cas { .. })
    }

    /// The text that the access found, or must have found if its comparison succeeded.
    pub(super) fn seen_text(&self) -> Option<Cow<'_, str>> {
        match (&self.request, &self.response) {
            (_, Response::Mismatch) => None,
            (_, Response::Found(value)) => Some(text_of(value)),
            (Request::Cas { expected, .. }, _) => Some(text_of(expected)),
            _ => None,
        }
    }

    /// The value with which the access replaces the stored one, if it takes effect.
    pub(super) fn replacement(&self) -> Option<Value> {
        match &self.request {
            _ if !self.may_write() => None,
            Request::Put(value) | Request::Cas { new: value, .. } => Some(value.clone()),
            Request::Delete => Some(Value::Tombstone),
            Request::Get | Request::Append(_) => None,
        }
    }
}

/// One operation.
///
/// Invariant: there is at least one access, and if one is `Failed` or `Unknown`, so are all.
#[derive(Clone, Debug)]
pub(super) struct Record {
    /// Unique within a cluster, except that synthetic records may have the ID zero.
    pub(super) id: u64,
    pub(super) client: Rc<str>,
    pub(super) accesses: Vec<KeyAccess>,
    pub(super) is_batch: bool,
    /// Whether a response may still arrive.
    pub(super) is_in_flight: bool,
    pub(super) call: Moment,
    /// The response or the timeout; equal to `call` if there was neither.
    pub(super) end: Moment,
}

impl Record {
    pub(super) fn single(id: u64, client: Rc<str>, access: KeyAccess, call: Moment) -> Self {
        let accesses = alloc::vec![access];
        Self { id, client, accesses, is_batch: false, is_in_flight: false, call, end: call }
    }

    /// A synthetic write that precedes every operation that is called at `moment` or later.
    pub(super) fn initial_write(client: &str, key: &Key, value: Value, moment: Moment) -> Self {
        let access =
            KeyAccess { key: key.clone(), request: Request::Put(value), response: Response::Done };
        Self::single(/* id */ 0, client.into(), access, moment)
    }

    /// Whether this is a synthetic write. No real operation succeeds in the event that calls it.
    pub(super) fn is_initial_write(&self) -> bool {
        self.call == self.end && self.was_executed()
    }

    /// Whether the outcome is unknown. Unlike `is_in_flight`, this stays true after a timeout.
    pub(super) fn is_open(&self) -> bool {
        self.accesses[0].response == Response::Unknown
    }

    pub(super) fn has_failed(&self) -> bool {
        self.accesses[0].response == Response::Failed
    }

    pub(super) fn was_executed(&self) -> bool {
        !self.is_open() && !self.has_failed()
    }

    /// Whether the operation neither changes nor reports a value, like a read that timed out.
    pub(super) fn is_inert(&self) -> bool {
        !self.was_executed() && !self.accesses.iter().any(KeyAccess::may_write)
    }

    /// The distinct keys of the accesses.
    pub(super) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.accesses.iter().enumerate().filter_map(|(index, access)| {
            let is_first = self.accesses[..index].iter().all(|earlier| earlier.key != access.key);
            is_first.then_some(&access.key)
        })
    }

    pub(super) fn accesses_to<'a>(&'a self, key: &'a Key) -> impl Iterator<Item = &'a KeyAccess> {
        self.accesses.iter().filter(move |access| access.key == *key)
    }

    pub(super) fn may_write(&self, key: &Key) -> bool {
        self.accesses_to(key).any(KeyAccess::may_write)
    }

    /// The value of `key` directly after this operation, if the operation alone determines it.
    pub(super) fn pinned_value(&self, key: &Key) -> Option<Value> {
        let last = self.accesses.iter().rfind(|access| access.key == *key)?;
        match &last.response {
            Response::Done => last.replacement(),
            Response::Found(value) if !self.may_write(key) => Some(value.clone()),
            _ => None,
        }
    }
}

/// The text by which the checker compares a value. That of a missing key is empty.
pub(super) fn text_of(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Tombstone => Cow::Borrowed(""),
        Value::Text(text) => Cow::Borrowed(&**text),
        Value::Filler { .. } => Cow::Owned(value.format()),
    }
}

/// The totals that a verdict reports. Each key of a batch and each recorded read of a scan counts
/// as one operation.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tally {
    pub(super) operations: u64,
    /// The operations that failed or have no response.
    pub(super) unanswered: u64,
    /// The batches that were refused because one of several conditions was false. The response does
    /// not say which one, so the checker cannot verify the refusal.
    pub(super) unchecked_refusals: u64,
    pub(super) has_requested_read: bool,
    pub(super) has_answered_read: bool,
}

impl Tally {
    pub(super) fn add(&mut self, record: &Record) {
        let count = record.accesses.len() as u64;
        let reads = record.accesses.iter().any(KeyAccess::reads);
        self.operations += count;
        self.has_requested_read |= reads;
        if record.was_executed() {
            self.has_answered_read |= reads;
        } else {
            self.unanswered += count;
        }
        let is_comparison = |access: &KeyAccess| matches!(access.request, Request::Cas { .. });
        if record.is_batch && record.has_failed() && record.accesses.iter().any(is_comparison) {
            self.unchecked_refusals += 1;
        }
    }
}
