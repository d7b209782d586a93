//! Parses COPY FROM. The rows either follow from the client (`FROM STDIN`), or stand in the
//! statement as CSV. The second form is this engine's own, since a scenario has no files to read.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::statement::{CopyData, Insert, Statement};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// COPY FROM STDIN. The driver collects the data and runs `Insert::from_copy` instead.
#[derive(Clone, Debug, PartialEq)]
pub struct CopyIn {
    pub table: Ident,
    /// The target columns. An empty list means all of them.
    pub columns: Vec<Ident>,
    pub options: CopyOptions,
}

/// The format of the rows that the client will send.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CopyOptions {
    /// Whether the format is CSV instead of PostgreSQL's text format.
    pub is_csv: bool,
    pub has_header: bool,
    /// The separator of fields, if it was given. Only the text format can change it.
    pub delimiter: Option<u8>,
    /// The text that stands for NULL, if it was given. Only the text format can change it.
    pub null: Option<String>,
}

impl Parser<'_> {
    pub(crate) fn parse_copy(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("copy")?;
        if self.at_symbol("(") {
            return Err(self.unsupported_copy("TO"));
        }
        let table = self.parse_table_name()?;
        let columns =
            if self.at_symbol("(") { self.parse_ident_list("a column")? } else { Vec::new() };
        if self.at_keyword("to") {
            return Err(self.unsupported_copy("TO"));
        }
        self.expect_keyword("from")?;
        if self.eat_keyword("stdin") {
            let options = self.parse_copy_options()?;
            return Ok(Statement::CopyIn(CopyIn { table, columns, options }));
        }
        if !self.eat_keyword("csv") {
            let hint = "use psql's \\copy, or inline data, as in COPY t FROM CSV $$1,ann$$";
            return Err(self.unsupported_copy("from a file or program").hint(hint));
        }
        let has_header = self.eat_keyword("header");
        let TokenKind::StringLiteral(text) = &self.peek().kind else {
            return Err(self.unexpected("a string literal containing CSV data"));
        };
        // Ignore a newline after the opening quote.
        let text = text.trim_prefix('\n').into();
        self.pos += 1;
        Ok(Statement::Insert(Insert::from_copy(table, columns, CopyData { text, has_header })))
    }

    /// Parses both the current syntax, `(FORMAT csv, HEADER)`, and the older one, `CSV HEADER`.
    fn parse_copy_options(&mut self) -> SqlResult<CopyOptions> {
        let mut options = CopyOptions::default();
        self.eat_keyword("with");
        if self.eat_symbol("(") {
            self.parse_comma_separated(|parser| {
                let has_value = !matches!(parser.peek_nth(1).kind, TokenKind::Symbol(_));
                parser.parse_copy_option(&mut options, has_value)
            })?;
            self.expect_symbol(")")?;
        }
        while self.peek().kind == TokenKind::Word {
            let has_value = self.at_keyword("delimiter") || self.at_keyword("null");
            self.parse_copy_option(&mut options, has_value)?;
        }
        let is_standard_csv = options.delimiter.is_none_or(|delimiter| delimiter == b',')
            && options.null.as_ref().is_none_or(String::is_empty);
        if options.is_csv && !is_standard_csv {
            return Err(self.unsupported_copy("CSV with a custom DELIMITER or NULL"));
        }
        Ok(options)
    }

    fn parse_copy_option(&mut self, options: &mut CopyOptions, has_value: bool) -> SqlResult<()> {
        let name = self.parse_option_value()?;
        self.eat_keyword("as");
        let value = if has_value { self.parse_option_value()? } else { String::new() };
        match (&*name, &*value) {
            ("csv", _) | ("format", "csv") => options.is_csv = true,
            ("header", "" | "true" | "on" | "1") => options.has_header = true,
            ("format", "text") | ("freeze", _) | ("header", "false" | "off" | "0") => {}
            ("delimiter", _) if value.len() == 1 => options.delimiter = value.bytes().next(),
            ("null", _) => options.null = Some(value),
            _ => return Err(self.unsupported_copy(format!("option {name} {value}").trim_end())),
        }
        Ok(())
    }

    fn unsupported_copy(&self, feature: &str) -> SqlError {
        let message = format!("COPY {feature} is not supported");
        SqlError::at(SqlState::FeatureNotSupported, self.peek().span, message)
    }
}
