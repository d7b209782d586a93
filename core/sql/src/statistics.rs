//! Distinct-value estimates from a k-minimum-values sketch (Bar-Yossef et al., 2002).
//!
//! The gateway (the node that plans queries) keeps the k smallest hashes of each column, sorted. If
//! the largest is the fraction h of the hash space, the estimate is (k - 1) / h. Deletions are not
//! tracked.

use super::value::{Row, Value};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;

/// The sketch's k. Smaller counts are exact; larger ones have a relative error of about 1/8.
const SKETCH_SIZE: usize = 64;

/// One sketch per column of a table.
#[derive(Clone, Debug, Default)]
pub struct Statistics(Rc<Vec<Vec<u32>>>);

fn hash_value(value: &Value) -> u32 {
    let mut hasher = StableHasher::default();
    value.hash(&mut hasher);
    (hasher.finish() >> 32) as u32
}

impl Statistics {
    pub fn observe(&mut self, rows: &[Row]) {
        let columns = Rc::make_mut(&mut self.0);
        for row in rows {
            columns.resize(columns.len().max(row.len()), Vec::new());
            for (min_hashes, value) in columns.iter_mut().zip(row.iter()) {
                let hash = hash_value(value);
                if min_hashes.get(SKETCH_SIZE - 1).is_none_or(|last| hash < *last)
                    && let Err(i) = min_hashes.binary_search(&hash)
                {
                    min_hashes.truncate(SKETCH_SIZE - 1);
                    min_hashes.insert(i, hash);
                }
            }
        }
    }

    /// Estimates how many distinct values `column` has ever held.
    #[must_use]
    pub fn distinct_count(&self, column: usize) -> Option<u64> {
        let min_hashes = self.0.get(column)?;
        let estimate = |last: &u32| ((SKETCH_SIZE as u64 - 1) << 32) / u64::from(*last);
        Some(min_hashes.get(SKETCH_SIZE - 1).map_or(min_hashes.len() as u64, estimate))
    }
}

#[cfg(test)]
mod tests {
    use super::{Row, Statistics, Value};
    use alloc::format;
    use alloc::vec::Vec;

    #[test]
    fn distinct_count_is_exact_when_small_and_close_when_large() {
        let row = |i: i64| {
            let text = Value::text(&format!("user{}", i % 7_000));
            Row::from([Value::Integer(i % 25), Value::Integer(i), text])
        };
        let mut statistics = Statistics::default();
        statistics.observe(&(0..50_000).map(row).collect::<Vec<_>>());
        let [low_cardinality, unique_integers, distinct_strings] =
            [0, 1, 2].map(|i| statistics.distinct_count(i).unwrap());
        assert_eq!(low_cardinality, 25);
        assert!(
            (35_000..70_000).contains(&unique_integers)
                && (4_900..9_800).contains(&distinct_strings),
            "{unique_integers} {distinct_strings}"
        );
    }
}
