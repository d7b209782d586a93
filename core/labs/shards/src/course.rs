//! Migration progress, throughput and estimated completion time.

use super::copy::Piece;
use alloc::collections::VecDeque;
use shardlab_base::{Span, Time};

/// Sliding window for the rate.
const WINDOW: Span = Span::seconds(1);

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Course {
    pub keys: u64,
    pub of: u64,
    pub is_through: bool,
    pub is_whole: bool,
    /// Arrival time, keys and bytes of recent chunks.
    late: VecDeque<(Time, u64, u64)>,
    since: Option<Time>,
}

impl Course {
    pub fn add(&mut self, piece: &Piece, at: Time) {
        self.of = piece.keys;
        // Only first-round chunks count towards copied keys.
        let is_first = piece.after.from == 0 && !piece.doubled && piece.wanted.is_none();
        let keys = if is_first { piece.keys_in_it() } else { 0 };
        self.keys = (self.keys + keys).min(self.of);
        self.is_through |= is_first && piece.upto.from > 0;
        self.is_whole |= piece.whole;
        self.since = self.since.or(Some(at));
        self.late.push_back((at, keys, piece.bytes()));
        while self.late.front().is_some_and(|(then, ..)| at.since(*then) > WINDOW) {
            self.late.pop_front();
        }
    }

    /// Keys and bytes per second.
    #[must_use]
    pub fn rate(&self, now: Time) -> (u64, u64) {
        let late = self.late.iter().filter(|(at, ..)| now.since(*at) <= WINDOW);
        let (keys, bytes) = late.fold((0, 0), |sum, it| (sum.0 + it.1, sum.1 + it.2));
        let Some(since) = self.since else { return (0, 0) };
        let took = now.since(since).min(WINDOW).0.max(1);
        (keys * 1_000_000 / took, bytes * 1_000_000 / took)
    }

    /// Remaining time at the current rate; `None` if stalled.
    #[must_use]
    pub fn left(&self, now: Time) -> Option<Span> {
        let (rate, _) = self.rate(now);
        (rate > 0).then(|| Span((self.of - self.keys) * 1_000_000 / rate))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::ShardId;
    use crate::copy::Mark;
    use alloc::vec::Vec;
    use shardlab_raft::host::GroupId;
    use shardlab_storage::{Item, Key, Value, Version};

    #[test]
    fn a_copy_says_when_it_will_be_there() {
        let item = |at: u64| Item {
            key: Key::new(&alloc::format!("k{at}")),
            version: Version(at),
            value: Value::Text("v".into()),
        };
        let items: Vec<Item> = (0..10).map(item).collect();
        let (from, to) = (GroupId(1), GroupId(2));
        let piece = Piece {
            shard: ShardId(0),
            number: 2,
            from,
            to,
            after: Mark::default(),
            upto: Mark::default(),
            items: items.into(),
            backdated: Vec::new(),
            clients: None,
            ending: None,
            whole: false,
            wanted: None,
            keys: 40,
            doubled: false,
            sum: None,
        };
        let mut course = Course::default();
        assert_eq!(course.left(Time(0)), None);
        course.add(&piece, Time(1_000_000));
        course.add(&piece, Time(1_500_000));
        let now = Time(2_000_000);
        assert_eq!((course.keys, course.rate(now).0), (20, 20));
        assert_eq!(course.left(now), Some(Span::seconds(1)));
        // Stalled.
        assert_eq!(course.left(Time(9_000_000)), None);
    }
}
