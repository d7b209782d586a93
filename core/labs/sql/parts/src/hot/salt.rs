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

use super::SALT_TABLE_SUFFIX;
use super::statement::{Access, Route, SqlNames, TablePair, key_column};
use crate::shape::{Operation, identifier, literal};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::Value;
use shardlab_sql::catalog::{Column, Table};
use shardlab_sql::parse::{find_identifier, prepend_ctes};

/// The reason why `counter` is missing or has the wrong type. Only integers get a side table, but
/// the sub-keys stay valid if the counter is later widened to NUMERIC.
pub(super) fn type_obstacle(table: &Table, counter: &str, has_side_table: bool) -> Option<String> {
    let data_type =
        table.column_position(counter).map(|position| table.columns[position].data_type);
    let is_supported = data_type.is_some_and(|data_type| {
        data_type.is_integer() || (has_side_table && data_type.is_decimal())
    });
    (!is_supported).then(|| format!("the table has no integer column `{counter}`"))
}

/// The reason why the column `counter` cannot be salted, whatever its type.
pub(super) fn counter_obstacle(table: &Table, counter: &str) -> Option<String> {
    let position = table.column_position(counter)?;
    if table.feeds_generated_column(position) {
        return Some(format!("a generated column would not see the sub-keys of `{counter}`"));
    }
    let is_constrained = table.is_unique_column(position)
        || table.indexes.iter().any(|index| index.unique && index.references_column(position))
        || table.foreign_keys.iter().any(|key| key.columns.contains(&position))
        || table.columns[position].refinement.domains().any(|domain| !domain.checks.is_empty())
        || table.checks.iter().any(|check| check.references_column(position));
    is_constrained
        .then(|| format!("the constraint on `{counter}` cannot be enforced across sub-keys"))
}

/// The DDL of the side table. Hashing the salt with the key scatters a key's sub-keys over the
/// shards.
pub(super) fn create_table(base: &Table, side: &str, counter: &str) -> String {
    let key = key_column(base);
    let [side, key_name, counter] = [side, &key.name, counter].map(identifier);
    format!(
        "create table if not exists {side} ({key_name} {}, salt int, {counter} bigint, \
         primary key ({key_name}, salt)) shard by hash ({key_name}, salt)",
        key.declared_type().sql_name()
    )
}

/// The counter column of `side`, if that table holds the sub-keys of `base`. The columns are
/// checked too, because an application may have its own table with a name such as `users_salts`.
pub(crate) fn salted_counter<'t>(side: &'t Table, base: &str) -> Option<&'t Column> {
    let [_key, salt, counter] = &side.columns[..] else { return None };
    let has_side_name = side.name.strip_suffix(SALT_TABLE_SUFFIX) == Some(base);
    (has_side_name && salt.name == "salt" && salt.data_type.is_integer()).then_some(counter)
}

/// The name of the salted column, which is the last column of the side table.
pub(super) fn counter(tables: &TablePair) -> &str {
    tables.side.columns.last().map_or("", |column| &column.name)
}

/// The statements of the transaction that creates the sub-keys of `key` as zeros.
///
/// The first locks the original row until the sub-keys exist. Otherwise, a concurrent DELETE would
/// miss them, and they would go on to accept increments for a row that is gone. The lock admits
/// increments.
pub(super) fn prepare(tables: &TablePair, key: &Value, ways: u64) -> Vec<String> {
    let SqlNames { base, side, .. } = tables.names();
    let rows: Vec<String> =
        (0..ways).map(|salt| format!("({}, {salt}, 0)", literal(key))).collect();
    vec![
        format!("select 1 from {base} where {} for key share", tables.filter(Some(key))),
        format!("insert into {side} values {} on conflict do nothing", rows.join(", ")),
    ]
}

/// Routes a statement that may touch a salted key. `salt` is the sub-key that an increment should
/// use, or `None` if the key's sub-keys do not exist yet.
pub(super) fn route(
    tables: &TablePair,
    access: &Access<'_>,
    ways: u64,
    salt: Option<u64>,
) -> Route {
    let SqlNames { base, side, key_name } = tables.names();
    let counter = counter(tables);
    let filter = tables.filter(access.key.as_ref());
    let column = identifier(counter);
    let usage = &access.usage;
    let refusal = || {
        Route::Refuse(format!(
            "{base}.{column} is salted, so it can only be read or incremented by key"
        ))
    };
    // Under a new name, the counter would be read without its sub-keys.
    if tables.base.column_position(counter).is_none() {
        return Route::Refuse(format!(
            "the salted column {base}.{column} has been renamed or dropped, but {side} still exists"
        ));
    }
    if let Some(salt) = salt
        && let Some(increment) = access.increment()
        && increment.column == counter
    {
        let amount = increment.amount;
        return Route::Redirect(format!(
            "update {side} set {column} = {column} + {amount} where {filter} and salt = {salt}"
        ));
    }
    // A row with a new key would lose its sub-keys. One that replaces another, as in REPLACE, would
    // inherit them.
    let may_replace_row = usage.deletes && (usage.inserts || usage.updates);
    if access.assigns_key(&tables.base) || may_replace_row {
        return refusal();
    }
    // Any other increment is correct on the original row, and a new row has no sub-keys.
    if matches!(access.point_operation(), Some(Operation::Increment(_))) || access.only_inserts() {
        return Route::Direct;
    }
    if usage.uses(counter) {
        if !access.can_read_from_cte() {
            return refusal();
        }
        // The merged table is a CTE, which has only the declared columns.
        let names_row_id = usage.uses("rowid") && !find_identifier(access.sql, "rowid").is_empty();
        if names_row_id && tables.base.column_position("rowid").is_none() {
            return Route::Refuse(format!(
                "{base}.{column} is salted, so it cannot be read with `rowid` or used for expiry"
            ));
        }
        let merged = merged_table(tables, access.key.as_ref(), ways);
        let sql = access.sql_without_schema(&tables.base);
        return Route::Merge(prepend_ctes(&merged, &sql));
    }
    if usage.deletes {
        // The sub-keys of the deleted rows must go too.
        return Route::DualWrite(format!(
            "delete from {side} where {filter} \
             and {key_name} not in (select {key_name} from {base} where {filter})"
        ));
    }
    Route::Direct
}

/// A CTE that shadows the table, and in which the counter includes its sub-keys. One statement
/// reads one snapshot, so the sums are consistent.
fn merged_table(tables: &TablePair, key: Option<&Value>, ways: u64) -> String {
    let SqlNames { base, side, key_name } = tables.names();
    let filter = tables.filter(key);
    let counter = counter(tables);
    // Listing the salts lets the planner skip the shards that hold none.
    let salts = Vec::from_iter((0..ways).map(|salt| salt.to_string())).join(", ");
    let sub_keys = match key {
        Some(_) => format!("{filter} and salt in ({salts})"),
        None => format!("{side}.{key_name} = {base}.{key_name}"),
    };
    let select = |column: &Column| match identifier(&column.name) {
        name if column.name == counter => format!(
            "{name} + coalesce((select sum({name}) from {side} where {sub_keys}), 0)::bigint \
             as {name}"
        ),
        name => name,
    };
    let columns = Vec::from_iter(tables.base.columns.iter().map(select)).join(", ");
    format!("{base} as (select {columns} from {base} where {filter})")
}
