//! The memory that a plan takes, in the fixed model of `shardlab_sql_value::memory`.
//!
//! A plan can be far larger than its SQL text. One `*` stands for up to 2,000 columns, each
//! reference to a view repeats its query, and `CUBE` copies its input up to 256 times. These
//! factors multiply, so a limit on each of them does not bound the plan. Instead, whatever builds a
//! plan charges its size to the statement's `MemoryBudget`:
//!
//! - The binder charges each expression and column as it binds it, which covers everything that is
//!   expanded by binding it again, such as views, CTEs and named windows. It also measures each
//!   finished query, and charges what is still unpaid, such as implicit casts. If the budget is
//!   spent, the statement fails with SQLSTATE 53200.
//! - The optimizer charges the conditions that it copies or derives. A plan is correct without
//!   them, so it skips a rewrite that does not fit.
//! - The distributed planner charges the optimized plan, and all that it builds from it. That total
//!   stays charged while the query runs, so execution has only the rest of the budget.
//!
//! **Invariant:** a loop that makes as many copies as the statement asks for charges them as it
//! goes. Measuring the finished query would come too late for it.

use super::{ColumnInfo, Expr, LogicalPlan, PlanExpr};
use shardlab_sql_syntax::ast;
use shardlab_sql_syntax::{Node, walk};
use shardlab_sql_value::memory::{VALUE_BYTES, payload_bytes};

/// An operator, or a node of an expression.
pub const NODE_BYTES: u64 = 64;
/// A node of a syntax tree, which also holds a span and may own names.
const SYNTAX_NODE_BYTES: u64 = 128;
/// The description of a column, without the text of its name.
const COLUMN_BYTES: u64 = 128;
pub(crate) const COLUMN_ID_BYTES: u64 = 4;

/// A column of a relation, a select list or a record.
pub(crate) fn column_bytes(name: &str) -> u64 {
    COLUMN_BYTES + name.len() as u64
}

/// The descriptions of all columns of a statement.
pub(crate) fn columns_bytes(columns: &[ColumnInfo]) -> u64 {
    columns.iter().map(|column| column_bytes(&column.name)).sum()
}

/// The topmost node of `expr`, without its operands.
pub(crate) fn node_bytes(expr: &PlanExpr) -> u64 {
    let contents = match expr {
        Expr::Literal(value) => payload_bytes(value),
        Expr::Parameter(parameter) => payload_bytes(&parameter.example),
        Expr::InKeys(operands, keys) => VALUE_BYTES * operands.len() as u64 * keys.len() as u64,
        _ => expr.subquery().map_or(0, |query| plan_bytes(query)),
    };
    NODE_BYTES + contents
}

/// A whole expression, including its subqueries.
pub(crate) fn expr_bytes(expr: &PlanExpr) -> u64 {
    let mut bytes = node_bytes(expr);
    expr.for_each_child(&mut |child| bytes += expr_bytes(child));
    bytes
}

/// The compiled form of `expr`. That shares the contents of its constants with `expr`, and its
/// subqueries are planned separately, so only the nodes count.
pub(crate) fn compiled_bytes(expr: &PlanExpr) -> u64 {
    let mut bytes = NODE_BYTES;
    expr.for_each_child(&mut |child| bytes += compiled_bytes(child));
    bytes
}

/// An operator with its expressions and inputs.
pub(crate) fn plan_bytes(plan: &LogicalPlan) -> u64 {
    let mut bytes = NODE_BYTES + COLUMN_ID_BYTES * plan.columns.len() as u64;
    plan.for_each_expr(&mut |expr| bytes += expr_bytes(expr));
    plan.for_each_input(&mut |input| bytes += plan_bytes(input));
    bytes
}

/// An expression that is not yet bound. The length of its text stands in for the names in it.
pub fn syntax_bytes(expr: &ast::Expr) -> u64 {
    let mut bytes = u64::from(expr.span.end.saturating_sub(expr.span.start));
    walk(Node::Expr(expr), &mut |_| bytes += SYNTAX_NODE_BYTES);
    bytes
}
