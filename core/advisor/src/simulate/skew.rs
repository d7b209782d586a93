//! Data skew and the largest tenant, with each table scaled to its real size. As in the cost model,
//! reference tables are left out.
//!
//! The sample shrinks tables by different factors, so each row is weighted by the real rows that it
//! stands for. If a table of a million rows has 1,000 in the sample, each adds 1,000 to its shard.
//!
//! A sample with few keys looks skewed even if the real table is not. Skew is therefore reported
//! only if most of the data is in tables whose sample has most of the keys, or 100 per shard.

use super::Dataset;
use super::database::Database;
use super::population::real_rows;
use super::sample::Sample;
use super::scope::{Scope, positions};
use crate::access::{Access, Binding};
use crate::export::backfills;
use crate::model::{Call, Design, Placement, Table};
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

pub(super) fn peak_to_mean(loads: &[f64]) -> Option<f64> {
    let total: f64 = loads.iter().sum();
    (total > 0.0).then(|| loads.iter().copied().fold(0.0, f64::max) * loads.len() as f64 / total)
}

pub(super) fn measure(
    sample: &Sample<'_>,
    design: &Design,
    dataset: &Dataset,
    database: &Database,
) -> Skew {
    let (scope, shards) = (&*sample.scope, database.cluster.shards());
    let distinct = distinct_keys(scope, design);
    let size = |table: usize| real_rows(scope.table(table)).unwrap_or(0) as f64;
    let (mut loads, mut tenants, mut covered) = (vec![0.0; shards.len()], BTreeMap::new(), 0.0);
    for (table, rows) in dataset.rows.iter().enumerate().filter(|it| !it.1.is_empty()) {
        let (placed, weight) = (&design.tables[table], size(table) / rows.len() as f64);
        if placed.placement == Placement::Reference {
            continue;
        }
        for (load, shard) in loads.iter_mut().zip(shards) {
            *load += shard.partition(&placed.table).map_or(0.0, |it| it.len() as f64 * weight);
        }
        let Some(distinct) = distinct[table].filter(|_| placed.placement.has_key()) else {
            continue;
        };
        let key = positions(&database.schema.tables[table], &placed.key);
        let mut counts = BTreeMap::new();
        for row in rows {
            // A key's first row proves only that the key exists, so it is not scaled up. Otherwise
            // every unique key would look like a large tenant.
            let key = Vec::from_iter(key.iter().map(|it| &row[*it]));
            counts.entry(key).and_modify(|it| *it += weight).or_insert(weight.min(1.0));
        }
        if counts.len() as f64
            >= (distinct * MIN_COVERAGE).min(MIN_KEYS_PER_SHARD * shards.len() as f64)
        {
            covered += size(table);
        }
        for (key, count) in counts {
            *tenants.entry((&placed.group, key)).or_insert(0.0) += count;
        }
    }
    let sharded = (0..design.tables.len()).filter(|it| design.tables[*it].placement.has_key());
    let total: f64 = sharded.map(size).sum();
    let is_shown = total > 0.0 && covered >= total * MIN_COVERAGE;
    let by_rows = tenants.into_values().reduce(f64::max).filter(|_| is_shown).map(|it| it / total);
    Skew {
        data: peak_to_mean(&loads).filter(|_| is_shown),
        largest_tenant: by_rows.into_iter().chain(busiest_tenant(sample, design)).reduce(f64::max),
    }
}

/// By table, the real number of key values, if statistics describe their distribution.
pub(super) fn distinct_keys(scope: &Scope<'_>, design: &Design) -> Vec<Option<f64>> {
    let count = |table: &Table, columns: &[String]| {
        let counts = columns.iter().map(|it| Some(table.column(it)?.stats.as_ref()?.distinct));
        Some(counts.product::<Option<f64>>()?.min(real_rows(table).unwrap_or(u64::MAX) as f64))
    };
    let tables = design.tables.iter().enumerate();
    let mut distinct: Vec<_> = tables.map(|(at, it)| count(scope.table(at), &it.key)).collect();
    for backfill in backfills(design) {
        let parents = count(scope.table(backfill.table), &backfill.relation.columns);
        distinct[backfill.table] = distinct[backfill.parent].zip(parents).map(|(a, b)| a.min(b));
    }
    distinct
}

/// The largest share of the logged calls that name one key value.
fn busiest_tenant(sample: &Sample<'_>, design: &Design) -> Option<f64> {
    let scope = &*sample.scope;
    let calls =
        sample.transactions.iter().flatten().filter(|_| scope.advisor.input.workload.is_traced);
    let mut counts = BTreeMap::new();
    for call in calls.clone().map(|it| &it.call) {
        let accesses = scope.templates[&call.template].accesses.iter();
        for tenant in BTreeSet::from_iter(accesses.filter_map(|it| tenant(scope, design, call, it)))
        {
            *counts.entry(tenant).or_insert(0_u32) += 1;
        }
    }
    Some(f64::from(counts.into_values().max()?) / calls.count() as f64)
}

/// The co-location group and the key value that an access names.
fn tenant<'t>(
    scope: &Scope<'_>,
    design: &'t Design,
    call: &'t Call,
    access: &Access,
) -> Option<(&'t str, Vec<&'t str>)> {
    let placed = Some(&design.tables[access.table]).filter(|it| it.placement.has_key())?;
    let argument = |at: &usize| Some(call.arguments.get(*at)?.trim_matches('\''));
    let value = |name: &String| {
        let column = scope.table(access.table).position(name)?;
        match scope.templates[&call.template].binding(access, column) {
            Binding::Parameter(at) => argument(at),
            Binding::List(list) => argument(list.first()?),
            _ => None,
        }
    };
    Some((&placed.group, placed.key.iter().map(value).collect::<Option<_>>()?))
}
