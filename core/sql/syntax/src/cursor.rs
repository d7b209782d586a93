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
    /// Parses DECLARE, CLOSE, FETCH or MOVE. `keyword` is that word, in lower case.
    pub(crate) fn parse_cursor_command(&mut self, keyword: &str) -> SqlResult<Statement> {
        self.pos += 1;
        Ok(Statement::Session(SessionCommand::Cursor(match keyword {
            "declare" => self.parse_declare()?,
            "close" if self.eat_keyword("all") => CursorCommand::Close(None),
            "close" => CursorCommand::Close(Some(self.parse_ident("a cursor")?)),
            _ => {
                let direction = self.parse_fetch_direction()?;
                self.eat_any_phrase(&["from", "in"]);
                let command =
                    if keyword == "move" { CursorCommand::Move } else { CursorCommand::Fetch };
                command(self.parse_ident("a cursor")?, direction)
            }
        })))
    }

    fn parse_declare(&mut self) -> SqlResult<CursorCommand> {
        let name = self.parse_ident("a cursor")?;
        self.eat_any_phrase(&["asensitive", "insensitive"]);
        let can_scroll = self.eat_keyword("scroll") || !self.eat_keywords(&["no", "scroll"]);
        self.refuse_clauses("DECLARE", &["binary", "cursor with hold"])?;
        self.expect_keyword("cursor")?;
        self.eat_keywords(&["without", "hold"]);
        self.expect_keyword("for")?;
        let query = self.parse_query()?;
        if query.takes_locks {
            return Err(self.refusal("a cursor that locks rows"));
        }
        Ok(CursorCommand::Declare { name, can_scroll, query: Rc::new(Statement::Query(query)) })
    }

    fn parse_fetch_direction(&mut self) -> SqlResult<FetchDirection> {
        use FetchDirection::{Absolute, Forward, Relative};
        let named = [
            ("next", Forward(1)),
            ("prior", Forward(-1)),
            ("first", Absolute(1)),
            ("last", Absolute(-1)),
        ];
        if let Some(direction) = self.eat_choice(&named) {
            return Ok(direction);
        }
        if self.eat_keyword("absolute") {
            return self.parse_signed_integer().map(Absolute);
        }
        if self.eat_keyword("relative") {
            return self.parse_signed_integer().map(Relative);
        }
        let sign = self.eat_choice(&[("forward", 1), ("backward", -1)]).unwrap_or(1);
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
