//! Remembers when a generator's requests arrived, so that their latency can be measured.
//!
//! A generator may wait an hour for its clock while requests arrive every millisecond. The queue
//! therefore lets a request join the previous group if the time between them is negligible beside
//! the oldest request's wait. For example, after 6.4 s of waiting, a group spans 100 ms. The number
//! of groups thus grows only with the logarithm of the wait.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::lab::RequestGroup;

/// A latency is overstated by at most the oldest request's wait divided by this.
const RESOLUTION: u64 = 64;

/// The requests that have no answer yet, oldest first. No group is empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestQueue(VecDeque<RequestGroup>);

impl RequestQueue {
    pub(crate) fn push(&mut self, count: u32, now: Time) {
        let longest_wait = self.0.front().map_or(0, |oldest| now.since(oldest.arrived_at).0);
        if let Some(newest) = self.0.back_mut()
            && now.since(newest.arrived_at).0 < longest_wait / RESOLUTION
        {
            newest.count = newest.count.saturating_add(count);
        } else if count > 0 {
            self.0.push_back(RequestGroup { arrived_at: now, count });
        }
    }

    /// Removes the `count` oldest requests.
    pub(crate) fn pop(&mut self, mut count: u32) -> Vec<RequestGroup> {
        // Nearly every batch has one group, and the trace keeps it.
        let mut removed = Vec::with_capacity(1);
        while count > 0
            && let Some(oldest) = self.0.front_mut()
        {
            let taken = oldest.count.min(count);
            removed.push(RequestGroup { arrived_at: oldest.arrived_at, count: taken });
            count -= taken;
            oldest.count -= taken;
            if oldest.count == 0 {
                self.0.pop_front();
            }
        }
        removed
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_wait_takes_few_groups_and_loses_no_request() {
        let mut queue = RequestQueue::default();
        for millisecond in 0..100_000 {
            queue.push(2, Time(millisecond * 1_000));
        }
        assert!(queue.0.len() < 600);
        assert_eq!(queue.pop(1), [RequestGroup { arrived_at: Time::ZERO, count: 1 }]);
        assert_eq!(queue.pop(u32::MAX).iter().map(|group| group.count).sum::<u32>(), 199_999);
    }
}
