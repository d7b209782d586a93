//! Estimates how evenly a key spreads rows and calls.
//!
//! Hashing balances shards only if there are many values and none is dominant, because all rows of
//! one value go to one shard. A `Distribution` records both dangers. For example, if the largest of
//! 100 tenants has 30 % of the rows, it exceeds an even split by 29 % of the rows, and no hash
//! function can spread that excess.

use super::profile::{ColumnId, Profile};

/// The statistics of smaller tables say little about the future.
const MIN_ROWS: u64 = 50;
const MIN_VALUES_PER_SHARD: f64 = 8.0;

/// A summary of how rows and calls are divided among the values of a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Distribution {
    pub distinct: Option<f64>,
    /// The largest share of the rows that have one value.
    pub top_rows: Option<f64>,
    /// The share of the rows by which the top value exceeds an even split, or the share of NULLs if
    /// that is larger.
    pub excess_rows: f64,
    /// The share of the logged transactions by which the busiest value exceeds an even split.
    pub excess_calls: f64,
}

impl Distribution {
    pub(super) fn of(profile: &Profile<'_>, id: ColumnId) -> Self {
        let risk = &profile.risks[id.0][id.1];
        // Without statistics, the busiest value is compared with a shard's even share.
        let even = 1.0 / risk.distinct.unwrap_or(profile.shards());
        let excess = |top: Option<f64>| top.map_or(0.0, |it| (it - even).max(0.0));
        let is_telling = profile.tables[id.0].rows.is_none_or(|it| it >= MIN_ROWS);
        Self {
            distinct: risk.distinct,
            top_rows: risk.largest_row_share,
            excess_rows: (excess(risk.largest_row_share) * f64::from(is_telling))
                .max(risk.null_share),
            excess_calls: excess(risk.largest_call_share),
        }
    }

    /// Whether the key is known to have too few values to balance the shards.
    pub(super) fn is_coarse(self, shards: f64) -> bool {
        self.distinct.is_some_and(|it| it < MIN_VALUES_PER_SHARD * shards)
    }

    /// The distribution of a key of two columns, assuming that they are independent.
    pub(super) fn combine(self, other: Self, rows: Option<u64>) -> Self {
        let rows = rows.map_or(f64::MAX, |it| it.max(1) as f64);
        Self {
            distinct: self.distinct.zip(other.distinct).map(|(a, b)| (a * b).min(rows)),
            top_rows: self.top_rows.zip(other.top_rows).map(|(a, b)| (a * b).max(1.0 / rows)),
            excess_rows: self.excess_rows.min(other.excess_rows),
            excess_calls: self.excess_calls.min(other.excess_calls),
        }
    }
}

/// The expected excess of the fullest shard over the mean when values are hashed, given the sum
/// of their squared shares. This is the normal approximation for balls in bins.
pub(super) fn hash_imbalance(squared_shares: f64, shards: f64) -> f64 {
    libm::sqrt(squared_shares * (shards - 1.0) * 1.1 * libm::log(shards)).min(shards - 1.0)
}
