//! The token buckets with which one gateway enforces its share of a throttle.
//!
//! A bucket fills at a steady rate up to its depth, and each request takes tokens out. A request
//! that finds too few is rejected. The rate thus bounds the long-run throughput, and the depth
//! bounds a burst. For example, a bucket of 150 requests per second that has been idle for its
//! `burst` of 300 s holds 45,000 requests, which sustain 200 per second for 15 minutes.
//!
//! Buckets are refilled only when they are used. They start empty, so a restart creates no
//! capacity.

use super::{MIN_BURST, Throttle};
use crate::limits::{Access, MILLION};
use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::{Duration, Time};

/// Identifies a bucket. Reads and writes always have separate ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// The most that one shard serves, whatever capacity is provisioned.
    Hard(Access),
    /// One shard's equal share of the provisioned capacity.
    Share(Access),
    /// The whole provisioned capacity, on which all shards draw under `adaptive`.
    Total { is_write: bool },
}

impl Limit {
    pub fn describe(self) -> &'static str {
        match self {
            Self::Hard(_) => "the limit of one shard",
            Self::Share(_) => "that shard's share of the provisioned capacity",
            Self::Total { .. } => "the provisioned capacity",
        }
    }
}

/// The parameters of a bucket, scaled so that all arithmetic is in integers.
///
/// A bucket gains `per_second` tokens each microsecond, so a request costs a million tokens. To
/// divide a rate among gateways or shards, `price` is multiplied by their number.
struct Rate {
    per_second: u64,
    burst: Duration,
    price: u64,
}

impl Throttle {
    /// The buckets that an access pays into: the hard limit, and any provisioned capacity.
    fn rates(&self, access: Access, shards: u64) -> impl Iterator<Item = (Limit, Rate)> {
        let (spec, price) = (self.spec, self.gateways * MILLION);
        let hard = Rate { per_second: spec.hard_limit(access.is_write), burst: MIN_BURST, price };
        let (limit, price) = match spec.is_adaptive {
            true => (Limit::Total { is_write: access.is_write }, price),
            false => (Limit::Share(access), price * shards),
        };
        let provisioned = spec
            .provisioned
            .map(|per_second| (limit, Rate { per_second, burst: spec.burst, price }));
        [(Limit::Hard(access), hard)].into_iter().chain(provisioned)
    }
}

/// The levels of all token buckets of one gateway.
#[derive(Clone, Debug)]
pub struct Buckets {
    /// The tokens in each bucket, and when they were counted.
    levels: BTreeMap<Limit, (u64, Time)>,
    /// When the unused buckets were empty: at boot, or when the number of shards last changed.
    empty_at: Time,
    shards: Option<u64>,
}

impl Buckets {
    pub fn new(now: Time) -> Self {
        Self { levels: BTreeMap::new(), empty_at: now, shards: None }
    }

    /// Pays for all accesses or for none. The error names the first shard over a limit.
    pub fn take(
        &mut self,
        throttle: &Throttle,
        accesses: &BTreeSet<Access>,
        shards: u64,
        now: Time,
    ) -> Result<(), (u16, Limit)> {
        if self.shards.replace(shards).is_some_and(|old| old != shards) {
            self.empty_at = now;
        }
        let unused = (0, self.empty_at.max(throttle.deployed_at));
        let mut updated: BTreeMap<Limit, (u64, Time)> = BTreeMap::new();
        for access in accesses {
            for (limit, Rate { per_second, burst, price }) in throttle.rates(*access, shards) {
                let (tokens, at) =
                    *updated.get(&limit).or(self.levels.get(&limit)).unwrap_or(&unused);
                // However low the rate, a bucket can save up for one request.
                let depth = if throttle.has_unbounded_burst {
                    u64::MAX
                } else {
                    price.max(per_second * burst.0)
                };
                let tokens = tokens.saturating_add(per_second.saturating_mul(now.since(at).0));
                let rest = tokens.min(depth).checked_sub(price).ok_or((access.shard, limit))?;
                updated.insert(limit, (rest, now));
            }
        }
        self.levels.extend(updated);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::ThrottleSpec;
    use super::*;
    use crate::PartId;

    /// Offers evenly spaced requests to one shard, and yields whether each was admitted.
    fn offer(
        spec: ThrottleSpec,
        is_write: bool,
        idle_seconds: u64,
        rate: u64,
    ) -> impl Iterator<Item = bool> {
        let throttle = Throttle {
            part: PartId(0),
            spec,
            deployed_at: Time::ZERO,
            gateways: 1,
            has_unbounded_burst: false,
        };
        let (mut buckets, access) =
            (Buckets::new(Time::ZERO), [Access { shard: 0, is_write }].into());
        (1..MILLION).map(move |n| {
            buckets
                .take(&throttle, &access, 1, Time(idle_seconds * MILLION + n * MILLION / rate))
                .is_ok()
        })
    }

    #[test]
    fn a_shard_serves_3000_reads_and_1000_writes_per_second() {
        let admitted = |is_write| {
            offer(ThrottleSpec::DEFAULT, is_write, 0, 5_000).take(5_000).filter(|it| *it).count()
        };
        assert_eq!((admitted(false), admitted(true)), (3_000, 1_000));
    }

    /// The example in DynamoDB's documentation. Idling for longer saves nothing more.
    #[test]
    fn five_idle_minutes_at_150_pay_for_fifteen_minutes_at_200() {
        let spec = ThrottleSpec {
            provisioned: Some(150),
            burst: Duration::seconds(300),
            ..ThrottleSpec::DEFAULT
        };
        for idle in [300, 600] {
            let admitted = offer(spec, false, idle, 200).take_while(|it| *it).count();
            assert_eq!(admitted.div_ceil(200), 15 * 60);
        }
    }
}
