//! Applies the steps of distributed transactions, and detects reads that conflict with their locks.

use super::{GroupStore, SnapshotRead};
use crate::app::{ApplyResult, KvOutput, KvService};
use crate::configuration::ShardId;
use crate::data::{ClientRequest, MvccTimestamp, TxnLock, TxnStatus, TxnStep};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_runtime::client::{Op, OpKind, Outcome};
use shardlab_storage::{Item, Key};

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct TxnStepResult {
    pub shard: ShardId,
    pub request: Rc<ClientRequest>,
    pub status: TxnStatus,
    /// The lock acquired or released.
    pub lock: Option<Rc<TxnLock>>,
}

impl TxnStepResult {
    /// The committed item and its commit timestamp.
    #[must_use]
    pub fn written(&self) -> Option<(Item, MvccTimestamp)> {
        let (TxnStatus::Committed(commit_ts, version), Some(lock)) = (self.status, &self.lock)
        else {
            return None;
        };
        Some((Item { key: lock.key.clone(), version, value: lock.value.clone() }, commit_ts))
    }

    /// True if a group's Raft leader released the lock by rolling the transaction forward or back,
    /// rather than the transaction's client.
    #[must_use]
    pub fn is_resolved_by_leader(&self) -> bool {
        let step = self.request.step.as_deref();
        self.lock.is_some() && matches!(step, Some(TxnStep::RollForward(_) | TxnStep::RollBack))
    }
}

/// True if the read observed `key` or its absence.
fn covers(operation: &Op, outcome: &Outcome, key: &Key) -> bool {
    match (outcome, operation.kind) {
        (Outcome::Rows(rows), OpKind::Scan(count)) => {
            key.text() >= rows.from.text()
                && rows.next.as_ref().is_none_or(|next| key.text() < next.text())
                && rows.covers(count, key)
        }
        _ => *key == operation.key,
    }
}

impl SnapshotRead {
    #[must_use]
    pub fn covers(&self, key: &Key) -> bool {
        self.outcome != Outcome::Refused && covers(&self.operation, &self.outcome, key)
    }
}

impl KvService {
    /// The locks of all served shards. `may_hold_locks` skips the search in a store that has never
    /// seen a transaction.
    pub fn locks(store: &GroupStore) -> impl Iterator<Item = &Rc<TxnLock>> {
        let locked = store
            .shards()
            .take_while(|_| store.state.may_hold_locks)
            .filter(|(id, it)| !it.data.locks().is_empty() && store.serves(*id));
        locked.flat_map(|(_, it)| it.data.locks())
    }

    pub fn apply_txn_step(
        store: &mut GroupStore,
        request: &Rc<ClientRequest>,
        step: &TxnStep,
    ) -> ApplyResult {
        let shard = Self::shard_for(store, request);
        // A key with a fetch source has not yet migrated here from the shard's previous owner.
        let is_available = store.serves(shard)
            && Self::pending_fetch_source(store, shard, &request.operation.key).is_none();
        let Some(local) = store.shards.get_mut(&shard).filter(|_| is_available) else {
            return ApplyResult::Service(KvOutput::NotServed(shard));
        };
        store.state.may_hold_locks = true;
        match Rc::make_mut(&mut local.data).apply_txn_step(request, step) {
            Ok((status, lock)) => ApplyResult::Service(KvOutput::TxnStep(Rc::new(TxnStepResult {
                shard,
                request: request.clone(),
                status,
                lock,
            }))),
            Err(lock) => ApplyResult::Service(KvOutput::BlockedByLock(lock)),
        }
    }

    /// Turns a scan or snapshot read that covers a locked key into a conflict. A snapshot read
    /// ignores a lock whose transaction can only commit after the read's timestamp.
    #[must_use]
    pub fn check_read_locks(
        store: &GroupStore,
        request: &ClientRequest,
        result: ApplyResult,
    ) -> ApplyResult {
        let conflict = match &result {
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => Self::locks(store)
                .find(|it| it.min_commit_ts <= read.read_ts && read.covers(&it.key)),
            ApplyResult::Service(KvOutput::Executed {
                outcome: rows @ Outcome::Rows(_), ..
            }) => Self::locks(store).find(|it| covers(&request.operation, rows, &it.key)),
            _ => None,
        };
        conflict.cloned().map_or(result, |lock| ApplyResult::Service(KvOutput::BlockedByLock(lock)))
    }
}
