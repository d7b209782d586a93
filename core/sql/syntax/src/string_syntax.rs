//! The SQL standard's keyword syntax for string functions, rewritten to plain calls.

use crate::Parser;
use crate::ast::{Expr, ExprKind};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, Value};

impl Parser<'_> {
    /// Parses a call of OVERLAY, POSITION, SUBSTRING or TRIM.
    pub(crate) fn parse_string_function(&mut self, name: &str) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.pos += 2;
        let (name, arguments) = match name {
            "overlay" => (name, self.parse_overlay_arguments()?),
            "position" => (name, self.parse_position_arguments()?),
            "substring" => (name, self.parse_substring_arguments()?),
            _ if self.eat_keyword("leading") => ("ltrim", self.parse_trim_arguments()?),
            _ if self.eat_keyword("trailing") => ("rtrim", self.parse_trim_arguments()?),
            _ => {
                self.eat_keyword("both");
                ("btrim", self.parse_trim_arguments()?)
            }
        };
        self.expect_symbol(")")?;
        self.make_call(name, arguments, start)
    }

    fn parse_argument_after(&mut self, keyword: &str) -> SqlResult<Option<Expr>> {
        self.eat_keyword(keyword).then(|| self.parse_expr()).transpose()
    }

    fn parse_overlay_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        if arguments.len() == 1 {
            for keyword in ["placing", "from"] {
                self.expect_keyword(keyword)?;
                arguments.push(self.parse_expr()?);
            }
            arguments.extend(self.parse_argument_after("for")?);
        }
        Ok(arguments)
    }

    fn parse_position_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let substring = self.parse_string_operand()?;
        self.expect_keyword("in")?;
        Ok(vec![self.parse_string_operand()?, substring])
    }

    fn parse_substring_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        if arguments.len() > 1 {
            return Ok(arguments);
        }
        if let Some(pattern) = self.parse_argument_after("similar")? {
            self.expect_keyword("escape")?;
            arguments.extend([pattern, self.parse_expr()?]);
        } else if let Some(length) = self.parse_argument_after("for")? {
            let first = self.make_expr(ExprKind::Literal(Value::Integer(1)), length.span, 0)?;
            arguments.extend([self.parse_argument_after("from")?.unwrap_or(first), length]);
        } else {
            arguments.extend(self.parse_argument_after("from")?);
            arguments.extend(self.parse_argument_after("for")?);
        }
        Ok(arguments)
    }

    fn parse_trim_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let has_from = self.eat_keyword("from");
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        if !has_from && let Some(string) = self.parse_argument_after("from")? {
            arguments.insert(0, string);
        }
        Ok(arguments)
    }

    /// Parses the rest of `text [NOT] SIMILAR TO pattern [ESCAPE character]` after SIMILAR.
    pub(crate) fn parse_similar_to(&mut self, text: Expr, negated: bool) -> SqlResult<Expr> {
        let start = text.span;
        self.expect_keyword("to")?;
        let mut arguments = vec![self.parse_string_operand()?];
        if self.eat_keyword("escape") {
            arguments.push(self.parse_string_operand()?);
        }
        let regex = self.make_call("similar_to_escape", arguments, start)?;
        self.make_call(if negated { "!~" } else { "~" }, vec![text, regex], start)
    }
}
