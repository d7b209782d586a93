//! The gateway's central lock table for rows and unique keys, with PostgreSQL's four row lock
//! modes.
//!
//! Waiters retry in arrival order, and a released lock is reserved for them until they do. A wait
//! that would close a cycle in the waits-for graph is rejected immediately.

use crate::parse::ast::Strength;
use crate::value::Value;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum On {
    /// Table name and row ID.
    Row(Rc<str>, i64),
    /// Table name, position of a unique index, and key.
    Key(Rc<str>, usize, Vec<Value>),
}

#[derive(Clone, Copy, Debug)]
struct Lock {
    by: u64,
    strength: Strength,
    /// The holder also modifies the row.
    writes: bool,
    /// Acquisition order, for releasing back to a savepoint.
    at: u64,
}

/// Granted locks and the waits-for graph.
#[derive(Clone, Debug, Default)]
pub(super) struct Locks {
    held: BTreeMap<On, Vec<Lock>>,
    waits: BTreeMap<u64, Vec<u64>>,
    /// The lock that each waiting transaction requested.
    wants: BTreeMap<u64, (On, Strength)>,
    /// The latest denied request; `wait` moves it to `queued`.
    refused: Option<(u64, On, Strength)>,
    last: u64,
}

fn excludes(one: Strength, other: Strength) -> bool {
    let (weak, strong) = (one.min(other), one.max(other));
    match strong {
        Strength::Update => true,
        Strength::NoKeyUpdate => weak > Strength::KeyShare,
        Strength::Share | Strength::KeyShare => false,
    }
}

impl Locks {
    /// Acquires a lock, or returns the blocking transactions.
    pub(super) fn take(
        &mut self,
        by: u64,
        on: On,
        strength: Strength,
        writes: bool,
    ) -> Result<(), Vec<u64>> {
        let others = self.before(by, &on, strength);
        if !others.is_empty() {
            self.refused = Some((by, on, strength));
            return Err(others);
        }
        let held = self.held.entry(on).or_default();
        let has = |it: &Lock| it.by == by && it.strength >= strength && (it.writes || !writes);
        if !held.iter().any(has) {
            self.last += 1;
            held.push(Lock { by, strength, writes, at: self.last });
        }
        Ok(())
    }

    /// Makes the next `wait` queue for a lock without first trying to acquire it.
    pub(super) fn refuse(&mut self, by: u64, on: On, strength: Strength) {
        self.refused = Some((by, on, strength));
    }

    fn holders(&self, by: u64, on: &On, strength: Strength) -> Vec<u64> {
        let held = self.held.get(on).into_iter().flatten();
        let others = held.filter(|it| it.by != by && excludes(it.strength, strength));
        others.map(|it| it.by).collect()
    }

    /// Returns the conflicting holders, or else the waiters for which the lock is reserved.
    fn before(&self, by: u64, on: &On, strength: Strength) -> Vec<u64> {
        let holders = self.holders(by, on, strength);
        let has_one = self.held.get(on).is_some_and(|held| held.iter().any(|it| it.by == by));
        if !holders.is_empty() || has_one || self.wants.contains_key(&by) {
            return holders;
        }
        let first = self
            .wants
            .iter()
            .filter(|(_, (wanted, other))| wanted == on && excludes(*other, strength));
        let first =
            first.filter(|(first, (_, other))| self.holders(**first, on, *other).is_empty());
        first.map(|(first, _)| *first).collect()
    }

    /// Returns another transaction that is modifying the target.
    pub(super) fn writer(&self, by: u64, on: &On) -> Option<u64> {
        let held = self.held.get(on)?;
        held.iter().find(|it| it.by != by && it.writes).map(|it| it.by)
    }

    pub(super) fn mark(&self) -> u64 {
        self.last + 1
    }

    /// Releases the transaction's locks with sequence numbers of at least `from`.
    pub(super) fn release(&mut self, by: u64, from: u64) {
        self.go_on(by);
        self.held.retain(|_, held| {
            held.retain(|it| it.by != by || it.at < from);
            !held.is_empty()
        });
    }

    /// Adds waits-for edges. Returns false if they would form a cycle.
    pub(super) fn wait(&mut self, by: u64, whom: Vec<u64>) -> bool {
        let (mut open, mut seen) = (whom.clone(), Vec::new());
        while let Some(next) = open.pop() {
            if next == by {
                return false;
            }
            if !seen.contains(&next) {
                seen.push(next);
                open.extend(self.waits.get(&next).into_iter().flatten());
            }
        }
        self.waits.insert(by, whom);
        if let Some((_, on, strength)) = self.refused.take().filter(|it| it.0 == by) {
            self.wants.insert(by, (on, strength));
        }
        true
    }

    pub(super) fn begin(&mut self) {
        self.refused = None;
    }

    pub(super) fn go_on(&mut self, by: u64) {
        self.waits.remove(&by);
        self.wants.remove(&by);
    }

    pub(super) fn waits_for(&self, by: u64) -> &[u64] {
        self.waits.get(&by).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::{Locks, On};
    use crate::parse::ast::Strength::{KeyShare, NoKeyUpdate, Share, Update};
    use alloc::vec;

    #[test]
    fn locks_exclude_each_other_as_in_postgresql() {
        let all = [KeyShare, Share, NoKeyUpdate, Update];
        let free = [
            [true, true, true, false],
            [true, true, false, false],
            [true, false, false, false],
            [false; 4],
        ];
        for (one, free) in all.into_iter().zip(free) {
            for (other, free) in all.into_iter().zip(free) {
                let mut locks = Locks::default();
                let row = || On::Row("t".into(), 1);
                assert_eq!(locks.take(1, row(), one, false), Ok(()));
                assert_eq!(locks.take(2, row(), other, false).is_ok(), free, "{one:?} {other:?}");
            }
        }
    }

    #[test]
    fn nobody_is_in_his_own_way() {
        let (mut locks, row) = (Locks::default(), || On::Row("t".into(), 1));
        for strength in [Share, Update, KeyShare] {
            assert_eq!(locks.take(1, row(), strength, true), Ok(()));
        }
        assert_eq!(locks.take(2, row(), KeyShare, false), Err(vec![1]));
        locks.release(1, 0);
        assert_eq!(locks.take(2, row(), Update, false), Ok(()));
    }

    #[test]
    fn a_free_lock_is_kept_for_who_waits() {
        let (mut locks, row) = (Locks::default(), || On::Row("t".into(), 1));
        assert_eq!(locks.take(1, row(), Share, false), Ok(()));
        assert_eq!(locks.take(2, row(), Update, true), Err(vec![1]));
        assert!(locks.wait(2, vec![1]));
        // Transaction 2 is still blocked, so the lock is not yet reserved.
        assert_eq!(locks.take(3, row(), Share, false), Ok(()));
        locks.release(3, 0);
        locks.release(1, 0);
        assert_eq!(locks.take(4, row(), Share, false), Err(vec![2]));
        assert_eq!(locks.take(2, row(), Update, true), Ok(()));
    }

    #[test]
    fn a_circle_is_found() {
        let mut locks = Locks::default();
        assert!(locks.wait(1, vec![2]));
        assert!(locks.wait(2, vec![3, 4]));
        assert!(!locks.wait(4, vec![1]));
        locks.release(2, 0);
        assert!(locks.wait(4, vec![1]));
    }
}
