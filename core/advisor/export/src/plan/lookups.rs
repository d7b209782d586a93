//! Turns global indexes into lookup tables, for targets that have no such indexes.
//!
//! A query that lacks the shard key must ask every shard. A lookup table avoids this: it is sharded
//! by the indexed column, and each entry holds the shard key and the primary key of one row of its
//! *owner*, the indexed table.
//!
//! For example, if `users` is sharded by `id`, a global index on `email` becomes the table
//! `users_by_email (email, id)`. Finding a user by address reads one shard for the `id` and then
//! one for the row. Equal addresses share a shard, so the lookup table can also keep them unique.

use super::{Lookup, Names, PlannedTable, prefixed};
use alloc::{format, string::String, vec};
use shardlab_advisor_model::{Column, Index, MysqlType, Placement, TableDesign, Target};

pub(super) fn add(owner: &mut PlannedTable, target: Target, names: &mut Names) {
    // CockroachDB and DynamoDB have global indexes of their own.
    if matches!(target, Target::CockroachDb | Target::DynamoDb) || !owner.is_sharded() {
        return;
    }
    for column in owner.design.global_indexes.clone() {
        let timing = owner.unique_index(core::slice::from_ref(&column)).map(|index| index.timing);
        let is_unique = timing.is_some();
        if target == Target::Vitess && !is_unique && owner.primary_key().is_empty() {
            owner.record_repair(
                &format!("Global index ({column})"),
                "A non-unique lookup vindex needs a primary key to tell the rows apart.",
                "Omit it. Queries by this column scatter until the table has a primary key.",
            );
            continue;
        }
        let name = names.allocate(&format!("{}_by_{column}", owner.name));
        let mut table = lookup_table(owner, name, &column);
        let mut index = lookup_index(&table, is_unique, target);
        // The entries pass through the same duplicates as their rows, but a primary key that is
        // deferrable could not identify them for replication.
        index.timing = timing.unwrap_or_default();
        index.is_primary &= index.timing.is_not_deferrable();
        table.indexes.push(index);
        owner.lookups.push(Lookup { column, is_unique, table });
    }
}

/// The only index of a lookup table, whose first column is the indexed one.
fn lookup_index(table: &PlannedTable, is_unique: bool, target: Target) -> Index {
    // A unique value identifies its entry. Otherwise, it takes all columns to tell entries apart.
    let key_length = if is_unique { 1 } else { table.columns.len() };
    let columns = table.columns.iter().take(key_length).map(|field| field.name.clone()).collect();
    // The entries of a non-unique lookup can repeat if the owner has no primary key, or hold NULL
    // if its shard key does. They get a primary key only on the targets that insist on one.
    let is_primary = is_unique || matches!(target, Target::Cassandra | Target::Vitess);
    Index { columns, is_primary, is_unique: is_primary, ..Index::default() }
}

/// The lookup table for `column`, without its index. Its values are copies, so it has no defaults.
fn lookup_table(owner: &PlannedTable, name: String, column: &str) -> PlannedTable {
    let key = vec![String::from(column)];
    let row_address = prefixed(owner.shard_key(), owner.primary_key());
    let names = prefixed(&key, &row_address);
    let columns = owner.columns_named(&names).map(|original| Column {
        not_null: original.not_null || original.name == column,
        default: None,
        generated: None,
        is_serial: false,
        sequence: None,
        mysql_type: (original.mysql_type.clone())
            .map(|declared| MysqlType { is_set_on_update: false, ..declared }),
        ..original.clone()
    });
    PlannedTable {
        name,
        columns: columns.collect(),
        design: TableDesign { placement: Placement::Sharded, key, ..TableDesign::default() },
        ..PlannedTable::default()
    }
}
