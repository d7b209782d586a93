//! Binds the parts of INSERT, UPDATE and DELETE that are not queries: the target table, RETURNING
//! and ON CONFLICT DO UPDATE. The gateway assembles the statements themselves.
//!
//! The last two clauses apply to rows that the gateway already holds, so they become a
//! [`RowProjection`] instead of a plan with a scan.

use super::call_collector::{CallCollector, ScalarContext};
use super::from_clause::{BoundFrom, check_unique_aliases, inner_join};
use super::scope::{ColumnVisibility, ScopeRelation};
use super::select::SelectList;
use super::{Binder, Scope};
use crate::catalog::Table;
use crate::executor::PhysicalExpr;
use crate::optimizer::{compile_scalar, is_volatile};
use crate::plan::size::{columns_bytes, expr_bytes};
use crate::plan::{
    ColumnId, ColumnInfo, ColumnSet, Expr as BoundExpr, LogicalOp, LogicalPlan, PlanExpr,
    WhenClause,
};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{Expr, Ident, SelectItem, TableWithJoins};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Dialect, Row, SqlResult, Type};

/// The rows that an UPDATE or DELETE reads, and the names that its clauses can refer to.
#[derive(Debug)]
pub struct DmlTarget {
    pub plan: LogicalPlan,
    pub scope: Scope<'static>,
}

/// Expressions over rows that are already known. They are compiled for single rows if possible, and
/// otherwise planned as a query over VALUES.
#[derive(Clone, Debug)]
pub struct RowProjection {
    input_columns: Vec<ColumnId>,
    exprs: Vec<PlanExpr>,
    output_columns: Vec<ColumnId>,
    pub output_names: Vec<String>,
    /// Set only for RETURNING.
    pub output_types: Vec<Type>,
    /// Indexed by `ColumnId`.
    pub column_info: Vec<ColumnInfo>,
}

impl RowProjection {
    /// Compiles the projection for evaluation on one row. Fails if it has a subquery.
    pub fn compile(&self) -> SqlResult<Vec<PhysicalExpr>> {
        self.exprs.iter().map(|expr| compile_scalar(expr, &self.input_columns)).collect()
    }

    /// Whether an assignment reads the target of an earlier one. MySQL would use the new value.
    pub fn reads_assigned_column(&self, targets: &[usize]) -> bool {
        let targets: Vec<ColumnId> =
            targets.iter().map(|position| self.input_columns[*position]).collect();
        let reads_earlier_target =
            |index: usize| ColumnSet::from_expr(&self.exprs[index]).contains_any(&targets[..index]);
        (0..targets.len()).any(reads_earlier_target)
    }

    /// The memory that the projection takes (see `plan::size`).
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        columns_bytes(&self.column_info) + self.exprs.iter().map(expr_bytes).sum::<u64>()
    }

    /// Plans the projection over `rows`.
    #[must_use]
    pub fn plan(&self, rows: &[Row]) -> LogicalPlan {
        let row = |row: &Row| row.iter().map(|value| BoundExpr::Literal(value.clone())).collect();
        let rows = rows.iter().map(row).collect();
        let input =
            LogicalPlan { operation: LogicalOp::Values(rows), columns: self.input_columns.clone() };
        let operation = LogicalOp::Project(input.into(), self.exprs.clone());
        LogicalPlan { operation, columns: self.output_columns.clone() }
    }

    fn new(
        mut column_info: Vec<ColumnInfo>,
        input_columns: Vec<ColumnId>,
        exprs: Vec<PlanExpr>,
        output_names: Vec<String>,
    ) -> Self {
        let mut output_columns = Vec::with_capacity(exprs.len());
        for (expr, name) in exprs.iter().zip(&output_names) {
            output_columns.push(if let BoundExpr::Column(id) = expr {
                *id
            } else {
                column_info.push(ColumnInfo { name: name.clone(), data_type: None, source: None });
                column_info.len() as ColumnId - 1
            });
        }
        Self {
            input_columns,
            exprs,
            output_columns,
            output_names,
            output_types: Vec::new(),
            column_info,
        }
    }
}

impl Binder<'_> {
    /// Plans a scan of the target table, with row IDs, cross-joined with the FROM or USING list.
    pub fn bind_dml_target(
        &mut self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        from: &[TableWithJoins],
    ) -> SqlResult<DmlTarget> {
        let plan = self.bind_scan(table)?;
        let mut scope = Scope::for_table(table, alias, &plan.columns);
        if from.is_empty() {
            return Ok(DmlTarget { plan, scope });
        }
        let BoundFrom { plan: from_plan, mut relations } =
            self.bind_from(from, &Scope::default(), /* ctes */ None)?;
        scope.relations.append(&mut relations);
        check_unique_aliases(&scope.relations, from)?;
        Ok(DmlTarget { plan: inner_join(vec![plan, from_plan], /* on */ Vec::new()), scope })
    }

    /// Returns `None` if there is no RETURNING clause.
    pub fn bind_returning(
        &mut self,
        scope: &Scope<'_>,
        input_columns: &[ColumnId],
        items: &[SelectItem],
    ) -> SqlResult<Option<Rc<RowProjection>>> {
        if items.is_empty() {
            return Ok(None);
        }
        // Aggregate and window calls are errors here.
        let mut calls = CallCollector::forbidden(ScalarContext::Returning);
        let SelectList { outputs, names } = self.bind_select_items(
            items,
            scope,
            /* ctes */ None,
            &mut calls,
            Span::default(),
        )?;
        let output_types = outputs
            .iter()
            .map(|output| self.infer_type(&output.expr).unwrap_or(Type::Text))
            .collect();
        let exprs = outputs.into_iter().map(|output| output.expr).collect();
        let projection =
            RowProjection::new(self.columns.clone(), input_columns.to_vec(), exprs, names);
        Ok(Some(Rc::new(RowProjection { output_types, ..projection })))
    }

    /// Binds ON CONFLICT DO UPDATE. The input is the existing row, its row ID, then the row that
    /// was to be inserted, which is called `excluded` unless MySQL's `new_row_name` is given. The
    /// output is the values for the columns at `positions`, then the result of `filter`, if any.
    pub fn bind_do_update(
        mut self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        positions: &[usize],
        assignments: &[Cow<'_, Expr>],
        filter: Option<&Expr>,
        new_row_name: Option<&Ident>,
    ) -> SqlResult<RowProjection> {
        let mut input_columns = self.bind_scan(table)?.columns;
        let mut scope = Scope::for_table(table, alias, &input_columns);
        let mut excluded_columns = self.bind_scan(table)?.columns;
        // A scan's last column is the row ID, which the `excluded` row lacks.
        excluded_columns.pop();
        let names = table.columns.iter().map(|column| column.name.as_str());
        let mut excluded = ScopeRelation::new(
            Some(new_row_name.map_or("excluded", |name| &name.text).into()),
            names,
            &excluded_columns,
        );
        if self.dialect == Dialect::Sqlite || new_row_name.is_some() {
            // Unqualified names refer to the existing row.
            excluded
                .columns
                .iter_mut()
                .for_each(|column| column.visibility = ColumnVisibility::QualifiedOnly);
        }
        scope.relations.push(excluded);
        input_columns.append(&mut excluded_columns);
        let mut exprs = Vec::with_capacity(assignments.len() + 1);
        for (expr, position) in assignments.iter().zip(positions) {
            let calls = &mut CallCollector::forbidden(ScalarContext::DoUpdate);
            let value = self.bind_expr(expr, &scope, /* ctes */ None, calls)?;
            self.check_assignment(&value, &table.columns[*position], expr.span)?;
            exprs.push(match filter {
                Some(filter) => self.guard_assignment(value, filter, &scope)?,
                None => value,
            });
        }
        if let Some(filter) = filter {
            let calls = &mut CallCollector::forbidden(ScalarContext::DoUpdate);
            let condition = self.bind_condition(filter, &scope, /* ctes */ None, calls)?;
            exprs.push(BoundExpr::IsTruth {
                operand: condition.into(),
                truth: true,
                negated: false,
            });
        }
        let names = vec![String::new(); exprs.len()];
        Ok(RowProjection::new(self.columns, input_columns, exprs, names))
    }

    /// Wraps a value of DO UPDATE in `CASE WHEN filter`, so that `SET n = 1 / t.n WHERE t.n <> 0`
    /// does not fail on the rows that it skips.
    fn guard_assignment(
        &mut self,
        value: PlanExpr,
        filter: &Expr,
        scope: &Scope<'_>,
    ) -> SqlResult<PlanExpr> {
        if matches!(value, BoundExpr::Literal(_) | BoundExpr::Column(_)) {
            return Ok(value);
        }
        // Each copy of the filter is bound anew, so that its subqueries have their own column IDs.
        let calls = &mut CallCollector::forbidden(ScalarContext::DoUpdate);
        let when = self.bind_condition(filter, scope, /* ctes */ None, calls)?;
        // Copies of a volatile filter could disagree, which would assign NULL.
        if is_volatile(&when) {
            self.reject_volatile_copy("the WHERE clause of DO UPDATE", filter.span)?;
        }
        let arms = vec![WhenClause { when, then: value }];
        Ok(BoundExpr::Case { operand: None, arms, otherwise: None })
    }
}
