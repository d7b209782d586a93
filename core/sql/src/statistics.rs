//! Distinct-value estimates from a k-minimum-values sketch (Bar-Yossef et al., 2002).
//!
//! The gateway keeps the k smallest hashes of each column, sorted. If the largest is the fraction h
//! of the hash space, the estimate is (k - 1) / h. Deletions are not tracked.

use super::value::{Row, Value};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::Fold;

/// The sketch's k. Smaller counts are exact; larger ones have a relative error of about 1/8.
const KEPT: usize = 64;

/// One sketch per column of a table.
#[derive(Clone, Debug, Default)]
pub struct Statistics(Rc<Vec<Vec<u32>>>);

fn digest(value: &Value) -> u32 {
    let mut fold = Fold::default();
    value.hash(&mut fold);
    (fold.finish() >> 32) as u32
}

impl Statistics {
    pub fn see(&mut self, rows: &[Row]) {
        let columns = Rc::make_mut(&mut self.0);
        for row in rows {
            columns.resize(columns.len().max(row.len()), Vec::new());
            for (least, value) in columns.iter_mut().zip(row.iter()) {
                let digest = digest(value);
                if least.get(KEPT - 1).is_none_or(|last| digest < *last)
                    && let Err(at) = least.binary_search(&digest)
                {
                    least.truncate(KEPT - 1);
                    least.insert(at, digest);
                }
            }
        }
    }

    /// Estimates how many distinct values `column` has ever held.
    #[must_use]
    pub fn different(&self, column: usize) -> Option<u64> {
        let least = self.0.get(column)?;
        let many = |last: &u32| ((KEPT as u64 - 1) << 32) / u64::from(*last);
        Some(least.get(KEPT - 1).map_or(least.len() as u64, many))
    }
}

#[cfg(test)]
mod tests {
    use super::{Row, Statistics, Value};
    use alloc::format;
    use alloc::vec::Vec;

    #[test]
    fn few_values_are_counted_and_many_estimated() {
        let row = |at: i64| {
            let text = Value::text(&format!("user{}", at % 7_000));
            Row::from([Value::Integer(at % 25), Value::Integer(at), text])
        };
        let mut statistics = Statistics::default();
        statistics.see(&(0..50_000).map(row).collect::<Vec<_>>());
        let [few, all, texts] = [0, 1, 2].map(|at| statistics.different(at).unwrap());
        assert_eq!(few, 25);
        assert!(
            (35_000..70_000).contains(&all) && (4_900..9_800).contains(&texts),
            "{all} {texts}"
        );
    }
}
