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
use shardlab_advisor_model::{Column, Index, Placement, Table, TableDesign, Target};

pub(super) fn add(owner: &mut PlannedTable, target: Target, names: &mut Names) {
    // CockroachDB and DynamoDB have global indexes of their own.
    if matches!(target, Target::CockroachDb | Target::DynamoDb) || !owner.is_sharded() {
        return;
    }
    for column in owner.design.global_indexes.clone() {
        let is_unique = owner.is_unique(core::slice::from_ref(&column));
        if target == Target::Vitess && !is_unique && owner.primary_key().is_empty() {
            owner.refuse(
                &format!("Global index ({column})"),
                "A non-unique lookup vindex needs a primary key to tell the rows apart.",
                "Omit it. Queries by this column scatter until the table has a primary key.",
            );
            continue;
        }
        let name = names.allocate(&format!("{}_by_{column}", owner.name));
        let mut table = lookup_table(owner, name, &column);
        // A unique lookup is keyed by the indexed column alone. Any other is indexed on all its
        // columns, which form a primary key only on the targets that need one.
        let is_primary = is_unique || matches!(target, Target::Cassandra | Target::Vitess);
        let length = if is_unique { 1 } else { table.columns.len() };
        let columns = table.columns.iter().take(length).map(|field| field.name.clone()).collect();
        table.indexes.push(Index {
            columns,
            is_primary,
            is_unique: is_primary,
            ..Index::default()
        });
        owner.lookups.push(Lookup { column, is_unique, table });
    }
}

/// The lookup table for `column`, without its index. Its values are copies, so it has no defaults.
fn lookup_table(owner: &PlannedTable, name: String, column: &str) -> PlannedTable {
    let key = vec![String::from(column)];
    let row_address = prefixed(owner.key(), owner.primary_key());
    let names = prefixed(&key, &row_address);
    let columns = owner.columns_named(&names).map(|original| Column {
        not_null: original.not_null || original.name == column,
        default: None,
        generated: None,
        is_serial: false,
        ..original.clone()
    });
    PlannedTable {
        definition: Table { name, columns: columns.collect(), ..Table::default() },
        design: TableDesign { placement: Placement::Sharded, key, ..TableDesign::default() },
        ..PlannedTable::default()
    }
}
