//! Probability distributions for simulated delays, such as those of network links and disks.
//!
//! Sampling uses only integer arithmetic, so that a seed gives the same delays on every platform. A
//! log-normal delay is given by its median and 99th percentile. It is computed as
//! `median * (p99 / median)^(z / 2.326)` from a standard normal variate `z`. For example, with a
//! median of 10 ms and a p99 of 80 ms, `z = 0` gives 10 ms and `z = 2.326` gives 80 ms.

use super::fixed::{exp2, log2};
use super::{Duration, Rng};
use crate::hash::tagged;
use crate::rng::NORMAL_SCALE;
use crate::time::MAX_COMPUTED_MICROS;

/// A distribution from which a delay is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DelayDistribution {
    Constant(Duration),
    /// Includes both bounds.
    Uniform {
        low: Duration,
        high: Duration,
    },
    /// Clamped at zero.
    Normal {
        mean: Duration,
        std_dev: Duration,
    },
    /// A long-tailed distribution; `longtail` in scenarios.
    LogNormal {
        median: Duration,
        p99: Duration,
    },
}

// Implements `Hash` with fixed variant numbers, which keeps trace hashes stable.
tagged!(DelayDistribution {
    0 Constant(payload),
    1 Uniform { low, high },
    2 Normal { mean, std_dev },
    3 LogNormal { median, p99 },
});

/// The 99th percentile of the standard normal distribution, in thousandths.
const Z_P99_THOUSANDTHS: i128 = 2_326;
/// A log-normal sample is within a factor of 2^20 of the median. In Q32.32 fixed point.
const MAX_LOG2_FACTOR: i128 = 20 << 32;

impl DelayDistribution {
    pub const ZERO: Self = Self::Constant(Duration::ZERO);

    #[inline]
    pub fn sample(&self, rng: &mut Rng) -> Duration {
        match *self {
            Self::Constant(delay) => delay,
            Self::Uniform { low, high } => Duration(rng.between(low.0, high.0)),
            Self::Normal { mean, std_dev } => sample_normal(mean, std_dev, rng),
            Self::LogNormal { median, p99 } => sample_log_normal(median, p99, rng),
        }
    }

    #[must_use]
    pub fn median(&self) -> Duration {
        match *self {
            Self::Constant(delay) => delay,
            Self::Uniform { low, high } => Duration(low.0 / 2 + high.0 / 2),
            Self::Normal { mean, .. } => mean,
            Self::LogNormal { median, .. } => median,
        }
    }
}

fn sample_normal(mean: Duration, std_dev: Duration, rng: &mut Rng) -> Duration {
    // `Rng::normal` returns a number of standard deviations, multiplied by `NORMAL_SCALE`.
    let offset = i128::from(rng.normal()) * i128::from(std_dev.0) / i128::from(NORMAL_SCALE);
    Duration((i128::from(mean.0) + offset).clamp(0, i128::from(u64::MAX)) as u64)
}

/// Evaluates the module's formula as `median * 2^(log2(p99 / median) * z / 2.326)`.
fn sample_log_normal(median: Duration, p99: Duration, rng: &mut Rng) -> Duration {
    // `log_ratio`, `power` and `factor` are in Q32.32 fixed point, which has 32 fractional bits.
    let log_ratio = log2(p99.0.max(1)).saturating_sub(log2(median.0.max(1)));
    let power = i128::from(log_ratio) * i128::from(rng.normal()) * 1_000
        / Z_P99_THOUSANDTHS
        / i128::from(NORMAL_SCALE);
    let factor = exp2(power.clamp(-MAX_LOG2_FACTOR, MAX_LOG2_FACTOR) as i64);
    let micros = (u128::from(median.0) * u128::from(factor)) >> 32;
    Duration(micros.min(MAX_COMPUTED_MICROS) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn log_normal_matches_median_and_p99() {
        let distribution = DelayDistribution::LogNormal {
            median: Duration::millis(10),
            p99: Duration::millis(80),
        };
        let (seed, stream) = (1, 9);
        let mut rng = Rng::derive(seed, stream);
        let mut samples: Vec<u64> = (0..20_000).map(|_| distribution.sample(&mut rng).0).collect();
        samples.sort_unstable();
        assert!((9_500..10_500).contains(&samples[10_000]), "{}", samples[10_000]);
        assert!((68_000..92_000).contains(&samples[19_800]), "{}", samples[19_800]);
    }

    #[test]
    fn extreme_parameters_do_not_overflow() {
        let mut rng = Rng::derive(1, 1);
        let max = Duration(u64::MAX);
        for distribution in [
            DelayDistribution::Uniform { low: Duration::ZERO, high: max },
            DelayDistribution::Normal { mean: max, std_dev: max },
            DelayDistribution::LogNormal { median: max, p99: max },
            DelayDistribution::LogNormal { median: Duration::ZERO, p99: Duration::ZERO },
        ] {
            for _ in 0..100 {
                let _ = distribution.sample(&mut rng);
            }
        }
    }
}
