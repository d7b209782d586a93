//! Computes the metrics that the report shows for a design.
//!
//! The shares of the routes come straight from the routing analysis. The other metrics are
//! expectations over all hash functions. The model does not know on which shard a value lands, so
//! it treats hashing as random. For example, a call that names two keys on four shards stays on one
//! shard with probability 1/4. Skew is estimated by summing the rows or calls of each key value,
//! and then taking the larger of two effects: the random imbalance of hashing, and the heaviest
//! load that cannot be split.
//!
//! The calls that the cost model merely assumes have no part in these metrics. The parent module
//! defines groups and states, and says how reference tables and global indexes count.

use super::cost::CostModel;
use super::distribution::hash_imbalance;
use super::fanout::cross_shard_probability;
use super::ranking::{Measure, PricedPlan, Relief};
use super::routing::StateLayout;
use super::space::{GroupValue, Key};
use super::traffic::Traffic;
use crate::model::{Metrics, Placement, Route};
use alloc::collections::BTreeMap;
use shardlab_routing::{Transaction, values::hash_literal};

/// The least share of the rows whose keys need statistics before skew is estimated.
const MIN_KNOWN_SHARE: f64 = 0.9;

/// Accumulates a weighted mean.
#[derive(Default)]
pub(super) struct Mean {
    weight: f64,
    weighted_sum: f64,
}

impl Mean {
    pub(super) fn add(&mut self, weight: f64, value: f64) {
        self.weight += weight;
        self.weighted_sum += weight * value;
    }

    /// Returns `None` if nothing of any weight was added.
    pub(super) fn get(&self) -> Option<f64> {
        (self.weight > 0.0).then(|| self.weighted_sum / self.weight)
    }
}

/// Rows or calls, by where they go. A key value is *listed* if the statistics or the log name it.
#[derive(Default)]
pub(super) struct Load {
    /// The sum over all shards, including the load that spreads evenly.
    total: f64,
    /// The load of the unsharded tables.
    first_shard: f64,
    /// The load of each listed value.
    listed: BTreeMap<GroupValue, f64>,
    /// By group, the square root of the sum of the squared loads of the unlisted values. That is
    /// the load of a single value which would cause the same imbalance as all of them.
    unlisted: BTreeMap<usize, f64>,
    /// By group, the mean load of an unlisted value, summed over the group's tables.
    unlisted_mean: BTreeMap<usize, f64>,
    /// The number of rows or calls, to which all shares are relative. It is less than `total` if
    /// calls reach several shards.
    population: f64,
}

impl Load {
    /// The distribution of the sampled calls; `None` without a log.
    pub(super) fn of_calls(traffic: &Traffic) -> Option<Self> {
        let listed = traffic.values.iter().map(|(&value, calls)| (value, calls.concentrated));
        let total = traffic.sampled_calls * traffic.shards_per_call;
        (total > 0.0).then(|| Self {
            total,
            first_shard: traffic.first_shard_calls,
            listed: listed.collect(),
            population: traffic.sampled_calls,
            ..Self::default()
        })
    }

    /// The load of the heaviest key value.
    fn largest_value(&self) -> f64 {
        self.listed.values().chain(self.unlisted_mean.values()).copied().fold(0.0, f64::max)
    }

    /// The heaviest value's share of the population; `None` if no value has any load.
    fn largest_tenant_share(&self) -> Option<f64> {
        let largest = self.largest_value();
        (largest > 0.0).then(|| largest / self.population)
    }

    /// The share of the population that the busiest shard holds or receives.
    pub(super) fn busiest_share(&self, shards: f64) -> f64 {
        if self.total > 0.0 {
            self.skew(shards) * self.total / shards / self.population
        } else {
            0.0
        }
    }

    /// The same share once a listed value has moved to a further server.
    fn busiest_share_without(mut self, tenant: GroupValue, shards: f64) -> f64 {
        self.total -= self.listed.remove(&tenant).unwrap_or(0.0);
        self.busiest_share(shards)
    }

    /// The expected ratio of the fullest shard's load to the mean.
    fn skew(&self, shards: f64) -> f64 {
        let loads = self.listed.values().chain(self.unlisted.values());
        let squared_shares: f64 =
            loads.map(|load| load / self.total).map(|share| share * share).sum();
        let by_hashing = hash_imbalance(squared_shares, shards);
        // The shard with the heaviest indivisible load also gets its even share of the rest. If
        // that load is a share s of the total on k shards, the shard has s + (1 - s) / k, which
        // exceeds the mean of 1 / k by (k - 1) * s times the mean.
        let indivisible = self.largest_value().max(self.first_shard);
        let by_indivisible = (shards - 1.0) * indivisible / self.total;
        1.0 + by_hashing.max(by_indivisible)
    }
}

impl CostModel<'_> {
    /// The estimates for a design. `plans` has one entry for each of the model's statements.
    pub(super) fn metrics(&self, state: &[usize], plans: &[PricedPlan]) -> Metrics {
        let shards = self.space.profile.shards();
        let per_call = |value: &dyn Fn(&PricedPlan) -> f64| {
            let mut mean = Mean::default();
            for (statement, plan) in self.statements.iter().zip(plans) {
                mean.add(statement.share, value(plan));
            }
            mean.get()
        };
        let share_of = |route: Route| per_call(&|plan| f64::from(plan.present_route() == route));
        let routes = Route::ALL.into_iter().filter_map(|route| Some((route, share_of(route)?)));
        let shards_per_call = per_call(&|plan| plan.shards);
        let first_shard_share = per_call(&|plan| f64::from(plan.uses_first_shard)).unwrap_or(0.0);

        let rows = self.row_load(state);
        let traffic = self.traffic(state);
        let row_share = rows.as_ref().and_then(Load::largest_tenant_share);
        let largest_tenant_share =
            row_share.into_iter().chain(traffic.largest_share()).reduce(f64::max);
        let load_skew = Load::of_calls(&traffic).map(|load| load.skew(shards));
        Metrics {
            single_shard_share: share_of(Route::OneShard),
            scatter_share: share_of(Route::Scatter),
            routes: routes.filter(|(_, share)| *share > 0.0).collect(),
            shards_per_call,
            cross_shard_share: self.cross_shard_share(state),
            data_skew: rows.map(|load| load.skew(shards)),
            load_skew,
            largest_tenant_share,
            saturation_throughput: shards_per_call
                .map(|_| self.throughput(state, &traffic, first_shard_share)),
        }
    }

    /// The rate of calls at which the busiest shard saturates, as a multiple of one server's. If a
    /// shard sees a quarter of the calls, the cluster takes four times as many as one server.
    ///
    /// A tenant that the design isolates is left out, since its server is sized separately.
    fn throughput(&self, state: &[usize], traffic: &Traffic, first_shard_share: f64) -> f64 {
        let (shards, shards_per_call) = (self.space.profile.shards(), traffic.shards_per_call);
        // The share of all calls that the busiest shard sees. A call may reach several shards, so
        // the shares of all shards add up to `shards_per_call`, and not to 1.
        let busiest_shard_share = match Load::of_calls(traffic) {
            // Without a log, the only known imbalance is that of the unsharded tables.
            None => first_shard_share + (shards_per_call - first_shard_share) / shards,
            Some(load) => {
                let tenant = self.large_tenant(state);
                let isolated = tenant.and_then(|tenant| self.key(state, tenant.table));
                let relief = isolated.and_then(|key| self.call_relief(traffic, key.group));
                relief.map_or_else(|| load.busiest_share(shards), |relief| relief.busiest_after)
            }
        };
        // The tenant may have nearly all calls, but no cluster outperforms the sum of its servers.
        (1.0 / busiest_shard_share).clamp(1.0, shards)
    }

    /// The expected share of the sampled transactions that span shards; `None` without a log.
    fn cross_shard_share(&self, state: &[usize]) -> Option<f64> {
        let profile = &self.space.profile;
        if !profile.is_traced() {
            return None;
        }
        let layout = StateLayout { model: self, state };
        let router = layout.router();
        let mut mean = Mean::default();
        for calls in &profile.sample {
            let mut transaction = Transaction::default();
            let mut uses_tables = false;
            for call in *calls {
                let Some(shape) = profile.shape(call) else { continue };
                transaction.add(&router, shape, &router.plan(shape), &call.arguments);
                uses_tables |= !shape.accesses.is_empty();
            }
            mean.add(
                f64::from(uses_tables),
                cross_shard_probability(&transaction, profile.shards()),
            );
        }
        mean.get()
    }

    /// The effect of isolating a group's largest tenant on the rows or the calls, whichever it has
    /// more of.
    pub(super) fn isolation_relief(
        &self,
        state: &[usize],
        traffic: &Traffic,
        group: usize,
    ) -> Option<Relief> {
        let reliefs =
            self.row_relief(state, group).into_iter().chain(self.call_relief(traffic, group));
        reliefs.max_by(|left, right| left.tenant_share.total_cmp(&right.tenant_share))
    }

    /// Returns `None` if the statistics list no value of the group.
    fn row_relief(&self, state: &[usize], group: usize) -> Option<Relief> {
        let (load, shards) = (self.row_load(state)?, self.space.profile.shards());
        let values = load.listed.iter().filter(|(value, _)| value.group == group);
        let (&tenant, &rows) = values.max_by(|left, right| left.1.total_cmp(right.1))?;
        Some(Relief {
            measure: Measure::Rows,
            tenant_share: rows / load.population,
            busiest_before: load.busiest_share(shards),
            busiest_after: load.busiest_share_without(tenant, shards),
        })
    }

    /// Returns `None` if the log shows no value of the group.
    fn call_relief(&self, traffic: &Traffic, group: usize) -> Option<Relief> {
        let (load, shards) = (Load::of_calls(traffic)?, self.space.profile.shards());
        let (tenant, calls) = traffic.busiest_value(group)?;
        Some(Relief {
            measure: Measure::Calls,
            tenant_share: calls.own / load.population,
            busiest_before: load.busiest_share(shards),
            busiest_after: load.busiest_share_without(tenant, shards),
        })
    }

    /// The distribution of rows; `None` if too few of the sharded rows have key statistics.
    /// Reference tables are left out, as in the simulation, because their copies would hide the
    /// imbalance of the other tables.
    fn row_load(&self, state: &[usize]) -> Option<Load> {
        let mut load = Load::default();
        let (mut sharded_rows, mut rows_with_statistics) = (0.0_f64, 0.0_f64);
        for (table, definition) in self.space.profile.tables.iter().enumerate() {
            let rows = definition.rows.unwrap_or(0) as f64;
            if let Some(key) = self.key(state, table) {
                sharded_rows += rows;
                if let Some(distinct) = key.distribution.distinct {
                    rows_with_statistics += rows;
                    self.add_rows(&mut load, key, rows, distinct);
                }
            } else if self.choice(state, table).placement == Placement::Unsharded {
                load.first_shard += rows;
            }
        }
        load.total = sharded_rows + load.first_shard;
        load.population = load.total;
        let is_known = rows_with_statistics >= MIN_KNOWN_SHARE * sharded_rows;
        (sharded_rows > 0.0 && is_known).then_some(load)
    }

    /// Adds the rows of one table, whose key has `distinct` values. The most common values and NULL
    /// get their known shares, and the remaining rows are divided evenly among the other values.
    fn add_rows(&self, load: &mut Load, key: &Key, rows: f64, distinct: f64) {
        let (mut unlisted_rows, mut unlisted_values) = (rows, distinct);
        // The common values of one column say nothing about those of a composite key.
        if key.names.len() == 1
            && let Some(stats) = &self.space.profile.column(key.origin).stats
        {
            let common =
                stats.common_values.iter().map(|common| (common.text.as_str(), common.share));
            for (text, share) in common.chain([("NULL", stats.null_share)]) {
                let value = GroupValue { group: key.group, hash: hash_literal(text) };
                *load.listed.entry(value).or_default() += rows * share;
                unlisted_rows -= rows * share;
            }
            unlisted_values -= stats.common_values.len() as f64;
        }
        let (unlisted_rows, unlisted_values) = (unlisted_rows.max(0.0), unlisted_values.max(1.0));
        // For n equal values with r rows in all, the root of the sum of squares is r / sqrt(n). The
        // tables of a group have the same values, so a second table makes each value heavier
        // instead of adding values. That is why the roots are added, and not their squares.
        *load.unlisted.entry(key.group).or_default() += unlisted_rows / libm::sqrt(unlisted_values);
        *load.unlisted_mean.entry(key.group).or_default() += unlisted_rows / unlisted_values;
    }
}
