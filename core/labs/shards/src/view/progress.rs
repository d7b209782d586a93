//! Estimates the progress, the rate and the remaining time of a migration, for display.
//!
//! Only the first round of a copy, which sends every key, has a known size. Progress is therefore
//! the share of keys that this round has delivered, and the remaining time assumes that the rate of
//! the last second continues. For example, with 20 of 40 keys copied at 20 keys per second, one
//! second remains. The [crate documentation](crate) defines rounds and chunks.

use crate::system::chunk::MigrationChunk;
use alloc::collections::VecDeque;
use shardlab_base::{Duration, Time};

/// Sliding window for the rate.
const WINDOW: Duration = Duration::seconds(1);

const MICROS_PER_SECOND: u64 = 1_000_000;

/// The speed of a copy during the last `WINDOW`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyRate {
    /// Counts only the keys of the first round.
    pub keys_per_second: u64,
    pub bytes_per_second: u64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct RecentChunk {
    arrived_at: Time,
    keys: u64,
    bytes: u64,
}

/// The chunks that the target of one migration has committed, in summary.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MigrationProgress {
    pub copied_keys: u64,
    pub total_keys: u64,
    pub first_round_done: bool,
    pub has_final_chunk: bool,
    recent: VecDeque<RecentChunk>,
    started_at: Option<Time>,
}

impl MigrationProgress {
    pub fn add(&mut self, chunk: &MigrationChunk, at: Time) {
        self.total_keys = chunk.total_items;
        // Only the first round starts at version 0. Catch-up rounds, dual writes and on-demand
        // fetches do not count towards copied keys.
        let is_first_round = chunk.start.from_version == 0
            && !chunk.batch.is_dual_write
            && chunk.batch.requested_key.is_none();
        let keys = if is_first_round { chunk.batch.key_count() } else { 0 };
        self.copied_keys = (self.copied_keys + keys).min(self.total_keys);
        self.first_round_done |= is_first_round && chunk.end.from_version > 0;
        self.has_final_chunk |= chunk.is_final;
        self.started_at = self.started_at.or(Some(at));
        self.recent.push_back(RecentChunk { arrived_at: at, keys, bytes: chunk.bytes() });
        while self.recent.front().is_some_and(|oldest| at.since(oldest.arrived_at) > WINDOW) {
            self.recent.pop_front();
        }
    }

    #[must_use]
    pub fn rate(&self, now: Time) -> CopyRate {
        let Some(started_at) = self.started_at else { return CopyRate::default() };
        let elapsed_micros = now.since(started_at).min(WINDOW).0.max(1);
        let per_second = |amount: u64| amount * MICROS_PER_SECOND / elapsed_micros;
        // The first chunk only starts the clock, because the time that it took is unknown.
        let recent = || {
            self.recent.iter().filter(|chunk| {
                chunk.arrived_at > started_at && now.since(chunk.arrived_at) <= WINDOW
            })
        };
        CopyRate {
            keys_per_second: per_second(recent().map(|chunk| chunk.keys).sum()),
            bytes_per_second: per_second(recent().map(|chunk| chunk.bytes).sum()),
        }
    }

    /// Time left in the first round at the current rate; `None` if it copied no keys recently.
    #[must_use]
    pub fn eta(&self, now: Time) -> Option<Duration> {
        let rate = self.rate(now).keys_per_second;
        (rate > 0)
            .then(|| Duration((self.total_keys - self.copied_keys) * MICROS_PER_SECOND / rate))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::ShardId;
    use crate::system::chunk::{CopyCursor, KvBatch};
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
        assert_eq!(progress.rate(Time(1_000_000)), CopyRate::default());
        progress.add(&chunk, Time(1_500_000));
        let now = Time(1_500_000);
        assert_eq!((progress.copied_keys, progress.rate(now).keys_per_second), (20, 20));
        assert_eq!(progress.eta(now), Some(Duration::seconds(1)));
        // Stalled.
        assert_eq!(progress.eta(Time(9_000_000)), None);
    }
}
