//! Parses the small clauses that DDL statements share, and reports those that are not supported.
//! The crate's documentation defines *phrase*, and explains why refusals differ from syntax errors.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::schema::QualifiedColumn;
use alloc::{format, vec::Vec};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The objects that PostgreSQL's CREATE, ALTER and DROP accept besides relations.
const OBJECT_TYPES: &str = "access method,aggregate,cast,collation,constraint trigger,conversion,\
    database,default conversion,default privileges,domain,event trigger,extension,\
    foreign data wrapper,foreign table,function,group,language,large object,materialized view,\
    operator,owned,policy,procedural language,procedure,publication,recursive view,role,routine,\
    rule,schema,server,statistics,subscription,system,tablespace,text search,transform,trigger,\
    trusted,type,user";

const UNSUPPORTED_STATEMENTS: &str = "call,cluster,do,grant,\
    import foreign schema,listen,load,lock,merge,notify,reassign owned,\
    refresh materialized view,revoke,security label,unlisten";

/// Whether the collation `name` orders text by its bytes, as this engine always does.
pub(crate) fn is_bytewise_collation(name: &str) -> bool {
    matches!(&*name.to_ascii_lowercase(), "binary" | "c" | "default" | "posix" | "ucs_basic")
}

impl Parser<'_> {
    fn at_phrase(&self, phrase: &str) -> bool {
        phrase.split(' ').enumerate().all(|(offset, word)| self.is_keyword_at(offset, word))
    }

    pub(crate) fn eat_phrase(&mut self, phrase: &str) -> bool {
        let matched = self.at_phrase(phrase);
        if matched {
            self.pos += phrase.split(' ').count();
        }
        matched
    }

    /// Consumes the first of `phrases` that is next. A phrase must precede its own prefixes.
    pub(crate) fn eat_any_phrase(&mut self, phrases: &[&str]) -> bool {
        phrases.iter().any(|phrase| self.eat_phrase(phrase))
    }

    /// The error that says that `feature`, at the next token, is not supported.
    pub(crate) fn refusal(&self, feature: &str) -> SqlError {
        unsupported(feature).with_span(self.peek().span)
    }

    /// Fails if one of `phrases` is next. The message names it after `prefix`.
    fn refuse<'p>(
        &self,
        prefix: &str,
        mut phrases: impl Iterator<Item = &'p str>,
    ) -> SqlResult<()> {
        match phrases.find(|phrase| self.at_phrase(phrase)) {
            Some(phrase) => Err(self.refusal(&format!("{prefix}{}", phrase.to_uppercase()))),
            None => Ok(()),
        }
    }

    /// Fails if one of `phrases` is next. `context` names the statement, such as `CREATE VIEW`.
    pub(crate) fn refuse_clauses(&self, context: &str, phrases: &[&str]) -> SqlResult<()> {
        self.refuse(&format!("{context} ... "), phrases.iter().copied())
    }

    pub(crate) fn refuse_other_objects(&self, verb: &str) -> SqlResult<()> {
        self.refuse(&format!("{verb} "), OBJECT_TYPES.split(','))
    }

    pub(crate) fn refuse_other_statements(&self) -> SqlResult<()> {
        self.refuse("", UNSUPPORTED_STATEMENTS.split(','))
    }

    /// Whether the qualifier `schema.` is next, with or without quotes.
    pub(crate) fn at_schema(&self, schema: &str) -> bool {
        let is_quoted = matches!(&self.peek().kind, TokenKind::QuotedIdent(name) if name == schema);
        (is_quoted || self.at_keyword(schema)) && self.peek_nth(1).kind == TokenKind::Symbol(".")
    }

    /// Skips the qualifier `schema.`, if it is next.
    pub(crate) fn skip_schema(&mut self, schema: &str) {
        if self.at_schema(schema) {
            self.pos += 2;
        }
    }

    /// Parses `table.column`.
    pub(crate) fn parse_qualified_column(&mut self) -> SqlResult<QualifiedColumn> {
        self.skip_schema("public");
        let table = self.parse_ident("a table")?;
        self.expect_symbol(".")?;
        Ok(QualifiedColumn { table, column: self.parse_ident("a column")? })
    }

    pub(crate) fn parse_optional_columns(&mut self) -> SqlResult<Vec<Ident>> {
        if self.at_symbol("(") { self.parse_ident_list("a column") } else { Ok(Vec::new()) }
    }

    /// Skips a parenthesized list of options that do not affect results, such as `fillfactor`.
    pub(crate) fn skip_options(&mut self) -> SqlResult<()> {
        self.expect_symbol("(")?;
        while !matches!(self.peek().kind, TokenKind::Eof | TokenKind::Symbol(")" | ";")) {
            self.pos += 1;
        }
        self.expect_symbol(")")
    }

    /// Skips a COLLATE clause. Text is always compared bytewise, so other collations are refused.
    pub(crate) fn skip_bytewise_collation(&mut self) -> SqlResult<()> {
        if !self.eat_keyword("collate") {
            return Ok(());
        }
        self.skip_schema("pg_catalog");
        let name = self.parse_ident("a collation")?.text;
        if is_bytewise_collation(&name) {
            Ok(())
        } else {
            Err(self.refusal(&format!("collation \"{name}\"")))
        }
    }

    /// Parses the words between CREATE and TABLE, and returns whether the relation is temporary.
    /// UNLOGGED permits data loss but does not require it, and so can be ignored.
    pub(crate) fn parse_persistence(&mut self) -> bool {
        self.eat_any_phrase(&["global", "local", "unlogged"]);
        self.eat_any_phrase(&["temp", "temporary"])
    }

    /// Parses an optional RESTRICT or CASCADE, and returns whether it is CASCADE.
    pub(crate) fn parse_cascade(&mut self) -> bool {
        !self.eat_keyword("restrict") && self.eat_keyword("cascade")
    }

    pub(crate) fn parse_signed_integer(&mut self) -> SqlResult<i64> {
        let sign = if !self.eat_symbol("+") && self.eat_symbol("-") { "-" } else { "" };
        let digits = self.source_text(self.peek().span);
        if self.peek().kind != TokenKind::Number || digits.contains(['.', 'e', 'E']) {
            return Err(self.unexpected("an integer"));
        }
        let text = format!("{sign}{digits}");
        self.pos += 1;
        text.parse().map_err(|_| {
            let message = format!("value \"{text}\" is out of range for type bigint");
            SqlError::at(SqlState::NumericValueOutOfRange, self.prev_span(), message)
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn columns_accept_the_same_collations_as_expressions() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state("SELECT 'a' COLLATE POSIX"), None);
        assert_eq!(error_state("CREATE TABLE t (a text COLLATE POSIX)"), None);
        assert_eq!(
            error_state("CREATE TABLE t (a text COLLATE nocase)"),
            Some(SqlState::FeatureNotSupported)
        );
    }
}
