//! Binds `now()` and the catalog expressions that may contain it.
//!
//! In a query, the time is known and becomes a literal. A default or a CHECK constraint is bound
//! once and evaluated much later, so there the time is bound to extra columns, which `StoredExpr`
//! fills in for each statement (see `crate::clock`).

use super::{Binder, Scope};
use crate::clock::StoredExpr;
use crate::optimizer::{compile_scalar, has_volatile_call};
use crate::plan::{ColumnId, Expr, PlanExpr, format_expr};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ClockFunction};
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_value::{SqlResult, Type};

/// The condition of a CHECK constraint.
#[derive(Debug)]
pub struct BoundCheck {
    /// The condition as SQL, for error messages.
    pub text: String,
    pub condition: StoredExpr,
}

impl Binder<'_> {
    pub(super) fn bind_clock(&mut self, function: ClockFunction) -> PlanExpr {
        self.reads_clock = true;
        let [txn_start, statement_start] = &self.clock;
        let reading = if function.is_per_statement { statement_start } else { txn_start }.clone();
        if reading.literal().is_some() {
            self.forbid_generic_plan();
        }
        if function.result == Type::TimestampTz {
            reading
        } else {
            Expr::Cast(reading.into(), function.result)
        }
    }

    /// Compiles a column's default. A first binding finds out whether it is a constant, which is
    /// then evaluated at once. Any other default is bound again with the clock deferred.
    pub fn bind_default(mut self, expr: &ast::Expr) -> SqlResult<StoredExpr> {
        let is_volatile = has_volatile_call(&self.bind_scalar(expr, &Scope::default())?);
        if !self.reads_clock && !is_volatile {
            return self.eval_constant(expr).map(StoredExpr::constant);
        }
        let clock = self.defer_clock();
        let bound = self.bind_scalar(expr, &Scope::default())?;
        // A default reads no other columns, so the clock's come first.
        let clock_position = self.reads_clock.then_some(0);
        StoredExpr::new(compile_scalar(&bound, &clock)?, clock_position)
    }

    /// Compiles a CHECK constraint for rows that consist of `columns`.
    pub fn bind_check(
        mut self,
        check: &ast::Expr,
        scope: &Scope<'_>,
        mut columns: Vec<ColumnId>,
    ) -> SqlResult<BoundCheck> {
        let clock_position = columns.len();
        columns.extend(self.defer_clock());
        let condition = self.bind_predicate(check, scope)?;
        let compiled =
            compile_scalar(&condition, &columns).map_err(|error| error.with_span(check.span))?;
        let stored = StoredExpr::new(compiled, self.reads_clock.then_some(clock_position))?;
        // The text is scanned again, as when a column is renamed, so its names need their quotes.
        for info in &mut self.columns {
            if let Some(source) = &info.source
                && let Some(column) = source.table.columns.get(source.position)
            {
                let table = quote_identifier(&source.table.name);
                info.name = format!("{table}.{}", quote_identifier(&column.name));
            }
        }
        Ok(BoundCheck { text: format_expr(&condition, &self.columns), condition: stored })
    }

    /// Binds the clock to new columns from here on, which keeps it from being folded.
    fn defer_clock(&mut self) -> [ColumnId; 2] {
        let timestamp = self.clock[0].clone();
        let columns = ["now()", "statement_timestamp()"]
            .map(|name| self.add_computed_column(name, &timestamp));
        self.clock = columns.map(Expr::Column);
        columns
    }
}
