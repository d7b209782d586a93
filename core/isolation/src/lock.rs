//! A FIFO lock table for row and gap locks.
//!
//! A request waits for conflicting holders and earlier waiters. An upgrade skips the waiters that
//! its own transaction blocks, unless `strict_fifo` is set, as for InnoDB.

use super::{Holding, Key, TransactionId};
use alloc::vec::Vec;

/// Ordered by strength.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mode {
    Shared,
    /// Compatible with `Shared`, but not with another `Update`.
    Announced,
    Exclusive,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum On {
    Row(Key),
    /// An open key interval; blocks inserts.
    Gap(Key, Key),
    /// Conflicts with gap locks that contain the key.
    New(Key),
}

#[derive(Clone, Copy, Debug)]
struct Lock {
    by: TransactionId,
    on: On,
    mode: Mode,
    granted: bool,
    /// Queues even behind waiters that this transaction blocks.
    in_line: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Locks(Vec<Lock>);

/// True if two locks of different transactions cannot be held at once.
fn excludes(one: (On, Mode), other: (On, Mode)) -> bool {
    match (one.0, other.0) {
        (On::Row(one_key), On::Row(other_key)) => {
            let free = match one.1.max(other.1) {
                Mode::Shared => true,
                Mode::Announced => one.1 != other.1,
                Mode::Exclusive => false,
            };
            one_key == other_key && !free
        }
        (On::Gap(low, high), On::New(key)) | (On::New(key), On::Gap(low, high)) => {
            low < key && key < high
        }
        (On::Row(_) | On::Gap(..) | On::New(_), _) => false,
    }
}

impl Locks {
    pub(super) fn all(&self) -> impl Iterator<Item = Holding> {
        self.0.iter().map(|&Lock { by, on, mode, granted, .. }| Holding { by, on, mode, granted })
    }

    /// Transactions that block the request at `index`.
    fn before(&self, at: usize) -> Vec<TransactionId> {
        let Lock { by, on, mode, in_line, .. } = self.0[at];
        let held_up = |waiting: &Lock| {
            let own = self.0.iter().filter(|it| it.granted && it.by == by);
            own.into_iter().any(|own| excludes((own.on, own.mode), (waiting.on, waiting.mode)))
        };
        // The gap has already been scanned, so its lock does not queue behind pending inserts.
        let is_gap = matches!(on, On::Gap(..));
        let first = |(place, it): &(usize, &Lock)| {
            it.granted || *place < at && !is_gap && (in_line || !held_up(it))
        };
        let others = self.0.iter().enumerate().filter(|(_, it)| it.by != by).filter(first);
        let others = others.filter(|(_, it)| excludes((it.on, it.mode), (on, mode)));
        others.map(|(_, it)| it.by).collect()
    }

    /// True if a transaction holds such a lock or a stronger one.
    pub(super) fn holds(&self, by: TransactionId, on: On, mode: Mode) -> bool {
        self.0.iter().any(|it| it.granted && it.by == by && it.on == on && it.mode >= mode)
    }

    /// Requests a lock. Returns the blocking transactions; empty if granted.
    pub(super) fn ask(
        &mut self,
        by: TransactionId,
        (on, mode): (On, Mode),
        in_line: bool,
    ) -> Vec<TransactionId> {
        if self.holds(by, on, mode) {
            return Vec::new();
        }
        let asked = |it: &Lock| !it.granted && it.by == by && it.on == on && it.mode == mode;
        let at = self.0.iter().position(asked).unwrap_or_else(|| {
            self.0.push(Lock { by, on, mode, granted: false, in_line });
            self.0.len() - 1
        });
        let others = self.before(at);
        self.0[at].granted = others.is_empty();
        others
    }

    pub(super) fn waits_for(&self, by: TransactionId) -> Vec<TransactionId> {
        let all = self.0.iter().enumerate();
        let own = all.filter(|(_, it)| it.by == by && !it.granted);
        own.flat_map(|(at, _)| self.before(at)).collect()
    }

    pub(super) fn give_up(&mut self, by: TransactionId) {
        self.0.retain(|it| it.by != by || it.granted);
    }

    /// Another transaction whose granted lock prevents writing `target`.
    pub(super) fn against(&self, by: TransactionId, on: On) -> Option<TransactionId> {
        let mut others = self.0.iter().filter(|it| it.granted && it.by != by);
        others.find(|it| excludes((it.on, it.mode), (on, Mode::Exclusive))).map(|it| it.by)
    }

    /// Turns an exclusive lock into a shared one.
    pub(super) fn share(&mut self, by: TransactionId, on: On) {
        self.release(by, on, Mode::Exclusive);
        if !self.holds(by, on, Mode::Shared) {
            self.0.push(Lock { by, on, mode: Mode::Shared, granted: true, in_line: false });
        }
    }

    pub(super) fn release(&mut self, by: TransactionId, on: On, mode: Mode) {
        self.0.retain(|it| it.by != by || it.on != on || it.mode != mode);
    }

    pub(super) fn release_all(&mut self, by: TransactionId) {
        self.0.retain(|it| it.by != by);
    }

    /// Number of distinct lock modes held or requested, for choosing a deadlock victim.
    pub(super) fn weight(&self, by: TransactionId) -> usize {
        let modes = [Mode::Shared, Mode::Announced, Mode::Exclusive];
        let has = |mode: &Mode| self.0.iter().any(|it| it.by == by && it.mode == *mode);
        modes.iter().filter(|mode| has(mode)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [TransactionId; 3] = [TransactionId(1), TransactionId(2), TransactionId(3)];

    #[test]
    fn nobody_overtakes_who_waits() {
        let ([one, two, three], mut locks) = (IDS, Locks::default());
        assert!(locks.ask(one, (On::Row(1), Mode::Shared), false).is_empty());
        assert_eq!(locks.ask(two, (On::Row(1), Mode::Exclusive), false), [one]);
        assert_eq!(
            locks.ask(three, (On::Row(1), Mode::Shared), false),
            [two],
            "it would have to starve"
        );
        locks.release_all(one);
        assert!(locks.waits_for(two).is_empty());
        assert!(locks.ask(two, (On::Row(1), Mode::Exclusive), false).is_empty());
        assert_eq!(locks.waits_for(three), [two]);
    }

    #[test]
    fn gaps_are_shared_by_those_that_add_nothing() {
        let ([one, two, three], mut locks) = (IDS, Locks::default());
        assert!(locks.ask(one, (On::Gap(2, 9), Mode::Shared), false).is_empty());
        assert!(locks.ask(two, (On::Gap(2, 5), Mode::Exclusive), false).is_empty());
        assert!(locks.ask(two, (On::New(9), Mode::Exclusive), false).is_empty());
        assert_eq!(locks.ask(two, (On::New(3), Mode::Exclusive), false), [one]);
        // A pending insert does not block a new gap lock.
        assert!(locks.ask(three, (On::Gap(2, 4), Mode::Shared), false).is_empty());
        assert_eq!(locks.ask(one, (On::New(6), Mode::Exclusive), false), [] as [TransactionId; 0]);
    }

    #[test]
    fn of_two_that_announce_a_change_one_waits_and_readers_do_not() {
        let ([one, two, three], mut locks) = (IDS, Locks::default());
        assert!(locks.ask(one, (On::Row(1), Mode::Announced), false).is_empty());
        assert_eq!(locks.ask(two, (On::Row(1), Mode::Announced), false), [one]);
        assert!(locks.ask(three, (On::Row(1), Mode::Shared), false).is_empty());
        // The upgrade skips `two`, which is waiting for `one`.
        assert_eq!(locks.ask(one, (On::Row(1), Mode::Exclusive), false), [three]);
        locks.give_up(one);
        assert_eq!(locks.ask(one, (On::Row(1), Mode::Exclusive), true), [two, three]);
    }
}
