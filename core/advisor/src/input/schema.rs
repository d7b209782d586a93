//! Converts the definitions that `schema_import` reads to the advisor's schema.
//!
//! The importer parses DDL into drafts without running it. This module resolves the names in those
//! drafts, leaves out partitions in favor of their parents, and warns about what is lost.

use super::column::{self, UserTypes};
use super::count;
use super::formats::Contents;
use super::scanner::{Class, Syntax, scan};
use super::statement::{split, table_name};
use super::template::expects_sequence;
use crate::model::{Index, Relation, Schema, Table, Template};
use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_import::draft::{
    ForeignKeyDraft, IndexDraft, TableDistribution, TableDraft, UniqueKeyDraft,
};
use shardlab_sql_import::reader::QualifiedName;
use shardlab_sql_import::{Definitions, ImportWarning};

const MAX_LISTED: usize = 10;
const MAX_WARNINGS: usize = 20;
const MAX_PARTITION_DEPTH: usize = 8;
/// The beginnings of the importer's warnings that do not affect a design.
const IRRELEVANT_WARNINGS: [&str; 6] =
    ["partition bounds", "ownership", "AUTO_INCREMENT", "COLLATE", "schemas", "index on a single"];

/// The definitions read so far, from all files.
#[derive(Default)]
pub(super) struct Catalog {
    definitions: Definitions,
    /// The parent of each partition.
    parents: BTreeMap<String, QualifiedName>,
}

impl Catalog {
    /// Adds the definitions in `ddl`, and records the summary and warnings in `file`.
    pub(super) fn read(&mut self, ddl: &str, file: &mut Contents) {
        let known = self.definitions.tables().len();
        let warnings = self.definitions.read(ddl);
        let relevant = warnings
            .iter()
            .filter(|it| !IRRELEVANT_WARNINGS.iter().any(|start| it.reason.starts_with(start)));
        file.source.warnings.extend(relevant.take(MAX_WARNINGS).map(ImportWarning::render));
        let added = self.definitions.tables().iter().skip(known).filter(|it| !it.is_partition);
        file.summarize(&count(added.clone().count() as u64, "table"));
        warn_of_losses(&added.collect::<Vec<_>>(), file);
        if self.definitions.tables().iter().any(|it| it.is_partition) {
            self.parents
                .extend(split(ddl, Syntax::Postgres).into_iter().filter_map(partition_and_parent));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.definitions.tables().is_empty()
    }

    /// The imported name of a table or of a partition's root, and whether `path` is a partition.
    pub(super) fn resolve<'a>(&'a self, path: &'a QualifiedName) -> (&'a str, bool) {
        let ancestors = core::iter::successors(Some(path), |it| self.parents.get(&it.name));
        let root = ancestors.take(MAX_PARTITION_DEPTH).last().unwrap_or(path);
        (self.definitions.table(root).map_or(&root.name, |it| &it.name), root != path)
    }

    /// Builds the schema. The `templates` are needed to find the sequences that queries use.
    pub(super) fn schema(&self, templates: &[Template]) -> Schema {
        let prerequisites: Vec<String> = split(self.definitions.types(), Syntax::Postgres)
            .into_iter()
            .map(|it| it.trim().into())
            .collect();
        let mut types = UserTypes::default();
        for sql in &prerequisites {
            types.define(sql);
        }
        let mut seen = BTreeSet::new();
        let drafts = self
            .definitions
            .tables()
            .iter()
            .filter(|it| !it.is_partition && !it.columns.is_empty() && seen.insert(&it.name));
        let mut schema = Schema {
            prerequisites,
            tables: drafts.map(|it| self.table(it, &types)).collect(),
            views: self.definitions.views(),
            omitted: Vec::new(),
        };
        make_index_names_unique(&mut schema.tables);
        schema.prerequisites.splice(..0, self.used_sequences(&schema, templates));
        schema
    }

    /// Serial columns bring their own sequences, so only those used elsewhere are needed.
    fn used_sequences(&self, schema: &Schema, templates: &[Template]) -> Vec<String> {
        let defaults = schema.tables.iter().flat_map(|it| &it.columns).flat_map(|it| &it.default);
        let mut used = BTreeSet::new();
        for sql in defaults
            .chain(&schema.prerequisites)
            .chain(templates.iter().map(|it| &it.sql))
            .filter(|it| it.contains('\''))
        {
            let names = scan(sql)
                .filter(|it| it.class == Class::Text && expects_sequence(&sql[..it.start]));
            used.extend(
                names
                    .filter_map(|it| table_name(&mut scan(&it.value(Syntax::Postgres))))
                    .map(|it| it.name),
            );
        }
        self.definitions
            .sequences()
            .iter()
            .filter(|sequence| used.remove(&sequence.name))
            .map(|sequence| sequence.sql.clone())
            .collect()
    }

    fn table(&self, draft: &TableDraft, types: &UserTypes) -> Table {
        let mut seen = BTreeSet::new();
        let columns = draft.columns.iter().filter(|it| seen.insert(&it.name));
        let keys = draft.unique_keys.iter().filter_map(|it| unique_key(draft, it));
        let mut table = Table {
            name: draft.name.clone(),
            columns: columns.map(|it| column::convert(it, &self.definitions, types)).collect(),
            indexes: distinct(keys.chain(draft.indexes.iter().filter_map(|it| index(draft, it)))),
            foreign_keys: distinct(
                draft.foreign_keys.iter().filter_map(|it| self.foreign_key(draft, it)),
            ),
            checks: draft
                .checks
                .iter()
                .map(|it| self.definitions.translate(&it.condition))
                .collect(),
            ..Table::default()
        };
        let primary_key = table.primary_key().to_vec();
        table.columns.iter_mut().for_each(|it| it.not_null |= primary_key.contains(&it.name));
        table
    }

    /// Returns `None` if the key refers to a table or column that is missing.
    fn foreign_key(&self, draft: &TableDraft, key: &ForeignKeyDraft) -> Option<Relation> {
        let parent = self.definitions.table(&key.referenced_table).filter(|it| !it.is_partition)?;
        let targets = match &key.referenced_columns[..] {
            [] => &parent.unique_keys.iter().find(|it| it.primary)?.columns,
            targets => targets,
        };
        let actions = super::template::rewrite(key.options.concat().trim(), |it| {
            (it.class == Class::Word).then(|| it.text.to_ascii_uppercase())
        });
        Some(Relation {
            name: key
                .name
                .clone()
                .unwrap_or_else(|| format!("{}_{}_fkey", draft.name, key.columns.join("_"))),
            table: draft.name.clone(),
            columns: resolve_columns(draft, &key.columns).filter(|it| it.len() == targets.len())?,
            parent: parent.name.clone(),
            parent_columns: resolve_columns(parent, targets)?,
            actions,
            ..Relation::default()
        })
    }
}

fn warn_of_losses(tables: &[&TableDraft], file: &mut Contents) {
    let mut warn = |subject: &str, items: BTreeSet<String>| {
        if !items.is_empty() {
            let more = if items.len() > MAX_LISTED { ", …" } else { "." };
            file.warn(&format!(
                "{subject}: {}{more}",
                Vec::from_iter(items.into_iter().take(MAX_LISTED)).join(", ")
            ));
        }
    };
    let columns =
        tables.iter().flat_map(|it| &it.columns).filter(|it| !column::keeps_source_type(it));
    let changed = columns.map(|it| &it.data_type).filter(|it| !it.source.is_empty());
    warn("Approximated types", changed.map(|it| format!("{} as {}", it.source, it.name)).collect());
    let special = tables
        .iter()
        .flat_map(|it| &it.indexes)
        .filter(|it| it.definition_sql.starts_with("using "));
    warn(
        "Indexes other than B-tree and hash are not exported",
        special.map(|it| it.name.clone()).collect(),
    );
    let distributed = tables.iter().filter(|it| it.distribution != TableDistribution::Unspecified);
    warn("Existing partitioning is not kept", distributed.map(|it| it.name.clone()).collect());
}

fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut result = Vec::new();
    for item in items {
        if !result.contains(&item) {
            result.push(item);
        }
    }
    result
}

fn partition_and_parent(sql: &str) -> Option<(String, QualifiedName)> {
    let mut tokens = scan(sql);
    tokens.find(|it| it.is("table"))?;
    let table = table_name(&mut tokens)?;
    if tokens.eat("attach") && tokens.eat("partition") {
        return Some((table_name(&mut tokens)?.name, table));
    }
    (tokens.eat("partition") && tokens.eat("of")).then_some((table.name, table_name(&mut tokens)?))
}

/// Spells `names` as the table does, since MySQL ignores the case of column names. Returns `None`
/// if there are no names or one is unknown.
fn resolve_columns(table: &TableDraft, names: &[String]) -> Option<Vec<String>> {
    let resolve = |name: &String| {
        let namesakes =
            table.columns.iter().map(|it| &it.name).filter(|it| it.eq_ignore_ascii_case(name));
        namesakes.max_by_key(|it| *it == name).cloned()
    };
    names.first()?;
    names.iter().map(resolve).collect()
}

fn unique_key(table: &TableDraft, key: &UniqueKeyDraft) -> Option<Index> {
    let suffix = if key.primary { "pkey".into() } else { key.columns.join("_") + "_key" };
    Some(Index {
        name: key.name.clone().unwrap_or_else(|| format!("{}_{suffix}", table.name)),
        columns: resolve_columns(table, &key.columns)?,
        is_unique: true,
        is_primary: key.primary,
        ..Index::default()
    })
}

fn index(table: &TableDraft, draft: &IndexDraft) -> Option<Index> {
    let mut tokens = scan(&draft.definition_sql);
    let keys = tokens.list()?;
    let names: Option<Vec<_>> =
        keys.iter().map(|key| scan(key).next().filter(|it| it.text == *key)?.name()).collect();
    let (columns, expression) = match names {
        Some(names) => (resolve_columns(table, &names)?, None),
        None => (Vec::new(), Some(keys.join(", "))),
    };
    let predicate = tokens.any(|it| it.is("where")).then(|| tokens.rest().trim().into());
    Some(Index {
        name: draft.name.clone(),
        columns,
        expression,
        is_unique: draft.unique,
        predicate,
        ..Index::default()
    })
}

/// Outside PostgreSQL, index names are unique only per table.
fn make_index_names_unique(tables: &mut [Table]) {
    let mut taken: BTreeSet<String> = tables.iter().map(|it| it.name.clone()).collect();
    for table in tables {
        for index in &mut table.indexes {
            while !taken.insert(index.name.clone()) {
                index.name = format!("{}_{}", table.name, index.name);
            }
        }
    }
}
