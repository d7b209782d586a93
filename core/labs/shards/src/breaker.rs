//! A client's circuit breakers, one per replica group.
//!
//! After consecutive timeouts, requests to a group fail fast so that they do not delay others.
//! After the cooldown a request may probe: a timeout reopens the breaker and a reply closes it.

use super::configuration::ReplicaGroup;
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;

const COOLDOWN: Duration = Duration::seconds(2);

#[derive(Clone, Debug)]
pub(super) struct CircuitBreaker {
    /// Consecutive timeouts that open a breaker; `None` disables it.
    threshold: Option<u32>,
    /// Count of consecutive timeouts and time of the latest.
    timeouts: BTreeMap<GroupId, (u32, Time)>,
}

impl CircuitBreaker {
    pub(super) fn new(threshold: Option<u32>) -> Self {
        Self { threshold, timeouts: BTreeMap::new() }
    }

    pub(super) fn record_timeout(&mut self, group: GroupId, now: Time) {
        let (count, latest) = self.timeouts.entry(group).or_default();
        *count = count.saturating_add(1);
        *latest = now;
    }

    /// Whether the group seems to be down: true after one timeout per replica or `threshold`
    /// timeouts, whichever is fewer, regardless of cooldown. The client then tries the previous
    /// owners of the group's shards, which still serve them if a migration has not finished.
    pub(super) fn is_group_suspected(&self, group: &ReplicaGroup) -> bool {
        let limit = self.threshold.unwrap_or(u32::MAX).min(group.machines.len() as u32);
        self.timeouts.get(&group.id).is_some_and(|(count, _)| *count >= limit)
    }

    pub(super) fn record_success(&mut self, group: GroupId) {
        self.timeouts.remove(&group);
    }

    pub(super) fn open_groups(&self, now: Time) -> impl Iterator<Item = GroupId> + '_ {
        let is_open = move |(count, last): &(u32, Time)| {
            self.threshold.is_some_and(|threshold| *count >= threshold)
                && now.since(*last) < COOLDOWN
        };
        self.timeouts.iter().filter(move |(_, it)| is_open(it)).map(|(group, _)| *group)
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
