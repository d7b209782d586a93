//! Disk timing model.
//!
//! Transfers are serial. A write is durable when a sync that began after its transfer ends. Up to
//! `depth` syncs run concurrently. Without group commit, each write needs its own sync.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{Rng, Span, Spread, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskProfile {
    /// Access latency per seek.
    pub write: Spread,
    /// Sync latency. Transfers proceed during a sync.
    pub sync: Spread,
    /// How many syncs run at once.
    pub depth: u32,
    /// One sync covers all that was written before it began.
    pub grouped: bool,
    /// Bytes per second; 0 is unlimited.
    pub bandwidth: u64,
    /// Models a lying fsync: writes are acknowledged on transfer and become durable this long after
    /// the sync.
    pub lie: Option<Span>,
    /// In bytes; `None` is unlimited.
    pub size: Option<u64>,
    pub fails: u32,
}

impl Default for DiskProfile {
    fn default() -> Self {
        Self {
            write: Spread::Constant(Span::micros(50)),
            sync: Spread::Constant(Span::millis(1)),
            depth: 1,
            grouped: true,
            bandwidth: 0,
            lie: None,
            size: None,
            fails: 0,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landing {
    pub answered: Time,
    pub safe: Time,
}

#[derive(Clone, Debug)]
pub struct Disk {
    pub profile: DiskProfile,
    busy_until: Time,
    last: Landing,
    /// When each of the syncs that run at once is done.
    syncs: Vec<Time>,
    /// Start and end time.
    sync: Option<(Time, Time)>,
    line: VecDeque<Time>,
    queue_most: u32,
}

pub const DEPTH_MAX: u32 = 256;

impl Disk {
    #[must_use]
    pub fn new(profile: DiskProfile) -> Self {
        let last = Landing { answered: Time::ZERO, safe: Time::ZERO };
        Self {
            profile,
            busy_until: Time::ZERO,
            last,
            syncs: Vec::new(),
            sync: None,
            line: VecDeque::new(),
            queue_most: 0,
        }
    }

    #[must_use]
    pub fn queue_most(&self) -> u32 {
        self.queue_most
    }

    /// Queues a transfer and returns its completion time.
    fn pass(&mut self, now: Time, (bytes, places): (u64, u32), slow: u32, rng: &mut Rng) -> Time {
        let start = now.max(self.busy_until);
        let moving = Span::moving(bytes, self.profile.bandwidth);
        let sought = (0..places).fold(Span::ZERO, |all, _| all + self.profile.write.sample(rng));
        self.busy_until = start + (sought + moving).scaled(slow);
        self.busy_until
    }

    /// Queues a read and returns its completion time.
    pub fn read(&mut self, now: Time, bytes: u64, slow: u32, rng: &mut Rng) -> Time {
        self.pass(now, (bytes, 1), slow, rng)
    }

    /// Queues a write of `(bytes, seeks)`. Writes complete in order. `slowdown` is in percent.
    pub fn write(&mut self, now: Time, size: (u64, u32), slow: u32, rng: &mut Rng) -> Landing {
        let written = self.pass(now, size, slow, rng);
        let synced = self.synced(written, slow, rng);
        let landing = match self.profile.lie {
            None => Landing { answered: synced, safe: synced },
            Some(late) => Landing { answered: written, safe: synced + late },
        };
        self.last = Landing {
            answered: landing.answered.max(self.last.answered),
            safe: landing.safe.max(self.last.safe),
        };
        while self.line.front().is_some_and(|due| *due <= now) {
            self.line.pop_front();
        }
        self.line.push_back(self.last.answered);
        self.queue_most = self.queue_most.max(self.line.len() as u32);
        self.last
    }

    /// Returns the end time of the sync that covers a transfer ending at `written`.
    fn synced(&mut self, written: Time, slow: u32, rng: &mut Rng) -> Time {
        if let Some((begins, done)) = self.sync
            && self.profile.grouped
            && written <= begins
        {
            return done;
        }
        self.syncs.resize(self.profile.depth.clamp(1, DEPTH_MAX) as usize, Time::ZERO);
        let length = self.profile.sync.sample(rng).scaled(slow);
        let Some(first) = self.syncs.iter_mut().min() else { return written + length };
        let begins = written.max(*first);
        *first = begins + length;
        self.sync = Some((begins, *first));
        *first
    }

    /// Acknowledgement time of the latest write.
    #[must_use]
    pub fn answered(&self) -> Time {
        self.last.answered
    }

    /// Discards queued work on power loss.
    pub fn stop(&mut self, now: Time) {
        self.busy_until = now;
        self.syncs.clear();
        self.line.clear();
        self.sync = None;
        self.last = Landing { answered: now, safe: now };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_node_writes_and_syncs_so_many_times_as_long() {
        let (mut disk, mut rng) = (Disk::new(DiskProfile::default()), Rng::derive(1, 1));
        assert_eq!(disk.write(Time(0), (1, 1), 100, &mut rng).safe, Time(1_050));
        assert_eq!(disk.write(Time(10_000), (1, 1), 1_000, &mut rng).safe, Time(20_500));
    }

    #[test]
    fn reads_and_writes_share_the_way_and_no_read_waits_for_a_sync() {
        let profile = DiskProfile { bandwidth: 1_000_000, ..DiskProfile::default() };
        let (mut disk, mut rng) = (Disk::new(profile), Rng::derive(1, 1));
        // Three seeks of 50 µs, plus 1 µs per byte.
        assert_eq!(disk.write(Time(0), (100, 3), 100, &mut rng).safe, Time(1_250));
        assert_eq!(disk.read(Time(0), 30, 100, &mut rng), Time(330));
        assert_eq!(disk.read(Time(1_000), 30, 200, &mut rng), Time(1_160));
    }

    #[test]
    fn writes_wait_in_line_until_they_are_answered() {
        let (mut disk, mut rng) = (Disk::new(DiskProfile::default()), Rng::derive(1, 1));
        for (at, most) in [(0, 1), (10, 2), (20, 3), (1_060, 3), (10_000, 3), (10_001, 3)] {
            disk.write(Time(at), (1, 1), 100, &mut rng);
            assert_eq!(disk.queue_most(), most, "at {at}");
        }
        // Power loss clears the queue.
        disk.stop(Time(10_002));
        disk.write(Time(10_003), (1, 1), 100, &mut rng);
        assert_eq!((disk.line.len(), disk.queue_most()), (1, 3));
    }

    fn safe(depth: u32, grouped: bool, writes: &[u64]) -> Vec<u64> {
        let (write, sync) = (Span::micros(10), Span::millis(100));
        let (write, sync) = (Spread::Constant(write), Spread::Constant(sync));
        let profile = DiskProfile { write, sync, depth, grouped, ..DiskProfile::default() };
        let (mut disk, mut rng) = (Disk::new(profile), Rng::derive(1, 1));
        writes.iter().map(|at| disk.write(Time(*at), (1, 1), 100, &mut rng).safe.0).collect()
    }

    #[test]
    fn syncs_wait_for_each_other_and_one_covers_all_that_was_written_before_it_began() {
        let writes = [0, 0, 50_000, 100_005, 300_000];
        // The second and third are written while the first is synced, the fourth too late for theirs.
        let grouped = [100_010, 200_010, 200_010, 300_010, 400_010];
        assert_eq!(safe(1, true, &writes), grouped);
        let single = [100_010, 200_010, 300_010, 400_010, 500_010];
        assert_eq!(safe(1, false, &writes), single);
        let deep = [100_010, 100_020, 200_010, 200_020, 400_010];
        assert_eq!(safe(2, false, &writes), deep);
    }
}
