//! Classifies tables by their place in the schema.
//!
//! A table's role suggests how it will grow, which decides whether it can be copied to every shard,
//! and how large it is assumed to be without statistics. Typically `countries` is a lookup table,
//! `products` is a catalog, `customers` is a root although it refers to a country, and `orders`
//! depends on `customers`.
//!
//! A reference to a lookup table does not make a table dependent. Finding one lookup table can thus
//! change the role of its children, so the classification runs for several rounds.
//!
//! The parent module defines domains and their owners.

use super::domains::Domains;
use super::names;
use super::optional::is_optional;
use super::profile::{Profile, is_unique};
use super::size::{has_label, has_small_key};
use super::writes::{is_only_seeded, is_rarely_written, is_read_mostly};
use crate::access::ColumnId;
use crate::model::{Kind, Table};
use alloc::{string::String, vec, vec::Vec};

pub(super) const MAX_LOOKUP_ROWS: u64 = 100_000;
/// The longest chain of lookup tables, such as address, city and country.
const MAX_LOOKUP_DEPTH: usize = 4;
/// An identifier in this many columns is taken for an entity, even if no table defines it.
const MIN_COLUMNS_OF_IMPLICIT_ENTITY: usize = 3;
/// A list of values has an ID, a label and at most a few more columns.
const MAX_LIST_COLUMNS: usize = 5;

/// Keeps the sum of the sizes above zero even if all tables are empty.
const MIN_TABLE_BYTES: f64 = 1e-3;

/// The place of a table in the schema's hierarchy of ownership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A small, static list, such as countries.
    Lookup,
    /// A list that is maintained by hand, such as products. Unlike a lookup table, it has enough
    /// rows to shard by, and other tables may depend on it.
    Catalog,
    /// Any other table whose rows belong to no other entity.
    Root,
    /// A table whose rows belong to another entity and multiply with it.
    Dependent,
}

impl Role {
    /// The size of a table without statistics, relative to the mean of the known sizes.
    fn assumed_size(self) -> f64 {
        match self {
            Self::Lookup => 0.01,
            Self::Catalog => 0.05,
            Self::Root => 0.2,
            Self::Dependent => 1.0,
        }
    }
}

/// The role of each table.
pub(super) fn classify(profile: &Profile<'_>, domains: &Domains) -> Vec<Role> {
    let mut roles = vec![Role::Dependent; profile.tables.len()];
    for _ in 0..=MAX_LOOKUP_DEPTH {
        for table in 0..roles.len() {
            if roles[table] == Role::Dependent && !has_owner(profile, domains, &roles, table) {
                roles[table] = independent_role(profile, domains, &roles, table);
            }
        }
    }
    roles
}

/// The role of a table whose rows belong to no other entity.
fn independent_role(
    profile: &Profile<'_>,
    domains: &Domains,
    roles: &[Role],
    table: usize,
) -> Role {
    if resembles_lookup(profile, domains, roles, table) {
        Role::Lookup
    } else if resembles_catalog(profile, table) {
        Role::Catalog
    } else {
        Role::Root
    }
}

/// Whether the table has a required column that identifies another entity, other than a lookup. A
/// catalog is not owned by another one: products do not multiply with their suppliers.
fn has_owner(profile: &Profile<'_>, domains: &Domains, roles: &[Role], table: usize) -> bool {
    let can_own = |owner: usize| match roles[owner] {
        Role::Lookup => false,
        Role::Catalog => !resembles_catalog(profile, table),
        Role::Root | Role::Dependent => true,
    };
    profile.column_ids(table).any(|id| {
        let (domain, name) = (domains.of(id), &profile.column(id).name);
        let identifies_other_entity = match domain.owner {
            Some(owner) => owner.table != table && can_own(owner.table),
            None => {
                domain.members.len() >= MIN_COLUMNS_OF_IMPLICIT_ENTITY
                    && names::is_identifier(name)
                    && !names::is_lookup(name)
            }
        };
        identifies_other_entity && !is_optional(profile, domains, id)
    })
}

/// Whether a table is small, rarely written, and either named or shaped like a lookup table.
fn resembles_lookup(
    profile: &Profile<'_>,
    domains: &Domains,
    roles: &[Role],
    table: usize,
) -> bool {
    let definition = &profile.tables[table];
    if definition.rows.is_some_and(|rows| rows > MAX_LOOKUP_ROWS) {
        return false;
    }
    if names::is_lookup(&definition.name) {
        return is_rarely_written(profile, table);
    }
    (is_read_mostly(profile, table) || is_only_seeded(profile, table))
        && (is_short_list(definition)
            || is_standalone_list(profile, domains, table)
            || only_groups_other_rows(profile, table)
            || connects_lookups(profile, roles, table))
}

fn resembles_catalog(profile: &Profile<'_>, table: usize) -> bool {
    let definition = &profile.tables[table];
    names::is_catalog(&definition.name)
        && has_label(definition)
        && is_rarely_written(profile, table)
}

/// Whether a table has a key of a small type and little else, as `formats (id smallint, name)` has.
/// A schema's tenants may be few too, but they own rows instead of classifying them.
fn is_short_list(table: &Table) -> bool {
    has_small_key(table)
        && table.columns.len() <= MAX_LIST_COLUMNS
        && !names::is_tenant(&table.name)
}

/// Whether a table has just an ID and a unique label, and only junction tables refer to it, as with
/// the permission groups of users. Such a table owns no rows, so it is not a tenant.
fn only_groups_other_rows(profile: &Profile<'_>, table: usize) -> bool {
    let definition = &profile.tables[table];
    let is_junction = |child: usize| {
        let (links, key) = (&profile.links[child], profile.tables[child].primary_key());
        let is_key_or_reference = |id: ColumnId| {
            key.contains(&profile.column(id).name) || links.iter().any(|link| link.uses(id.column))
        };
        links.len() == 2 && profile.column_ids(child).all(is_key_or_reference)
    };
    definition.columns.len() == 2
        && has_label(definition)
        && profile.column_ids(table).all(|id| is_unique(definition, id.column))
        && !names::is_tenant(&definition.name)
        && !names::is_actor(&definition.name)
        && profile.children(table).next().is_some()
        && profile.children(table).all(is_junction)
}

/// Whether a table's primary key consists of references to lookup tables, as in a table that grants
/// permissions to roles. Such a table has at most one row for each combination.
fn connects_lookups(profile: &Profile<'_>, roles: &[Role], table: usize) -> bool {
    let refers_to_lookup = |name: &String| {
        let mut links = profile.links[table].iter();
        links.any(|link| roles[link.parent] == Role::Lookup && link.relation.columns.contains(name))
    };
    let key = profile.tables[table].primary_key();
    !key.is_empty() && key.iter().all(refers_to_lookup)
}

/// Whether a table is shaped like a list of settings. Such a table is keyed by a name, shares no
/// column with other tables, and has no times or documents, which would suggest growing data.
fn is_standalone_list(profile: &Profile<'_>, domains: &Domains, table: usize) -> bool {
    let is_keyed_by_name =
        matches!(profile.tables[table].primary_key(), [key] if !names::is_identifier(key));
    // Standing alone says nothing in a schema whose tables all do.
    let schema_has_relations = !profile.analysis.relations.is_empty();
    let is_static_and_unshared = |id: ColumnId| {
        let kind = profile.column(id).kind;
        !matches!(kind, Kind::Date | Kind::Timestamp | Kind::Bytes | Kind::Json)
            && domains.of(id).members.len() == 1
    };
    is_keyed_by_name
        && schema_has_relations
        && profile.column_ids(table).all(is_static_and_unshared)
}

/// Each table's share of the data. Unknown sizes are assumed from the roles.
pub(super) fn data_shares(profile: &Profile<'_>, roles: &[Role]) -> Vec<f64> {
    let known: Vec<f64> = profile.tables.iter().filter_map(Table::estimated_bytes).collect();
    let mean_bytes = (known.iter().sum::<f64>() / known.len().max(1) as f64).max(1.0);
    let mut sizes: Vec<f64> = Vec::new();
    for (table, role) in profile.tables.iter().zip(roles) {
        let bytes = table.estimated_bytes().unwrap_or(role.assumed_size() * mean_bytes);
        sizes.push(bytes.max(MIN_TABLE_BYTES));
    }
    let total: f64 = sizes.iter().sum();
    sizes.iter().map(|size| size / total).collect()
}
