//! Binds the targets of UPDATE and DELETE, RETURNING, and ON CONFLICT DO UPDATE.

use super::expression::Calls;
use super::scope::{How, Visible};
use super::source::{inner, no_name_twice};
use super::{Binder, Scope};
use crate::catalog::Table;
use crate::dialect::Dialect;
use crate::parse::ast::{Expr, From, Item, Name};
use crate::plan::{ColumnId, Expr as Planned, Known, Operation, Plan, PlanExpr};
use crate::problem::{Outcome, Span};
use crate::value::Row;
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// A projection over materialized rows, executed as a separate query.
#[derive(Clone, Debug)]
pub struct Over {
    given: Vec<ColumnId>,
    exprs: Vec<PlanExpr>,
    columns: Vec<ColumnId>,
    /// Output column names.
    pub names: Vec<String>,
    /// Indexed by `ColumnId`.
    pub known: Vec<Known>,
}

impl Over {
    /// Plans the projection over `rows`.
    #[must_use]
    pub fn plan(&self, rows: &[Row]) -> Plan {
        let row = |row: &Row| row.iter().map(|value| Planned::Literal(value.clone())).collect();
        let rows = rows.iter().map(row).collect();
        let given = Plan { operation: Operation::Values(rows), columns: self.given.clone() };
        let operation = Operation::Project(given.into(), self.exprs.clone());
        Plan { operation, columns: self.columns.clone() }
    }

    fn new(
        mut known: Vec<Known>,
        given: Vec<ColumnId>,
        exprs: Vec<PlanExpr>,
        names: Vec<String>,
    ) -> Self {
        let mut columns = Vec::with_capacity(exprs.len());
        for (expr, name) in exprs.iter().zip(&names) {
            columns.push(if let Planned::Column(id) = expr {
                *id
            } else {
                known.push(Known { name: name.clone(), kind: None, source: None });
                known.len() as ColumnId - 1
            });
        }
        Self { given, exprs, columns, names, known }
    }
}

impl Binder<'_> {
    /// Plans a scan of the target table, with row IDs, cross-joined with the FROM or USING list.
    pub fn target(
        &mut self,
        table: &Rc<Table>,
        alias: Option<&Name>,
        others: &[From],
    ) -> Outcome<(Plan, Scope<'static>)> {
        let plan = self.scan(table)?;
        let mut scope = Scope::table(table, alias, &plan.columns);
        if others.is_empty() {
            return Ok((plan, scope));
        }
        let (more, mut seen) = self.from(others, &Scope::default(), None)?;
        scope.sources.append(&mut seen);
        no_name_twice(&scope.sources, others)?;
        Ok((inner(vec![plan, more], Vec::new()), scope))
    }

    /// Returns `None` if there is no RETURNING clause.
    pub fn returning(
        &mut self,
        scope: &Scope<'_>,
        given: &[ColumnId],
        items: &[Item],
    ) -> Outcome<Option<Rc<Over>>> {
        if items.is_empty() {
            return Ok(None);
        }
        let mut calls = Calls::none("in RETURNING");
        let (outputs, names) = self.items(items, scope, None, &mut calls, Span::default())?;
        let exprs = outputs.into_iter().map(|(expr, _)| expr).collect();
        Ok(Some(Rc::new(Over::new(self.columns.clone(), given.to_vec(), exprs, names))))
    }

    /// The input is the existing row, its row ID, then the `excluded` row. The output is the
    /// assigned values, then the result of `filter`, if any.
    pub fn merging(
        mut self,
        table: &Rc<Table>,
        alias: Option<&Name>,
        set: &[Cow<'_, Expr>],
        filter: Option<&Expr>,
    ) -> Outcome<Over> {
        let mut given = self.scan(table)?.columns;
        let mut scope = Scope::table(table, alias, &given);
        let mut new = self.scan(table)?.columns;
        new.pop();
        let names = table.columns.iter().map(|it| it.name.as_str());
        let mut excluded = Visible::new(Some("excluded".into()), names, &new);
        if self.dialect == Dialect::Sqlite {
            // Unqualified names refer to the existing row.
            excluded.columns.iter_mut().for_each(|it| it.how = How::Qualified);
        }
        scope.sources.push(excluded);
        given.append(&mut new);
        let mut exprs = Vec::with_capacity(set.len() + 1);
        for expr in set {
            let calls = &mut Calls::none("in DO UPDATE");
            exprs.push(self.expression(expr, &scope, None, calls)?);
        }
        if let Some(filter) = filter {
            let calls = &mut Calls::none("in DO UPDATE");
            let condition = self.expression(filter, &scope, None, calls)?;
            self.needs_truth(&condition, filter.span)?;
            exprs.push(Planned::IsTruth(condition.into(), true, false));
        }
        let names = vec![String::new(); exprs.len()];
        Ok(Over::new(self.columns, given, exprs, names))
    }
}
