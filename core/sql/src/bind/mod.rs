//! The binder: resolves names, checks types and turns a syntax tree into a logical plan.

mod adapt;
mod change;
mod expression;
mod group;
mod number;
mod query;
mod recursive;
mod rows;
mod scope;
mod select;
mod source;
mod time;
mod window;

pub use change::Over;
pub use scope::Scope;

use super::catalog::{Catalog, Table};
use super::dialect::Dialect;
use super::limit;
use super::parse::ast::{Expr, Name, Named, Query};
use super::plan::{ColumnId, Known, Operation, Plan, PlanExpr};
use super::problem::{Outcome, Problem};
use super::rule::plain;
use super::step::constant;
use super::value::{Type, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use expression::Calls;
use recursive::Own;
use shardlab_base::text::nearest;

/// Binds one statement.
#[derive(Debug)]
pub struct Binder<'c> {
    catalog: &'c Catalog,
    dialect: Dialect,
    /// Column metadata, indexed by `ColumnId`.
    pub columns: Vec<Known>,
    tables: usize,
    rows: usize,
    /// Nesting depth of view and CTE expansion.
    depth: u16,
    recursive: u32,
    /// Length of the prefix of `Catalog::statement_ctes` that is in scope.
    given: usize,
    /// Leaves string literals in VALUES untyped, for the target columns to coerce.
    pub writes: bool,
}

#[derive(Clone, Debug)]
pub struct Bound {
    pub plan: Plan,
    /// Output column names.
    pub names: Vec<String>,
}

/// The visible CTEs of one WITH clause, linked to the enclosing clauses.
#[derive(Clone, Copy, Debug)]
struct With<'w> {
    named: &'w [Named],
    /// The recursive CTE being bound.
    own: Option<&'w Own>,
    up: Option<&'w Self>,
}

impl<'c> Binder<'c> {
    #[must_use]
    pub fn new(catalog: &'c Catalog, dialect: Dialect) -> Self {
        let given = catalog.with.len();
        Self {
            catalog,
            dialect,
            columns: Vec::new(),
            tables: 0,
            rows: 0,
            depth: 0,
            recursive: 0,
            given,
            writes: false,
        }
    }

    pub fn bind(&mut self, query: &Query) -> Outcome<Bound> {
        self.query(query, &Scope::default(), None)
    }

    /// Counts a reference to a table, view or CTE against `MAX_TABLE_REFS`.
    fn count(&mut self) -> Outcome<()> {
        self.tables += 1;
        if self.tables > limit::TABLES {
            let message = format!(
                "a statement names more than {} tables, those of views counted",
                limit::TABLES
            );
            return Err(Problem::new(message));
        }
        Ok(())
    }

    /// Resolves untyped subquery outputs to TEXT, as PostgreSQL does.
    fn settle(&mut self, plan: &Plan) {
        for id in plan.columns.iter().filter(|_| !self.dialect.is_sqlite()) {
            self.columns[*id as usize].kind.get_or_insert(Type::Text);
        }
    }

    /// Plans a table scan, with the row ID as the last column.
    pub fn scan(&mut self, table: &Rc<Table>) -> Outcome<Plan> {
        self.count()?;
        let first = self.columns.len() as ColumnId;
        let mut columns = Vec::with_capacity(table.columns.len() + 1);
        let kinds = table.columns.iter().map(|it| (it.name.as_str(), it.kind));
        for (at, (name, kind)) in kinds.chain([("rowid", Type::BigInt)]).enumerate() {
            let source = Some((Rc::clone(table), at, first));
            let name = format!("{}.{name}", table.name);
            columns.push(self.column(Known { name, kind: Some(kind), source }));
        }
        Ok(Plan { operation: Operation::Scan(Rc::clone(table)), columns })
    }

    /// Binds an expression in which aggregates and window functions are not allowed.
    pub fn over(&mut self, expr: &Expr, scope: &Scope<'_>) -> Outcome<PlanExpr> {
        self.expression(expr, scope, None, &mut Calls::none("here"))
    }

    pub fn condition(&mut self, expr: &Expr, scope: &Scope<'_>) -> Outcome<PlanExpr> {
        let condition = self.over(expr, scope)?;
        self.needs_truth(&condition, expr.span)?;
        Ok(condition)
    }

    /// Binds and evaluates an expression without column references.
    pub fn value(&mut self, expr: &Expr) -> Outcome<Value> {
        let bound = self.expression(expr, &Scope::default(), None, &mut Calls::none("here"))?;
        let value = plain(&bound, &[]).and_then(|code| constant(&code, self.dialect));
        value.map_err(|_| Problem::at(expr.span, "a fixed value is expected here"))
    }

    fn column(&mut self, known: Known) -> ColumnId {
        self.columns.push(known);
        self.columns.len() as ColumnId - 1
    }

    fn made(&mut self, name: &str, expr: &PlanExpr) -> ColumnId {
        let kind = self.kind(expr);
        self.column(Known { name: name.into(), kind, source: None })
    }

    fn no_table(&self, name: &Name) -> Problem {
        let problem = Problem::at(name.span, format!("there is no table {}", name.text));
        problem.meant(nearest(&name.text, self.catalog.names()))
    }
}
