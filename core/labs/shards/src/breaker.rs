//! Per-group client circuit breaker.
//!
//! After consecutive timeouts, requests to a group fail fast so that they do not block the queue.
//! After the cooldown one request may probe: a timeout reopens the breaker and a reply closes it.

use super::configuration::Group;
use alloc::collections::BTreeMap;
use shardlab_base::{Span, Time};
use shardlab_raft::host::GroupId;

const REST: Span = Span::seconds(2);

#[derive(Clone, Debug)]
pub(super) struct Breaker {
    /// Consecutive timeouts that open a breaker; `None` disables it.
    patience: Option<u32>,
    /// Count of consecutive timeouts and time of the latest.
    silent: BTreeMap<GroupId, (u32, Time)>,
}

impl Breaker {
    pub(super) fn new(patience: Option<u32>) -> Self {
        Self { patience, silent: BTreeMap::new() }
    }

    pub(super) fn silence(&mut self, group: GroupId, now: Time) {
        let it = self.silent.entry(group).or_default();
        *it = (it.0.saturating_add(1), now);
    }

    /// True after one timeout per replica or `threshold` timeouts, whichever is fewer.
    pub(super) fn is_down(&self, group: &Group) -> bool {
        let enough = self.patience.unwrap_or(u32::MAX).min(group.machines.len() as u32);
        self.silent.get(&group.id).is_some_and(|(count, _)| *count >= enough)
    }

    pub(super) fn answer(&mut self, group: GroupId) {
        self.silent.remove(&group);
    }

    pub(super) fn open(&self, now: Time) -> impl Iterator<Item = GroupId> + '_ {
        let is_open = move |(count, last): &(u32, Time)| {
            self.patience.is_some_and(|patience| *count >= patience) && now.since(*last) < REST
        };
        self.silent.iter().filter(move |(_, it)| is_open(it)).map(|(group, _)| *group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_opens_rests_tries_once_and_closes() {
        let (mut breaker, group) = (Breaker::new(Some(2)), GroupId(1));
        let is_open =
            |breaker: &Breaker, second: u64| breaker.open(Time(second * 1_000_000)).count() == 1;
        breaker.silence(group, Time::ZERO);
        assert!(!is_open(&breaker, 0));
        breaker.silence(group, Time(1_000_000));
        assert!(is_open(&breaker, 2) && !is_open(&breaker, 3));
        breaker.silence(group, Time(4_000_000));
        assert!(is_open(&breaker, 4));
        breaker.answer(group);
        assert!(!is_open(&breaker, 4));
    }
}
