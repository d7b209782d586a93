//! Binds subqueries that yield a row of several values.

use super::{Binder, CteScope, Scope};
use crate::error::Span;
use crate::optimizer::push_down_filters;
use crate::parse::ast::Query;
use crate::plan::{ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan};
use crate::{SqlError, SqlResult, SqlState};
use alloc::format;
use alloc::vec::Vec;

/// Whether `plan`, whose own columns start at `first_column`, refers to an outer query.
pub(super) fn is_correlated(plan: &LogicalPlan, first_column: ColumnId) -> bool {
    ColumnSet::from_plan(plan).iter().any(|id| id < first_column)
}

pub(super) fn select_columns(plan: LogicalPlan, columns: Vec<ColumnId>) -> LogicalPlan {
    if plan.columns == columns {
        return plan;
    }
    let exprs = columns.iter().copied().map(Expr::Column).collect();
    LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns }
}

impl Binder<'_> {
    pub(super) fn bind_row_subquery(
        &mut self,
        query: &Query,
        width: usize,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<LogicalPlan> {
        let plan = self.bind_query(query, scope, ctes)?.plan;
        if plan.columns.len() != width {
            let message =
                format!("subquery must return {width} columns, found {}", plan.columns.len());
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        }
        self.resolve_unknown_types(&plan);
        Ok(push_down_filters(plan, Vec::new()))
    }
}
