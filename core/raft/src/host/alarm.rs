//! Multiplexes the timers of all groups onto one host timer.

use super::{App, GroupId, HostTurn, Timer};
use crate::Timer as RaftTimer;
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::{Span, Time};

/// Deadlines are on the host's monotonic clock.
#[derive(Clone, Debug)]
pub(super) struct Alarms {
    /// Ordered by `key`: the earliest deadline is last, where removal is cheapest.
    due: BTreeSet<u128>,
    of: BTreeMap<GroupId, [Option<Time>; 4]>,
    set: Option<Time>,
    /// Time of the current step, rounded up to the deadline if clock drift fired the timer early.
    now: Time,
    beat: Span,
}

/// Indexed by `slot`.
const TIMERS: [RaftTimer; 4] =
    [RaftTimer::Election, RaftTimer::Heartbeat, RaftTimer::Quorum, RaftTimer::Transfer];

/// Packs a timer into a sort key; earlier deadlines are greater.
fn key(due: Time, group: GroupId, slot: usize) -> u128 {
    !(u128::from(due.0) << 64 | u128::from(group.0) << 32 | slot as u128)
}

/// `Stored` has no slot, because the outbox tracks write completions.
fn slot(timer: RaftTimer) -> Option<usize> {
    match timer {
        RaftTimer::Election => Some(0),
        RaftTimer::Heartbeat => Some(1),
        RaftTimer::Quorum => Some(2),
        RaftTimer::Transfer => Some(3),
        RaftTimer::Stored(_) => None,
    }
}

impl Alarms {
    pub(super) fn new(beat: Span) -> Self {
        Self {
            due: BTreeSet::new(),
            of: BTreeMap::new(),
            set: None,
            now: Time::ZERO,
            beat: Span(beat.0.max(1)),
        }
    }

    pub(super) fn begin(&mut self, now: Time) {
        self.now = now;
    }

    pub(super) fn rang(&mut self) {
        self.now = self.now.max(self.set.take().unwrap_or_default());
    }

    pub(super) fn now(&self) -> Time {
        self.now
    }

    /// Rounds down to a multiple of the heartbeat interval.
    pub(super) fn beat_before(&self, moment: Time) -> Time {
        Time(moment.0 - moment.0 % self.beat.0)
    }

    pub(super) fn arm(&mut self, group: GroupId, timer: RaftTimer, after: Span) {
        let due = self.now + after;
        let due = match timer {
            // Align with other groups, but no earlier than the next tick.
            RaftTimer::Heartbeat => {
                self.beat_before(due).max(self.beat_before(self.now) + self.beat)
            }
            // Round up, so that followers get the full interval to respond.
            RaftTimer::Quorum => {
                let before = self.beat_before(due);
                if before < due { before + self.beat } else { due }
            }
            _ => due,
        };
        self.put(group, timer, Some(due));
    }

    pub(super) fn disarm(&mut self, group: GroupId, timer: RaftTimer) {
        self.put(group, timer, None);
    }

    fn put(&mut self, group: GroupId, timer: RaftTimer, due: Option<Time>) {
        let Some(at) = slot(timer) else { return };
        let known = &mut self.of.entry(group).or_insert([None; 4])[at];
        if let Some(before) = core::mem::replace(known, due) {
            self.due.remove(&key(before, group, at));
        }
        if let Some(due) = due {
            self.due.insert(key(due, group, at));
        }
    }

    pub(super) fn forget(&mut self, group: GroupId) {
        for timer in TIMERS {
            self.disarm(group, timer);
        }
    }

    fn soonest(&self) -> Option<(Time, GroupId, RaftTimer)> {
        let key = !*self.due.last()?;
        Some((Time((key >> 64) as u64), GroupId((key >> 32) as u32), TIMERS[key as usize % 4]))
    }

    pub(super) fn next(&mut self) -> Option<(GroupId, RaftTimer)> {
        let (due, group, timer) = self.soonest()?;
        if due > self.now {
            return None;
        }
        self.due.pop_last();
        self.of.entry(group).or_default()[slot(timer)?] = None;
        Some((group, timer))
    }

    /// The earliest deadline, after rescheduling election timers that leader contact has postponed.
    pub(super) fn first(&mut self, stands: impl Fn(GroupId) -> Option<Time>) -> Option<Time> {
        loop {
            let (due, group, timer) = self.soonest()?;
            match (timer == RaftTimer::Election).then(|| stands(group)).flatten() {
                Some(later) if later > due => self.put(group, timer, Some(later)),
                _ => return Some(due),
            }
        }
    }

    pub(super) fn set<A: App>(&mut self, due: Option<Time>, turn: &mut HostTurn<'_, A>) {
        if self.set == due {
            return;
        }
        self.set = due;
        match due {
            Some(due) => turn.arm(Timer::Alarm, due.since(turn.now)),
            None => turn.disarm(Timer::Alarm),
        }
    }
}
