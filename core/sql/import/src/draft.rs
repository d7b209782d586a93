//! Table definitions accumulated while reading a dump.

use crate::lexer::Token;
use crate::reader::QualifiedName;
use crate::types::MappedType;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::storage::VendorHash;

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
    /// This table is a partition of another, so the import creates no table for it.
    pub is_partition: bool,
}

#[derive(Clone, Debug, Default)]
pub struct ColumnDraft {
    pub name: String,
    pub data_type: MappedType,
    pub not_null: bool,
    pub default: Option<Vec<Token>>,
    pub auto_increments: bool,
    /// The GENERATED clause of an identity or generated column.
    pub generated_sql: Option<String>,
    pub line: u32,
}

#[derive(Clone, Debug)]
pub struct CheckDraft {
    pub name: Option<String>,
    pub condition: Vec<Token>,
    pub line: u32,
}

#[derive(Clone, Debug)]
pub struct UniqueKeyDraft {
    pub name: Option<String>,
    pub columns: Vec<String>,
    pub primary: bool,
    /// NULLS NOT DISTINCT with a leading space, or empty.
    pub nulls_sql: &'static str,
    /// The DEFERRABLE clause with a leading space, or empty.
    pub timing_sql: &'static str,
}

#[derive(Clone, Debug)]
pub struct ForeignKeyDraft {
    pub name: Option<String>,
    pub columns: Vec<String>,
    pub referenced_table: QualifiedName,
    pub referenced_columns: Vec<String>,
    /// SQL for MATCH, ON DELETE, ON UPDATE and DEFERRABLE, each with a leading space.
    pub options: Vec<String>,
    pub line: u32,
}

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

#[derive(Clone, Debug)]
pub enum PartitionBound {
    /// `None` is unbounded.
    Range {
        lower: Option<Vec<Token>>,
        upper: Option<Vec<Token>>,
    },
    List(Vec<Vec<Token>>),
    Hash,
    Default,
}
