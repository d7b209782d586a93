//! Converts the definitions that `shardlab_sql_import` reads to the advisor's schema.
//!
//! The importer parses DDL into drafts without running it. This module resolves the names in those
//! drafts, leaves out partitions in favor of their parents, and warns about what is lost.
//!
//! For example, `orders_2025 PARTITION OF orders` yields no table, because a design places `orders`
//! as a whole. `Catalog` remembers the parent, so that the partition's rows count for `orders`.

use super::column::{self, UserTypes};
use super::count;
use super::exclusions::{Exclusions, TableExclusion, timing};
use super::formats::Contents;
use super::mysql_types::MysqlTypes;
use super::scanner::{Class, Syntax, scan};
use super::sequences::Sequences;
use super::statement::{split, table_name};
use super::template::rewrite;
use crate::model::{
    Column, Exclusion, Index, Relation, Schema, Table, UnexportedKind, UnexportedObject,
};
use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_import::draft::{
    ColumnDraft, ForeignKeyDraft, IndexDraft, TableDistribution, TableDraft, UniqueKeyDraft,
};
use shardlab_sql_import::lexer::tokenize;
use shardlab_sql_import::reader::QualifiedName;
use shardlab_sql_import::{Definitions, ImportWarning};

/// The limit on the names in one warning.
const MAX_LISTED: usize = 10;
/// The limit on the importer's warnings for one file.
const MAX_WARNINGS: usize = 20;
/// Ends the search for a partition's root, even if a damaged schema has a cycle of parents.
const MAX_PARTITION_DEPTH: usize = 8;
/// The beginnings of the importer's warnings that do not affect a design, or that are about
/// definitions which the advisor reads itself.
const IRRELEVANT_WARNINGS: [&str; 7] = [
    "EXCLUDE",
    "partition bounds",
    "ownership",
    "AUTO_INCREMENT",
    "COLLATE",
    "schemas",
    "index on a single",
];

/// The definitions read so far, from all files.
#[derive(Default)]
pub(super) struct Catalog {
    definitions: Definitions,
    mysql_types: MysqlTypes,
    exclusions: Exclusions,
    pub(super) unexported: BTreeSet<UnexportedObject>,
    /// The parent of each partition, by the partition's `imported_name`.
    parents: BTreeMap<String, QualifiedName>,
}

/// The table of the schema that holds the rows of some named table or partition.
pub(super) struct RootTable<'a> {
    pub(super) name: &'a str,
    /// Whether the table was reached through one of its partitions.
    pub(super) is_via_partition: bool,
}

/// A statement's declaration that the table `name` is a partition of `parent`.
struct Partition {
    name: QualifiedName,
    parent: QualifiedName,
}

impl Catalog {
    /// Adds the definitions in `ddl`, and records the summary and warnings in `file`.
    pub(super) fn read(&mut self, ddl: &str, file: &mut Contents) {
        // A migration may drop tables, so positions do not show which ones are new.
        let identity = |table: &TableDraft| (table.name.clone(), table.line);
        let mut known: BTreeSet<_> = self.definitions.tables().iter().map(identity).collect();
        let warnings = self.definitions.read(ddl);
        self.mysql_types.read(ddl);
        self.exclusions.read(ddl);
        let mut relevant = warnings.iter().filter(|warning| is_relevant(warning));
        file.source
            .warnings
            .extend(relevant.by_ref().take(MAX_WARNINGS).map(ImportWarning::render));
        let omitted = relevant.count() as u64;
        if omitted > 0 {
            file.warn(&format!("Omitted {} about the schema.", count(omitted, "more warning")));
        }

        let tables = self.definitions.tables();
        let added: Vec<_> = tables
            .iter()
            .filter(|&table| !table.is_partition && !known.remove(&identity(table)))
            .collect();
        file.summarize(&count(added.len() as u64, "table"));
        warn_of_losses(&added, file);

        // A draft says that it is a partition, but not of which table.
        if tables.iter().any(|table| table.is_partition) {
            for partition in split(ddl, Syntax::Postgres).into_iter().filter_map(parse_partition) {
                let name = String::from(self.imported_name(&partition.name));
                self.parents.insert(name, partition.parent);
            }
        }
    }

    /// Warns in `file` of the definitions that `schema` leaves out. A later file may add a
    /// constraint or supply a missing table, so this must wait until all are read.
    pub(super) fn warn_of_omissions(&self, file: &mut Contents) {
        let mut warn = |subject: &str, is_affected: &mut dyn FnMut(&TableDraft) -> bool| {
            let tables = self.definitions.tables().iter();
            let affected = tables.filter(|&table| !table.is_partition && is_affected(table));
            warn_of_items(subject, affected.map(|table| table.name.clone()).collect(), file);
        };
        let mut seen = BTreeSet::new();
        warn("Only the first of several definitions is used", &mut |table| {
            !seen.insert(table.name.clone())
        });
        warn("Foreign keys to partitions or unknown tables or columns are ignored", &mut |table| {
            table.foreign_keys.iter().any(|key| self.foreign_key(table, key).is_none())
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.definitions.tables().is_empty()
    }

    /// Whether `path` names another schema than the one in which its table was defined, as
    /// `audit.orders` does if there is only `public.orders`.
    pub(super) fn is_in_other_schema(&self, path: &QualifiedName) -> bool {
        let draft = self.definitions.table(path);
        let defined = draft.and_then(|draft| draft.source_name.schema.as_ref());
        defined
            .zip(path.schema.as_ref())
            .is_some_and(|(defined, named)| !defined.eq_ignore_ascii_case(named))
    }

    /// Follows a partition up to its topmost parent. Any other table is its own root.
    pub(super) fn root_table<'a>(&'a self, path: &'a QualifiedName) -> RootTable<'a> {
        let ancestors = core::iter::successors(Some(path), |&child| {
            let is_attached = self.definitions.table(child).is_none_or(|draft| draft.is_partition);
            self.parents.get(self.imported_name(child)).filter(|_| is_attached)
        });
        let root = ancestors.take(MAX_PARTITION_DEPTH).last().unwrap_or(path);
        RootTable { name: self.imported_name(root), is_via_partition: root != path }
    }

    /// The name under which a table is imported, which tells namesakes in different schemas apart.
    fn imported_name<'a>(&'a self, path: &'a QualifiedName) -> &'a str {
        self.definitions.table(path).map_or(&path.name, |draft| &draft.name).as_str()
    }

    pub(super) fn schema(&self) -> Schema {
        let prerequisites: Vec<String> = split(self.definitions.types_script(), Syntax::Postgres)
            .into_iter()
            .map(|sql| sql.trim().into())
            .collect();
        let mut types = UserTypes::default();
        for sql in &prerequisites {
            types.define(sql);
        }
        // If a table is defined twice, the first definition counts.
        let mut seen = BTreeSet::new();
        let drafts = self.definitions.tables().iter().filter(|draft| {
            !draft.is_partition && !draft.columns.is_empty() && seen.insert(&draft.name)
        });
        let mut sequences = Sequences::new(&self.definitions);
        let mut schema = Schema {
            prerequisites,
            tables: drafts.map(|draft| self.table(draft, &types, &mut sequences)).collect(),
            views: self.definitions.views(),
            omitted: Vec::new(),
            omitted_views: Vec::new(),
            unexported: self.unexported.iter().cloned().collect(),
        };
        make_index_names_unique(&mut schema.tables);
        self.add_exclusions(&mut schema);
        // Sequences come first, since a domain's default may use one.
        let sequences = sequences.into_statements(|name| seen.iter().any(|table| *table == name));
        schema.prerequisites.splice(..0, sequences);
        schema
    }

    /// Gives the tables their exclusion constraints. That of a single partition has no table.
    fn add_exclusions(&self, schema: &mut Schema) {
        for TableExclusion { table, exclusion } in &self.exclusions.0 {
            let name = self.imported_name(table);
            if let Some(table) = schema.tables.iter_mut().find(|table| table.name == name) {
                let translate = |sql: &String| self.definitions.translate(&tokenize(sql));
                let predicate = exclusion.predicate.as_ref().map(translate);
                table.exclusions.push(Exclusion { predicate, ..exclusion.clone() });
            } else {
                let name = format!("{} on {name}", exclusion.name);
                schema.unexported.push(UnexportedObject { kind: UnexportedKind::Exclusion, name });
            }
        }
        schema.unexported.sort();
    }

    fn column(
        &self,
        table: &str,
        draft: &ColumnDraft,
        types: &UserTypes,
        sequences: &mut Sequences,
    ) -> Column {
        let column = column::convert(draft, &self.definitions, types);
        Column {
            mysql_type: self.mysql_types.get(table, &draft.name).cloned(),
            sequence: sequences.add_column(table, draft, &column, &self.definitions),
            ..column
        }
    }

    fn table(&self, draft: &TableDraft, types: &UserTypes, sequences: &mut Sequences) -> Table {
        let mut seen = BTreeSet::new();
        let columns = draft.columns.iter().filter(|column| seen.insert(&column.name));
        let keys = draft.unique_keys.iter().filter_map(|key| unique_key(draft, key));
        let indexes = draft.indexes.iter().filter_map(|index| convert_index(draft, index));
        let foreign_keys = draft.foreign_keys.iter().filter_map(|key| self.foreign_key(draft, key));
        let checks = draft.checks.iter().map(|check| self.definitions.translate(&check.condition));
        let mut table = Table {
            name: draft.name.clone(),
            columns: columns
                .map(|column| self.column(&draft.name, column, types, sequences))
                .collect(),
            indexes: distinct(keys.chain(indexes)),
            foreign_keys: distinct(foreign_keys),
            checks: checks.collect(),
            ..Table::default()
        };
        let primary_key = table.primary_key().to_vec();
        for column in &mut table.columns {
            column.not_null |= primary_key.contains(&column.name);
        }
        table
    }

    /// Returns `None` if the key refers to a table or column that is missing.
    fn foreign_key(&self, draft: &TableDraft, key: &ForeignKeyDraft) -> Option<Relation> {
        let parent =
            self.definitions.table(&key.referenced_table).filter(|table| !table.is_partition)?;
        // A foreign key without a list of columns refers to the primary key.
        let targets = match &key.referenced_columns[..] {
            [] => &parent.unique_keys.iter().find(|unique| unique.primary)?.columns,
            targets => targets,
        };
        let columns = resolve_columns(draft, &key.columns)?;
        if columns.len() != targets.len() {
            return None;
        }
        let actions = rewrite(key.options.concat().trim(), |token| {
            (token.class == Class::Word).then(|| token.text.to_ascii_uppercase())
        });
        let default_name = || format!("{}_{}_fkey", draft.name, key.columns.join("_"));
        Some(Relation {
            name: key.name.clone().unwrap_or_else(default_name),
            table: draft.name.clone(),
            columns,
            parent: parent.name.clone(),
            parent_columns: resolve_columns(parent, targets)?,
            actions,
            ..Relation::default()
        })
    }
}

fn is_relevant(warning: &ImportWarning) -> bool {
    !IRRELEVANT_WARNINGS.iter().any(|start| warning.reason.starts_with(start))
}

/// Adds a warning that lists the first `items`, unless there are none.
fn warn_of_items(subject: &str, items: BTreeSet<String>, file: &mut Contents) {
    if !items.is_empty() {
        let ending = if items.len() > MAX_LISTED { ", …" } else { "." };
        let listed: Vec<_> = items.into_iter().take(MAX_LISTED).collect();
        file.warn(&format!("{subject}: {}{ending}", listed.join(", ")));
    }
}

/// Warns about the parts of the tables' definitions that an export will not reproduce.
fn warn_of_losses(tables: &[&TableDraft], file: &mut Contents) {
    let mut warn = |subject: &str, items: BTreeSet<String>| warn_of_items(subject, items, file);

    // The importer records a type's source only if it has replaced that type.
    let columns = tables.iter().flat_map(|table| &table.columns);
    let approximated = columns
        .filter(|column| !column::keeps_source_type(column) && !column.data_type.source.is_empty())
        .map(|column| format!("{} as {}", column.data_type.source, column.data_type.name));
    warn("Approximated types", approximated.collect());

    let indexes = tables.iter().flat_map(|table| &table.indexes);
    let special = indexes.filter(|index| index.definition_sql.starts_with("using "));
    let special_names = special.map(|index| index.name.clone()).collect();
    warn("Indexes other than B-tree and hash are not exported", special_names);

    let weakened = tables.iter().filter(|table| {
        table.unique_keys.iter().any(|key| !key.nulls_sql.is_empty())
            || table.indexes.iter().any(|index| index.definition_sql.contains("nulls not distinct"))
    });
    warn("NULLS NOT DISTINCT is not exported", weakened.map(|table| table.name.clone()).collect());

    let distributed =
        tables.iter().filter(|table| table.distribution != TableDistribution::Unspecified);
    warn(
        "Existing partitioning is not kept",
        distributed.map(|table| table.name.clone()).collect(),
    );
}

/// Drops repeated items and keeps the order.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut result = Vec::new();
    for item in items {
        if !result.contains(&item) {
            result.push(item);
        }
    }
    result
}

/// Reads `CREATE TABLE child PARTITION OF parent` or `ALTER TABLE parent ATTACH PARTITION child`.
fn parse_partition(sql: &str) -> Option<Partition> {
    let mut tokens = scan(sql);
    let has_table_keyword = tokens.any(|token| token.is("table"));
    if !has_table_keyword {
        return None;
    }
    let table = table_name(&mut tokens)?;
    if tokens.eat("attach") && tokens.eat("partition") {
        Some(Partition { name: table_name(&mut tokens)?, parent: table })
    } else if tokens.eat("partition") && tokens.eat("of") {
        Some(Partition { name: table, parent: table_name(&mut tokens)? })
    } else {
        None
    }
}

/// Spells `names` as the table does, since MySQL ignores the case of column names. Returns `None`
/// if there are no names or one is unknown.
fn resolve_columns(table: &TableDraft, names: &[String]) -> Option<Vec<String>> {
    if names.is_empty() {
        return None;
    }
    let resolve = |name: &String| {
        let declared = table.columns.iter().map(|column| &column.name);
        let namesakes = declared.filter(|candidate| candidate.eq_ignore_ascii_case(name));
        // An exact match wins, since PostgreSQL allows names that differ only in case.
        namesakes.max_by_key(|candidate| *candidate == name).cloned()
    };
    names.iter().map(resolve).collect()
}

/// Converts a primary key or a unique constraint. An unnamed one gets PostgreSQL's default name.
fn unique_key(table: &TableDraft, key: &UniqueKeyDraft) -> Option<Index> {
    let suffix = if key.primary { "pkey".into() } else { key.columns.join("_") + "_key" };
    Some(Index {
        name: key.name.clone().unwrap_or_else(|| format!("{}_{suffix}", table.name)),
        columns: resolve_columns(table, &key.columns)?,
        is_unique: true,
        is_primary: key.primary,
        timing: timing(key.timing_sql),
        ..Index::default()
    })
}

/// Returns `None` for an index with a special method, such as GIN, or with an unknown column.
fn convert_index(table: &TableDraft, draft: &IndexDraft) -> Option<Index> {
    let mut tokens = scan(&draft.definition_sql);
    let keys = tokens.list()?;
    // Unless every key is a bare name, the whole list is kept as an expression.
    let bare_name = |key: &&str| scan(key).next().filter(|token| token.text == *key)?.name();
    let names: Option<Vec<_>> = keys.iter().map(bare_name).collect();
    let (columns, expression) = match names {
        Some(names) => (resolve_columns(table, &names)?, None),
        None => (Vec::new(), Some(keys.join(", "))),
    };
    let predicate = tokens.any(|token| token.is("where")).then(|| tokens.rest().trim().into());
    Some(Index {
        name: draft.name.clone(),
        columns,
        expression,
        is_unique: draft.unique,
        predicate,
        ..Index::default()
    })
}

/// In MySQL, an index name is unique only within its table. PostgreSQL requires it to differ from
/// the names of all indexes and tables, so a name that is taken gets its table's name as a prefix.
fn make_index_names_unique(tables: &mut [Table]) {
    let mut taken: BTreeSet<String> = tables.iter().map(|table| table.name.clone()).collect();
    for table in tables {
        for index in &mut table.indexes {
            while !taken.insert(index.name.clone()) {
                index.name = format!("{}_{}", table.name, index.name);
            }
        }
    }
}
