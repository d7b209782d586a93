//! Who may change what: locks on rows and on keys that must be unique, all kept by the gateway.
//!
//! Those that wait ask again in the order in which they began to wait. A lock that is free again is kept for them until then.

use crate::parse::ast::Strength;
use crate::value::Value;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// What is locked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum On {
    /// A row of a table, by its number.
    Row(Rc<str>, i64),
    /// Values that a row is to have in an index in which no two may be equal.
    Key(Rc<str>, usize, Vec<Value>),
}

#[derive(Clone, Copy, Debug)]
struct Lock {
    by: u64,
    strength: Strength,
    /// The row is changed, too.
    writes: bool,
    /// Its place in the order of all locks.
    at: u64,
}

/// All locks, and who waits for whom.
#[derive(Clone, Debug, Default)]
pub(super) struct Locks {
    held: BTreeMap<On, Vec<Lock>>,
    waits: BTreeMap<u64, Vec<u64>>,
    /// What those that wait want.
    wants: BTreeMap<u64, (On, Strength)>,
    /// What was refused last, and to whom.
    refused: Option<(u64, On, Strength)>,
    last: u64,
}

/// Whether two transactions cannot have such locks at once.
fn excludes(one: Strength, other: Strength) -> bool {
    let (weak, strong) = (one.min(other), one.max(other));
    match strong {
        Strength::Update => true,
        Strength::NoKeyUpdate => weak > Strength::KeyShare,
        Strength::Share | Strength::KeyShare => false,
    }
}

impl Locks {
    /// Takes a lock, or says who has one that forbids it.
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

    /// Somebody has to wait for a lock, though he has not asked for it.
    pub(super) fn refuse(&mut self, by: u64, on: On, strength: Strength) {
        self.refused = Some((by, on, strength));
    }

    /// Who holds a lock that forbids another one.
    fn holders(&self, by: u64, on: &On, strength: Strength) -> Vec<u64> {
        let held = self.held.get(on).into_iter().flatten();
        let others = held.filter(|it| it.by != by && excludes(it.strength, strength));
        others.map(|it| it.by).collect()
    }

    /// Whom a transaction has to wait for: those who hold a lock, or for whom it is kept.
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

    /// Who else is changing a row.
    pub(super) fn writer(&self, by: u64, on: &On) -> Option<u64> {
        let held = self.held.get(on)?;
        held.iter().find(|it| it.by != by && it.writes).map(|it| it.by)
    }

    /// The place of the next lock.
    pub(super) fn mark(&self) -> u64 {
        self.last + 1
    }

    /// Lets go what a transaction has locked from a place on.
    pub(super) fn release(&mut self, by: u64, from: u64) {
        self.go_on(by);
        self.held.retain(|_, held| {
            held.retain(|it| it.by != by || it.at < from);
            !held.is_empty()
        });
    }

    /// A transaction waits for others. False if one of them waits for it.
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

    /// A statement begins: what was refused before concerns nobody.
    pub(super) fn begin(&mut self) {
        self.refused = None;
    }

    /// It waits no more.
    pub(super) fn go_on(&mut self, by: u64) {
        self.waits.remove(&by);
        self.wants.remove(&by);
    }

    /// Whom a transaction waits for.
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
        // It is not free for the other one yet.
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
