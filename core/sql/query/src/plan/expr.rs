//! Expression trees after name resolution (binding), shared by logical and physical plans.
//!
//! The two kinds of plan differ only in how they refer to columns and subqueries. A logical plan
//! uses column IDs and nested logical plans, whereas a physical plan uses row offsets and compiled
//! subplans. One generic type serves both, and [`Expr::rewrite`] converts between them.

use super::{Function, Parameter};
use crate::executor::KeyInterner;
use crate::functions::Builtin;
use crate::types::DeclaredType;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::LikeOptions;
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{SqlResult, Type, Value};

/// An expression, generic over column references `C` and subqueries `Q`.
///
/// Expressions are equal only if one can replace the other, so `2` differs from `2.0`.
#[derive(Clone, Debug)]
pub enum Expr<C, Q> {
    Literal(Value),
    /// Stands for a literal in a generic plan.
    Parameter(Rc<Parameter>),
    Column(C),
    /// Left-associative operators of equal precedence, such as `a + b - c`, stored flat.
    Chain {
        first: Box<Self>,
        rest: Vec<ChainStep<Self>>,
    },
    Compare(Comparison, Box<(Self, Self)>),
    And(Vec<Self>),
    Or(Vec<Self>),
    Not(Box<Self>),
    Negate(Box<Self>),
    BitNot(Box<Self>),
    IsNull {
        operand: Box<Self>,
        negated: bool,
    },
    /// `IS [NOT] TRUE` or `IS [NOT] FALSE`.
    IsTruth {
        operand: Box<Self>,
        truth: bool,
        negated: bool,
    },
    IsDistinct {
        operands: Box<(Self, Self)>,
        negated: bool,
    },
    /// The operands are the tested value, the lower bound and the upper bound.
    Between {
        operands: Box<(Self, Self, Self)>,
        negated: bool,
    },
    In {
        operand: Box<Self>,
        list: Vec<Self>,
        negated: bool,
    },
    /// Whether the operands form one of the keys in a hash set. This is the fast form of a long IN
    /// list. No key contains NULL, and the result is NULL if any operand is.
    InKeys(Vec<Self>, Rc<KeyInterner>),
    /// If `query` has several columns, `operand` is a call that packs as many values into a record.
    InSubquery {
        operand: Box<Self>,
        query: Q,
        negated: bool,
    },
    /// `[NOT] LIKE`. The operands are the text, the pattern and the ESCAPE character, if any.
    Like(Box<(Self, Self, Option<Self>)>, LikeOptions),
    /// CASE, whose result comes from the first arm that matches.
    Case {
        operand: Option<Box<Self>>,
        arms: Vec<WhenClause<Self>>,
        otherwise: Option<Box<Self>>,
    },
    Cast(Box<Self>, Type),
    /// A cast to an enum, a domain or a date/time type with a precision.
    Convert(Box<Self>, Rc<DeclaredType>),
    /// In the SQLite dialect, applies type affinity before a comparison. In the PostgreSQL dialect,
    /// checks that each intermediate result of an integer `Chain` fits the type.
    Coerce(Box<Self>, Type),
    Call(Function, Vec<Self>),
    ScalarSubquery(Q),
    Exists(Q),
}

/// An operator of an [`Expr::Chain`], with its right operand. `E` is a logical or a physical
/// expression.
#[derive(Clone, Debug, PartialEq)]
pub struct ChainStep<E> {
    pub op: BinaryOp,
    pub operand: E,
}

/// One arm of an [`Expr::Case`]. `E` is a logical or a physical expression.
#[derive(Clone, Debug, PartialEq)]
pub struct WhenClause<E> {
    /// A condition or, if the CASE has an operand, a value to compare it with.
    pub when: E,
    pub then: E,
}

/// The comparison `column op value`, as found by [`Expr::as_column_comparison`].
#[derive(Clone, Copy, Debug)]
pub struct ColumnComparison<'e, C> {
    pub column: &'e C,
    pub op: Comparison,
    pub value: &'e Value,
}

/// A call of a set-returning function, such as `generate_series(1, 10)`.
pub(crate) struct SetReturningCall<'e, E> {
    pub(crate) builtin: &'static Builtin,
    pub(crate) args: &'e [E],
}

/// Tells [`Expr::rewrite`] how to turn an `Expr<C, Q>` into an `Expr<C2, Q2>`.
pub trait ExprRewriter<C, Q, C2, Q2> {
    /// Returns the expression that replaces a column reference.
    fn column(&mut self, column: &C) -> SqlResult<Expr<C2, Q2>>;
    /// Converts a subquery. `rewrite` does not look into subqueries itself.
    fn query(&mut self, query: &Q) -> SqlResult<Q2>;
    /// Called before descending; `Some` replaces the whole subtree.
    fn replace_subtree(&mut self, _expr: &Expr<C, Q>) -> Option<Expr<C2, Q2>> {
        None
    }
}

impl<C, Q> Expr<C, Q> {
    /// Copies the tree, with its columns and subqueries replaced as `rewriter` says.
    pub fn rewrite<C2, Q2>(
        &self,
        rewriter: &mut dyn ExprRewriter<C, Q, C2, Q2>,
    ) -> SqlResult<Expr<C2, Q2>> {
        if let Some(replacement) = rewriter.replace_subtree(self) {
            return Ok(replacement);
        }
        Ok(match self {
            Self::Literal(value) => Expr::Literal(value.clone()),
            Self::Parameter(parameter) => Expr::Parameter(Rc::clone(parameter)),
            Self::Column(column) => return rewriter.column(column),
            Self::Chain { first, rest } => {
                let first = rewrite_boxed(first, rewriter)?;
                let rest = rest.iter().map(|step| {
                    Ok(ChainStep { op: step.op, operand: step.operand.rewrite(rewriter)? })
                });
                Expr::Chain { first, rest: rest.collect::<SqlResult<_>>()? }
            }
            Self::Compare(op, operands) => {
                let (left, right) = &**operands;
                Expr::Compare(*op, (left.rewrite(rewriter)?, right.rewrite(rewriter)?).into())
            }
            Self::And(exprs) => Expr::And(rewrite_all(exprs, rewriter)?),
            Self::Or(exprs) => Expr::Or(rewrite_all(exprs, rewriter)?),
            Self::Not(operand) => Expr::Not(rewrite_boxed(operand, rewriter)?),
            Self::Negate(operand) => Expr::Negate(rewrite_boxed(operand, rewriter)?),
            Self::BitNot(operand) => Expr::BitNot(rewrite_boxed(operand, rewriter)?),
            Self::IsNull { operand, negated } => {
                Expr::IsNull { operand: rewrite_boxed(operand, rewriter)?, negated: *negated }
            }
            Self::IsTruth { operand, truth, negated } => Expr::IsTruth {
                operand: rewrite_boxed(operand, rewriter)?,
                truth: *truth,
                negated: *negated,
            },
            Self::IsDistinct { operands, negated } => {
                let (left, right) = &**operands;
                let operands = (left.rewrite(rewriter)?, right.rewrite(rewriter)?);
                Expr::IsDistinct { operands: operands.into(), negated: *negated }
            }
            Self::Between { operands, negated } => {
                let (value, low, high) = &**operands;
                let operands =
                    (value.rewrite(rewriter)?, low.rewrite(rewriter)?, high.rewrite(rewriter)?);
                Expr::Between { operands: operands.into(), negated: *negated }
            }
            Self::In { operand, list, negated } => Expr::In {
                operand: rewrite_boxed(operand, rewriter)?,
                list: rewrite_all(list, rewriter)?,
                negated: *negated,
            },
            Self::InKeys(operands, keys) => {
                Expr::InKeys(rewrite_all(operands, rewriter)?, Rc::clone(keys))
            }
            Self::InSubquery { operand, query, negated } => Expr::InSubquery {
                operand: rewrite_boxed(operand, rewriter)?,
                query: rewriter.query(query)?,
                negated: *negated,
            },
            Self::Like(operands, options) => {
                let (text, pattern, escape) = &**operands;
                let escape = escape.as_ref().map(|expr| expr.rewrite(rewriter)).transpose()?;
                Expr::Like(
                    (text.rewrite(rewriter)?, pattern.rewrite(rewriter)?, escape).into(),
                    *options,
                )
            }
            Self::Case { operand, arms, otherwise } => {
                let operand =
                    operand.as_ref().map(|expr| rewrite_boxed(expr, rewriter)).transpose()?;
                let arms =
                    arms.iter().map(|arm| rewrite_arm(arm, rewriter)).collect::<SqlResult<_>>()?;
                let otherwise =
                    otherwise.as_ref().map(|expr| rewrite_boxed(expr, rewriter)).transpose()?;
                Expr::Case { operand, arms, otherwise }
            }
            Self::Convert(operand, target) => {
                Expr::Convert(rewrite_boxed(operand, rewriter)?, Rc::clone(target))
            }
            Self::Cast(operand, data_type) => {
                Expr::Cast(rewrite_boxed(operand, rewriter)?, *data_type)
            }
            Self::Coerce(operand, data_type) => {
                Expr::Coerce(rewrite_boxed(operand, rewriter)?, *data_type)
            }
            Self::Call(function, args) => Expr::Call(*function, rewrite_all(args, rewriter)?),
            Self::ScalarSubquery(query) => Expr::ScalarSubquery(rewriter.query(query)?),
            Self::Exists(query) => Expr::Exists(rewriter.query(query)?),
        })
    }

    /// Visits direct children in source order, without entering subqueries.
    #[inline]
    pub fn for_each_child<'e>(&'e self, visit: &mut dyn FnMut(&'e Self)) {
        // Planning walks each expression many times, and most nodes are leaves. Testing for them
        // in this inlined method saves a call for each.
        if !matches!(self, Self::Literal(_) | Self::Column(_)) {
            self.visit_children(visit);
        }
    }

    fn visit_children<'e>(&'e self, visit: &mut dyn FnMut(&'e Self)) {
        match self {
            Self::Literal(_)
            | Self::Parameter(_)
            | Self::Column(_)
            | Self::ScalarSubquery(_)
            | Self::Exists(_) => {}
            Self::Chain { first, rest } => {
                visit(first);
                rest.iter().for_each(|step| visit(&step.operand));
            }
            Self::Compare(_, operands) | Self::IsDistinct { operands, .. } => {
                let (left, right) = &**operands;
                visit(left);
                visit(right);
            }
            Self::And(exprs) | Self::Or(exprs) | Self::Call(_, exprs) => {
                exprs.iter().for_each(visit);
            }
            Self::Not(operand) | Self::Negate(operand) | Self::BitNot(operand) => visit(operand),
            Self::IsNull { operand, .. } | Self::IsTruth { operand, .. } => visit(operand),
            Self::Cast(operand, _)
            | Self::Convert(operand, _)
            | Self::Coerce(operand, _)
            | Self::InSubquery { operand, .. } => visit(operand),
            Self::Between { operands, .. } => {
                let (tested, low, high) = &**operands;
                visit(tested);
                visit(low);
                visit(high);
            }
            Self::InKeys(operands, _) => operands.iter().for_each(visit),
            Self::In { operand, list, .. } => {
                visit(operand);
                list.iter().for_each(visit);
            }
            Self::Like(operands, _) => {
                let (text, pattern, escape) = &**operands;
                visit(text);
                visit(pattern);
                escape.iter().for_each(visit);
            }
            Self::Case { operand, arms, otherwise } => {
                operand.iter().for_each(|expr| visit(expr));
                for WhenClause { when, then } in arms {
                    visit(when);
                    visit(then);
                }
                otherwise.iter().for_each(|expr| visit(expr));
            }
        }
    }

    /// Like `for_each_child`, but lets `visit` change the children or stop with an error.
    pub(super) fn try_for_each_child_mut<'e>(
        &'e mut self,
        visit: &mut dyn FnMut(&'e mut Self) -> SqlResult<()>,
    ) -> SqlResult<()> {
        match self {
            Self::Literal(_)
            | Self::Parameter(_)
            | Self::Column(_)
            | Self::ScalarSubquery(_)
            | Self::Exists(_) => Ok(()),
            Self::Chain { first, rest } => {
                visit(first)?;
                rest.iter_mut().try_for_each(|step| visit(&mut step.operand))
            }
            Self::Compare(_, operands) | Self::IsDistinct { operands, .. } => {
                let (left, right) = &mut **operands;
                [left, right].into_iter().try_for_each(visit)
            }
            Self::And(exprs) | Self::Or(exprs) | Self::Call(_, exprs) | Self::InKeys(exprs, _) => {
                exprs.iter_mut().try_for_each(visit)
            }
            Self::Not(operand)
            | Self::Negate(operand)
            | Self::BitNot(operand)
            | Self::IsNull { operand, .. }
            | Self::IsTruth { operand, .. }
            | Self::Cast(operand, _)
            | Self::Convert(operand, _)
            | Self::Coerce(operand, _)
            | Self::InSubquery { operand, .. } => visit(operand),
            Self::Between { operands, .. } => {
                let (tested, low, high) = &mut **operands;
                [tested, low, high].into_iter().try_for_each(visit)
            }
            Self::In { operand, list, .. } => {
                visit(operand)?;
                list.iter_mut().try_for_each(visit)
            }
            Self::Like(operands, _) => {
                let (text, pattern, escape) = &mut **operands;
                [text, pattern].into_iter().chain(escape).try_for_each(visit)
            }
            Self::Case { operand, arms, otherwise } => {
                let arms = arms.iter_mut().flat_map(|WhenClause { when, then }| [when, then]);
                let (operand, otherwise) = (operand.as_deref_mut(), otherwise.as_deref_mut());
                operand.into_iter().chain(arms).chain(otherwise).try_for_each(visit)
            }
        }
    }

    pub(super) fn subquery_mut(&mut self) -> Option<&mut Q> {
        match self {
            Self::InSubquery { query, .. } | Self::ScalarSubquery(query) | Self::Exists(query) => {
                Some(query)
            }
            _ => None,
        }
    }

    /// The subquery of this node itself, ignoring children.
    pub fn subquery(&self) -> Option<&Q> {
        match self {
            Self::InSubquery { query, .. } | Self::ScalarSubquery(query) | Self::Exists(query) => {
                Some(query)
            }
            _ => None,
        }
    }

    /// Matches the comparison of a column with a literal, in either order: `5 < x` gives `x > 5`.
    pub fn as_column_comparison(&self) -> Option<ColumnComparison<'_, C>> {
        let Self::Compare(op, operands) = self else { return None };
        match &**operands {
            (Self::Column(column), Self::Literal(value)) => {
                Some(ColumnComparison { column, op: *op, value })
            }
            (Self::Literal(value), Self::Column(column)) => {
                Some(ColumnComparison { column, op: op.commuted(), value })
            }
            _ => None,
        }
    }

    /// Matches a call of a set-returning function.
    pub(crate) fn as_set_call(&self) -> Option<SetReturningCall<'_, Self>> {
        match self {
            Self::Call(Function::Builtin(builtin), args) if builtin.returns_set() => {
                Some(SetReturningCall { builtin, args })
            }
            _ => None,
        }
    }

    /// The value of a literal, or one of the same type for a parameter.
    pub(crate) fn example(&self) -> Option<&Value> {
        if let Self::Parameter(parameter) = self {
            Some(&parameter.example)
        } else {
            self.literal()
        }
    }

    pub fn literal(&self) -> Option<&Value> {
        if let Self::Literal(value) = self { Some(value) } else { None }
    }
}

fn rewrite_arm<C, Q, C2, Q2>(
    arm: &WhenClause<Expr<C, Q>>,
    rewriter: &mut dyn ExprRewriter<C, Q, C2, Q2>,
) -> SqlResult<WhenClause<Expr<C2, Q2>>> {
    Ok(WhenClause { when: arm.when.rewrite(rewriter)?, then: arm.then.rewrite(rewriter)? })
}

fn rewrite_boxed<C, Q, C2, Q2>(
    expr: &Expr<C, Q>,
    rewriter: &mut dyn ExprRewriter<C, Q, C2, Q2>,
) -> SqlResult<Box<Expr<C2, Q2>>> {
    expr.rewrite(rewriter).map(Box::new)
}

fn rewrite_all<C, Q, C2, Q2>(
    exprs: &[Expr<C, Q>],
    rewriter: &mut dyn ExprRewriter<C, Q, C2, Q2>,
) -> SqlResult<Vec<Expr<C2, Q2>>> {
    exprs.iter().map(|expr| expr.rewrite(rewriter)).collect()
}
