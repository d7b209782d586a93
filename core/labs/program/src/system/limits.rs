//! The resources that a program may use. `static/exercises/api.md` states them for its author.
//!
//! Programs arrive in links, so a hostile one must not be able to freeze the page or to exhaust its
//! memory. A limit on each step is not enough: a program could stay just below it, and make itself
//! step a thousand times in each simulated second. Each node therefore also has [`Allowance`]s,
//! which are token buckets that refill with simulated time. The work and the memory of a whole run
//! are then bounded in proportion to its length. A restart refills the buckets, so a node that
//! restarts very often gets only a part.
//!
//! All limits count deterministic quantities, so a node halts at the same event on every machine.

use shardlab_base::Time;

/// One unit of *fuel* is about one JavaScript operation; see `xtask/src/quickjs/meter.rs`. An
/// ordinary step takes a few thousand units.
pub(crate) const STEP_FUEL: u32 = 5_000_000;
pub(crate) const FUEL_PER_SECOND: u64 = 20_000_000;
/// Enough for the largest program that a scenario can hold.
pub(crate) const COMPILATION_FUEL: u32 = 20_000_000;
/// The page may inspect every node in every frame, so this is far less than a step gets.
pub(crate) const INSPECTION_FUEL: u32 = 300_000;

/// An inspection copies the node's memory, so a larger node is not inspected at all.
pub(crate) const MAX_INSPECTED_BYTES: usize = 4 << 20;

/// The most output of one step, and of one simulated second.
pub(crate) const MAX_OUTPUT_BYTES: u64 = 1 << 20;
/// Each effect counts as at least this much output, because it becomes several trace events.
pub(crate) const MIN_EFFECT_BYTES: u64 = 200;
/// Setting or clearing a timer is no trace event, so it counts for less.
pub(crate) const TIMER_EFFECT_BYTES: u64 = 50;
/// The simulator searches a node's timers whenever it sets one.
pub(crate) const MAX_TIMERS: usize = 2_000;
pub(crate) const MAX_DISK_BYTES: u64 = 1 << 20;
/// The first step gets this much extra fuel for each byte of the disk, which it has to load.
pub(crate) const BOOT_FUEL_PER_DISK_BYTE: u64 = 16;
pub(crate) const MAX_LOG_BYTES: u64 = 4 << 20;
/// The members of a cluster share this equally, although the module itself allows each 16 MB.
pub(crate) const CLUSTER_MEMORY_BYTES: usize = 128 << 20;

const FREE_STARTS: u64 = 5;
const MICROS_PER_SECOND: u64 = 1_000_000;

/// A token bucket that holds one second's worth of some resource.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance {
    per_second: u64,
    available: u64,
    refilled_at: Time,
}

impl Allowance {
    /// The bucket of a node that starts at `now`. It begins with the node's average lifetime's worth,
    /// so that restarting yields little more than waiting. The first few starts get a full bucket.
    pub(crate) fn new(per_second: u64, now: Time, restart_count: u32) -> Self {
        let lifetime = (now.0 + FREE_STARTS * MICROS_PER_SECOND) / (u64::from(restart_count) + 1);
        Self { per_second, available: refill(per_second, lifetime), refilled_at: now }
    }

    pub(crate) fn available(&self, now: Time) -> u64 {
        (self.available + refill(self.per_second, now.since(self.refilled_at).0))
            .min(self.per_second)
    }

    /// Returns false if less than `amount` is available.
    pub(crate) fn spend(&mut self, amount: u64, now: Time) -> bool {
        let available = self.available(now);
        self.refilled_at = now;
        self.available = available.saturating_sub(amount);
        amount <= available
    }
}

fn refill(per_second: u64, elapsed_micros: u64) -> u64 {
    elapsed_micros.min(MICROS_PER_SECOND) * per_second / MICROS_PER_SECOND
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_allowance_refills_up_to_one_second() {
        let mut allowance = Allowance::new(1_000, Time::ZERO, /* restart_count */ 0);
        assert!(allowance.spend(1_000, Time::ZERO));
        assert!(allowance.spend(100, Time(100_000)));
        assert!(!allowance.spend(101, Time(200_000)));
        assert!(!allowance.spend(1_001, Time(60 * MICROS_PER_SECOND)));
    }

    #[test]
    fn frequent_restarts_do_not_refill_an_allowance() {
        let now = Time(5 * MICROS_PER_SECOND);
        let available = |restart_count| Allowance::new(1_000, now, restart_count).available(now);
        assert_eq!([available(9), available(999)], [1_000, 10]);
    }
}
