//! Checks that servers exist which could run a design, and searches again if they do not.
//!
//! The cost model weighs skew against routing, so a design may win although its fullest shard is
//! too much for even the largest server. No saving makes up for that. A design is *viable* unless
//! the input shows such an *overload*, and the search prefers a viable design at any cost.
//!
//! The usual cause is a tenant, since hashing cannot divide one key value. Only the tables that are
//! sharded by the tenant's key count towards its size. For example, a tenant with half of the rows
//! of every table has 20 TB of 40 TB if all tables have its key. If the largest table, with 39 TB,
//! is sharded by a finer key, the tenant's shard needs only 0.5 TB for it.
//!
//! If the best design has such a tenant, its key is ruled out and the search is repeated. The same
//! is done for large tables that are left whole. The result may scatter most calls, so it counts
//! only if its servers can also bear that traffic.
//!
//! The parent module defines choices, states and groups.

use super::cost::{CostModel, State};
use super::ranking::Overload;
use super::size::Size;
use super::space::Key;
use super::traffic::Traffic;
use crate::model::{Placement, Target};
use crate::sizing::{Load, LoadShare};
use alloc::{collections::BTreeMap, vec::Vec};

/// The most times that the search is repeated, each time without a further cause of overload.
const MAX_RETRIES: usize = 3;

impl CostModel<'_> {
    /// Like `finalists`, but puts a viable design first if it can find one. The cheapest design
    /// stays in the result, so that the report can say why it lost.
    pub(super) fn viable_finalists(&mut self, load: &Load) -> Vec<State> {
        let original = self.finalists();
        let cheapest = &original[0];
        if self.overload(cheapest, load).is_none() {
            return original;
        }
        let mut best = cheapest.clone();
        for _ in 0..MAX_RETRIES {
            if !self.rule_out_overload(&best, load) {
                break;
            }
            let mut finalists = self.finalists();
            best.clone_from(&finalists[0]);
            if self.is_viable_substitute(&best, load) {
                finalists.retain(|state| state != cheapest);
                finalists.push(cheapest.clone());
                return finalists;
            }
        }
        for choice in self.choices.iter_mut().flatten() {
            choice.is_ruled_out = false;
        }
        // The report must not say that no design is viable while it lists one that is.
        let mut listed = original.iter().cloned().chain([self.baseline()]);
        let substitute = listed.find(|state| self.is_viable_substitute(state, load));
        let others = original.iter().filter(|&state| Some(state) != substitute.as_ref());
        substitute.iter().chain(others).cloned().collect()
    }

    fn is_viable_substitute(&self, state: &[usize], load: &Load) -> bool {
        self.is_allowed(state)
            && self.overload(state, load).is_none()
            && self.bears_traffic(state, load)
    }

    /// Rules out the choices that cause a design's overload. Returns whether there were any.
    fn rule_out_overload(&mut self, state: &[usize], load: &Load) -> bool {
        let space = self.space;
        match self.overload(state, load) {
            None | Some(Overload::EvenShare) => false,
            Some(Overload::WholeTables { .. }) => {
                self.rule_out(|table, key| key.is_none() && space.sizes[table] == Size::Large)
            }
            Some(Overload::Tenant { table, .. }) => {
                let Some(&Key { group, .. }) = self.key(state, table) else { return false };
                // The table that defines the tenants keeps the key. It has one row for each.
                self.rule_out(|table, key| {
                    key.is_some_and(|key| space.keys[table][key].group == group)
                        && space.groups[group].owner != Some(table)
                })
            }
        }
    }

    /// Rules out each choice that `is_cause` selects by its table and its `Choice::key`, unless
    /// that would leave the table without a key of its own. Returns whether any was ruled out.
    fn rule_out(&mut self, is_cause: impl Fn(usize, Option<usize>) -> bool) -> bool {
        let mut has_changed = false;
        for (table, choices) in self.choices.iter_mut().enumerate() {
            let has_other_key = choices.iter().any(|choice| {
                choice.is_allowed()
                    && choice.placement == Placement::Sharded
                    && !is_cause(table, choice.key)
            });
            for choice in choices {
                if has_other_key && choice.is_allowed() && is_cause(table, choice.key) {
                    choice.is_ruled_out = true;
                    has_changed = true;
                }
            }
        }
        has_changed
    }

    /// Whether the largest server can bear the calls of the design's busiest shard at the horizon.
    fn bears_traffic(&self, state: &[usize], load: &Load) -> bool {
        let plans: Vec<_> =
            self.statements.iter().map(|statement| self.plan(statement, state)).collect();
        self.metrics(state, &plans).saturation_throughput.is_none_or(|throughput| {
            let share = LoadShare { data: 0.0, traffic: 1.0 / throughput };
            !load.overloads_server(share, load.assumptions.growth)
        })
    }

    /// The reason why a design is not viable, if there is one.
    pub(super) fn overload(&self, state: &[usize], load: &Load) -> Option<Overload> {
        let (options, growth) = (self.space.profile.options, load.assumptions.growth);
        // Beyond the planner's range, every share would seem to be too much.
        load.required_shards()?;
        if load.overloads_server(LoadShare::default().with_rest_spread(options.shards), growth) {
            return Some(Overload::EvenShare);
        }
        // CockroachDB splits ranges as they fill, so no node has to hold a whole tenant or table.
        if options.target == Target::CockroachDb {
            return None;
        }
        let whole_tables = (0..state.len()).filter(|&table| self.key(state, table).is_none());
        let data_share = whole_tables.map(|table| self.known_data_share(table, load)).sum();
        if load.overloads_server(LoadShare { data: data_share, traffic: 0.0 }, growth) {
            return Some(Overload::WholeTables { data_share });
        }
        let traffic = self.traffic(state);
        self.hot_tables(state, &traffic, |_| true).into_iter().find_map(|table| {
            let tenant = self.tenant_load(state, self.key(state, table)?, &traffic);
            // A tenant can be isolated later, but the migration first puts it on a shared shard.
            let is_too_large = load.overloads_server(tenant.server, growth)
                || load.overloads_server(tenant.shard, 1.0);
            is_too_large.then_some(Overload::Tenant { table, share: tenant.own })
        })
    }

    /// A table's share of the bytes that the input reports, which is zero if its size is unknown.
    fn known_data_share(&self, table: usize, load: &Load) -> f64 {
        let bytes = self.space.profile.tables[table].estimated_bytes();
        bytes.zip(load.bytes).map_or(0.0, |(bytes, total)| bytes / total.max(1.0))
    }

    /// For each group of the design that has a hot value, the most important table that shows it
    /// and whose key `is_eligible`.
    pub(super) fn hot_tables(
        &self,
        state: &[usize],
        traffic: &Traffic,
        is_eligible: impl Fn(&Key) -> bool,
    ) -> Vec<usize> {
        let shards = self.space.profile.shards();
        let mut by_group: BTreeMap<usize, usize> = BTreeMap::new();
        for table in 0..state.len() {
            if let Some(key) = self.key(state, table)
                && key.backfill.is_none()
                && is_eligible(key)
                && (self.space.hot_value_share(key).is_some() || traffic.has_hot_value(key, shards))
            {
                let chosen = by_group.entry(key.group).or_insert(table);
                if self.importance(table) >= self.importance(*chosen) {
                    *chosen = table;
                }
            }
        }
        by_group.into_values().collect()
    }
}
