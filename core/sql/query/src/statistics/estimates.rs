//! Keeps the statistics of all tables, and merges those of different gateways.
//!
//! Each gateway sees only the responses to its own requests, so gateways share what they know.
//! Reports can be repeated or arrive out of order. Each row count therefore carries a version from
//! its shard, and the higher version wins. For example, a gateway that knows of 90 rows at version
//! 7 ignores a report of 100 rows at version 5.
//!
//! Column statistics are stored by position, which has a meaning only under one schema. Two sets of
//! estimates are therefore combined only if they describe the same version of the catalog.
//! Otherwise, the set for the later version wins as a whole.

use super::Statistics;
use crate::catalog::{Catalog, Table};
use crate::contents::ValueVisitor;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::logical_time::Timestamp;

/// Table sizes on one shard, for the planner.
#[derive(Clone, Debug, Default)]
pub struct RowCounts {
    /// Grows with each command that the shard applies.
    pub version: u64,
    pub tables: Vec<TableRowCount>,
}

/// The number of rows that one table has on a shard.
#[derive(Clone, Debug)]
pub struct TableRowCount {
    pub table: Rc<str>,
    pub count: u64,
}

/// The rows of `table` on all shards, counting the copies of a reference table once.
pub fn row_count(row_counts: &BTreeMap<String, Vec<u64>>, table: &Table) -> u64 {
    let Some(counts) = row_counts.get(&table.name) else { return 0 };
    if table.is_reference() { counts.first().copied().unwrap_or(0) } else { counts.iter().sum() }
}

/// The planner's knowledge of the data. Gateways exchange it through the metadata service, and
/// merging is idempotent.
#[derive(Clone, Debug, Default)]
pub struct Estimates {
    /// The version of the catalog whose tables these estimates describe.
    pub schema_version: Timestamp,
    /// For each table name, the number of rows on each shard.
    pub row_counts: BTreeMap<String, Vec<u64>>,
    /// For each table name and shard, the `RowCounts::version` that reported its count. Every key
    /// here has a count in `row_counts`.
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
        for TableRowCount { table, count } in &counts.tables {
            self.record_count(table, shard, counts.version, *count);
        }
    }

    /// Ignores a table or a shard that the schema of these estimates does not have.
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
