//! The syntax tree of constraints, ALTER TABLE, sequences, partitions and maintenance statements.
//! The `statement` module has the other statements.

use crate::TypeName;
use crate::ast::{Expr, Ident};
use crate::statement::{CreateTable, PartitionAction};
use alloc::{boxed::Box, vec::Vec};
use shardlab_sql_value::Type;

/// A PRIMARY KEY or UNIQUE constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct UniqueConstraint {
    pub name: Option<Ident>,
    pub columns: Vec<Ident>,
    /// The INCLUDE columns, which the index stores but does not compare.
    pub included: Vec<Ident>,
    pub primary: bool,
}

/// `[CONSTRAINT name] CHECK (condition)`
#[derive(Clone, Debug, PartialEq)]
pub struct CheckConstraint {
    pub name: Option<Ident>,
    pub condition: Expr,
}

/// The source of a column's value when an INSERT omits it.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnDefault {
    Expr(Expr),
    /// The type is SERIAL or one of its variants, which draws from a new sequence.
    Serial,
    /// `GENERATED … AS IDENTITY (options)`
    Identity(Identity, Box<SequenceOptions>),
    /// `GENERATED ALWAYS AS (…) STORED`
    Generated(Expr),
}

/// Says whether an identity column is always generated, or only when an INSERT gives no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    Always,
    ByDefault,
}

/// `OVERRIDING {SYSTEM | USER} VALUE` in an INSERT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overriding {
    /// The statement's values are used even for columns that are always generated.
    System,
    /// The statement's values for identity columns are ignored.
    User,
}

/// `LIKE table` in CREATE TABLE, which copies the columns of another table.
#[derive(Clone, Debug, PartialEq)]
pub struct LikeClause {
    pub table: Ident,
    /// The INCLUDING keywords in effect, such as `defaults`.
    pub including: Vec<&'static str>,
}

/// ALTER TABLE, or the same actions on an index, view or sequence.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterTable {
    /// The keyword after ALTER: `table`, `index`, `view` or `sequence`.
    pub kind: &'static str,
    pub name: Ident,
    pub if_exists: bool,
    /// ALTER TABLE ONLY, which does not extend to the table's partitions.
    pub is_only: bool,
    pub actions: Vec<AlterTableAction>,
}

/// One of the comma-separated actions of ALTER TABLE.
#[derive(Clone, Debug, PartialEq)]
pub enum AlterTableAction {
    /// ADD COLUMN or ADD CONSTRAINT, represented as a table with only that element.
    Add(Box<CreateTable>),
    DropColumn(Ident, DropOptions),
    DropConstraint(Ident, DropOptions),
    ValidateConstraint(Ident),
    AlterColumn(Ident, ColumnAction),
    /// RENAME TO, which applies to any kind of relation.
    Rename(Ident),
    /// The old name and the new one.
    RenameColumn(Ident, Ident),
    RenameConstraint(Ident, Ident),
    /// ATTACH PARTITION, with the table that becomes a partition.
    Attach(Ident, BoundSpec),
    Detach(Ident),
    /// Applies to the time partitions before a bound.
    Partitions(PartitionAction, Expr),
    /// A change of ownership or physical storage, which no statement can observe.
    NoOp,
}

/// The change that ALTER COLUMN makes.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnAction {
    /// SET NOT NULL if true, and otherwise DROP NOT NULL.
    SetNotNull(bool),
    /// SET DEFAULT or ADD GENERATED. `None` stands for DROP DEFAULT.
    SetDefault(Option<ColumnDefault>),
    /// The new type and the USING expression.
    SetType(TypeName, Option<Expr>),
    /// SET GENERATED, if present, and the changed options of the column's sequence.
    AlterIdentity(Option<Identity>, Box<SequenceOptions>),
    DropIdentity {
        if_exists: bool,
    },
}

/// The clauses that every kind of DROP accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DropOptions {
    pub if_exists: bool,
    pub cascade: bool,
}

/// CREATE SEQUENCE or ALTER SEQUENCE.
#[derive(Clone, Debug, PartialEq)]
pub struct DefineSequence {
    pub name: Ident,
    /// True for CREATE, and false for ALTER.
    pub is_new: bool,
    pub is_temporary: bool,
    /// IF NOT EXISTS, or IF EXISTS.
    pub is_conditional: bool,
    pub options: SequenceOptions,
}

/// The options of a sequence or identity column. `None` leaves an option unchanged, and
/// `Some(None)` selects its default, as NO MINVALUE does.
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
    /// OWNED BY: the column with which the sequence is dropped.
    pub owner: Option<Option<QualifiedColumn>>,
}

/// `table.column`
#[derive(Clone, Debug, PartialEq)]
pub struct QualifiedColumn {
    pub table: Ident,
    pub column: Ident,
}

/// `PARTITION BY strategy (keys)`
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionKeySpec {
    pub strategy: PartitionStrategy,
    pub keys: Vec<Expr>,
}

/// `PARTITION OF parent bound`, which makes the new table a partition of another.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionOf {
    pub parent: Ident,
    pub bound: BoundSpec,
}

/// The method in PostgreSQL's PARTITION BY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionStrategy {
    Range,
    List,
    Hash,
}

/// The rows that belong to a partition, as given by FOR VALUES or DEFAULT.
#[derive(Clone, Debug, PartialEq)]
pub enum BoundSpec {
    /// The inclusive lower and the exclusive upper bound, each with a value for every key column.
    Range(Vec<Expr>, Vec<Expr>),
    List(Vec<Expr>),
    Hash {
        modulus: i64,
        remainder: i64,
    },
    Default,
}

/// A TRUNCATE statement, which deletes all rows of its tables.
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
    /// The name of the statement in its reply, such as `VACUUM`.
    pub command_tag: &'static str,
    pub targets: Vec<MaintenanceTarget>,
}

/// A relation in a [`Maintenance`] statement, with any of its columns that the statement names.
#[derive(Clone, Debug, PartialEq)]
pub struct MaintenanceTarget {
    pub relation: Ident,
    pub columns: Vec<Ident>,
}

/// When a constraint is checked, unless SET CONSTRAINTS says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferral {
    NotDeferrable,
    InitiallyImmediate,
    InitiallyDeferred,
}
