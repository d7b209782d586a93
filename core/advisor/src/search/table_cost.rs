//! The costs that depend on the placement of one table alone.
//!
//! Routing alone would favor bad designs: if every table is unsharded, every call touches one
//! shard. These costs are the counterweight. An unsharded table pays for loading the first shard, a
//! reference table for its copies and growth, and a sharded table for its key's skew, risks and
//! migration. They are computed once for each choice, before the search starts.
//!
//! For example, a small static `countries` table is nearly free as a reference table, whereas a
//! frequently written `orders` table is charged several scatters per call for its expected growth.

use super::distribution::hash_imbalance;
use super::names;
use super::roles::{Role, is_read_mostly};
use super::space::{Key, Space};
use super::weights::{self, ASSUMED_CALLS};
use crate::model::Placement;
use alloc::{string::String, vec::Vec};

/// The size at which copying a table to every shard costs as much as scattering its calls.
const LARGE_REFERENCE_BYTES: f64 = 20e9;
/// A standalone table below this share of the data and of the calls is not worth sharding.
const NEGLIGIBLE_SHARE: f64 = 0.005;
const ASSUMED_LOOKUP_VALUES: f64 = 4.0;
/// The part of the imbalance that counts for an entity, whose values multiply with the data.
const GROWING_DOMAIN_DISCOUNT: f64 = 0.05;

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

/// Computes the `TableCost` of each choice.
pub(super) struct Pricer<'a> {
    pub space: &'a Space<'a>,
    /// By table, the reach of the widest group of the table or of one of its children.
    nearby_reach: Vec<f64>,
}

impl<'a> Pricer<'a> {
    pub(super) fn new(space: &'a Space<'a>) -> Self {
        let mut nearby_reach: Vec<f64> =
            (0..space.keys.len()).map(|it| space.widest_reach(it)).collect();
        for (child, links) in space.profile.links.iter().enumerate() {
            for link in links {
                nearby_reach[link.parent] =
                    nearby_reach[link.parent].max(space.widest_reach(child));
            }
        }
        Self { space, nearby_reach }
    }

    pub(super) fn price(
        &self,
        table: usize,
        placement: Placement,
        key: Option<&Key>,
        indexes: usize,
    ) -> TableCost {
        match key {
            Some(key) => TableCost {
                assumed: self.assumed(table, 1.0 - self.affinity(table, key)),
                skew: self.skew(table, key),
                storage: weights::INDEX_UPKEEP * indexes as f64,
                migration: self.migration(table, key),
                risk: self.risk(table, key),
            },
            None if placement == Placement::Reference => self.reference(table),
            None => self.unsharded(table),
        }
    }

    /// The cost of the assumed lookups, if `scatter_share` of them scatter. Lookups are half of the
    /// assumed calls; the other half are joins along relations, which `cost` prices.
    fn assumed(&self, table: usize, scatter_share: f64) -> f64 {
        let profile = &self.space.profile;
        0.5 * profile.assumed_weight(table) * profile.scatter_cost() * scatter_share
    }

    /// The share of the assumed lookups that give the key. Requests are assumed to concern the
    /// entity that most tables belong to, and to use the indexes.
    fn affinity(&self, at: usize, key: &Key) -> f64 {
        let table = &self.space.profile.tables[at];
        let reach = self.space.groups[key.group].reach / self.nearby_reach[at];
        let reach = if key.is_optional { 0.0 } else { reach };
        let primary = match table.primary_key() {
            columns if !columns.starts_with(&key.names) => 0.0,
            // A surrogate key says less about access than the order of a composite one.
            [_] => 0.3,
            _ => 1.0,
        };
        let leads_index = table.indexes.iter().any(|it| it.columns.starts_with(&key.names));
        // A reference to the entity itself beats one that is part of a reference to another table.
        let links = self.space.profile.links[at].iter();
        let links = links.filter(|link| link.columns.iter().any(|it| key.columns == [it.0]));
        let directness = links.map(|it| 1.0 / it.columns.len() as f64).fold(0.0, f64::max);
        0.75 * reach + 0.18 * primary + 0.05 * f64::from(leads_index) + 0.02 * directness
    }

    /// Charges for a hot value and for having too few values, by the table's calls and data.
    fn skew(&self, table: usize, key: &Key) -> f64 {
        let (profile, group) = (&self.space.profile, &self.space.groups[key.group]);
        let shards = profile.shards();
        // A value below a quarter of a shard's capacity disappears among the others.
        let hot = |excess: f64| profile.scatter_cost() * (excess - 0.25 / shards).max(0.0);
        let (rows, calls) = (key.distribution.excess_rows, key.distribution.excess_calls);
        let coarse = match group.distinct.or(group.is_lookup.then_some(ASSUMED_LOOKUP_VALUES)) {
            Some(distinct) if self.space.grows(key) => {
                let distinct = distinct * profile.options.growth;
                let discount = if distinct < shards { 1.0 } else { GROWING_DOMAIN_DISCOUNT };
                discount * hash_imbalance(1.0 / distinct, shards)
            }
            Some(distinct) => hash_imbalance(1.0 / distinct, shards),
            None => 0.0,
        };
        profile.weight(table) * (hot(rows.max(calls)) + coarse)
            + 0.5 * self.data_share(table) * (hot(rows) + coarse)
    }

    fn data_share(&self, table: usize) -> f64 {
        self.space.data_shares[table]
    }

    fn migration(&self, table: usize, key: &Key) -> f64 {
        let profile = &self.space.profile;
        let primary = profile.tables[table].primary_key();
        let efforts = [
            (weights::BACKFILL, key.backfill.is_some()),
            (weights::WIDENED_PRIMARY_KEY, key.names.iter().any(|it| !primary.contains(it))),
            (weights::NULLABLE_KEY, !profile.column(key.origin).not_null),
            (weights::COMPOSITE_KEY, key.names.len() > 1),
        ];
        profile.weight(table) * efforts.iter().map(|it| it.0 * f64::from(it.1)).sum::<f64>()
    }

    fn risk(&self, table: usize, key: &Key) -> f64 {
        let profile = &self.space.profile;
        let rate: f64 = self.space.hazards(key).iter().map(|it| it.1).sum();
        let is_identifier = |it: &String| {
            names::is_identifier(it) || profile.tables[key.origin.0].primary_key().contains(it)
        };
        let is_attribute = !self.space.grows(key) && !key.names.iter().any(is_identifier);
        profile.weight(table)
            * profile.scatter_cost()
            * (rate + weights::ATTRIBUTE_KEY * f64::from(is_attribute))
    }

    /// The cost of copying the table to every shard.
    fn reference(&self, table: usize) -> TableCost {
        let (space, profile) = (self.space, &self.space.profile);
        let reach = space.widest_reach(table);
        // Fractions of a scatter: per assumed call for writes, and per call for future growth.
        let (writes, growth) = match space.roles[table] {
            Role::Lookup => (0.0, 0.0),
            _ if !is_read_mostly(profile, table) => (1.0, 3.0),
            // The root of the widest group grows with the whole database.
            Role::Root if reach >= self.nearby_reach[table] && !self.is_only_a_label(table) => {
                (0.25 * reach, 0.6)
            }
            Role::Root => (0.15, 0.005),
            Role::Dependent => (1.0, 1.0),
        };
        let bytes = profile.tables[table].bytes.unwrap_or(0) as f64 * profile.options.growth;
        let bulk = (bytes / LARGE_REFERENCE_BYTES).min(10.0);
        let share = self.data_share(table);
        let storage = share * (0.1 + 2.0 * share) + profile.weight(table) * (growth + bulk);
        TableCost {
            assumed: profile.share(ASSUMED_CALLS) * profile.scatter_cost() * writes,
            storage: profile.scatter_cost() * storage,
            ..TableCost::default()
        }
    }

    /// Whether the tables that refer to this one are searched, but never by that reference.
    fn is_only_a_label(&self, table: usize) -> bool {
        let Space { profile, domains, keys, .. } = self.space;
        let members = keys[table].iter().take(1).flat_map(|it| &domains.of(it.origin).members);
        let mut references = members.filter(|it| it.0 != table);
        references.clone().any(|it| profile.usage[it.0].calls > profile.usage[it.0].writes)
            && references.all(|it| profile.usage[it.0].columns[it.1].filters == 0.0)
    }

    /// The cost of leaving the table unsharded, so that the first shard takes all its rows and
    /// calls.
    fn unsharded(&self, table: usize) -> TableCost {
        let profile = &self.space.profile;
        let (weight, share) = (profile.weight(table), self.data_share(table));
        let is_negligible = self.nearby_reach[table] <= 1.0
            && profile.tables[table].rows.is_some()
            && profile.share(profile.usage[table].calls).max(share) < NEGLIGIBLE_SHARE;
        if is_negligible {
            return TableCost::default();
        }
        TableCost {
            assumed: self.assumed(table, 1.0),
            skew: profile.scatter_cost() * (0.7 * weight + share),
            ..TableCost::default()
        }
    }
}
