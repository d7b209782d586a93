//! Recognizes the transactions that use a shard key which the database has just generated.
//!
//! An application often inserts a parent, reads its new ID, and inserts children with that ID. A
//! log has the ID only among the arguments of the children. In the replay, the parent gets another
//! ID, so it lands on another shard than its children, although the real transaction used one
//! shard. Such a transaction says nothing about the report, and is left out of the comparison.
//!
//! For example, after `INSERT INTO invoices VALUES (DEFAULT)`, the key in `INSERT INTO lines
//! (invoice_id) VALUES (7)` may be that of the new invoice. It cannot be if the transaction has
//! named 7 before, or if the foreign keys show that the column holds the IDs of another table. In
//! those cases the replay is faithful, and the transaction is compared.

use super::prediction::Place;
use shardlab_advisor::model::{Design, Schema};
use std::collections::BTreeSet;

/// The way in which a call comes by the shard key of a table.
pub(super) enum KeyUse {
    /// An INSERT leaves the key to the server.
    Generated { table: usize, group: Option<usize> },
    /// The arguments give the key.
    Named { table: usize, place: Place },
}

/// Whether a transaction names a key that may be one that it has generated earlier. `uses` are in
/// the order of the calls.
pub(super) fn names_generated_key(schema: &Schema, design: &Design, uses: &[KeyUse]) -> bool {
    let mut generated_keys = BTreeSet::new();
    let mut named_places = BTreeSet::new();
    for key_use in uses {
        match key_use {
            KeyUse::Generated { table, group } => {
                generated_keys.insert((*group, key_origin(schema, design, *table)));
            }
            KeyUse::Named { table, place } => {
                let Place::Key { group: named_group, .. } = place else { continue };
                let named_origin = key_origin(schema, design, *table);
                let may_be_generated = generated_keys.iter().any(|(group, origin)| {
                    group == named_group && (named_origin.is_none() || named_origin == *origin)
                });
                if named_places.insert(place) && may_be_generated {
                    return true;
                }
            }
        }
    }
    false
}

/// The table whose serial column supplies the values of a table's shard key, directly or through
/// foreign keys. Returns `None` if the schema does not show one.
fn key_origin<'a>(schema: &'a Schema, design: &'a Design, table: usize) -> Option<&'a str> {
    let [key] = design.tables[table].key.as_slice() else { return None };
    let (mut table, mut column) = (&schema.tables[table], key);
    // The bound ends a cycle of foreign keys.
    for _ in 0..schema.tables.len() {
        let reference = table.foreign_keys.iter().find_map(|foreign_key| {
            let position = foreign_key.columns.iter().position(|name| name == column)?;
            Some((foreign_key, position))
        });
        let Some((foreign_key, position)) = reference else {
            return table.column(column)?.is_serial.then_some(table.name.as_str());
        };
        table = schema.tables.iter().find(|parent| parent.name == foreign_key.parent)?;
        column = foreign_key.parent_columns.get(position)?;
    }
    None
}
