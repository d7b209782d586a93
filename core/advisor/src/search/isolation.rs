//! Finds the tenant that is large enough to deserve a server of its own.
//!
//! Hashing cannot divide one key value, so a tenant with 45 % of the load overloads its shard and
//! slows down every tenant that shares it. One remedy is a finer key, such as the invoice instead
//! of the tenant, but then every tenant's queries scatter for the sake of one. The other is to keep
//! the key and *isolate* that tenant on a further server, which works as long as the tenant fits on
//! the largest one.
//!
//! If the input shows that the tenant fits, `table_cost` charges its key for the further server
//! instead of the skew, so that the design can win. Otherwise the skew is charged in full, but the
//! design remains a finalist, and the report says what would have to be true for it to work.
//!
//! The parent module defines groups and states.

use super::cost::{CostModel, State};
use super::distribution::excess_share;
use super::ranking::{LargeTenant, Measure};
use super::space::{Key, Space};
use super::table_cost::HARMLESS_EXCESS;
use super::traffic::Traffic;

/// A tenant that is known to fit on a server can be isolated at any time, so that can wait until it
/// has this multiple of a shard's fair share.
const MIN_FILL_TO_ISOLATE: f64 = 1.0;
/// Any other tenant counts against its key, so the user hears of isolation earlier.
const MIN_FILL_TO_OFFER: f64 = 0.5;
/// If the busiest shard keeps more of its load, other large values or unsharded tables are the
/// problem, and isolating one tenant does not solve it.
const MAX_REMAINING_LOAD: f64 = 2.0 / 3.0;

impl Space<'_> {
    /// The share of a table's rows or calls that belongs to the key's largest value, if that value
    /// is large enough to unbalance the shards.
    pub(super) fn hot_value_share(&self, key: &Key) -> Option<f64> {
        let risk = &self.profile.risks[key.origin.table][key.origin.column];
        let excess = key.distribution.excess_rows.max(key.distribution.excess_calls);
        let is_large = excess > HARMLESS_EXCESS / self.profile.shards();
        let share =
            risk.largest_row_share.into_iter().chain(risk.largest_call_share).reduce(f64::max);
        share.filter(|_| is_large && key.names.len() == 1)
    }

    /// The share of a table's recorded transactions that name the key's busiest value, if it would
    /// unbalance the shards in production and the statistics do not already show a hot value.
    pub(super) fn unconfirmed_hot_share(&self, key: &Key) -> Option<f64> {
        let risk = &self.profile.risks[key.origin.table][key.origin.column];
        let (share, shards) = (risk.largest_recorded_share?, self.profile.shards());
        let is_large = excess_share(share, risk, shards) > HARMLESS_EXCESS / shards;
        (is_large && key.columns.len() == 1 && self.hot_value_share(key).is_none()).then_some(share)
    }

    /// Like `hot_value_share`, but only if the value is a tenant that the target could isolate.
    fn large_tenant_share(&self, key: &Key) -> Option<f64> {
        self.hot_value_share(key).filter(|_| self.has_movable_tenants(key))
    }

    /// Whether the key's values are tenants, and the target can place one of them.
    fn has_movable_tenants(&self, key: &Key) -> bool {
        !key.is_optional && self.is_entity(key) && self.profile.abilities().isolates_tenants
    }

    /// Whether the key has a large tenant that is known to fit on one server.
    pub(super) fn can_isolate(&self, key: &Key) -> bool {
        let limit = self.profile.outlook.one_server_share;
        self.large_tenant_share(key).is_some_and(|share| share <= limit)
    }
}

impl CostModel<'_> {
    /// The design that shards by the key with the most important large tenant wherever it can, and
    /// otherwise resembles `best`. Returns `None` if it has no tenant worth isolating.
    pub(super) fn isolating_design(&self, best: &State) -> Option<State> {
        let space = self.space;
        // A tenant is shared by several tables. Sharding one table by a hot column gains little.
        let shared_groups =
            (0..space.groups.len()).filter(|&group| space.groups[group].reach > 1.0);
        let tenant_load = |group: usize| -> f64 {
            let loads = space.groups[group].tables.iter().filter_map(|&table| {
                Some(
                    space.large_tenant_share(space.key_in(table, group)?)? * self.importance(table),
                )
            });
            loads.sum()
        };
        let group = shared_groups
            .filter(|&group| tenant_load(group) > 0.0)
            .max_by(|&left, &right| tenant_load(left).total_cmp(&tenant_load(right)))?;
        let [held, _] = self.force_group(best.clone(), group);
        self.large_tenant(&held).is_some().then_some(held)
    }

    /// The largest tenant of a design that is worth isolating. Any of its groups may have one.
    pub(super) fn large_tenant(&self, state: &[usize]) -> Option<LargeTenant> {
        let traffic = self.traffic(state);
        let tables = self.hot_tables(state, &traffic, |key| self.space.has_movable_tenants(key));
        let tenants =
            tables.into_iter().filter_map(|table| self.tenant_to_isolate(state, &traffic, table));
        tenants.max_by(|left, right| left.relief.tenant_share.total_cmp(&right.relief.tenant_share))
    }

    /// The largest tenant in the group of `table`, if it is worth isolating.
    fn tenant_to_isolate(
        &self,
        state: &[usize],
        traffic: &Traffic,
        table: usize,
    ) -> Option<LargeTenant> {
        let (key, shards) = (self.key(state, table)?, self.space.profile.shards());
        let relief = self.isolation_relief(state, traffic, key.group)?;
        // The tenant may dominate one table and still be a small part of the whole database.
        let fits = self.space.can_isolate(key);
        let min_fill = if fits { MIN_FILL_TO_ISOLATE } else { MIN_FILL_TO_OFFER };
        let is_large = relief.tenant_share * shards > min_fill;
        // No move relieves a shard of the calls that scatter, so they do not count against it.
        let fixed = match relief.measure {
            Measure::Rows => 0.0,
            Measure::Calls => traffic.scattered_share(shards),
        };
        let helps =
            relief.busiest_after - fixed < MAX_REMAINING_LOAD * (relief.busiest_before - fixed);
        (is_large && helps).then(|| LargeTenant {
            table,
            load: self.tenant_load(state, key, traffic),
            relief,
        })
    }
}
