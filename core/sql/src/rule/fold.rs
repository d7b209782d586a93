//! What needs no row is worked out once, before there are rows.

use crate::dialect::Dialect;
use crate::plan::{ColumnId, Expr, Plan, PlanExpr, Turn};
use crate::problem::{Outcome, Problem};
use crate::step::{Code, Inner, Slot, constant};
use crate::value::{Type, Value};
use alloc::boxed::Box;

/// An expression whose parts are folded already. What fails is left to fail when a row needs it.
pub fn fold(expr: PlanExpr, dialect: Dialect) -> PlanExpr {
    if matches!(expr, Expr::Literal(_) | Expr::Column(_)) || expr.own_query().is_some() {
        return expr;
    }
    let mut is_fixed = true;
    // A chain is worked out together with the type into which it must fit.
    let chain = if let Expr::Prefer(chain, _) = &expr { chain } else { &expr };
    chain.parts(&mut |part| is_fixed &= part.literal().is_some());
    if !is_fixed {
        return expr;
    }
    match plain(&expr, &[]).and_then(|code| constant(&code, dialect)) {
        // Its cast alone says how long this number may become.
        Ok(Value::Integer(number))
            if matches!(expr, Expr::Cast(_, kind) if kind.is_whole() && kind != Type::of_whole(number))
                && !dialect.is_sqlite() =>
        {
            expr
        }
        // A NULL has no type of its own, so the expression stays that says which.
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

/// An expression without queries as code for rows with these columns.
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
