//! The costs that depend on the placement of one table alone.
//!
//! Routing alone would favor bad designs: if every table is unsharded, every call touches one
//! shard. These costs are the counterweight. An unsharded table pays for loading the first shard, a
//! reference table for its copies and growth, and a sharded table for its key's skew, risks and
//! migration. They are computed once for each choice, before the search starts. Reference tables
//! are priced in `reference_cost`.
//!
//! For example, a small static `countries` table is nearly free as a reference table, whereas a
//! frequently written `orders` table is charged several scatters per call for its expected growth.
//!
//! Costs are in units of one call to one shard. Many are first stated in *scatters*, that is, as
//! multiples of the extra cost of asking every shard. A log may miss some uses of a table, so the
//! model also assumes a few lookups on each. A key's *affinity* is the share of those lookups that
//! would give the key, and the others are charged as scatters.
//!
//! Like those in `weights`, the constants here are estimates that were checked against schemas with
//! known keys. The parent module defines groups, reach, lookups and assumed calls.

use super::distribution::hash_imbalance;
use super::names;
use super::profile::is_unique;
use super::roles::Role;
use super::space::{Key, Space};
use super::weights;
use crate::access::ColumnId;
use alloc::{string::String, vec::Vec};
use core::ops::AddAssign;

/// The share of the assumed calls that look up rows. The others are joins, which `cost` prices.
const ASSUMED_LOOKUP_SHARE: f64 = 0.5;

// The weights of the four signs that lookups give a key. They add up to 1.
const AFFINITY_OF_REACH: f64 = 0.75;
const AFFINITY_OF_PRIMARY_KEY: f64 = 0.18;
const AFFINITY_OF_INDEX: f64 = 0.05;
const AFFINITY_OF_DIRECT_REFERENCE: f64 = 0.02;
/// A primary key of one column says less about access than the order of a composite one.
const SURROGATE_KEY_SIGNAL: f64 = 0.3;

/// A hot value below this part of a shard's capacity disappears among the others.
pub(super) const HARMLESS_EXCESS: f64 = 0.25;
/// The number of values of a lookup key, such as a status, for which there are no statistics.
const ASSUMED_LOOKUP_VALUES: f64 = 4.0;
/// The part of the imbalance that counts for an entity, whose values multiply with the data.
const GROWING_DOMAIN_DISCOUNT: f64 = 0.05;
/// The weight of an imbalance in data, relative to one in calls.
const DATA_SKEW_WEIGHT: f64 = 0.5;

/// A standalone table below this share of the data and of the calls is not worth sharding.
const NEGLIGIBLE_SHARE: f64 = 0.005;
/// The cost of a call on an unsharded table for loading the first shard, as a part of a scatter.
const FIRST_SHARD_CALL: f64 = 0.7;
/// The same for a table that is or may be large, and has a primary key to be sharded by. Keeping it
/// whole only postpones the problem, so the charge exceeds that of a scatter with a join.
const FIRST_SHARD_CALL_IF_LARGE: f64 = 2.5;

/// The parts of the cost of one choice, in the units of the objective.
#[derive(Clone, Copy, Default)]
pub(super) struct TableCost {
    /// The assumed lookups that do not give the key, or the assumed writes to a reference table.
    pub assumed: f64,
    /// The imbalance of rows and calls among the shards.
    pub skew: f64,
    /// The copies of a reference table, or the upkeep of global indexes.
    pub storage: f64,
    /// The effort of changing the schema for the key.
    pub migration: f64,
    /// The key's hazards, such as being mutable or personal.
    pub risk: f64,
}

impl TableCost {
    pub(super) fn total(&self) -> f64 {
        self.assumed + self.skew + self.storage + self.migration + self.risk
    }
}

impl AddAssign for TableCost {
    fn add_assign(&mut self, other: Self) {
        self.assumed += other.assumed;
        self.skew += other.skew;
        self.storage += other.storage;
        self.migration += other.migration;
        self.risk += other.risk;
    }
}

/// Computes the `TableCost` of each choice.
pub(super) struct Pricer<'a> {
    pub space: &'a Space<'a>,
    /// By table, the reach of the widest group of the table or of one of its children. It is at
    /// least 1, and exactly 1 if none of them has a required key that another table shares.
    pub nearby_reach: Vec<f64>,
}

impl<'a> Pricer<'a> {
    pub(super) fn new(space: &'a Space<'a>) -> Self {
        let mut nearby_reach: Vec<f64> =
            (0..space.keys.len()).map(|table| space.widest_reach(table)).collect();
        for (child, links) in space.profile.links.iter().enumerate() {
            for link in links {
                nearby_reach[link.parent] =
                    nearby_reach[link.parent].max(space.widest_reach(child));
            }
        }
        Self { space, nearby_reach }
    }

    /// The cost of sharding the table by `key`, with a number of global indexes.
    pub(super) fn sharded(&self, table: usize, key: &Key, index_count: usize) -> TableCost {
        TableCost {
            assumed: self.assumed_lookups(table) * (1.0 - self.affinity(table, key)),
            skew: self.skew(table, key),
            storage: weights::INDEX_UPKEEP * index_count as f64,
            migration: self.migration(table, key),
            risk: self.risk(table, key),
        }
    }

    /// The extra cost of the table's assumed lookups if all of them scatter.
    fn assumed_lookups(&self, table: usize) -> f64 {
        let profile = &self.space.profile;
        ASSUMED_LOOKUP_SHARE * profile.assumed_weight(table) * profile.scatter_cost()
    }

    /// The share of the assumed lookups that give the key. Requests are assumed to concern the
    /// entity that most tables belong to, and to use the indexes. Each sign ranges from 0 to 1.
    fn affinity(&self, table: usize, key: &Key) -> f64 {
        let definition = &self.space.profile.tables[table];
        // The key's group is compared with the widest one that this table or a child could join.
        let group = &self.space.groups[key.group];
        // A lookup's group has no reach, but its identifier still suits the lookup table itself.
        let reach = if group.owner == Some(table) { group.reach.max(1.0) } else { group.reach };
        let relative_reach = if key.is_optional { 0.0 } else { reach / self.nearby_reach[table] };
        let leads_primary_key = match definition.primary_key() {
            columns if !columns.starts_with(&key.names) => 0.0,
            [_] => SURROGATE_KEY_SIGNAL,
            _ => 1.0,
        };
        let leads_index =
            definition.indexes.iter().any(|index| index.columns.starts_with(&key.names));
        AFFINITY_OF_REACH * relative_reach
            + AFFINITY_OF_PRIMARY_KEY * leads_primary_key
            + AFFINITY_OF_INDEX * f64::from(leads_index)
            + AFFINITY_OF_DIRECT_REFERENCE * self.directness(table, key)
    }

    /// How directly a key of one column refers to a parent. The result is 1 if the column is a
    /// whole reference, 1/2 if it is half of one such as `(tenant_id, order_id)`, and 0 if it
    /// refers to nothing. The direct reference is likelier to name the entity that owns the row.
    fn directness(&self, table: usize, key: &Key) -> f64 {
        let [column] = key.columns[..] else { return 0.0 };
        let references = self.space.profile.links[table].iter().filter(|link| link.uses(column));
        references.map(|link| 1.0 / link.columns.len() as f64).fold(0.0, f64::max)
    }

    /// Charges for a hot value and for having too few values, once by the table's share of the
    /// calls and once by its share of the data. A value with many rows is assumed to get as many
    /// calls.
    fn skew(&self, table: usize, key: &Key) -> f64 {
        let profile = &self.space.profile;
        let harmless = HARMLESS_EXCESS / profile.shards();
        // A value with a share x of the load raises its shard by about x * (shards - 1) times the
        // mean. That factor is also the extra cost of a scatter.
        // A tenant that fits on a server of its own costs no more than that server.
        let limit = if self.space.can_isolate(key) { weights::ISOLATED_TENANT } else { 1.0 };
        let hot_value =
            |excess: f64| profile.scatter_cost() * (excess - harmless).clamp(0.0, limit);
        let few_values = self.imbalance_of_few_values(key);
        let excess_rows = key.distribution.excess_rows;
        let excess_calls = key.distribution.excess_calls.max(self.hot_row_excess(table));
        let call_skew = hot_value(excess_rows.max(excess_calls)) + few_values;
        let data_skew = hot_value(excess_rows) + few_values;
        profile.weight(table) * call_skew
            + DATA_SKEW_WEIGHT * self.space.data_shares[table] * data_skew
    }

    /// The excess calls of the table's busiest row, as shown by a hot value of a unique column.
    ///
    /// That row is on one shard under every key. Without this floor, a key that no statement gives
    /// would seem to spread the calls evenly, only because the log shows none of its values.
    fn hot_row_excess(&self, table: usize) -> f64 {
        let profile = &self.space.profile;
        let identifiers = self.space.keys[table].iter().filter(
            |key| matches!(key.columns[..], [column] if is_unique(&profile.tables[table], column)),
        );
        identifiers.map(|key| key.distribution.excess_calls).fold(0.0, f64::max)
    }

    /// The imbalance from hashing a limited number of equally large values; zero if that number is
    /// unknown.
    fn imbalance_of_few_values(&self, key: &Key) -> f64 {
        let (profile, group) = (&self.space.profile, &self.space.groups[key.group]);
        let shards = profile.shards();
        // Addresses classify rows as a status does, but there may be any number of them.
        let is_short_list = group.owner.is_none_or(|owner| self.space.sizes[owner].allows_copies());
        let assumed = (group.is_lookup && is_short_list).then_some(ASSUMED_LOOKUP_VALUES);
        let Some(distinct) = group.distinct.or(assumed) else { return 0.0 };
        if !self.space.is_entity(key) {
            return hash_imbalance(1.0 / distinct, shards);
        }
        // An entity is expected to outgrow its imbalance, unless it cannot even fill each shard.
        let grown = distinct * profile.outlook.growth;
        let discount = if grown < shards { 1.0 } else { GROWING_DOMAIN_DISCOUNT };
        discount * hash_imbalance(1.0 / grown, shards)
    }

    fn migration(&self, table: usize, key: &Key) -> f64 {
        let profile = &self.space.profile;
        let primary_key = profile.tables[table].primary_key();
        let mut effort: f64 = 0.0;
        if key.backfill.is_some() {
            effort += weights::BACKFILL;
        }
        if key.names.iter().any(|name| !primary_key.contains(name)) {
            effort += weights::WIDENED_PRIMARY_KEY;
        }
        let further_columns = key.columns.iter().skip(1).map(|&column| ColumnId { table, column });
        if further_columns.chain([key.origin]).any(|id| !profile.column(id).not_null) {
            effort += weights::NULLABLE_KEY;
        }
        if key.names.len() > 1 {
            effort += weights::COMPOSITE_KEY;
        }
        profile.weight(table) * effort
    }

    /// Charges for the key's hazards, and for being a mere attribute, such as a title.
    fn risk(&self, table: usize, key: &Key) -> f64 {
        let profile = &self.space.profile;
        let hazards: f64 = self.space.hazards(key).iter().map(|hazard| hazard.cost).sum();
        let primary_key = profile.tables[key.origin.table].primary_key();
        let is_identifier =
            |name: &String| names::is_identifier(name) || primary_key.contains(name);
        let is_attribute = !self.space.is_entity(key) && !key.names.iter().any(is_identifier);
        let attribute = if is_attribute { weights::ATTRIBUTE_KEY } else { 0.0 };
        profile.weight(table) * profile.scatter_cost() * (hazards + attribute)
    }

    /// The cost of leaving the table unsharded, so that the first shard takes all its rows and
    /// calls.
    pub(super) fn unsharded(&self, table: usize) -> TableCost {
        let profile = &self.space.profile;
        // A migration tool's own table costs nothing on the first shard. Its calls in a recording
        // of tests would suggest otherwise, but production hardly uses it.
        if names::is_migration_history(&profile.tables[table].name) {
            return TableCost::default();
        }
        let data_share = self.space.data_shares[table];
        let call_share = profile.share(profile.usage[table].calls);
        // A small, quiet table that shares no key with others does no harm on the first shard.
        let is_standalone = self.nearby_reach[table] <= 1.0;
        let has_known_size =
            self.space.sizes[table].is_known() || profile.tables[table].rows == Some(0);
        let is_negligible = has_known_size && call_share.max(data_share) < NEGLIGIBLE_SHARE;
        // A table that can be copied for nothing is better off on every shard.
        let is_static = self.space.roles[table] == Role::Lookup || self.is_small_and_static(table);
        if is_standalone && is_negligible && !is_static {
            return TableCost::default();
        }
        let has_key = !profile.tables[table].primary_key().is_empty();
        let should_shard = has_key && !self.space.sizes[table].allows_copies();
        let call_cost = if should_shard { FIRST_SHARD_CALL_IF_LARGE } else { FIRST_SHARD_CALL };
        TableCost {
            // Without this charge, the table would seem to have the ideal key for every lookup.
            assumed: self.assumed_lookups(table),
            skew: profile.scatter_cost() * (call_cost * profile.weight(table) + data_share),
            ..TableCost::default()
        }
    }
}
