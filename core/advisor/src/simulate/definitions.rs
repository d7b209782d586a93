//! Adapts the indexes of a table to a design, and writes them as DDL for the simulated database.
//!
//! Most targets enforce uniqueness only within a shard. That suffices only if the index contains
//! the shard key, so that equal entries meet on one shard. In a table sharded by `tenant_id`,
//! `UNIQUE (email)` therefore becomes `UNIQUE (email, tenant_id)`. CockroachDB can check across
//! shards, so there the index keeps its columns and becomes global instead.
//!
//! Each index passes through two decisions. `Treatment` says whether the design keeps or changes
//! it, and `Form` says which SQL syntax can declare the result.

use super::comma_separated;
use super::used_names::UsedNames;
use crate::export::fragment::has_index_column;
use crate::model::{Index, Table, TableDesign, Target};
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::quote_identifier;

/// The names as a SQL list, quoted where necessary.
pub(super) fn identifiers<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    comma_separated(names.into_iter().map(|name| quote_identifier(name)))
}

/// The engine's keyword for the target's hash function; `None` if the engine lacks it.
pub(super) fn vendor_hash(target: Target) -> Option<&'static str> {
    match target {
        Target::Postgres => Some("postgres"),
        Target::Citus => Some("citus"),
        Target::Vitess => Some("vitess_xxhash"),
        Target::MongoDb => Some("mongodb"),
        Target::Cassandra => Some("cassandra"),
        Target::CockroachDb | Target::DynamoDb => None,
    }
}

/// Whether the target can enforce a unique index that lacks a part of the shard key.
fn has_global_uniqueness(target: Target) -> bool {
    target.abilities().checks_constraints_across_shards
}

/// The columns that the target requires in each unique index.
pub(super) fn required_in_unique(design: &TableDesign, target: Target) -> &[String] {
    if has_global_uniqueness(target) { &[] } else { &design.key }
}

/// The SQL that creates the indexes of one table under a design.
#[derive(Default)]
pub(super) struct Indexes {
    /// Parts of CREATE TABLE.
    pub(super) constraints: Vec<String>,
    /// CREATE INDEX statements, to be run after CREATE TABLE.
    pub(super) statements: Vec<String>,
}

impl Indexes {
    pub(super) fn new(
        table: &Table,
        design: &TableDesign,
        target: Target,
        used: &UsedNames,
    ) -> Self {
        let mut indexes = Self::default();
        // The planner does not search by expressions, so such an index is only a constraint.
        let has_effect = |index: &&Index| index.expression.is_none() || is_unique(index);
        for index in table.indexes.iter().filter(has_effect) {
            indexes.add(index, design, target, used);
        }
        for column in &design.global_indexes {
            let (table, column) = (quote_identifier(&table.name), quote_identifier(column));
            indexes.statements.push(format!("create index on {table} ({column}) global"));
        }
        indexes
    }

    /// Adds the DDL for one of the user's indexes.
    fn add(&mut self, index: &Index, design: &TableDesign, target: Target, used: &UsedNames) {
        let is_plain = index.predicate.is_none() && index.expression.is_none();
        let (form, added) = match Treatment::choose(index, design, target) {
            Treatment::Keep if !is_unique(index) => (Form::Index, Vec::new()),
            // The engine has no global expression index, but checks a local one on every shard.
            Treatment::MakeGlobal if index.expression.is_some() => (Form::UniqueIndex, Vec::new()),
            // A table constraint has no syntax for a global, partial or expression index.
            Treatment::MakeGlobal => (Form::GlobalUniqueIndex, Vec::new()),
            Treatment::Keep if !is_plain => (Form::UniqueIndex, Vec::new()),
            Treatment::Widen(added) if !is_plain => (Form::UniqueIndex, added),
            Treatment::Keep if index.is_primary => (Form::PrimaryKey, Vec::new()),
            Treatment::Keep => (Form::UniqueConstraint, Vec::new()),
            // A widened primary key is only declared unique, because an added column may be NULL.
            Treatment::Widen(added) => (Form::UniqueConstraint, added),
        };
        let columns = match &index.expression {
            Some(expression) if added.is_empty() => expression.clone(),
            Some(expression) => format!("{}, {expression}", identifiers(added)),
            None => identifiers(index.columns.iter().chain(added)),
        };
        let table = quote_identifier(&design.table);
        let filter = index.predicate.as_ref().map(|predicate| format!(" where {predicate}"));
        let filter = filter.unwrap_or_default();
        let name = referenced_name(index, used);
        let label = if name.is_empty() { String::new() } else { format!("constraint {name}") };
        match form {
            Form::PrimaryKey => self.constraints.push(format!("{label}primary key ({columns})")),
            Form::UniqueConstraint => self.constraints.push(format!("{label}unique ({columns})")),
            Form::Index => {
                self.statements.push(format!("create index on {table} ({columns}){filter}"));
            }
            Form::UniqueIndex => {
                self.statements.push(format!("create unique index on {table} ({columns}){filter}"));
            }
            Form::GlobalUniqueIndex => self
                .statements
                .push(format!("create unique index {name}on {table} ({columns}) global{filter}")),
        }
    }
}

/// The change that a design makes to an index of the user's schema.
enum Treatment<'d> {
    Keep,
    /// Adds these columns of the shard key, so that one shard can check uniqueness.
    Widen(Vec<&'d String>),
    /// Checks uniqueness across shards.
    MakeGlobal,
}

impl<'d> Treatment<'d> {
    fn choose(index: &Index, design: &'d TableDesign, target: Target) -> Self {
        let is_indexed = |column: &String| match &index.expression {
            Some(keys) => has_index_column(keys, column),
            None => index.columns.contains(column),
        };
        let missing: Vec<&String> =
            design.key.iter().filter(|column| !is_indexed(column)).collect();
        if !is_unique(index) || missing.is_empty() {
            Self::Keep
        } else if has_global_uniqueness(target) {
            Self::MakeGlobal
        } else {
            Self::Widen(missing)
        }
    }
}

/// The syntax that declares an index.
enum Form {
    PrimaryKey,
    UniqueConstraint,
    Index,
    UniqueIndex,
    GlobalUniqueIndex,
}

fn is_unique(index: &Index) -> bool {
    index.is_unique || index.is_primary
}

/// The index's name and a space, if a template may say ON CONFLICT ON CONSTRAINT with that name, or
/// else an empty string.
fn referenced_name(index: &Index, used: &UsedNames) -> String {
    let has_constraint_keyword = used.contains("constraint");
    if has_constraint_keyword && used.contains(&index.name) {
        format!("{} ", quote_identifier(&index.name))
    } else {
        String::new()
    }
}
