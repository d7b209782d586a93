//! Binds the expressions in table, index and view definitions.

use super::from_clause::{apply_column_aliases, split_conjuncts};
use super::{Binder, Scope};
use crate::catalog::{Column, Table, View};
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::optimizer::{compile_scalar, has_volatile_call};
use crate::plan::{ColumnId, Expr, ExprRewriter, LogicalOp, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// Turns an expression on a table's row into one on the columns of a scan.
struct ScanColumns<'c>(&'c [ColumnId]);

impl ExprRewriter<ColumnSlot, SubPlan, ColumnId, Box<LogicalPlan>> for ScanColumns<'_> {
    fn column(&mut self, slot: &ColumnSlot) -> SqlResult<PlanExpr> {
        let ColumnSlot::Local(position) = slot else { return Err(protocol_error()) };
        self.0.get(*position).copied().map(Expr::Column).ok_or_else(protocol_error)
    }

    fn query(&mut self, _: &SubPlan) -> SqlResult<Box<LogicalPlan>> {
        Err(protocol_error())
    }
}

/// Restricts a scan to the partition that the statement names, if any.
pub(super) fn filter_partition(table: &Table, scan: LogicalPlan) -> SqlResult<LogicalPlan> {
    let Some(name) = &table.target_partition else { return Ok(scan) };
    let mut conditions = Vec::new();
    split_conjuncts(
        table.partitions.condition(name).rewrite(&mut ScanColumns(&scan.columns))?,
        &mut conditions,
    );
    Ok(LogicalPlan {
        columns: scan.columns.clone(),
        operation: LogicalOp::Filter(scan.into(), conditions),
    })
}

impl Binder<'_> {
    /// Compiles an immutable expression on the rows of `table`.
    pub fn bind_row_expr(self, table: &Table, expr: &ast::Expr) -> SqlResult<(PhysicalExpr, Type)> {
        self.bind_if_immutable(table, expr)?.ok_or_else(|| {
            let message = "functions in this expression must be marked IMMUTABLE";
            SqlError::at(SqlState::InvalidObjectDefinition, expr.span, message)
        })
    }

    /// Like `bind_row_expr`, but returns `None` if the expression is volatile or reads the clock.
    pub fn bind_if_immutable(
        mut self,
        table: &Table,
        expr: &ast::Expr,
    ) -> SqlResult<Option<(PhysicalExpr, Type)>> {
        let (plan, scope) =
            self.bind_dml_target(&Rc::new(table.clone()), /* alias */ None, &[])?;
        let bound = self.bind_scalar(expr, &scope)?;
        if self.reads_clock || has_volatile_call(&bound) {
            return Ok(None);
        }
        let compiled = compile_scalar(&bound, &plan.columns[..table.columns.len()])?;
        Ok(Some((compiled, self.infer_type(&bound).unwrap_or(Type::Text))))
    }

    pub fn check_default(mut self, expr: &ast::Expr, column: &Column) -> SqlResult<()> {
        if self.dialect.is_sqlite() {
            return Ok(());
        }
        let mut bound = self.bind_scalar(expr, &Scope::default())?;
        self.coerce_literal(&mut bound, column.data_type, expr.span)?;
        if matches!(bound.literal(), Some(shardlab_sql_value::Value::Text(_))) {
            return Ok(());
        }
        self.check_assignment(&bound, column, expr.span)
    }

    pub fn view_columns(mut self, view: &View) -> SqlResult<Vec<(String, Option<Type>)>> {
        let mut bound = self.bind(&view.query)?;
        self.resolve_unknown_types(&bound.plan);
        apply_column_aliases(&mut bound, &view.column_aliases)?;
        Ok(bound
            .output_names
            .into_iter()
            .zip(bound.plan.columns.iter().map(|id| self.columns[*id as usize].data_type))
            .collect())
    }
}
