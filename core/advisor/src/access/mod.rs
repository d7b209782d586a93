//! Finds the tables, filters and joins of each statement.
//!
//! To tell which shards a statement needs under any design, the advisor must know which columns it
//! fixes. The analysis reduces each template to a *shape*: one *access* for each table reference,
//! and *classes* of columns that are equal to each other. A class has a *binding*, which is the
//! value, if any, that the statement gives it.
//!
//! For example, `SELECT * FROM orders o JOIN items i ON i.order_id = o.id WHERE o.id = $1` has two
//! accesses and one class, which holds `o.id` and `i.order_id` and is bound to `$1`. The statement
//! needs only one shard if the tables are co-located by those columns.
//!
//! `rewrite` parses a template, and `statement`, `query`, `condition` and `expression` walk its
//! syntax tree, looking up names in `catalog`. They report equalities to `classes`, which builds
//! the shape. `relations` then infers undeclared foreign keys from the joins and from names.
//!
//! The walk does not resolve functions, types or operators, so unknown ones do not prevent a
//! statement from being classified. Tables and columns are identified by their positions in the
//! schema.

mod catalog;
mod classes;
mod condition;
mod expression;
pub(crate) mod names;
mod query;
mod relations;
mod relations_by_name;
mod rewrite;
mod statement;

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
    /// The sets of columns that the statement equates, and what it equates each with.
    pub classes: Vec<Binding>,
    /// For each parameter, the table and column that it is compared with or assigned to.
    pub parameters: Vec<Option<(usize, usize)>>,
    /// Columns that are equated directly, not through a value, as pairs of access and column.
    pub joins: Vec<[(usize, usize); 2]>,
}

/// One reference to a table in a statement, with the columns that the statement constrains.
#[derive(Clone, Debug, Default)]
pub struct Access {
    pub table: usize,
    pub operation: Operation,
    /// Filtered, joined or inserted columns, each with an index into `Shape::classes`.
    pub equalities: Vec<(usize, usize)>,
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
}

impl Access {
    /// The index in `Shape::classes` of the column's class, if the column is equated with anything.
    #[must_use]
    pub fn class_of(&self, column: usize) -> Option<usize> {
        self.equalities.iter().find(|it| it.0 == column).map(|it| it.1)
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
        if self.shapes.is_empty() || self.shapes.iter().flatten().any(|it| !it.accesses.is_empty())
        {
            return Ok(());
        }
        let reason = self.shapes.iter().find_map(|it| it.as_ref().err());
        let reason = reason.map(|it| format!(" ({it})")).unwrap_or_default();
        Err(format!(
            "no statement of the workload matches a table of the schema{reason}; \
             check that the files come from the same database"
        ))
    }
}

/// A test of whether the analysis can parse a template.
pub(crate) fn syntax_check(schema: &Schema) -> impl Fn(&str) -> bool {
    let catalog = catalog::Catalog::new(schema);
    move |sql| rewrite::parse_template(&catalog, sql).is_ok()
}

/// Finds the shape of every template, and then infers the relations between the tables.
#[must_use]
pub fn analyze(input: &Input) -> Analysis {
    let catalog = catalog::Catalog::new(&input.schema);
    let templates = input.workload.templates.iter();
    let shapes: Vec<_> = templates.map(|it| statement::shape(&catalog, &it.sql)).collect();
    let relations = relations::infer(&input.schema, &shapes);
    Analysis { shapes, relations }
}
