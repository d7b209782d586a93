//! The timing model of a disk. See the [crate's terms](crate#terms).
//!
//! The model stores no data. It only computes, when a read or write is issued, the time at which it
//! will complete. A *transfer* moves the bytes of one read or write, and the disk performs one at a
//! time. A write then needs a sync that starts after its transfer has finished, and is durable when
//! that sync ends. Up to `sync_depth` syncs run concurrently. With group commit, all the writes
//! that are waiting share the next sync; without it, each needs its own.
//!
//! For example, let a sync take 1 ms, and let three writes be transferred at 0, 0.2 and 0.4 ms. The
//! first is durable at 1 ms. The other two missed its sync and share the next, which ends at 2 ms.
//! Without group commit, the third would be durable at 3 ms.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{DelayDistribution, Duration, Rng, Time};

/// The speed and the faults of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskProfile {
    /// Access latency per seek.
    pub access_latency: DelayDistribution,
    /// Sync latency. Transfers proceed during a sync.
    pub sync_latency: DelayDistribution,
    /// Maximum number of concurrent syncs.
    pub sync_depth: u32,
    /// One sync covers all that was written before it began.
    pub group_commit: bool,
    /// Bytes per second; 0 is unlimited.
    pub bandwidth: u64,
    /// Models a lying fsync: writes are acknowledged on transfer and become durable this long after
    /// the sync. `None` is an honest disk.
    pub durability_lag: Option<Duration>,
    /// In bytes; `None` is unlimited.
    pub capacity: Option<u64>,
    /// Probability that a write fails, in parts per million.
    pub failure_ppm: u32,
}

impl Default for DiskProfile {
    fn default() -> Self {
        Self {
            access_latency: DelayDistribution::Constant(Duration::micros(50)),
            sync_latency: DelayDistribution::Constant(Duration::millis(1)),
            sync_depth: 1,
            group_commit: true,
            bandwidth: 0,
            durability_lag: None,
            capacity: None,
            failure_ppm: 0,
        }
    }
}

/// The amount of work in one read or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferSize {
    pub bytes: u64,
    /// The number of separate places on the disk, each of which costs the access latency.
    pub seeks: u32,
}

/// The period during which one sync runs.
#[derive(Clone, Copy, Debug)]
struct SyncInterval {
    start: Time,
    end: Time,
}

/// When a write is acknowledged and when it is durable. The two differ only with a lying fsync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteTiming {
    pub acked_at: Time,
    pub durable_at: Time,
}

/// The work that is queued on one node's disk.
#[derive(Clone, Debug)]
pub struct Disk {
    pub profile: DiskProfile,
    /// The end of the last queued transfer.
    busy_until: Time,
    last_write: WriteTiming,
    /// When the latest write was queued.
    last_write_queued_at: Time,
    /// The time at which each of the `sync_depth` sync slots becomes free.
    sync_slots: Vec<Time>,
    /// The latest sync, which another write can join as long as it has not started.
    last_sync: Option<SyncInterval>,
    /// Acknowledgement times of the writes that were outstanding as of the latest write.
    pending_acks: VecDeque<Time>,
    /// The largest number of writes that awaited acknowledgement at once.
    peak_queue_len: u32,
}

/// The largest supported `DiskProfile::sync_depth`.
pub const MAX_SYNC_DEPTH: u32 = 256;

impl Disk {
    #[must_use]
    pub fn new(profile: DiskProfile) -> Self {
        let last_write = WriteTiming { acked_at: Time::ZERO, durable_at: Time::ZERO };
        Self {
            profile,
            busy_until: Time::ZERO,
            last_write,
            last_write_queued_at: Time::ZERO,
            sync_slots: Vec::new(),
            last_sync: None,
            pending_acks: VecDeque::new(),
            peak_queue_len: 0,
        }
    }

    #[must_use]
    pub fn peak_queue_len(&self) -> u32 {
        self.peak_queue_len
    }

    /// Queues a transfer and returns its completion time.
    fn transfer(
        &mut self,
        now: Time,
        size: TransferSize,
        slowdown_percent: u32,
        rng: &mut Rng,
    ) -> Time {
        let start = now.max(self.busy_until);
        let transfer_time = Duration::for_transfer(size.bytes, self.profile.bandwidth);
        let seek_time = (0..size.seeks)
            .fold(Duration::ZERO, |total, _| total + self.profile.access_latency.sample(rng));
        self.busy_until = start + (seek_time + transfer_time).scaled(slowdown_percent);
        self.busy_until
    }

    /// Queues a read and returns its completion time.
    pub fn read(&mut self, now: Time, bytes: u64, slowdown_percent: u32, rng: &mut Rng) -> Time {
        self.transfer(now, TransferSize { bytes, seeks: 1 }, slowdown_percent, rng)
    }

    /// Queues a write and returns when it will complete.
    pub fn write(
        &mut self,
        now: Time,
        size: TransferSize,
        slowdown_percent: u32,
        rng: &mut Rng,
    ) -> WriteTiming {
        let transferred_at = self.transfer(now, size, slowdown_percent, rng);
        let synced_at = self.schedule_sync(transferred_at, slowdown_percent, rng);
        let timing = match self.profile.durability_lag {
            None => WriteTiming { acked_at: synced_at, durable_at: synced_at },
            Some(lag) => WriteTiming { acked_at: transferred_at, durable_at: synced_at + lag },
        };
        // Writes complete in order, even if a later sync happens to be faster.
        self.last_write = WriteTiming {
            acked_at: timing.acked_at.max(self.last_write.acked_at),
            durable_at: timing.durable_at.max(self.last_write.durable_at),
        };
        self.last_write_queued_at = now;
        while self.pending_acks.front().is_some_and(|due| *due <= now) {
            self.pending_acks.pop_front();
        }
        self.pending_acks.push_back(self.last_write.acked_at);
        self.peak_queue_len = self.peak_queue_len.max(self.pending_acks.len() as u32);
        self.last_write
    }

    /// Returns the end time of the sync that covers a transfer ending at `transferred_at`.
    fn schedule_sync(
        &mut self,
        transferred_at: Time,
        slowdown_percent: u32,
        rng: &mut Rng,
    ) -> Time {
        if let Some(sync) = self.last_sync
            && self.profile.group_commit
            && transferred_at <= sync.start
        {
            return sync.end;
        }
        self.sync_slots
            .resize(self.profile.sync_depth.clamp(1, MAX_SYNC_DEPTH) as usize, Time::ZERO);
        let latency = self.profile.sync_latency.sample(rng).scaled(slowdown_percent);
        let Some(earliest_slot) = self.sync_slots.iter_mut().min() else {
            return transferred_at + latency;
        };
        let start = transferred_at.max(*earliest_slot);
        let end = start + latency;
        *earliest_slot = end;
        self.last_sync = Some(SyncInterval { start, end });
        end
    }

    /// Acknowledgement time of the latest write.
    #[must_use]
    pub fn acked_at(&self) -> Time {
        self.last_write.acked_at
    }

    /// The time that the latest write takes, or took, to be acknowledged, including its wait.
    #[must_use]
    pub fn write_latency(&self) -> Duration {
        self.last_write.acked_at.since(self.last_write_queued_at)
    }

    /// Discards queued work on power loss.
    pub fn power_off(&mut self, now: Time) {
        self.busy_until = now;
        self.sync_slots.clear();
        self.pending_acks.clear();
        self.last_sync = None;
        self.last_write = WriteTiming { acked_at: now, durable_at: now };
        self.last_write_queued_at = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NO_SLOWDOWN;

    // Times are in microseconds. By default, a seek takes 50 µs and a sync 1,000 µs.
    const ONE_BYTE_ONE_SEEK: TransferSize = TransferSize { bytes: 1, seeks: 1 };
    const SEED: u64 = 1;
    const RNG_STREAM: u64 = 1;

    #[test]
    fn slowdown_scales_writes_and_syncs() {
        let (mut disk, mut rng) =
            (Disk::new(DiskProfile::default()), Rng::derive(SEED, RNG_STREAM));
        assert_eq!(
            disk.write(Time(0), ONE_BYTE_ONE_SEEK, NO_SLOWDOWN, &mut rng).durable_at,
            Time(1_050)
        );
        assert_eq!(
            disk.write(Time(10_000), ONE_BYTE_ONE_SEEK, 10 * NO_SLOWDOWN, &mut rng).durable_at,
            Time(20_500)
        );
    }

    #[test]
    fn reads_share_bandwidth_but_skip_syncs() {
        let profile = DiskProfile { bandwidth: 1_000_000, ..DiskProfile::default() };
        let (mut disk, mut rng) = (Disk::new(profile), Rng::derive(SEED, RNG_STREAM));
        // Three seeks of 50 µs, plus 1 µs per byte.
        assert_eq!(
            disk.write(Time(0), TransferSize { bytes: 100, seeks: 3 }, NO_SLOWDOWN, &mut rng)
                .durable_at,
            Time(1_250)
        );
        assert_eq!(disk.read(Time(0), 30, NO_SLOWDOWN, &mut rng), Time(330));
        assert_eq!(disk.read(Time(1_000), 30, 2 * NO_SLOWDOWN, &mut rng), Time(1_160));
    }

    #[test]
    fn writes_queue_until_acked() {
        let (mut disk, mut rng) =
            (Disk::new(DiskProfile::default()), Rng::derive(SEED, RNG_STREAM));
        for (at, peak) in [(0, 1), (10, 2), (20, 3), (1_060, 3), (10_000, 3), (10_001, 3)] {
            disk.write(Time(at), ONE_BYTE_ONE_SEEK, NO_SLOWDOWN, &mut rng);
            assert_eq!(disk.peak_queue_len(), peak, "at {at}");
        }
        // Power loss clears the queue.
        disk.power_off(Time(10_002));
        disk.write(Time(10_003), ONE_BYTE_ONE_SEEK, NO_SLOWDOWN, &mut rng);
        assert_eq!((disk.pending_acks.len(), disk.peak_queue_len()), (1, 3));
    }

    fn durable_times(sync_depth: u32, grouped: bool, write_times: &[u64]) -> Vec<u64> {
        let (seek, sync) = (Duration::micros(10), Duration::millis(100));
        let (access_latency, sync_latency) =
            (DelayDistribution::Constant(seek), DelayDistribution::Constant(sync));
        let profile = DiskProfile {
            access_latency,
            sync_latency,
            sync_depth,
            group_commit: grouped,
            ..DiskProfile::default()
        };
        let (mut disk, mut rng) = (Disk::new(profile), Rng::derive(SEED, RNG_STREAM));
        write_times
            .iter()
            .map(|at| disk.write(Time(*at), ONE_BYTE_ONE_SEEK, NO_SLOWDOWN, &mut rng).durable_at.0)
            .collect()
    }

    #[test]
    fn group_commit_shares_syncs_and_sync_depth_overlaps_them() {
        let write_times = [0, 0, 50_000, 100_005, 300_000];
        // Writes 2 and 3 arrive during the first sync and share the second; write 4 just misses it.
        let grouped = [100_010, 200_010, 200_010, 300_010, 400_010];
        assert_eq!(durable_times(1, true, &write_times), grouped);
        let ungrouped = [100_010, 200_010, 300_010, 400_010, 500_010];
        assert_eq!(durable_times(1, false, &write_times), ungrouped);
        let depth_two = [100_010, 100_020, 200_010, 200_020, 400_010];
        assert_eq!(durable_times(2, false, &write_times), depth_two);
    }
}
