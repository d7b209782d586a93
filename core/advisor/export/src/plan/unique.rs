//! Repairs primary keys and unique constraints.
//!
//! Each shard checks uniqueness only among its own rows. That is enough if the constraint includes
//! the shard key, because duplicates then land on the same shard. Any other constraint is widened
//! by the shard key, or dropped if the target cannot express it.
//!
//! For example, with the shard key `tenant_id`, `UNIQUE (email)` becomes `UNIQUE (tenant_id,
//! email)`. Two tenants may then have the same address, so the repair also states whether something
//! else keeps the old guarantee. A *lookup table*, which is sharded by `email` and points to the
//! rows, can do so. `duplicates` words this part of the repair.
//!
//! Some targets are stricter, and need the shard key at the start of the index. CockroachDB is more
//! lenient: its secondary indexes span all nodes, so only its primary key must change. A target
//! that places rows by their primary key also needs every such table to have one, which
//! `ensure_primary_key` provides.

use super::duplicates::Widening;
use super::{Plan, PlannedTable, contains_all, partitions_every_table, prefixed, speaks_postgres};
use crate::fragment::has_index_column;
use crate::quote::identifiers;
use alloc::{format, string::String, vec};
use shardlab_advisor_model::{Column, Index, Kind, RefusedConstraint, Table, Target};

/// Promotes a unique constraint, or adds a column, where the target needs a primary key.
pub(super) fn ensure_primary_key(table: &mut PlannedTable, target: Target) {
    let is_needed =
        partitions_every_table(target) || (target == Target::CockroachDb && table.is_sharded());
    if !is_needed || !table.primary_key().is_empty() {
        return;
    }
    // A primary key must identify every row, so it can have neither a predicate nor NULLs.
    let is_candidate =
        |index: &Index| index.is_unique && is_plain(index) && !table.is_nullable(&index.columns);
    if let Some(position) = table.indexes.iter().position(is_candidate) {
        table.indexes[position].is_primary = true;
        return;
    }
    let name = table.unused_name("row_id");
    table.record_repair(
        "No primary key",
        "The target places and identifies rows by their primary key.",
        &format!("Add {name}, a random UUID in every row."),
    );
    let columns = prefixed(table.shard_key(), core::slice::from_ref(&name));
    table.indexes.push(Index { columns, is_unique: true, is_primary: true, ..Index::default() });
    table.columns.push(Column {
        name: name.clone(),
        sql_type: "uuid".into(),
        kind: Kind::Uuid,
        not_null: true,
        default: Some("gen_random_uuid()".into()),
        ..Column::default()
    });
    table.surrogate_key = Some(name);
}

/// Whether an index is neither an expression index nor a partial one.
pub(super) fn is_plain(index: &Index) -> bool {
    index.expression.is_none() && index.predicate.is_none()
}

pub(super) fn describe(index: &Index) -> String {
    let kind = if index.is_primary { "PRIMARY KEY" } else { "UNIQUE" };
    let key = index.expression.clone().unwrap_or_else(|| index.columns.join(", "));
    let predicate = index.predicate.as_ref().map(|condition| format!(" WHERE {condition}"));
    format!("{kind} ({key}){}", predicate.unwrap_or_default())
}

/// Keeps, widens or drops each unique index of a table. `source` is the table before any repair.
pub(super) fn repair(table: &mut PlannedTable, source: &Table, target: Target) {
    let primary = table.primary_key().to_vec();
    // The columns of the primary key must stay NOT NULL even if the key itself is replaced.
    for column in &mut table.columns {
        column.not_null |= primary.contains(&column.name);
    }
    let is_key_unique = table.indexes.iter().any(|index| {
        index.is_unique && is_plain(index) && contains_all(table.shard_key(), &index.columns)
    });
    for index in core::mem::take(&mut table.indexes) {
        if !index.is_unique {
            table.indexes.push(index);
        } else if partitions_every_table(target) && !index.is_primary {
            table.record_repair(
                &describe(&index),
                "The target has no unique constraints.",
                "Drop it. To prevent duplicates, the application must claim each value in a table \
                 keyed by it, with a conditional write.",
            );
        } else if !speaks_postgres(target) && !is_plain(&index) {
            table.record_repair(
                &describe(&index),
                "The target does not accept PostgreSQL's index expressions and predicates.",
                "Drop it. Duplicates are accepted until you restate it on a computed column.",
            );
        } else if is_accepted(table.shard_key(), &index, target) {
            table.indexes.push(index);
        } else {
            lead_with_key(table, source, index, is_key_unique, target);
        }
    }
    if !speaks_postgres(target) {
        // The expression indexes that remain are not unique, so no constraint is lost with them.
        table.indexes.retain(|index| index.expression.is_none());
    }
    add_local_indexes(table);
}

/// Indexes the columns of global indexes and a backfilled key, unless they already are. Routing by
/// them only finds the shard, and an index must then find the rows within it.
fn add_local_indexes(table: &mut PlannedTable) {
    let indexed = table.design.global_indexes.iter().map(|column| vec![column.clone()]);
    let backfilled = table.design.backfill.is_some().then(|| table.design.key.clone());
    for columns in indexed.chain(backfilled) {
        if !table.indexes.iter().any(|index| is_plain(index) && index.columns.starts_with(&columns))
        {
            table.indexes.push(Index { columns, ..Index::default() });
        }
    }
}

/// Whether the target can enforce a unique index unchanged on a table with the shard key `key`.
fn is_accepted(key: &[String], index: &Index, target: Target) -> bool {
    match target {
        // Duplicates meet on one shard wherever the key stands in the index.
        Target::Postgres | Target::Citus | Target::Vitess => match &index.expression {
            Some(keys) => key.iter().all(|column| has_index_column(keys, column)),
            None => contains_all(&index.columns, key),
        },
        // CockroachDB's secondary indexes span all nodes.
        Target::CockroachDb if !index.is_primary => true,
        // The target places rows by a prefix of the index, so the key must come first.
        _ => index.columns.starts_with(key),
    }
}

/// Replaces a unique index with one that starts with the shard key. An index on the original
/// columns stays for the queries that lack the key.
fn lead_with_key(
    table: &mut PlannedTable,
    source: &Table,
    index: Index,
    is_key_unique: bool,
    target: Target,
) {
    let is_nullable = table.is_nullable(table.shard_key());
    // A primary key cannot include a column that may be NULL.
    let mut widened = Index { is_primary: index.is_primary && !is_nullable, ..index.clone() };
    match &mut widened.expression {
        Some(expression) => {
            *expression = format!("{}, {expression}", identifiers(table.shard_key()));
        }
        None => widened.columns = prefixed(table.shard_key(), &index.columns),
    }
    let reason = match target {
        Target::Postgres | Target::Vitess => {
            "Each shard checks only its own rows, so duplicates would go unnoticed."
        }
        Target::Citus => "Citus refuses a unique constraint without the distribution column.",
        Target::MongoDb => "A unique index must start with the shard key.",
        _ => "The target places rows by the first columns of the primary key.",
    };
    let widening = Widening { table, source, declared: &index, is_key_unique, target };
    let repair = widening.repair(&describe(&widened));
    table.record_repair(&describe(&index), reason, &repair);
    // The old index stays unique in two cases. CockroachDB enforces it across nodes. In PostgreSQL,
    // rows with a NULL key escape the widened constraint but share a shard, where the old index can
    // check them.
    let is_unique = target == Target::CockroachDb || (target == Target::Postgres && is_nullable);
    table.indexes.push(widened);
    table.indexes.push(Index { name: String::new(), is_primary: false, is_unique, ..index });
}

/// Reports a change in how inserts treat duplicate keys. It affects all tables alike, so it is
/// reported once.
pub(super) fn report_upserts(plan: &mut Plan) {
    let has_remote_key = |table: &PlannedTable| {
        !table.is_reference() && table.indexes.iter().any(|index| index.is_unique)
    };
    let repair = match plan.target {
        Target::Postgres if plan.tables.iter().any(has_remote_key) => Some(RefusedConstraint {
            table: "All but reference tables".into(),
            constraint: "PRIMARY KEY, UNIQUE".into(),
            reason: "The coordinator refuses them on foreign tables and on their parents.".into(),
            repair: "Declare them on the shards. ON CONFLICT DO UPDATE no longer works, and GROUP \
                     BY must list every selected column."
                .into(),
        }),
        Target::Cassandra | Target::DynamoDb => Some(RefusedConstraint {
            table: "All tables".into(),
            constraint: "PRIMARY KEY, NOT NULL".into(),
            reason: "An insert overwrites a row with the same key, and only keys are mandatory."
                .into(),
            repair: "Make the insert conditional wherever a duplicate must fail. The application \
                     must check for missing values."
                .into(),
        }),
        _ => None,
    };
    plan.common_repairs.extend(repair);
}
