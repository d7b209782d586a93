//! Parses the special syntax for dates and times: typed literals, clock functions, and calls whose
//! arguments are not a plain list. Those calls are rewritten to plain ones, so that the binder
//! needs no special cases. The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{ClockFunction, Expr, ExprKind};
use crate::lexer::TokenKind;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::datetime::{IntervalQualifier, Unit, parse_interval};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

pub(crate) const INTERVAL_FIELDS: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];
const MAKE_INTERVAL_PARAMS: [&str; 7] =
    ["years", "months", "weeks", "days", "hours", "mins", "secs"];

/// An argument of a call, with the name of its parameter if it is written as `name => value`.
struct Argument {
    name: Option<String>,
    value: Expr,
}

impl Parser<'_> {
    /// Parses `DATE '2024-01-31'` or `INTERVAL '3' MONTH`.
    pub(crate) fn parse_temporal_literal(&mut self, start: Span) -> SqlResult<Expr> {
        let data_type = self.parse_data_type()?.builtin().unwrap_or(Type::Interval);
        let text = self.parse_string_constant()?;
        let qualifier =
            if data_type == Type::Interval { self.parse_interval_qualifier()? } else { None };
        let value = match qualifier {
            Some(qualifier) => parse_interval(&text, qualifier).map(Value::Interval),
            None => cast(&Value::text(&text), data_type, self.dialect),
        };
        let value = value.map_err(|error| error.with_span(start.through(self.prev_span())))?;
        let literal = self.make_leaf(ExprKind::Literal(value), start)?;
        if qualifier.is_some_and(|qualifier| qualifier.smallest == Unit::Second) {
            self.parse_precision_of(literal, data_type)
        } else {
            Ok(literal)
        }
    }

    /// Parses the value in `SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE`. As in PostgreSQL, the
    /// variable receives it as the text `INTERVAL '02:00:00'`.
    pub(crate) fn parse_zone_interval(&mut self) -> SqlResult<String> {
        let start = self.peek().span;
        self.expect_keyword("interval")?;
        if self.at_symbol("(") {
            // A precision has no effect, because an offset is a whole number of seconds.
            self.parse_type_modifiers()?;
        }
        let text = self.parse_string_constant()?;
        let is_hour_or_minute = |unit| matches!(unit, Unit::Hour | Unit::Minute);
        let interval = match self.parse_interval_qualifier()? {
            None => cast(&Value::text(&text), Type::Interval, self.dialect),
            Some(fields)
                if is_hour_or_minute(fields.largest) && is_hour_or_minute(fields.smallest) =>
            {
                parse_interval(&text, fields).map(Value::Interval)
            }
            Some(_) => {
                let message = "time zone interval must be HOUR or HOUR TO MINUTE";
                Err(SqlError::new(SqlState::SyntaxError, message))
            }
        };
        let interval =
            interval.map_err(|error| error.with_span(start.through(self.prev_span())))?;
        Ok(format!("INTERVAL '{}'", interval.to_text(self.dialect)))
    }

    fn eat_interval_field(&mut self) -> Option<Unit> {
        self.eat_any_keyword(&INTERVAL_FIELDS).and_then(Unit::from_name)
    }

    /// Parses an optional qualifier, such as MONTH or DAY TO MINUTE.
    fn parse_interval_qualifier(&mut self) -> SqlResult<Option<IntervalQualifier>> {
        let Some(largest) = self.eat_interval_field() else { return Ok(None) };
        if !self.eat_keyword("to") {
            return Ok(Some(IntervalQualifier { largest, smallest: largest }));
        }
        match self.eat_interval_field() {
            // A range cannot reach from months to days, so only YEAR TO MONTH starts above DAY.
            Some(smallest)
                if smallest < largest && (largest <= Unit::Day || smallest == Unit::Month) =>
            {
                Ok(Some(IntervalQualifier { largest, smallest }))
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

    /// Parses a form such as `now()`, `current_date` or `current_timestamp(3)`.
    pub(crate) fn parse_clock(&mut self, function: ClockFunction) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.pos += 1;
        let has_precision = function.is_keyword && self.peek_nth(1).kind == TokenKind::Number;
        if !has_precision && self.eat_symbol("(") {
            self.expect_symbol(")")?;
        }
        let clock = self.make_leaf(ExprKind::Clock(function), start)?;
        if has_precision { self.parse_precision_of(clock, function.result) } else { Ok(clock) }
    }

    /// Rewrites `EXTRACT(field FROM x)` to `extract('field', x)`.
    pub(crate) fn parse_extract(&mut self, start: Span) -> SqlResult<Expr> {
        self.skip_word_and_parenthesis();
        let field = match self.eat_ident() {
            Some(name) => self.make_leaf(ExprKind::Literal(Value::text(&name.text)), name.span)?,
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
        self.skip_word_and_parenthesis();
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        self.expect_symbol(")")?;
        if let ([_], Some(today)) = (&arguments[..], ClockFunction::from_name("current_date")) {
            arguments.insert(0, self.make_leaf(ExprKind::Clock(today), start)?);
        }
        self.make_call("age", arguments, start)
    }

    /// Rewrites `make_interval(days => 2)` to a call with all arguments in order, and with zero for
    /// those that are missing.
    pub(crate) fn parse_make_interval(&mut self, start: Span) -> SqlResult<Expr> {
        self.skip_word_and_parenthesis();
        let given = if self.at_symbol(")") {
            Vec::new()
        } else {
            self.parse_comma_separated(Self::parse_named_argument)?
        };
        self.expect_symbol(")")?;
        let mut from_first_named = given.iter().skip_while(|argument| argument.name.is_none());
        if let Some(positional) = from_first_named.find(|argument| argument.name.is_none()) {
            let message = "positional argument cannot follow named argument";
            return Err(SqlError::at(SqlState::SyntaxError, positional.value.span, message));
        }
        let mut slots = MAKE_INTERVAL_PARAMS.map(|_| None);
        for (position, Argument { name, value }) in given.into_iter().enumerate() {
            let index = match name {
                Some(name) => MAKE_INTERVAL_PARAMS.iter().position(|param| name == *param),
                None => Some(position),
            };
            // The parameter must exist, and must not have a value yet.
            let Some(slot @ None) = index.and_then(|index| slots.get_mut(index)) else {
                let message = "unknown or repeated argument of make_interval";
                return Err(SqlError::at(SqlState::UndefinedFunction, value.span, message));
            };
            *slot = Some(value);
        }
        let zero = self.make_leaf(ExprKind::Literal(Value::Integer(0)), start)?;
        let arguments = slots.map(|slot| slot.unwrap_or_else(|| zero.clone()));
        self.make_call("make_interval", arguments.into(), start)
    }

    fn parse_named_argument(&mut self) -> SqlResult<Argument> {
        let arrow_tokens = match (&self.peek_nth(1).kind, &self.peek_nth(2).kind) {
            (TokenKind::Symbol("=>" | ":="), _) => 1,
            (TokenKind::Symbol(":"), TokenKind::Symbol("=")) => 2,
            _ => return Ok(Argument { name: None, value: self.parse_expr()? }),
        };
        let name = self.parse_ident("a parameter")?.text;
        self.pos += arrow_tokens;
        Ok(Argument { name: Some(name), value: self.parse_expr()? })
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
