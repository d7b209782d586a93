//! The cost of copying a table to every shard.
//!
//! A reference table makes every read and join local, so routing alone would copy each table that
//! the log happens not to write. Its true cost lies in the future: the copies take space, and the
//! table may grow and be written after all. That risk is judged from the table's role and size.
//!
//! For example, a table of topics that has 1 MB and is only read costs nothing to copy. A table of
//! tenants may be just as small, but it grows with the business and can be sharded together with
//! its tenants' rows, so it is charged for its growth.
//!
//! `size` rules out the tables that may be large, and `routing` prices the logged writes.
//! `table_cost` defines scatters as a unit, and the parent module defines groups and reach.

use super::roles::{MAX_LOOKUP_ROWS, Role};
use super::size::Size;
use super::space::{Group, Space};
use super::table_cost::{Pricer, TableCost};
use super::weights::ASSUMED_CALLS;
use super::writes::{has_inconclusive_writes, is_only_seeded, is_rarely_written, is_read_mostly};

/// The size at which copying a table to every shard costs as much as scattering its calls.
const LARGE_REFERENCE_BYTES: f64 = 20e9;
/// The most scatters per call that the size of a reference table can cost.
const MAX_SIZE_CHARGE: f64 = 10.0;
// The copies of a table cost `share * (LINEAR + QUADRATIC * share)` scatters, given its share of
// the data. A small table is thus nearly free, and one that holds most of the data is prohibitive.
const LINEAR_COPY_COST: f64 = 0.1;
const QUADRATIC_COPY_COST: f64 = 2.0;

/// A dependent table with more of the data is small only because the whole database still is.
const MAX_SMALL_DEPENDENT_SHARE: f64 = 0.01;
/// The same for a table that depends on no other.
const MAX_SMALL_ROOT_SHARE: f64 = 0.5;
/// A small table is no tenant if fewer of the searches of its children use their reference to it.
const MIN_TENANT_SEARCH_SHARE: f64 = 0.25;

/// The charges for the ways in which a reference table is expected to change, in scatters.
struct ReferenceCharges {
    /// The charge per assumed call, for writes that the workload does not show.
    writes: f64,
    /// The charge per call, for the table's future growth.
    growth: f64,
}

impl ReferenceCharges {
    /// A fixed list, such as countries.
    const STATIC: Self = Self { writes: 0.0, growth: 0.0 };
    /// An independent table that is not the tenant, such as a catalog of products.
    const SLOWLY_CHANGING: Self = Self { writes: 0.15, growth: 0.005 };
    /// A table that grows with its parent, but is so small that it can do so for a long time.
    const SMALL_DEPENDENT: Self = Self { writes: 0.5, growth: 0.05 };
    /// A table that is rarely written, but whose rows multiply with those of its parent.
    const GROWING_WITH_PARENT: Self = Self { writes: 1.0, growth: 1.0 };
    /// A table that the workload shows to be written often, such as orders.
    const OFTEN_WRITTEN: Self = Self { writes: 1.0, growth: 3.0 };

    /// The root of the widest group, such as `tenants`, grows with the whole database. The more
    /// tables depend on it, the more writes it is assumed to get.
    fn of_tenant_root(reach: f64) -> Self {
        const WRITES_PER_TABLE: f64 = 0.25;
        const GROWTH: f64 = 0.6;
        Self { writes: WRITES_PER_TABLE * reach, growth: GROWTH }
    }
}

impl Pricer<'_> {
    /// The cost of copying the table to every shard.
    pub(super) fn reference(&self, table: usize) -> TableCost {
        let profile = &self.space.profile;
        let charges = self.reference_charges(table);
        let bytes = profile.tables[table].estimated_bytes().unwrap_or(0.0) * profile.outlook.growth;
        let size_charge = (bytes / LARGE_REFERENCE_BYTES).min(MAX_SIZE_CHARGE);
        let is_negligible = self.is_small_and_static(table) && !self.is_tenant_root(table);
        let share = if is_negligible { 0.0 } else { self.space.data_shares[table] };
        let copies = share * (LINEAR_COPY_COST + QUADRATIC_COPY_COST * share);
        let scatters = copies + profile.weight(table) * (charges.growth + size_charge);
        TableCost {
            assumed: profile.share(ASSUMED_CALLS) * profile.scatter_cost() * charges.writes,
            storage: profile.scatter_cost() * scatters,
            ..TableCost::default()
        }
    }

    fn reference_charges(&self, table: usize) -> ReferenceCharges {
        let is_small = self.is_small_and_static(table);
        let is_often_written =
            !is_read_mostly(&self.space.profile, table) && !self.is_presumed_static(table);
        match self.space.roles[table] {
            Role::Lookup => ReferenceCharges::STATIC,
            Role::Catalog if !self.is_tenant_root(table) => ReferenceCharges::STATIC,
            // A table that is often written will soon be large, whatever its role.
            _ if is_often_written => ReferenceCharges::OFTEN_WRITTEN,
            Role::Root | Role::Catalog if self.is_tenant_root(table) => {
                ReferenceCharges::of_tenant_root(self.space.widest_reach(table))
            }
            Role::Root | Role::Catalog if is_small => ReferenceCharges::STATIC,
            Role::Root | Role::Catalog => ReferenceCharges::SLOWLY_CHANGING,
            Role::Dependent if is_small => ReferenceCharges::SMALL_DEPENDENT,
            Role::Dependent => ReferenceCharges::GROWING_WITH_PARENT,
        }
    }

    /// Whether the table's logged writes are taken for seeds, which do not count against copying
    /// it. A table that is not known to be small must also be independent and never updated.
    pub(super) fn is_presumed_static(&self, table: usize) -> bool {
        let profile = &self.space.profile;
        let is_seeded_list =
            self.space.roles[table] != Role::Dependent && is_only_seeded(profile, table);
        has_inconclusive_writes(profile, table)
            && (self.is_small_and_static(table) || is_seeded_list)
            && !self.defines_tenant(table)
    }

    /// Whether the table's rows are the tenants themselves. A dependent table, such as the studios
    /// of gyms, is in the tenant's group too, but merely refers to the tenant.
    fn defines_tenant(&self, table: usize) -> bool {
        let space = self.space;
        let is_own_widest_group =
            |group: &Group| group.owner == Some(table) && group.reach >= self.nearby_reach[table];
        self.is_tenant_root(table)
            && (space.roles[table] != Role::Dependent
                || space.groups.iter().any(is_own_widest_group))
    }

    /// Whether the input shows that the table is small, that it is a minor part of the database,
    /// and that it is rarely written. A table that no statement uses might be written at any rate,
    /// so it counts only if other tables refer to it.
    pub(super) fn is_small_and_static(&self, table: usize) -> bool {
        let Space { profile, roles, sizes, data_shares, .. } = self.space;
        let is_dependent = roles[table] == Role::Dependent;
        let max_share = if is_dependent { MAX_SMALL_DEPENDENT_SHARE } else { MAX_SMALL_ROOT_SHARE };
        let usage = &profile.usage[table];
        let is_used =
            usage.calls > usage.writes || (!is_dependent && self.nearby_reach[table] > 1.0);
        // Many dependent rows show that the table does multiply with its parent.
        let has_multiplied = is_dependent && profile.tables[table].rows > Some(MAX_LOOKUP_ROWS);
        sizes[table] == Size::Small
            && !has_multiplied
            && data_shares[table] < max_share
            && is_used
            && is_rarely_written(profile, table)
    }

    /// Whether the table has the key of the entity by which its part of the schema would be
    /// sharded. A table that depends on no other then defines that entity.
    fn is_tenant_root(&self, table: usize) -> bool {
        let space = self.space;
        let reach = space.widest_reach(table);
        if space.roles[table] == Role::Catalog {
            // A catalog is the tenant only if the schema is mainly about its entries.
            let identifies_other = |group: &&Group| group.owner != Some(table) && !group.is_lookup;
            let mut other_groups = space.groups.iter().filter(identifies_other);
            let has_rival = other_groups.any(|group| group.reach >= reach && group.reach > 1.0);
            return !has_rival && !self.is_only_a_label(table);
        }
        let is_small_list = reach <= 1.0 && self.is_small_and_static(table);
        reach >= self.nearby_reach[table] && !is_small_list && !self.is_only_a_label(table)
    }

    /// Whether the tables that refer to this one are read, but not filtered or joined by that
    /// reference. Many tables may record a `source_id`, for example, but if no statement selects
    /// rows by it, then `sources` only labels them and is not their tenant. A few such statements
    /// are tolerated if the table is known to be small.
    fn is_only_a_label(&self, table: usize) -> bool {
        let Space { profile, domains, keys, .. } = self.space;
        // The first candidate key is the first column of the primary key, if the table has one.
        let Some(identifier) = keys[table].first() else { return false };
        let members = &domains.of(identifier.origin).members;
        let (mut searches, mut filters, mut is_read) = (0.0, 0.0, false);
        for &reference in members.iter().filter(|member| member.table != table) {
            let usage = &profile.usage[reference.table];
            searches += usage.searches;
            filters += profile.column_usage(reference).filters;
            is_read |= usage.calls > usage.writes;
        }
        let tolerance = if self.is_small_and_static(table) { MIN_TENANT_SEARCH_SHARE } else { 0.0 };
        is_read && filters <= tolerance * searches
    }
}
