//! The statistics from which the planner estimates how many rows an operator produces.
//!
//! Each gateway (a node that plans queries) keeps three kinds. Shards report their *row counts* in
//! their responses. `ANALYZE` samples a table and summarizes each column as a [`Distribution`].
//! The *number of distinct values* in each column is updated with every written row.
//!
//! Counting distinct values exactly would take as much memory as the values themselves, so a
//! k-minimum-values sketch estimates it (Bar-Yossef et al., 2002). The sketch keeps only the k
//! smallest hashes of a column's values. Hashes are spread evenly, so the more distinct values
//! there are, the smaller the k-th one is. If it lies at the fraction h of the hash space, the
//! estimate is (k - 1) / h. For example, with k = 64 and h = 1%, there are about 6,300 distinct
//! values. Two sketches merge by keeping the k smallest hashes of both. Deletions are not tracked.

mod distribution;

pub use distribution::Distribution;

use crate::catalog::{Catalog, Table};
use crate::contents::ValueVisitor;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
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

/// The rows of `table` on all shards, counting the copies of a reference table once.
pub fn row_count(row_counts: &BTreeMap<String, Vec<u64>>, table: &Table) -> u64 {
    let Some(counts) = row_counts.get(&table.name) else { return 0 };
    let copies = if table.is_reference() { counts.len().max(1) } else { 1 };
    counts.iter().sum::<u64>() / copies as u64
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

/// The planner's knowledge of the data. Gateways exchange it through the metadata service, and
/// merging is idempotent.
#[derive(Clone, Debug, Default)]
pub struct Estimates {
    /// The version of the catalog whose tables these estimates describe.
    pub schema_version: Timestamp,
    /// For each table name, the number of rows on each shard.
    pub row_counts: BTreeMap<String, Vec<u64>>,
    /// For each table name and shard, the `RowCounts::version` that reported its count.
    count_versions: BTreeMap<(Rc<str>, usize), u64>,
    /// The column statistics for each table name.
    pub sketches: BTreeMap<String, Statistics>,
}

impl Estimates {
    /// Visits the values that ANALYZE has sampled. The sketches hold only hashes.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        for statistics in self.sketches.values() {
            statistics.distributions.iter().for_each(|column| column.visit_values(visit));
        }
    }

    /// Takes over the table sizes that `shard` has reported, unless newer ones are known.
    pub fn record_counts(&mut self, shard: usize, counts: &RowCounts) {
        for (table, count) in &counts.tables {
            self.record_count(table, shard, counts.version, *count);
        }
    }

    fn record_count(&mut self, table: &Rc<str>, shard: usize, version: u64, count: u64) {
        let counts = self.row_counts.get_mut(&**table);
        let Some(known_count) = counts.and_then(|by_shard| by_shard.get_mut(shard)) else { return };
        let known_version = self.count_versions.entry((Rc::clone(table), shard)).or_default();
        // Reports can arrive out of order.
        if version > *known_version {
            *known_version = version;
            *known_count = count;
        }
    }

    /// Adapts the estimates to a schema change. Column statistics are stored by position, so they
    /// survive only if the table is the same one and has at most gained columns at its end.
    pub fn change_catalog(&mut self, old: &Catalog, new: &Catalog) {
        self.schema_version = new.version;
        self.sketches.retain(|name, _| {
            let versions = old.tables.get(name).zip(new.tables.get(name));
            versions.is_some_and(|(old, new)| {
                old.created_at == new.created_at && new.columns.starts_with(&old.columns)
            })
        });
        self.row_counts.retain(|name, _| new.tables.contains_key(name));
        self.count_versions.retain(|(name, _), _| new.tables.contains_key(&**name));
        for name in new.tables.keys() {
            self.row_counts.entry(name.clone()).or_default().resize(new.layout.shard_count(), 0);
        }
    }

    /// Adds the knowledge of `other` to `this`. Estimates for a later schema replace those for an
    /// earlier one. Both are behind `Rc`, so that replacing needs no copy.
    pub fn merge(this: &mut Rc<Self>, other: &Rc<Self>) {
        if other.schema_version > this.schema_version {
            *this = Rc::clone(other);
        }
        // There is nothing to add if `other` is outdated, or if it has just replaced `this`.
        if other.schema_version < this.schema_version || Rc::ptr_eq(this, other) {
            return;
        }
        let this = Rc::make_mut(this);
        for ((table, shard), version) in &other.count_versions {
            this.record_count(table, *shard, *version, other.row_counts[&**table][*shard]);
        }
        for (table, statistics) in &other.sketches {
            this.sketches.entry(table.clone()).or_default().merge(statistics);
        }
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

/// Table sizes on one shard, for the planner.
#[derive(Clone, Debug, Default)]
pub struct RowCounts {
    /// Grows with each command that the shard applies.
    pub version: u64,
    /// Each table's name with its number of rows.
    pub tables: Vec<(Rc<str>, u64)>,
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
