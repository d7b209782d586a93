//! Refuses an input that the later stages cannot handle safely.
//!
//! A share link holds an `Input` as JSON, so its author can write what no reader of files would
//! produce, such as a call of a template that does not exist. SQL fragments are not checked here,
//! because `export::checked_schema` can omit them one by one. A name cannot be omitted.

use super::Result;
use crate::export::fragment::is_system_relation;
use crate::export::quote::is_valid_name;
use crate::model::{Input, Schema, Table};
use alloc::collections::BTreeSet;
use alloc::{format, string::String};

/// Checks that the names of tables and columns can be exported, and that keys, rows and calls refer
/// to things that exist.
pub(crate) fn validate(Input { schema, workload, .. }: &Input) -> Result<()> {
    check_names("table", schema.tables.iter().map(|table| &table.name))?;
    for table in &schema.tables {
        check_table(schema, table).map_err(|error| format!("table {:?}: {error}", table.name))?;
    }
    let mut calls = workload.sample.iter().flatten();
    if calls.any(|call| call.template >= workload.templates.len()) {
        return Err("a sampled call refers to a statement that the input lacks".into());
    }
    Ok(())
}

fn check_name(kind: &str, name: &str) -> Result<()> {
    if is_valid_name(name) {
        return Ok(());
    }
    Err(format!("the {kind} name {name:?} is empty or has a control character; rename it"))
}

/// Checks that the names are valid and distinct. `kind` says in the error what they name.
fn check_names<'a>(kind: &str, names: impl Iterator<Item = &'a String>) -> Result<()> {
    let mut seen = BTreeSet::new();
    for name in names {
        check_name(kind, name)?;
        if !seen.insert(name) {
            return Err(format!("the {kind} name {name:?} is used twice"));
        }
    }
    Ok(())
}

fn check_table(schema: &Schema, table: &Table) -> Result<()> {
    if is_system_relation(&table.name) {
        return Err("PostgreSQL reserves the name for a system catalog; rename it".into());
    }
    if table.columns.is_empty() {
        return Err("it has no columns".into());
    }
    check_names("column", table.columns.iter().map(|column| &column.name))?;
    for index in &table.indexes {
        let has_valid_key = match index.expression {
            // An expression takes the place of the columns, and cannot be a primary key.
            Some(_) => index.columns.is_empty() && !index.is_primary,
            None => has_columns(table, &index.columns),
        };
        let is_partial_primary_key = index.is_primary && index.predicate.is_some();
        if !has_valid_key || is_partial_primary_key {
            return Err(format!("index {:?} does not fit its columns", index.name));
        }
    }
    for key in &table.foreign_keys {
        let parent = schema.table(&key.parent);
        let is_valid = key.table == table.name
            && key.columns.len() == key.parent_columns.len()
            && has_columns(table, &key.columns)
            && parent.is_some_and(|parent| has_columns(parent, &key.parent_columns));
        if !is_valid {
            return Err(format!("foreign key {:?} does not fit its tables", key.name));
        }
    }
    if table.sample.iter().any(|row| row.len() != table.columns.len()) {
        return Err("a sampled row does not fit its columns".into());
    }
    Ok(())
}

fn has_columns(table: &Table, names: &[String]) -> bool {
    !names.is_empty() && names.iter().all(|name| table.column(name).is_some())
}
