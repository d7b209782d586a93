//! The alarms of all groups, behind one alarm of the machine.

use super::{App, GroupId, HostTurn, Timer};
use crate::Timer as RaftTimer;
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::{Span, Time};

/// When which alarm of which group is due, on the machine's monotonic clock.
#[derive(Clone, Debug)]
pub(super) struct Alarms {
    /// By [`key`]: the next one is the last, which is taken out without moving others.
    due: BTreeSet<u128>,
    of: BTreeMap<GroupId, [Option<Time>; 4]>,
    /// What the machine's alarm is set for.
    set: Option<Time>,
    /// The time of this turn. An alarm that a fast clock rings a little early counts as in time.
    now: Time,
    /// Heartbeats are due at multiples of this.
    beat: Span,
}

/// The alarms that a group has, each at its place.
const TIMERS: [RaftTimer; 4] =
    [RaftTimer::Election, RaftTimer::Heartbeat, RaftTimer::Quorum, RaftTimer::Transfer];

/// One number for an alarm: the sooner, the greater.
fn key(due: Time, group: GroupId, slot: usize) -> u128 {
    !(u128::from(due.0) << 64 | u128::from(group.0) << 32 | slot as u128)
}

/// An alarm's place among those of its group; a landed write is no alarm.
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

    /// A turn begins.
    pub(super) fn begin(&mut self, now: Time) {
        self.now = now;
    }

    /// The turn of the machine's own alarm begins.
    pub(super) fn rang(&mut self) {
        self.now = self.now.max(self.set.take().unwrap_or_default());
    }

    /// The time as alarms see it.
    pub(super) fn now(&self) -> Time {
        self.now
    }

    /// The last multiple of the heartbeat interval up to a moment.
    pub(super) fn beat_before(&self, moment: Time) -> Time {
        Time(moment.0 - moment.0 % self.beat.0)
    }

    /// Sets an alarm of a group anew.
    pub(super) fn arm(&mut self, group: GroupId, timer: RaftTimer, after: Span) {
        let due = self.now + after;
        let due = match timer {
            // Not before the next beat, and together with everybody else's.
            RaftTimer::Heartbeat => {
                self.beat_before(due).max(self.beat_before(self.now) + self.beat)
            }
            // Not early: followers that answer each beat must all have had their time.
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

    /// Takes all alarms of a group back.
    pub(super) fn forget(&mut self, group: GroupId) {
        for timer in TIMERS {
            self.disarm(group, timer);
        }
    }

    /// The alarm that is due first.
    fn soonest(&self) -> Option<(Time, GroupId, RaftTimer)> {
        let key = !*self.due.last()?;
        Some((Time((key >> 64) as u64), GroupId((key >> 32) as u32), TIMERS[key as usize % 4]))
    }

    /// Takes the next alarm that is due out.
    pub(super) fn next(&mut self) -> Option<(GroupId, RaftTimer)> {
        let (due, group, timer) = self.soonest()?;
        if due > self.now {
            return None;
        }
        self.due.pop_last();
        self.of.entry(group).or_default()[slot(timer)?] = None;
        Some((group, timer))
    }

    /// When the first alarm is due. One of a candidacy that has been put off meanwhile moves on.
    pub(super) fn first(&mut self, stands: impl Fn(GroupId) -> Option<Time>) -> Option<Time> {
        loop {
            let (due, group, timer) = self.soonest()?;
            match (timer == RaftTimer::Election).then(|| stands(group)).flatten() {
                Some(later) if later > due => self.put(group, timer, Some(later)),
                _ => return Some(due),
            }
        }
    }

    /// Sets the machine's alarm, if it is not set for that moment already.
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
