//! Defines the `Walker`, which reduces a statement to its shape, and walks INSERT, UPDATE and
//! DELETE.
//!
//! A write is described in the same terms as a query. An INSERT equates each column with the value
//! that it receives, so `INSERT INTO t (a) VALUES ($1)` binds `a` just as `WHERE a = $1` would. The
//! modules `query`, `condition` and `expression` hold the walker's other methods.

use super::catalog::Catalog;
use super::classes::{Classes, TermId};
use super::{Access, Binding, Operation, Shape, rewrite};
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::parse::ast::{ExprKind, Ident};
use shardlab_sql::parse::statement::{ConflictTarget, Insert, OnConflictClause, Statement};

/// Bounds the work for one statement. The parser's own limits are not enough, because expanding
/// views multiplies both the work and the nesting.
const MAX_STEPS: usize = 500_000;
const MAX_DEPTH: usize = 128;

/// A result whose error tells the user why a statement was not understood.
pub(super) type Result<T> = core::result::Result<T, String>;
/// The columns of a table or a query, in order, each with its name and its term.
pub(super) type Columns = Vec<(String, TermId)>;

/// An item of FROM, or a CTE.
#[derive(Clone, Default)]
pub(super) struct Source {
    pub name: String,
    pub columns: Columns,
}

/// The state of the walk over one statement: the names in scope and the terms found so far.
pub(super) struct Walker<'a> {
    pub catalog: &'a Catalog<'a>,
    pub classes: Classes,
    /// The sources of each enclosing query, innermost last.
    pub scopes: Vec<Vec<Source>>,
    pub ctes: Vec<Source>,
    /// Whether a source, such as a function, has columns whose names are unknown.
    pub has_unknown_columns: bool,
    /// A called function that may run statements of its own.
    pub opaque_function: Option<String>,
    steps: usize,
    depth: usize,
}

/// Analyzes one template. A statement that names no table but calls an unknown function is an
/// error, because the function may use any table.
pub(super) fn shape(catalog: &Catalog<'_>, sql: &str) -> Result<Shape> {
    let (statement, parameters) = rewrite::parse_template(catalog, sql)?;
    let mut walker = Walker {
        catalog,
        classes: Classes::new(parameters),
        scopes: Vec::new(),
        ctes: Vec::new(),
        has_unknown_columns: false,
        opaque_function: None,
        steps: 0,
        depth: 0,
    };
    walker.statement(&statement)?;
    let shape = walker.classes.finish();
    match walker.opaque_function.filter(|_| shape.accesses.is_empty()) {
        Some(name) => Err(format!("the tables that function `{name}` uses are unknown")),
        None => Ok(shape),
    }
}

pub(super) fn find_column(columns: &Columns, name: &str) -> Option<TermId> {
    let exact = columns.iter().find(|it| it.0 == name);
    exact.or_else(|| columns.iter().find(|it| it.0.eq_ignore_ascii_case(name))).map(|it| it.1)
}

pub(super) fn not_in_schema(kind: &str, name: &Ident) -> String {
    format!("{kind} `{}` is not in the schema", name.text)
}

fn target_column(columns: &Columns, name: &Ident) -> Result<TermId> {
    find_column(columns, &name.text).ok_or_else(|| not_in_schema("column", name))
}

impl Walker<'_> {
    /// Counts `steps` of work, and fails once the statement exceeds any limit on its complexity.
    pub(super) fn charge(&mut self, steps: usize) -> Result<()> {
        self.steps += steps;
        let is_over = self.steps > MAX_STEPS
            || self.depth > MAX_DEPTH
            || self.classes.shape.accesses.len() > shardlab_sql::limits::MAX_TABLE_REFS;
        if is_over { Err("the statement is too complex to analyze".into()) } else { Ok(()) }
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
        let ctes = self.ctes.len();
        self.scopes.push(Vec::new());
        let result = self.nested(walk);
        self.scopes.pop();
        self.ctes.truncate(ctes);
        result
    }

    /// Keeps the conditions that `walk` finds from filtering the accesses found so far.
    pub(super) fn preserving_rows<T>(&mut self, walk: impl FnOnce(&mut Self) -> T) -> T {
        let outer =
            core::mem::replace(&mut self.classes.first_filtered, self.classes.shape.accesses.len());
        let result = walk(self);
        self.classes.first_filtered = outer;
        result
    }

    /// Makes `columns` visible in the innermost scope, under the table name or alias `name`.
    pub(super) fn declare(&mut self, name: &str, columns: Columns) {
        if let Some(scope) = self.scopes.last_mut() {
            scope.push(Source { name: name.into(), columns });
        }
    }

    /// Adds an access to the named table, and returns a new term for each of its columns.
    pub(super) fn access(&mut self, name: &Ident, operation: Operation) -> Result<Columns> {
        let table = self.catalog.table(&name.text).ok_or_else(|| not_in_schema("table", name))?;
        let access = self.classes.shape.accesses.len();
        self.classes.shape.accesses.push(Access { table, operation, ..Access::default() });
        let columns = self.catalog.schema.tables[table].columns.iter().zip(0..);
        Ok(columns
            .map(|(it, column)| (it.name.clone(), self.classes.add_column(access, column)))
            .collect())
    }

    pub(super) fn statement(&mut self, statement: &Statement) -> Result<Columns> {
        match statement {
            Statement::Query(query) => self.query(query),
            _ => self.scoped(|walker| walker.write(statement)),
        }
    }

    fn write(&mut self, statement: &Statement) -> Result<Columns> {
        self.with(statement.ctes())?;
        let (operation, table, alias, from, filter, returning) = match statement {
            Statement::Insert(insert) => return self.insert(insert),
            Statement::Update(it) => {
                (Operation::Update, &it.table, &it.alias, &it.from, &it.filter, &it.returning)
            }
            Statement::Delete(it) => {
                (Operation::Delete, &it.table, &it.alias, &it.using, &it.filter, &it.returning)
            }
            _ => return Err("only SELECT, INSERT, UPDATE and DELETE are analyzed".into()),
        };
        let columns = self.access(table, operation)?;
        self.declare(&alias.as_ref().unwrap_or(table).text, columns.clone());
        from.iter().try_for_each(|it| self.joined_tables(it))?;
        filter.iter().try_for_each(|it| self.filter(it))?;
        if let Statement::Update(update) = statement {
            for (name, value) in &update.assignments {
                let (column, value) = (target_column(&columns, name)?, self.term(value)?);
                self.classes.associate(column, value);
                self.classes.assignments.push((column, value));
            }
        }
        self.select_list(returning)
    }

    fn insert(&mut self, insert: &Insert) -> Result<Columns> {
        let columns = self.access(&insert.table, Operation::Insert)?;
        let values = insert.rows.as_ref().map_or(Ok(Vec::new()), |it| self.query(it))?;
        let targets: Vec<TermId> = match &insert.columns[..] {
            [] => columns.iter().map(|it| it.1).collect(),
            names => names.iter().map(|it| target_column(&columns, it)).collect::<Result<_>>()?,
        };
        // A column without a given value gets its default, which counts as a constant.
        for (_, column) in &columns {
            let given = targets.iter().zip(&values).find(|it| it.0 == column);
            let value = given.map_or_else(|| self.classes.add(Binding::Constant), |(_, it)| it.1);
            self.classes.equate(*column, value);
        }
        self.declare(&insert.alias.as_ref().unwrap_or(&insert.table).text, columns.clone());
        if let Some(clause) = &insert.on_conflict {
            self.on_conflict(clause, &columns)?;
        }
        self.select_list(&insert.returning)
    }

    fn on_conflict(&mut self, clause: &OnConflictClause, columns: &Columns) -> Result<()> {
        let Some((assignments, filter)) = &clause.do_update else { return Ok(()) };
        for (name, value) in assignments {
            let (column, value) = (target_column(columns, name)?, self.term(value)?);
            self.classes.associate(column, value);
            if column != value && !self.is_arbiter(&clause.target, column) {
                self.classes.mark(column, |it| &mut it.updated);
            }
        }
        self.terms(filter).map(drop)
    }

    /// Whether the old and the new row agree on a column because they conflict on it.
    fn is_arbiter(&self, target: &ConflictTarget, term: TermId) -> bool {
        let Some((table, column)) = self.classes.origin(term) else { return false };
        let table = &self.catalog.schema.tables[table];
        let column = &table.columns[column].name;
        let mut indexes = table.indexes.iter().filter(|it| it.columns.contains(column));
        match target {
            ConflictTarget::Keys(keys) => keys.iter().any(
                |key| matches!(&key.kind, ExprKind::Column { name, .. } if name.text == *column),
            ),
            ConflictTarget::Constraint(name) => indexes.any(|it| it.name == name.text),
            ConflictTarget::AnyUniqueKey(_) => indexes.any(|it| it.is_unique),
        }
    }
}
