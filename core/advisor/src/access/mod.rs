//! Finds the tables, filters and joins of each statement. Tables and columns are positions.

use crate::model::*;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub struct Analysis {
    /// For each template, its shape or the reason why it was not understood.
    pub shapes: Vec<Result<Shape, String>>,
    /// Declared and inferred.
    pub relations: Vec<Relation>,
}

#[derive(Clone, Debug, Default)]
pub struct Shape {
    /// One for each table reference, including those in subqueries, CTEs and views.
    pub accesses: Vec<Access>,
    /// The sets of columns that the statement equates, and what it equates each with.
    pub classes: Vec<Binding>,
    /// For each parameter, the table and column that it is compared with or assigned to.
    pub parameters: Vec<Option<(usize, usize)>>,
}

#[derive(Clone, Debug)]
pub struct Access {
    pub table: usize,
    pub operation: Operation,
    /// Filtered, joined or inserted columns, each with an index into `Shape::classes`.
    pub equalities: Vec<(usize, usize)>,
    /// Columns compared by `<`, `>` or BETWEEN.
    pub ranges: Vec<usize>,
    /// Columns that UPDATE or DO UPDATE may change.
    pub updated: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Read,
    Insert,
    Update,
    Delete,
}

/// Parameters are positions in `Call::arguments`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Binding {
    /// Only joined.
    Free,
    /// One value that is not a parameter, such as a default or `now()`.
    Constant,
    Parameter(usize),
    /// An IN list, alternatives under OR, or the rows of an INSERT.
    List(Vec<usize>),
    /// The elements of an array parameter.
    Array(usize),
}

pub fn analyze(_input: &Input) -> Analysis {
    todo!()
}
