//! Parses the expressions on arrays and records: constructors, subscripts, field selection, and
//! comparisons with ANY, SOME and ALL. The crate's documentation defines *height*.

use crate::Parser;
use crate::ast::{CompositeExpr, Expr, ExprKind, Ident, QuantifiedOperator, Subscript};
use crate::expression::max_height;
use crate::lexer::TokenKind;
use crate::primary::{ROW_EXPANSION_HEIGHT, Subquery};
use crate::statement::Assignment;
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
            Self::Slice(lower, upper) => max_height(lower.iter().chain(upper)),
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

    /// Whether the next word, ARRAY, starts a constructor instead of naming a column.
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
        let Subquery { query, height } = self.parse_subquery()?;
        self.expect_symbol(")")?;
        self.make_composite(CompositeExpr::ArraySubquery(query), start, height)
    }

    /// Parses a list in square brackets. Nested lists need not repeat the keyword ARRAY.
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
        let height = max_height(&elements);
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
        let height = max_height(&fields);
        self.make_expr(ExprKind::Row(fields), start, height + ROW_EXPANSION_HEIGHT)
    }

    /// Parses any subscripts and field selections that follow `operand`.
    pub(crate) fn parse_indirection(&mut self, mut operand: Expr) -> SqlResult<Expr> {
        loop {
            let start = operand.span;
            let mut height = operand.height;
            // A dot selects a field only after a bracket. After a name, it qualifies a column.
            let expr = if self.at_symbol("[") {
                let subscripts = self.parse_subscripts(&mut height)?;
                CompositeExpr::Subscript(operand, subscripts)
            } else if matches!(self.source_text(self.prev_span()), ")" | "]")
                && self.eat_symbol(".")
            {
                let is_star = self.eat_symbol("*");
                let field =
                    if is_star { None } else { Some(self.parse_label("the name of a field")?) };
                CompositeExpr::Field(operand, field)
            } else {
                return Ok(operand);
            };
            operand = self.make_composite(expr, start, height)?;
        }
    }

    /// Parses any number of `[index]` and `[lower:upper]`, and raises `height` to that of the
    /// tallest.
    fn parse_subscripts(&mut self, height: &mut u16) -> SqlResult<Vec<Subscript>> {
        let mut subscripts = Vec::new();
        while self.eat_symbol("[") {
            let lower = if self.at_symbol(":") { None } else { Some(self.parse_expr()?) };
            let is_slice = self.eat_symbol(":");
            let subscript = match lower {
                Some(index) if !is_slice => Subscript::Index(index),
                lower if self.at_symbol("]") => Subscript::Slice(lower, None),
                lower => Subscript::Slice(lower, Some(self.parse_expr()?)),
            };
            self.expect_symbol("]")?;
            *height = subscript.height().max(*height);
            subscripts.push(subscript);
        }
        Ok(subscripts)
    }

    /// Parses the `[…] = value` of `SET column[…] = value`, and returns the column's new value.
    ///
    /// In `SET a[1] = x, a[2] = y`, the second assignment must build on the result of the first.
    /// An assignment to the same column is therefore removed from `earlier`, and is nested in the
    /// returned expression as its `previous` value.
    pub(crate) fn parse_element_assignment(
        &mut self,
        column: &Ident,
        earlier: &mut Vec<Assignment>,
    ) -> SqlResult<Expr> {
        let is_previous = |assignment: &mut Assignment| {
            assignment.column.text == column.text
                && matches!(assignment.value.as_composite(), Some(CompositeExpr::Assign { .. }))
        };
        let previous =
            earlier.extract_if(.., is_previous).next().map(|assignment| assignment.value);
        let mut height = max_height(&previous);
        let subscripts = self.parse_subscripts(&mut height)?;
        self.expect_symbol("=")?;
        let value = self.parse_expr()?;
        let height = height.max(value.height);
        let assignment =
            CompositeExpr::Assign { column: column.clone(), previous, subscripts, value };
        self.make_composite(assignment, column.span, height)
    }

    /// Parses the column list of INSERT, with a clear error for a subscript such as `(a[1])`.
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
            && self.at_any_keyword(&["any", "some", "all"])
    }

    /// Parses the `ANY (…)` or `ALL (…)` after `left` and an operator. Over a subquery, `= ANY`
    /// becomes IN and `<> ALL` becomes NOT IN.
    pub(crate) fn parse_quantified(
        &mut self,
        left: Expr,
        operator: QuantifiedOperator,
    ) -> SqlResult<Expr> {
        let start = left.span;
        let all = self.at_keyword("all");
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
