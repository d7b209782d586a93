//! Parses the clauses of aggregates and window functions: the order of an aggregate's input, OVER,
//! WINDOW and frames. The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{
    Expr, Frame, FrameBound, FrameExclusion, FrameUnit, NamedWindow, OrderByExpr, WindowReference,
    WindowSpec,
};
use crate::lexer::TokenKind;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The order in which an aggregate reads its input.
#[derive(Default)]
pub(crate) struct AggregateOrder {
    pub(crate) order_by: Vec<OrderByExpr>,
    /// Whether the order is written in WITHIN GROUP instead of after the arguments.
    pub(crate) within_group: bool,
}

impl WindowSpec {
    /// The expressions directly within this window.
    pub(crate) fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let bounds = self.frame.iter().flat_map(|frame| [&frame.start, &frame.end]);
        let offsets = bounds.filter_map(|bound| match bound {
            FrameBound::Preceding(offset) | FrameBound::Following(offset) => Some(offset),
            _ => None,
        });
        self.partition_by.iter().chain(self.order_by.iter().map(|key| &key.expr)).chain(offsets)
    }
}

impl Parser<'_> {
    /// Parses the end of a call: `[ORDER BY …])` or `) WITHIN GROUP (ORDER BY …)`. A call with
    /// DISTINCT cannot have the second form.
    pub(crate) fn parse_end_of_arguments(&mut self, distinct: bool) -> SqlResult<AggregateOrder> {
        if self.at_keyword("order") {
            return Ok(AggregateOrder { order_by: self.parse_input_order()?, within_group: false });
        }
        self.expect_symbol(")")?;
        if distinct || !self.eat_keywords(&["within", "group"]) {
            return Ok(AggregateOrder::default());
        }
        self.expect_symbol("(")?;
        Ok(AggregateOrder { order_by: self.parse_input_order()?, within_group: true })
    }

    /// Parses `ORDER BY …` and the closing parenthesis after it.
    fn parse_input_order(&mut self) -> SqlResult<Vec<OrderByExpr>> {
        self.expect_keyword("order")?;
        self.expect_keyword("by")?;
        let order_by = self.parse_comma_separated(Self::parse_order_by_expr)?;
        self.expect_symbol(")")?;
        Ok(order_by)
    }

    /// Parses an optional `OVER (…)` or `OVER name`.
    pub(crate) fn parse_over(&mut self) -> SqlResult<Option<WindowSpec>> {
        if !self.at_keyword("over") {
            return Ok(None);
        }
        if matches!(self.peek_nth(1).kind, TokenKind::Symbol("(")) {
            self.pos += 1;
            return self.parse_window_spec().map(Some);
        }
        // OVER is not reserved. Unless a name follows, it is the alias of the call.
        let is_name = match &self.peek_nth(1).kind {
            TokenKind::Word => !Self::is_reserved(self.nth_word(1)),
            TokenKind::QuotedIdent(_) => true,
            _ => false,
        };
        if !is_name {
            return Ok(None);
        }
        self.pos += 1;
        let base = Some(WindowReference { name: self.parse_ident("a window")?, is_bare: true });
        Ok(Some(WindowSpec { base, ..WindowSpec::default() }))
    }

    /// WINDOW is not reserved, so this looks ahead for `name AS (`.
    pub(crate) fn at_window_clause(&self) -> bool {
        self.at_keyword("window")
            && self.is_keyword_at(2, "as")
            && matches!(self.peek_nth(3).kind, TokenKind::Symbol("("))
    }

    /// Parses an optional WINDOW clause.
    pub(crate) fn parse_window_clause(&mut self) -> SqlResult<Vec<NamedWindow>> {
        if !self.at_window_clause() {
            return Ok(Vec::new());
        }
        self.pos += 1;
        let mut names = BTreeSet::new();
        self.parse_comma_separated(|parser| {
            let name = parser.parse_ident("a window")?;
            if !names.insert(name.text.clone()) && !parser.dialect.is_sqlite() {
                let message = format!("window \"{}\" is already defined", name.text);
                return Err(SqlError::at(SqlState::WindowingError, name.span, message));
            }
            parser.expect_keyword("as")?;
            Ok(NamedWindow { name, spec: parser.parse_window_spec()? })
        })
    }

    fn parse_window_spec(&mut self) -> SqlResult<WindowSpec> {
        self.expect_symbol("(")?;
        let mut window = WindowSpec::default();
        if !self.at_any_keyword(&["partition", "order", "rows", "range", "groups"]) {
            window.base = self.eat_ident().map(|name| WindowReference { name, is_bare: false });
        }
        if self.eat_keywords(&["partition", "by"]) {
            window.partition_by = self.parse_comma_separated(Self::parse_expr)?;
        }
        if self.eat_keywords(&["order", "by"]) {
            window.order_by = self.parse_comma_separated(Self::parse_order_by_expr)?;
        }
        window.frame = self.parse_frame()?;
        self.expect_symbol(")")?;
        Ok(window)
    }

    fn parse_frame(&mut self) -> SqlResult<Option<Frame>> {
        let start_span = self.peek().span;
        let unit = if self.eat_keyword("rows") {
            FrameUnit::Rows
        } else if self.eat_keyword("range") {
            FrameUnit::Range
        } else if self.eat_keyword("groups") {
            FrameUnit::Groups
        } else {
            return Ok(None);
        };
        let (first, last) = if self.eat_keyword("between") {
            let first = self.parse_frame_bound()?;
            self.expect_keyword("and")?;
            (first, self.parse_frame_bound()?)
        } else {
            (self.parse_frame_bound()?, FrameBound::CurrentRow)
        };
        let mut exclusion = FrameExclusion::NoOthers;
        if self.eat_keyword("exclude") {
            exclusion = if self.eat_keywords(&["current", "row"]) {
                FrameExclusion::CurrentRow
            } else if self.eat_keyword("group") {
                FrameExclusion::Group
            } else if self.eat_keyword("ties") {
                FrameExclusion::Ties
            } else if self.eat_keywords(&["no", "others"]) {
                FrameExclusion::NoOthers
            } else {
                return Err(self.unexpected("CURRENT ROW, GROUP, TIES or NO OTHERS"));
            };
        }
        let span = start_span.through(self.prev_span());
        Ok(Some(Frame { span, unit, start: first, end: last, exclusion }))
    }

    fn parse_frame_bound(&mut self) -> SqlResult<FrameBound<Expr>> {
        if self.eat_keywords(&["current", "row"]) {
            return Ok(FrameBound::CurrentRow);
        }
        // The offset must stop before the AND of `BETWEEN … AND`.
        let offset =
            if self.eat_keyword("unbounded") { None } else { Some(self.parse_conjunct()?) };
        let is_preceding = self.eat_keyword("preceding");
        if !is_preceding && !self.eat_keyword("following") {
            return Err(self.unexpected("PRECEDING or FOLLOWING"));
        }
        Ok(match offset {
            None if is_preceding => FrameBound::UnboundedPreceding,
            None => FrameBound::UnboundedFollowing,
            Some(offset) if is_preceding => FrameBound::Preceding(offset),
            Some(offset) => FrameBound::Following(offset),
        })
    }
}
