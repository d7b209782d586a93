//! Planner statistics. ANALYZE collects value distributions. Writes maintain row counts, and
//! distinct-value estimates from a k-minimum-values sketch (Bar-Yossef et al., 2002).
//!
//! The gateway (the node that plans queries) keeps the k smallest hashes of each column, sorted. If
//! the largest is the fraction h of the hash space, the estimate is (k - 1) / h. Deletions are not
//! tracked.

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
    sketches: Rc<Vec<Vec<u32>>>,
    /// Empty until the table is analyzed.
    distributions: Rc<[Distribution]>,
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

fn insert_hash(min_hashes: &mut Vec<u32>, hash: u32) {
    if min_hashes.get(SKETCH_SIZE - 1).is_none_or(|last| hash < *last)
        && let Err(position) = min_hashes.binary_search(&hash)
    {
        min_hashes.truncate(SKETCH_SIZE - 1);
        min_hashes.insert(position, hash);
    }
}

/// The planner's knowledge of the data. Gateways exchange it through the metadata service, and
/// merging is idempotent.
#[derive(Clone, Debug, Default)]
pub struct Estimates {
    pub schema_version: Timestamp,
    /// By table and shard.
    pub row_counts: BTreeMap<String, Vec<u64>>,
    /// The `RowCounts::version` of each entry of `row_counts`.
    count_versions: BTreeMap<(Rc<str>, usize), u64>,
    pub sketches: BTreeMap<String, Statistics>,
}

impl Estimates {
    /// Visits the values that ANALYZE has sampled. The sketches hold only hashes.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        for statistics in self.sketches.values() {
            statistics.distributions.iter().for_each(|column| column.visit_values(visit));
        }
    }

    pub fn record_counts(&mut self, shard: usize, counts: &RowCounts) {
        for (table, count) in &counts.tables {
            self.record_count(table, shard, counts.version, *count);
        }
    }

    fn record_count(&mut self, table: &Rc<str>, shard: usize, version: u64, count: u64) {
        let Some(known) = self.row_counts.get_mut(&**table).and_then(|it| it.get_mut(shard)) else {
            return;
        };
        let known_version = self.count_versions.entry((Rc::clone(table), shard)).or_default();
        if version > *known_version {
            (*known_version, *known) = (version, count);
        }
    }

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

    /// Estimates for a later schema replace those for an earlier one.
    pub fn merge(this: &mut Rc<Self>, other: &Rc<Self>) {
        if other.schema_version > this.schema_version {
            *this = Rc::clone(other);
        }
        if other.schema_version < this.schema_version || Rc::ptr_eq(this, other) {
            return;
        }
        let this = Rc::make_mut(this);
        for ((table, shard), version) in &other.count_versions {
            this.record_count(table, *shard, *version, other.row_counts[&**table][*shard]);
        }
        for (table, sketch) in &other.sketches {
            this.sketches.entry(table.clone()).or_default().merge(sketch);
        }
    }
}

impl Statistics {
    pub fn analyze(&mut self, sample: &[Row], now: Timestamp) {
        // The last value of a row is its ID.
        let width = sample.first().map_or(0, |row| row.len() - 1);
        let summarize = |column: usize| {
            Distribution::from_sample(sample.iter().map(|row| &row[column]).collect())
        };
        self.distributions = (0..width).map(summarize).collect();
        self.analyzed_at = now;
    }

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

    pub fn observe(&mut self, rows: &[Row]) {
        let columns = Rc::make_mut(&mut self.sketches);
        for row in rows {
            columns.resize(columns.len().max(row.len()), Vec::new());
            for (min_hashes, value) in columns.iter_mut().zip(row.iter()) {
                insert_hash(min_hashes, hash_value(value));
            }
        }
    }

    /// Estimates how many distinct values `column` has ever held.
    #[must_use]
    pub fn distinct_count(&self, column: usize) -> Option<u64> {
        let min_hashes = self.sketches.get(column)?;
        let estimate = |last: &u32| ((SKETCH_SIZE as u64 - 1) << 32) / u64::from(*last);
        Some(min_hashes.get(SKETCH_SIZE - 1).map_or(min_hashes.len() as u64, estimate))
    }
}

/// Table sizes on one shard, for the planner.
#[derive(Clone, Debug, Default)]
pub struct RowCounts {
    /// Grows with each command that the shard applies.
    pub version: u64,
    pub tables: Vec<(Rc<str>, u64)>,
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
