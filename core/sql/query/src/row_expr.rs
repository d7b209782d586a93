//! Evaluates expressions on single rows, outside any statement.
//!
//! A checker keeps its own copy of the rows that a table should hold, and must follow schema
//! changes without running them. For `ALTER COLUMN price TYPE integer USING price * 100`, for
//! example, it compiles the USING expression once and computes the new value of each row. For a
//! dropped partition, it asks which rows that partition held.

use crate::Settings;
use crate::bind::Binder;
use crate::catalog::{Catalog, Table};
use crate::executor::{Executor, PhysicalExpr, ResourceMeter};
use shardlab_sql_syntax::ast::Expr;
use shardlab_sql_value::{Dialect, SqlResult, Value};

impl Catalog {
    /// Compiles an immutable expression over the columns of `table`, for [`Table::column_value`].
    pub fn compile_row_expr(&self, table: &Table, expr: &Expr) -> SqlResult<PhysicalExpr> {
        Ok(Binder::new(self, &Settings::default()).bind_row_expr(table, expr)?.expr)
    }
}

impl Table {
    /// Evaluates `expr` on `row`, and converts the result as an assignment to the column at
    /// `position` would.
    pub fn column_value(
        &self,
        position: usize,
        expr: &PhysicalExpr,
        row: &[Value],
    ) -> SqlResult<Value> {
        let meter = ResourceMeter::for_accepted_row();
        let value = Executor::scalar(Dialect::Postgres, &meter).evaluate(expr, row)?;
        self.coerce_value(position, &value, Dialect::Postgres, &meter)
    }

    /// Whether `row` belongs to the declarative partition `name` or to one of its descendants. A
    /// row whose partition key cannot be evaluated belongs to none.
    #[must_use]
    pub fn is_in_partition(&self, row: &[Value], name: &str) -> bool {
        let meter = ResourceMeter::for_accepted_row();
        let leaf = self.partitions.route(row, &Executor::scalar(Dialect::Postgres, &meter));
        leaf.is_ok_and(|leaf| self.partitions.is_within(leaf, name))
    }
}
