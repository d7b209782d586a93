//! The drafts that the importer builds while it reads a dump, and from which it then generates SQL.
//! The crate's documentation defines the terms.
//!
//! Each `line` is the line of the input that a warning about the item would name. An expression
//! that can be translated only once all tables are known is kept as tokens. The others are SQL
//! text.

use crate::lexer::Token;
use crate::reader::QualifiedName;
use crate::types::MappedType;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::storage::VendorHash;

/// Everything that the input has said about one table so far.
#[derive(Clone, Debug, Default)]
pub struct TableDraft {
    /// The name as written in the dump, with its schema if any.
    pub source_name: QualifiedName,
    /// The imported name, disambiguated across schemas.
    pub name: String,
    pub line: u32,
    pub columns: Vec<ColumnDraft>,
    pub unique_keys: Vec<UniqueKeyDraft>,
    pub checks: Vec<CheckDraft>,
    pub foreign_keys: Vec<ForeignKeyDraft>,
    pub indexes: Vec<IndexDraft>,
    pub distribution: TableDistribution,
    pub partitions: Vec<PartitionBound>,
    /// Whether this table is a partition of another, in which case the import creates no table for
    /// it.
    pub is_partition: bool,
    /// For a partition, its entry in the parent's `partitions`.
    pub(crate) bound: Option<PartitionBound>,
    /// The database that MySQL's USE had selected when the table was created.
    pub database: Option<String>,
    /// The number of the CREATE TABLE statement, if it must keep its place among the deferred
    /// statements. Other tables are created before all of those.
    pub deferred_number: Option<usize>,
    /// Whether a deferred statement drops or renames the table, so that another may take its name.
    pub has_lost_name: bool,
}

impl TableDraft {
    /// Appends copies of those `columns` whose names this table lacks. With duplicates, a chain of
    /// tables that each copy the previous one twice would grow exponentially.
    pub(crate) fn add_missing_columns(&mut self, columns: &[ColumnDraft]) {
        let own: BTreeSet<&String> = self.columns.iter().map(|column| &column.name).collect();
        let missing = columns.iter().filter(|column| !own.contains(&column.name));
        self.columns.extend(missing.cloned().collect::<Vec<_>>());
    }

    /// Whether the output creates the table before the deferred statement with this number.
    pub(crate) fn is_created_before(&self, number: usize) -> bool {
        self.deferred_number.is_none_or(|created| created < number)
    }
}

/// A column of a draft. Its keys and checks are recorded in the [`TableDraft`].
#[derive(Clone, Debug, Default)]
pub struct ColumnDraft {
    pub name: String,
    pub data_type: MappedType,
    pub not_null: bool,
    pub default: Option<Vec<Token>>,
    /// MySQL's AUTO_INCREMENT.
    pub auto_increments: bool,
    pub generated: Option<GeneratedClause>,
    pub line: u32,
}

/// The GENERATED clause of a column.
#[derive(Clone, Debug)]
pub struct GeneratedClause {
    pub kind: Generation,
    /// The whole clause in PostgreSQL's syntax.
    pub sql: String,
}

/// The source of a generated column's values.
#[derive(Clone, Debug)]
pub enum Generation {
    /// A sequence.
    Identity,
    /// This SQL expression over the row's other columns.
    Computed(String),
}

/// A CHECK constraint.
#[derive(Clone, Debug)]
pub struct CheckDraft {
    pub name: Option<String>,
    /// PostgreSQL's name for an unnamed constraint, once `migration` has assigned it.
    pub(crate) generated_name: Option<String>,
    pub condition: Vec<Token>,
    pub line: u32,
}

/// A PRIMARY KEY or UNIQUE constraint.
#[derive(Clone, Debug)]
pub struct UniqueKeyDraft {
    pub name: Option<String>,
    /// PostgreSQL's name for an unnamed constraint, once `migration` has assigned it.
    pub(crate) generated_name: Option<String>,
    pub columns: Vec<String>,
    pub primary: bool,
    /// NULLS NOT DISTINCT with a leading space, or empty.
    pub nulls_sql: &'static str,
    /// The DEFERRABLE clause with a leading space, or empty.
    pub timing_sql: &'static str,
}

/// A foreign key. The referenced table need not have been read yet.
#[derive(Clone, Debug)]
pub struct ForeignKeyDraft {
    pub name: Option<String>,
    /// PostgreSQL's name for an unnamed constraint, once `migration` has assigned it.
    pub(crate) generated_name: Option<String>,
    pub columns: Vec<String>,
    pub referenced_table: QualifiedName,
    /// An empty list means the primary key of the referenced table.
    pub referenced_columns: Vec<String>,
    /// SQL for MATCH, ON DELETE, ON UPDATE and DEFERRABLE, each with a leading space.
    pub options: Vec<String>,
    /// The position in the input of the statement that declares the key.
    pub statement_number: usize,
    pub line: u32,
}

/// A secondary index, from CREATE INDEX, from within CREATE TABLE or from a Vitess VSchema.
#[derive(Clone, Debug)]
pub struct IndexDraft {
    pub name: String,
    pub unique: bool,
    /// The part of CREATE INDEX that follows the table name.
    pub definition_sql: String,
    pub line: u32,
}

/// How a table is sharded. Except in `Native`, the strings are shard key columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TableDistribution {
    #[default]
    Unspecified,
    Hash(Vec<String>),
    /// Uses the hash function of another database.
    VendorHash(Vec<String>, VendorHash),
    /// The bounds are in `TableDraft::partitions`.
    Range(String),
    /// The lists are in `TableDraft::partitions`.
    List(String),
    /// Replicated to every shard.
    Reference,
    /// The source already uses Shardlab's own SHARD BY clause; holds the text after those keywords.
    Native(String),
}

/// The values that one partition of the source table holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionBound {
    /// A bound of `None` is MINVALUE or MAXVALUE.
    Range {
        lower: Option<Vec<Token>>,
        upper: Option<Vec<Token>>,
    },
    /// The tokens of each listed value.
    List(Vec<Vec<Token>>),
    Hash,
    /// The partition for the rows that fit no other.
    Default,
}
