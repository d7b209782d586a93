//! Primary expressions: literals, column references, calls, CASE and parentheses.

use super::Parser;
use super::ast::{Call, Expr, ExprKind, Name, Query, Window};
use super::lexer::Kind;
use crate::limit;
use crate::problem::{Outcome, Problem, Span};
use crate::value::{Decimal, Type, Value, bytes_of, cast};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

/// `now()` is constant to keep results deterministic.
const NOW: &str = "2026-01-01 00:00:00";

impl Parser<'_> {
    pub(super) fn primary(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        match &self.peek().kind {
            Kind::Number => self.number(false, from),
            Kind::Text(text) => {
                let value = Value::text(text);
                self.at += 1;
                self.node(ExprKind::Literal(value), from, 0)
            }
            Kind::Sign("(") => self.parentheses(),
            Kind::Quoted(_) => self.named(),
            Kind::Word => self.worded(),
            _ => Err(self.unexpected("an expression")),
        }
    }

    pub(super) fn number(&mut self, negative: bool, from: Span) -> Outcome<Expr> {
        let span = self.peek().span;
        let said = self.said(span);
        self.at += 1;
        let hexadecimal = said.strip_prefix("0x").or_else(|| said.strip_prefix("0X"));
        let value = if let Some(digits) = hexadecimal {
            u64::from_str_radix(digits, 16).ok().map(|bits| {
                let number = bits as i64;
                Value::Integer(if negative { number.wrapping_neg() } else { number })
            })
        } else {
            let whole = if negative { format!("-{said}").parse() } else { said.parse() };
            match whole {
                Ok(whole) => Some(Value::Integer(whole)),
                Err(_) if self.dialect.is_sqlite() => {
                    let number: Option<f64> = said.parse().ok();
                    number.map(|it| Value::Real(if negative { -it } else { it }))
                }
                Err(_) => {
                    let number = Decimal::read(said);
                    let number = number.map_err(|it| it.placed(span))?;
                    number.map(|it| Value::Numeric(if negative { it.negated() } else { it }))
                }
            }
        };
        let Some(value) = value else {
            return Err(Problem::at(span, format!("{said} is no number that can be held")));
        };
        self.node(ExprKind::Literal(value), from, 0)
    }

    /// Whether a query follows, after any number of opening parentheses.
    pub(super) fn begins_query(&self) -> bool {
        let mut by = 0;
        while matches!(self.ahead(by).kind, Kind::Sign("(")) {
            by += 1;
        }
        let word = self.word_ahead(by);
        ["select", "values", "with"].iter().any(|it| it.eq_ignore_ascii_case(word))
    }

    pub(super) fn value(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        if self.takes("default") {
            return self.node(ExprKind::Default, from, 0);
        }
        self.expression()
    }

    /// Returns the subquery and its expression height.
    pub(super) fn subquery(&mut self) -> Outcome<(Box<Query>, u16)> {
        let outside = core::mem::replace(&mut self.tallest, 0);
        let query = self.query()?;
        let inside = self.tallest;
        self.tallest = outside;
        Ok((query.into(), inside + 1))
    }

    fn parentheses(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        self.at += 1;
        // Not `at_query`: `((SELECT 1) + 2)` is an expression.
        let word = self.word();
        if ["select", "values", "with"].iter().any(|it| it.eq_ignore_ascii_case(word)) {
            let (query, below) = self.subquery()?;
            self.needs_sign(")")?;
            return self.node(ExprKind::Query(query), from, below);
        }
        let mut inside = self.expression()?;
        if self.takes_sign(",") {
            let mut parts = vec![inside];
            parts.append(&mut self.listed(Self::expression)?);
            self.needs_sign(")")?;
            // Reserve height for the binder's expansion of row comparisons.
            let height = parts.iter().fold(0, |height, it| height.max(it.height)) + 3;
            return self.node(ExprKind::Row(parts), from, height);
        }
        self.needs_sign(")")?;
        inside.span = from.upto(self.last());
        Ok(inside)
    }

    fn worded(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        let word = self.word().to_ascii_lowercase();
        let is_call = matches!(self.ahead(1).kind, Kind::Sign("("));
        let is_typed = matches!(self.ahead(1).kind, Kind::Text(_));
        match word.as_str() {
            "null" | "true" | "false" => {
                self.at += 1;
                let truth = word == "true";
                let value = match word.as_str() {
                    "null" => Value::Null,
                    _ if self.dialect.is_sqlite() => Value::Integer(truth.into()),
                    _ => Value::Boolean(truth),
                };
                self.node(ExprKind::Literal(value), from, 0)
            }
            "case" => self.case(),
            "cast" if is_call => {
                self.at += 2;
                let operand = self.expression()?;
                self.needs("as")?;
                let kind = self.kind()?;
                self.needs_sign(")")?;
                let height = operand.height;
                self.node(ExprKind::Cast(operand.into(), kind), from, height)
            }
            "exists" if is_call => {
                self.at += 2;
                let (query, below) = self.subquery()?;
                self.needs_sign(")")?;
                self.node(ExprKind::Exists(query), from, below)
            }
            "x" if is_typed && self.dialect.is_sqlite() => {
                self.at += 1;
                let Kind::Text(digits) = &self.peek().kind else {
                    return Err(self.unexpected("digits"));
                };
                let bytes = bytes_of(digits);
                self.at += 1;
                let span = from.upto(self.last());
                let bytes =
                    bytes.ok_or_else(|| Problem::at(span, "two hexadecimal digits make a byte"))?;
                self.node(ExprKind::Literal(Value::Bytes(bytes.into())), from, 0)
            }
            "date" | "timestamp" | "timestamptz" | "interval"
                if is_typed && !self.dialect.is_sqlite() =>
            {
                self.time(from)
            }
            "timestamp" if self.is_ahead(2, "time") && self.is_ahead(3, "zone") => self.time(from),
            "time" if is_typed => Err(Problem::at(from, format!("there is no type {word} yet"))
                .hint("there are DATE, TIMESTAMP and INTERVAL")),
            "now" | "current_timestamp" | "current_date"
                if (is_call || word != "now") && !self.dialect.is_sqlite() =>
            {
                self.at += 1;
                if self.takes_sign("(") {
                    self.needs_sign(")")?;
                }
                let kind = if word == "current_date" { Type::Date } else { Type::Zoned };
                let now = cast(&Value::text(NOW), kind, self.dialect)?;
                self.node(ExprKind::Literal(now), from, 0)
            }
            "extract" if is_call && !self.dialect.is_sqlite() => self.extract(from),
            _ if is_call && !Self::is_reserved(&word) => self.call(),
            // Reserved keywords that are also function names.
            "left" | "right" | "values" if is_call => self.call(),
            _ if Self::is_reserved(&word) => Err(self.unexpected("an expression")),
            _ => self.named(),
        }
    }

    /// Parses `DATE '2024-01-31'` or `INTERVAL '3' MONTH`.
    fn time(&mut self, from: Span) -> Outcome<Expr> {
        let kind = self.kind()?;
        let Kind::Text(text) = &self.peek().kind else { return Err(self.unexpected("a text")) };
        let mut text = text.clone();
        self.at += 1;
        let units = ["year", "month", "day", "hour", "minute", "second"];
        if let (Type::Interval, Some(unit)) = (kind, units.iter().find(|it| self.is(it))) {
            self.at += 1;
            if self.is("to") || !is_whole(&text) {
                let message = format!("before {} stands a whole number", unit.to_uppercase());
                return Err(Problem::at(from.upto(self.last()), message)
                    .hint("INTERVAL '3 days 04:05' says all in one text"));
            }
            text = format!("{} {unit}", text.trim());
        }
        let value = cast(&Value::text(&text), kind, self.dialect);
        let span = from.upto(self.last());
        let value = value.map_err(|it| it.placed(span))?;
        self.node(ExprKind::Literal(value), from, 0)
    }

    /// Rewrites `EXTRACT(field FROM x)` to `extract('field', x)`.
    fn extract(&mut self, from: Span) -> Outcome<Expr> {
        let name = Name { text: "extract".into(), span: from };
        self.at += 2;
        let span = self.peek().span;
        let part = match &self.peek().kind {
            Kind::Text(part) => part.to_lowercase(),
            Kind::Word => self.word().to_lowercase(),
            _ => return Err(self.unexpected("a part such as YEAR")),
        };
        self.at += 1;
        let part = self.node(ExprKind::Literal(Value::text(&part)), span, 0)?;
        self.needs("from")?;
        let time = self.expression()?;
        self.needs_sign(")")?;
        let height = time.height;
        let arguments = vec![part, time];
        let (star, distinct, filter, over) = (false, false, None, None);
        let call = Call { name, arguments, star, distinct, filter, over };
        self.node(ExprKind::Call(call.into()), from, height)
    }

    fn named(&mut self) -> Outcome<Expr> {
        let name = self.name("a column")?;
        let from = name.span;
        let kind = if self.takes_sign(".") {
            ExprKind::Column(Some(name), self.name("a column")?)
        } else {
            ExprKind::Column(None, name)
        };
        self.node(kind, from, 0)
    }

    fn case(&mut self) -> Outcome<Expr> {
        let from = self.peek().span;
        self.at += 1;
        let mut height = 0;
        let mut part = |parser: &mut Self| {
            let part = parser.expression()?;
            height = height.max(part.height);
            Ok(part)
        };
        let operand = if self.is("when") { None } else { Some(Box::new(part(self)?)) };
        let mut arms = Vec::new();
        while self.takes("when") {
            let when = part(self)?;
            self.needs("then")?;
            arms.push((when, part(self)?));
        }
        if arms.is_empty() {
            return Err(self.unexpected("WHEN"));
        }
        let otherwise = if self.takes("else") { Some(Box::new(part(self)?)) } else { None };
        self.needs("end")?;
        self.node(ExprKind::Case(operand, arms, otherwise), from, height)
    }

    fn call(&mut self) -> Outcome<Expr> {
        let span = self.peek().span;
        let name = Name { text: self.word().to_lowercase(), span };
        self.at += 2;
        let star = self.takes_sign("*");
        let distinct = !star && self.takes("distinct");
        if !distinct && !star {
            self.takes("all");
        }
        let mut arguments = Vec::new();
        if !star && !self.is_sign(")") {
            arguments = self.listed(Self::expression)?;
        }
        // The standard's form: substring(text FROM start FOR length).
        for (before, word) in [(1, "from"), (2, "for")] {
            if name.text == "substring" && arguments.len() == before && self.takes(word) {
                arguments.push(self.expression()?);
            }
        }
        self.needs_sign(")")?;
        let mut filter = None;
        if self.is("filter") && matches!(self.ahead(1).kind, Kind::Sign("(")) {
            self.at += 2;
            self.needs("where")?;
            filter = Some(self.expression()?);
            self.needs_sign(")")?;
        }
        let over = self.over()?;
        let parts = arguments.iter().chain(&filter);
        let parts = parts.chain(over.iter().flat_map(Window::exprs));
        let height = parts.fold(0, |height, it| height.max(it.height));
        let call = Call { name, arguments, star, distinct, filter, over };
        self.node(ExprKind::Call(call.into()), span, height)
    }

    /// Length modifiers are ignored, except for NUMERIC.
    pub(super) fn kind(&mut self) -> Outcome<Type> {
        let span = self.peek().span;
        let word = self.word().to_ascii_lowercase();
        let Some(kind) = Type::named(&word, self.dialect) else {
            let message = if word.is_empty() {
                self.found("a type")
            } else {
                format!("there is no type {word}")
            };
            let advice = "there are INTEGER, BIGINT, NUMERIC, DOUBLE PRECISION, TEXT, BOOLEAN, DATE, TIMESTAMP and INTERVAL";
            return Err(Problem::at(span, message).hint(advice));
        };
        self.at += 1;
        self.takes("precision");
        self.takes("varying");
        self.takes("unsigned");
        if kind.is_time() {
            if kind == Type::Timestamp && self.takes_all(&["with", "time", "zone"]) {
                return Ok(Type::Zoned);
            }
            self.takes_all(&["without", "time", "zone"]);
            if self.is_sign("(") || self.is("with") && self.is_ahead(1, "time") {
                let what = if self.is_sign("(") { "precision" } else { "time zone" };
                let message = format!("{} has no {what} yet", kind.word());
                return Err(Problem::at(self.peek().span, message));
            }
        }
        if kind.is_exact() && self.takes_sign("(") {
            return self.digits(span);
        }
        if self.takes_sign("(") {
            self.listed(|parser| parser.number(false, span))?;
            self.needs_sign(")")?;
        }
        Ok(kind)
    }

    fn digits(&mut self, from: Span) -> Outcome<Type> {
        let sizes = self.listed(|parser| {
            let negative = parser.takes_sign("-");
            match parser.number(negative, from)?.kind {
                ExprKind::Literal(Value::Integer(size)) => Ok(size),
                _ => Ok(i64::MAX),
            }
        })?;
        self.needs_sign(")")?;
        let most = limit::DIGITS as i64;
        match sizes[..] {
            [precision] if (1..=most).contains(&precision) => {
                Ok(Type::Decimal(Some((precision as u16, 0))))
            }
            [precision, scale] if (1..=most).contains(&precision) && scale.abs() <= most => {
                Ok(Type::Decimal(Some((precision as u16, scale as i16))))
            }
            _ => {
                let message = format!(
                    "NUMERIC takes 1 to {most} digits, and up to {most} of them behind the point"
                );
                Err(Problem::at(from.upto(self.last()), message)
                    .hint("NUMERIC(10, 2) has eight digits before its point and two behind it"))
            }
        }
    }

    /// Increments `query_depth` and checks the limit. The caller decrements it.
    pub(super) fn enter_query(&mut self) -> Outcome<()> {
        self.queries += 1;
        if self.queries > limit::QUERIES {
            let message =
                format!("queries stand in each other deeper than {} levels", limit::QUERIES);
            return Err(Problem::at(self.peek().span, message));
        }
        Ok(())
    }
}

fn is_whole(text: &str) -> bool {
    text.trim().parse::<i64>().is_ok()
}
