//! Syntax tree for constraints, ALTER TABLE, sequences, partitions and maintenance statements.

use crate::TypeName;
use crate::ast::{Expr, Ident};
use crate::statement::{CreateTable, PartitionAction};
use alloc::{boxed::Box, vec::Vec};
use shardlab_sql_value::Type;

#[derive(Clone, Debug, PartialEq)]
pub struct UniqueConstraint {
    pub name: Option<Ident>,
    pub columns: Vec<Ident>,
    pub included: Vec<Ident>,
    pub primary: bool,
}

/// The source of a column's value when an INSERT omits it.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnDefault {
    Expr(Expr),
    Serial,

    Identity(Identity, Box<SequenceOptions>),
    /// `GENERATED ALWAYS AS (…) STORED`
    Generated(Expr),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    Always,
    ByDefault,
}

/// `OVERRIDING {SYSTEM | USER} VALUE`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overriding {
    System,
    User,
}

#[derive(Clone, Debug, PartialEq)]
pub struct LikeClause {
    pub table: Ident,
    /// The INCLUDING keywords in effect, such as `defaults`.
    pub including: Vec<&'static str>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct AlterTable {
    pub name: Ident,
    pub if_exists: bool,
    pub is_only: bool,
    pub actions: Vec<AlterTableAction>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum AlterTableAction {
    /// ADD COLUMN or ADD CONSTRAINT, represented as a table with only that element.
    Add(Box<CreateTable>),
    /// RESERVE COLUMN: the catalog gets one plain column, which each shard has yet to add.
    Reserve(Box<CreateTable>),
    DropColumn(Ident, DropOptions),
    DropConstraint(Ident, DropOptions),
    ValidateConstraint(Ident),
    AlterColumn(Ident, ColumnAction),
    /// RENAME TO, which applies to any kind of relation.
    Rename(Ident),
    RenameColumn(Ident, Ident),
    RenameConstraint(Ident, Ident),
    Attach(Ident, BoundSpec),
    Detach(Ident),
    /// Applies to the time partitions before a bound.
    Partitions(PartitionAction, Expr),
    /// A change of ownership or physical storage, which no statement can observe.
    NoOp,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ColumnAction {
    SetNotNull(bool),
    SetDefault(Option<ColumnDefault>),
    /// The new type and the USING expression.
    SetType(TypeName, Option<Expr>),
    AlterIdentity(Option<Identity>, Box<SequenceOptions>),
    DropIdentity {
        if_exists: bool,
    },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DropOptions {
    pub if_exists: bool,
    pub cascade: bool,
}

/// CREATE SEQUENCE or ALTER SEQUENCE.
#[derive(Clone, Debug, PartialEq)]
pub struct DefineSequence {
    pub name: Ident,
    pub is_new: bool,
    pub is_temporary: bool,
    /// IF NOT EXISTS, or IF EXISTS.
    pub is_conditional: bool,
    pub options: SequenceOptions,
}

/// `None` leaves an option unchanged, and `Some(None)` selects its default.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SequenceOptions {
    /// SEQUENCE NAME of an identity column.
    pub name: Option<Ident>,
    pub data_type: Option<Type>,
    pub increment: Option<i64>,
    pub min: Option<Option<i64>>,
    pub max: Option<Option<i64>>,
    pub start: Option<i64>,
    pub restart: Option<Option<i64>>,
    pub cache: Option<i64>,
    pub cycle: Option<bool>,
    /// A table and its column.
    pub owner: Option<Option<(Ident, Ident)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionStrategy {
    Range,
    List,
    Hash,
}

/// FOR VALUES, or DEFAULT.
#[derive(Clone, Debug, PartialEq)]
pub enum BoundSpec {
    Range(Vec<Expr>, Vec<Expr>),
    List(Vec<Expr>),
    Hash { modulus: i64, remainder: i64 },
    Default,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Truncate {
    pub tables: Vec<Ident>,
    /// The tables that are marked ONLY.
    pub only: Vec<Ident>,
    pub restart_identity: bool,
    pub cascade: bool,
}

/// VACUUM, REINDEX, COMMENT and the like, which only check that their targets exist.
#[derive(Clone, Debug, PartialEq)]
pub struct Maintenance {
    pub command_tag: &'static str,
    /// Relations, each with any of its columns that the statement names.
    pub targets: Vec<(Ident, Vec<Ident>)>,
}

/// When a constraint is checked, unless SET CONSTRAINTS says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferral {
    NotDeferrable,
    InitiallyImmediate,
    InitiallyDeferred,
}
