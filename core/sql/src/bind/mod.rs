//! From what was written to what is meant: every name finds its column, table, view or function.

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

/// Gives meaning to the names of one statement.
#[derive(Debug)]
pub struct Binder<'c> {
    catalog: &'c Catalog,
    dialect: Dialect,
    /// What is known of each column of the statement.
    pub columns: Vec<Known>,
    /// How many tables were named.
    tables: usize,
    /// How often rows were compared.
    rows: usize,
    /// How many views are open in each other.
    depth: u16,
    /// How many recursive queries there are.
    recursive: u32,
    /// How many queries of the catalog's WITH can be named here.
    given: usize,
    /// The rows are for a table, which says what they become.
    pub writes: bool,
}

/// A query whose names are known.
#[derive(Clone, Debug)]
pub struct Bound {
    /// What it asks for.
    pub plan: Plan,
    /// The names of its columns.
    pub names: Vec<String>,
}

/// Queries that have names here: those of one WITH up to some place, and those round it.
#[derive(Clone, Copy, Debug)]
struct With<'w> {
    named: &'w [Named],
    /// The recursive query that is being read here.
    own: Option<&'w Own>,
    up: Option<&'w Self>,
}

impl<'c> Binder<'c> {
    /// Knows the tables of a catalog.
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

    /// What a query asks for.
    pub fn bind(&mut self, query: &Query) -> Outcome<Bound> {
        self.query(query, &Scope::default(), None)
    }

    /// Counts a table, a view or a query that is named.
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

    /// What a query gives to another one is a text, unless it has a type by then.
    fn settle(&mut self, plan: &Plan) {
        for id in plan.columns.iter().filter(|_| !self.dialect.is_sqlite()) {
            self.columns[*id as usize].kind.get_or_insert(Type::Text);
        }
    }

    /// The rows of a table, each with its number as the last column.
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

    /// An expression over rows that a statement changes or checks.
    pub fn over(&mut self, expr: &Expr, scope: &Scope<'_>) -> Outcome<PlanExpr> {
        self.expression(expr, scope, None, &mut Calls::none("here"))
    }

    /// A condition over such rows.
    pub fn condition(&mut self, expr: &Expr, scope: &Scope<'_>) -> Outcome<PlanExpr> {
        let condition = self.over(expr, scope)?;
        self.needs_truth(&condition, expr.span)?;
        Ok(condition)
    }

    /// An expression that names no column, as the value that it is.
    pub fn value(&mut self, expr: &Expr) -> Outcome<Value> {
        let bound = self.expression(expr, &Scope::default(), None, &mut Calls::none("here"))?;
        let value = plain(&bound, &[]).and_then(|code| constant(&code, self.dialect));
        value.map_err(|_| Problem::at(expr.span, "a fixed value is expected here"))
    }

    fn column(&mut self, known: Known) -> ColumnId {
        self.columns.push(known);
        self.columns.len() as ColumnId - 1
    }

    /// A new column for the value of an expression.
    fn made(&mut self, name: &str, expr: &PlanExpr) -> ColumnId {
        let kind = self.kind(expr);
        self.column(Known { name: name.into(), kind, source: None })
    }

    fn no_table(&self, name: &Name) -> Problem {
        let problem = Problem::at(name.span, format!("there is no table {}", name.text));
        problem.meant(nearest(&name.text, self.catalog.names()))
    }
}
