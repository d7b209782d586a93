//! Syntax tree for statements.

use super::ast::{Expr, From, Item, Name, Named, Query};
use crate::problem::Span;
use crate::value::Type;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// SELECT, VALUES or WITH.
    Query(Query),
    Explain(Explain, Box<Self>),
    CreateTable(CreateTable),
    CreateIndex(CreateIndex),
    CreateView(CreateView),
    Drop(Drop),
    /// INSERT or REPLACE.
    Insert(Insert),
    Update(Update),
    Delete(Delete),
    /// REINDEX. A no-op, since indexes never need rebuilding.
    Reindex(Option<Name>),
    Control(Control),
    Alter(Name, Alteration),
    /// Brings an ASYNC index up to date.
    Refresh(Name),
    /// SET of a session option, or RESET if there is no value.
    Set(Name, Option<Name>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Alteration {
    /// ADD COLUMN or ADD CONSTRAINT, represented as a table with only that element.
    Add(Box<CreateTable>),
    Drop(Name),
    Shard(ShardBy),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexScope {
    /// Stored with the rows. A lookup without the shard key queries every shard.
    Local,
    /// Sharded by the index key and updated synchronously.
    Global,
    /// Sharded by the index key and updated asynchronously.
    Async,
}

/// The inline CSV of a COPY statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Csv {
    pub text: String,
    /// Whether to skip the first record.
    pub header: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Control {
    /// BEGIN or START TRANSACTION.
    Begin(Modes),
    /// SET TRANSACTION.
    Set(Modes),
    /// COMMIT or END.
    Commit,
    /// ROLLBACK or ABORT.
    Rollback,
    Mark(Name),
    Release(Name),
    Back(Name),
    /// PREPARE TRANSACTION with its global transaction identifier.
    Prepare(String),
    /// COMMIT PREPARED (true) or ROLLBACK PREPARED.
    Finish(String, bool),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Modes {
    pub level: Option<Level>,
    pub read_only: Option<bool>,
    pub deferrable: Option<bool>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// One snapshot per statement.
    #[default]
    ReadCommitted,
    /// One snapshot per transaction, taken by its first statement.
    RepeatableRead,
    Serializable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Explain {
    /// FORMAT JSON.
    pub json: bool,
    /// Execute the statement and report actual measurements.
    pub analyze: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    pub name: Name,
    pub unless_exists: bool,
    pub columns: Vec<ColumnSpec>,
    /// Unique constraints; the flag marks the primary key.
    pub keys: Vec<(Vec<Name>, bool)>,
    pub checks: Vec<Expr>,
    pub foreign: Vec<ForeignKey>,
    pub sharding: Option<ShardBy>,
    /// AS SELECT.
    pub query: Option<Box<Query>>,
}

impl CreateTable {
    /// An empty table definition.
    #[must_use]
    pub fn named(name: Name) -> Self {
        Self {
            name,
            unless_exists: false,
            columns: Vec::new(),
            keys: Vec::new(),
            checks: Vec::new(),
            foreign: Vec::new(),
            sharding: None,
            query: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKey {
    pub columns: Vec<Name>,
    /// The referenced table.
    pub table: Name,
    /// Empty means the primary key.
    pub targets: Vec<Name>,
    pub on_delete: Orphan,
    pub on_update: Orphan,
}

/// The action of ON DELETE or ON UPDATE.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Orphan {
    /// NO ACTION or RESTRICT: the statement fails.
    #[default]
    Refuse,
    Cascade,
    Null,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ColumnSpec {
    pub name: Name,
    pub kind: Type,
    /// Whether the column aliases the row ID when it is the primary key: SQLite's INTEGER,
    /// PostgreSQL's SERIAL.
    pub is_integer: bool,
    /// SERIAL, AS IDENTITY, or DEFAULT gen_random_uuid().
    pub counts: bool,
    pub required: bool,
    pub default: Option<Expr>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ShardBy {
    pub span: Span,
    /// The shard key.
    pub columns: Vec<Name>,
    pub how: ShardHow,
    /// The SUBPARTITION BY clause and the SUBPARTITIONS count.
    pub sub: Option<Box<(Self, Expr)>>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ShardHow {
    Hash,
    /// `HASH … USING name`: the hash function of another database.
    Product(Name),
    /// Consistent hashing.
    Ring,
    /// Split points.
    Range(Vec<Vec<Expr>>),
    /// One value list per partition.
    List(Vec<Vec<Expr>>),
    With(Name),
    /// Replicated to every shard.
    Reference,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    pub name: Name,
    pub unless_exists: bool,
    pub unique: bool,
    pub scope: IndexScope,
    pub table: Name,
    pub columns: Vec<Name>,
    /// INCLUDE columns.
    pub included: Vec<Name>,
    /// WHERE.
    pub filter: Option<Expr>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateView {
    pub name: Name,
    pub unless_exists: bool,
    pub replace: bool,
    /// Column aliases; may be empty.
    pub columns: Vec<Name>,
    pub query: Query,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Drop {
    pub what: Dropped,
    pub name: Name,
    pub if_exists: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dropped {
    Table,
    View,
    Index,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Insert {
    pub with: Vec<Named>,
    pub table: Name,
    pub alias: Option<Name>,
    /// Target columns; empty means all.
    pub columns: Vec<Name>,
    /// `None` for DEFAULT VALUES and COPY.
    pub rows: Option<Query>,
    /// Set for COPY.
    pub csv: Option<Csv>,
    pub conflict: Conflict,
    /// ON CONFLICT with a target. Without one, `conflict` is `Ignore`.
    pub merge: Option<Box<Merge>>,
    pub returning: Vec<Item>,
}

impl Insert {
    /// Represents COPY as an INSERT. Empty `columns` means all.
    #[must_use]
    pub fn copy(table: Name, columns: Vec<Name>, csv: Csv) -> Self {
        Self {
            with: Vec::new(),
            table,
            alias: None,
            columns,
            rows: None,
            csv: Some(csv),
            conflict: Conflict::Fail,
            merge: None,
            returning: Vec::new(),
        }
    }
}

pub type Assignment = (Name, Expr);

#[derive(Clone, Debug, PartialEq)]
pub struct Merge {
    pub span: Span,
    pub target: Target,
    /// The WHERE before DO, which selects a partial index.
    pub among: Option<Expr>,
    /// Assignments and WHERE clause; `None` for DO NOTHING.
    pub change: Option<(Vec<Assignment>, Option<Expr>)>,
}

/// Identifies the arbiter index of ON CONFLICT.
#[derive(Clone, Debug, PartialEq)]
pub enum Target {
    Columns(Vec<Name>),
    /// ON CONSTRAINT.
    Constraint(Name),
}

/// Response to a unique violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Conflict {
    #[default]
    Fail,
    /// Delete the existing row.
    Replace,
    /// Skip the new row.
    Ignore,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Update {
    pub with: Vec<Named>,
    pub table: Name,
    pub alias: Option<Name>,
    pub set: Vec<Assignment>,
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    pub conflict: Conflict,
    pub returning: Vec<Item>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Delete {
    pub with: Vec<Named>,
    pub table: Name,
    pub alias: Option<Name>,
    /// The USING clause.
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    pub returning: Vec<Item>,
}
