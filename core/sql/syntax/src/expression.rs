//! Parses the operators in expressions, by top-down operator precedence (Pratt, 1973).
//!
//! The difficulty is to decide where an operand ends: in `1 + 2 * 3`, the 2 belongs to `*`. Each
//! operator therefore has a precedence, and a higher one binds tighter. `parse_subexpr` reads one
//! operand, and then takes operators for as long as they reach a given minimum. For the right side
//! of each, it calls itself with a minimum just above that operator's own precedence.
//!
//! For example, in `1 + 2 * 3 - 4`, the call for the right side of `+` takes `2 * 3`, but stops at
//! `-`. The outer call takes `- 4` instead, which makes the operators left-associative.
//!
//! Consecutive operators of equal precedence form a *chain*, which is one flat node. A long sum
//! thus stays below the limit on height, which the crate's documentation defines.

use crate::Parser;
use crate::ast::{ChainLink, Expr, ExprKind, FunctionCall, Ident, LikeOptions, QuantifiedOperator};
use crate::clauses::is_bytewise_collation;
use crate::lexer::TokenKind;
use crate::primary::Subquery;
use crate::scanner::POSTGRES_OPERATORS;
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// An infix or postfix operator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    Or,
    And,
    Infix(BinaryOp),
    /// An operator that the binder looks up by its symbol.
    Builtin(&'static str),
    Is,
    In,
    Between,
    Like {
        case_insensitive: bool,
    },
    IsNull,
    NotNull,
    SimilarTo,
    Cast,
    Collate,
    AtTimeZone,
    Overlaps,
}

/// An operator at its place in the text.
#[derive(Clone, Copy)]
struct OperatorUse {
    operator: Operator,
    /// Whether NOT precedes the operator, as in NOT LIKE.
    negated: bool,
    precedence: u8,
}

// The levels that both dialects share. The others are in `Precedences`.
const OR_PRECEDENCE: u8 = 1;
const AND_PRECEDENCE: u8 = 2;
const NOT_PRECEDENCE: u8 = 3;
const IS_PRECEDENCE: u8 = 4;
/// PostgreSQL's "any other operator", such as `@>` or `~`.
const BUILTIN_PRECEDENCE: u8 = 7;
const POWER_PRECEDENCE: u8 = 10;
const TIME_ZONE_PRECEDENCE: u8 = 11;
const UNARY_PRECEDENCE: u8 = 12;
/// `::` and COLLATE.
const POSTFIX_PRECEDENCE: u8 = 13;

/// The precedence levels that differ between dialects.
struct Precedences {
    equality: u8,
    in_like_between: u8,
    /// `<`, `<=`, `>` and `>=`.
    ordering: u8,
    bitwise: u8,
    additive: u8,
    multiplicative: u8,
    concat: u8,
}

const POSTGRES_PRECEDENCES: Precedences = Precedences {
    equality: 5,
    in_like_between: 6,
    ordering: 5,
    bitwise: 7,
    additive: 8,
    multiplicative: 9,
    concat: 7,
};

const SQLITE_PRECEDENCES: Precedences = Precedences {
    equality: 4,
    in_like_between: 4,
    ordering: 5,
    bitwise: 6,
    additive: 7,
    multiplicative: 8,
    concat: 9,
};

/// The height of the tallest of `exprs`, or 0 if there are none.
pub(crate) fn max_height<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> u16 {
    exprs.into_iter().map(|expr| expr.height).max().unwrap_or(0)
}

impl Parser<'_> {
    pub(crate) fn parse_expr(&mut self) -> SqlResult<Expr> {
        self.parse_subexpr(/* min_precedence */ 0)
    }

    /// Parses an expression that stops before AND and OR.
    pub(crate) fn parse_conjunct(&mut self) -> SqlResult<Expr> {
        self.parse_subexpr(NOT_PRECEDENCE)
    }

    /// Parses an expression that stops before IN, LIKE and comparisons.
    pub(crate) fn parse_string_operand(&mut self) -> SqlResult<Expr> {
        self.parse_subexpr(BUILTIN_PRECEDENCE)
    }

    /// Parses a primary expression with signs and casts, such as a DEFAULT value.
    pub(crate) fn parse_unary(&mut self) -> SqlResult<Expr> {
        self.parse_subexpr(UNARY_PRECEDENCE)
    }

    /// Parses an expression up to the first operator whose precedence is below `min_precedence`.
    fn parse_subexpr(&mut self, min_precedence: u8) -> SqlResult<Expr> {
        self.enter_nested()?;
        let mut left = self.parse_prefix()?;
        // The precedence of `left` if it is a chain that this loop has built. A chain in
        // parentheses comes from `parse_prefix` instead, and so is never extended.
        let mut chain_precedence = None;
        while let Some(next) = self.peek_operator() {
            if next.precedence < min_precedence {
                break;
            }
            // Consume the operator and any NOT before it.
            self.pos += 1 + usize::from(next.negated);
            left = self.parse_infix(left, next, &mut chain_precedence)?;
        }
        if self.at_keyword("operator") && self.peek_nth(1).kind == TokenKind::Symbol("(") {
            return Err(self.refusal("the OPERATOR() syntax"));
        }
        self.depth -= 1;
        Ok(left)
    }

    /// Parses the first operand of an expression, with any prefix operators.
    fn parse_prefix(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        if self.eat_keyword("not") {
            let operand = self.parse_subexpr(NOT_PRECEDENCE + 1)?;
            let height = operand.height;
            return self.make_expr(ExprKind::Not(operand.into()), start, height);
        }
        // PostgreSQL's operators for the absolute value, the square root and the cube root.
        if let TokenKind::Symbol(symbol @ ("@" | "|/" | "||/")) = self.peek().kind {
            self.pos += 1;
            let operand = self.parse_subexpr(BUILTIN_PRECEDENCE + 1)?;
            return self.make_call(symbol, vec![operand], start);
        }
        let TokenKind::Symbol(symbol @ ("-" | "+" | "~")) = self.peek().kind else {
            let primary = self.parse_primary()?;
            return self.parse_indirection(primary);
        };
        self.pos += 1;
        if symbol == "-" && self.peek().kind == TokenKind::Number {
            // Fold the sign into the literal, so that the smallest integer fits. A cast binds
            // tighter than the sign: `-1::text` means `-(1::text)`.
            let is_cast = matches!(self.peek_nth(1).kind, TokenKind::Symbol("::"));
            if !is_cast {
                return self.parse_number(/* negative */ true, start);
            }
        }
        // In PostgreSQL, `~` binds less tightly than a sign: `~a + b` means `~(a + b)`.
        let is_loose = symbol == "~" && !self.dialect.is_sqlite();
        let operand =
            self.parse_subexpr(if is_loose { BUILTIN_PRECEDENCE + 1 } else { UNARY_PRECEDENCE })?;
        let height = operand.height;
        let has_affinity = matches!(operand.kind, ExprKind::Column { .. } | ExprKind::Cast(..));
        match symbol {
            // SQLite's `+` keeps the value but removes its affinity, exactly as COALESCE does.
            "+" if self.dialect.is_sqlite() && has_affinity => {
                self.make_call("coalesce", vec![operand], start)
            }
            "+" => Ok(operand),
            "-" => self.make_expr(ExprKind::Negate(operand.into()), start, height),
            _ => self.make_expr(ExprKind::BitNot(operand.into()), start, height),
        }
    }

    /// Builds a node that spans from `start` to the last consumed token, and enforces the height
    /// limit. `child_height` is the height of its tallest child.
    pub(crate) fn make_expr(
        &mut self,
        kind: ExprKind,
        start: Span,
        child_height: u16,
    ) -> SqlResult<Expr> {
        let height = child_height + 1;
        if height > limits::MAX_EXPR_DEPTH {
            return Err(self.depth_error());
        }
        self.max_expr_height = self.max_expr_height.max(height);
        Ok(Expr { kind, span: start.through(self.prev_span()), height })
    }

    /// Builds a node without children.
    pub(crate) fn make_leaf(&mut self, kind: ExprKind, start: Span) -> SqlResult<Expr> {
        self.make_expr(kind, start, /* child_height */ 0)
    }

    /// Builds a call of the function or operator `name`.
    pub(crate) fn make_call(
        &mut self,
        name: &str,
        arguments: Vec<Expr>,
        start: Span,
    ) -> SqlResult<Expr> {
        let height = max_height(&arguments);
        let name = Ident { text: name.into(), span: start };
        let call = FunctionCall::new(name, arguments);
        self.make_expr(ExprKind::Call(call.into()), start, height)
    }

    /// The infix or postfix operator that comes next, if any.
    fn peek_operator(&self) -> Option<OperatorUse> {
        let precedences =
            if self.dialect.is_sqlite() { &SQLITE_PRECEDENCES } else { &POSTGRES_PRECEDENCES };
        match self.peek().kind {
            TokenKind::Symbol(symbol) => self.symbol_operator(symbol, precedences),
            _ => self.peek_keyword_operator(precedences),
        }
    }

    fn symbol_operator(
        &self,
        symbol: &'static str,
        precedences: &Precedences,
    ) -> Option<OperatorUse> {
        use Operator::{Builtin, Cast, Infix};
        let is_sqlite = self.dialect.is_sqlite();
        let compare = |comparison| Infix(BinaryOp::Compare(comparison));
        let (operator, precedence) = match symbol {
            "=" | "==" => (compare(Comparison::Equal), precedences.equality),
            "<>" | "!=" => (compare(Comparison::NotEqual), precedences.equality),
            "<" => (compare(Comparison::Less), precedences.ordering),
            "<=" => (compare(Comparison::LessEqual), precedences.ordering),
            ">" => (compare(Comparison::Greater), precedences.ordering),
            ">=" => (compare(Comparison::GreaterEqual), precedences.ordering),
            "&" => (Infix(BinaryOp::BitAnd), precedences.bitwise),
            "|" => (Infix(BinaryOp::BitOr), precedences.bitwise),
            "<<" | ">>" if !is_sqlite => (Builtin(symbol), BUILTIN_PRECEDENCE),
            "<<" => (Infix(BinaryOp::ShiftLeft), precedences.bitwise),
            ">>" => (Infix(BinaryOp::ShiftRight), precedences.bitwise),
            "+" => (Infix(BinaryOp::Add), precedences.additive),
            "-" => (Infix(BinaryOp::Subtract), precedences.additive),
            "*" => (Infix(BinaryOp::Multiply), precedences.multiplicative),
            "/" => (Infix(BinaryOp::Divide), precedences.multiplicative),
            "%" => (Infix(BinaryOp::Modulo), precedences.multiplicative),
            "||" => (Infix(BinaryOp::Concat), precedences.concat),
            "::" => (Cast, POSTFIX_PRECEDENCE),
            // The first two are frequent enough to spare the search below. `=>` names an argument.
            "," | ")" | "=>" => return None,
            "^" if !is_sqlite => (Builtin(symbol), POWER_PRECEDENCE),
            _ if !is_sqlite && POSTGRES_OPERATORS.contains(&symbol) => {
                (Builtin(symbol), BUILTIN_PRECEDENCE)
            }
            _ => return None,
        };
        Some(OperatorUse { operator, negated: false, precedence })
    }

    fn peek_keyword_operator(&self, precedences: &Precedences) -> Option<OperatorUse> {
        let is_sqlite = self.dialect.is_sqlite();
        let negated = self.at_keyword("not");
        let word = self.nth_word(usize::from(negated));
        let is_keyword = |keyword: &str| word.eq_ignore_ascii_case(keyword);
        // Dispatching on the length first avoids most string comparisons.
        let (operator, precedence) = match word.len() {
            2 if is_keyword("or") => (Operator::Or, OR_PRECEDENCE),
            2 if is_keyword("is") => (Operator::Is, IS_PRECEDENCE),
            2 if is_keyword("in") => (Operator::In, precedences.in_like_between),
            2 if is_keyword("at")
                && self.is_keyword_at(2, "zone")
                && self.is_keyword_at(1, "time") =>
            {
                (Operator::AtTimeZone, TIME_ZONE_PRECEDENCE)
            }
            3 if is_keyword("and") => (Operator::And, AND_PRECEDENCE),
            4 if is_keyword("like") => {
                (Operator::Like { case_insensitive: is_sqlite }, precedences.in_like_between)
            }
            4 if is_keyword("null") && negated && is_sqlite => (Operator::NotNull, IS_PRECEDENCE),
            5 if is_keyword("ilike") => {
                (Operator::Like { case_insensitive: true }, precedences.in_like_between)
            }
            6 if is_keyword("isnull") => (Operator::IsNull, IS_PRECEDENCE),
            7 if is_keyword("between") => (Operator::Between, precedences.in_like_between),
            7 if is_keyword("similar") && self.is_keyword_at(1 + usize::from(negated), "to") => {
                (Operator::SimilarTo, precedences.in_like_between)
            }
            7 if is_keyword("notnull") && !negated => (Operator::NotNull, IS_PRECEDENCE),
            7 if is_keyword("collate") => (Operator::Collate, POSTFIX_PRECEDENCE),
            8 if is_keyword("overlaps") && !is_sqlite => (Operator::Overlaps, POSTFIX_PRECEDENCE),
            _ => return None,
        };
        let may_be_negated = matches!(
            operator,
            Operator::In
                | Operator::Between
                | Operator::SimilarTo
                | Operator::Like { .. }
                | Operator::NotNull
        );
        (may_be_negated || !negated).then_some(OperatorUse { operator, negated, precedence })
    }

    /// Parses the remaining operands of an operator that has just been consumed. Sets
    /// `chain_precedence` to that of the result if it is a chain, and otherwise to `None`.
    fn parse_infix(
        &mut self,
        left: Expr,
        OperatorUse { operator, negated, precedence }: OperatorUse,
        chain_precedence: &mut Option<u8>,
    ) -> SqlResult<Expr> {
        let (start, height) = (left.span, left.height);
        let continues_chain = chain_precedence.take() == Some(precedence);
        match operator {
            Operator::Infix(BinaryOp::Compare(comparison)) if self.at_quantifier() => {
                self.parse_quantified(left, QuantifiedOperator::Compare(comparison))
            }
            Operator::Builtin(symbol) if self.at_quantifier() => {
                self.parse_quantified(left, QuantifiedOperator::Builtin(symbol))
            }
            Operator::Like { case_insensitive } if self.at_quantifier() => {
                let options = LikeOptions { negated, case_insensitive };
                self.parse_quantified(left, QuantifiedOperator::Like(options))
            }
            Operator::Or | Operator::And | Operator::Infix(_) => {
                let right = self.parse_subexpr(precedence + 1)?;
                *chain_precedence = Some(precedence);
                self.extend_chain(left, operator, right, continues_chain)
            }
            Operator::Builtin(symbol) => {
                let right = self.parse_subexpr(precedence + 1)?;
                self.make_call(symbol, vec![left, right], start)
            }
            Operator::SimilarTo => self.parse_similar_to(left, negated),
            Operator::AtTimeZone => {
                self.pos += 2; // Skips TIME ZONE.
                let zone = self.parse_subexpr(precedence + 1)?;
                self.make_call("timezone", vec![zone, left], start)
            }
            Operator::Overlaps => self.parse_overlaps(left),
            Operator::Is => self.parse_is(left),
            Operator::IsNull | Operator::NotNull => {
                let negated = operator == Operator::NotNull;
                self.make_expr(ExprKind::IsNull { operand: left.into(), negated }, start, height)
            }
            Operator::In => self.parse_in(left, negated),
            Operator::Between => self.parse_between(left, negated, precedence),
            Operator::Like { case_insensitive } => {
                self.parse_like(left, LikeOptions { negated, case_insensitive }, precedence)
            }
            Operator::Cast => {
                if self.eat_sequence_regclass() {
                    return Ok(left);
                }
                let data_type = self.parse_data_type()?;
                self.make_expr(ExprKind::Cast(left.into(), data_type), start, height)
            }
            Operator::Collate => {
                self.parse_collation()?;
                Ok(left)
            }
        }
    }

    fn parse_between(&mut self, left: Expr, negated: bool, precedence: u8) -> SqlResult<Expr> {
        self.refuse_clauses("BETWEEN", &["symmetric"])?;
        self.eat_keyword("asymmetric");
        let low = self.parse_subexpr(precedence + 1)?;
        self.expect_keyword("and")?;
        let high = self.parse_subexpr(precedence + 1)?;
        let start = left.span;
        let height = max_height([&left, &low, &high]);
        let kind =
            ExprKind::Between { operand: left.into(), low: low.into(), high: high.into(), negated };
        self.make_expr(kind, start, height)
    }

    fn parse_like(&mut self, left: Expr, options: LikeOptions, precedence: u8) -> SqlResult<Expr> {
        let pattern = self.parse_subexpr(precedence + 1)?;
        let has_escape = self.eat_keyword("escape");
        let escape = if has_escape { Some(self.parse_subexpr(precedence + 1)?) } else { None };
        let start = left.span;
        let height = max_height([&left, &pattern].into_iter().chain(&escape));
        let escape = escape.map(Box::new);
        let kind = ExprKind::Like { text: left.into(), pattern: pattern.into(), escape, options };
        self.make_expr(kind, start, height)
    }

    /// Parses the name after COLLATE. Text is always compared bytewise, so only collations that do
    /// the same are accepted.
    fn parse_collation(&mut self) -> SqlResult<()> {
        self.skip_schema("pg_catalog");
        let name = self.parse_ident("a collation")?;
        if is_bytewise_collation(&name.text) {
            return Ok(());
        }
        let message = alloc::format!("collation \"{}\" is not supported", name.text);
        Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message)
            .hint("only bytewise collations, such as \"C\", are supported"))
    }

    /// Appends `right` to `left` if `continues_chain`; otherwise starts a new chain.
    fn extend_chain(
        &mut self,
        left: Expr,
        operator: Operator,
        right: Expr,
        continues_chain: bool,
    ) -> SqlResult<Expr> {
        let Expr { kind, span, height: left_height } = left;
        let right_height = right.height;
        let kind = match (operator, kind) {
            (Operator::And, ExprKind::And(mut operands)) if continues_chain => {
                operands.push(right);
                ExprKind::And(operands)
            }
            (Operator::Or, ExprKind::Or(mut operands)) if continues_chain => {
                operands.push(right);
                ExprKind::Or(operands)
            }
            (Operator::Infix(op), ExprKind::Chain(first, mut rest)) if continues_chain => {
                rest.push(ChainLink { op, operand: right });
                ExprKind::Chain(first, rest)
            }
            (operator, kind) => {
                let left = Expr { kind, span, height: left_height };
                let kind = match operator {
                    Operator::And => ExprKind::And(vec![left, right]),
                    Operator::Infix(op) => {
                        ExprKind::Chain(left.into(), vec![ChainLink { op, operand: right }])
                    }
                    _ => ExprKind::Or(vec![left, right]),
                };
                return self.make_expr(kind, span, left_height.max(right_height));
            }
        };
        // An extended chain gains no level. Its earlier operands are one lower than it was.
        self.make_expr(kind, span, (left_height - 1).max(right_height))
    }

    /// Whether the next token is followed by an operator that binds tighter than `precedence`.
    fn next_token_binds_above(&mut self, precedence: u8) -> bool {
        self.pos += 1;
        let following = self.peek_operator();
        self.pos -= 1;
        following.is_some_and(|operator| operator.precedence > precedence)
    }

    fn parse_is(&mut self, left: Expr) -> SqlResult<Expr> {
        let (start, height) = (left.span, left.height);
        let negated = self.eat_keyword("not");
        // SQLite's IS takes any operand, so `a IS NULL + 1` means `a IS (NULL + 1)`.
        let is_test = !(self.dialect.is_sqlite() && self.next_token_binds_above(IS_PRECEDENCE));
        if is_test && self.eat_keyword("null")
            || !self.dialect.is_sqlite() && self.eat_keyword("unknown")
        {
            return self.make_expr(
                ExprKind::IsNull { operand: left.into(), negated },
                start,
                height,
            );
        }
        if is_test && self.at_any_keyword(&["true", "false"]) {
            let truth = self.at_keyword("true");
            self.pos += 1;
            return self.make_expr(
                ExprKind::IsTruth { operand: left.into(), truth, negated },
                start,
                height,
            );
        }
        let is_distinct = self.eat_keyword("distinct");
        if is_distinct {
            self.expect_keyword("from")?;
        } else if !self.dialect.is_sqlite() {
            self.refuse_clauses("IS", &["document", "normalized", "nfc", "nfd", "nfkc", "nfkd"])?;
            return Err(self.unexpected("NULL, TRUE, FALSE or DISTINCT FROM"));
        }
        let right = self.parse_subexpr(IS_PRECEDENCE + 1)?;
        let height = height.max(right.height);
        // SQLite's `a IS b` means IS NOT DISTINCT FROM, so without DISTINCT the sense is reversed.
        let negated = if is_distinct { negated } else { !negated };
        let kind = ExprKind::IsDistinct { left: left.into(), right: right.into(), negated };
        self.make_expr(kind, start, height)
    }

    fn parse_in(&mut self, left: Expr, negated: bool) -> SqlResult<Expr> {
        let (start, height) = (left.span, left.height);
        if self.dialect.is_sqlite() && !self.at_symbol("(") {
            // SQLite accepts `x IN table`.
            let query = self.parse_table_as_query()?;
            return self.make_expr(
                ExprKind::InSubquery { operand: left.into(), query: query.into(), negated },
                start,
                height,
            );
        }
        let is_query = self.at_parenthesized_query();
        self.expect_symbol("(")?;
        if is_query {
            let Subquery { query, height: child_height } = self.parse_subquery()?;
            self.expect_symbol(")")?;
            let kind = ExprKind::InSubquery { operand: left.into(), query, negated };
            return self.make_expr(kind, start, height.max(child_height));
        }
        let empty = self.dialect.is_sqlite() && self.at_symbol(")");
        let list = if empty { Vec::new() } else { self.parse_comma_separated(Self::parse_expr)? };
        self.expect_symbol(")")?;
        let height = height.max(max_height(&list));
        self.make_expr(ExprKind::InList { operand: left.into(), list, negated }, start, height)
    }
}

#[cfg(test)]
mod tests {
    use crate::ast::ExprKind;
    use crate::{Parser, parse};
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn accepts_only_bytewise_collations() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state(r#"SELECT 'a' COLLATE "C", 'b' COLLATE "POSIX""#), None);
        assert_eq!(
            error_state(r#"SELECT 'a' COLLATE "de_DE""#),
            Some(SqlState::FeatureNotSupported)
        );
    }

    #[test]
    fn notnull_cannot_be_negated() {
        assert!(parse("SELECT 1 NOT NOTNULL", Dialect::Postgres).is_err());
    }

    #[test]
    fn is_takes_a_whole_operand_in_sqlite() {
        let kind = |sql| Parser::new(sql, Dialect::Sqlite).unwrap().parse_expr().unwrap().kind;
        assert!(matches!(kind("1 IS NULL + 1"), ExprKind::IsDistinct { .. }));
        assert!(matches!(kind("2 IS TRUE + 1"), ExprKind::IsDistinct { .. }));
        assert!(matches!(kind("1 IS NULL"), ExprKind::IsNull { .. }));
    }
}
