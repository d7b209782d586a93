//! Constant folding.

use crate::dialect::Dialect;
use crate::plan::{ColumnId, Expr, Plan, PlanExpr, Turn};
use crate::problem::{Outcome, Problem};
use crate::step::{Code, Inner, Slot, constant};
use crate::value::{Type, Value};
use alloc::boxed::Box;

/// Folds a node whose children are already folded. Errors are deferred to execution.
pub fn fold(expr: PlanExpr, dialect: Dialect) -> PlanExpr {
    if matches!(expr, Expr::Literal(_) | Expr::Column(_)) || expr.own_query().is_some() {
        return expr;
    }
    let mut is_fixed = true;
    // Fold a chain together with its range check.
    let chain = if let Expr::Prefer(chain, _) = &expr { chain } else { &expr };
    chain.parts(&mut |part| is_fixed &= part.literal().is_some());
    if !is_fixed {
        return expr;
    }
    match plain(&expr, &[]).and_then(|code| constant(&code, dialect)) {
        // Keep the cast: the literal would have a different integer type.
        Ok(Value::Integer(number))
            if matches!(expr, Expr::Cast(_, kind) if kind.is_whole() && kind != Type::of_whole(number))
                && !dialect.is_sqlite() =>
        {
            expr
        }
        // Keep the expression: a NULL literal is untyped.
        Ok(Value::Null)
            if !dialect.is_sqlite()
                && matches!(expr, Expr::Cast(..) | Expr::Call(..) | Expr::Case(..)) =>
        {
            expr
        }
        Ok(value) => Expr::Literal(value),
        Err(_) => expr,
    }
}

/// Compiles a subquery-free expression against the row layout `columns`.
pub fn plain(expr: &PlanExpr, columns: &[ColumnId]) -> Outcome<Code> {
    struct Plain<'c>(&'c [ColumnId]);
    impl Turn<ColumnId, Box<Plan>, Slot, Inner> for Plain<'_> {
        fn column(&mut self, column: &ColumnId) -> Outcome<Code> {
            let at = self.0.iter().position(|it| it == column);
            let at = at.ok_or_else(|| Problem::new("no other column can be named here"))?;
            Ok(Expr::Column(Slot::Here(at)))
        }
        fn query(&mut self, _: &Box<Plan>) -> Outcome<Inner> {
            Err(Problem::new("no query can stand here"))
        }
    }
    expr.turn(&mut Plain(columns))
}
