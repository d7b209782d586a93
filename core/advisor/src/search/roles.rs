//! Classifies tables by their place in the schema.
//!
//! A table's role suggests how it will grow, which decides whether it can be copied to every shard,
//! and how large it is assumed to be without statistics. Typically `countries` is a lookup table,
//! `customers` is a root although it refers to a country, and `orders` depends on `customers`.
//!
//! A reference to a lookup table does not make a table dependent. Finding one lookup table can thus
//! change the role of its children, so the classification runs for several rounds.
//!
//! The parent module defines domains and their owners.

use super::domains::Domains;
use super::names;
use super::profile::{Link, Profile};
use crate::access::ColumnId;
use crate::model::{Kind, Table};
use alloc::{vec, vec::Vec};

const MAX_LOOKUP_ROWS: u64 = 100_000;
/// The longest chain of lookup tables, such as address, city and country.
const MAX_LOOKUP_DEPTH: usize = 4;
/// A list of statements without counts has an INSERT, UPDATE and DELETE even for a static table.
const FEW_WRITES: f64 = 4.0;
/// A table is read-mostly if its writes are at most this share of its own calls.
const MAX_READ_MOSTLY_WRITE_SHARE: f64 = 0.02;
/// A table is also read-mostly if its writes are below this share of the whole workload.
const NEGLIGIBLE_WRITE_SHARE: f64 = 1e-4;
/// An identifier in this many columns is taken for an entity, even if no table defines it.
const MIN_COLUMNS_OF_IMPLICIT_ENTITY: usize = 3;
/// A column with a larger share of NULLs is optional.
const MAX_REQUIRED_NULL_SHARE: f64 = 0.01;

/// Estimates a table's size if only its number of rows is known.
const BYTES_PER_COLUMN: f64 = 16.0;
/// Keeps the sum of the sizes above zero even if all tables are empty.
const MIN_TABLE_BYTES: f64 = 1e-3;

/// The place of a table in the schema's hierarchy of ownership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A small, static list, such as countries.
    Lookup,
    /// A table whose rows belong to no other entity.
    Root,
    /// A table whose rows belong to another entity and multiply with it.
    Dependent,
}

impl Role {
    /// The size of a table without statistics, relative to the mean of the known sizes.
    fn assumed_size(self) -> f64 {
        match self {
            Self::Lookup => 0.01,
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
                let is_lookup = resembles_lookup(profile, domains, table);
                roles[table] = if is_lookup { Role::Lookup } else { Role::Root };
            }
        }
    }
    roles
}

/// Whether the table has a required column that identifies another entity, other than a lookup.
fn has_owner(profile: &Profile<'_>, domains: &Domains, roles: &[Role], table: usize) -> bool {
    profile.column_ids(table).any(|id| {
        let (domain, name) = (domains.of(id), &profile.column(id).name);
        let identifies_other_entity = match domain.owner {
            Some(owner) => owner.table != table && roles[owner.table] != Role::Lookup,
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
fn resembles_lookup(profile: &Profile<'_>, domains: &Domains, table: usize) -> bool {
    let definition = &profile.tables[table];
    if definition.rows.is_some_and(|rows| rows > MAX_LOOKUP_ROWS) {
        return false;
    }
    if names::is_lookup(&definition.name) {
        is_read_mostly(profile, table) || profile.usage[table].writes <= FEW_WRITES
    } else {
        is_read_mostly(profile, table) && is_standalone_list(profile, domains, table)
    }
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

pub(super) fn is_read_mostly(profile: &Profile<'_>, table: usize) -> bool {
    let usage = &profile.usage[table];
    usage.writes <= MAX_READ_MOSTLY_WRITE_SHARE * usage.calls
        || profile.share(usage.writes) < NEGLIGIBLE_WRITE_SHARE
}

/// Whether rows may lack a value in a column, as they may in `approved_by`. Many schemas omit NOT
/// NULL, so without statistics a reference that is named after its parent counts as required.
pub(super) fn is_optional(profile: &Profile<'_>, domains: &Domains, id: ColumnId) -> bool {
    let column = profile.column(id);
    if column.not_null || profile.tables[id.table].primary_key().contains(&column.name) {
        return false;
    }
    // The column that this one refers to, if its name is that of a role. `approved_by` is such a
    // name for `users.id`, whereas `user_id` is not.
    let renamed_owner = domains.of(id).owner.filter(|&owner| {
        column.name != profile.column(owner).name
            && !names::is_named_after(&column.name, &profile.tables[owner.table].name)
    });
    let Some(stats) = &column.stats else { return renamed_owner.is_some() };
    // Statistics show whether rows lack a value today. A person in a role, such as an assignee, is
    // optional even if none does, unless statements search by it and so treat it as an owner.
    let is_assignee =
        renamed_owner.is_some_and(|owner| names::is_actor(&profile.tables[owner.table].name));
    let is_searched = profile.column_usage(id).filters > 0.0;
    stats.null_share > MAX_REQUIRED_NULL_SHARE || (is_assignee && !is_searched)
}

/// Whether every row of `table` is expected to have a parent through `link`.
pub(super) fn is_required(
    profile: &Profile<'_>,
    domains: &Domains,
    table: usize,
    link: &Link<'_>,
) -> bool {
    let mut columns = link.columns.iter().map(|pair| ColumnId { table, column: pair.child });
    columns.all(|id| !is_optional(profile, domains, id))
}

/// Each table's share of the data. Unknown sizes are assumed from the roles.
pub(super) fn data_shares(profile: &Profile<'_>, roles: &[Role]) -> Vec<f64> {
    let known: Vec<f64> = profile.tables.iter().filter_map(known_bytes).collect();
    let mean_bytes = (known.iter().sum::<f64>() / known.len().max(1) as f64).max(1.0);
    let mut sizes: Vec<f64> = Vec::new();
    for (table, role) in profile.tables.iter().zip(roles) {
        let bytes = known_bytes(table).unwrap_or(role.assumed_size() * mean_bytes);
        sizes.push(bytes.max(MIN_TABLE_BYTES));
    }
    let total: f64 = sizes.iter().sum();
    sizes.iter().map(|size| size / total).collect()
}

/// A table's size, as given or as estimated from its number of rows.
pub(super) fn known_bytes(table: &Table) -> Option<f64> {
    let row_bytes = BYTES_PER_COLUMN * table.columns.len() as f64;
    let estimate = table.rows.map(|rows| rows as f64 * row_bytes);
    table.bytes.map(|bytes| bytes as f64).or(estimate)
}
