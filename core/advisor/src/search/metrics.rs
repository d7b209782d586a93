//! Estimates the metrics that the simulation measures, as expectations over all hash functions.
//!
//! The model does not know on which shard a value lands, so it treats hashing as random. For
//! example, a call that names two keys on four shards stays on one shard with probability 1/4. Skew
//! is estimated by summing the rows or calls of each key value, and then taking the larger of two
//! effects: the random imbalance of hashing, and the heaviest load that cannot be split.
//!
//! The calls that the cost model merely assumes have no part in these metrics.

use super::cost::CostModel;
use super::distribution::hash_imbalance;
use super::profile::hash_literal;
use super::ranking::{Plan, Route};
use super::space::Key;
use super::statements::Fanout;
use super::transactions::touches;
use crate::model::{Metrics, Placement};
use alloc::collections::{BTreeMap, BTreeSet};

/// The least share of the rows whose keys need statistics before skew is estimated.
const MIN_KNOWN_SHARE: f64 = 0.9;

/// Rows or calls, by where they go.
#[derive(Default)]
struct Load {
    /// Includes the load that spreads evenly.
    total: f64,
    /// The load of the unsharded tables.
    first_shard: f64,
    /// The load of each known value, by group and hash of the value.
    values: BTreeMap<(usize, u64), f64>,
    /// By group, the root of the sum of the squared loads of the values that are not listed.
    tails: BTreeMap<usize, f64>,
    /// The mean load of an unlisted value, in the table where that mean is largest.
    largest_unlisted: f64,
    /// The denominator of a tenant's share.
    population: f64,
}

impl Load {
    fn largest(&self) -> f64 {
        self.values.values().copied().fold(self.largest_unlisted, f64::max)
    }

    /// The expected ratio of the fullest shard's load to the mean.
    fn skew(&self, shards: f64) -> f64 {
        let shares = self.values.values().chain(self.tails.values()).map(|it| it / self.total);
        let random = hash_imbalance(shares.map(|it| it * it).sum(), shards);
        1.0 + random.max((shards - 1.0) * self.largest().max(self.first_shard) / self.total)
    }
}

impl CostModel<'_> {
    /// `plans` has one entry for each statement.
    pub(super) fn metrics(&self, state: &[usize], plans: &[(Plan, Fanout)]) -> Metrics {
        let profile = &self.space.profile;
        let shards = profile.shards();
        let per_call = |figure: &dyn Fn(&(Plan, Fanout)) -> f64| {
            mean(self.statements.iter().zip(plans).map(|(it, plan)| (it.share, figure(plan))))
        };
        let shards_per_call = per_call(&|it| it.1.expected_shards(shards));
        let (rows, calls) =
            (self.row_load(state), shards_per_call.and_then(|it| self.call_load(state, it)));
        let tenants = rows.iter().chain(&calls).filter(|it| it.largest() > 0.0);
        let transactions =
            self.patterns.iter().map(|it| (it.count, it.cross_shard_probability(state, shards)));
        Metrics {
            single_shard_share: per_call(&|it| it.1.single_shard_probability(shards)),
            scatter_share: per_call(&|it| f64::from(it.0.route == Route::Scatter)),
            shards_per_call,
            cross_shard_share: mean(transactions),
            largest_tenant_share: tenants.map(|it| it.largest() / it.population).reduce(f64::max),
            data_skew: rows.map(|it| it.skew(shards)),
            load_skew: calls.map(|it| it.skew(shards)),
        }
    }

    /// The distribution of rows; `None` if too few of the sharded rows have key statistics.
    /// Reference tables are left out, as in the simulation, because their copies would hide the
    /// imbalance of the other tables.
    fn row_load(&self, state: &[usize]) -> Option<Load> {
        let mut load = Load::default();
        let mut known = 0.0;
        for (at, table) in self.space.profile.tables.iter().enumerate() {
            let rows = table.rows.unwrap_or(0) as f64;
            if let Some(key) = self.key(state, at) {
                load.population += rows;
                if let Some(distinct) = key.distribution.distinct {
                    known += rows;
                    self.add_rows(&mut load, key, rows, distinct);
                }
            } else if self.choice(state, at).placement == Placement::Unsharded {
                load.first_shard += rows;
            }
        }
        load.total = load.population + load.first_shard;
        (load.population > 0.0 && known >= MIN_KNOWN_SHARE * load.population).then_some(load)
    }

    fn add_rows(&self, load: &mut Load, key: &Key, rows: f64, distinct: f64) {
        let (mut rest, mut unlisted) = (rows, distinct);
        if let (Some(stats), [_]) = (&self.space.profile.column(key.origin).stats, &key.names[..]) {
            let common = stats.common_values.iter().map(|it| (it.0.as_str(), it.1));
            for (value, share) in common.chain([("NULL", stats.null_share)]) {
                *load.values.entry((key.group, hash_literal(value))).or_default() += rows * share;
                rest -= rows * share;
            }
            unlisted -= stats.common_values.len() as f64;
        }
        let (rest, unlisted) = (rest.max(0.0), unlisted.max(1.0));
        *load.tails.entry(key.group).or_default() += rest / libm::sqrt(unlisted);
        load.largest_unlisted = load.largest_unlisted.max(rest / unlisted);
    }

    /// The distribution of the sampled calls; `None` without a log.
    fn call_load(&self, state: &[usize], shards_per_call: f64) -> Option<Load> {
        let profile = &self.space.profile;
        let mut load = Load::default();
        let calls = profile.sample.iter().copied().flatten();
        for call in
            calls.filter(|it| profile.input.workload.is_traced && profile.shape(it).is_some())
        {
            let (mut values, mut uses_first_shard) = (BTreeSet::new(), false);
            for touch in touches(self.space, call) {
                let table = touch.access.table;
                uses_first_shard |= self.choice(state, table).placement == Placement::Unsharded;
                if let Some(key) = self.key(state, table) {
                    values.extend(
                        touch.key_values(key).into_iter().flatten().map(|it| (key.group, it)),
                    );
                }
            }
            values.into_iter().for_each(|it| *load.values.entry(it).or_default() += 1.0);
            load.first_shard += f64::from(uses_first_shard);
            load.population += 1.0;
        }
        load.total = load.population * shards_per_call;
        (load.total > 0.0).then_some(load)
    }
}

/// The weighted mean of pairs of weight and value; `None` if the total weight is zero.
pub(super) fn mean(pairs: impl Iterator<Item = (f64, f64)>) -> Option<f64> {
    let (weight, sum) = pairs.fold((0.0, 0.0), |all, it| (all.0 + it.0, all.1 + it.0 * it.1));
    (weight > 0.0).then(|| sum / weight)
}
