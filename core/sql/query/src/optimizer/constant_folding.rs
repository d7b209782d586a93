//! Constant folding: evaluates operations on literals at planning time, so that `k = 2 + 3` becomes
//! `k = 5` and can select a shard.
//!
//! The binder folds each node as it builds it, from the leaves up. Folding must not lose a type
//! that binding still needs, so `'5'::bigint` becomes `5::bigint`, because a bare 5 is an INTEGER.
//! If the evaluation fails, as for `1 / 0`, the expression stays, since execution may never reach
//! it. A volatile call such as `random()` stays too, because it fails at planning time.

use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan, evaluate_for_folding};
use crate::plan::{ColumnId, Expr, ExprRewriter, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

/// The value of a literal. Looks through a cast that only gives a string its type, or a number the
/// precision and scale that it already satisfies.
pub(crate) fn bare_literal(expr: &PlanExpr) -> Option<&Value> {
    match expr {
        Expr::Cast(operand, Type::Text | Type::Varchar(None)) => {
            operand.literal().filter(|value| matches!(value, Value::Text(_)))
        }
        Expr::Cast(operand, target @ Type::Decimal(Some(_))) => operand.literal().filter(|value| {
            matches!(value, Value::Numeric(_))
                && cast(value, *target, Dialect::Postgres)
                    .is_ok_and(|result| result.is_identical(value))
        }),
        _ => expr.literal(),
    }
}

/// Whether `expr` is an operation on literals.
pub(crate) fn is_foldable(expr: &PlanExpr) -> bool {
    if matches!(expr, Expr::Literal(_) | Expr::Parameter(_) | Expr::Column(_))
        || expr.subquery().is_some()
    {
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
    let result = compile_scalar(&expr, /* columns */ &[])
        .and_then(|compiled| evaluate_for_folding(&compiled, dialect));
    let Ok(value) = result else { return expr };
    let has_static_types = !dialect.is_sqlite();
    match &expr {
        // A NULL literal has no type, so keep the expression, which has one.
        Expr::Cast(..) | Expr::Call(..) | Expr::Case { .. }
            if has_static_types && matches!(value, Value::Null) =>
        {
            expr
        }
        Expr::Cast(_, target) if has_static_types => typed_literal(value, *target),
        Expr::Convert(_, target) => typed_literal(value, target.data_type),
        _ => Expr::Literal(value),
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

/// Compiles a subquery-free expression for rows that consist of `columns`.
pub fn compile_scalar(expr: &PlanExpr, columns: &[ColumnId]) -> SqlResult<PhysicalExpr> {
    expr.rewrite(&mut ScalarCompiler { columns })
}

/// Replaces each column ID by its position in `columns`, and rejects subqueries.
struct ScalarCompiler<'c> {
    columns: &'c [ColumnId],
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnSlot, SubPlan> for ScalarCompiler<'_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PhysicalExpr> {
        let Some(position) = self.columns.iter().position(|id| id == column) else {
            let message = "cannot use column reference in this context";
            return Err(SqlError::new(SqlState::InvalidColumnReference, message));
        };
        Ok(Expr::Column(ColumnSlot::Local(position)))
    }

    fn replace_subtree(&mut self, expr: &PlanExpr) -> Option<PhysicalExpr> {
        bare_literal(expr).cloned().map(Expr::Literal)
    }

    fn query(&mut self, _: &Box<LogicalPlan>) -> SqlResult<SubPlan> {
        Err(SqlError::new(SqlState::FeatureNotSupported, "cannot use subquery in this context"))
    }
}
