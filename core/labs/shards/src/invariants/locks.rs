//! Decides whether the locks that remain at the end of a run were left behind.
//!
//! A run that ends under load always interrupts some transactions, so a remaining lock proves
//! nothing by itself. The checker judges each lock by its age instead. A transaction needs only a few
//! round trips, so a young lock is still in flight. An older one has been abandoned, and its group's
//! leader must resolve it soon after `lock-ttl` has elapsed. Only then is the lock stuck.
//!
//! For example, with `lock-ttl 9s`, a client locks a key at 1 s and crashes. If the run ends at 3 s,
//! nobody was allowed to remove the lock yet, and the invariant is untested. If the lock is still
//! there at 12 s, the invariant fails.
//!
//! A leader counts the TTL from when it first saw the lock, so an election or a migration restarts
//! the count, and a slow clock prolongs it. A lock that vanishes without a commit or a rollback is a
//! violation at any age.

use crate::data::{TxnLock, TxnStatus};
use crate::store::TxnStepResult;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;

/// Leaders look for expired locks four times a second. Resolving both locks of a transaction can take
/// one such interval to notice them, and one for each lock.
const MIN_GRACE_PERIOD: Duration = Duration::seconds(1);
/// The round trips that the grace period allows for. Committing a transaction or resolving its
/// locks takes about three requests, each of which is also replicated.
const GRACE_ROUND_TRIPS: u64 = 8;

#[derive(Clone, Debug)]
struct HeldLock {
    lock: Rc<TxnLock>,
    group: GroupId,
    acquired_at: Time,
    /// The latest time at which a leader may have started to count the transaction's TTL.
    ttl_started_at: Time,
    /// Set at the end: no group has the lock, although none has released it.
    is_lost: bool,
}

/// Follows every lock from its prewrite to its commit or rollback.
#[derive(Clone, Debug, Default)]
pub(super) struct LockChecker {
    held: Vec<HeldLock>,
    ttl: Duration,
    /// The time allowed for a transaction to finish, and for a leader to resolve an expired lock.
    grace_period: Duration,
    /// The most that any server's clock has run slow, in parts per million.
    max_slowdown_ppm: u32,
}

impl LockChecker {
    pub(super) fn configure(&mut self, ttl: Duration, round_trip: Duration) {
        self.ttl = ttl;
        self.grace_period = MIN_GRACE_PERIOD + Duration(round_trip.0 * GRACE_ROUND_TRIPS);
    }

    pub(super) fn on_clock_drift(&mut self, drift_ppm: i32) {
        self.max_slowdown_ppm = self.max_slowdown_ppm.max(drift_ppm.min(0).unsigned_abs());
    }

    pub(super) fn on_step(&mut self, group: GroupId, step: &TxnStepResult, now: Time) {
        let Some(lock) = &step.lock else { return };
        self.held.retain(|held| held.lock != *lock);
        if matches!(step.status, TxnStatus::Locked(_)) {
            self.held.push(HeldLock {
                lock: lock.clone(),
                group,
                acquired_at: now,
                ttl_started_at: now,
                is_lost: false,
            });
        }
    }

    /// Records that `locks` have migrated to `group`.
    pub(super) fn on_migration(&mut self, group: GroupId, locks: &[Rc<TxnLock>], now: Time) {
        for held in self.held.iter_mut().filter(|held| locks.contains(&held.lock)) {
            held.group = group;
        }
        self.restart_ttl(locks, now);
    }

    pub(super) fn on_election(&mut self, group: GroupId, now: Time) {
        let in_group = self.held.iter().filter(|held| held.group == group);
        let locks: Vec<Rc<TxnLock>> = in_group.map(|held| held.lock.clone()).collect();
        self.restart_ttl(&locks, now);
    }

    /// Restarts the count for whole transactions, because a secondary waits for its primary.
    fn restart_ttl(&mut self, locks: &[Rc<TxnLock>], now: Time) {
        for held in &mut self.held {
            if locks.iter().any(|lock| lock.txn_id == held.lock.txn_id) {
                held.ttl_started_at = now;
            }
        }
    }

    pub(super) fn mark_lost(&mut self, is_stored: impl Fn(&TxnLock) -> bool) {
        for held in &mut self.held {
            held.is_lost = !is_stored(&held.lock);
        }
    }

    /// The group that holds `lock`; `None` if it has been released.
    pub(super) fn group_of(&self, lock: &TxnLock) -> Option<GroupId> {
        self.held.iter().find(|held| *held.lock == *lock).map(|held| held.group)
    }

    pub(super) fn held_count(&self) -> usize {
        self.held.len()
    }

    /// Whether some lock is too old to belong to a transaction that is still in flight.
    pub(super) fn has_abandoned_lock(&self, now: Time) -> bool {
        self.held.iter().any(|held| now.since(held.acquired_at) > self.grace_period)
    }

    /// Describes the oldest lock that is lost or stuck.
    pub(super) fn violation(&self, now: Time) -> Option<String> {
        let is_stuck = |held: &HeldLock| {
            let elapsed = now.since(held.ttl_started_at).0;
            let clock_lag = elapsed.saturating_mul(u64::from(self.max_slowdown_ppm)) / 1_000_000;
            elapsed.saturating_sub(clock_lag).saturating_sub(self.ttl.0) > self.grace_period.0
        };
        let held = self.held.iter().find(|held| held.is_lost || is_stuck(held))?;
        let key = held.lock.key.text();
        Some(if held.is_lost {
            format!("the lock on {key} was lost without being committed or rolled back")
        } else {
            let age = now.since(held.acquired_at);
            format!("the lock on {key} was neither committed nor rolled back within {age}")
        })
    }
}
