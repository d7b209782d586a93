//! Migration progress, throughput and estimated completion time.
//!
//! A shard is copied in rounds. The first round copies every key, starting from version 0; each
//! later round copies the writes made since the previous one began. A chunk's `start` and `end` are
//! the copy's cursors before and after it, and `from_version` is where the cursor's round starts.

use super::chunk::MigrationChunk;
use alloc::collections::VecDeque;
use shardlab_base::{Duration, Time};

/// Sliding window for the rate.
const WINDOW: Duration = Duration::seconds(1);

#[derive(Clone, Debug, Default, PartialEq)]
pub struct MigrationProgress {
    pub copied_keys: u64,
    pub total_keys: u64,
    pub first_round_done: bool,
    pub has_final_chunk: bool,
    /// Arrival time, keys and bytes of recent chunks.
    recent: VecDeque<(Time, u64, u64)>,
    started_at: Option<Time>,
}

impl MigrationProgress {
    pub fn add(&mut self, chunk: &MigrationChunk, at: Time) {
        self.total_keys = chunk.total_items;
        // Catch-up rounds, dual writes and on-demand fetches do not count towards copied keys.
        let is_first_round = chunk.start.from_version == 0
            && !chunk.batch.is_dual_write
            && chunk.batch.requested_key.is_none();
        let keys = if is_first_round { chunk.batch.key_count() } else { 0 };
        self.copied_keys = (self.copied_keys + keys).min(self.total_keys);
        self.first_round_done |= is_first_round && chunk.end.from_version > 0;
        self.has_final_chunk |= chunk.is_final;
        self.started_at = self.started_at.or(Some(at));
        self.recent.push_back((at, keys, chunk.bytes()));
        while self.recent.front().is_some_and(|(arrived_at, ..)| at.since(*arrived_at) > WINDOW) {
            self.recent.pop_front();
        }
    }

    /// Keys and bytes per second.
    #[must_use]
    pub fn key_and_byte_rates(&self, now: Time) -> (u64, u64) {
        let recent = self.recent.iter().filter(|(at, ..)| now.since(*at) <= WINDOW);
        let (keys, bytes) = recent.fold((0, 0), |(key_sum, byte_sum), (_, keys, bytes)| {
            (key_sum + keys, byte_sum + bytes)
        });
        let Some(started_at) = self.started_at else { return (0, 0) };
        let elapsed_micros = now.since(started_at).min(WINDOW).0.max(1);
        (keys * 1_000_000 / elapsed_micros, bytes * 1_000_000 / elapsed_micros)
    }

    /// Time left in the first round at the current rate; `None` if it copied no keys recently.
    #[must_use]
    pub fn eta(&self, now: Time) -> Option<Duration> {
        let (rate, _) = self.key_and_byte_rates(now);
        (rate > 0).then(|| Duration((self.total_keys - self.copied_keys) * 1_000_000 / rate))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::{CopyCursor, KvBatch};
    use crate::configuration::ShardId;
    use alloc::vec::Vec;
    use shardlab_raft::host::GroupId;
    use shardlab_storage::{Item, Key, Value, Version};

    #[test]
    fn estimates_remaining_time() {
        let item = |index: u64| Item {
            key: Key::new(&alloc::format!("k{index}")),
            version: Version(index),
            value: Value::Text("v".into()),
        };
        let items: Vec<Item> = (0..10).map(item).collect();
        let (from, to) = (GroupId(1), GroupId(2));
        let chunk = MigrationChunk {
            shard: ShardId(0),
            epoch: 2,
            from,
            to,
            start: CopyCursor::default(),
            end: CopyCursor::default(),
            batch: KvBatch { items: items.into(), ..KvBatch::default() },
            handoff: None,
            is_final: false,
            total_items: 40,
            checksum: None,
        };
        let mut progress = MigrationProgress::default();
        assert_eq!(progress.eta(Time(0)), None);
        progress.add(&chunk, Time(1_000_000));
        progress.add(&chunk, Time(1_500_000));
        let now = Time(2_000_000);
        assert_eq!((progress.copied_keys, progress.key_and_byte_rates(now).0), (20, 20));
        assert_eq!(progress.eta(now), Some(Duration::seconds(1)));
        // Stalled.
        assert_eq!(progress.eta(Time(9_000_000)), None);
    }
}
