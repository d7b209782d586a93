//! The state of the walk that reduces one statement to its shape.
//!
//! The `Walker` descends the syntax tree recursively. Like a binder, it keeps a stack of scopes
//! that say which names are visible, but a name resolves only to a term and has no type. For
//! example, `FROM orders o` adds an access, makes a term for each column of `orders`, and declares
//! those terms under `o`. A later `o.id = $1` finds the term of `id` there and equates it with that
//! of `$1`.
//!
//! This module has the scopes and the limits on the work. The methods for each part of the grammar
//! are in `statement`, `query`, `from`, `cte`, `condition` and `expression`. The parent module
//! defines terms.

use super::classes::{Classes, TermId};
use super::cte::DeclaredCte;
use super::literals::Literals;
use super::outer_joins::OuterJoins;
use super::rewrite::MaterializationHints;
use super::{Access, AccessColumn, Operation, Shape};
use crate::{ColumnDefault, Schema};
use alloc::{format, string::String, vec::Vec};
use core::mem::replace;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::limits::MAX_TABLE_REFS;

/// Bounds the work for one statement. The parser's own limits are not enough, because expanding
/// views multiplies both the work and the nesting.
const MAX_STEPS: usize = 500_000;
/// Bounds the recursion, and with it the use of the stack.
const MAX_DEPTH: usize = 128;
/// Scanning this many items of a list counts as one step. A statement could otherwise make a list
/// long and then have it scanned by each of its expressions, which takes quadratic time.
const ITEMS_PER_STEP: usize = 32;
/// The same measure for the parameters of a list, which are also copied and sorted.
const PARAMETERS_PER_STEP: usize = 4;
/// Bounds the work of planning, which searches the joins repeatedly.
const MAX_JOINS: usize = 4_096;
const TOO_COMPLEX: &str = "the statement is too complex to analyze";

/// A result whose error tells the user why a statement was not understood.
pub(super) type Result<T> = core::result::Result<T, String>;

/// A column of a table or of a query's output.
#[derive(Clone)]
pub(super) struct NamedTerm {
    pub name: String,
    pub term: TermId,
}

/// The columns of a table or a query, in order.
pub(super) type Columns = Vec<NamedTerm>;

/// An item of FROM, or a CTE.
pub(super) struct Source {
    /// The alias, or else the name of the table, view or CTE.
    pub name: String,
    pub columns: Columns,
    /// Whether a USING or NATURAL join has merged the columns into a later source, from which an
    /// unqualified name or `*` takes them.
    pub is_merged: bool,
    /// The query block whose FROM clause has the source; see `Access::block`.
    pub block: usize,
}

/// A reference from the block `inner` to a column of the block `outer`.
#[derive(Clone, Copy, PartialEq)]
struct Correlation {
    inner: usize,
    outer: usize,
}

/// The form in which a syntax tree has its parameters.
#[derive(Clone, Copy)]
pub(crate) enum Parameters<'a> {
    /// The tree comes from `rewrite`, and has this many parameters as strings such as `'$1'`.
    Placeholders(usize),
    /// The tree has the values themselves.
    Literals(&'a Literals<'a>),
}

/// The names in scope and the terms found so far in one statement.
pub(super) struct Walker<'a> {
    pub schema: &'a Schema,
    pub parameters: Parameters<'a>,
    pub materialization_hints: &'a MaterializationHints,
    pub classes: Classes,
    pub outer_joins: OuterJoins,
    /// The sources of each enclosing query, innermost last.
    pub scopes: Vec<Vec<Source>>,
    /// The visible CTEs, innermost last.
    pub ctes: Vec<DeclaredCte>,
    /// Whether a source, such as a function, has columns whose names are unknown. A name that does
    /// not resolve is then no error.
    pub has_unknown_columns: bool,
    /// The first called function that may run statements of its own.
    pub opaque_function: Option<String>,
    /// The keys of each PARTITION BY and DISTINCT ON that the current SELECT has shown so far.
    pub partitions: Vec<Vec<TermId>>,
    /// The current values of `Access::block` and `Access::subquery`.
    pub block: usize,
    pub subquery: usize,
    /// The last number that was given to a block or to a subquery.
    pub last_number: usize,
    /// The references from a subquery to a table of an enclosing block.
    correlations: Vec<Correlation>,
    steps: usize,
    depth: usize,
}

/// Analyzes one statement. A template that names no table but calls an unknown function is an
/// error, because the function may use any table. The engine's own statements have no such
/// function.
pub(crate) fn of_statement(
    schema: &Schema,
    statement: &Statement,
    parameters: Parameters<'_>,
    materialization_hints: &MaterializationHints,
) -> Result<Shape> {
    let new_walker = || Walker::new(schema, parameters, materialization_hints);
    let mut walker = new_walker();
    walker.statement(statement)?;
    while let Some(outer_joins) = walker.outer_joins.for_next_walk() {
        // All walks share the limit on the work.
        walker = Walker { outer_joins, steps: walker.steps, ..new_walker() };
        walker.statement(statement)?;
    }
    let mut shape = walker.classes.finish();
    if shape.joins.len() > MAX_JOINS {
        return Err(TOO_COMPLEX.into());
    }
    merge_correlated_blocks(&mut shape, walker.correlations);
    for access in &mut shape.accesses {
        add_generated_updates(schema, access);
    }
    if shape.accesses.is_empty()
        && matches!(parameters, Parameters::Placeholders(_))
        && let Some(name) = walker.opaque_function
    {
        return Err(format!("the tables that function `{name}` uses are unknown"));
    }
    Ok(shape)
}

/// Adds the generated columns that change with the columns that an access assigns.
fn add_generated_updates(schema: &Schema, access: &mut Access) {
    for (position, column) in schema.tables()[access.table].columns.iter().enumerate() {
        if let ColumnDefault::Generated(inputs) = &column.default
            && inputs.iter().any(|input| access.updated.contains(input))
        {
            access.updated.push(position);
        }
    }
}

/// Gives the accesses of each correlated subquery the number of the block to which it refers.
fn merge_correlated_blocks(shape: &mut Shape, mut correlations: Vec<Correlation>) {
    while let Some(Correlation { inner, outer }) = correlations.pop() {
        let of_accesses = shape.accesses.iter_mut().map(|access| &mut access.block);
        let pending = correlations.iter_mut().flat_map(|next| [&mut next.inner, &mut next.outer]);
        for block in of_accesses.chain(pending).filter(|block| **block == inner) {
            *block = outer;
        }
    }
}

/// The term of the named column. Case is ignored, as in MySQL, unless a name matches exactly.
pub(super) fn find_column(columns: &[NamedTerm], name: &str) -> Option<TermId> {
    let exact = columns.iter().find(|column| column.name == name);
    let ignoring_case = || columns.iter().find(|column| column.name.eq_ignore_ascii_case(name));
    exact.or_else(ignoring_case).map(|column| column.term)
}

/// The terms of the columns, in order.
pub(super) fn column_terms(columns: &[NamedTerm]) -> Vec<TermId> {
    columns.iter().map(|column| column.term).collect()
}

/// The error for an unknown name. `kind` is `table` or `column`.
pub(super) fn not_in_schema(kind: &str, name: &Ident) -> String {
    format!("{kind} `{}` is not in the schema", name.text)
}

impl Source {
    /// Whether a column with this qualifier may come from the source. A table of another schema is
    /// named `schema.table`, and may also be referred to as `table`.
    pub(super) fn matches(&self, qualifier: Option<&Ident>) -> bool {
        let Some(qualifier) = qualifier else { return !self.is_merged };
        let without_schema = self.name.rsplit('.').next().unwrap_or_default();
        qualifier.text.eq_ignore_ascii_case(without_schema) || qualifier.text == self.name
    }
}

impl<'a> Walker<'a> {
    fn new(
        schema: &'a Schema,
        parameters: Parameters<'a>,
        materialization_hints: &'a MaterializationHints,
    ) -> Self {
        let parameter_count = match parameters {
            Parameters::Placeholders(count) => count,
            Parameters::Literals(literals) => literals.count(),
        };
        Self {
            schema,
            parameters,
            materialization_hints,
            classes: Classes::new(parameter_count),
            outer_joins: OuterJoins::default(),
            scopes: Vec::new(),
            ctes: Vec::new(),
            has_unknown_columns: false,
            opaque_function: None,
            partitions: Vec::new(),
            block: 0,
            subquery: 0,
            last_number: 0,
            correlations: Vec::new(),
            steps: 0,
            depth: 0,
        }
    }

    /// The number of accesses found so far, which is also the position of the next one.
    pub(super) fn access_count(&self) -> usize {
        self.classes.shape.accesses.len()
    }

    /// Counts `steps` of work, and fails once the statement exceeds any limit on its complexity.
    pub(super) fn charge(&mut self, steps: usize) -> Result<()> {
        self.steps = self.steps.saturating_add(steps);
        let is_over_limit = self.steps > MAX_STEPS
            || self.depth > MAX_DEPTH
            || self.access_count() > MAX_TABLE_REFS;
        if is_over_limit { Err(TOO_COMPLEX.into()) } else { Ok(()) }
    }

    /// Counts the work of scanning a list of this many items.
    pub(super) fn charge_scan(&mut self, items: usize) -> Result<()> {
        self.charge(items / ITEMS_PER_STEP)
    }

    /// Counts the work of searching the names in scope and the correlations, `count` times.
    pub(super) fn charge_lookups(&mut self, count: usize) -> Result<()> {
        let columns: usize = self.scopes.iter().flatten().map(|source| source.columns.len()).sum();
        self.charge_scan(count.saturating_mul(columns + self.correlations.len()))
    }

    /// Counts the work of one use of a term, which may copy all the parameters of a long list.
    pub(super) fn charge_use(&mut self, term: TermId) -> Result<()> {
        self.charge(self.classes.terms[term].parameters.len() / PARAMETERS_PER_STEP)
    }

    /// Whether the current query can refer to a table of its own or of an enclosing query.
    pub(super) fn sees_tables(&self) -> bool {
        self.scopes.iter().any(|scope| !scope.is_empty())
    }

    /// Runs `walk` one level deeper, so that the limit on depth bounds the recursion.
    pub(super) fn nested<T>(&mut self, walk: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.charge(1)?;
        self.depth += 1;
        let result = walk(self);
        self.depth -= 1;
        result
    }

    /// Runs `walk` in a new scope, and afterwards drops the sources and CTEs that it declared.
    pub(super) fn scoped<T>(&mut self, walk: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let outer_ctes = self.ctes.len();
        self.scopes.push(Vec::new());
        let result = self.nested(walk);
        self.scopes.pop();
        self.ctes.truncate(outer_ctes);
        result
    }

    /// Keeps the conditions that `walk` finds from filtering the accesses found so far. For
    /// example, the condition of a LEFT JOIN removes no row of the left table.
    pub(super) fn preserving_rows<T>(&mut self, walk: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.classes.first_filtered;
        self.classes.first_filtered = self.access_count();
        let result = walk(self);
        self.classes.first_filtered = outer;
        result
    }

    /// Begins a query block, and returns the number of the previous one.
    pub(super) fn begin_block(&mut self) -> usize {
        self.last_number += 1;
        replace(&mut self.block, self.last_number)
    }

    /// Whether a block that was begun after `last_outer_block` refers to that or an earlier one.
    pub(super) fn is_correlated_after(&self, last_outer_block: usize) -> bool {
        self.correlations.iter().any(|Correlation { inner, outer }| {
            *inner > last_outer_block && *outer <= last_outer_block
        })
    }

    /// Makes `columns` visible in the innermost scope, under the table name or alias `name`.
    pub(super) fn declare(&mut self, name: &str, columns: Columns) {
        if let Some(scope) = self.scopes.last_mut() {
            scope.push(Source { name: name.into(), columns, is_merged: false, block: self.block });
        }
    }

    /// The sources of the innermost scope.
    pub(super) fn sources(&self) -> &[Source] {
        self.scopes.last().map_or_default(Vec::as_slice)
    }

    /// The source and the term of a column name, searching from the innermost query outwards.
    pub(super) fn lookup(
        &self,
        qualifier: Option<&Ident>,
        name: &str,
    ) -> Option<(&Source, TermId)> {
        let sources = self.scopes.iter().rev().flatten();
        let mut matching = sources.filter(|source| source.matches(qualifier));
        matching.find_map(|source| Some((source, find_column(&source.columns, name)?)))
    }

    /// The term of a column that an expression uses. A column of an enclosing query makes the
    /// current one a correlated subquery.
    pub(super) fn resolve(&mut self, qualifier: Option<&Ident>, name: &str) -> Option<TermId> {
        let (source, term) = self.lookup(qualifier, name)?;
        let correlation = Correlation { inner: self.block, outer: source.block };
        if correlation.inner != correlation.outer && !self.correlations.contains(&correlation) {
            self.correlations.push(correlation);
        }
        Some(term)
    }

    /// Adds an access to the named table, and returns a new term for each of its columns.
    pub(super) fn access(&mut self, name: &Ident, operation: Operation) -> Result<Columns> {
        let table = self.schema.table(&name.text).ok_or_else(|| not_in_schema("table", name))?;
        let access = self.access_count();
        self.classes.shape.accesses.push(Access {
            table,
            operation,
            block: self.block,
            subquery: self.subquery,
            ..Access::default()
        });
        let definitions = self.schema.tables()[table].columns.iter();
        let columns = definitions.enumerate().map(|(column, definition)| NamedTerm {
            name: definition.name.clone(),
            term: self.classes.add_column(AccessColumn { access, column }),
        });
        Ok(columns.collect())
    }
}
