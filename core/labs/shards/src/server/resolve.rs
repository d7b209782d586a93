//! Resolution of the locks of abandoned Percolator-style transactions.
//!
//! A transaction locks two keys; the commit of its *primary* key decides the outcome. When the lock
//! on the other, *secondary* key blocks a request or expires, the leader of its Raft group checks
//! the primary and rolls the lock forward or back. A primary lock is rolled back only on expiry.
//!
//! In TiKV, clients and GC resolve locks; here leaders do, using ordinary requests. The TTL runs
//! from when the leader first saw the lock, so clocks need not be synchronized.

use super::{KvHandler, Server};
use crate::app::{ApplyResult, KvOutput, KvService};
use crate::data::{ClientRequest, TxnLock, TxnStatus, TxnStep};
use crate::machine::ProcessContext;
use crate::message::Message;
use crate::store::TxnStepResult;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::{Op, OpKind};
use shardlab_sharding::server::RETRY_INTERVAL;
use shardlab_storage::Key;

/// Minimum time between attempts to resolve a lock when a blocked request prompts them. Attempts
/// prompted by expiry alone are `RETRY_INTERVAL` apart.
const MIN_CHECK_INTERVAL: Duration = Duration::millis(50);

#[derive(Clone, Debug)]
pub(super) struct WatchedLock {
    lock: Rc<TxnLock>,
    first_seen_at: Time,
    last_attempt: Option<Time>,
}

/// A request that performs `step` on `key` for the lock's transaction, which is identified by its
/// client and operation number. The valueless `Put` is a placeholder that carries the key.
fn step_request(lock: &TxnLock, key: &Key, step: TxnStep) -> Rc<ClientRequest> {
    let operation = Op { kind: OpKind::Put, ..Op::get(key.clone()) };
    let (client, op) = lock.txn_id;
    Rc::new(ClientRequest {
        client,
        op,
        operation,
        region: None,
        timestamp: None,
        step: Some(Rc::new(step)),
    })
}

impl KvHandler {
    fn locks_in_led_groups(server: &Server) -> Vec<(GroupId, Rc<TxnLock>)> {
        let mut locks = Vec::new();
        for (group, replica) in
            server.replicas().filter(|(group, _)| server.local_leader(*group).is_some())
        {
            locks
                .extend(KvService::locks(&replica.state().store).map(|lock| (group, lock.clone())));
        }
        locks
    }

    /// Responds to an applied transaction step or a lock conflict. `waiter` is the client that
    /// awaits the response, with its operation's sequence number.
    pub(super) fn respond_txn(
        server: &mut Server,
        group: GroupId,
        waiter: Option<(NodeId, u32)>,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        match (result, waiter) {
            (ApplyResult::Service(KvOutput::TxnStep(step)), _) => {
                // Under dual writes, a commit is answered only once the target has its value.
                let awaits_target = Self::mirror_write(server, group, waiter, result, ctx);
                if let Some((client, _)) = waiter.filter(|_| !awaits_target) {
                    ctx.send(client, Message::TxnResponse(step.clone()));
                }
            }
            (ApplyResult::Service(KvOutput::BlockedByLock(lock)), Some((client, op))) => {
                ctx.send(client, Message::Locked { op, key: lock.key.clone() });
                let on_conflict = true;
                Self::resolve(server, group, lock, on_conflict, ctx);
            }
            _ => {}
        }
    }

    pub(super) fn resolve_expired_locks(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let locks = Self::locks_in_led_groups(server);
        server.handler.watched_locks.retain(|it| locks.iter().any(|(_, lock)| *lock == it.lock));
        for (group, lock) in &locks {
            let on_conflict = false;
            Self::resolve(server, *group, lock, on_conflict, ctx);
        }
    }

    /// Starts resolving `lock` if it has expired, or if it is a secondary that has just blocked a
    /// request (`on_conflict`).
    fn resolve(
        server: &mut Server,
        group: GroupId,
        lock: &Rc<TxnLock>,
        on_conflict: bool,
        ctx: &mut ProcessContext<'_>,
    ) {
        let now = ctx.now;
        let Some(watched) = server.handler.watched_locks.iter_mut().find(|it| it.lock == *lock)
        else {
            server.handler.watched_locks.push(WatchedLock {
                lock: lock.clone(),
                first_seen_at: now,
                last_attempt: None,
            });
            return Self::resolve(server, group, lock, on_conflict, ctx);
        };
        let is_expired = now.since(watched.first_seen_at) >= server.handler.config.lock_ttl;
        let was_tried_recently = watched.last_attempt.is_some_and(|at| {
            now.since(at) < if on_conflict { MIN_CHECK_INTERVAL } else { RETRY_INTERVAL }
        });
        if was_tried_recently || !is_expired && (!on_conflict || lock.is_primary()) {
            return;
        }
        let is_retry = watched.last_attempt.replace(now).is_some();
        if lock.is_primary() {
            // The server submits the rollback to its own group, acting as the client.
            let rollback = step_request(lock, &lock.key, TxnStep::RollBack);
            return server.defer(group, (ctx.id, rollback));
        }
        // Ask every replica, because the primary's leader is unknown. A retry also asks all
        // previous owners of its shard, since one of them may still serve it until a migration
        // finishes.
        let check = step_request(lock, &lock.primary, TxnStep::CheckStatus);
        let owners =
            server.configurations().iter().rev().filter_map(|it| it.owner(it.shard(&lock.primary)));
        let mut queried = Vec::new();
        for owner in owners.take(if is_retry { usize::MAX } else { 1 }) {
            if queried.contains(&owner) {
                continue;
            }
            queried.push(owner);
            for machine in server.machines(owner).iter() {
                ctx.send(*machine, Message::Request(owner, check.clone()));
            }
        }
    }

    /// Resolves a secondary according to its primary's status.
    pub(super) fn on_txn_status(server: &mut Server, result: &TxnStepResult, self_id: NodeId) {
        let step = match (result.request.step.as_deref(), result.status) {
            (Some(TxnStep::CheckStatus), TxnStatus::Committed(commit_ts, _)) => {
                TxnStep::RollForward(commit_ts)
            }
            // A primary's record is forgotten only if the transaction can never commit or has
            // already written both keys, so a remaining lock is safe to roll back.
            (Some(TxnStep::CheckStatus), TxnStatus::RolledBack | TxnStatus::Forgotten) => {
                TxnStep::RollBack
            }
            _ => return,
        };
        for (group, lock) in Self::locks_in_led_groups(server) {
            if lock.txn_id == (result.request.client, result.request.op) && !lock.is_primary() {
                server.defer(group, (self_id, step_request(&lock, &lock.key, step.clone())));
            }
        }
    }
}
