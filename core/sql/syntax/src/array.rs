//! Array constructors, subscripts, field selection, and ANY, SOME and ALL.

use crate::Parser;
use crate::ast::{CompositeExpr, Expr, ExprKind, Ident, QuantifiedOperator, Subscript};
use crate::lexer::TokenKind;
use crate::primary::ROW_EXPANSION_HEIGHT;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::operator::Comparison;

impl Expr {
    /// Whether this is `table.*` or `(record).*`.
    pub fn is_star(&self) -> bool {
        matches!(
            self.as_composite(),
            Some(CompositeExpr::WholeRow(_) | CompositeExpr::Field(_, None))
        )
    }

    pub fn as_composite(&self) -> Option<&CompositeExpr> {
        if let ExprKind::Composite(composite) = &self.kind { Some(composite) } else { None }
    }
}

impl Subscript {
    fn height(&self) -> u16 {
        match self {
            Self::Index(index) => index.height,
            Self::Slice(lower, upper) => {
                lower.iter().chain(upper).fold(0, |max, it| max.max(it.height))
            }
        }
    }
}

impl Parser<'_> {
    pub(crate) fn make_composite(
        &mut self,
        expr: CompositeExpr,
        start: Span,
        child_height: u16,
    ) -> SqlResult<Expr> {
        self.make_expr(ExprKind::Composite(expr.into()), start, child_height)
    }

    pub(crate) fn at_array_constructor(&self) -> bool {
        !self.dialect.is_sqlite() && matches!(self.peek_nth(1).kind, TokenKind::Symbol("[" | "("))
    }

    /// Parses `ARRAY[…]` or `ARRAY(query)`.
    pub(crate) fn parse_array_constructor(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.expect_keyword("array")?;
        if !self.eat_symbol("(") {
            let array = self.parse_array_elements()?;
            return Ok(Expr { span: start.through(array.span), ..array });
        }
        let (query, height) = self.parse_subquery()?;
        self.expect_symbol(")")?;
        self.make_composite(CompositeExpr::ArraySubquery(query), start, height)
    }

    fn parse_array_elements(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.enter_nested()?;
        self.expect_symbol("[")?;
        let elements = match self.peek().kind {
            TokenKind::Symbol("]") => Vec::new(),
            TokenKind::Symbol("[") => self.parse_comma_separated(Self::parse_array_elements)?,
            _ => self.parse_comma_separated(Self::parse_expr)?,
        };
        self.expect_symbol("]")?;
        self.depth -= 1;
        let height = elements.iter().fold(0, |height, it| height.max(it.height));
        self.make_composite(CompositeExpr::Array(elements), start, height)
    }

    pub(crate) fn parse_row_constructor(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.expect_keyword("row")?;
        self.expect_symbol("(")?;
        if self.at_symbol(")") {
            return Err(unsupported("a row without fields").with_span(start));
        }
        let fields = self.parse_comma_separated(Self::parse_expr)?;
        self.expect_symbol(")")?;
        let height = fields.iter().fold(0, |height, it| height.max(it.height));
        self.make_expr(ExprKind::Row(fields), start, height + ROW_EXPANSION_HEIGHT)
    }

    /// Parses any subscripts and field selections that follow `operand`.
    pub(crate) fn parse_indirection(&mut self, mut operand: Expr) -> SqlResult<Expr> {
        loop {
            let (start, mut height) = (operand.span, operand.height);
            let expr = if self.at_symbol("[") {
                let subscripts = self.parse_subscripts(&mut height)?;
                CompositeExpr::Subscript(operand, subscripts)
            } else if matches!(self.source_text(self.prev_span()), ")" | "]")
                && self.eat_symbol(".")
            {
                let is_star = self.eat_symbol("*");
                let field = if is_star { None } else { Some(self.parse_ident("a field")?) };
                CompositeExpr::Field(operand, field)
            } else {
                return Ok(operand);
            };
            operand = self.make_composite(expr, start, height)?;
        }
    }

    /// Raises `height` to that of the tallest subscript.
    fn parse_subscripts(&mut self, height: &mut u16) -> SqlResult<Vec<Subscript>> {
        let mut subscripts = Vec::new();
        while self.eat_symbol("[") {
            let lower = if self.at_symbol(":") { None } else { Some(self.parse_expr()?) };
            let subscript = match (lower, self.eat_symbol(":")) {
                (Some(index), false) => Subscript::Index(index),
                (lower, _) if self.at_symbol("]") => Subscript::Slice(lower, None),
                (lower, _) => Subscript::Slice(lower, Some(self.parse_expr()?)),
            };
            self.expect_symbol("]")?;
            *height = subscript.height().max(*height);
            subscripts.push(subscript);
        }
        Ok(subscripts)
    }

    /// Parses the `[…] = value` of `SET column[…] = value`, and returns the column's new value.
    /// That value replaces any `earlier` assignment to other elements of the same column.
    pub(crate) fn parse_element_assignment(
        &mut self,
        column: &Ident,
        earlier: &mut Vec<(Ident, Expr)>,
    ) -> SqlResult<Expr> {
        let is_previous = |(name, value): &mut (Ident, Expr)| {
            name.text == column.text
                && matches!(value.as_composite(), Some(CompositeExpr::Assign { .. }))
        };
        let previous = earlier.extract_if(.., is_previous).next().map(|(_, value)| value);
        let mut height = previous.as_ref().map_or(0, |it| it.height);
        let subscripts = self.parse_subscripts(&mut height)?;
        self.expect_symbol("=")?;
        let value = self.parse_expr()?;
        let height = height.max(value.height);
        let assignment =
            CompositeExpr::Assign { column: column.clone(), previous, subscripts, value };
        self.make_composite(assignment, column.span, height)
    }

    pub(crate) fn parse_insert_columns(&mut self) -> SqlResult<Vec<Ident>> {
        let columns = self.parse_ident_list("a column");
        if columns.is_err() && self.at_symbol("[") {
            return Err(
                unsupported("a subscript in the column list of INSERT").with_span(self.peek().span)
            );
        }
        columns
    }

    pub(crate) fn at_quantifier(&self) -> bool {
        matches!(self.peek_nth(1).kind, TokenKind::Symbol("("))
            && ["any", "some", "all"].iter().any(|it| self.at_keyword(it))
    }

    /// Over a subquery, `= ANY` becomes IN and `<> ALL` becomes NOT IN.
    pub(crate) fn parse_quantified(
        &mut self,
        left: Expr,
        operator: QuantifiedOperator,
    ) -> SqlResult<Expr> {
        let (start, all) = (left.span, self.at_keyword("all"));
        self.pos += 1;
        let right = self.parse_parenthesized()?;
        let height = left.height.max(right.height);
        let membership = if all { Comparison::NotEqual } else { Comparison::Equal };
        match right.kind {
            ExprKind::Subquery(query) if operator == QuantifiedOperator::Compare(membership) => {
                let kind = ExprKind::InSubquery { operand: left.into(), query, negated: all };
                self.make_expr(kind, start, height)
            }
            ExprKind::Subquery(_) if matches!(left.kind, ExprKind::Row(_)) => {
                Err(unsupported("a quantified row comparison other than = ANY and <> ALL")
                    .with_span(start))
            }
            _ => self.make_composite(
                CompositeExpr::Quantified { left, operator, all, right },
                start,
                height,
            ),
        }
    }
}
