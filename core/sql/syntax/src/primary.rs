//! Parses primary expressions, which are the operands of operators: literals, column references,
//! calls, CASE and parentheses. The crate's documentation defines *height* and explains the
//! parser's conventions.

use crate::Parser;
use crate::ast::{
    CaseArm, ClockFunction, CompositeExpr, Expr, ExprKind, FunctionCall, Ident, Query, WindowSpec,
};
use crate::expression::max_height;
use crate::lexer::TokenKind;
use crate::parameter::Parameter;
use crate::window::AggregateOrder;
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{
    Decimal, Dialect, SqlError, SqlResult, SqlState, Type, Value, decode_hex, limits,
};

/// Levels that the binder adds when it expands a row comparison: OR, AND and the comparison.
pub(crate) const ROW_EXPANSION_HEIGHT: u16 = 3;

/// A query within an expression or a FROM clause.
pub(crate) struct Subquery {
    pub(crate) query: Box<Query>,
    /// One more than the height of its tallest expression.
    pub(crate) height: u16,
}

/// The integer that the `digits` after `0x` spell, or `None` if it is out of range. SQLite reads
/// them as 64 bits in two's complement, so that `0xFFFFFFFFFFFFFFFF` is -1.
fn hexadecimal_value(digits: &str, negative: bool, dialect: Dialect) -> Option<i64> {
    let bits = u64::from_str_radix(digits, 16).ok()?;
    if dialect.is_sqlite() {
        let number = bits as i64;
        return Some(if negative { number.wrapping_neg() } else { number });
    }
    let magnitude = i128::from(bits);
    i64::try_from(if negative { -magnitude } else { magnitude }).ok()
}

/// The value of a number, or `None` if it is out of range. A number that is not a 64-bit integer is
/// a decimal in PostgreSQL and a double in SQLite.
pub(crate) fn number_value(
    lexeme: &str,
    negative: bool,
    dialect: Dialect,
) -> SqlResult<Option<Value>> {
    if let Some(digits) = lexeme.strip_prefix("0x").or_else(|| lexeme.strip_prefix("0X")) {
        return Ok(hexadecimal_value(digits, negative, dialect).map(Value::Integer));
    }
    let integer = if negative { format!("-{lexeme}").parse() } else { lexeme.parse() };
    Ok(match integer {
        Ok(integer) => Some(Value::Integer(integer)),
        Err(_) if dialect.is_sqlite() => {
            let number: Option<f64> = lexeme.parse().ok();
            number.map(|real| Value::Real(if negative { -real } else { real }))
        }
        Err(_) => Decimal::parse(lexeme)?
            .map(|exact| Value::Numeric(if negative { exact.negated() } else { exact })),
    })
}

impl Parser<'_> {
    pub(crate) fn parse_primary(&mut self) -> SqlResult<Expr> {
        if self.peek_nth(3).kind == TokenKind::Symbol("(") {
            // The schema of a function.
            self.skip_schema("pg_catalog");
        }
        let start = self.peek().span;
        match &self.peek().kind {
            TokenKind::Number => self.parse_number(/* negative */ false, start),
            TokenKind::StringLiteral(text) => {
                let value = Value::text(text);
                self.pos += 1;
                self.make_leaf(ExprKind::Literal(value), start)
            }
            TokenKind::Parameter | TokenKind::Symbol("?") => self.parse_parameter(),
            &TokenKind::Slot(slot, data_type) => {
                let parameter =
                    Parameter { data_type: data_type.into(), value: None, slot: Some(slot) };
                self.pos += 1;
                self.make_expr(
                    ExprKind::Parameter(parameter.into()),
                    start,
                    /* child_height */ 1,
                )
            }
            TokenKind::Symbol("(") => self.parse_parenthesized(),
            TokenKind::QuotedIdent(_)
                if matches!(self.peek_nth(1).kind, TokenKind::StringLiteral(_))
                    && !self.dialect.is_sqlite() =>
            {
                self.parse_typed_literal()
            }
            TokenKind::QuotedIdent(_) if self.peek_nth(1).kind == TokenKind::Symbol("(") => {
                Err(self.refusal("a quoted function name"))
            }
            TokenKind::QuotedIdent(_) => self.parse_column_ref(),
            TokenKind::Word => self.parse_word_expr(),
            _ => Err(self.unexpected("an expression")),
        }
    }

    /// Parses a number, after a minus sign if `negative` is set.
    pub(crate) fn parse_number(&mut self, negative: bool, start: Span) -> SqlResult<Expr> {
        let span = self.peek().span;
        let lexeme = self.source_text(span);
        self.pos += 1;
        let value =
            number_value(lexeme, negative, self.dialect).map_err(|error| error.with_span(span))?;
        let Some(value) = value else {
            return Err(SqlError::at(
                SqlState::NumericValueOutOfRange,
                span,
                format!("numeric literal \"{lexeme}\" is out of range"),
            ));
        };
        self.make_leaf(ExprKind::Literal(value), start)
    }

    /// Whether a query follows, after any number of opening parentheses.
    pub(crate) fn at_query(&self) -> bool {
        let mut offset = 0;
        while matches!(self.peek_nth(offset).kind, TokenKind::Symbol("(")) {
            offset += 1;
        }
        // `values` may also be a column, or MySQL's function.
        let is_values = self.is_keyword_at(offset, "values")
            && self.peek_nth(offset + 1).kind == TokenKind::Symbol("(")
            && self.new_row_name.is_none();
        is_values || self.is_any_keyword_at(offset, &["select", "with", "table"])
    }

    pub(crate) fn parse_expr_or_default(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        if self.eat_keyword("default") {
            return self.make_leaf(ExprKind::Default, start);
        }
        self.parse_expr()
    }

    /// Parses a query without its parentheses, and measures its height apart from the outer query.
    pub(crate) fn parse_subquery(&mut self) -> SqlResult<Subquery> {
        let outer_height = core::mem::replace(&mut self.max_expr_height, 0);
        let query = self.parse_query()?;
        let inner_height = self.max_expr_height;
        self.max_expr_height = outer_height;
        Ok(Subquery { query: query.into(), height: inner_height + 1 })
    }

    /// Parses `(query)`, `(expression)` or the row `(a, b)`.
    pub(crate) fn parse_parenthesized(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        let is_query = self.at_parenthesized_query();
        self.pos += 1;
        if is_query {
            let Subquery { query, height } = self.parse_subquery()?;
            self.expect_symbol(")")?;
            return self.make_expr(ExprKind::Subquery(query), start, height);
        }
        let mut inner = self.parse_expr()?;
        if self.eat_symbol(",") {
            let mut parts = vec![inner];
            parts.append(&mut self.parse_comma_separated(Self::parse_expr)?);
            self.expect_symbol(")")?;
            let height = max_height(&parts) + ROW_EXPANSION_HEIGHT;
            return self.make_expr(ExprKind::Row(parts), start, height);
        }
        self.expect_symbol(")")?;
        inner.span = start.through(self.prev_span());
        Ok(inner)
    }

    /// Parses an expression that starts with an unquoted word. Unless the word has a special
    /// syntax, it is a function if a parenthesis follows, and otherwise a column.
    fn parse_word_expr(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        let word = self.peek_word().to_ascii_lowercase();
        let is_postgres = !self.dialect.is_sqlite();
        let is_call = matches!(self.peek_nth(1).kind, TokenKind::Symbol("("));
        let is_typed_literal = matches!(self.peek_nth(1).kind, TokenKind::StringLiteral(_));
        if let Some(function) = ClockFunction::from_name(&word)
            && (is_call || function.is_keyword)
            && is_postgres
        {
            return self.parse_clock(function);
        }
        // The first arm that matches wins, so the special forms precede calls and columns.
        match word.as_str() {
            "null" | "true" | "false" => self.parse_keyword_literal(&word),
            "case" => self.parse_case(),
            "current" if self.is_keyword_at(1, "of") => Err(self.refusal("WHERE CURRENT OF")),
            "variadic" if is_postgres => Err(unsupported("a VARIADIC argument").with_span(start)),
            "array" if self.at_array_constructor() => self.parse_array_constructor(),
            "row" if is_call && is_postgres => self.parse_row_constructor(),
            "values" if is_call && self.new_row_name.is_some() => self.parse_new_row_value(),
            "current_user" | "current_role" | "session_user" | "current_catalog"
            | "current_schema"
                if !is_call && is_postgres =>
            {
                self.pos += 1;
                self.make_call(&word, Vec::new(), start)
            }
            "cast" if is_call => self.parse_cast(start),
            "exists" if is_call => self.parse_exists(start),
            "x" if is_typed_literal && !is_postgres => self.parse_blob_literal(start),
            "date" | "timestamp" | "timestamptz" | "interval"
                if is_typed_literal && is_postgres =>
            {
                self.parse_temporal_literal(start)
            }
            // TIMESTAMP WITH TIME ZONE '...' or TIMESTAMP WITHOUT TIME ZONE '...'.
            "timestamp" if self.is_keyword_at(2, "time") && self.is_keyword_at(3, "zone") => {
                self.parse_temporal_literal(start)
            }
            _ if self.at_typed_literal() => self.parse_typed_literal(),
            "age" if is_call && is_postgres => self.parse_age(start),
            "make_interval" if is_call && is_postgres => self.parse_make_interval(start),
            "current_time" if is_postgres => {
                Err(unsupported("type time with time zone").with_span(start))
            }
            "extract" if is_call && is_postgres => self.parse_extract(start),
            "overlay" | "position" | "substring" | "trim" if is_call && is_postgres => {
                self.parse_string_function(&word)
            }
            _ if is_call && !Self::is_reserved(&word) => self.parse_call(),
            // Reserved keywords that are also function names.
            "left" | "right" | "values" if is_call => self.parse_call(),
            _ if Self::is_reserved(&word) && !self.at_unreserved_keyword() => {
                Err(self.unexpected("an expression"))
            }
            _ => self.parse_column_ref(),
        }
    }

    /// Parses `word`, which is NULL, TRUE or FALSE. SQLite has no booleans, and uses 1 and 0.
    fn parse_keyword_literal(&mut self, word: &str) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.pos += 1;
        let truth = word == "true";
        let value = match word {
            "null" => Value::Null,
            _ if self.dialect.is_sqlite() => Value::Integer(truth.into()),
            _ => Value::Boolean(truth),
        };
        self.make_leaf(ExprKind::Literal(value), start)
    }

    /// Parses `EXISTS (query)`.
    fn parse_exists(&mut self, start: Span) -> SqlResult<Expr> {
        self.skip_word_and_parenthesis();
        let Subquery { query, height } = self.parse_subquery()?;
        self.expect_symbol(")")?;
        self.make_expr(ExprKind::Exists(query), start, height)
    }

    /// Parses `CAST(operand AS type)`.
    fn parse_cast(&mut self, start: Span) -> SqlResult<Expr> {
        self.skip_word_and_parenthesis();
        let operand = self.parse_expr()?;
        self.expect_keyword("as")?;
        let data_type = self.parse_data_type()?;
        // SQLite's BLOB is the type of an untyped column, so the cast would convert nothing.
        if data_type.builtin() == Some(Type::Any) {
            return Err(unsupported("CAST to BLOB").with_span(self.prev_span()));
        }
        self.expect_symbol(")")?;
        let height = operand.height;
        self.make_expr(ExprKind::Cast(operand.into(), data_type), start, height)
    }

    /// Parses SQLite's `x'01ff'`.
    fn parse_blob_literal(&mut self, start: Span) -> SqlResult<Expr> {
        self.pos += 1;
        let TokenKind::StringLiteral(digits) = &self.peek().kind else {
            return Err(self.unexpected("hexadecimal digits"));
        };
        let bytes = decode_hex(digits);
        self.pos += 1;
        let Some(bytes) = bytes else {
            let message = "invalid blob literal: expected pairs of hexadecimal digits";
            let span = start.through(self.prev_span());
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        };
        self.make_leaf(ExprKind::Literal(Value::Bytes(bytes.into())), start)
    }

    fn parse_column_ref(&mut self) -> SqlResult<Expr> {
        self.skip_column_schema()?;
        let name = self.parse_ident("a column")?;
        let start = name.span;
        let kind = if self.eat_symbol(".") {
            if self.eat_symbol("*") {
                let whole_row = CompositeExpr::WholeRow(name);
                return self.make_leaf(ExprKind::Composite(whole_row.into()), start);
            }
            ExprKind::Column { table: Some(name), name: self.parse_label("the name of a column")? }
        } else {
            ExprKind::Column { table: None, name }
        };
        self.make_leaf(kind, start)
    }

    fn parse_case(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.pos += 1;
        let mut height = 0;
        let mut parse_child = |parser: &mut Self| {
            let child = parser.parse_expr()?;
            height = height.max(child.height);
            Ok(child)
        };
        let operand =
            if self.at_keyword("when") { None } else { Some(Box::new(parse_child(self)?)) };
        let mut arms = Vec::new();
        while self.eat_keyword("when") {
            let when = parse_child(self)?;
            self.expect_keyword("then")?;
            arms.push(CaseArm { when, then: parse_child(self)? });
        }
        if arms.is_empty() {
            return Err(self.unexpected("WHEN"));
        }
        let else_result =
            if self.eat_keyword("else") { Some(Box::new(parse_child(self)?)) } else { None };
        self.expect_keyword("end")?;
        self.make_expr(ExprKind::Case { operand, arms, else_result }, start, height)
    }

    fn parse_call(&mut self) -> SqlResult<Expr> {
        let span = self.peek().span;
        let name = Ident { text: self.peek_word().to_lowercase(), span };
        self.skip_word_and_parenthesis();
        let star = self.eat_symbol("*");
        let distinct = !star && self.eat_keyword("distinct");
        if !distinct && !star {
            self.eat_keyword("all");
        }
        let mut arguments = Vec::new();
        if !star && !self.at_symbol(")") {
            arguments = self.parse_comma_separated(Self::parse_expr)?;
            if ["=>", ":=", ":"].iter().any(|symbol| self.at_symbol(symbol)) {
                return Err(self.refusal("a named argument"));
            }
        }
        let AggregateOrder { order_by, within_group } = self.parse_end_of_arguments(distinct)?;
        let mut filter = None;
        if self.at_keyword("filter") && matches!(self.peek_nth(1).kind, TokenKind::Symbol("(")) {
            self.skip_word_and_parenthesis();
            self.expect_keyword("where")?;
            filter = Some(self.parse_expr()?);
            self.expect_symbol(")")?;
        }
        let over = self.parse_over()?;
        let sort_keys = order_by.iter().map(|key| &key.expr);
        let window_exprs = over.iter().flat_map(WindowSpec::exprs);
        let height =
            max_height(arguments.iter().chain(&filter).chain(sort_keys).chain(window_exprs));
        let call =
            FunctionCall { name, arguments, star, distinct, filter, over, order_by, within_group };
        self.make_expr(ExprKind::Call(call.into()), span, height)
    }

    /// Increments `query_depth` and checks the limit. The caller decrements it.
    pub(crate) fn enter_query(&mut self) -> SqlResult<()> {
        self.query_depth += 1;
        if self.query_depth > limits::MAX_QUERY_DEPTH {
            let message =
                format!("subqueries are nested more than {} levels deep", limits::MAX_QUERY_DEPTH);
            return Err(SqlError::at(SqlState::StatementTooComplex, self.peek().span, message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn hexadecimal_literals_wrap_around_only_in_sqlite() {
        let error_state = |sql, dialect| parse(sql, dialect).err().map(|error| error.state);
        let too_large = "SELECT 0xFFFFFFFFFFFFFFFF";
        assert_eq!(
            error_state(too_large, Dialect::Postgres),
            Some(SqlState::NumericValueOutOfRange)
        );
        assert_eq!(error_state(too_large, Dialect::Sqlite), None);
        assert_eq!(error_state("SELECT -0x8000000000000000", Dialect::Postgres), None);
    }
}
