//! Numeric type promotion and implicit casts.

use super::Binder;
use crate::operator::Infix;
use crate::plan::{ColumnId, Expr, Function, Known, Operation, Plan, PlanExpr};
use crate::problem::{Outcome, Span};
use crate::value::{Type, Value, cast};
use alloc::vec::Vec;

/// The wider of two types, ignoring unknown ones.
pub(super) fn wider(one: Option<Type>, other: Option<Type>) -> Option<Type> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.wider(other)),
        (one, other) => one.or(other),
    }
}

impl Binder<'_> {
    pub(super) fn widest<'e>(&self, exprs: impl Iterator<Item = &'e PlanExpr>) -> Option<Type> {
        exprs.fold(None, |kind, it| wider(kind, self.kind(it)))
    }

    pub(super) fn reckoned(&self, first: &PlanExpr, rest: &[(Infix, PlanExpr)]) -> Option<Type> {
        if self.dialect.is_sqlite() {
            let parts = core::iter::once(first).chain(rest.iter().map(|it| &it.1));
            let is_real = parts.filter_map(|it| self.kind(it)).any(|it| it == Type::Real);
            return Some(if is_real { Type::Real } else { Type::BigInt });
        }
        let parts = core::iter::once(first).chain(rest.iter().map(|it| &it.1));
        self.widest(parts).map(Type::unbound).or(Some(Type::Integer))
    }

    /// Adds an overflow check to SMALLINT and INTEGER expressions, which are computed in 64 bits.
    pub(super) fn fitting(&self, expr: PlanExpr) -> PlanExpr {
        match self.kind(&expr) {
            Some(kind @ (Type::SmallInt | Type::Integer)) if !self.dialect.is_sqlite() => {
                Expr::Prefer(expr.into(), kind)
            }
            _ => expr,
        }
    }

    /// Builds an arithmetic chain. The type widens from left to right, and the result is
    /// range-checked before each widening.
    pub(super) fn fitting_chain(&self, first: PlanExpr, rest: Vec<(Infix, PlanExpr)>) -> PlanExpr {
        let is_text =
            |(infix, _): &(Infix, PlanExpr)| matches!(infix, Infix::Concat | Infix::Compare(_));
        if self.dialect.is_sqlite() || rest.iter().any(is_text) {
            return Expr::Chain(first.into(), rest);
        }
        let mut kind = self.kind(&first);
        let (mut left, mut steps) = (first, Vec::with_capacity(rest.len()));
        for (infix, next) in rest {
            let grown = wider(kind, self.kind(&next));
            if grown != kind && !steps.is_empty() {
                let before = core::mem::take(&mut steps);
                left = self.fitting(Expr::Chain(left.into(), before));
            }
            kind = grown;
            steps.push((infix, next));
        }
        self.fitting(Expr::Chain(left.into(), steps))
    }

    /// PostgreSQL defines some of these functions only for NUMERIC and DOUBLE PRECISION.
    pub(super) fn number_kind(&self, function: Function, given: &[PlanExpr]) -> Option<Type> {
        let kind = given.first().and_then(|it| self.kind(it)).map(Type::unbound);
        if self.dialect.is_sqlite() {
            return if function == Function::Sign { Some(Type::Integer) } else { kind };
        }
        match function {
            Function::Mod => self.widest(given.iter()).map(Type::unbound),
            Function::Abs => kind,
            _ if given.len() == 2 && kind != Some(Type::Real) => Some(Type::Decimal(None)),
            _ => Some(kind.filter(|it| it.is_exact()).unwrap_or(Type::Real)),
        }
    }

    /// Casts `expr` if it is a string literal, or has a compatible type with a different
    /// representation.
    pub(super) fn convert(&self, expr: &mut PlanExpr, kind: Type, span: Span) -> Outcome<()> {
        let kind = kind.unbound();
        let is_known = match self.kind(expr) {
            Some(own) => own.is_held_like(kind) || !own.is_like(kind),
            None => !matches!(expr, Expr::Literal(Value::Text(_))),
        };
        if is_known {
            return Ok(());
        }
        if let Expr::Literal(value) = expr {
            *value = cast(value, kind, self.dialect).map_err(|it| it.placed(span))?;
            return Ok(());
        }
        let inner = core::mem::replace(expr, Expr::Literal(Value::Null));
        *expr = Expr::Cast(inner.into(), kind);
        Ok(())
    }

    /// Coerces alternatives, such as CASE results, to their common numeric or date/time type.
    pub(super) fn alike(&self, any: &mut [&mut PlanExpr], span: Span) -> Outcome<()> {
        if self.dialect.is_sqlite() {
            return Ok(());
        }
        match self.widest(any.iter().map(|it| &**it)) {
            Some(kind) if kind.is_number() || kind.is_time() => {
                any.iter_mut().try_for_each(|it| self.convert(it, kind, span))
            }
            _ => Ok(()),
        }
    }

    /// Adds a projection that casts the output of `plan` to `types`, if needed.
    pub(super) fn held_as(
        &mut self,
        plan: Plan,
        kinds: &[Option<Type>],
        span: Span,
    ) -> Outcome<Plan> {
        let is_held = |(id, kind): (&ColumnId, &Option<Type>)| match (
            self.columns[*id as usize].kind,
            kind,
        ) {
            (Some(own), Some(kind)) => own.is_held_like(*kind) || !own.is_like(*kind),
            // An untyped literal is represented as text.
            (None, Some(kind)) => *kind == Type::Text,
            _ => true,
        };
        if self.dialect.is_sqlite() || plan.columns.iter().zip(kinds).all(is_held) {
            return Ok(plan);
        }
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for (id, kind) in plan.columns.iter().zip(kinds) {
            let mut expr = Expr::Column(*id);
            match (self.kind(&expr), kind) {
                (None, Some(kind)) if *kind != Type::Text => {
                    expr = Expr::Cast(expr.into(), kind.unbound());
                }
                (_, Some(kind)) => self.convert(&mut expr, *kind, span)?,
                _ => {}
            }
            if matches!(expr, Expr::Column(_)) {
                columns.push(*id);
            } else {
                let name = self.columns[*id as usize].name.clone();
                columns.push(self.column(Known { name, kind: *kind, source: None }));
            }
            exprs.push(expr);
        }
        Ok(Plan { operation: Operation::Project(plan.into(), exprs), columns })
    }
}
