//! The coordinator's triggers, which repeat writes in reference copies and lookup tables.
//!
//! postgres_fdw has neither replicated tables nor global indexes, so a PL/pgSQL function for each
//! table emulates them. For example, when a user's indexed `email` changes, the function deletes
//! the old entry from the lookup table and inserts a new one. These writes belong to the user's
//! transaction, but it commits on the shards without two-phase commit.

use super::INTERNAL_SCHEMA;
use crate::plan::PlannedTable;
use crate::quote::{dollar_quoted, identifier, join};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::Column;

/// A list of the writable columns, each after `qualifier`, as in `NEW."a", NEW."b"`.
fn fields(table: &PlannedTable, qualifier: &str) -> String {
    join(table.writable_columns(), ", ", |column| {
        format!("{qualifier}{}", identifier(&column.name))
    })
}

/// A statement that inserts the trigger's new row into `destination`.
fn insert(table: &PlannedTable, destination: &str) -> String {
    format!("INSERT INTO {destination} ({}) VALUES ({});", fields(table, ""), fields(table, "NEW."))
}

/// A condition that the row `t` agrees with the trigger's old row in these columns.
fn equals_old<'a>(columns: impl Iterator<Item = &'a Column>) -> String {
    join(columns, " AND ", |column| {
        let operator = if column.not_null { "=" } else { "IS NOT DISTINCT FROM" };
        format!("t.{0} {operator} OLD.{0}", identifier(&column.name))
    })
}

/// A condition that selects the trigger's old row in `destination`, which has the alias `t`.
///
/// Without a primary key, several rows may be equal, and the trigger fires once for each. The
/// condition then picks just one of them by its `ctid`, the row's physical address. That address is
/// unique only within one shard, so the columns are compared as well.
fn old_row(table: &PlannedTable, destination: &str) -> String {
    if !table.primary_key().is_empty() {
        return equals_old(table.columns_named(table.primary_key()));
    }
    let equal = if table.is_reference() {
        // Some types, such as json, have no equality operator.
        format!("ROW({})::text = ROW({})::text", fields(table, "t."), fields(table, "OLD."))
    } else {
        equals_old(table.columns.iter())
    };
    format!("{equal} AND t.ctid = (SELECT t.ctid FROM {destination} t WHERE {equal} LIMIT 1)")
}

/// A PL/pgSQL IF statement.
fn when(condition: &str, statements: impl IntoIterator<Item = String>) -> String {
    let statements = join(statements, "", |statement| format!("        {statement}\n"));
    format!("    IF {condition} THEN\n{statements}    END IF;\n")
}

/// The triggers that repeat each write to a reference table in its `copies`. Row locks on the
/// coordinator's copy order concurrent writers alike on every shard.
pub(super) fn replicate(table: &PlannedTable, copies: &[String]) -> Vec<String> {
    let assignments = join(table.writable_columns(), ", ", |column| {
        format!("{0} = NEW.{0}", identifier(&column.name))
    });
    // A branch that repeats one kind of write on every copy.
    let on = |operation: &str, statement: &dyn Fn(&String) -> String| {
        when(&format!("TG_OP = '{operation}'"), copies.iter().map(statement))
    };
    let branches = [
        on("INSERT", &|copy| insert(table, copy)),
        on("UPDATE", &|copy| {
            format!("UPDATE {copy} t SET {assignments} WHERE {};", old_row(table, copy))
        }),
        on("DELETE", &|copy| format!("DELETE FROM {copy} t WHERE {};", old_row(table, copy))),
        on("TRUNCATE", &|copy| format!("DELETE FROM {copy};")),
    ];
    create_triggers(table, &branches.concat())
}

/// The triggers that keep the lookup tables of `owner` up to date. OLD is NULL in an INSERT, and
/// NEW in a DELETE, so the same two conditions cover INSERT, UPDATE and DELETE.
pub(super) fn maintain_lookups(owner: &PlannedTable) -> Vec<String> {
    if owner.lookups.is_empty() {
        return Vec::new();
    }
    let branches = join(&owner.lookups, "", |lookup| {
        let table = &lookup.table;
        let (name, column) = (identifier(&table.name), identifier(&lookup.column));
        // An UPDATE that leaves all of the entry's columns alone causes no write.
        let changed =
            format!("({}) IS DISTINCT FROM ({})", fields(table, "OLD."), fields(table, "NEW."));
        let delete = format!("DELETE FROM {name} t WHERE {};", old_row(table, &name));
        when(&format!("OLD.{column} IS NOT NULL AND {changed}"), [delete])
            + &when(&format!("NEW.{column} IS NOT NULL AND {changed}"), [insert(table, &name)])
            + &when("TG_OP = 'TRUNCATE'", [format!("TRUNCATE {name};")])
    });
    create_triggers(owner, &branches)
}

/// Creates a trigger function with the body `branches`, and attaches it to the table.
///
/// The function forces custom plans, because a generic plan would ask every shard for an estimate,
/// even to change one lookup entry.
fn create_triggers(table: &PlannedTable, branches: &str) -> Vec<String> {
    let name = identifier(&table.name);
    let function = format!("FUNCTION {INTERNAL_SCHEMA}.{name}()");
    let body = dollar_quoted(&format!("BEGIN\n{branches}    RETURN NULL;\nEND"));
    vec![
        format!(
            "CREATE {function} RETURNS trigger LANGUAGE plpgsql SET search_path = public\n    \
             SET plan_cache_mode = force_custom_plan AS {body}"
        ),
        format!(
            "CREATE TRIGGER propagate_row AFTER INSERT OR UPDATE OR DELETE ON {name}\n    \
             FOR EACH ROW EXECUTE {function}"
        ),
        format!("CREATE TRIGGER propagate_truncate AFTER TRUNCATE ON {name} EXECUTE {function}"),
    ]
}
