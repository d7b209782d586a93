//! Constant folding.

use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan, evaluate_for_folding};
use crate::plan::{ColumnId, Expr, ExprRewriter, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// Looks through a cast that only gives a string literal its type.
pub(crate) fn bare_literal(expr: &PlanExpr) -> Option<&Value> {
    match expr {
        Expr::Cast(operand, Type::Text | Type::Varchar(None)) => {
            operand.literal().filter(|it| matches!(it, Value::Text(_)))
        }
        _ => expr.literal(),
    }
}

/// Whether `expr` is an operation on literals.
pub(crate) fn is_foldable(expr: &PlanExpr) -> bool {
    if matches!(expr, Expr::Literal(_) | Expr::Column(_)) || expr.subquery().is_some() {
        return false;
    }
    let mut is_constant = true;
    // `Coerce` checks that each intermediate result of integer arithmetic, such as `a + b - c`,
    // fits its type. Look through it at the operands, so that arithmetic and check are folded
    // together.
    let unwrapped = if let Expr::Coerce(unwrapped, _) = expr { unwrapped } else { expr };
    unwrapped.for_each_child(&mut |child| is_constant &= bare_literal(child).is_some());
    is_constant
}

/// Folds a node whose children are already folded. Errors are deferred to execution.
pub fn fold_constants(expr: PlanExpr, dialect: Dialect) -> PlanExpr {
    if !is_foldable(&expr) {
        return expr;
    }
    match compile_scalar(&expr, /* columns */ &[])
        .and_then(|compiled| evaluate_for_folding(&compiled, dialect))
    {
        // Keep the expression: a NULL literal is untyped.
        Ok(Value::Null)
            if !dialect.is_sqlite()
                && matches!(expr, Expr::Cast(..) | Expr::Call(..) | Expr::Case { .. }) =>
        {
            expr
        }
        Ok(value) => match &expr {
            Expr::Cast(_, target) if !dialect.is_sqlite() => typed_literal(value, *target),
            Expr::Convert(_, target) => typed_literal(value, target.data_type),
            _ => Expr::Literal(value),
        },
        Err(_) => expr,
    }
}

/// A literal, within a cast if the value alone does not tell its type.
fn typed_literal(value: Value, data_type: Type) -> PlanExpr {
    let needs_cast = match value {
        Value::Null => true,
        Value::Integer(number) => data_type != Type::of_integer_literal(number),
        Value::Text(_) => !matches!(data_type, Type::Text | Type::Varchar(_)),
        _ => false,
    };
    let literal = Expr::Literal(value);
    if needs_cast { Expr::Cast(literal.into(), data_type) } else { literal }
}

/// Compiles a subquery-free expression against the row layout `columns`.
pub fn compile_scalar(expr: &PlanExpr, columns: &[ColumnId]) -> SqlResult<PhysicalExpr> {
    struct ScalarCompiler<'c>(&'c [ColumnId]);
    impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnSlot, SubPlan> for ScalarCompiler<'_> {
        fn column(&mut self, column: &ColumnId) -> SqlResult<PhysicalExpr> {
            let pos = self.0.iter().position(|it| it == column);
            let pos = pos.ok_or_else(|| {
                SqlError::new(
                    SqlState::InvalidColumnReference,
                    "cannot use column reference in this context",
                )
            })?;
            Ok(Expr::Column(ColumnSlot::Local(pos)))
        }
        fn replace_subtree(&mut self, expr: &PlanExpr) -> Option<PhysicalExpr> {
            bare_literal(expr).cloned().map(Expr::Literal)
        }
        fn query(&mut self, _: &Box<LogicalPlan>) -> SqlResult<SubPlan> {
            Err(SqlError::new(SqlState::FeatureNotSupported, "cannot use subquery in this context"))
        }
    }
    expr.rewrite(&mut ScalarCompiler(columns))
}
