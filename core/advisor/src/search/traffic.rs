//! Attributes the logged calls to the values of a design's shard keys.
//!
//! Every figure about a tenant's calls comes from this one estimate. Counting only the calls that
//! give the tenant's key would miss many of them, because an ORM names the tenant once and then
//! follows IDs. A call on a table of a group therefore belongs to:
//!
//! 1. the values that it gives to the table's key;
//! 2. otherwise, the value that its transaction names, if there is exactly one;
//! 3. otherwise, the frequent values, in proportion to their calls under the first two rules.
//!
//! For example, a transaction reads the orders of shop 7, and then updates one order by its ID.
//! Both calls belong to shop 7. Only the first one loads that shop's shard more than the others,
//! however, since the second goes to every shard. The *concentration* of a call measures this. It
//! is 1 for a call to one shard and 0 for a scatter. A call to m of k shards has (k - m) / (k - 1),
//! because it is as heavy as that mixture of the two.
//!
//! The calls of a recording are not attributed, since its values may be a few test fixtures. The
//! figures about tenants then rest on statistics alone, as they do without a log.
//!
//! The parent module defines groups and states.

use super::cost::CostModel;
use super::metrics::Mean;
use super::profile::is_unique;
use super::space::{GroupValue, Key};
use super::table_cost::HARMLESS_EXCESS;
use super::transactions::{KeyValues, SampledAccess, sampled_accesses};
use crate::access::Operation;
use crate::model::{Call, Placement};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{vec, vec::Vec};

/// A value that fewer transactions name may lead by chance, so the third rule gives it nothing.
const MIN_FREQUENT_TRANSACTIONS: usize = 10;
/// A value is not called hot on the evidence of fewer transactions.
const MIN_HOT_TRANSACTIONS: usize = 30;
/// Under the third rule, an attributed call stands for at most this many others. A few calls that
/// give a key say little about a large number that do not.
const MAX_EXTRAPOLATION: f64 = 3.0;
/// The attributed calls that it takes to show a value's share of a group, and of a single table.
const MIN_GROUP_CALLS: f64 = 30.0;
const MIN_TABLE_CALLS: f64 = 100.0;

/// The calls of a workload under one design.
#[derive(Default)]
pub(super) struct Traffic {
    /// The mean number of shards that a call touches.
    pub shards_per_call: f64,
    /// The number of understood calls in the sample; zero without a server's log.
    pub sampled_calls: f64,
    /// The sampled calls that use an unsharded table.
    pub first_shard_calls: f64,
    pub values: BTreeMap<GroupValue, ValueCalls>,
    groups: BTreeMap<usize, GroupCalls>,
    tables: BTreeMap<usize, TableCalls>,
}

/// The sampled calls that belong to one key value.
#[derive(Clone, Copy, Default)]
pub(super) struct ValueCalls {
    /// The calls on the tables of the value's group.
    pub own: f64,
    /// The sum of the concentrations of those calls.
    pub concentrated: f64,
    /// The further calls of the value's transactions, which use only other tables.
    pub elsewhere: f64,
    transactions: usize,
}

/// The sampled calls on the tables of one group.
#[derive(Default)]
struct GroupCalls {
    /// The calls that the first two rules attribute.
    attributed: f64,
    /// The other calls, and the sum of their concentrations.
    unattributed: f64,
    unattributed_concentration: f64,
}

/// The calls on one table that the first two rules attribute.
#[derive(Default)]
struct TableCalls {
    total: f64,
    by_value: BTreeMap<u64, f64>,
}

/// The hashes of some key values, by group.
type ValuesByGroup = BTreeMap<usize, BTreeSet<u64>>;

/// The use that one call makes of the tables of one group.
#[derive(Default)]
struct GroupUse {
    tables: BTreeSet<usize>,
    /// The hashes of the values that the call gives to their keys.
    values: BTreeSet<u64>,
}

impl Traffic {
    /// The value of a group that has the most calls; `None` if the log shows none.
    pub(super) fn busiest_value(&self, group: usize) -> Option<(GroupValue, ValueCalls)> {
        let values =
            self.values.range(GroupValue { group, hash: 0 }..=GroupValue { group, hash: u64::MAX });
        let busiest = values.max_by(|left, right| left.1.own.total_cmp(&right.1.own));
        busiest.map(|(&value, &calls)| (value, calls))
    }

    /// Whether one value has so many calls that it unbalances the shards. This is the test of
    /// `Space::hot_value_share`, but for the whole group and with the calls that lack the key.
    pub(super) fn has_hot_value(&self, key: &Key, shards: f64) -> bool {
        let Some((value, calls)) = self.busiest_value(key.group) else { return false };
        let even_share = 1.0 / key.distribution.distinct.unwrap_or(shards);
        let excess = self.share_of_group(value).map_or(0.0, |share| share - even_share);
        key.names.len() == 1
            && calls.transactions >= MIN_HOT_TRANSACTIONS
            && excess > HARMLESS_EXCESS / shards
    }

    /// The largest share of all calls that belongs to one value of any group.
    pub(super) fn largest_share(&self) -> Option<f64> {
        self.values.values().map(|calls| calls.own / self.sampled_calls).reduce(f64::max)
    }

    /// A value's share of the calls on its group; `None` if too few of them are attributed.
    pub(super) fn share_of_group(&self, value: GroupValue) -> Option<f64> {
        let group = self.groups.get(&value.group)?;
        let share = self.values.get(&value)?.own / (group.attributed + group.unattributed);
        (group.attributed >= MIN_GROUP_CALLS).then_some(share)
    }

    /// A value's share of the calls on one table; `None` if too few of them are attributed.
    pub(super) fn share_of_table(&self, value: GroupValue, table: usize) -> Option<f64> {
        let calls = self.tables.get(&table).filter(|calls| calls.total >= MIN_TABLE_CALLS)?;
        Some(calls.by_value.get(&value.hash).map_or(0.0, |own| own / calls.total))
    }

    /// The share of all calls that reaches a shard whichever tenants it holds.
    pub(super) fn scattered_share(&self, shards: f64) -> f64 {
        1.0 - concentration(self.shards_per_call, shards)
    }

    /// Counts one call on the tables of a group for the values in `used`, which may be none.
    fn add(&mut self, group: usize, used: &GroupUse, concentration: f64) {
        let totals = self.groups.entry(group).or_default();
        if used.values.is_empty() {
            totals.unattributed += 1.0;
            totals.unattributed_concentration += concentration;
            return;
        }
        totals.attributed += 1.0;
        for &hash in &used.values {
            let calls = self.values.entry(GroupValue { group, hash }).or_default();
            calls.own += 1.0;
            calls.concentrated += concentration;
        }
        for &table in &used.tables {
            let calls = self.tables.entry(table).or_default();
            calls.total += 1.0;
            for &hash in &used.values {
                *calls.by_value.entry(hash).or_default() += 1.0;
            }
        }
    }

    /// Applies the third rule of the module's documentation.
    fn extrapolate(&mut self) {
        for (value, calls) in &mut self.values {
            if let Some(group) = self.groups.get(&value.group)
                && calls.transactions >= MIN_FREQUENT_TRANSACTIONS
                && group.attributed > 0.0
                && group.unattributed > 0.0
            {
                let covered = (MAX_EXTRAPOLATION * group.attributed / group.unattributed).min(1.0);
                let part = covered * calls.own / group.attributed;
                calls.own += part * group.unattributed;
                calls.concentrated += part * group.unattributed_concentration;
            }
        }
    }
}

/// The concentration of a call that touches `touched` of all `shards`.
fn concentration(touched: f64, shards: f64) -> f64 {
    ((shards - touched) / (shards - 1.0)).clamp(0.0, 1.0)
}

/// The only element of a set; `None` if it has none or several.
fn only_value(values: &BTreeSet<u64>) -> Option<u64> {
    values.first().copied().filter(|_| values.len() == 1)
}

impl CostModel<'_> {
    /// Attributes the sampled calls to the key values of a design.
    pub(super) fn traffic(&self, state: &[usize]) -> Traffic {
        let profile = &self.space.profile;
        let mut concentrations = vec![0.0; profile.analysis.shapes.len()];
        let mut shards_per_call = Mean::default();
        for statement in &self.statements {
            let touched = self.plan(statement, state).shards;
            concentrations[statement.template] = concentration(touched, profile.shards());
            shards_per_call.add(statement.share, touched);
        }
        let shards_per_call = shards_per_call.get().unwrap_or(1.0);
        let mut traffic = Traffic { shards_per_call, ..Traffic::default() };
        if profile.is_traced() && !profile.input.workload.has_recorded_sample {
            let keys = (0..state.len()).filter_map(|table| self.key(state, table));
            let groups: BTreeSet<usize> = keys.map(|key| key.group).collect();
            for calls in &profile.sample {
                let named = self.named_values(state, &groups, calls);
                self.add_transaction(&mut traffic, state, calls, &named, &concentrations);
            }
            traffic.extrapolate();
        }
        traffic
    }

    /// The values of `groups` that a transaction names. A table can name a tenant even if the
    /// design shards it by another key.
    fn named_values(
        &self,
        state: &[usize],
        groups: &BTreeSet<usize>,
        calls: &[Call],
    ) -> ValuesByGroup {
        let mut named = ValuesByGroup::new();
        for sampled in calls.iter().flat_map(|call| sampled_accesses(self.space, call)) {
            let table = sampled.access.table;
            let chosen = self.key(state, table);
            let is_in_other_group = |key: &&Key| {
                groups.contains(&key.group) && chosen.is_none_or(|chosen| chosen.group != key.group)
            };
            for key in self.space.keys[table].iter().filter(is_in_other_group).chain(chosen) {
                if let KeyValues::Shown(hashes) = sampled.key_values(key) {
                    named.entry(key.group).or_default().extend(hashes);
                }
            }
        }
        named
    }

    /// Applies the first two rules to one transaction. `concentrations` is indexed by template.
    fn add_transaction(
        &self,
        traffic: &mut Traffic,
        state: &[usize],
        calls: &[Call],
        named: &ValuesByGroup,
        concentrations: &[f64],
    ) {
        for (&group, hashes) in named {
            for &hash in hashes {
                traffic.values.entry(GroupValue { group, hash }).or_default().transactions += 1;
            }
        }
        for call in calls.iter().filter(|call| self.space.profile.shape(call).is_some()) {
            let accesses = sampled_accesses(self.space, call);
            let is_unsharded = |sampled: &SampledAccess<'_>| {
                self.choice(state, sampled.access.table).placement == Placement::Unsharded
            };
            traffic.sampled_calls += 1.0;
            traffic.first_shard_calls += f64::from(accesses.iter().any(is_unsharded));

            let mut by_group = self.group_uses(state, &accesses);
            for (&group, hashes) in named {
                let Some(hash) = only_value(hashes) else { continue };
                if let Some(used) = by_group.get_mut(&group) {
                    used.values.insert(hash);
                } else {
                    traffic.values.entry(GroupValue { group, hash }).or_default().elsewhere += 1.0;
                }
            }
            for (&group, used) in &by_group {
                traffic.add(group, used, concentrations[call.template]);
            }
        }
    }

    /// By group, the use that the accesses of one call make of it.
    fn group_uses(
        &self,
        state: &[usize],
        accesses: &[SampledAccess<'_>],
    ) -> BTreeMap<usize, GroupUse> {
        let mut by_group: BTreeMap<usize, GroupUse> = BTreeMap::new();
        for sampled in accesses {
            let table = sampled.access.table;
            let Some(key) = self.key(state, table) else { continue };
            let values = match sampled.key_values(key) {
                KeyValues::Shown(hashes) => hashes,
                _ if self.creates_value(sampled, key) => continue,
                _ => Vec::new(),
            };
            let used = by_group.entry(key.group).or_default();
            used.tables.insert(table);
            used.values.extend(values);
        }
        by_group
    }

    /// Whether an access inserts a row with a unique key, which no existing value can own.
    fn creates_value(&self, sampled: &SampledAccess<'_>, key: &Key) -> bool {
        let table = &self.space.profile.tables[sampled.access.table];
        sampled.access.operation == Operation::Insert
            && key.columns.iter().any(|&column| is_unique(table, column))
    }
}
