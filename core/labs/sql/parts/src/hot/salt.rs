//! Key salting: spreads the increments of a hot counter over several rows.
//!
//! All increments of one row go to one shard and wait for one lock. Salting gives the key `ways`
//! extra rows, its sub-keys, in a side table that is sharded by the key and a number called the
//! salt. An increment updates a random sub-key, and a read adds them all up. For example, a post
//! with 10 likes in its own row and sub-keys of 3 and 2 has 15 likes.
//!
//! This module generates the SQL for those tables, increments and merged reads.
//!
//! **Invariant:** a counter is the value in its original row plus those of its sub-keys. An
//! increment is therefore correct in either place, and a switch moves no data.

use super::statement::{Access, Route, TablePair, key_column};
use crate::shape::{Operation, identifier, literal};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::Value;
use shardlab_sql::catalog::{Column, Table};
use shardlab_sql::parse::{find_identifier, prepend_ctes};

/// The reason why the column `counter` cannot be salted, if there is one.
pub(super) fn counter_obstacle(table: &Table, counter: &str) -> Option<String> {
    let position = table.column_position(counter);
    let Some(position) = position.filter(|it| table.columns[*it].data_type.is_integer()) else {
        return Some(format!("the table has no integer column `{counter}`"));
    };
    if table.feeds_generated_column(position) {
        return Some(format!("a generated column would not see the sub-keys of `{counter}`"));
    }
    let is_constrained = table.is_unique_column(position)
        || table.indexes.iter().any(|it| it.unique && it.references_column(position))
        || table.foreign_keys.iter().any(|it| it.columns.contains(&position))
        || table.checks.iter().any(|check| !find_identifier(&check.text, counter).is_empty());
    is_constrained
        .then(|| format!("the constraint on `{counter}` cannot be enforced across sub-keys"))
}

pub(super) fn create_table(base: &Table, side: &str, counter: &str) -> String {
    let key = key_column(base);
    let [side, id, counter] = [side, &key.name, counter].map(identifier);
    format!(
        "create table if not exists {side} ({id} {}, salt int, {counter} bigint, \
         primary key ({id}, salt)) shard by hash ({id}, salt)",
        key.declared_type().sql_name()
    )
}

/// The name of the salted column, which is the last column of the side table.
pub(super) fn counter(tables: &TablePair) -> &str {
    tables.side.columns.last().map_or("", |it| &it.name)
}

/// The statements of the transaction that creates the sub-keys of `key` as zeros.
///
/// The first locks the original row until the sub-keys exist. Otherwise, a concurrent DELETE would
/// miss them, and they would go on to accept increments for a row that is gone. The lock admits
/// increments.
pub(super) fn prepare(tables: &TablePair, key: &Value, ways: u64) -> Vec<String> {
    let [base, side, _] = tables.names();
    vec![
        format!("select 1 from {base} where {} for key share", tables.filter(Some(key))),
        format!(
            "insert into {side} values {} on conflict do nothing",
            Vec::from_iter((0..ways).map(|salt| format!("({}, {salt}, 0)", literal(key))))
                .join(", ")
        ),
    ]
}

/// Routes a statement that may touch a salted key. `salt` is set if the key's sub-keys exist.
pub(super) fn route(
    tables: &TablePair,
    access: &Access<'_>,
    ways: u64,
    salt: Option<u64>,
) -> Route {
    let ([base, side, id], counter) = (tables.names(), counter(tables));
    let (filter, column) = (tables.filter(access.key.as_ref()), identifier(counter));
    let usage = &access.usage;
    let refusal = || {
        Route::Refuse(format!(
            "{base}.{column} is salted, so it can only be read or incremented by key"
        ))
    };
    match (access.increment(), salt) {
        // Under a new name, the counter would be read without its sub-keys.
        _ if tables.base.column_position(counter).is_none() => Route::Refuse(format!(
            "the salted column {base}.{column} has been renamed or dropped, but {side} still exists"
        )),
        (Some((name, amount)), Some(salt)) if name == counter => Route::Redirect(format!(
            "update {side} set {column} = {column} + {amount} where {filter} and salt = {salt}"
        )),
        _ if access.assigns_key(&tables.base) => refusal(),
        // A row that replaces another, as in REPLACE, would inherit its sub-keys.
        _ if usage.deletes && (usage.inserts || usage.updates) => refusal(),
        _ if matches!(access.point_operation(), Some(Operation::Increment(_))) => Route::Direct,
        _ if access.only_inserts() => Route::Direct,
        _ if usage.uses(counter) && !access.can_read_from_cte() => refusal(),
        _ if usage.uses(counter) => {
            Route::Merge(prepend_ctes(&merged_table(tables, access.key.as_ref(), ways), access.sql))
        }
        _ if usage.deletes => Route::DualWrite(format!(
            "delete from {side} where {filter} and {id} not in (select {id} from {base} where {filter})"
        )),
        _ => Route::Direct,
    }
}

/// A CTE that shadows the table, and in which the counter includes its sub-keys. One statement
/// reads one snapshot, so the sums are consistent.
fn merged_table(tables: &TablePair, key: Option<&Value>, ways: u64) -> String {
    let ([base, side, id], filter, counter) = (tables.names(), tables.filter(key), counter(tables));
    // Listing the salts lets the planner skip the shards that hold none.
    let salts = Vec::from_iter((0..ways).map(|it| it.to_string())).join(", ");
    let sub_keys = match key {
        Some(_) => format!("{filter} and salt in ({salts})"),
        None => format!("{side}.{id} = {base}.{id}"),
    };
    let select = |column: &Column| match identifier(&column.name) {
        name if column.name == counter => format!(
            "{name} + coalesce((select sum({name}) from {side} where {sub_keys}), 0)::bigint as {name}"
        ),
        name => name,
    };
    let columns = Vec::from_iter(tables.base.columns.iter().map(select)).join(", ");
    format!("{base} as (select {columns} from {base} where {filter})")
}
