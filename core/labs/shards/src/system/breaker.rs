//! A client's circuit breakers, one per replica group.
//!
//! A client has one request outstanding, so waiting for a dead group also delays its requests to
//! healthy ones. After enough consecutive timeouts, the group's breaker therefore *opens*, and
//! requests to it fail at once. After a cooldown, a request may probe the group: a timeout reopens
//! the breaker, and a reply closes it.
//!
//! For example, with a threshold of 2 and timeouts at 0 s and 1 s, the breaker is open until 3 s.

use crate::configuration::ReplicaGroup;
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;

/// How long a breaker stays open after a timeout.
const COOLDOWN: Duration = Duration::seconds(2);

/// The timeouts since a group last replied.
#[derive(Clone, Copy, Debug, Default)]
struct Timeouts {
    count: u32,
    latest: Time,
}

/// The breakers of all the groups that one client uses.
#[derive(Clone, Debug)]
pub(crate) struct CircuitBreaker {
    /// Consecutive timeouts that open a breaker; `None` disables it.
    threshold: Option<u32>,
    timeouts: BTreeMap<GroupId, Timeouts>,
}

impl CircuitBreaker {
    pub(crate) fn new(threshold: Option<u32>) -> Self {
        Self { threshold, timeouts: BTreeMap::new() }
    }

    pub(crate) fn record_timeout(&mut self, group: GroupId, now: Time) {
        let Timeouts { count, latest } = self.timeouts.entry(group).or_default();
        *count = count.saturating_add(1);
        *latest = now;
    }

    /// Whether the group seems to be down: true after one timeout per replica or `threshold`
    /// timeouts, whichever is fewer, regardless of cooldown. The client then tries the previous
    /// owners of the group's shards, which still serve them if a migration has not finished.
    pub(crate) fn is_group_suspected(&self, group: &ReplicaGroup) -> bool {
        let limit = self.threshold.unwrap_or(u32::MAX).min(group.machines.len() as u32);
        self.timeouts.get(&group.id).is_some_and(|timeouts| timeouts.count >= limit)
    }

    pub(crate) fn record_success(&mut self, group: GroupId) {
        self.timeouts.remove(&group);
    }

    pub(crate) fn open_groups(&self, now: Time) -> impl Iterator<Item = GroupId> + '_ {
        let is_open = move |timeouts: &Timeouts| {
            self.threshold.is_some_and(|threshold| timeouts.count >= threshold)
                && now.since(timeouts.latest) < COOLDOWN
        };
        self.timeouts.iter().filter(move |(_, timeouts)| is_open(timeouts)).map(|(group, _)| *group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opens_half_opens_and_closes() {
        let (mut breaker, group) = (CircuitBreaker::new(Some(2)), GroupId(1));
        let is_open = |breaker: &CircuitBreaker, second: u64| {
            breaker.open_groups(Time(second * 1_000_000)).count() == 1
        };
        breaker.record_timeout(group, Time::ZERO);
        assert!(!is_open(&breaker, 0));
        breaker.record_timeout(group, Time(1_000_000));
        assert!(is_open(&breaker, 2) && !is_open(&breaker, 3));
        breaker.record_timeout(group, Time(4_000_000));
        assert!(is_open(&breaker, 4));
        breaker.record_success(group);
        assert!(!is_open(&breaker, 4));
    }
}
