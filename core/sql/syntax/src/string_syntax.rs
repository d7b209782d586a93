//! Parses the SQL standard's keyword syntax for string functions, and rewrites it to plain calls.
//! For example, `TRIM(LEADING 'x' FROM s)` becomes `ltrim(s, 'x')`.

use crate::Parser;
use crate::ast::{Expr, ExprKind};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, Value};

impl Parser<'_> {
    /// Parses a call of OVERLAY, POSITION, SUBSTRING or TRIM.
    pub(crate) fn parse_string_function(&mut self, name: &str) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.skip_word_and_parenthesis();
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

    /// Parses `keyword expression`, if the keyword is next.
    fn parse_argument_after(&mut self, keyword: &str) -> SqlResult<Option<Expr>> {
        if self.eat_keyword(keyword) { self.parse_expr().map(Some) } else { Ok(None) }
    }

    /// Parses `string PLACING new FROM start [FOR length]`, or a plain list.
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

    /// Parses `substring IN string`. The plain function takes the two in the opposite order.
    fn parse_position_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let substring = self.parse_string_operand()?;
        self.expect_keyword("in")?;
        Ok(vec![self.parse_string_operand()?, substring])
    }

    /// Parses `string [FROM start] [FOR length]` with the clauses in either order,
    /// `string SIMILAR pattern ESCAPE character`, or a plain list.
    fn parse_substring_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        if arguments.len() > 1 {
            return Ok(arguments);
        }
        if let Some(pattern) = self.parse_argument_after("similar")? {
            self.expect_keyword("escape")?;
            arguments.extend([pattern, self.parse_expr()?]);
        } else if let Some(length) = self.parse_argument_after("for")? {
            let first = self.make_leaf(ExprKind::Literal(Value::Integer(1)), length.span)?;
            arguments.extend([self.parse_argument_after("from")?.unwrap_or(first), length]);
        } else {
            arguments.extend(self.parse_argument_after("from")?);
            arguments.extend(self.parse_argument_after("for")?);
        }
        Ok(arguments)
    }

    /// Parses `[characters] FROM string`, or a plain list. The result starts with the string.
    fn parse_trim_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let has_from = self.eat_keyword("from");
        let mut arguments = self.parse_comma_separated(Self::parse_expr)?;
        if !has_from && let Some(string) = self.parse_argument_after("from")? {
            arguments.insert(0, string);
        }
        Ok(arguments)
    }

    /// Parses the rest of `text [NOT] SIMILAR TO pattern [ESCAPE character]` after SIMILAR. As in
    /// PostgreSQL, it becomes a match against the pattern converted to a regular expression.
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
