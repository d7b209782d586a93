//! Type checking of date, timestamp and interval arithmetic.

use super::Binder;
use crate::operator::Infix;
use crate::plan::{Expr, PlanExpr};
use crate::problem::{Outcome, Problem, Span};
use crate::value::{Type, Value};
use alloc::format;
use alloc::vec::Vec;

impl Binder<'_> {
    /// Whether the chain is arithmetic and has a date/time operand.
    pub(super) fn has_times(&self, first: &PlanExpr, rest: &[(Infix, PlanExpr)]) -> bool {
        let reckons = |infix: Infix| !matches!(infix, Infix::Concat | Infix::Compare(_));
        let is_time = |expr: &PlanExpr| self.kind(expr).is_some_and(Type::is_time);
        rest.iter().all(|(infix, _)| reckons(*infix))
            && (is_time(first) || rest.iter().any(|(_, it)| is_time(it)))
    }

    pub(super) fn times(
        &self,
        mut first: PlanExpr,
        mut rest: Vec<(Infix, PlanExpr)>,
        span: Span,
    ) -> Outcome<PlanExpr> {
        let mut known = self.kind(&first);
        for (at, (infix, value)) in rest.iter_mut().enumerate() {
            let infix = *infix;
            // A string literal takes the other operand's type, unless it is added to a timestamp or
            // used as a factor.
            let beside = |kind: Type| match (infix, kind) {
                (Infix::Add, Type::Timestamp | Type::Zoned) => Type::Interval,
                (Infix::Multiply | Infix::Divide, _) => Type::Real,
                _ => kind,
            };
            if let (Some(kind), Expr::Literal(Value::Text(_))) = (known, &*value) {
                self.become_kind(value, beside(kind), span)?;
            }
            let next = self.kind(value);
            if let (Some(kind), Expr::Literal(Value::Text(_)), 0) = (next, &first, at) {
                self.become_kind(&mut first, beside(kind), span)?;
                known = self.kind(&first);
            }
            let (Some(one), Some(other)) = (known, next) else {
                known = known.or(next);
                continue;
            };
            known = self.chained(one, infix, other);
            if known.is_none() {
                let (one, other) = (one.word(), other.word());
                let message = format!("there is no {one} {} {other}", infix.sign());
                return Err(Problem::at(span, message));
            }
        }
        Ok(Expr::Chain(first.into(), rest))
    }
}
