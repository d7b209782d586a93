//! Acquiring locks on several shards at once, and waiting for one of them.
//!
//! A statement locks in a fixed order, as it would on one node. Requesting the locks one by one
//! would cost a round trip each, so it requests all in parallel, and releases those that come after
//! the first conflict.
//!
//! For example, a statement needs the rows a, b and c on three shards, and another transaction
//! holds b. The statement keeps a, releases c and waits for b. If it kept c, the holder of b might
//! request c next, and cause a deadlock that locking in order would have avoided.
//!
//! This module batches the requests and does the waiting. Its callers, such as `dml::key_locks`,
//! decide which locks to release.

use crate::gateway::SessionContext;
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::metadata::MetadataRequest;
use crate::shard::{LockRequest, LockStatus, LockTarget, ShardRequest, ShardResponse};
use crate::txn::TxnRef;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;

/// A lock target, and the shard whose lock table has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LockAddress {
    pub(crate) shard: usize,
    pub(crate) target: LockTarget,
}

/// Lock requests in lock order. `T` tells the caller what each is for.
#[derive(Clone, Debug)]
pub(crate) struct LockBatch<T>(Vec<BatchedLock<T>>);

/// One request of a `LockBatch`, with the shard that it goes to.
#[derive(Clone, Debug)]
pub(crate) struct BatchedLock<T> {
    pub(crate) purpose: T,
    pub(crate) shard: usize,
    pub(crate) request: LockRequest,
}

/// A requested lock, with the answer of its shard.
pub(crate) struct LockResult<T> {
    pub(crate) lock: BatchedLock<T>,
    pub(crate) status: LockStatus,
}

impl<T> Default for LockBatch<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> LockBatch<T> {
    /// Appends a lock under its own sequence number, so that it can be released alone.
    pub(crate) fn push(
        &mut self,
        cx: &mut SessionContext<'_>,
        purpose: T,
        LockAddress { shard, target }: LockAddress,
        mode: LockMode,
    ) {
        let request =
            LockRequest { target, mode, seq: cx.session.txn.next_seq(), is_for_write: false };
        self.0.push(BatchedLock { purpose, shard, request });
    }

    /// Declares that the statement will write the rows that the batch locks.
    pub(crate) fn mark_for_write(&mut self) {
        self.0.iter_mut().for_each(|lock| lock.request.is_for_write = true);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Groups the locks into one request per shard. With `wait`, a shard stops at its first
    /// conflict and puts the transaction in that lock's queue.
    pub(crate) fn requests(&self, wait: bool) -> ShardRequests {
        let mut by_shard: BTreeMap<usize, Vec<LockRequest>> = BTreeMap::new();
        for lock in &self.0 {
            by_shard.entry(lock.shard).or_default().push(lock.request.clone());
        }
        by_shard
            .into_iter()
            .map(|(shard, locks)| RoutedRequest::new(shard, ShardRequest::Lock { locks, wait }))
            .collect()
    }

    /// Pairs the locks with their statuses, up to the first that its shard did not attempt.
    pub(crate) fn results(
        self,
        responses: Vec<ShardResponse>,
    ) -> impl Iterator<Item = LockResult<T>> {
        // The responses are in shard order, like the requests.
        let shards: BTreeSet<usize> = self.0.iter().map(|lock| lock.shard).collect();
        let statuses = responses.into_iter().map(|response| match response {
            ShardResponse::Locks(statuses) => statuses.into_iter(),
            _ => Vec::new().into_iter(),
        });
        let mut by_shard: BTreeMap<usize, _> = shards.into_iter().zip(statuses).collect();
        self.0.into_iter().map_while(move |lock| {
            let status = by_shard.get_mut(&lock.shard)?.next()?;
            Some(LockResult { lock, status })
        })
    }
}

/// A transaction in the lock queue of a shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockWait {
    shard: usize,
}

impl LockWait {
    /// Handles the shard's answer. If other transactions now block this one, reports them and waits
    /// again. Otherwise the wait is over, and the job enters `retry`.
    pub(crate) fn advance(
        self,
        cx: &mut SessionContext<'_>,
        retry: JobState,
        mut responses: Vec<ShardResponse>,
    ) -> JobState {
        if let Some(ShardResponse::Blocked(blockers)) = responses.pop() {
            return cx.wait_for_lock(self.shard, blockers, retry);
        }
        cx.session.txn.stop_waiting();
        retry
    }
}

impl SessionContext<'_> {
    /// Reports the wait to the deadlock detector, and enters `retry` once the lock is available.
    pub(crate) fn wait_for_lock(
        &mut self,
        shard: usize,
        blockers: Vec<TxnRef>,
        retry: JobState,
    ) -> JobState {
        self.session.txn.is_waiting = true;
        let report = MetadataRequest::WaitFor {
            txn: self.txn_id(),
            blockers: blockers.iter().map(|blocker| blocker.id).collect(),
        };
        let wait = JobState::LockWait(LockWait { shard }, Box::new(retry));
        JobState::ask(
            report,
            JobState::send(
                vec![RoutedRequest::new(shard, ShardRequest::AwaitLock(blockers))],
                wait,
            ),
        )
    }
}
