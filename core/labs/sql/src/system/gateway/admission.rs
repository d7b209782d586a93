//! Enforces a statement's connection pool and throttle before each round.
//!
//! A scenario can protect the shards from overload with two *parts* (see `lib.rs`). A `pool` bounds
//! the number of connections to each shard, and a `throttle` bounds the rate of requests with token
//! buckets. Their limits travel with every statement. The gateway applies them before each round.
//!
//! The shards cannot enforce the limits themselves. If a shard rejected a write without a log
//! entry, it could still accept and commit a duplicate of that write, although the client was told
//! of a failure. A round that the gateway has never sent cannot take effect.
//!
//! A round first needs a pooled connection to each shard that it reads or writes, and queues if one
//! is missing. It then needs the throttle's tokens, and fails the statement if they have run out. A
//! transaction keeps its connections until it ends. For example, with one connection to s0, Bob's
//! SELECT there waits until Ann commits, even if they use different rows.
//!
//! The crate root defines *round*.

use super::Gateway;
use super::round::{PendingRound, RequestSlot};
use super::task::Origin;
use crate::parts::PartId;
use crate::parts::bugs::PartBug;
use crate::parts::limits::pool::{DeployedPool, Pools};
use crate::parts::limits::throttle::{Buckets, OverLimit, Throttle};
use crate::parts::limits::{Access, LimitEvent, TokenLevel};
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::gateway::Round;
use shardlab_sql::{SqlError, SqlState};

/// A gateway's token buckets and connection pools.
#[derive(Clone, Debug)]
pub(super) struct Admission {
    /// A changed throttle must not spend the tokens of its predecessor.
    buckets: BTreeMap<PartId, Buckets>,
    booted_at: Time,
    /// `None` until a statement has asked for a pool.
    pools: Option<Pools>,
}

impl Admission {
    pub(super) fn new(now: Time) -> Self {
        Self { buckets: BTreeMap::new(), booted_at: now, pools: None }
    }
}

/// What to do with a round that a job wants to send.
pub(super) enum Decision {
    Send,
    /// Hold the round until `serve_pool_queue` has connections for it.
    Queue,
    Reject(SqlError),
}

pub(super) fn pool_timeout() -> SqlError {
    SqlError::new(SqlState::QueryCanceled, "timed out waiting for a pooled connection")
}

/// Traces the requests of a round that has ended, so that the observers of the pool and the
/// throttle can check that their limits were kept.
///
/// The pool counts every request that was sent, since even an unanswered one occupies a connection.
/// The throttle limits the work of the shards, so it counts only the requests that they answered.
pub(super) fn report_served(origin: &Origin, round: &PendingRound, ctx: &mut ProcessContext<'_>) {
    let Some(limits) = origin.statement().and_then(|request| request.limits.as_deref()) else {
        return;
    };
    let mut report = |part: PartId, is_counted: fn(&RequestSlot) -> bool| {
        let slots = round.slots.iter().filter(|slot| is_counted(slot));
        let accesses: BTreeSet<Access> =
            slots.filter_map(|slot| Access::of(slot.planned_shard.0, &slot.call.request)).collect();
        if !accesses.is_empty() {
            LimitEvent::Served { accesses, period: round.started_at..ctx.now }.trace(part, ctx);
        }
    };
    if let Some(pool) = limits.pool {
        report(pool.part, |slot| slot.reply.is_some() || !slot.sent_to.is_empty());
    }
    if let Some(throttle) = &limits.throttle {
        report(throttle.part, |slot| slot.reply.is_some());
    }
}

impl Gateway {
    /// Takes the connections and tokens that `round` needs, if they are available.
    pub(super) fn admit(
        &mut self,
        task: u64,
        origin: &Origin,
        round: &Round,
        ctx: &mut ProcessContext<'_>,
    ) -> Decision {
        let Some(request) = origin.statement() else { return Decision::Send };
        let Some(limits) = request.limits.as_ref() else { return Decision::Send };
        let accesses = || {
            round
                .shards
                .iter()
                .filter_map(|routed| Access::of(routed.shard as u16, &routed.request))
        };
        if let Some(DeployedPool { part, spec }) = limits.pool {
            let pools = self.admission.pools.get_or_insert_with(|| Pools::new(part, spec));
            let shards = accesses().map(|access| access.shard).collect();
            if !pools.acquire(task, request.connection, shards, ctx) {
                return Decision::Queue;
            }
        }
        let Some(throttle) = &limits.throttle else { return Decision::Send };
        let shards = self.engine.settings.shards as u64;
        let Admission { buckets, booted_at, .. } = &mut self.admission;
        let buckets = buckets.entry(throttle.part).or_insert_with(|| Buckets::new(*booted_at));
        match buckets.take(throttle, &accesses().collect(), shards, ctx.now) {
            Ok(()) => Decision::Send,
            Err(OverLimit { shard, limit }) => {
                LimitEvent::Throttled(shard).trace(throttle.part, ctx);
                Decision::Reject(SqlError::new(
                    SqlState::ConfigurationLimitExceeded,
                    format!("throttled: a request to s{shard} exceeds {}", limit.describe()),
                ))
            }
        }
    }

    /// The levels of this gateway's buckets for reads.
    pub(crate) fn read_tokens(&self, throttle: &Throttle, now: Time) -> Vec<TokenLevel> {
        let unused = Buckets::new(self.admission.booted_at);
        let buckets = self.admission.buckets.get(&throttle.part).unwrap_or(&unused);
        buckets.read_levels(throttle, self.engine.settings.shards as u16, now)
    }

    pub(crate) fn pools(&self) -> Option<&Pools> {
        self.admission.pools.as_ref()
    }

    /// Takes back the connections of finished transactions, and gives them to waiting statements.
    pub(super) fn serve_pool_queue(&mut self, ctx: &mut ProcessContext<'_>) {
        while let Some(pools) = &mut self.admission.pools {
            let releases_early = self.config.has_bug(Bug::Part(PartBug::EarlyPoolRelease));
            pools.release_unless(|session| {
                let is_in_transaction = self.connections.is_running(session)
                    || self.engine.in_transaction_block(session);
                is_in_transaction && !releases_early
            });
            if let Some(task) = pools.next_ready(|task| self.tasks.contains_key(&task), ctx) {
                self.on_connections_ready(task, ctx);
                continue;
            }
            let lock_waiters = self.tasks.values().filter_map(|task| {
                task.pending_round().filter(|round| round.is_lock_wait())?;
                Some(task.origin.statement()?.connection)
            });
            let victim = pools.deadlock_victim(lock_waiters);
            let Some(task) = victim.and_then(|task| self.tasks.remove(&task)) else { return };
            let message = "deadlock detected while waiting for a pooled connection";
            self.reject(*task, SqlError::new(SqlState::DeadlockDetected, message), ctx);
        }
    }
}
