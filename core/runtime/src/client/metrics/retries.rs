//! Remembers which operations have failed, and whether similar ones have succeeded since.
//!
//! A fault rarely affects all operations alike. For example, a quorum store with R = 1 and W = 3
//! answers every read while a replica is down, and no write. A success therefore says something
//! about an earlier failure only if it is a *retry*: a later operation of the same [`OpClass`] on
//! the same key. [`crate::client::recovery`] decides which retries a verdict needs.

use crate::client::{OpKind, OpOrigin};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_storage::Key;

/// The path that an operation takes through a store. All kinds of write share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AccessKind {
    Read,
    Scan,
    Write,
}

impl AccessKind {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Scan => "scan",
            Self::Write => "write",
        }
    }
}

/// The properties of an operation, apart from its key, that decide whether a fault affects it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OpClass {
    pub client: NodeId,
    pub access: AccessKind,
    /// See [`OpOrigin::Scripted`].
    pub mode: Option<Rc<str>>,
}

/// An operation, reduced to the properties by which its retries are recognized.
#[derive(Clone, Debug)]
pub(crate) struct OpSample {
    pub class: OpClass,
    /// See [`OpOrigin::Traffic`]. `None` for a scripted operation.
    pub client_number: Option<u32>,
    pub started_at: Time,
    /// When the first retry succeeded, which may be before this operation has timed out.
    pub retry_succeeded_at: Option<Time>,
}

impl OpSample {
    pub(crate) fn new(client: NodeId, kind: OpKind, origin: &OpOrigin, started_at: Time) -> Self {
        let access = match kind {
            OpKind::Get => AccessKind::Read,
            OpKind::Scan(_) => AccessKind::Scan,
            OpKind::Put | OpKind::Delete | OpKind::Cas | OpKind::Append => AccessKind::Write,
        };
        let (client_number, mode) = match origin {
            OpOrigin::Traffic { client_number } => (Some(*client_number), None),
            OpOrigin::Scripted { mode } => (None, mode.clone()),
        };
        let class = OpClass { client, access, mode };
        Self { class, client_number, started_at, retry_succeeded_at: None }
    }

    /// Notes that `success`, an operation on the same key, has succeeded at `now`.
    pub(crate) fn observe_success(&mut self, success: &Self, now: Time) {
        if success.class == self.class && success.started_at > self.started_at {
            self.retry_succeeded_at.get_or_insert(now);
        }
    }
}

/// The latest failure of one class of operations on one key.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub key: Key,
    pub op: OpSample,
    /// The latest invocation time among the successes of this class on this key that were recorded
    /// after the failure.
    pub last_success_start: Option<Time>,
}

impl Failure {
    /// Keeps the weaker evidence of recovery, so that a merged failure never counts as retried
    /// unless both were.
    fn merge(&mut self, other: &Self) {
        let retries = self.op.retry_succeeded_at.zip(other.op.retry_succeeded_at);
        self.op.retry_succeeded_at = retries.map(|(ours, theirs)| ours.max(theirs));
        self.last_success_start = self.last_success_start.min(other.last_success_start);
    }
}

/// The failures and successes with respect to one invariant. For `fresh`, a stale read is a failure.
#[derive(Clone, Debug, Default)]
pub(crate) struct RetryTracker {
    failures: Rc<BTreeMap<Key, BTreeMap<OpClass, Failure>>>,
    /// The old failures of random traffic, merged over all keys. Their retries are not followed.
    merged_failures: Rc<BTreeMap<OpClass, Failure>>,
    /// The latest invocation time among the successes of each class, on any key.
    last_success_starts: Rc<BTreeMap<OpClass, Time>>,
}

impl RetryTracker {
    pub(crate) fn record_failure(&mut self, key: &Key, op: &OpSample) {
        let by_class = Rc::make_mut(&mut self.failures).entry(key.clone()).or_default();
        if by_class.get(&op.class).is_none_or(|known| known.op.started_at <= op.started_at) {
            let failure = Failure { key: key.clone(), op: op.clone(), last_success_start: None };
            by_class.insert(op.class.clone(), failure);
        }
    }

    pub(crate) fn record_success(&mut self, key: &Key, op: &OpSample, now: Time) {
        let starts = Rc::make_mut(&mut self.last_success_starts);
        let last_start = starts.entry(op.class.clone()).or_insert(op.started_at);
        *last_start = op.started_at.max(*last_start);

        // The first test avoids copying a map that a checkpoint shares.
        if self.failures.contains_key(key)
            && let Some(by_class) = Rc::make_mut(&mut self.failures).get_mut(key)
            && let Some(failure) = by_class.get_mut(&op.class)
        {
            failure.op.observe_success(op, now);
            failure.last_success_start = failure.last_success_start.max(Some(op.started_at));
        }
    }

    /// Merges the failures of random traffic that began before `horizon`. Those of scripted
    /// operations remain, because the text of the scenario limits their keys.
    pub(crate) fn prune(&mut self, horizon: Time) {
        let is_old = |op: &OpSample| op.client_number.is_some() && op.started_at < horizon;
        let merged = Rc::make_mut(&mut self.merged_failures);
        Rc::make_mut(&mut self.failures).retain(|_, by_class| {
            for (class, failure) in by_class.extract_if(.., |_, failure| is_old(&failure.op)) {
                merged.entry(class).and_modify(|known| known.merge(&failure)).or_insert(failure);
            }
            !by_class.is_empty()
        });
    }

    pub(crate) fn merged_failures(&self) -> impl Iterator<Item = &Failure> {
        self.merged_failures.values()
    }

    pub(crate) fn failures(&self) -> impl Iterator<Item = &Failure> {
        self.failures.values().flat_map(BTreeMap::values)
    }

    /// Whether an operation of a matching class began at or after `time` and succeeded.
    pub(crate) fn has_success_since(&self, time: Time, matches: impl Fn(&OpClass) -> bool) -> bool {
        self.last_success_starts.iter().any(|(class, start)| *start >= time && matches(class))
    }
}
