//! Bound expression trees, shared by logical and physical plans.

use super::Function;
use crate::operator::{Comparison, Infix};
use crate::parse::ast::Like;
use crate::problem::Outcome;
use crate::value::{Type, Value};
use alloc::boxed::Box;
use alloc::vec::Vec;

/// An expression, generic over column references `C` and subqueries `Q`. A trailing `bool` means
/// negated.
#[derive(Clone, Debug, PartialEq)]
pub enum Expr<C, Q> {
    Literal(Value),
    Column(C),
    /// Left-associative operators of equal precedence.
    Chain(Box<Self>, Vec<(Infix, Self)>),
    Compare(Comparison, Box<(Self, Self)>),
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
    Negate(Box<Self>),
    Invert(Box<Self>),
    IsNull(Box<Self>, bool),
    /// `IS TRUE` or `IS FALSE`: operand, expected value, negated.
    IsTruth(Box<Self>, bool, bool),
    Distinct(Box<(Self, Self)>, bool),
    Between(Box<(Self, Self, Self)>, bool),
    In(Box<Self>, Vec<Self>, bool),
    InQuery(Box<Self>, Q, bool),
    /// `[NOT]` LIKE: text, pattern, escape.
    Like(Box<(Self, Self, Option<Self>)>, Like),
    /// CASE: operand, pairs of WHEN and THEN, ELSE.
    Case(Option<Box<Self>>, Vec<(Self, Self)>, Option<Box<Self>>),
    Cast(Box<Self>, Type),
    /// SQLite: applies type affinity before a comparison. PostgreSQL: checks that each step of an
    /// integer chain fits the type.
    Prefer(Box<Self>, Type),
    Call(Function, Vec<Self>),
    Query(Q),
    Exists(Q),
}

/// Maps the columns and subqueries of an expression.
pub trait Turn<C, Q, C2, Q2> {
    fn column(&mut self, column: &C) -> Outcome<Expr<C2, Q2>>;
    fn query(&mut self, query: &Q) -> Outcome<Q2>;
    /// Called before descending; `Some` replaces the whole subtree.
    fn whole(&mut self, _part: &Expr<C, Q>) -> Option<Expr<C2, Q2>> {
        None
    }
}

impl<C, Q> Expr<C, Q> {
    pub fn turn<C2, Q2>(&self, to: &mut dyn Turn<C, Q, C2, Q2>) -> Outcome<Expr<C2, Q2>> {
        if let Some(whole) = to.whole(self) {
            return Ok(whole);
        }
        let pair = |it: &(Self, Self), to: &mut dyn Turn<C, Q, C2, Q2>| -> Outcome<_> {
            Ok((it.0.turn(to)?, it.1.turn(to)?))
        };
        let boxed = |it: &Self, to: &mut dyn Turn<C, Q, C2, Q2>| it.turn(to).map(Box::new);
        Ok(match self {
            Self::Literal(value) => Expr::Literal(value.clone()),
            Self::Column(column) => return to.column(column),
            Self::Chain(first, rest) => {
                let first = boxed(first, to)?;
                let rest = rest.iter().map(|(infix, it)| Ok((*infix, it.turn(to)?)));
                Expr::Chain(first, rest.collect::<Outcome<_>>()?)
            }
            Self::Compare(how, both) => Expr::Compare(*how, pair(both, to)?.into()),
            Self::All(parts) => Expr::All(turn_all(parts, to)?),
            Self::Any(parts) => Expr::Any(turn_all(parts, to)?),
            Self::Not(it) => Expr::Not(boxed(it, to)?),
            Self::Negate(it) => Expr::Negate(boxed(it, to)?),
            Self::Invert(it) => Expr::Invert(boxed(it, to)?),
            Self::IsNull(it, negated) => Expr::IsNull(boxed(it, to)?, *negated),
            Self::IsTruth(it, truth, negated) => Expr::IsTruth(boxed(it, to)?, *truth, *negated),
            Self::Distinct(both, negated) => Expr::Distinct(pair(both, to)?.into(), *negated),
            Self::Between(all, negated) => {
                let all = (all.0.turn(to)?, all.1.turn(to)?, all.2.turn(to)?);
                Expr::Between(all.into(), *negated)
            }
            Self::In(it, list, negated) => Expr::In(boxed(it, to)?, turn_all(list, to)?, *negated),
            Self::InQuery(it, query, negated) => {
                Expr::InQuery(boxed(it, to)?, to.query(query)?, *negated)
            }
            Self::Like(all, how) => {
                let escape = all.2.as_ref().map(|it| it.turn(to)).transpose()?;
                Expr::Like((all.0.turn(to)?, all.1.turn(to)?, escape).into(), *how)
            }
            Self::Case(operand, arms, otherwise) => {
                let operand = operand.as_ref().map(|it| boxed(it, to)).transpose()?;
                let arms = arms.iter().map(|arm| pair(arm, to)).collect::<Outcome<_>>()?;
                let otherwise = otherwise.as_ref().map(|it| boxed(it, to)).transpose()?;
                Expr::Case(operand, arms, otherwise)
            }
            Self::Cast(it, kind) => Expr::Cast(boxed(it, to)?, *kind),
            Self::Prefer(it, kind) => Expr::Prefer(boxed(it, to)?, *kind),
            Self::Call(function, given) => Expr::Call(*function, turn_all(given, to)?),
            Self::Query(query) => Expr::Query(to.query(query)?),
            Self::Exists(query) => Expr::Exists(to.query(query)?),
        })
    }

    /// Visits direct children in source order, without entering subqueries.
    pub fn parts<'e>(&'e self, see: &mut dyn FnMut(&'e Self)) {
        match self {
            Self::Literal(_) | Self::Column(_) | Self::Query(_) | Self::Exists(_) => {}
            Self::Chain(first, rest) => {
                see(first);
                rest.iter().for_each(|(_, it)| see(it));
            }
            Self::Compare(_, both) | Self::Distinct(both, _) => {
                see(&both.0);
                see(&both.1);
            }
            Self::All(parts) | Self::Any(parts) | Self::Call(_, parts) => {
                parts.iter().for_each(see);
            }
            Self::Not(it) | Self::Negate(it) | Self::Invert(it) => see(it),
            Self::IsNull(it, _) | Self::IsTruth(it, ..) => see(it),
            Self::Cast(it, _) | Self::Prefer(it, _) | Self::InQuery(it, ..) => see(it),
            Self::Between(all, _) => {
                see(&all.0);
                see(&all.1);
                see(&all.2);
            }
            Self::In(it, list, _) => {
                see(it);
                list.iter().for_each(see);
            }
            Self::Like(all, _) => {
                see(&all.0);
                see(&all.1);
                all.2.iter().for_each(see);
            }
            Self::Case(operand, arms, otherwise) => {
                operand.iter().for_each(|it| see(it));
                for (when, then) in arms {
                    see(when);
                    see(then);
                }
                otherwise.iter().for_each(|it| see(it));
            }
        }
    }

    /// The subquery of this node itself, ignoring children.
    pub fn own_query(&self) -> Option<&Q> {
        match self {
            Self::InQuery(_, query, _) | Self::Query(query) | Self::Exists(query) => Some(query),
            _ => None,
        }
    }

    pub fn literal(&self) -> Option<&Value> {
        if let Self::Literal(value) = self { Some(value) } else { None }
    }
}

fn turn_all<C, Q, C2, Q2>(
    parts: &[Expr<C, Q>],
    to: &mut dyn Turn<C, Q, C2, Q2>,
) -> Outcome<Vec<Expr<C2, Q2>>> {
    parts.iter().map(|it| it.turn(to)).collect()
}
