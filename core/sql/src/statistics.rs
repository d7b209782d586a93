//! About how many different values each column of a table has. A gateway sees every row that comes, and keeps the least
//! few digests of each column: the more values there are, the nearer these lie to 0. What goes is not forgotten.

use super::value::{Row, Value};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::Fold;

/// So many digests are kept. Fewer values are counted exactly, more with an error of about an eighth.
const KEPT: usize = 64;

/// What is known of the columns of a table.
#[derive(Clone, Debug, Default)]
pub struct Statistics(Rc<Vec<Vec<u32>>>);

fn digest(value: &Value) -> u32 {
    let mut fold = Fold::default();
    value.hash(&mut fold);
    (fold.finish() >> 32) as u32
}

impl Statistics {
    /// These rows have come.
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

    /// About how many different values a column has had.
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
