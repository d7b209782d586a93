//! Binds `now()` and the catalog expressions that may contain it.

use super::{Binder, Scope};
use crate::clock::StoredExpr;
use crate::optimizer::{compile_scalar, has_volatile_call};
use crate::plan::{ColumnId, Expr, PlanExpr, format_expr};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ClockFunction};
use shardlab_sql_value::{SqlResult, Type};

impl Binder<'_> {
    pub(super) fn bind_clock(&mut self, function: ClockFunction) -> PlanExpr {
        self.reads_clock = true;
        let reading = self.clock[usize::from(function.is_per_statement)].clone();
        if function.result == Type::TimestampTz {
            reading
        } else {
            Expr::Cast(reading.into(), function.result)
        }
    }

    pub fn bind_default(mut self, expr: &ast::Expr) -> SqlResult<StoredExpr> {
        let is_volatile = has_volatile_call(&self.bind_scalar(expr, &Scope::default())?);
        if !self.reads_clock && !is_volatile {
            return self.eval_constant(expr).map(StoredExpr::constant);
        }
        let clock = self.defer_clock();
        let bound = self.bind_scalar(expr, &Scope::default())?;
        StoredExpr::new(compile_scalar(&bound, &clock)?, self.reads_clock.then_some(0))
    }

    /// Returns the text and the compiled form of a CHECK constraint on `columns`.
    pub fn bind_check(
        mut self,
        check: &ast::Expr,
        scope: &Scope<'_>,
        mut columns: Vec<ColumnId>,
    ) -> SqlResult<(String, StoredExpr)> {
        let clock_position = columns.len();
        columns.extend(self.defer_clock());
        let condition = self.bind_predicate(check, scope)?;
        let compiled =
            compile_scalar(&condition, &columns).map_err(|it| it.with_span(check.span))?;
        let stored = StoredExpr::new(compiled, self.reads_clock.then_some(clock_position))?;
        Ok((format_expr(&condition, &self.columns), stored))
    }

    /// Binds the clock to new columns from here on, which keeps it from being folded.
    fn defer_clock(&mut self) -> [ColumnId; 2] {
        let timestamp = self.clock[0].clone();
        let columns =
            ["now()", "statement_timestamp()"].map(|it| self.add_computed_column(it, &timestamp));
        self.clock = columns.map(Expr::Column);
        columns
    }
}
