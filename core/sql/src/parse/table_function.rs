//! Function calls in FROM.

use super::Parser;
use super::ast::{Expr, ExprKind, TableRefKind};
use super::lexer::TokenKind;
use crate::SqlResult;
use crate::functions::unsupported;
use alloc::vec;
use alloc::vec::Vec;

impl Parser<'_> {
    pub(super) fn at_table_functions(&self) -> bool {
        let name_len = if self.at_keyword("pg_catalog") { 3 } else { 1 };
        self.peek_nth(name_len).kind == TokenKind::Symbol("(")
            || self.at_keyword("rows") && self.is_keyword_at(1, "from")
    }

    pub(super) fn parse_table_functions(&mut self) -> SqlResult<TableRefKind> {
        let calls = if self.eat_keywords(&["rows", "from"]) {
            self.expect_symbol("(")?;
            let calls = self.parse_comma_separated(Self::parse_table_function)?;
            self.expect_symbol(")")?;
            calls.concat()
        } else {
            self.parse_table_function()?
        };
        let with_ordinality = self.eat_keywords(&["with", "ordinality"]);
        Ok(TableRefKind::Functions { calls, with_ordinality })
    }

    /// Expands `unnest(a, b)` to `unnest(a), unnest(b)`.
    fn parse_table_function(&mut self) -> SqlResult<Vec<Expr>> {
        if self.eat_keyword("pg_catalog") {
            self.expect_symbol(".")?;
        }
        let expr = self.parse_primary()?;
        match expr.kind {
            ExprKind::Call(call) if call.name.text == "unnest" && call.arguments.len() > 1 => {
                let arrays = call.arguments.into_iter();
                arrays.map(|it| self.make_call("unnest", vec![it], expr.span)).collect()
            }
            _ => Ok(vec![expr]),
        }
    }

    /// Refuses `(name type, …)` after a function's alias.
    pub(super) fn reject_column_definitions(&self) -> SqlResult<()> {
        if self.at_symbol("(") && !matches!(self.peek_nth(2).kind, TokenKind::Symbol(_)) {
            return Err(unsupported("a column definition list").with_span(self.peek().span));
        }
        Ok(())
    }
}
