//! Table definitions accumulated while reading a dump.

use super::lexer::Token;
use super::reader::QualifiedName;
use super::types::MappedType;
use crate::shard::VendorHash;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct TableDraft {
    /// The name as written in the dump, with its schema if any.
    pub(super) source_name: QualifiedName,
    /// The imported name, disambiguated across schemas.
    pub(super) name: String,
    pub(super) line: u32,
    pub(super) columns: Vec<ColumnDraft>,
    pub(super) unique_keys: Vec<UniqueKeyDraft>,
    pub(super) checks: Vec<CheckDraft>,
    pub(super) foreign_keys: Vec<ForeignKeyDraft>,
    pub(super) indexes: Vec<IndexDraft>,
    pub(super) distribution: TableDistribution,
    pub(super) partitions: Vec<PartitionBound>,
    /// This table is a partition of another, so the import creates no table for it.
    pub(super) is_partition: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ColumnDraft {
    pub(super) name: String,
    pub(super) data_type: MappedType,
    pub(super) not_null: bool,
    pub(super) default: Option<Vec<Token>>,
    pub(super) auto_increments: bool,
    /// The GENERATED clause of an identity or generated column.
    pub(super) generated_sql: Option<String>,
    pub(super) line: u32,
}

#[derive(Clone, Debug)]
pub(super) struct CheckDraft {
    pub(super) name: Option<String>,
    pub(super) condition: Vec<Token>,
    pub(super) line: u32,
}

#[derive(Clone, Debug)]
pub(super) struct UniqueKeyDraft {
    pub(super) name: Option<String>,
    pub(super) columns: Vec<String>,
    pub(super) primary: bool,
    /// NULLS NOT DISTINCT with a leading space, or empty.
    pub(super) nulls_sql: &'static str,
    /// The DEFERRABLE clause with a leading space, or empty.
    pub(super) timing_sql: &'static str,
}

#[derive(Clone, Debug)]
pub(super) struct ForeignKeyDraft {
    pub(super) name: Option<String>,
    pub(super) columns: Vec<String>,
    pub(super) referenced_table: QualifiedName,
    pub(super) referenced_columns: Vec<String>,
    /// SQL for MATCH, ON DELETE, ON UPDATE and DEFERRABLE, each with a leading space.
    pub(super) options: Vec<String>,
    pub(super) line: u32,
}

#[derive(Clone, Debug)]
pub(super) struct IndexDraft {
    pub(super) name: String,
    pub(super) unique: bool,
    /// The part of CREATE INDEX that follows the table name.
    pub(super) definition_sql: String,
    pub(super) line: u32,
}

/// How a table is sharded. Except in `Native`, the string is the shard key column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum TableDistribution {
    #[default]
    Unspecified,
    Hash(String),
    /// Uses the hash function of another database.
    VendorHash(String, VendorHash),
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
pub(super) enum PartitionBound {
    /// `None` is unbounded.
    Range {
        lower: Option<Vec<Token>>,
        upper: Option<Vec<Token>>,
    },
    List(Vec<Vec<Token>>),
    Hash,
    Default,
}
