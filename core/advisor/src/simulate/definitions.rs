//! DDL for the simulated database.
//!
//! Most targets enforce uniqueness only within a shard, so a unique index must gain the shard key:
//! `UNIQUE (email)` becomes `UNIQUE (email, tenant_id)`. For CockroachDB, it becomes a global index
//! instead. This module also selects the types, sequences and views that a simulation needs.

use super::comma_separated;
use super::scope::Scope;
use crate::model::{Index, Table, TableDesign, Target};
use alloc::collections::BTreeSet;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::quote_identifier;
use shardlab_sql::{Dialect, parse::lexemes};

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

/// The columns that the target requires in each unique index.
pub(super) fn required_in_unique(design: &TableDesign, target: Target) -> &[String] {
    if target == Target::CockroachDb { &[] } else { &design.key }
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
        for index in &table.indexes {
            indexes.add(index, design, target, used);
        }
        for column in &design.global_indexes {
            let (table, column) = (quote_identifier(&table.name), quote_identifier(column));
            indexes.statements.push(format!("create index on {table} ({column}) global"));
        }
        indexes
    }

    fn add(&mut self, index: &Index, design: &TableDesign, target: Target, used: &UsedNames) {
        let is_unique = index.is_unique || index.is_primary;
        // A unique index that lacks a part of the shard key cannot be checked on one shard. Most
        // targets widen it by the missing columns, and one that does not needs a global index.
        let is_missing = |column: &String| !index.columns.contains(column);
        let spans_shards = is_unique && design.key.iter().any(is_missing);
        let required = required_in_unique(design, target).iter();
        let added: Vec<&String> =
            required.filter(|&column| spans_shards && is_missing(column)).collect();
        let is_global = spans_shards && added.is_empty();
        let columns = match &index.expression {
            // An index on an expression matters only if it is unique. On a sharded table, it is
            // left out even then, because the engine would check it on every shard.
            Some(_) if !is_unique || !design.key.is_empty() => return,
            Some(expression) => expression.clone(),
            None => identifiers(index.columns.iter().chain(added.iter().copied())),
        };
        // A table constraint has no syntax for a global, partial or expression index.
        let can_be_constraint =
            is_unique && !is_global && index.predicate.is_none() && index.expression.is_none();
        if can_be_constraint {
            // A widened primary key is only declared unique, because an added column may be NULL.
            let kind = if index.is_primary && added.is_empty() { "primary key" } else { "unique" };
            // The name is needed only by a template with ON CONFLICT ON CONSTRAINT.
            let is_named = used.contains("constraint") && used.contains(&index.name);
            let name = is_named.then(|| format!("constraint {} ", quote_identifier(&index.name)));
            self.constraints.push(format!("{}{kind} ({columns})", name.unwrap_or_default()));
        } else {
            let filter = index.predicate.as_ref().map(|predicate| format!(" where {predicate}"));
            self.statements.push(format!(
                "create {}index on {} ({columns}){}{}",
                if is_unique { "unique " } else { "" },
                quote_identifier(&design.table),
                if is_global { " global" } else { "" },
                filter.unwrap_or_default(),
            ));
        }
    }
}

/// The words of a scope's types, defaults and templates, which include every name they refer to.
pub(super) struct UsedNames {
    /// In lowercase.
    words: BTreeSet<String>,
}

fn words(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|symbol: char| !symbol.is_alphanumeric() && symbol != '_');
    words.filter(|word| !word.is_empty()).map(str::to_lowercase)
}

impl UsedNames {
    pub(super) fn new(scope: &Scope<'_>) -> Self {
        let columns = scope.tables.iter().flat_map(|table| &scope.table(*table).columns);
        let texts = columns.flat_map(|column| column.default.iter().chain([&column.sql_type]));
        let templates = scope.templates.keys().map(|template| scope.sql(*template));
        Self { words: texts.map(String::as_str).chain(templates).flat_map(words).collect() }
    }

    fn contains(&self, name: &str) -> bool {
        !name.is_empty() && words(name).all(|word| self.words.contains(&word))
    }

    /// The CREATE statements whose objects are used, directly or by a later statement. The
    /// names in those statements count as used from then on.
    pub(super) fn select_definitions<'s>(&mut self, statements: &'s [String]) -> Vec<&'s str> {
        let mut kept = Vec::new();
        // A definition refers only to earlier ones, so one pass backwards finds all that it needs.
        for sql in statements.iter().rev() {
            if created_name(sql).is_some_and(|name| self.contains(name)) {
                self.words.extend(words(sql));
                kept.push(sql.as_str());
            }
        }
        kept.reverse();
        kept
    }
}

/// The name, without its schema, of the type, domain, sequence or view that `sql` creates.
fn created_name(sql: &str) -> Option<&str> {
    let tokens = lexemes(sql, Dialect::Postgres).ok()?;
    let is_kind =
        |token: &&str| matches!(&*token.to_lowercase(), "type" | "domain" | "sequence" | "view");
    let kind = tokens.iter().position(is_kind)?;
    match tokens[kind + 1..] {
        // The name follows IF NOT EXISTS, a schema, or the kind itself.
        ["if" | "IF", _, _, name, ..] | [_, ".", name, ..] | [name, ..] => Some(name),
        [] => None,
    }
}
