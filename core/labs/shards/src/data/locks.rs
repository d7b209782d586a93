//! Two-key transactions after Percolator (Peng and Dabek, 2010).
//!
//! The client prewrites (locks) the primary key, then the secondary; committing the primary is the
//! commit point. A lock holds the new value and blocks other requests. Releasing it leaves a
//! *record* of the outcome, which makes late or duplicate steps harmless. Locks and records follow
//! their keys through splits, merges and migrations. A Raft leader resolves an abandoned lock by
//! checking the status of its primary.
//!
//! A client runs one transaction at a time, so a prewrite bars its earlier transactions from
//! locking and drops their records. The exceptions are those that the client lists as *unresolved*:
//! their secondary may still be locked, and resolving it needs the primary's record. State
//! therefore grows with clients, not transactions.
//!
//! The commit timestamp is the larger `min_commit_ts` of the two locks. Each write also gets a
//! *version*, a timestamp that must increase in write order within a region (the key range held by
//! one `ShardData`), because migration relies on that order. If the region took other writes since
//! the prewrite, the version may thus be later than the commit timestamp. The write is then
//! *backdated*: reads see it from the commit timestamp on.
//!
//! **Invariant:** `min_commit_ts` is ordered after all earlier reads and writes in the region.
//!
//! **Invariant:** a committed primary keeps its record while its secondary is locked.

#[cfg(test)]
mod tests;

use super::{BackdatedVersion, ClientId, ClientRequest, MvccTimestamp, ShardData};
use crate::chunk::checksum;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_base::hash::tagged;
use shardlab_mvcc::{LockMode, LockTable};
use shardlab_storage::{Key, Value, Version};

/// A client and the sequence number of its request.
pub type TxnId = (ClientId, u32);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxnStep {
    /// Locks a key. `unresolved` lists the sequence numbers of the client's earlier transactions
    /// whose secondary key may still be locked, so that the shard keeps their records.
    Prewrite {
        primary: Key,
        unresolved: Rc<[u32]>,
    },
    Commit(MvccTimestamp),
    /// Asks for the key's status. A leader asks about the primary to resolve a locked secondary.
    /// The client asks about the secondary to learn whether the transaction is still unresolved.
    CheckStatus,
    /// A leader commits the secondary at the primary's commit timestamp.
    RollForward(MvccTimestamp),
    /// A leader removes an uncommitted lock.
    RollBack,
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(TxnStep {
    0 Prewrite { primary, unresolved },
    1 Commit(payload),
    2 CheckStatus,
    3 RollForward(payload),
    4 RollBack,
});

impl TxnStep {
    /// Approximate encoded size: a fixed part, plus a `u32` per unresolved transaction.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        16 + if let Self::Prewrite { unresolved, .. } = self {
            4 * unresolved.len() as u64
        } else {
            0
        }
    }
}

/// Status of one key of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxnStatus {
    /// Carries the minimum commit timestamp.
    Locked(MvccTimestamp),
    /// Carries the commit timestamp and the version of the key's write.
    Committed(MvccTimestamp, Version),
    RolledBack,
    /// The record was dropped: the transaction either can never commit or has written both keys.
    Forgotten,
}

tagged!(TxnStatus {
    0 Locked(payload),
    1 Committed(commit_ts, version),
    2 RolledBack,
    3 Forgotten,
});

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TxnLock {
    pub txn_id: TxnId,
    pub key: Key,
    pub primary: Key,
    pub value: Value,
    pub min_commit_ts: MvccTimestamp,
}

impl TxnLock {
    #[must_use]
    pub fn is_primary(&self) -> bool {
        self.key == self.primary
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct TxnRecord {
    /// The client's request sequence number, as in `TxnId`.
    op: u32,
    key: Key,
    status: TxnStatus,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct ClientTxns {
    /// Sequence number of the latest prewritten transaction. Earlier ones cannot lock any more.
    latest_prewrite_op: u32,
    records: Vec<TxnRecord>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct TxnState {
    /// Nothing queues here: a blocked client backs off and retries.
    table: LockTable<Key, TxnId>,
    /// The pending write of each lock in `table`, oldest first.
    intents: Vec<Rc<TxnLock>>,
    clients: BTreeMap<ClientId, ClientTxns>,
}

impl TxnState {
    /// The pending write of the transaction that has locked `key`.
    fn intent(&self, key: &Key) -> Option<&Rc<TxnLock>> {
        let holder = self.table.holders(key).next()?;
        self.intents.iter().find(|it| it.txn_id == holder && it.key == *key)
    }

    /// Locks the key and stores the pending write, unless another transaction holds the key.
    fn acquire(&mut self, lock: &Rc<TxnLock>) {
        if self.table.try_acquire(lock.txn_id, &lock.key, LockMode::Update, /* seq */ 0).is_ok() {
            self.intents.push(Rc::clone(lock));
        }
    }

    fn release(&mut self, is_released: impl Fn(&TxnLock) -> bool) {
        for lock in self.intents.extract_if(.., |it| is_released(it)) {
            self.table.release_key(lock.txn_id, &lock.key);
        }
    }

    /// Independent of the order in which locks and records were imported.
    pub(super) fn checksum(&self) -> u64 {
        let clients = self.clients.iter().map(|(client, txns)| {
            let records = txns.records.iter().map(|record| (record.op, &record.key, record.status));
            (client, txns.latest_prewrite_op, checksum(records))
        });
        checksum(self.intents.iter()).wrapping_add(checksum(clients))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.sizes().map(|(_, bytes)| bytes).sum()
    }

    /// Approximate encoded size of each lock and of each client's records.
    pub(super) fn sizes(&self) -> impl Iterator<Item = (ClientId, u64)> {
        const LOCK_HEADER_BYTES: u64 = 20;
        const CLIENT_HEADER_BYTES: u64 = 12;
        const RECORD_BYTES: u64 = 28;
        let key_bytes = |it: &TxnLock| (it.key.text().len() + it.primary.text().len()) as u64;
        let lock_sizes = self
            .intents
            .iter()
            .map(move |it| (it.txn_id.0, LOCK_HEADER_BYTES + key_bytes(it) + it.value.bytes()));
        lock_sizes.chain(
            self.clients.iter().map(|(id, it)| {
                (*id, CLIENT_HEADER_BYTES + RECORD_BYTES * it.records.len() as u64)
            }),
        )
    }

    pub(super) fn retain(&mut self, keep: &dyn Fn(ClientId) -> bool) {
        self.release(|it| !keep(it.txn_id.0));
        self.clients.retain(|client, _| keep(*client));
    }

    /// Status of a key on which the transaction holds no lock; `None` if it may still acquire one.
    fn final_status(&self, (client, op): TxnId, key: &Key) -> Option<TxnStatus> {
        let client_txns = self.clients.get(&client)?;
        let record = client_txns.records.iter().find(|it| it.op == op && it.key == *key);
        record
            .map(|it| it.status)
            .or((op < client_txns.latest_prewrite_op).then_some(TxnStatus::Forgotten))
    }
}

impl ShardData {
    #[must_use]
    pub fn locks(&self) -> &[Rc<TxnLock>] {
        self.locks.as_ref().map_or(&[], |it| &it.intents)
    }

    #[must_use]
    pub fn lock(&self, key: &Key) -> Option<&Rc<TxnLock>> {
        self.locks.as_ref()?.intent(key)
    }

    /// Whether the write that `lock` held is still pending here, or has been committed here.
    #[must_use]
    pub fn has_write_of(&self, lock: &TxnLock) -> bool {
        let status =
            self.locks.as_ref().and_then(|state| state.final_status(lock.txn_id, &lock.key));
        matches!(status, Some(TxnStatus::Committed(..)))
            || self.lock(&lock.key).is_some_and(|held| held.txn_id == lock.txn_id)
    }

    /// Drops all locks. This implements a deliberately planted bug in which a split loses them.
    #[must_use]
    pub fn without_locks(mut self) -> Self {
        if let Some(locks) = &mut self.locks {
            Rc::make_mut(locks).release(|_| true);
        }
        self
    }

    fn locks_mut(&mut self) -> &mut TxnState {
        Rc::make_mut(self.locks.get_or_insert_default())
    }

    pub(super) fn import_locks(
        &mut self,
        other: Option<&TxnState>,
        in_range: &dyn Fn(&Key) -> bool,
    ) {
        let Some(other) = other else { return };
        let state = self.locks_mut();
        other.intents.iter().filter(|it| in_range(&it.key)).for_each(|it| state.acquire(it));
        for (client, ClientTxns { latest_prewrite_op, records }) in other.clients.iter() {
            let client_txns = state.clients.entry(*client).or_default();
            client_txns.latest_prewrite_op =
                client_txns.latest_prewrite_op.max(*latest_prewrite_op);
            client_txns.records.extend(records.iter().filter(|it| in_range(&it.key)).cloned());
        }
    }

    /// Applies a step idempotently. Returns the key's status and the lock acquired or released.
    ///
    /// # Errors
    /// The conflicting lock of another transaction.
    pub fn apply_txn_step(
        &mut self,
        request: &ClientRequest,
        step: &TxnStep,
    ) -> Result<(TxnStatus, Option<Rc<TxnLock>>), Rc<TxnLock>> {
        let (txn_id, key) = ((request.client, request.op), &request.operation.key);
        let existing_lock = self.lock(key).cloned();
        let own_lock = existing_lock.clone().filter(|it| it.txn_id == txn_id);
        let final_status = |it: &Rc<TxnState>| it.final_status(txn_id, key);
        if let Some(status) =
            self.locks.as_ref().filter(|_| own_lock.is_none()).and_then(final_status)
        {
            return Ok((status, None));
        }
        let status = match (step, &own_lock) {
            (TxnStep::Prewrite { .. } | TxnStep::CheckStatus, Some(lock)) => {
                return Ok((TxnStatus::Locked(lock.min_commit_ts), None));
            }
            (TxnStep::Prewrite { primary, unresolved }, None) => {
                return existing_lock
                    .map_or_else(|| Ok(self.prewrite(request, primary, unresolved)), Err);
            }
            (TxnStep::Commit(commit_ts) | TxnStep::RollForward(commit_ts), Some(lock)) => {
                // The request carries the leader's clock only if MVCC is enabled.
                let now = request.timestamp.map(|now| now.max(*commit_ts));
                let version = self.write(key, lock.value.clone(), now).version;
                if now.is_some() {
                    self.record_commit_timestamp(&BackdatedVersion {
                        key: key.clone(),
                        version,
                        commit_ts: *commit_ts,
                    });
                }
                TxnStatus::Committed(*commit_ts, version)
            }
            // This is a `RollBack`, or another step that found neither a lock nor a record. The
            // record written below rejects a prewrite that arrives late.
            _ => TxnStatus::RolledBack,
        };
        // The digest is a running hash of the changes applied to the shard.
        self.digest = StableHasher::of(&(self.digest, request));
        let locks = self.locks_mut();
        locks.release(|it| it.txn_id == txn_id && it.key == *key);
        locks.clients.entry(request.client).or_default().records.push(TxnRecord {
            op: request.op,
            key: key.clone(),
            status,
        });
        Ok((status, own_lock))
    }

    fn prewrite(
        &mut self,
        request: &ClientRequest,
        primary: &Key,
        unresolved: &[u32],
    ) -> (TxnStatus, Option<Rc<TxnLock>>) {
        // Without MVCC, the request has no timestamp, and zero is a placeholder.
        let min_commit_ts = request.timestamp.map_or(MvccTimestamp(0), |now| {
            MvccTimestamp::from_version(Version(self.next_version(now)))
        });
        let lock = Rc::new(TxnLock {
            txn_id: (request.client, request.op),
            key: request.operation.key.clone(),
            primary: primary.clone(),
            // The operation is a blind write, so its result does not depend on a current value.
            value: request.operation.new_value(None).unwrap_or(Value::Tombstone),
            min_commit_ts,
        });
        self.digest = StableHasher::of(&(self.digest, request));
        let locks = self.locks_mut();
        locks.acquire(&lock);
        let client_txns = locks.clients.entry(request.client).or_default();
        client_txns.latest_prewrite_op = request.op;
        client_txns.records.retain(|it| it.op >= request.op || unresolved.contains(&it.op));
        (TxnStatus::Locked(min_commit_ts), Some(lock))
    }
}
