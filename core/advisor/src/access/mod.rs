//! Finds the tables, filters and joins of each statement.
//!
//! To tell which shards a statement needs under any design, the advisor must know which columns it
//! fixes. The analysis reduces each template to its shape. A class has a binding, which `classes`
//! defines.
//!
//! For example, `SELECT * FROM orders o JOIN items i ON i.order_id = o.id WHERE o.id = $1` has two
//! accesses and one class, which holds `o.id` and `i.order_id` and is bound to `$1`. The statement
//! needs only one shard if the tables are co-located by those columns.
//!
//! `rewrite` parses a template, and a `walker` visits its syntax tree with the methods in
//! `statement`, `query`, `cte`, `condition` and `expression`, looking up names in `catalog`. The
//! walker turns each column, value and computed expression into a *term*, and reports the
//! equalities between terms to `classes`, which builds the shape. `relations` then infers
//! undeclared foreign keys from the joins and from names.
//!
//! The walk does not resolve functions, types or operators, so unknown ones do not prevent a
//! statement from being classified. Tables and columns are identified by their positions in the
//! schema.
//!
//! The crate root defines *template*, *call*, *design*, *shape*, *access* and *class*.

mod catalog;
mod classes;
mod condition;
mod cte;
mod expression;
pub(crate) mod names;
mod query;
mod relations;
mod relations_by_name;
mod rewrite;
mod statement;
#[cfg(test)]
mod tests;
mod walker;

pub(crate) use relations::unique_keys;

use crate::model::{Input, Relation, Schema};
use alloc::{format, string::String, vec::Vec};

/// The result of analyzing a whole workload against its schema.
#[derive(Clone, Debug, Default)]
pub struct Analysis {
    /// For each template, its shape or the reason why it was not understood.
    pub shapes: Vec<Result<Shape, String>>,
    /// The relations between the tables, both declared and inferred.
    pub relations: Vec<Relation>,
}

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
    /// For each parameter, the first column that it is compared with or assigned to, if any.
    pub parameters: Vec<Option<ColumnId>>,
    /// The columns that are equated with each other directly, and not only through a value.
    pub joins: Vec<EquiJoin>,
}

/// A column of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ColumnId {
    /// The position in `Schema::tables`.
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
    /// Columns compared by `<`, `>` or BETWEEN.
    pub ranges: Vec<usize>,
    /// Columns that UPDATE or DO UPDATE may change.
    pub updated: Vec<usize>,
    /// Columns that only some branches of an OR filter, as in `$1 IS NULL OR a = $1`.
    pub optional: Vec<usize>,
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
/// in `Call::arguments`.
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
    pub(crate) fn both_ways(self) -> [Self; 2] {
        [self, Self { left: self.right, right: self.left }]
    }
}

impl Access {
    /// The index in `Shape::classes` of the column's class, if the column is equated with anything.
    #[must_use]
    pub fn class_of(&self, column: usize) -> Option<usize> {
        let equality = self.equalities.iter().find(|equality| equality.column == column)?;
        Some(equality.class)
    }

    /// The first column of this access that belongs to `class`, if any.
    pub(crate) fn column_in(&self, class: usize) -> Option<usize> {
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

impl Analysis {
    /// Fails if there are statements, but none of them uses the schema.
    pub(crate) fn check_workload(&self) -> Result<(), String> {
        let uses_schema = self.shapes.iter().flatten().any(|shape| !shape.accesses.is_empty());
        if uses_schema || self.shapes.is_empty() {
            return Ok(());
        }
        let first_error = self.shapes.iter().find_map(|shape| shape.as_ref().err());
        let reason = first_error.map(|error| format!(" ({error})")).unwrap_or_default();
        Err(format!(
            "no statement of the workload matches a table of the schema{reason}; \
             check that the files come from the same database"
        ))
    }
}

/// Returns a function that tells whether the analysis can parse a template.
pub(crate) fn syntax_check(schema: &Schema) -> impl Fn(&str) -> bool {
    let catalog = catalog::Catalog::new(schema);
    move |sql| rewrite::parse_template(&catalog, sql).is_ok()
}

/// Finds the shape of every template, and then infers the relations between the tables.
#[must_use]
pub fn analyze(input: &Input) -> Analysis {
    let catalog = catalog::Catalog::new(&input.schema);
    let templates = input.workload.templates.iter();
    let shapes: Vec<_> = templates.map(|template| walker::shape(&catalog, &template.sql)).collect();
    let relations = relations::infer(&input.schema, &shapes);
    Analysis { shapes, relations }
}
