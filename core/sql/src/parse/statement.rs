//! What statements say.

use super::ast::{Expr, From, Item, Name, Named, Query};
use crate::problem::Span;
use crate::value::Type;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// A statement.
#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// SELECT, VALUES or WITH.
    Query(Query),
    /// EXPLAIN.
    Explain(Explain, Box<Self>),
    /// CREATE TABLE.
    CreateTable(CreateTable),
    /// CREATE INDEX.
    CreateIndex(CreateIndex),
    /// CREATE VIEW.
    CreateView(CreateView),
    /// DROP.
    Drop(Drop),
    /// INSERT or REPLACE.
    Insert(Insert),
    /// UPDATE.
    Update(Update),
    /// DELETE.
    Delete(Delete),
    /// REINDEX of what has this name, or of all: indexes are always whole.
    Reindex(Option<Name>),
    /// BEGIN, COMMIT and their like.
    Control(Control),
    /// ALTER TABLE.
    Alter(Name, Alteration),
    /// REFRESH INDEX: an ASYNC index catches up.
    Refresh(Name),
    /// SET of a session's option; without a value, RESET.
    Set(Name, Option<Name>),
}

/// What ALTER TABLE does.
#[derive(Clone, Debug, PartialEq)]
pub enum Alteration {
    /// ADD: a column or a constraint, as a table that has nothing else.
    Add(Box<CreateTable>),
    /// DROP COLUMN.
    Drop(Name),
    /// SHARD BY.
    Shard(ShardBy),
}

/// Where the entries of an index lie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexScope {
    /// With their rows: a lookup without the shard key asks all shards.
    Local,
    /// GLOBAL: on the shard of their own key, written with their rows.
    Global,
    /// GLOBAL ASYNC: the same, but written later.
    Async,
}

/// The rows of COPY.
#[derive(Clone, Debug, PartialEq)]
pub struct Csv {
    /// The records.
    pub text: String,
    /// HEADER: the first one is skipped.
    pub header: bool,
}

/// What begins and ends transactions, and marks places in them.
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
    /// SAVEPOINT.
    Mark(Name),
    /// RELEASE.
    Release(Name),
    /// ROLLBACK TO.
    Back(Name),
    /// PREPARE TRANSACTION, with the name that it gets.
    Prepare(String),
    /// COMMIT PREPARED (true) or ROLLBACK PREPARED.
    Finish(String, bool),
}

/// What BEGIN says of a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Modes {
    /// ISOLATION LEVEL.
    pub level: Option<Level>,
    /// READ ONLY or READ WRITE.
    pub read_only: Option<bool>,
    /// DEFERRABLE or NOT DEFERRABLE.
    pub deferrable: Option<bool>,
}

/// What a transaction sees of others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// Each statement sees what was committed when it began.
    #[default]
    ReadCommitted,
    /// All statements see what was committed when the first one began.
    RepeatableRead,
    /// As if transactions came one after the other.
    Serializable,
}

/// What EXPLAIN is to say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Explain {
    /// FORMAT JSON.
    pub json: bool,
    /// ANALYZE: the statement is run, and the plan has what was measured.
    pub analyze: bool,
}

/// CREATE TABLE.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    /// Its name.
    pub name: Name,
    /// IF NOT EXISTS.
    pub unless_exists: bool,
    /// Its columns.
    pub columns: Vec<ColumnSpec>,
    /// Columns that are unique together; true for the primary key.
    pub keys: Vec<(Vec<Name>, bool)>,
    /// CHECK of the table.
    pub checks: Vec<Expr>,
    /// FOREIGN KEY and REFERENCES.
    pub foreign: Vec<ForeignKey>,
    /// SHARD BY.
    pub sharding: Option<ShardBy>,
    /// AS SELECT.
    pub query: Option<Box<Query>>,
}

impl CreateTable {
    /// A table of which only the name is known so far.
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

/// Columns that name a row of another table.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKey {
    /// The columns.
    pub columns: Vec<Name>,
    /// The other table.
    pub table: Name,
    /// Its columns; none means its primary key.
    pub targets: Vec<Name>,
    /// ON DELETE: what is done if the other row goes.
    pub on_delete: Orphan,
    /// ON UPDATE: what is done if it gets another key.
    pub on_update: Orphan,
}

/// What is done with rows if the one that they name is not there any more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Orphan {
    /// NO ACTION or RESTRICT: the statement fails.
    #[default]
    Refuse,
    /// CASCADE: they go, too, or name its new key.
    Cascade,
    /// SET NULL: they name none.
    Null,
}

/// A column as CREATE TABLE has it.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnSpec {
    /// Its name.
    pub name: Name,
    /// What it holds.
    pub kind: Type,
    /// Whether it numbers the rows if it is the primary key: SQLite's INTEGER, PostgreSQL's SERIAL.
    pub is_integer: bool,
    /// SERIAL, AS IDENTITY, or DEFAULT gen_random_uuid().
    pub counts: bool,
    /// NOT NULL.
    pub required: bool,
    /// DEFAULT.
    pub default: Option<Expr>,
}

/// How the rows of a table are spread.
#[derive(Clone, Debug, PartialEq)]
pub struct ShardBy {
    /// Where it stands.
    pub span: Span,
    /// The columns of the key.
    pub columns: Vec<Name>,
    /// How.
    pub how: ShardHow,
    /// SUBPARTITION BY, and the number behind SUBPARTITIONS.
    pub sub: Option<Box<(Self, Expr)>>,
}

/// How the rows of a table are spread.
#[derive(Clone, Debug, PartialEq)]
pub enum ShardHow {
    /// By the digest of the key.
    Hash,
    /// The same, as the product of this name does it.
    Product(Name),
    /// By consistent hashing.
    Ring,
    /// By where a value lies between bounds.
    Range(Vec<Vec<Expr>>),
    /// By lists of values.
    List(Vec<Vec<Expr>>),
    /// COLOCATE WITH: by the rule of another table.
    With(Name),
    /// Every shard has all rows.
    Reference,
}

/// CREATE INDEX.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    /// Its name.
    pub name: Name,
    /// IF NOT EXISTS.
    pub unless_exists: bool,
    /// UNIQUE.
    pub unique: bool,
    /// LOCAL, GLOBAL or GLOBAL ASYNC.
    pub scope: IndexScope,
    /// The table.
    pub table: Name,
    /// The columns.
    pub columns: Vec<Name>,
    /// INCLUDE: further columns that its entries carry.
    pub included: Vec<Name>,
    /// WHERE.
    pub filter: Option<Expr>,
}

/// CREATE VIEW.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateView {
    /// Its name.
    pub name: Name,
    /// IF NOT EXISTS.
    pub unless_exists: bool,
    /// OR REPLACE.
    pub replace: bool,
    /// The names of its columns, if they were given.
    pub columns: Vec<Name>,
    /// What it shows.
    pub query: Query,
}

/// DROP.
#[derive(Clone, Debug, PartialEq)]
pub struct Drop {
    /// What is dropped.
    pub what: Dropped,
    /// Its name.
    pub name: Name,
    /// IF EXISTS.
    pub if_exists: bool,
}

/// What can be dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dropped {
    /// A table.
    Table,
    /// A view.
    View,
    /// An index.
    Index,
}

/// INSERT.
#[derive(Clone, Debug, PartialEq)]
pub struct Insert {
    /// WITH: queries that have names within this statement.
    pub with: Vec<Named>,
    /// The table.
    pub table: Name,
    /// Its name in this statement.
    pub alias: Option<Name>,
    /// The columns that are given; none means all.
    pub columns: Vec<Name>,
    /// The rows; none for DEFAULT VALUES.
    pub rows: Option<Query>,
    /// The rows, if it is a COPY.
    pub csv: Option<Csv>,
    /// What happens if a row is there already.
    pub conflict: Conflict,
    /// ON CONFLICT, if it says more than that.
    pub merge: Option<Box<Merge>>,
    /// RETURNING.
    pub returning: Vec<Item>,
}

impl Insert {
    /// COPY into some columns of a table; none means all.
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

/// A column and what it becomes.
pub type Assignment = (Name, Expr);

/// ON CONFLICT: which rows are met, and what is done with them.
#[derive(Clone, Debug, PartialEq)]
pub struct Merge {
    /// Where it stands.
    pub span: Span,
    /// What must be unique, so that rows meet in it.
    pub target: Target,
    /// The WHERE before DO, which names a partial index.
    pub among: Option<Expr>,
    /// DO UPDATE: columns and what they become, and WHERE; none for DO NOTHING.
    pub change: Option<(Vec<Assignment>, Option<Expr>)>,
}

/// What must be unique, so that rows meet in it.
#[derive(Clone, Debug, PartialEq)]
pub enum Target {
    /// These columns together.
    Columns(Vec<Name>),
    /// ON CONSTRAINT: what this index says.
    Constraint(Name),
}

/// What happens to a row whose key is there already.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Conflict {
    /// The statement fails.
    #[default]
    Fail,
    /// The old row goes: REPLACE.
    Replace,
    /// The new row is left out: ON CONFLICT DO NOTHING.
    Ignore,
}

/// UPDATE.
#[derive(Clone, Debug, PartialEq)]
pub struct Update {
    /// WITH: queries that have names within this statement.
    pub with: Vec<Named>,
    /// The table.
    pub table: Name,
    /// Its name in this statement.
    pub alias: Option<Name>,
    /// Columns and what they become.
    pub set: Vec<Assignment>,
    /// FROM: other sources that are looked at.
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    /// What happens if a row is there already.
    pub conflict: Conflict,
    /// RETURNING.
    pub returning: Vec<Item>,
}

/// DELETE.
#[derive(Clone, Debug, PartialEq)]
pub struct Delete {
    /// WITH: queries that have names within this statement.
    pub with: Vec<Named>,
    /// The table.
    pub table: Name,
    /// Its name in this statement.
    pub alias: Option<Name>,
    /// USING: other sources that are looked at.
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    /// RETURNING.
    pub returning: Vec<Item>,
}
