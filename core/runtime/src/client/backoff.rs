//! Exponential backoff with jitter, for clients that retry after a conflict or a failure.
//!
//! Clients that failed together would collide again if they all retried after the same pause. Each
//! therefore draws its pause at random, below a limit that doubles with every retry, so that the
//! retries spread out for as long as the failures continue.
//!
//! For example, with an initial limit of 2 ms and a maximum of 10 ms, the limits of successive
//! retries are 2, 4, 8, 10 and 10 ms. The two kinds of jitter are named as in Marc Brooker's
//! "Exponential Backoff and Jitter" (2015).

use shardlab_base::{Duration, Rng};

/// The limit stops doubling after this many retries, when it has grown a millionfold.
const MAX_DOUBLINGS: u32 = 20;

/// The range within which a retry's longest pause grows. The default never pauses.
///
/// The caller counts its own retries. In every method, `earlier_retries` is 0 for the first one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Backoff {
    /// The limit of the first pause.
    pub initial: Duration,
    /// No pause is longer than this.
    pub max: Duration,
}

impl Backoff {
    /// A backoff that has no maximum of its own, for a caller that limits the number of retries.
    #[must_use]
    pub const fn uncapped(initial: Duration) -> Self {
        Self { initial, max: Duration(u64::MAX) }
    }

    /// The upper bound of the next pause.
    #[must_use]
    pub fn limit(self, earlier_retries: u32) -> Duration {
        let factor = 1 << earlier_retries.min(MAX_DOUBLINGS);
        Duration(self.initial.0.saturating_mul(factor)).min(self.max)
    }

    /// A random pause from zero to the limit, which spreads retries the most.
    pub fn full_jitter(self, earlier_retries: u32, rng: &mut Rng) -> Duration {
        Duration(rng.between(0, self.limit(earlier_retries).0))
    }

    /// A random pause from half the limit to the limit, so that no retry follows at once.
    pub fn equal_jitter(self, earlier_retries: u32, rng: &mut Rng) -> Duration {
        let limit = self.limit(earlier_retries);
        Duration(rng.between(limit.0 / 2, limit.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff { initial: Duration::millis(2), max: Duration::millis(10) };

    #[test]
    fn limit_doubles_up_to_the_maximum() {
        let limits = [0, 1, 2, 3, u32::MAX].map(|retries| BACKOFF.limit(retries));
        assert_eq!(limits, [2, 4, 8, 10, 10].map(Duration::millis));
    }

    #[test]
    fn pauses_stay_within_their_ranges() {
        let mut rng = Rng::derive(/* seed */ 1, /* stream */ 0);
        let (half_limit, limit) = (Duration::millis(2), Duration::millis(4));
        for _ in 0..100 {
            assert!(BACKOFF.full_jitter(1, &mut rng) <= limit);
            assert!((half_limit..=limit).contains(&BACKOFF.equal_jitter(1, &mut rng)));
        }
    }
}
