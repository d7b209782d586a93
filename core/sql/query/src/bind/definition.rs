//! Binds the expressions in table, index and view definitions, for the gateway's DDL.
//!
//! The expression of a generated column, an index key or a partition key is compiled once, to refer
//! to columns by their positions in a row, and is stored in the catalog. It must be *immutable*:
//! the same row must give the same result at any time. For example, an index on `lower(email)` is
//! allowed, but one on `now() - created_at` could never find its old entries again.
//!
//! A query that names a partition needs that partition's stored condition as a filter, so
//! `filter_partition` translates the positions back into the column IDs of a logical plan.

use super::from_clause::{apply_column_aliases, filter};
use super::{Binder, DmlTarget, ResultColumn, Scope};
use crate::catalog::{Column, Table, View};
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::optimizer::{compile_scalar, has_volatile_call};
use crate::plan::{ColumnId, Expr, ExprRewriter, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value};

/// An expression that is compiled for the rows of a table, and the type of its result.
#[derive(Debug)]
pub struct TypedExpr {
    pub expr: PhysicalExpr,
    pub data_type: Type,
}

/// Turns an expression on a table's row into one on the columns of a scan.
struct ScanColumns<'c> {
    ids: &'c [ColumnId],
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnId, Box<LogicalPlan>> for ScanColumns<'_> {
    fn column(&mut self, slot: &ColumnSlot) -> SqlResult<PlanExpr> {
        let ColumnSlot::Local(position) = slot else { return Err(protocol_error()) };
        self.ids.get(*position).copied().map(Expr::Column).ok_or_else(protocol_error)
    }

    fn query(&mut self, _: &SubPlan) -> SqlResult<Box<LogicalPlan>> {
        Err(protocol_error())
    }
}

/// Restricts a scan to the partition that the statement names, if any.
pub(super) fn filter_partition(table: &Table, scan: LogicalPlan) -> SqlResult<LogicalPlan> {
    let Some(name) = &table.target_partition else { return Ok(scan) };
    let condition =
        table.partitions.condition(name).rewrite(&mut ScanColumns { ids: &scan.columns })?;
    Ok(filter(scan, condition))
}

impl Binder<'_> {
    /// Compiles an immutable expression on the rows of `table`.
    pub fn bind_row_expr(self, table: &Table, expr: &ast::Expr) -> SqlResult<TypedExpr> {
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
    ) -> SqlResult<Option<TypedExpr>> {
        let DmlTarget { plan, scope } =
            self.bind_dml_target(&Rc::new(table.clone()), /* alias */ None, &[])?;
        let bound = self.bind_scalar(expr, &scope)?;
        if self.reads_clock || has_volatile_call(&bound) {
            return Ok(None);
        }
        let compiled = compile_scalar(&bound, &plan.columns[..table.columns.len()])?;
        let data_type = self.infer_type(&bound).unwrap_or(Type::Text);
        Ok(Some(TypedExpr { expr: compiled, data_type }))
    }

    /// Fails unless the default `expr` can be assigned to `column`.
    pub fn check_default(self, expr: &ast::Expr, column: &Column) -> SqlResult<()> {
        self.check_column_value(expr, &Scope::default(), column)
    }

    /// Fails unless `expr`, which reads a row of `table`, can be assigned to `column`.
    pub fn check_generated(
        mut self,
        table: &Table,
        expr: &ast::Expr,
        column: &Column,
    ) -> SqlResult<()> {
        let target = self.bind_dml_target(&Rc::new(table.clone()), /* alias */ None, &[])?;
        self.check_column_value(expr, &target.scope, column)
    }

    fn check_column_value(
        mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        column: &Column,
    ) -> SqlResult<()> {
        if self.dialect.is_sqlite() {
            return Ok(());
        }
        let mut bound = self.bind_scalar(expr, scope)?;
        self.coerce_literal(&mut bound, column.data_type, expr.span)?;
        // A string that is left after the coercion is a valid value of a type that is held as text.
        if matches!(bound.literal(), Some(Value::Text(_))) {
            return Ok(());
        }
        self.check_assignment(&bound, column, expr.span)
    }

    /// The columns that `view` has under the binder's catalog.
    pub fn view_columns(mut self, view: &View) -> SqlResult<Vec<ResultColumn>> {
        let mut bound = self.bind(&view.query)?;
        self.resolve_unknown_types(&bound.plan);
        apply_column_aliases(&mut bound, &view.column_aliases)?;
        Ok(self.result_columns(&bound))
    }
}
