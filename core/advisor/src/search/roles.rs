//! Classifies tables by their place in the schema.
//!
//! A table's role suggests how it will grow, which decides whether it can be copied to every shard,
//! and how large it is assumed to be without statistics. Typically `countries` is a lookup table,
//! `customers` is a root although it refers to a country, and `orders` depends on `customers`.
//!
//! A reference to a lookup table does not make a table dependent. Finding one lookup table can thus
//! change the role of its children, so the classification runs for several rounds.

use super::domains::Domains;
use super::names;
use super::profile::{ColumnId, Link, Profile};
use crate::model::Kind;
use alloc::vec::Vec;

const MAX_LOOKUP_ROWS: u64 = 100_000;
const MAX_READ_MOSTLY_WRITE_SHARE: f64 = 0.02;
/// A list of statements without counts has an INSERT, UPDATE and DELETE even for a static table.
const FEW_WRITES: f64 = 4.0;
/// The longest chain of lookup tables, such as address, city and country.
const MAX_LOOKUP_DEPTH: usize = 4;

/// The place of a table in the schema's hierarchy of ownership.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A small, static list, such as countries.
    Lookup,
    /// Its rows belong to no other entity.
    Root,
    /// Its rows belong to another entity and multiply with it.
    Dependent,
}

pub(super) fn classify(profile: &Profile<'_>, domains: &Domains) -> Vec<Role> {
    let mut roles = alloc::vec![Role::Dependent; profile.tables.len()];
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
    (0..profile.tables[table].columns.len()).any(|column| {
        let domain = domains.of((table, column));
        let name = &profile.column((table, column)).name;
        let is_foreign = match domain.owner {
            Some((owner, _)) => owner != table && roles[owner] != Role::Lookup,
            None => {
                domain.members.len() > 2 && names::is_identifier(name) && !names::is_lookup(name)
            }
        };
        is_foreign && !is_optional(profile, domains, (table, column))
    })
}

fn resembles_lookup(profile: &Profile<'_>, domains: &Domains, at: usize) -> bool {
    let table = &profile.tables[at];
    let is_static = |column| {
        let kind = profile.column((at, column)).kind;
        domains.of((at, column)).members.len() == 1
            && !matches!(kind, Kind::Date | Kind::Timestamp | Kind::Bytes | Kind::Json)
    };
    let is_standalone_list = matches!(table.primary_key(), [key] if !names::is_identifier(key))
        && !profile.analysis.relations.is_empty()
        && (0..table.columns.len()).all(is_static);
    let is_named = names::is_lookup(&table.name);
    (is_named || is_standalone_list)
        && table.rows.is_none_or(|it| it <= MAX_LOOKUP_ROWS)
        && (is_read_mostly(profile, at) || is_named && profile.usage[at].writes <= FEW_WRITES)
}

pub(super) fn is_read_mostly(profile: &Profile<'_>, table: usize) -> bool {
    let usage = &profile.usage[table];
    usage.writes <= MAX_READ_MOSTLY_WRITE_SHARE * usage.calls || profile.share(usage.writes) < 1e-4
}

/// Whether a column is a reference that rows may lack, such as `approved_by`. Many schemas omit
/// NOT NULL, so a column that is named after its parent counts as required.
pub(super) fn is_optional(profile: &Profile<'_>, domains: &Domains, id: ColumnId) -> bool {
    let column = profile.column(id);
    let is_role = |owner: ColumnId| {
        column.name != profile.column(owner).name
            && !names::is_named_after(&column.name, &profile.tables[owner.0].name)
    };
    match &column.stats {
        _ if column.not_null || profile.tables[id.0].primary_key().contains(&column.name) => false,
        Some(stats) => {
            // An assignee is optional even if every row has one today.
            let is_assignee =
                |owner: ColumnId| is_role(owner) && names::is_actor(&profile.tables[owner.0].name);
            let is_unused = profile.usage[id.0].columns[id.1].filters == 0.0;
            stats.null_share > 0.01 || is_unused && domains.of(id).owner.is_some_and(is_assignee)
        }
        None => domains.of(id).owner.is_some_and(is_role),
    }
}

/// Whether every row of `table` is expected to have a parent through `link`.
pub(super) fn is_required(
    profile: &Profile<'_>,
    domains: &Domains,
    table: usize,
    link: &Link<'_>,
) -> bool {
    link.columns.iter().all(|it| !is_optional(profile, domains, (table, it.0)))
}

/// Each table's share of the data. Unknown sizes are assumed from the roles.
pub(super) fn data_shares(profile: &Profile<'_>, roles: &[Role]) -> Vec<f64> {
    const BYTES_PER_COLUMN: f64 = 16.0;
    let known = profile.tables.iter().map(|table| {
        let row_bytes = BYTES_PER_COLUMN * table.columns.len() as f64;
        table.bytes.map(|it| it as f64).or(table.rows.map(|it| it as f64 * row_bytes))
    });
    let count = known.clone().flatten().count().max(1);
    let mean = (known.clone().flatten().sum::<f64>() / count as f64).max(1.0);
    let assumed = roles.iter().map(|role| match role {
        Role::Lookup => 0.01 * mean,
        Role::Root => 0.2 * mean,
        Role::Dependent => mean,
    });
    let sizes = known.zip(assumed).map(|(known, assumed)| known.unwrap_or(assumed).max(1e-3));
    let total: f64 = sizes.clone().sum();
    sizes.map(|it| it / total).collect()
}
