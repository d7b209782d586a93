//! Pratt parser for operators. A higher precedence binds tighter.

use super::Parser;
use super::ast::{Expr, ExprKind, Like};
use super::lexer::Kind;
use crate::limit;
use crate::operator::{Comparison, Infix};
use crate::problem::{Outcome, Problem, Span};
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

/// An infix or postfix operator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    Or,
    And,
    Infix(Infix),
    Is,
    In,
    Between,
    Like { any_case: bool },
    IsNull,
    NotNull,
    Cast,
    Collate,
}

const NOT: u8 = 3;
const SIGN: u8 = 10;

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Outcome<Expr> {
        self.above(0)
    }

    /// Parses an expression that stops before AND and OR.
    pub(super) fn operand(&mut self) -> Outcome<Expr> {
        self.above(NOT)
    }

    /// Parses a primary expression with signs and casts, such as a DEFAULT value.
    pub(super) fn signed_operand(&mut self) -> Outcome<Expr> {
        self.above(SIGN)
    }

    fn above(&mut self, least: u8) -> Outcome<Expr> {
        self.enter()?;
        let mut left = self.prefix()?;
        // Precedence of `left` if it is a chain built by this loop, otherwise 0.
        let mut chained = 0;
        while let Some((operator, negated, rank)) = self.operator() {
            if rank < least {
                break;
            }
            self.at += 1 + usize::from(negated);
            left = self.join(left, operator, negated, rank, &mut chained)?;
        }
        self.depth -= 1;
        Ok(left)
    }

    fn prefix(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        if self.takes("not") {
            let operand = self.above(NOT + 1)?;
            let height = operand.height;
            return self.node(ExprKind::Not(operand.into()), from, height);
        }
        let Kind::Sign(sign @ ("-" | "+" | "~")) = self.peek().kind else { return self.primary() };
        self.at += 1;
        if sign == "-" && self.peek().kind == Kind::Number {
            let is_cast = matches!(self.ahead(1).kind, Kind::Sign("::"));
            if !is_cast {
                return self.number(true, from);
            }
        }
        let operand = self.above(SIGN)?;
        let height = operand.height;
        match sign {
            "+" => Ok(operand),
            "-" => self.node(ExprKind::Negate(operand.into()), from, height),
            _ => self.node(ExprKind::Invert(operand.into()), from, height),
        }
    }

    /// Builds a node from `start` to the last consumed token, enforcing the height limit.
    pub(super) fn node(&mut self, kind: ExprKind, from: Span, below: u16) -> Outcome<Expr> {
        let height = below + 1;
        if height > limit::DEPTH {
            return Err(self.too_deep());
        }
        self.tallest = self.tallest.max(height);
        Ok(Expr { kind, span: from.upto(self.last()), height })
    }

    /// Returns the operator, whether NOT precedes it, and its precedence.
    fn operator(&self) -> Option<(Operator, bool, u8)> {
        let is_sqlite = self.dialect.is_sqlite();
        // Equality; IN, LIKE and BETWEEN; ordering; bitwise; additive; multiplicative;
        // concatenation.
        let ranks: [u8; 7] = if is_sqlite { [4, 4, 5, 6, 7, 8, 9] } else { [5, 6, 5, 7, 8, 9, 7] };
        if let Kind::Sign(sign) = self.peek().kind {
            let (infix, rank) = match sign {
                "=" | "==" => (Infix::Compare(Comparison::Equal), ranks[0]),
                "<>" | "!=" => (Infix::Compare(Comparison::NotEqual), ranks[0]),
                "<" => (Infix::Compare(Comparison::Less), ranks[2]),
                "<=" => (Infix::Compare(Comparison::LessEqual), ranks[2]),
                ">" => (Infix::Compare(Comparison::Greater), ranks[2]),
                ">=" => (Infix::Compare(Comparison::GreaterEqual), ranks[2]),
                "&" => (Infix::BitAnd, ranks[3]),
                "|" => (Infix::BitOr, ranks[3]),
                "<<" => (Infix::ShiftLeft, ranks[3]),
                ">>" => (Infix::ShiftRight, ranks[3]),
                "+" => (Infix::Add, ranks[4]),
                "-" => (Infix::Subtract, ranks[4]),
                "*" => (Infix::Multiply, ranks[5]),
                "/" => (Infix::Divide, ranks[5]),
                "%" => (Infix::Modulo, ranks[5]),
                "||" => (Infix::Concat, ranks[6]),
                "::" => return Some((Operator::Cast, false, 11)),
                _ => return None,
            };
            return Some((Operator::Infix(infix), false, rank));
        }
        let negated = self.is("not");
        let word = self.word_ahead(usize::from(negated));
        let is = |known: &str| word.eq_ignore_ascii_case(known);
        let (operator, rank) = match word.len() {
            2 if is("or") => (Operator::Or, 1),
            2 if is("is") => (Operator::Is, 4),
            2 if is("in") => (Operator::In, ranks[1]),
            3 if is("and") => (Operator::And, 2),
            4 if is("like") => (Operator::Like { any_case: is_sqlite }, ranks[1]),
            4 if is("null") && negated => (Operator::NotNull, 4),
            5 if is("ilike") => (Operator::Like { any_case: true }, ranks[1]),
            6 if is("isnull") => (Operator::IsNull, 4),
            7 if is("between") => (Operator::Between, ranks[1]),
            7 if is("notnull") => (Operator::NotNull, 4),
            7 if is("collate") => (Operator::Collate, 11),
            _ => return None,
        };
        let may_be_negated = matches!(
            operator,
            Operator::In | Operator::Between | Operator::Like { .. } | Operator::NotNull
        );
        (may_be_negated || !negated).then_some((operator, negated, rank))
    }

    /// Parses the remaining operands of an operator that has just been consumed.
    fn join(
        &mut self,
        left: Expr,
        operator: Operator,
        negated: bool,
        rank: u8,
        chained: &mut u8,
    ) -> Outcome<Expr> {
        let (from, height) = (left.span, left.height);
        let is_chain = core::mem::replace(chained, 0) == rank;
        match operator {
            Operator::Infix(Infix::Compare(how)) if self.begins_any() => self.any(left, how),
            Operator::Or | Operator::And | Operator::Infix(_) => {
                let right = self.above(rank + 1)?;
                *chained = rank;
                self.chain(left, operator, right, is_chain)
            }
            Operator::Is => self.is_what(left),
            Operator::IsNull => self.node(ExprKind::IsNull(left.into(), false), from, height),
            Operator::NotNull => self.node(ExprKind::IsNull(left.into(), true), from, height),
            Operator::In => self.is_in(left, negated),
            Operator::Between => {
                let low = self.above(rank + 1)?;
                self.needs("and")?;
                let high = self.above(rank + 1)?;
                let height = height.max(low.height).max(high.height);
                let parts = Box::new((left, low, high));
                self.node(ExprKind::Between(parts, negated), from, height)
            }
            Operator::Like { any_case } => {
                let pattern = self.above(rank + 1)?;
                let escape = if self.takes("escape") { Some(self.above(rank + 1)?) } else { None };
                let height = height.max(pattern.height);
                let height = escape.as_ref().map_or(height, |it| height.max(it.height));
                let parts = Box::new((left, pattern, escape));
                self.node(ExprKind::Like(parts, Like { negated, any_case }), from, height)
            }
            Operator::Cast => {
                let kind = self.kind()?;
                self.node(ExprKind::Cast(left.into(), kind), from, height)
            }
            Operator::Collate => {
                // Only bytewise collations are supported.
                let name = self.name("a collation")?;
                if matches!(name.text.as_str(), "binary" | "c" | "posix" | "ucs_basic") {
                    return Ok(left);
                }
                let message = alloc::format!("there is no collation {}", name.text);
                Err(crate::problem::Problem::at(name.span, message).hint("there is \"C\""))
            }
        }
    }

    /// Whether ANY, SOME or ALL and a subquery follow.
    fn begins_any(&self) -> bool {
        let is_query = ["select", "values", "with"].iter().any(|it| self.is_ahead(2, it));
        is_query
            && matches!(self.ahead(1).kind, Kind::Sign("("))
            && ["any", "some", "all"].iter().any(|it| self.is(it))
    }

    /// Rewrites `= ANY` to IN and `<> ALL` to NOT IN. Other forms are unsupported.
    fn any(&mut self, left: Expr, how: Comparison) -> Outcome<Expr> {
        let (from, height, word) = (left.span, left.height, self.peek().span);
        let negated = match (how, self.is("all")) {
            (Comparison::Equal, false) => false,
            (Comparison::NotEqual, true) => true,
            _ => {
                return Err(Problem::at(word, "there are only = ANY and <> ALL of a query yet")
                    .hint("compare with min() or max() of it"));
            }
        };
        self.at += 2;
        let (query, below) = self.subquery()?;
        self.needs_sign(")")?;
        self.node(ExprKind::InQuery(left.into(), query, negated), from, height.max(below))
    }

    /// Appends `right` to `left` if `is_chain`; otherwise starts a new chain.
    fn chain(
        &mut self,
        left: Expr,
        operator: Operator,
        right: Expr,
        is_chain: bool,
    ) -> Outcome<Expr> {
        let (from, height) = (left.span, left.height.max(right.height));
        let Expr { kind, span, height: own } = left;
        let joined = own.max(right.height + 1);
        let kind = match (operator, kind) {
            (Operator::And, ExprKind::All(mut parts)) if is_chain => {
                parts.push(right);
                ExprKind::All(parts)
            }
            (Operator::Or, ExprKind::Any(mut parts)) if is_chain => {
                parts.push(right);
                ExprKind::Any(parts)
            }
            (Operator::Infix(infix), ExprKind::Chain(first, mut rest)) if is_chain => {
                rest.push((infix, right));
                ExprKind::Chain(first, rest)
            }
            (operator, kind) => {
                let left = Expr { kind, span, height: own };
                let kind = match operator {
                    Operator::And => ExprKind::All(vec![left, right]),
                    Operator::Infix(infix) => ExprKind::Chain(left.into(), vec![(infix, right)]),
                    _ => ExprKind::Any(vec![left, right]),
                };
                return self.node(kind, from, height);
            }
        };
        self.node(kind, from, joined - 1)
    }

    fn is_what(&mut self, left: Expr) -> Outcome<Expr> {
        let (from, height) = (left.span, left.height);
        let negated = self.takes("not");
        if self.takes("null") {
            return self.node(ExprKind::IsNull(left.into(), negated), from, height);
        }
        if self.is("true") || self.is("false") {
            let truth = self.is("true");
            self.at += 1;
            return self.node(ExprKind::IsTruth(left.into(), truth, negated), from, height);
        }
        let is_distinct = self.takes("distinct");
        if is_distinct {
            self.needs("from")?;
        } else if !self.dialect.is_sqlite() {
            return Err(self.unexpected("NULL, TRUE, FALSE or DISTINCT FROM"));
        }
        let right = self.above(5)?;
        let height = height.max(right.height);
        let parts = Box::new((left, right));
        self.node(ExprKind::Distinct(parts, is_distinct == negated), from, height)
    }

    fn is_in(&mut self, left: Expr, negated: bool) -> Outcome<Expr> {
        let (from, height) = (left.span, left.height);
        if self.dialect.is_sqlite() && !self.is_sign("(") {
            // SQLite accepts `x IN table`.
            let query = self.whole_table()?;
            return self.node(ExprKind::InQuery(left.into(), query.into(), negated), from, height);
        }
        self.needs_sign("(")?;
        if self.begins_query() {
            let (query, below) = self.subquery()?;
            self.needs_sign(")")?;
            let kind = ExprKind::InQuery(left.into(), query, negated);
            return self.node(kind, from, height.max(below));
        }
        let empty = self.dialect.is_sqlite() && self.is_sign(")");
        let list = if empty { Vec::new() } else { self.listed(Self::expression)? };
        self.needs_sign(")")?;
        let height = list.iter().fold(height, |height, it| height.max(it.height));
        self.node(ExprKind::In(left.into(), list, negated), from, height)
    }
}
