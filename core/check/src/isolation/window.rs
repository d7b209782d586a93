//! The part of an endless history that an isolation checker keeps in memory.
//!
//! An anomaly is a cycle of dependencies, which could in principle pass through any transaction that
//! ever ran. A checker cannot keep them all, but the members of a cycle usually run at about the same
//! time. It therefore checks a *window* of the latest ones. Every few seconds the window *slides*,
//! and *retires* the transactions that it already held at its previous slide. For example, the window
//! has the transactions since 30 s when it slides at 40 s, and those since 35 s afterwards.
//! Consecutive windows overlap, so each short cycle lies wholly within one of them.
//!
//! A transaction stays longer if one that is still open overlaps it, but only while the window is
//! small, so that a request that hangs cannot make it grow.
//!
//! A row may keep a version for an hour, so the caller must remember which retired writes can still
//! be read. It presents them to the checker without their transactions' other accesses. That removes
//! dependencies and adds none, so a window can miss an anomaly but never invents one. [`Coverage`]
//! states what it can miss.

use core::fmt;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, Time};

const SLIDE_INTERVAL: Duration = Duration::seconds(5);
/// The first window is this many times as long, so that a short run is checked as a whole.
const FIRST_WINDOW_FACTOR: u32 = 6;
/// Retiring the few transactions of a quiet history would save nothing.
const MIN_RETAINED_ACCESSES: usize = 128;

/// The latest transactions `T`, in the order of their ends. The window slides early once it has
/// received `CAPACITY` row accesses, and retains at most twice as many.
///
/// A *position* is a number that grows with the history, such as the sequence number of an event.
#[derive(Clone, Debug)]
pub struct Window<T, const CAPACITY: usize = 8_000> {
    members: CowLog<Member<T>>,
    /// The number of members that were left after the latest slide, which the next may retire.
    old_count: usize,
    /// The row accesses of the other members.
    new_accesses: usize,
    slid_at: Time,
    slide_count: u64,
    has_retired: bool,
}

#[derive(Clone, Debug)]
struct Member<T> {
    txn: T,
    end: u64,
    accesses: usize,
}

impl<T: Clone, const CAPACITY: usize> Default for Window<T, CAPACITY> {
    fn default() -> Self {
        Self {
            members: CowLog::default(),
            old_count: 0,
            new_accesses: 0,
            slid_at: Time::ZERO,
            slide_count: 0,
            has_retired: false,
        }
    }
}

impl<T: Clone, const CAPACITY: usize> Window<T, CAPACITY> {
    /// Adds a transaction that has ended at the position `end`.
    pub fn push(&mut self, txn: T, end: u64, accesses: usize) {
        // Even a transaction without accesses takes memory.
        let accesses = accesses.max(1);
        self.new_accesses += accesses;
        self.members.push(Member { txn, end, accesses });
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.members.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// The last `count` transactions, or all if there are fewer.
    pub fn latest(&self, count: usize) -> impl DoubleEndedIterator<Item = &T> {
        self.members.iter_from(self.len().saturating_sub(count)).map(|member| &member.txn)
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.latest(usize::MAX)
    }

    /// Drops all transactions, because the history starts anew.
    pub fn clear(&mut self) {
        self.members = CowLog::default();
        self.old_count = 0;
    }

    #[must_use]
    pub fn has_slid(&self) -> bool {
        self.slide_count > 0
    }

    /// Whether the window is no longer the whole history.
    #[must_use]
    pub fn has_retired(&self) -> bool {
        self.has_retired
    }

    /// Whether the caller should check the window and then slide it.
    #[must_use]
    pub fn is_due(&self, now: Time) -> bool {
        let factor = if self.has_slid() { 1 } else { FIRST_WINDOW_FACTOR };
        now.since(self.slid_at) >= SLIDE_INTERVAL.scaled(100 * factor)
            || self.new_accesses >= CAPACITY * factor as usize
    }

    /// Passes the transactions that the next window does not need to `retire`, oldest first.
    ///
    /// `needed_from` is given the position at which the window would now begin. It returns an earlier
    /// one if a transaction that is still of interest began there.
    pub fn slide(
        &mut self,
        now: Time,
        needed_from: impl FnOnce(u64) -> u64,
        mut retire: impl FnMut(&T),
    ) {
        let old_count =
            self.old_count.min(self.len() - self.count_of_latest(MIN_RETAINED_ACCESSES));
        let start = needed_from(self.members.get(old_count).map_or(0, |member| member.end));
        let unneeded =
            self.members.iter_from(0).take(old_count).take_while(|member| member.end < start);
        let count = unneeded.count().max(self.len() - self.count_of_latest(2 * CAPACITY));
        self.members.iter_from(0).take(count).for_each(|member| retire(&member.txn));
        self.members.drop_front(count);
        self.has_retired |= count > 0;
        self.old_count = self.len();
        self.new_accesses = 0;
        self.slid_at = now;
        self.slide_count += 1;
    }

    /// How many of the last transactions it takes to reach this number of row accesses.
    fn count_of_latest(&self, accesses: usize) -> usize {
        let mut missing = accesses;
        let latest = self.members.iter_from(0).rev().take_while(|member| {
            let is_needed = missing > 0;
            missing = missing.saturating_sub(member.accesses);
            is_needed
        });
        latest.count()
    }

    /// `None` as long as the window is the whole history.
    #[must_use]
    pub fn coverage(&self) -> Option<Coverage> {
        let window_count = self.slide_count + u64::from(self.new_accesses > 0);
        self.has_retired.then_some(Coverage { window_count, capacity: CAPACITY })
    }
}

/// The statement with which a verdict admits that it rests on windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage {
    window_count: u64,
    capacity: usize,
}

impl fmt::Display for Coverage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "checked in {}, which can miss an anomaly that spans more than {SLIDE_INTERVAL} or {} row accesses",
            pluralize(self.window_count, "overlapping window"),
            self.capacity
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pushes 200 transactions of one access each, and slides. Returns the first that remains.
    fn advance(window: &mut Window<u64, 256>, oldest_open: u64) -> u64 {
        let first = window.latest(1).next().map_or(0, |last| last + 1);
        (first..first + 200).for_each(|txn| window.push(txn, txn, 1));
        window.slide(Time::ZERO, |start| start.min(oldest_open), |_| {});
        *window.iter().next().unwrap()
    }

    #[test]
    fn each_transaction_is_in_two_windows() {
        let mut window = Window::default();
        assert_eq!(advance(&mut window, u64::MAX), 0);
        assert_eq!(window.coverage(), None);
        assert_eq!(advance(&mut window, u64::MAX), 200);
        assert!(window.coverage().is_some());
    }

    #[test]
    fn an_open_transaction_holds_the_window_back_only_while_that_is_small() {
        let mut window = Window::default();
        let starts = [0; 4].map(|_| advance(&mut window, /* oldest_open */ 50));
        assert_eq!(starts, [0, 50, 600 - 512, 800 - 512]);
    }
}
