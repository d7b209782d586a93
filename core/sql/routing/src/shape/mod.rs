//! Finds the tables, filters and joins of a statement.
//!
//! To tell which shards a statement needs under any design, the analysis must know which columns it
//! fixes. It therefore reduces the statement to its shape. Each class of the shape has a *binding*,
//! which says whether the class has no value, one value or several.
//!
//! For example, `SELECT * FROM orders o JOIN items i ON i.order_id = o.id WHERE o.id = $1` has two
//! accesses and one class, which holds `o.id` and `i.order_id` and is bound to `$1`. The statement
//! needs only one shard if the tables are co-located by those columns.
//!
//! `rewrite` parses a template, or `literals` finds the values of a statement that is already
//! parsed. A `walker` then visits the syntax tree with the methods in `statement`, `query`, `from`,
//! `cte`, `condition` and `expression`. The walker turns each column, value and computed expression
//! into a *term*, and reports the equalities between terms to `classes`, which builds the shape.
//! `propagation` and `subquery` find the part of those values that PostgreSQL's planner can see,
//! `outer_joins` finds the outer joins that filter like inner ones, `casts` the comparisons that
//! hide a column from a planner, and `grouping` the queries that rely on a primary key.
//!
//! The walk does not resolve functions, types or operators, so unknown ones do not prevent a
//! statement from being classified.
//!
//! The crate root defines *template*, *call*, *design*, *shape*, *access* and *class*.

mod casts;
mod classes;
mod condition;
mod cte;
mod expression;
mod from;
mod grouping;
mod literals;
mod outer_joins;
mod propagation;
mod query;
mod rewrite;
mod statement;
mod subquery;
mod walker;

pub(crate) use literals::Literals;
pub(crate) use rewrite::parse_template;
pub(crate) use walker::{Parameters, of_statement};

use alloc::vec::Vec;

/// The properties of a statement that decide its routing, independent of any design.
#[derive(Clone, Debug, Default)]
pub struct Shape {
    /// One for each table reference, including those in subqueries, CTEs and views.
    pub accesses: Vec<Access>,
    /// The binding of each class. `Access::equalities` says which columns the classes hold.
    pub classes: Vec<Binding>,
    /// For each class that is bound to several values, an ID of the predicate that lists them, or
    /// `None` if they come from a FROM clause or an INSERT. Lists with the same ID are the columns
    /// of one list of rows, as in `(a, b) IN (…)`. Lists with different IDs are independent.
    pub predicates: Vec<Option<usize>>,
    /// The classes whose `Binding::List` does not give their values exactly, because some of those
    /// are computed, as in `IN ($1, lower($2))`.
    pub inexact_lists: Vec<usize>,
    /// For each parameter, the first column that it is compared with or assigned to, if any.
    pub parameters: Vec<Option<ColumnId>>,
    /// The columns that are equated with each other directly, and not only through a value.
    pub joins: Vec<EquiJoin>,
    /// The directions in which those joins can restrict a table.
    pub join_filters: Vec<JoinFilter>,
    /// Whether the statement has a clause such as FOR UPDATE.
    pub locks_rows: bool,
    /// The most demanding option of those clauses.
    pub lock_option: LockOption,
    /// The most demanding of the system columns that the statement uses.
    pub system_column: SystemColumn,
    /// Whether the statement has a recursive CTE or grouping sets, which read rows repeatedly.
    pub iterates: bool,
}

/// A column by which PostgreSQL describes the storage of a row on its own server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SystemColumn {
    #[default]
    None,
    /// `ctid`, the address of the row.
    Address,
    /// `xmin` or `xmax`, the transactions that wrote the row's version and that replace it.
    Version,
}

/// An addition to FOR UPDATE or FOR SHARE that the shard itself must carry out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockOption {
    #[default]
    None,
    /// A LIMIT leaves the further matching rows unlocked.
    Limit,
    /// NOWAIT or SKIP LOCKED.
    NoWaiting,
}

/// The fact that only those rows of `target` matter which match a row of `source`. An inner join
/// filters in both directions, but `a LEFT JOIN b` filters only `b`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinFilter {
    pub source: AccessColumn,
    pub target: AccessColumn,
}

/// A column of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ColumnId {
    /// The position in the schema.
    pub table: usize,
    /// The position in `Table::columns`.
    pub column: usize,
}

/// A column of one table reference. Unlike `ColumnId`, it tells the sides of a self-join apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccessColumn {
    /// The position in `Shape::accesses`.
    pub access: usize,
    /// The position in `Table::columns`.
    pub column: usize,
}

/// An equality between two columns, such as `i.order_id = o.id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EquiJoin {
    pub left: AccessColumn,
    pub right: AccessColumn,
}

/// The fact that a column of an access belongs to a class, and so equals its other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Equality {
    /// The position in `Table::columns`.
    pub column: usize,
    /// The position in `Shape::classes`.
    pub class: usize,
}

/// One reference to a table in a statement, with the columns that the statement constrains.
#[derive(Clone, Debug, Default)]
pub struct Access {
    pub table: usize,
    pub operation: Operation,
    /// The columns that are filtered by equality, joined or inserted, each with its class.
    pub equalities: Vec<Equality>,
    /// The values that reach a column by constant propagation, each as a class that may have no
    /// column of its own. A column that has several lists its single values first.
    pub constants: Vec<Equality>,
    /// Columns that a condition tests with IS NULL.
    pub null_tests: Vec<usize>,
    /// Those of `null_tests` that are NULL in every row that matters.
    pub null_filters: Vec<usize>,
    /// Columns that are cast, explicitly or implicitly, before an equality compares them.
    pub converted: Vec<usize>,
    /// Columns compared by `<`, `>` or BETWEEN anywhere.
    pub ranges: Vec<usize>,
    /// Those of `ranges` whose bound is a value, and holds for every row that matters.
    pub bounded: Vec<usize>,
    /// Columns that UPDATE or DO UPDATE may change.
    pub updated: Vec<usize>,
    /// The items of the SET clause of an UPDATE, including those that change nothing.
    pub assignments: Vec<Assigned>,
    /// Columns that only some branches of an OR filter, as in `$1 IS NULL OR a = $1`.
    pub optional: Vec<usize>,
    /// Columns that enter a FULL JOIN without a filter, and so can get a value only from above it.
    pub fully_joined: Vec<usize>,
    /// Columns that an INSERT leaves to their defaults.
    pub defaulted: Vec<usize>,
    /// Columns that are NULL in every row of an INSERT, whether by default or explicitly.
    pub nulls: Vec<usize>,
    /// Whether an INSERT lists several rows, or takes them from a query.
    pub inserts_several_rows: bool,
    /// Whether an INSERT has ON CONFLICT with a target, or ON DUPLICATE KEY UPDATE.
    pub is_upsert: bool,
    /// Whether an INSERT skips a row that violates any unique key, as ON CONFLICT DO NOTHING does.
    pub ignores_conflicts: bool,
    /// The plain columns of an upsert's conflict target; `None` unless it is a list.
    pub conflict_columns: Option<Vec<usize>>,
    /// Whether an UPDATE assigns the result of a volatile function.
    pub assigns_volatile_value: bool,
    /// Whether the access is in a CTE that PostgreSQL plans apart from the query that reads it.
    pub is_materialized: bool,
    /// Numbers the query blocks, such as a SELECT or an UPDATE with its FROM clause. A correlated
    /// subquery cannot run by itself, and so has the number of the block to which it refers.
    pub block: usize,
    /// Numbers the innermost subquery that is in an expression or is LATERAL; 0 outside any such
    /// subquery. One that locks rows runs before its statement is planned, and has no number.
    pub subquery: usize,
    /// Whether that subquery is an EXISTS which must hold, and so is not under a NOT or an OR.
    pub is_in_semi_join: bool,
    /// Whether the access is beneath a GROUP BY or a DISTINCT.
    pub is_grouped: bool,
    /// Whether a query groups by a unique key of the table, and uses other columns ungrouped.
    pub is_grouped_by_key: bool,
    /// The columns that a GROUP BY lists.
    pub grouped: Vec<usize>,
}

/// A column to which an UPDATE assigns a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assigned {
    /// The position in `Table::columns`.
    pub column: usize,
    /// `Free` if the value is computed from the row.
    pub value: Binding,
}

/// The action that an access performs on its table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Operation {
    #[default]
    Read,
    Insert,
    Update,
    Delete,
}

/// The value or values that a statement gives to a class of equal columns. Parameters are positions
/// among a call's arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Binding {
    /// No value is given, although the columns may be joined with each other.
    #[default]
    Free,
    /// One value that is not a parameter, such as a default or `now()`.
    Constant,
    /// The value of one parameter.
    Parameter(usize),
    /// An IN list, alternatives under OR, or the rows of an INSERT.
    List(Vec<usize>),
    /// The elements of an array parameter.
    Array(usize),
    /// This many alternatives that are not parameters, as in `IN (md5($1), md5($2))`.
    Computed(usize),
}

impl Binding {
    /// Whether the binding fixes a single value, as opposed to several or none.
    #[must_use]
    pub fn is_one_value(&self) -> bool {
        matches!(self, Self::Parameter(_) | Self::Constant)
    }
}

impl EquiJoin {
    /// The join as it is written, and with its sides swapped.
    #[must_use]
    pub fn both_ways(self) -> [Self; 2] {
        [self, Self { left: self.right, right: self.left }]
    }
}

impl Access {
    /// Whether the access may add, remove or change an entry of an index on `columns`.
    #[must_use]
    pub fn writes_any(&self, columns: &[usize]) -> bool {
        matches!(self.operation, Operation::Insert | Operation::Delete)
            || self.updated.iter().any(|column| columns.contains(column))
    }

    /// The index in `Shape::classes` of the column's class, if the column is equated with anything.
    #[must_use]
    pub fn class_of(&self, column: usize) -> Option<usize> {
        let equality = self.equalities.iter().find(|equality| equality.column == column)?;
        Some(equality.class)
    }

    /// The first column of this access that belongs to `class`, if any.
    #[must_use]
    pub fn column_in(&self, class: usize) -> Option<usize> {
        let equality = self.equalities.iter().find(|equality| equality.class == class)?;
        Some(equality.column)
    }
}

impl Shape {
    /// The value that the statement gives to a column of `access`; `Free` if there is none.
    #[must_use]
    pub fn binding(&self, access: &Access, column: usize) -> &Binding {
        access.class_of(column).map_or(&Binding::Free, |class| &self.classes[class])
    }
}
