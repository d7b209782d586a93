//! A lock table with PostgreSQL's four row lock modes and a wait queue.
//!
//! The table is part of a replicated state machine, so it can neither block a transaction nor wake
//! one. A request that conflicts fails with the transactions to wait for, which are its edges in
//! the waits-for graph. The caller then enqueues the request and retries it later.
//!
//! Retries come in no particular order, so a waiter could lose every race for a released lock. To
//! prevent that, a lock that a waiter could now take is reserved for it until it retries.
//! For example, `ann` holds a row while `bob` and then `cyd` queue for it. After `ann` has released
//! it, `cyd` is still told to wait for `bob`, even if `cyd` retries first.
//!
//! The queue is not strictly first come, first served. As in PostgreSQL, a request that is
//! compatible with the holders may pass a waiter that is still blocked. While `ann` holds `Share`
//! and `bob` waits for `Update`, `cyd` is granted `Share` at once. An owner that upgrades its lock
//! ignores the queue too, since the waiters may be waiting for that very owner.

#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// PostgreSQL's row lock modes, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LockMode {
    /// Blocks only deletes and key updates.
    KeyShare,
    /// Blocks all writers.
    Share,
    /// Compatible only with `KeyShare`.
    NoKeyUpdate,
    /// Conflicts with every mode.
    Update,
}

impl LockMode {
    /// Whether two transactions cannot hold these modes on one key at the same time.
    #[must_use]
    pub fn conflicts_with(self, other: Self) -> bool {
        match self.max(other) {
            Self::Update => true,
            Self::NoKeyUpdate => self.min(other) > Self::KeyShare,
            Self::Share | Self::KeyShare => false,
        }
    }
}

/// A granted or awaited lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Claim<O> {
    owner: O,
    mode: LockMode,
    /// Position among the owner's operations, for rolling back to a savepoint.
    seq: u32,
}

/// A request for a lock that could not be granted yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Waiter<K, O> {
    key: K,
    claim: Claim<O>,
}

/// Locks on keys `K`, held by transactions `O`, which are called their owners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockTable<K: Ord, O> {
    /// An owner that upgrades its lock keeps its weaker claim too, so that rolling back to a
    /// savepoint restores it.
    granted: BTreeMap<K, SmallVec<Claim<O>, 1>>,
    /// In arrival order. An owner has at most one entry.
    queue: Vec<Waiter<K, O>>,
}

impl<K: Ord, O> Default for LockTable<K, O> {
    fn default() -> Self {
        Self { granted: BTreeMap::new(), queue: Vec::new() }
    }
}

impl<K: Ord + Clone, O: Copy + Eq> LockTable<K, O> {
    /// Acquires a lock, or returns the transactions to wait for. `seq` is the position of the
    /// operation within its transaction, by which `release` can select the lock.
    pub fn try_acquire(
        &mut self,
        owner: O,
        key: &K,
        mode: LockMode,
        seq: u32,
    ) -> Result<(), Vec<O>> {
        // Most keys are free and nobody waits, which takes a single lookup to find out.
        if self.queue.is_empty()
            && let Entry::Vacant(free) = self.granted.entry(key.clone())
        {
            free.insert([Claim { owner, mode, seq }].into());
            return Ok(());
        }
        let blockers = self.blockers(owner, key, mode);
        if !blockers.is_empty() {
            return Err(blockers);
        }
        // The owner stops waiting if this lock satisfies its queued request.
        self.queue.retain(|Waiter { key: awaited, claim }| {
            let is_satisfied = claim.owner == owner && awaited == key && claim.mode <= mode;
            !is_satisfied
        });
        let claims = self.granted.entry(key.clone()).or_default();
        if !claims.iter().any(|claim| claim.owner == owner && claim.mode >= mode) {
            claims.push(Claim { owner, mode, seq });
        }
        Ok(())
    }

    /// Queues `owner` for a lock. It keeps its position if it is already waiting for that key.
    pub fn enqueue(&mut self, owner: O, key: &K, mode: LockMode, seq: u32) {
        // An owner waits for one key at a time, so it gives up its wait for any other.
        self.queue.retain(|Waiter { key: awaited, claim }| claim.owner != owner || awaited == key);
        let claim = Claim { owner, mode, seq };
        match self.queue.iter_mut().find(|waiter| waiter.claim.owner == owner) {
            Some(waiter) => waiter.claim = claim,
            None => self.queue.push(Waiter { key: key.clone(), claim }),
        }
    }

    /// The transactions that `owner` is queued behind. Empty if it should retry.
    pub fn waits_for(&self, owner: O) -> Vec<O> {
        let queued = self.queue.iter().find(|waiter| waiter.claim.owner == owner);
        queued.map_or_else(Vec::new, |Waiter { key, claim }| self.blockers(owner, key, claim.mode))
    }

    /// The owners of the locks on `key`. One that has upgraded its lock appears more than once.
    pub fn holders(&self, key: &K) -> impl Iterator<Item = O> {
        self.granted.get(key).into_iter().flatten().map(|claim| claim.owner)
    }

    /// The locked keys, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &K> {
        self.granted.keys()
    }

    /// Releases those locks of `owner` whose `seq` satisfies `is_released`, and likewise abandons
    /// its wait. The end of a transaction releases all, and a rollback to a savepoint only the
    /// later ones.
    pub fn release(&mut self, owner: O, is_released: impl Fn(u32) -> bool) {
        let is_kept = |claim: &Claim<O>| claim.owner != owner || !is_released(claim.seq);
        self.queue.retain(|waiter| is_kept(&waiter.claim));
        self.granted.retain(|_, claims| {
            claims.retain(|claim| is_kept(claim));
            !claims.is_empty()
        });
    }

    fn conflicting_holders(&self, owner: O, key: &K, mode: LockMode) -> impl Iterator<Item = O> {
        let claims = self.granted.get(key).into_iter().flatten();
        claims
            .filter(move |claim| claim.owner != owner && claim.mode.conflicts_with(mode))
            .map(|claim| claim.owner)
    }

    /// The queued requests for `key` that conflict with `mode` and arrived before that of `owner`.
    /// If `owner` is not queued for `key`, all waiters count as earlier.
    fn conflicting_waiters_ahead(&self, owner: O, key: &K, mode: LockMode) -> Vec<&Claim<O>> {
        let waiters =
            self.queue.iter().filter(|waiter| waiter.key == *key).map(|waiter| &waiter.claim);
        waiters
            .take_while(|waiter| waiter.owner != owner)
            .filter(|waiter| waiter.mode.conflicts_with(mode))
            .collect()
    }

    /// Whether `waiter` would be granted its lock on `key` as far as the holders are concerned.
    fn has_reservation(&self, waiter: &Claim<O>, key: &K) -> bool {
        self.conflicting_holders(waiter.owner, key, waiter.mode).next().is_none()
    }

    /// The transactions that a request must wait for; empty if it can be granted.
    fn blockers(&self, owner: O, key: &K, mode: LockMode) -> Vec<O> {
        let mut blockers: Vec<O> = self.conflicting_holders(owner, key, mode).collect();
        // An upgrade bypasses the queue, whose members may be waiting for this very owner.
        if self.queue.is_empty() || self.holders(key).any(|holder| holder == owner) {
            return blockers;
        }
        let ahead = self.conflicting_waiters_ahead(owner, key, mode);
        if blockers.is_empty() {
            // No holder is in the way, but the lock may be reserved for earlier waiters.
            let reserving = ahead.iter().filter(|waiter| self.has_reservation(waiter, key));
            blockers.extend(reserving.map(|waiter| waiter.owner));
        }
        if blockers.is_empty() {
            return blockers;
        }
        // The request must wait. An earlier waiter of at least the same strength conflicts with
        // every mode that this request conflicts with, so an edge to it hides no deadlock. Naming
        // only the nearest one keeps this edge unchanged while the queue advances. As with
        // PostgreSQL's tuple locks, the request thus also waits for holders that block only that
        // waiter, and can deadlock with them.
        match ahead.iter().rfind(|waiter| waiter.mode >= mode) {
            Some(predecessor) => vec![predecessor.owner],
            None => blockers,
        }
    }
}
