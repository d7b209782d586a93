//! Measures how unevenly a design spreads the data, from a small sample of rows.
//!
//! *Data skew* is the ratio of the fullest shard's rows to the mean. Reference tables are left out,
//! because their copies on every shard would hide the imbalance of the other tables.
//!
//! The sample shrinks tables by different factors, so each row is weighted by the real rows that it
//! stands for. If a table of a million rows has 1,000 in the sample, each adds 1,000 to its shard.
//!
//! A sample with few key values looks skewed even if the real table is not. A table therefore
//! counts as *covered* only if its sample has 80 % of its real key values, or 100 values per shard.
//! The rows yield a result only if the covered tables hold 80 % of all sharded rows.
//!
//! The crate's documentation defines designs, reference tables and co-location groups.

use super::Dataset;
use super::database::Database;
use super::population::real_rows;
use super::scope::{Scope, positions};
use crate::export::backfills;
use crate::model::{Cell, Design, Placement, Table};
use alloc::collections::BTreeSet;
use alloc::{string::String, vec, vec::Vec};

/// With this many keys per shard, sampling adds about 10 % to the skew.
const MIN_KEYS_PER_SHARD: f64 = 100.0;
/// The share of a table's keys, or of all rows, that stands for the whole.
const MIN_COVERAGE: f64 = 0.8;

/// The ratio of the largest load to the mean; `None` if there is no load.
pub(super) fn peak_to_mean(loads: &[f64]) -> Option<f64> {
    let total: f64 = loads.iter().sum();
    let peak = loads.iter().copied().fold(0.0, f64::max);
    (total > 0.0).then(|| peak * loads.len() as f64 / total)
}

/// The data skew of `dataset`, which `database` has loaded; `None` if the sample cannot show it.
pub(super) fn of_rows(
    scope: &Scope<'_>,
    design: &Design,
    dataset: &Dataset,
    database: &Database,
) -> Option<f64> {
    let shards = database.cluster.shards();
    let distinct = distinct_keys(scope, design);
    let size = |table: usize| real_rows(scope.table(table)).unwrap_or(0) as f64;
    let mut rows_by_shard = vec![0.0; shards.len()];
    // The real size of the tables whose samples have enough keys to show skew.
    let mut covered_rows = 0.0;
    for (table, rows) in dataset.rows.iter().enumerate() {
        let placed = &design.tables[table];
        if rows.is_empty() || placed.placement == Placement::Reference {
            continue;
        }
        // The number of real rows for which one sampled row stands.
        let weight = size(table) / rows.len() as f64;
        for (load, shard) in rows_by_shard.iter_mut().zip(shards) {
            *load +=
                shard.partition(&placed.table).map_or(0.0, |stored| stored.len() as f64 * weight);
        }

        // Only a sharded table has keys. Without statistics, its keys were generated evenly and
        // say nothing about the real ones.
        if !placed.placement.has_key() {
            continue;
        }
        let Some(real_keys) = distinct[table] else { continue };
        let key_columns = positions(&database.schema.tables[table], &placed.key);
        let keys: BTreeSet<Vec<&Cell>> = rows
            .iter()
            .map(|row| key_columns.iter().map(|column| &row[*column]).collect())
            .collect();
        let enough_keys = (real_keys * MIN_COVERAGE).min(MIN_KEYS_PER_SHARD * shards.len() as f64);
        if keys.len() as f64 >= enough_keys {
            covered_rows += size(table);
        }
    }

    let sharded =
        (0..design.tables.len()).filter(|table| design.tables[*table].placement.has_key());
    let sharded_rows: f64 = sharded.map(size).sum();
    let is_representative = sharded_rows > 0.0 && covered_rows >= sharded_rows * MIN_COVERAGE;
    peak_to_mean(&rows_by_shard).filter(|_| is_representative)
}

/// By table, the real number of key values, if statistics describe their distribution.
pub(super) fn distinct_keys(scope: &Scope<'_>, design: &Design) -> Vec<Option<f64>> {
    let mut distinct = Vec::new();
    for (table, placed) in design.tables.iter().enumerate() {
        distinct.push(distinct_values(scope.table(table), &placed.key));
    }
    // A backfilled key has no more values than in the parent, nor than there are referenced
    // parents.
    for backfill in backfills(design) {
        let referenced = distinct_values(scope.table(backfill.table), &backfill.relation.columns);
        distinct[backfill.table] =
            distinct[backfill.parent].zip(referenced).map(|(keys, parents)| keys.min(parents));
    }
    distinct
}

/// The real number of combinations of values in `columns`, if they are independent.
fn distinct_values(table: &Table, columns: &[String]) -> Option<f64> {
    let mut combinations = 1.0;
    for name in columns {
        combinations *= table.column(name)?.stats.as_ref()?.distinct;
    }
    Some(f64::min(combinations, real_rows(table).unwrap_or(u64::MAX) as f64))
}
