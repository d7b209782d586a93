//! Estimates how evenly a key spreads rows and calls.
//!
//! Hashing balances shards only if there are many values and none is dominant, because all rows of
//! one value go to one shard. A `Distribution` records both dangers. For example, if the largest of
//! 100 tenants has 30 % of the rows, it exceeds an even split by 29 % of the rows, and no hash
//! function can spread that excess.

use super::profile::Profile;
use crate::access::ColumnId;
use crate::risks::KeyRisk;

/// The statistics of smaller tables say little about the future.
const MIN_ROWS: u64 = 50;
/// With fewer values for each shard, even a good hash makes some shards much fuller than others.
const MIN_VALUES_PER_SHARD: f64 = 8.0;
/// Takes the place of the 2 in the asymptotic formula for the maximum of normal variables. That
/// formula overestimates the maximum of as few variables as there are shards.
const MAXIMUM_FACTOR: f64 = 1.1;

/// A summary of how rows and calls are divided among the values of a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Distribution {
    /// The number of distinct values, if known.
    pub distinct: Option<f64>,
    /// The share of the rows that have the most common value, if known.
    pub largest_row_share: Option<f64>,
    /// The share of the rows by which the most common value exceeds an even split, or the share of
    /// NULLs if that is larger.
    pub excess_rows: f64,
    /// The share of the logged transactions by which the busiest value exceeds an even split.
    pub excess_calls: f64,
}

/// The amount by which the `largest` share of one of a column's values exceeds an even split.
/// Without statistics, the value is compared with a shard's even share.
pub(super) fn excess_share(largest: f64, risk: &KeyRisk, shards: f64) -> f64 {
    (largest - 1.0 / risk.distinct.unwrap_or(shards)).max(0.0)
}

impl Distribution {
    /// The distribution of a single column.
    pub(super) fn of(profile: &Profile<'_>, id: ColumnId) -> Self {
        let risk = &profile.risks[id.table][id.column];
        let excess = |largest: Option<f64>| {
            largest.map_or(0.0, |share| excess_share(share, risk, profile.shards()))
        };
        let is_tiny = profile.tables[id.table].rows.is_some_and(|rows| rows < MIN_ROWS);
        let excess_of_value = if is_tiny { 0.0 } else { excess(risk.largest_row_share) };
        Self {
            distinct: risk.distinct,
            largest_row_share: risk.largest_row_share,
            excess_rows: excess_of_value.max(risk.null_share),
            excess_calls: excess(risk.largest_call_share),
        }
    }

    /// Whether the key is known to have too few values to balance the shards.
    pub(super) fn is_coarse(self, shards: f64) -> bool {
        self.distinct.is_some_and(|distinct| distinct < MIN_VALUES_PER_SHARD * shards)
    }

    /// The distribution of a key of two columns, assuming that they are independent. The table's
    /// number of `rows`, if known, limits how finely the pair can divide it.
    pub(super) fn combine(self, other: Self, rows: Option<u64>) -> Self {
        let rows = rows.map_or(f64::MAX, |rows| rows.max(1) as f64);
        let product = |left: Option<f64>, right: Option<f64>| Some(left? * right?);
        let largest_row_share = product(self.largest_row_share, other.largest_row_share);
        // The other column divides a hot value's excess only among as many values as it has. The
        // smaller of the two excesses is kept in any case, because the hot values may coincide.
        let excess = |own: f64, others: f64| {
            let divided =
                |share: f64, values: Option<f64>| values.map_or(0.0, |count| share / count);
            own.min(others).max(divided(own, other.distinct)).max(divided(others, self.distinct))
        };
        Self {
            distinct: product(self.distinct, other.distinct).map(|pairs: f64| pairs.min(rows)),
            largest_row_share: largest_row_share.map(|share: f64| share.max(1.0 / rows)),
            excess_rows: excess(self.excess_rows, other.excess_rows),
            excess_calls: excess(self.excess_calls, other.excess_calls),
        }
    }
}

/// The expected excess of the fullest shard over the mean, as a multiple of the mean, when values
/// are hashed. `squared_shares` is the sum of the squares of the values' shares of the load, which
/// is `1 / n` for `n` equal values.
///
/// This is the normal approximation for balls in bins: the maximum of `k` normal variables lies
/// about `sqrt(2 ln k)` standard deviations above their mean. At worst, one shard has everything.
///
/// A value with the share `s` lands on a given shard with probability `1 / k`, and so adds
/// `s² (1 / k) (1 - 1 / k)` to the variance of that shard's share. Relative to the square of the
/// mean share, `1 / k`, this is `s² (k - 1)`. For example, 100 equal values on 4 shards give a
/// relative variance of 0.03, and the fullest shard is expected to be 21 % above the mean.
pub(super) fn hash_imbalance(squared_shares: f64, shards: f64) -> f64 {
    let relative_variance = squared_shares * (shards - 1.0);
    libm::sqrt(relative_variance * MAXIMUM_FACTOR * libm::log(shards)).min(shards - 1.0)
}
