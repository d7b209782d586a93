//! Measures how unevenly a design spreads the data, from a small sample of rows.
//!
//! There are two metrics. *Data skew* is the ratio of the fullest shard's rows to the mean. The
//! *largest tenant* is the greatest share that one value of a shard key has, either of the sharded
//! rows or of the logged calls. Reference tables are left out, because their copies on every shard
//! would hide the imbalance of the other tables.
//!
//! The sample shrinks tables by different factors, so each row is weighted by the real rows that it
//! stands for. If a table of a million rows has 1,000 in the sample, each adds 1,000 to its shard.
//!
//! A sample with few key values looks skewed even if the real table is not. A table therefore
//! counts as *covered* only if its sample has 80 % of its real key values, or 100 values per shard.
//! The rows yield metrics only if the covered tables hold 80 % of all sharded rows.
//!
//! The crate's documentation defines designs, reference tables and co-location groups.

use super::Dataset;
use super::database::Database;
use super::population::real_rows;
use super::sample::Sample;
use super::scope::{Scope, positions};
use crate::access::{Access, Binding};
use crate::export::backfills;
use crate::model::{Call, Cell, Design, Placement, Table};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{string::String, vec, vec::Vec};

/// With this many keys per shard, sampling adds about 10 % to the skew.
const MIN_KEYS_PER_SHARD: f64 = 100.0;
/// The share of a table's keys, or of all rows, that stands for the whole.
const MIN_COVERAGE: f64 = 0.8;

/// The measured imbalance of a design. A field is `None` if the sample cannot show it.
pub(super) struct Skew {
    /// The ratio of the fullest shard's rows to the mean.
    pub(super) data: Option<f64>,
    /// The largest share that one key value has of the sharded rows or of the logged calls.
    pub(super) largest_tenant: Option<f64>,
}

/// One value of a shard key, with its co-location group. `V` is the value of one column.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Tenant<'t, V> {
    group: &'t str,
    key: Vec<V>,
}

/// The ratio of the largest load to the mean; `None` if there is no load.
pub(super) fn peak_to_mean(loads: &[f64]) -> Option<f64> {
    let total: f64 = loads.iter().sum();
    let peak = loads.iter().copied().fold(0.0, f64::max);
    (total > 0.0).then(|| peak * loads.len() as f64 / total)
}

/// Measures the rows of `dataset`, which `database` has loaded, and the calls of `sample`.
pub(super) fn measure(
    sample: &Sample<'_>,
    design: &Design,
    dataset: &Dataset,
    database: &Database,
) -> Skew {
    let mut skew = skew_of_rows(&sample.scope, design, dataset, database);
    let shares = skew.largest_tenant.into_iter().chain(busiest_tenant(sample, design));
    skew.largest_tenant = shares.reduce(f64::max);
    skew
}

/// The imbalance that the rows show, regardless of the calls.
fn skew_of_rows(
    scope: &Scope<'_>,
    design: &Design,
    dataset: &Dataset,
    database: &Database,
) -> Skew {
    let shards = database.cluster.shards();
    let distinct = distinct_keys(scope, design);
    let size = |table: usize| real_rows(scope.table(table)).unwrap_or(0) as f64;
    let mut rows_by_shard = vec![0.0; shards.len()];
    let mut rows_by_tenant = BTreeMap::new();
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

        // Only a sharded table has tenants. Without statistics, its keys were generated evenly and
        // say nothing about the real ones.
        if !placed.placement.has_key() {
            continue;
        }
        let Some(real_keys) = distinct[table] else { continue };
        let key_columns = positions(&database.schema.tables[table], &placed.key);
        let counts = real_rows_by_key(rows, &key_columns, weight);
        let enough_keys = (real_keys * MIN_COVERAGE).min(MIN_KEYS_PER_SHARD * shards.len() as f64);
        if counts.len() as f64 >= enough_keys {
            covered_rows += size(table);
        }
        for (key, count) in counts {
            *rows_by_tenant.entry(Tenant { group: &placed.group, key }).or_insert(0.0) += count;
        }
    }

    let sharded =
        (0..design.tables.len()).filter(|table| design.tables[*table].placement.has_key());
    let sharded_rows: f64 = sharded.map(size).sum();
    let is_representative = sharded_rows > 0.0 && covered_rows >= sharded_rows * MIN_COVERAGE;
    if !is_representative {
        return Skew { data: None, largest_tenant: None };
    }
    let most_rows = rows_by_tenant.into_values().reduce(f64::max);
    Skew {
        data: peak_to_mean(&rows_by_shard),
        largest_tenant: most_rows.map(|rows: f64| rows / sharded_rows),
    }
}

/// Estimates the real rows of each key value, if one sampled row stands for `weight` real ones.
fn real_rows_by_key<'r>(
    rows: &'r [Vec<Cell>],
    key_columns: &[usize],
    weight: f64,
) -> BTreeMap<Vec<&'r Cell>, f64> {
    let mut counts = BTreeMap::new();
    for row in rows {
        // A key's first row proves only that the key exists, so it is not scaled up. Otherwise
        // every unique key would look like a large tenant.
        let key: Vec<_> = key_columns.iter().map(|column| &row[*column]).collect();
        counts.entry(key).and_modify(|count| *count += weight).or_insert(weight.min(1.0));
    }
    counts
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

/// The largest share of the logged calls that name one key value.
fn busiest_tenant(sample: &Sample<'_>, design: &Design) -> Option<f64> {
    let scope = &sample.scope;
    if !scope.advisor.input.workload.is_traced {
        return None;
    }
    let calls = sample.transactions.iter().flatten().map(|sampled| &sampled.call);
    let mut counts = BTreeMap::new();
    for call in calls.clone() {
        // A call counts once for a tenant, however many of its accesses name it.
        let accesses = scope.templates[&call.template].accesses.iter();
        let tenants: BTreeSet<_> =
            accesses.filter_map(|access| named_tenant(scope, design, call, access)).collect();
        for tenant in tenants {
            *counts.entry(tenant).or_insert(0_u32) += 1;
        }
    }
    Some(f64::from(counts.into_values().max()?) / calls.count() as f64)
}

/// The tenant whose key an access gives, or the first one if it gives a list.
fn named_tenant<'t>(
    scope: &Scope<'_>,
    design: &'t Design,
    call: &'t Call,
    access: &Access,
) -> Option<Tenant<'t, &'t str>> {
    let placed = &design.tables[access.table];
    if !placed.placement.has_key() {
        return None;
    }
    let mut key = Vec::new();
    for name in &placed.key {
        let column = scope.table(access.table).position(name)?;
        let parameter = match scope.templates[&call.template].binding(access, column) {
            Binding::Parameter(parameter) => parameter,
            Binding::List(list) => list.first()?,
            _ => return None,
        };
        // A log may give the same number with or without quotes.
        key.push(call.arguments.get(*parameter)?.trim_matches('\''));
    }
    Some(Tenant { group: &placed.group, key })
}
