//! Parses function calls in FROM, such as `generate_series(1, 10)`, which produce rows.
//! The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{Expr, ExprKind, JsonColumn, JsonRecords, TableRefKind};
use crate::lexer::TokenKind;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlResult, Type};

impl Parser<'_> {
    /// Whether `name(`, `pg_catalog.name(` or ROWS FROM is next.
    pub(crate) fn at_table_functions(&self) -> bool {
        let name_tokens = if self.at_schema("pg_catalog") { 3 } else { 1 };
        self.peek_nth(name_tokens).kind == TokenKind::Symbol("(")
            || self.at_keyword("rows") && self.is_keyword_at(1, "from")
    }

    pub(crate) fn parse_table_functions(&mut self) -> SqlResult<TableRefKind> {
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

    /// Parses a call of `json_to_record` or one of its variants, if one is next. Only these
    /// functions may be followed by the types of their columns.
    pub(crate) fn parse_json_records(&mut self) -> SqlResult<Option<JsonRecords>> {
        if self.dialect.is_sqlite() || !self.at_table_functions() {
            return Ok(None);
        }
        let document_type = match &*self.peek_word().to_ascii_lowercase() {
            "json_to_record" | "json_to_recordset" => Type::Json,
            "jsonb_to_record" | "jsonb_to_recordset" => Type::Jsonb,
            _ => return Ok(None),
        };
        let function = self.parse_ident("a function")?;
        let is_set = function.text.ends_with("set");
        let document = self.parse_parenthesized()?;
        self.eat_keyword("as");
        let alias = self.eat_ident().unwrap_or(function);
        self.expect_symbol("(")?;
        let columns = self.parse_comma_separated(|parser| {
            let name = parser.parse_ident("a column")?;
            Ok(JsonColumn { name, type_name: parser.parse_data_type()? })
        })?;
        self.expect_symbol(")")?;
        Ok(Some(JsonRecords { document, document_type, is_set, alias, columns }))
    }

    /// Parses one call. As in PostgreSQL, `unnest(a, b)` stands for `unnest(a), unnest(b)`.
    fn parse_table_function(&mut self) -> SqlResult<Vec<Expr>> {
        self.skip_schema("pg_catalog");
        let expr = self.parse_primary()?;
        match expr.kind {
            ExprKind::Call(call) if call.name.text == "unnest" && call.arguments.len() > 1 => {
                let arrays = call.arguments.into_iter();
                arrays.map(|array| self.make_call("unnest", vec![array], expr.span)).collect()
            }
            _ => Ok(vec![expr]),
        }
    }

    /// Refuses `(name type, …)` after a function's alias.
    pub(crate) fn reject_column_definitions(&self) -> SqlResult<()> {
        // In a plain list of aliases, a comma or parenthesis follows the first name.
        let has_type = !matches!(self.peek_nth(2).kind, TokenKind::Symbol(_));
        if self.at_symbol("(") && has_type {
            return Err(unsupported("a column definition list").with_span(self.peek().span));
        }
        Ok(())
    }
}
