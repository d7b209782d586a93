//! The SQL that keeps hot rows in a reference table, which every shard can read.
//!
//! A reference table is stored in full on every shard, so the reads of a copied row no longer
//! depend on one shard. In return, each write to that row must also reach all of its copies.
//!
//! For example, once post 1 is copied, a point read of it selects from `posts_copies`. A point
//! UPDATE changes `posts`, and a second statement in the same transaction assigns the new values to
//! the copy. Most other writes delete the copy instead, and the next read restores it.
//!
//! **Invariant:** a copy is created or updated only under the lock on its original row.
//!
//! The parent module defines *base table* and *side table*.

use super::statement::{Access, Route, SqlNames, TablePair, key_column};
use crate::shape::{Operation, identifier};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::Value;
use shardlab_sql::catalog::{Column, Table};

/// The DDL of the side table, which has the columns of `base` and its shard key as the primary key.
pub(super) fn create_table(base: &Table, side: &str) -> String {
    let columns = base.columns.iter().map(column_definition);
    format!(
        "create table if not exists {} ({}, primary key ({})) shard by reference",
        identifier(side),
        Vec::from_iter(columns).join(", "),
        identifier(&key_column(base).name)
    )
}

/// The DDL that gives the side table the column names of the base table, or `None` if it has them.
pub(super) fn alter_table(tables: &TablePair) -> Option<String> {
    let TablePair { base, side } = tables;
    let mut actions = Vec::new();
    for column in side.columns.iter().filter(|column| base.column_position(&column.name).is_none())
    {
        actions.push(format!("drop column {}", identifier(&column.name)));
    }
    for column in base.columns.iter().filter(|column| side.column_position(&column.name).is_none())
    {
        actions.push(format!("add column {}", column_definition(column)));
    }
    (!actions.is_empty())
        .then(|| format!("alter table {} {}", identifier(&side.name), actions.join(", ")))
}

fn column_definition(column: &Column) -> String {
    format!("{} {}", identifier(&column.name), column.declared_type().sql_name())
}

/// The columns that both tables have, as SQL identifiers. An ALTER TABLE can make the tables
/// differ, even in the order of their columns. `select *` needs the order of the base table.
fn shared_columns(tables: &TablePair) -> Vec<String> {
    let TablePair { base, side } = tables;
    let shared = base.columns.iter().filter(|column| side.column_position(&column.name).is_some());
    shared.map(|column| identifier(&column.name)).collect()
}

/// Whether `copy` has the type that `create_table` would give it now. A column of another type may
/// round or reject the values of the original.
pub(super) fn has_same_type(original: &Column, copy: &Column) -> bool {
    original.data_type == copy.data_type
        || original.declared_type().sql_name() == copy.declared_type().sql_name()
}

/// Whether the side table has all columns, with their present types. If not, copies are neither
/// read, made nor updated.
pub(super) fn is_complete(base: &Table, side: &Table) -> bool {
    base.columns.iter().all(|column| {
        let position = side.column_position(&column.name);
        position.is_some_and(|position| has_same_type(column, &side.columns[position]))
    })
}

/// The two statements that lock the row of `key` and copy it, to be run in one transaction.
///
/// The lock is taken by an UPDATE that changes no value. A REPEATABLE READ writer whose snapshot
/// cannot see the copy then fails with a write conflict, instead of leaving the copy stale.
pub(super) fn prepare(tables: &TablePair, key: &Value) -> Vec<String> {
    let SqlNames { base, side, key_name } = tables.names();
    let filter = tables.filter(Some(key));
    let is_assignable = |column: &&Column| column.generated.is_none() && column.identity.is_none();
    let assignable = tables.base.columns.iter().rfind(is_assignable);
    let any_column = assignable.map_or(key_name, |column| identifier(&column.name));
    let columns = shared_columns(tables).join(", ");
    vec![
        format!("update {base} set {any_column} = {any_column} where {filter}"),
        format!(
            "insert into {side} ({columns}) select {columns} from {base} where {filter} \
             on conflict do nothing"
        ),
    ]
}

/// Routes a statement that may touch a copied row. A point read goes to the copy if `is_copied`
/// says that there is one. A write other than a plain insert gets a second statement, which updates
/// or deletes the copy.
pub(super) fn route(tables: &TablePair, access: &Access<'_>, is_copied: bool) -> Route {
    let SqlNames { base, side, key_name } = tables.names();
    let filter = tables.filter(access.key.as_ref());
    let columns = shared_columns(tables);
    let is_complete = is_complete(&tables.base, &tables.side);
    // A copy has neither the row ID nor the whole-row value of its original.
    let is_declared = |name: &String| tables.base.column_position(name).is_some();
    match access.point_operation() {
        Some(Operation::Select(selected))
            if is_copied && is_complete && selected.iter().all(is_declared) =>
        {
            let selected = Vec::from_iter(selected.iter().map(|name| identifier(name)));
            let list = if selected.is_empty() { columns } else { selected };
            Route::Redirect(format!("select {} from {side} where {filter}", list.join(", ")))
        }
        _ if !access.is_write() || access.only_inserts() => Route::Direct,
        Some(Operation::Update(_) | Operation::Increment(_))
            if is_complete && columns.len() > 1 && !access.assigns_key(&tables.base) =>
        {
            let assignments = columns
                .iter()
                .filter(|name| **name != key_name)
                .map(|name| format!("{name} = {base}.{name}"));
            let assignments = Vec::from_iter(assignments).join(", ");
            Route::DualWrite(format!(
                "update {side} set {assignments} from {base} \
                 where {side}.{filter} and {base}.{filter}"
            ))
        }
        // Other writes may not have locked the row. The next read copies it again.
        _ => Route::DualWrite(delete(tables, access.key.as_ref())),
    }
}

/// Deletes the copies of one key, or all.
pub(super) fn delete(tables: &TablePair, key: Option<&Value>) -> String {
    format!("delete from {} where {}", identifier(&tables.side.name), tables.filter(key))
}
