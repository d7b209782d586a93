//! Decides which tables are small enough to be copied to every shard.
//!
//! The two possible mistakes are not equally bad. Sharding a small table makes some joins slower,
//! whereas copying a large one fills every disk and defeats the purpose of sharding. A table that
//! is large, or may be, is therefore never copied, however many joins that would help.
//!
//! A reported size settles the matter. A number of rows does so only if they are not the seed rows
//! of a schema, and have a predictable width. Otherwise, the definition gives hints. For example,
//! `formats (id smallint, name)` cannot have many rows, whereas the author of
//! `bodies (id bigserial, content bytea)` expects both many rows and large ones.
//!
//! The parent module defines links and lookups, and `roles` the roles of tables.

use super::names;
use super::profile::Profile;
use super::roles::Role;
use super::writes::has_many_writes;
use crate::model::{Column, Kind, Table};
use crate::sizing::total_bytes;
use alloc::vec::Vec;

/// Copies of a table up to this size cost next to nothing.
const MAX_SMALL_BYTES: f64 = 250e6;
/// A larger table is not copied. Each copy would take much of a server's memory and slow down the
/// addition of a shard.
const MAX_COPIED_BYTES: f64 = 10e9;
/// The width that a row with a document or binary data may well have, if none was measured.
const POSSIBLE_DOCUMENT_BYTES: f64 = 100e3;

/// What the input shows or suggests about the size of a table at the planning horizon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Size {
    /// The table is known to be small.
    Small,
    /// The table is known to be between small and large, so the cost model weighs its copies.
    Moderate,
    /// The table is known to be too large to copy.
    Large,
    /// The size is unknown, but the table looks like a list of values or like a catalog.
    ProbablySmall,
    /// The size is unknown, and nothing suggests that the table is either small or large.
    Unknown,
    /// The size is unknown, and the table shows a sign of being large.
    PossiblyLarge,
}

impl Size {
    pub(super) fn allows_copies(self) -> bool {
        !matches!(self, Self::Large | Self::PossiblyLarge)
    }

    /// Whether the size comes from the user's files, and not from hints.
    #[must_use]
    pub fn is_known(self) -> bool {
        matches!(self, Self::Small | Self::Moderate | Self::Large)
    }
}

/// The size of each table.
pub(super) fn classify(profile: &Profile<'_>, roles: &[Role]) -> Vec<Size> {
    let is_database_sized = total_bytes(profile.tables).is_some();
    let size = |(table, definition): (usize, &Table)| {
        let growth = profile.outlook.growth;
        // An empty table is probably unused or from a test database. A few rows in a schema whose
        // other tables have none are seed rows. Neither shows that the table is small.
        let may_be_unfilled =
            definition.rows == Some(0) || (definition.bytes.is_none() && !is_database_sized);
        match definition.estimated_bytes().map(|bytes| bytes * growth) {
            Some(bytes) if bytes > MAX_COPIED_BYTES => Size::Large,
            _ if unmeasured_bytes(definition) * growth > MAX_COPIED_BYTES => Size::PossiblyLarge,
            Some(bytes) if bytes > MAX_SMALL_BYTES => Size::Moderate,
            Some(_) if !may_be_unfilled => Size::Small,
            _ => presumed_size(profile, roles, table),
        }
    };
    profile.tables.iter().enumerate().map(size).collect()
}

/// The size that a table may have in documents and binary data, if only its rows were counted.
fn unmeasured_bytes(table: &Table) -> f64 {
    let is_unmeasured = |column: &Column| {
        let is_wide = matches!(column.kind, Kind::Bytes | Kind::Json)
            || (column.kind == Kind::Text && names::is_document(&column.name));
        is_wide && column.stats.is_none() && !table.primary_key().contains(&column.name)
    };
    let has_unknown_width = table.bytes.is_none() && table.columns.iter().any(is_unmeasured);
    let rows = table.rows.filter(|_| has_unknown_width).unwrap_or(0);
    rows as f64 * POSSIBLE_DOCUMENT_BYTES
}

fn presumed_size(profile: &Profile<'_>, roles: &[Role], table: usize) -> Size {
    let definition = &profile.tables[table];
    let has_binary_data = definition.columns.iter().any(|column| {
        column.kind == Kind::Bytes && !definition.primary_key().contains(&column.name)
    });
    let holds_records = has_binary_data || names::is_record(&definition.name);
    match roles[table] {
        Role::Lookup if has_small_key(definition) => Size::ProbablySmall,
        _ if holds_records => Size::PossiblyLarge,
        Role::Lookup | Role::Catalog if belies_its_name(profile, roles, table) => {
            Size::PossiblyLarge
        }
        Role::Lookup | Role::Catalog => Size::ProbablySmall,
        Role::Root if !root_may_be_large(profile, roles, table) => Size::Unknown,
        Role::Root | Role::Dependent => Size::PossiblyLarge,
    }
}

/// Whether a table that is named like a list looks like growing data instead. `order_statuses` with
/// an optional `order_id` has rows for each order, and `exchange_rates` may be a time series.
fn belies_its_name(profile: &Profile<'_>, roles: &[Role], table: usize) -> bool {
    let definition = &profile.tables[table];
    // The entries of a real list are there to be referred to.
    let is_leaf = profile.children(table).next().is_none();
    let multiplies_with_parent = profile.links[table].iter().any(|link| {
        let parent = &profile.tables[link.parent].name;
        matches!(roles[link.parent], Role::Root | Role::Dependent)
            && (names::extends_name(&definition.name, parent)
                || (is_leaf && names::is_record(parent)))
    });
    let has_time =
        definition.columns.iter().any(|column| matches!(column.kind, Kind::Date | Kind::Timestamp));
    let has_wide_key = key_column(definition).is_some_and(Column::is_bigint);
    let is_time_series = is_leaf && has_time && has_wide_key && !has_label(definition);
    multiplies_with_parent || is_time_series
}

/// Whether a table that belongs to no other entity still shows a sign of being large.
fn root_may_be_large(profile: &Profile<'_>, roles: &[Role], table: usize) -> bool {
    let definition = &profile.tables[table];
    let has_documents = definition.columns.iter().any(|column| names::is_document(&column.name));
    // The reference is optional, or else the table would be dependent. Its rows may still multiply
    // with those of the parent, unless the parent merely records who made a change.
    let has_growing_parent = profile.links[table].iter().any(|link| {
        matches!(roles[link.parent], Role::Root | Role::Dependent)
            && !link.relation.columns.iter().all(|name| name.contains("_by"))
    });
    has_documents
        || has_growing_parent
        || expects_many_rows(profile.tables, definition)
        || has_many_writes(profile, table)
}

/// Whether a table's key allows billions of rows, and seems to have been chosen for that. Some
/// frameworks give such a key to every table. It then counts only if the rows have no label, since
/// people give names to the things that they list by hand.
fn expects_many_rows(tables: &[Table], table: &Table) -> bool {
    let has_narrow_key = |table: &Table| {
        key_column(table).is_some_and(|key| key.kind == Kind::Integer && !key.is_bigint())
    };
    let is_deliberate = || {
        let narrow_keys = tables.iter().filter(|other| has_narrow_key(other)).count();
        key_column(table).is_some_and(Column::is_bigint) && narrow_keys * 2 >= tables.len()
    };
    !has_narrow_key(table) && (!has_label(table) || is_deliberate())
}

/// The primary key, if it has one column.
fn key_column(table: &Table) -> Option<&Column> {
    let [name] = table.primary_key() else { return None };
    table.column(name)
}

/// Whether the type of the primary key allows only some thousands of rows.
pub(super) fn has_small_key(table: &Table) -> bool {
    key_column(table).is_some_and(|key| key.kind == Kind::Enum || key.is_smallint())
}

/// Whether the rows have a name, a title or the like.
pub(super) fn has_label(table: &Table) -> bool {
    table.columns.iter().any(|column| column.kind == Kind::Text && names::is_label(&column.name))
}
