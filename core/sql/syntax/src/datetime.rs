//! Date and time syntax: literals, clock functions and calls with special arguments.

use crate::Parser;
use crate::ast::{ClockFunction, Expr, ExprKind};
use crate::lexer::TokenKind;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::datetime::{Unit, parse_interval};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

pub(crate) const INTERVAL_FIELDS: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];
const MAKE_INTERVAL_PARAMS: [&str; 7] =
    ["years", "months", "weeks", "days", "hours", "mins", "secs"];

impl Parser<'_> {
    /// Parses `DATE '2024-01-31'` or `INTERVAL '3' MONTH`.
    pub(crate) fn parse_temporal_literal(&mut self, start: Span) -> SqlResult<Expr> {
        let data_type = self.parse_data_type()?.builtin().unwrap_or(Type::Interval);
        let text = self.parse_string_constant()?;
        let fields = if data_type == Type::Interval { self.parse_interval_fields()? } else { None };
        let value = match fields {
            Some(fields) => parse_interval(&text, fields).map(Value::Interval),
            None => cast(&Value::text(&text), data_type, self.dialect),
        };
        let value = value.map_err(|it| it.with_span(start.through(self.prev_span())))?;
        let literal = self.make_expr(ExprKind::Literal(value), start, 0)?;
        match fields {
            Some((_, Unit::Second)) => self.parse_precision_of(literal, data_type),
            _ => Ok(literal),
        }
    }

    fn eat_interval_field(&mut self) -> Option<Unit> {
        INTERVAL_FIELDS.into_iter().find(|it| self.eat_keyword(it)).and_then(Unit::from_name)
    }

    /// The largest and the smallest unit of a qualifier such as DAY TO MINUTE.
    fn parse_interval_fields(&mut self) -> SqlResult<Option<(Unit, Unit)>> {
        let Some(first) = self.eat_interval_field() else { return Ok(None) };
        if !self.eat_keyword("to") {
            return Ok(Some((first, first)));
        }
        match self.eat_interval_field() {
            Some(last) if last < first && (first <= Unit::Day || last == Unit::Month) => {
                Ok(Some((first, last)))
            }
            _ => Err(SqlError::at(
                SqlState::SyntaxError,
                self.prev_span(),
                "invalid interval fields",
            )),
        }
    }

    /// Rounds `expr` if a precision such as `(3)` follows.
    fn parse_precision_of(&mut self, expr: Expr, data_type: Type) -> SqlResult<Expr> {
        if !self.at_symbol("(") {
            return Ok(expr);
        }
        let type_name =
            crate::type_name::apply_modifiers(data_type, &self.parse_type_modifiers()?)?;
        let (start, height) = (expr.span, expr.height);
        self.make_expr(ExprKind::Cast(expr.into(), type_name), start, height)
    }

    pub(crate) fn parse_clock(&mut self, function: ClockFunction) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.pos += 1;
        let has_precision = function.is_keyword && self.peek_nth(1).kind == TokenKind::Number;
        if !has_precision && self.eat_symbol("(") {
            self.expect_symbol(")")?;
        }
        let clock = self.make_expr(ExprKind::Clock(function), start, 0)?;
        if has_precision { self.parse_precision_of(clock, function.result) } else { Ok(clock) }
    }

    /// Rewrites `EXTRACT(field FROM x)` to `extract('field', x)`.
    pub(crate) fn parse_extract(&mut self, start: Span) -> SqlResult<Expr> {
        self.pos += 2;
        let field = match self.eat_ident() {
            Some(name) => {
                self.make_expr(ExprKind::Literal(Value::text(&name.text)), name.span, 0)?
            }
            // `pg_stat_statements` shows the field as a parameter.
            None => self.parse_primary()?,
        };
        self.expect_keyword("from")?;
        let time = self.parse_expr()?;
        self.expect_symbol(")")?;
        self.make_call("extract", vec![field, time], start)
    }

    /// Rewrites `age(x)` to `age(current_date, x)`.
    pub(crate) fn parse_age(&mut self, start: Span) -> SqlResult<Expr> {
        self.pos += 2;
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        self.expect_symbol(")")?;
        if let ([_], Some(today)) = (&arguments[..], ClockFunction::from_name("current_date")) {
            arguments.insert(0, self.make_expr(ExprKind::Clock(today), start, 0)?);
        }
        self.make_call("age", arguments, start)
    }

    /// Puts named arguments, as in `make_interval(days => 2)`, in order, and zero for the others.
    pub(crate) fn parse_make_interval(&mut self, start: Span) -> SqlResult<Expr> {
        self.pos += 2;
        let given = if self.at_symbol(")") {
            Vec::new()
        } else {
            self.parse_comma_separated(Self::parse_named_argument)?
        };
        self.expect_symbol(")")?;
        let mut slots = MAKE_INTERVAL_PARAMS.map(|_| None);
        for (pos, (name, value)) in given.into_iter().enumerate() {
            let by_name = |name: String| MAKE_INTERVAL_PARAMS.iter().position(|it| name == *it);
            let Some(slot @ None) =
                name.map_or(Some(pos), by_name).and_then(|it| slots.get_mut(it))
            else {
                let message = "unknown or repeated argument of make_interval";
                return Err(SqlError::at(SqlState::UndefinedFunction, value.span, message));
            };
            *slot = Some(value);
        }
        let zero = self.make_expr(ExprKind::Literal(Value::Integer(0)), start, 0)?;
        self.make_call(
            "make_interval",
            slots.map(|it| it.unwrap_or_else(|| zero.clone())).into(),
            start,
        )
    }

    fn parse_named_argument(&mut self) -> SqlResult<(Option<String>, Expr)> {
        let arrow_tokens = match (&self.peek_nth(1).kind, &self.peek_nth(2).kind) {
            (TokenKind::Symbol("=>" | ":="), _) => 1,
            (TokenKind::Symbol(":"), TokenKind::Symbol("=")) => 2,
            _ => return Ok((None, self.parse_expr()?)),
        };
        let name = self.parse_ident("a parameter")?.text;
        self.pos += arrow_tokens;
        Ok((Some(name), self.parse_expr()?))
    }

    /// Parses the rest of `(a, b) OVERLAPS (c, d)`.
    pub(crate) fn parse_overlaps(&mut self, left: Expr) -> SqlResult<Expr> {
        match (left.kind, self.parse_primary()?.kind) {
            (ExprKind::Row(first), ExprKind::Row(second))
                if first.len() == 2 && second.len() == 2 =>
            {
                self.make_call("overlaps", [first, second].concat(), left.span)
            }
            _ => Err(SqlError::at(SqlState::SyntaxError, left.span, "OVERLAPS compares two pairs")),
        }
    }
}
