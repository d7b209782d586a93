//! The syntax of the cursor statements DECLARE, FETCH, MOVE and CLOSE.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::statement::{SessionCommand, Statement};
use alloc::rc::Rc;
use shardlab_sql_value::SqlResult;

/// A statement that opens, advances or closes the named cursor.
#[derive(Clone, Debug, PartialEq)]
pub enum CursorCommand {
    Declare {
        name: Ident,
        /// Whether the cursor may move backward, which only NO SCROLL forbids.
        can_scroll: bool,
        /// WITH HOLD, which keeps the cursor open after its transaction has committed.
        is_holdable: bool,
        query: Rc<Statement>,
    },
    Fetch(Ident, FetchDirection),
    /// Like `Fetch`, but returns no rows.
    Move(Ident, FetchDirection),
    /// `None` stands for ALL.
    Close(Option<Ident>),
}

/// The rows that FETCH or MOVE passes. Keywords such as NEXT and LAST are reduced to these forms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchDirection {
    /// This many rows; backward if negative.
    Forward(i64),
    /// The row at this position; counted from the end if negative.
    Absolute(i64),
    /// The row at this distance.
    Relative(i64),
}

impl Parser<'_> {
    /// Parses DECLARE, CLOSE, FETCH or MOVE.
    pub(crate) fn parse_cursor_command(&mut self) -> SqlResult<Statement> {
        let command = if self.eat_keyword("declare") {
            self.parse_declare()?
        } else if self.eat_phrase("close all") {
            CursorCommand::Close(None)
        } else if self.eat_keyword("close") {
            CursorCommand::Close(Some(self.parse_ident("a cursor")?))
        } else {
            self.parse_fetch_or_move()?
        };
        Ok(Statement::Session(SessionCommand::Cursor(command)))
    }

    fn parse_fetch_or_move(&mut self) -> SqlResult<CursorCommand> {
        let is_move = self.eat_keyword("move");
        if !is_move {
            self.expect_keyword("fetch")?;
        }
        let direction = self.parse_fetch_direction()?;
        self.eat_any_phrase(&["from", "in"]);
        let name = self.parse_ident("a cursor")?;
        Ok(if is_move {
            CursorCommand::Move(name, direction)
        } else {
            CursorCommand::Fetch(name, direction)
        })
    }

    fn parse_declare(&mut self) -> SqlResult<CursorCommand> {
        let name = self.parse_ident("a cursor")?;
        self.eat_any_phrase(&["asensitive", "insensitive"]);
        let can_scroll = self.eat_keyword("scroll") || !self.eat_keywords(&["no", "scroll"]);
        self.refuse_clauses("DECLARE", &["binary"])?;
        self.expect_keyword("cursor")?;
        let is_holdable = !self.eat_phrase("without hold") && self.eat_phrase("with hold");
        self.expect_keyword("for")?;
        let query = self.parse_query()?;
        if query.takes_locks {
            return Err(self.refusal("a cursor that locks rows"));
        }
        Ok(CursorCommand::Declare {
            name,
            can_scroll,
            is_holdable,
            query: Rc::new(Statement::Query(query)),
        })
    }

    fn parse_fetch_direction(&mut self) -> SqlResult<FetchDirection> {
        use FetchDirection::{Absolute, Forward, Relative};
        if self.eat_keyword("next") {
            return Ok(Forward(1));
        } else if self.eat_keyword("prior") {
            return Ok(Forward(-1));
        } else if self.eat_keyword("first") {
            return Ok(Absolute(1));
        } else if self.eat_keyword("last") {
            return Ok(Absolute(-1));
        } else if self.eat_keyword("absolute") {
            return self.parse_signed_integer().map(Absolute);
        } else if self.eat_keyword("relative") {
            return self.parse_signed_integer().map(Relative);
        }
        let is_backward = !self.eat_keyword("forward") && self.eat_keyword("backward");
        let sign = if is_backward { -1 } else { 1 };
        let has_count =
            matches!(self.peek().kind, TokenKind::Number | TokenKind::Symbol("+" | "-"));
        let count = if has_count {
            self.parse_signed_integer()?
        } else if self.eat_keyword("all") {
            i64::MAX
        } else {
            1
        };
        // A count of zero fetches the current row again.
        Ok(if count == 0 { Relative(0) } else { Forward(count.saturating_mul(sign)) })
    }
}
