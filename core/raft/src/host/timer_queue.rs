//! Multiplexes the timers of all groups on a host onto a single timer. See the [module's
//! terms](super#terms).
//!
//! The queue sorts the groups' deadlines, and the host's timer is set to the earliest. When that
//! fires, the host pops all the timers that are due and handles them in one step. To make such
//! steps few and large, heartbeats are moved back to a tick and quorum checks forward to one. For
//! example, with an interval of 30 ms, heartbeats due at 95 and 110 ms both fire at 90 ms, and
//! share envelopes.

use super::{App, GroupId, HostContext, Timer};
use crate::Timer as RaftTimer;
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::{Duration, Time};

/// One timer of one group, with its deadline.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScheduledTimer {
    pub due: Time,
    pub group: GroupId,
    pub timer: RaftTimer,
}

/// The pending timers of all groups. Deadlines are on the host's monotonic clock.
#[derive(Clone, Debug)]
pub(super) struct TimerQueue {
    /// Timers packed by `sort_key`: the earliest deadline is last, where removal is cheapest.
    queue: BTreeSet<u128>,
    /// Each group's deadlines, in the order of `TIMERS`.
    by_group: BTreeMap<GroupId, [Option<Time>; 4]>,
    /// The deadline that the host timer is set to.
    armed_for: Option<Time>,
    /// Time of the event being handled, raised to the deadline if clock drift fired it early.
    now: Time,
    heartbeat_interval: Duration,
}

/// Indexed by `slot`. `Transfer` is the timeout of a leadership transfer.
const TIMERS: [RaftTimer; 4] =
    [RaftTimer::Election, RaftTimer::Heartbeat, RaftTimer::CheckQuorum, RaftTimer::Transfer];

/// Packs a timer into one integer, which compares faster than a struct. From the top, it has 64
/// bits of deadline, 32 of group and 32 of slot. The bits are inverted, so that earlier deadlines
/// are greater. `TimerQueue::peek` unpacks the key.
fn sort_key(due: Time, group: GroupId, slot: usize) -> u128 {
    !(u128::from(due.0) << 64 | u128::from(group.0) << 32 | slot as u128)
}

/// `Stored` has no slot: it signals a completed disk write, which the host tracks separately.
fn slot(timer: RaftTimer) -> Option<usize> {
    match timer {
        RaftTimer::Election => Some(0),
        RaftTimer::Heartbeat => Some(1),
        RaftTimer::CheckQuorum => Some(2),
        RaftTimer::Transfer => Some(3),
        RaftTimer::Stored(_) => None,
    }
}

impl TimerQueue {
    pub(super) fn new(heartbeat_interval: Duration) -> Self {
        Self {
            queue: BTreeSet::new(),
            by_group: BTreeMap::new(),
            armed_for: None,
            now: Time::ZERO,
            heartbeat_interval: Duration(heartbeat_interval.0.max(1)),
        }
    }

    pub(super) fn set_now(&mut self, now: Time) {
        self.now = now;
    }

    /// Notes that the host timer has fired, and so is no longer set. Clock drift can fire it early,
    /// so `now` advances to the deadline. Otherwise no group's timer would be due.
    pub(super) fn on_fired(&mut self) {
        if let Some(deadline) = self.armed_for.take() {
            self.now = self.now.max(deadline);
        }
    }

    pub(super) fn now(&self) -> Time {
        self.now
    }

    /// Rounds down to a tick.
    pub(super) fn align_to_tick(&self, time: Time) -> Time {
        Time(time.0 - time.0 % self.heartbeat_interval.0)
    }

    /// Sets or replaces a group's timer.
    pub(super) fn arm(&mut self, group: GroupId, timer: RaftTimer, after: Duration) {
        let due = self.now + after;
        let due = match timer {
            // Align with other groups, but no earlier than the next tick.
            RaftTimer::Heartbeat => {
                self.align_to_tick(due).max(self.align_to_tick(self.now) + self.heartbeat_interval)
            }
            // Round up, so that followers get the full interval to respond.
            RaftTimer::CheckQuorum => {
                let rounded_down = self.align_to_tick(due);
                if rounded_down < due { rounded_down + self.heartbeat_interval } else { due }
            }
            _ => due,
        };
        self.set_deadline(group, timer, Some(due));
    }

    pub(super) fn disarm(&mut self, group: GroupId, timer: RaftTimer) {
        self.set_deadline(group, timer, None);
    }

    fn set_deadline(&mut self, group: GroupId, timer: RaftTimer, due: Option<Time>) {
        let Some(slot_index) = slot(timer) else { return };
        let deadline = &mut self.by_group.entry(group).or_insert([None; 4])[slot_index];
        if let Some(previous) = core::mem::replace(deadline, due) {
            self.queue.remove(&sort_key(previous, group, slot_index));
        }
        if let Some(due) = due {
            self.queue.insert(sort_key(due, group, slot_index));
        }
    }

    pub(super) fn cancel_group(&mut self, group: GroupId) {
        for timer in TIMERS {
            self.disarm(group, timer);
        }
    }

    /// The timer with the earliest deadline, unpacked from its sort key.
    fn peek(&self) -> Option<ScheduledTimer> {
        let key = !*self.queue.last()?;
        Some(ScheduledTimer {
            due: Time((key >> 64) as u64),
            group: GroupId((key >> 32) as u32),
            timer: TIMERS[key as u32 as usize],
        })
    }

    /// Removes the earliest timer if it is due.
    pub(super) fn pop_expired(&mut self) -> Option<ScheduledTimer> {
        let expired = self.peek().filter(|earliest| earliest.due <= self.now)?;
        self.queue.pop_last();
        let slot_index = slot(expired.timer)?;
        self.by_group.entry(expired.group).or_default()[slot_index] = None;
        Some(expired)
    }

    /// The earliest deadline, after rescheduling election timers that leader contact has postponed.
    pub(super) fn next_deadline(
        &mut self,
        election_deadline: impl Fn(GroupId) -> Option<Time>,
    ) -> Option<Time> {
        loop {
            let ScheduledTimer { due, group, timer } = self.peek()?;
            let actual_due =
                if timer == RaftTimer::Election { election_deadline(group) } else { None };
            match actual_due {
                Some(later) if later > due => self.set_deadline(group, timer, Some(later)),
                _ => return Some(due),
            }
        }
    }

    /// Sets the host's timer to `due`, or cancels it for `None`.
    pub(super) fn arm_host_timer<A: App>(
        &mut self,
        due: Option<Time>,
        ctx: &mut HostContext<'_, A>,
    ) {
        if self.armed_for == due {
            return;
        }
        self.armed_for = due;
        // `Timer::Tick` is the host's single timer. It fires at any deadline, aligned or not.
        match due {
            Some(due) => ctx.set_timer(Timer::Tick, due.since(ctx.now)),
            None => ctx.cancel_timer(Timer::Tick),
        }
    }
}
