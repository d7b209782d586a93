//! Type inference, implicit coercion and SQLite's type affinity.

use super::Binder;
use crate::operator::Infix;
use crate::plan::{Aggregate, Expr, Function, PlanExpr};
use crate::problem::{Outcome, Problem, Span};
use crate::value::{Type, Value, cast, prefer_number, time_kind};
use alloc::format;

impl Binder<'_> {
    /// Returns `None` for unknown types, including NULL and string literals, which take their type
    /// from context.
    pub(super) fn kind(&self, expr: &PlanExpr) -> Option<Type> {
        let truth = if self.dialect.is_sqlite() { Type::Integer } else { Type::Boolean };
        match expr {
            Expr::Literal(value) => match value {
                Value::Null | Value::Text(_) => None,
                Value::Boolean(_) => Some(Type::Boolean),
                Value::Integer(number) => Some(Type::of_whole(*number)),
                Value::Numeric(_) => Some(Type::Decimal(None)),
                Value::Real(_) => Some(Type::Real),
                Value::Bytes(_) => Some(Type::Bytes),
                Value::Date(_) => Some(Type::Date),
                Value::Timestamp(_) => Some(Type::Timestamp),
                Value::Zoned(_) => Some(Type::Zoned),
                Value::Interval(_) => Some(Type::Interval),
            },
            Expr::Column(id) => self.columns.get(*id as usize).and_then(|it| it.kind),
            Expr::Chain(first, rest) => match rest.last()?.0 {
                Infix::Compare(_) => Some(truth),
                Infix::Concat => {
                    let mut parts = core::iter::once(&**first).chain(rest.iter().map(|it| &it.1));
                    let has_bytes = parts.any(|it| self.kind(it) == Some(Type::Bytes));
                    Some(if has_bytes && !self.dialect.is_sqlite() {
                        Type::Bytes
                    } else {
                        Type::Text
                    })
                }
                _ => {
                    let parts = core::iter::once(&**first).chain(rest.iter().map(|it| &it.1));
                    if parts.clone().any(|it| self.kind(it).is_some_and(Type::is_time)) {
                        let first = self.kind(first)?;
                        return rest.iter().try_fold(first, |kind, (infix, it)| {
                            self.chained(kind, *infix, self.kind(it)?)
                        });
                    }
                    self.reckoned(first, rest)
                }
            },
            Expr::Negate(it) => self.kind(it).map(Type::unbound),
            Expr::Invert(_) => Some(Type::BigInt),
            Expr::Cast(_, kind) | Expr::Prefer(_, kind) => Some(*kind),
            Expr::Case(_, arms, otherwise) => {
                let results = arms.iter().map(|it| &it.1).chain(otherwise.as_deref());
                self.widest(results)
            }
            Expr::Call(function, given) => match function {
                Function::Lower
                | Function::Upper
                | Function::Substr
                | Function::Trim
                | Function::TrimLeft
                | Function::TrimRight
                | Function::Replace
                | Function::Concat
                | Function::TypeOf => Some(Type::Text),
                Function::Length | Function::Position => Some(Type::Integer),
                Function::DatePart => Some(Type::Real),
                Function::Extract => Some(Type::Decimal(None)),
                Function::Abs
                | Function::Round
                | Function::Floor
                | Function::Ceil
                | Function::Trunc
                | Function::Sign
                | Function::Mod => self.number_kind(*function, given),
                Function::DateTrunc => match given.get(1).and_then(|it| self.kind(it)) {
                    Some(Type::Date | Type::Zoned) => Some(Type::Zoned),
                    _ => Some(Type::Timestamp),
                },
                Function::Uniform => self.widest(given.iter().skip(1)),
                Function::Zipf => given.get(1).and_then(|it| self.kind(it)),
                Function::MakeDate => Some(Type::Date),
                Function::NullIf => given.first().and_then(|it| self.kind(it)),
                _ => self.widest(given.iter()),
            },
            Expr::Query(plan) => {
                let id = plan.columns.first()?;
                self.columns.get(*id as usize).and_then(|it| it.kind)
            }
            _ => Some(truth),
        }
    }

    /// The result type of `lhs op rhs`, or `None` for an invalid date/time operation.
    pub(super) fn chained(&self, one: Type, infix: Infix, other: Type) -> Option<Type> {
        if one.is_time() || other.is_time() {
            return time_kind(infix, one, other);
        }
        Some(one.wider(other).unbound())
    }

    /// Selects the SUM overload: in PostgreSQL, `sum(bigint)` is NUMERIC.
    pub(super) fn summed(&self, function: Aggregate, argument: Option<&PlanExpr>) -> Aggregate {
        let kind = argument.and_then(|it| self.kind(it));
        if function == Aggregate::Sum && kind == Some(Type::BigInt) && !self.dialect.is_sqlite() {
            return Aggregate::LongSum;
        }
        function
    }

    pub(super) fn aggregate_kind(
        &self,
        function: Aggregate,
        argument: Option<&PlanExpr>,
    ) -> Option<Type> {
        match function {
            Aggregate::Count | Aggregate::ApproxDistinct => Some(Type::BigInt),
            Aggregate::Avg | Aggregate::Variance { .. } if !self.dialect.is_sqlite() => {
                argument.and_then(|it| self.kind(it)).map(|kind| match kind {
                    Type::Real | Type::Interval => kind,
                    _ => Type::Decimal(None),
                })
            }
            Aggregate::Avg | Aggregate::Total => Some(Type::Real),
            Aggregate::LongSum => Some(Type::Decimal(None)),
            Aggregate::Join => Some(Type::Text),
            Aggregate::Sum => match argument.and_then(|it| self.kind(it)) {
                Some(kind) if kind.is_whole() => Some(Type::BigInt),
                kind => kind.map(Type::unbound),
            },
            Aggregate::First => argument.and_then(|it| self.kind(it)),
            _ => argument.and_then(|it| self.kind(it)).map(Type::unbound),
        }
    }

    /// SQLite's affinity of an expression. Only table columns and casts have one.
    fn lent(&self, expr: &PlanExpr) -> Option<Type> {
        match expr {
            Expr::Column(id) => {
                let known = self.columns.get(*id as usize)?;
                known.source.as_ref().and(known.kind)
            }
            Expr::Cast(_, kind) => Some(*kind),
            _ => None,
        }
    }

    /// Coerces two operands to comparable types, or fails.
    pub(super) fn adapt(
        &self,
        one: &mut PlanExpr,
        other: &mut PlanExpr,
        span: Span,
    ) -> Outcome<()> {
        if self.dialect.is_sqlite() {
            let (left, right) = (self.lent(one), self.lent(other));
            self.prefer(one, left, right);
            self.prefer(other, right, left);
            return Ok(());
        }
        // Strip casts from integer and NULL literals. Integer width does not affect comparison, and
        // shard pruning needs bare literals.
        for side in [&mut *one, &mut *other] {
            if let Expr::Cast(inner, kind) = side
                && let (Expr::Literal(value @ Value::Integer(_)), true)
                | (Expr::Literal(value @ Value::Null), _) = (&**inner, kind.is_whole())
            {
                *side = Expr::Literal(value.clone());
            }
        }
        let (left, right) = (self.kind(one), self.kind(other));
        match (left, right) {
            (None, Some(kind)) => self.become_kind(one, kind, span),
            (Some(kind), None) => self.become_kind(other, kind, span),
            (Some(left), Some(right)) if !left.is_like(right) => {
                let message = format!("{} and {} cannot be compared", left.word(), right.word());
                Err(Problem::at(span, message)
                    .hint("a cast makes one of the other: CAST(x AS TEXT)"))
            }
            // As in PostgreSQL, an exact number is converted to a float when compared with one.
            (Some(Type::Real), Some(Type::Decimal(_) | Type::BigInt)) => {
                self.convert(other, Type::Real, span)
            }
            (Some(Type::Decimal(_) | Type::BigInt), Some(Type::Real)) => {
                self.convert(one, Type::Real, span)
            }
            _ => Ok(()),
        }
    }

    /// Converts a string literal to `data_type`; leaves other expressions unchanged.
    pub(super) fn become_kind(&self, expr: &mut PlanExpr, kind: Type, span: Span) -> Outcome<()> {
        if let Expr::Literal(value @ Value::Text(_)) = expr {
            let value_of = cast(value, kind.unbound(), self.dialect);
            *value = value_of.map_err(|it| it.placed(span))?;
        }
        Ok(())
    }

    /// SQLite's comparison rule: numeric affinity applies to a non-numeric operand, and text
    /// affinity to an operand without any.
    fn prefer(&self, expr: &mut PlanExpr, own: Option<Type>, other: Option<Type>) {
        let wanted = match (own, other) {
            (own, Some(other)) if other.is_number() && !own.is_some_and(Type::is_number) => other,
            (None, Some(Type::Text)) => Type::Text,
            _ => return,
        };
        let is_fit = match self.kind(expr) {
            Some(kind) => kind == wanted || kind.is_number() && wanted.is_number(),
            None => false,
        };
        if is_fit {
            return;
        }
        if let Expr::Literal(value) = expr {
            *value = match (&*value, wanted) {
                (Value::Integer(_) | Value::Real(_), Type::Text) => {
                    Value::Text(value.shown(self.dialect).into())
                }
                (_, Type::Text) => return,
                (value, _) => prefer_number(value),
            };
            return;
        }
        let inner = core::mem::replace(expr, Expr::Literal(Value::Null));
        *expr = Expr::Prefer(inner.into(), wanted);
    }

    pub(super) fn needs_truth(&self, expr: &PlanExpr, span: Span) -> Outcome<()> {
        match self.kind(expr) {
            Some(kind) if !self.dialect.is_sqlite() && kind != Type::Boolean => {
                let message = format!("a condition is true or false, not {}", kind.word());
                Err(Problem::at(span, message))
            }
            _ => Ok(()),
        }
    }
}
