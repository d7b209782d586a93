//! The statistics from which the planner estimates how many rows an operator produces.
//!
//! Each gateway (a node that plans queries) keeps three kinds. Shards report their *row counts* in
//! their responses. `ANALYZE` samples a table and summarizes each column as a [`Distribution`].
//! The *number of distinct values* in each column is updated with every written row. [`Estimates`]
//! holds all three for every table.
//!
//! Counting distinct values exactly would take as much memory as the values themselves, so a
//! k-minimum-values sketch estimates it (Bar-Yossef et al., 2002). The sketch keeps only the k
//! smallest hashes of a column's values. Hashes are spread evenly, so the more distinct values
//! there are, the smaller the k-th one is. If it lies at the fraction h of the hash space, the
//! estimate is (k - 1) / h. For example, with k = 64 and h = 1%, there are about 6,300 distinct
//! values. Two sketches merge by keeping the k smallest hashes of both. Deletions are not tracked.

mod distribution;
mod estimates;

pub use distribution::Distribution;
pub use estimates::{Estimates, RowCounts, TableRowCount, row_count};

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{Row, Value};

/// The sketch's k. Smaller counts are exact; larger ones have a relative error of about 1/8.
const SKETCH_SIZE: usize = 64;

/// The statistics of each column of a table.
#[derive(Clone, Debug, Default)]
pub struct Statistics {
    /// For each column, the `SKETCH_SIZE` smallest hashes of its values, in ascending order.
    sketches: Rc<Vec<Vec<u32>>>,
    /// Empty until the table is analyzed.
    distributions: Rc<[Distribution]>,
    /// Decides whose distributions are newer when the statistics of two gateways merge.
    analyzed_at: Timestamp,
}

fn hash_value(value: &Value) -> u32 {
    let mut hasher = StableHasher::default();
    value.hash(&mut hasher);
    (hasher.finish() >> 32) as u32
}

/// Adds `hash` to a sketch if it is new and among the `SKETCH_SIZE` smallest.
fn insert_hash(min_hashes: &mut Vec<u32>, hash: u32) {
    let is_small_enough = min_hashes.get(SKETCH_SIZE - 1).is_none_or(|largest| hash < *largest);
    if is_small_enough && let Err(position) = min_hashes.binary_search(&hash) {
        min_hashes.truncate(SKETCH_SIZE - 1);
        min_hashes.insert(position, hash);
    }
}

impl Statistics {
    /// Replaces the distributions by those of `sample`.
    pub fn analyze(&mut self, sample: &[Row], now: Timestamp) {
        // The last value of a row is its ID.
        let width = sample.first().map_or(0, |row| row.len() - 1);
        let summarize = |column: usize| {
            Distribution::from_sample(sample.iter().map(|row| &row[column]).collect())
        };
        self.distributions = (0..width).map(summarize).collect();
        self.analyzed_at = now;
    }

    /// The distribution of the column at this position; `None` if it has not been analyzed.
    #[must_use]
    pub fn distribution(&self, column: usize) -> Option<&Distribution> {
        self.distributions.get(column)
    }

    #[must_use]
    pub fn is_analyzed(&self) -> bool {
        !self.distributions.is_empty()
    }

    fn merge(&mut self, other: &Self) {
        if other.analyzed_at > self.analyzed_at {
            self.distributions = Rc::clone(&other.distributions);
            self.analyzed_at = other.analyzed_at;
        }
        if self.sketches == other.sketches {
            return;
        }
        let columns = Rc::make_mut(&mut self.sketches);
        columns.resize(columns.len().max(other.sketches.len()), Vec::new());
        for (min_hashes, others) in columns.iter_mut().zip(&*other.sketches) {
            others.iter().for_each(|hash| insert_hash(min_hashes, *hash));
        }
    }

    /// Adds the values of written rows to the sketches.
    pub fn observe(&mut self, rows: &[Row]) {
        let columns = Rc::make_mut(&mut self.sketches);
        for row in rows {
            columns.resize(columns.len().max(row.len()), Vec::new());
            for (min_hashes, value) in columns.iter_mut().zip(row.iter()) {
                insert_hash(min_hashes, hash_value(value));
            }
        }
    }

    /// Estimates how many distinct values `column` has ever held; `None` if none was observed.
    #[must_use]
    pub fn distinct_count(&self, column: usize) -> Option<u64> {
        let min_hashes = self.sketches.get(column)?;
        let Some(kth_hash) = min_hashes.get(SKETCH_SIZE - 1) else {
            // The sketch is not full, so it holds the hash of every value.
            return Some(min_hashes.len() as u64);
        };
        // This is (k - 1) / h, where h = kth_hash / 2^32.
        Some(((SKETCH_SIZE as u64 - 1) << u32::BITS) / u64::from(*kth_hash))
    }
}

#[cfg(test)]
mod tests {
    use super::{Row, Statistics, Value};
    use alloc::format;
    use alloc::vec::Vec;

    #[test]
    fn distinct_count_is_exact_when_small_and_close_when_large() {
        let row = |number: i64| {
            let text = Value::text(&format!("user{}", number % 7_000));
            Row::from([Value::Integer(number % 25), Value::Integer(number), text])
        };
        let mut statistics = Statistics::default();
        statistics.observe(&(0..50_000).map(row).collect::<Vec<_>>());
        let [low_cardinality, unique_integers, distinct_strings] =
            [0, 1, 2].map(|column| statistics.distinct_count(column).unwrap());
        assert_eq!(low_cardinality, 25);
        assert!(
            (35_000..70_000).contains(&unique_integers)
                && (4_900..9_800).contains(&distinct_strings),
            "{unique_integers} {distinct_strings}"
        );
    }
}
