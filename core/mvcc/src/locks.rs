//! A lock table with PostgreSQL's four row lock modes and a FIFO wait queue.
//!
//! A released lock is not handed to a waiter. It stays reserved until the waiter retries, so later
//! requests cannot overtake it.

#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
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

/// Locks on keys `K`, held by transactions `O`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockTable<K: Ord, O> {
    granted: BTreeMap<K, SmallVec<[Claim<O>; 1]>>,
    /// In arrival order, with at most one entry per owner.
    queue: Vec<(K, Claim<O>)>,
}

impl<K: Ord, O> Default for LockTable<K, O> {
    fn default() -> Self {
        Self { granted: BTreeMap::new(), queue: Vec::new() }
    }
}

impl<K: Ord + Clone, O: Copy + Eq> LockTable<K, O> {
    /// Acquires a lock, or returns the transactions to wait for.
    pub fn try_acquire(
        &mut self,
        owner: O,
        key: &K,
        mode: LockMode,
        seq: u32,
    ) -> Result<(), Vec<O>> {
        let blockers = self.blockers(owner, key, mode);
        if !blockers.is_empty() {
            return Err(blockers);
        }
        self.queue
            .retain(|(awaited, claim)| claim.owner != owner || awaited != key || claim.mode > mode);
        let claims = self.granted.entry(key.clone()).or_default();
        if !claims.iter().any(|claim| claim.owner == owner && claim.mode >= mode) {
            claims.push(Claim { owner, mode, seq });
        }
        Ok(())
    }

    /// Queues `owner` for a lock. It keeps its position if it is already waiting for that key.
    pub fn enqueue(&mut self, owner: O, key: &K, mode: LockMode, seq: u32) {
        self.queue.retain(|(awaited, claim)| claim.owner != owner || awaited == key);
        let claim = Claim { owner, mode, seq };
        match self.queue.iter_mut().find(|(_, queued)| queued.owner == owner) {
            Some((_, queued)) => *queued = claim,
            None => self.queue.push((key.clone(), claim)),
        }
    }

    /// The transactions that `owner` is queued behind. Empty if it should retry.
    pub fn waits_for(&self, owner: O) -> Vec<O> {
        let queued = self.queue.iter().find(|(_, claim)| claim.owner == owner);
        queued.map_or_else(Vec::new, |(key, claim)| self.blockers(owner, key, claim.mode))
    }

    pub fn holders(&self, key: &K) -> impl Iterator<Item = O> {
        self.granted.get(key).into_iter().flatten().map(|claim| claim.owner)
    }

    /// The locked keys, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &K> {
        self.granted.keys()
    }

    /// Releases the locks, and abandons the wait, whose sequence numbers satisfy `is_released`.
    pub fn release(&mut self, owner: O, is_released: impl Fn(u32) -> bool) {
        let is_kept = |claim: &Claim<O>| claim.owner != owner || !is_released(claim.seq);
        self.queue.retain(|(_, claim)| is_kept(claim));
        self.granted.retain(|_, claims| {
            claims.retain(|claim| is_kept(claim));
            !claims.is_empty()
        });
    }

    fn conflicting_holders(&self, owner: O, key: &K, mode: LockMode) -> impl Iterator<Item = O> {
        let claims = self.granted.get(key).into_iter().flatten();
        claims
            .filter(move |it| it.owner != owner && it.mode.conflicts_with(mode))
            .map(|it| it.owner)
    }

    fn blockers(&self, owner: O, key: &K, mode: LockMode) -> Vec<O> {
        let mut blockers: Vec<O> = self.conflicting_holders(owner, key, mode).collect();
        // An upgrade bypasses the queue, whose members may be waiting for this very owner.
        if self.queue.is_empty() || self.holders(key).any(|holder| holder == owner) {
            return blockers;
        }
        let waiters =
            self.queue.iter().filter(|(awaited, _)| awaited == key).map(|(_, claim)| claim);
        let ahead =
            waiters.take_while(|it| it.owner != owner).filter(|it| it.mode.conflicts_with(mode));
        if blockers.is_empty() {
            let is_grantable =
                |it: &&Claim<O>| self.conflicting_holders(it.owner, key, it.mode).next().is_none();
            blockers.extend(ahead.clone().filter(is_grantable).map(|it| it.owner));
        }
        // A predecessor of at least the same strength waits for the same holders. Naming only that
        // one keeps a waiter's edge in the waits-for graph unchanged while the queue advances.
        match ahead.filter(|it| it.mode >= mode).last() {
            Some(predecessor) if !blockers.is_empty() => vec![predecessor.owner],
            _ => blockers,
        }
    }
}
