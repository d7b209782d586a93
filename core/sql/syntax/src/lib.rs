//! Turns SQL text into syntax trees, which [`ast`] and [`statement`] define.
//!
//! The [`scanner`] finds the tokens, and `lexer` decodes and validates them. The parser then works
//! by recursive descent: each construct has a method `parse_*`, which chooses among its forms by
//! the next few tokens and calls the methods for its parts. For example, `parse_statement` sees
//! DELETE and calls `parse_delete`, which calls `parse_table_name` and, after WHERE, `parse_expr`.
//! Operators are the exception, and are parsed by precedence in `expression`.
//!
//! This file holds the `Parser` and its basic steps. Most other modules add the methods for one
//! family of statements or clauses.
//!
//! # Conventions
//!
//! - `at_*` tests the next tokens, `eat_*` consumes them if they match, and `expect_*` fails if
//!   they do not. An `eat_*` whose result is ignored skips an optional word.
//! - `self.pos += n` steps over tokens that the method or its caller has already tested.
//! - An argument such as `"a column"` tells the user what was expected, in case of an error.
//! - `refuse_*` and `reject_*` report valid PostgreSQL syntax that this engine lacks as
//!   unsupported, so that the user does not search for a typo.
//!
//! # Terms
//!
//! - A *phrase* is a sequence of keywords, written with spaces, such as `"set not null"`.
//! - A *span* is the byte range of the text from which a node was parsed.
//! - The *height* of an expression is the number of levels in its tree. Heights and the parser's
//!   own recursion are both limited, so that no input overflows the stack here or in a later pass.
//! - The *binder* is the next stage, which resolves the names and types in the tree.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod alter_table;
mod array;
pub mod ast;
mod clauses;
mod copy;
mod create_table;
mod cte;
pub mod cursor;
mod datetime;
mod ddl;
mod dml;
mod expression;
mod from_clause;
mod group_by;
mod keywords;
mod lexer;
mod maintenance;
mod mysql;
mod normalize;
mod parameter;
mod partitions;
mod primary;
mod qualified_columns;
mod query;
mod quote;
mod requote;
mod reshard;
pub mod scanner;
pub mod schema;
mod sequence;
mod session;
mod special_functions;
pub mod statement;
mod string_syntax;
mod table_function;
mod template;
mod transaction;
pub mod type_ddl;
mod type_name;
mod utility;
mod walk;
mod window;

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use ast::Ident;
pub use keywords::is_postgres_keyword;
pub use lexer::lexemes;
use lexer::{Token, TokenKind};
pub use normalize::{LiteralContext, normalize};
pub use parameter::{ParameterizedStatement, parse_with_parameters};
pub use quote::{is_bare_name, quote_identifier, quote_literal, quote_regclass};
pub use requote::{
    find_identifier, prepend_ctes, relation_name, replace_tokens, without_double_quotes,
};
use shardlab_base::text::nearest;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, limits};
pub use special_functions::{ClockFunction, SequenceFunction};
pub use statement::ParsedStatement;
use statement::Statement;
pub use template::Template;
pub use type_name::TypeName;
pub use walk::{Node, walk};

/// Syntax errors truncate the offending token to this length.
const MAX_EXCERPT_CHARS: usize = 40;

/// Parses semicolon-separated statements.
pub fn parse(text: &str, dialect: Dialect) -> SqlResult<Vec<ParsedStatement>> {
    Parser::new(text, dialect)?.parse_script()
}

/// Parses the expression at the start of `text`, in PostgreSQL's dialect.
pub fn parse_expression(text: &str) -> SqlResult<ast::Expr> {
    Parser::new(text, Dialect::Postgres)?.parse_expr()
}

/// The tokens of one text, and the state of parsing them.
struct Parser<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    /// Index of the next token.
    pos: usize,
    dialect: Dialect,
    /// Current nesting depth of expressions and joins.
    depth: u16,
    /// Current nesting depth of subqueries.
    query_depth: u16,
    /// The number of locking clauses parsed so far.
    lock_count: usize,
    /// In ON DUPLICATE KEY UPDATE, the relation that `VALUES(column)` reads.
    new_row_name: Option<Ident>,
    /// The names of the CTEs in scope, innermost last.
    visible_ctes: Vec<String>,
    /// The tables that have been read under a name with a schema, such as `public.t`.
    qualified_sources: Vec<Ident>,
    qualified_columns: qualified_columns::QualifiedColumns,
    /// Height of the tallest expression tree so far in the current query. A subquery's height
    /// counts toward that of the expression that contains it.
    max_expr_height: u16,
    /// The parameters of a prepared statement, or `None` where parameters are not allowed.
    parameters: Option<parameter::Parameters>,
}

/// Keywords that must be quoted to serve as identifiers. They are sorted for a binary search.
pub const RESERVED_KEYWORDS: [&str; 56] = [
    "all",
    "and",
    "as",
    "asc",
    "between",
    "by",
    "case",
    "cast",
    "check",
    "create",
    "cross",
    "default",
    "desc",
    "distinct",
    "else",
    "end",
    "except",
    "exists",
    "fetch",
    "for",
    "foreign",
    "from",
    "full",
    "group",
    "having",
    "in",
    "inner",
    "intersect",
    "into",
    "is",
    "join",
    "left",
    "limit",
    "natural",
    "not",
    "null",
    "offset",
    "on",
    "or",
    "order",
    "outer",
    "primary",
    "references",
    "returning",
    "right",
    "select",
    "set",
    "table",
    "then",
    "union",
    "unique",
    "using",
    "values",
    "when",
    "where",
    "with",
];

/// Keywords that start a statement, for completion and spelling suggestions. The parser
/// accepts further ones, such as `set`, `show` and `truncate`.
pub const STATEMENT_KEYWORDS: [&str; 23] = [
    "select",
    "values",
    "with",
    "insert",
    "update",
    "delete",
    "create",
    "drop",
    "explain",
    "replace",
    "reindex",
    "table",
    "begin",
    "start",
    "commit",
    "rollback",
    "abort",
    "savepoint",
    "release",
    "alter",
    "copy",
    "refresh",
    "reset",
];

impl<'t> Parser<'t> {
    fn new(text: &'t str, dialect: Dialect) -> SqlResult<Self> {
        let tokens = lexer::tokenize(text, dialect)?;
        Ok(Self {
            text,
            tokens,
            pos: 0,
            dialect,
            depth: 0,
            query_depth: 0,
            lock_count: 0,
            new_row_name: None,
            visible_ctes: Vec::new(),
            qualified_sources: Vec::new(),
            qualified_columns: qualified_columns::QualifiedColumns::default(),
            max_expr_height: 0,
            parameters: None,
        })
    }

    fn parse_script(&mut self) -> SqlResult<Vec<ParsedStatement>> {
        let mut statements = Vec::new();
        loop {
            while self.eat_symbol(";") {}
            if self.peek().kind == TokenKind::Eof {
                return Ok(statements);
            }
            let (start, first_token) = (self.peek().span, self.pos);
            let statement = self.parse_statement()?;
            core::mem::take(&mut self.qualified_columns).check()?;
            let span = start.through(self.prev_span());
            let parameters = self.parameters.as_ref().map_or(&[][..], |given| &given.list);
            let tokens = &self.tokens[first_token..=self.pos];
            let template =
                Template::from_tokens(self.text, tokens, self.dialect, parameters).map(Rc::new);
            statements.push(ParsedStatement { statement, span, template });
            if self.peek().kind != TokenKind::Eof && !self.at_symbol(";") {
                return Err(self.unexpected("the end of the statement"));
            }
        }
    }

    /// Parses a text that is known to hold no second statement.
    fn parse_whole_statement(mut self) -> SqlResult<Statement> {
        let statement = self.parse_statement()?;
        core::mem::take(&mut self.qualified_columns).check()?;
        match self.peek().kind {
            TokenKind::Eof => Ok(statement),
            _ => Err(self.unexpected("the end of the statement")),
        }
    }

    fn parse_statement(&mut self) -> SqlResult<Statement> {
        if self.eat_keyword("explain") {
            let options = self.parse_explain_options()?;
            // Nested EXPLAINs would recurse without any limit on their depth.
            if self.at_keyword("explain") {
                return Err(self.unexpected("a statement"));
            }
            return Ok(Statement::Explain(options, self.parse_statement()?.into()));
        }
        let word = self.peek_word().to_ascii_lowercase();
        // A guard that calls `eat_keywords` consumes nothing unless its arm is taken. Such longer
        // forms precede the general arm for the same word.
        match word.as_str() {
            "create" | "alter" | "drop" if self.at_type_statement() => self.parse_type_statement(),
            "create" if self.eat_keywords(&["create", "changefeed"]) => self.parse_create_feed(),
            "alter" if self.eat_keywords(&["alter", "cluster"]) => self.parse_alter_cluster(),
            "alter" if self.is_keyword_at(1, "job") => self.parse_job_command(&word),
            "cancel" | "resume" => self.parse_job_command(&word),
            "show" if self.eat_keywords(&["show", "jobs"]) => {
                Ok(Statement::Job(statement::JobCommand::Show))
            }
            "fetch" if self.eat_keywords(&["fetch", "changes"]) => self.parse_fetch_changes(),
            "show" if self.eat_keywords(&["show", "snapshot"]) => Ok(Statement::ShowSnapshot),
            "show" if self.eat_keywords(&["show", "columns", "from"]) => {
                Ok(Statement::ShowColumns(self.parse_table_name()?))
            }
            "on" if self.eat_keywords(&["on", "shard"]) => self.parse_on_shard(),
            "create" => self.parse_create(),
            "drop" => self.parse_drop(),
            "alter" => self.parse_alter_table(),
            "copy" => self.parse_copy(),
            "analyze" | "analyse" => self.parse_analyze(),
            "show" if self.eat_keywords(&["show", "tables"]) => Ok(Statement::ShowTables),
            "set" if self.eat_keywords(&["set", "constraints"]) => self.parse_set_constraints(),
            "set" if !self.is_keyword_at(1, "transaction") => {
                self.parse_session_command().map(Statement::Session)
            }
            "reset" | "show" | "discard" | "deallocate" => {
                self.parse_session_command().map(Statement::Session)
            }
            "prepare" if !self.is_keyword_at(1, "transaction") => self.parse_prepare(),
            "execute" => self.parse_execute(),
            "declare" | "fetch" | "move" | "close" => self.parse_cursor_command(),
            "refresh" if !self.is_keyword_at(1, "materialized") => {
                // REFRESH INDEX brings an asynchronously maintained global index up to date.
                self.pos += 1;
                self.expect_keyword("index")?;
                Ok(Statement::RefreshIndex(self.parse_ident("an index")?))
            }
            "insert" | "replace" => self.parse_insert(),
            "update" => self.parse_update(),
            "delete" => self.parse_delete(),
            "truncate" => self.parse_truncate(),
            "reindex" => self.parse_maintenance("REINDEX"),
            "vacuum" => self.parse_maintenance("VACUUM"),
            "checkpoint" => self.parse_maintenance("CHECKPOINT"),
            "comment" if self.eat_keywords(&["comment", "on"]) => self.parse_comment(),
            "with" => self.parse_with_statement(/* is_top_level */ true),
            "select" => self.parse_select_statement(),
            "values" | "table" => Ok(Statement::Query(self.parse_query()?)),
            "begin" | "start" | "set" | "commit" | "end" | "rollback" | "abort" | "savepoint"
            | "release" | "prepare" => {
                Ok(Statement::Transaction(self.parse_transaction_control(&word)?))
            }
            _ if self.at_symbol("(") => Ok(Statement::Query(self.parse_query()?)),
            _ => {
                self.refuse_other_statements()?;
                Err(self.unknown_statement(&word))
            }
        }
    }

    /// The error for a statement that starts with `word`, with the keyword that was probably meant.
    fn unknown_statement(&self, word: &str) -> SqlError {
        let message = self.expected_message("a statement");
        let suggestion =
            if word.is_empty() { None } else { nearest(word, STATEMENT_KEYWORDS.into_iter()) };
        SqlError::at(SqlState::SyntaxError, self.peek().span, message)
            .with_suggestion(suggestion.map(str::to_ascii_uppercase).as_deref())
    }

    /// The next token. Beyond the end, this is always the final `Eof`.
    fn peek(&self) -> &Token {
        &self.tokens[self.pos.min(self.tokens.len() - 1)]
    }

    fn peek_nth(&self, offset: usize) -> &Token {
        &self.tokens[(self.pos + offset).min(self.tokens.len() - 1)]
    }

    /// The span of the token that was consumed last.
    fn prev_span(&self) -> Span {
        self.tokens[self.pos.saturating_sub(1).min(self.tokens.len() - 1)].span
    }

    fn source_text(&self, span: Span) -> &'t str {
        self.text.get(span.start as usize..span.end as usize).unwrap_or_default()
    }

    /// The next token if it is an unquoted word, otherwise the empty string.
    fn peek_word(&self) -> &'t str {
        self.nth_word(0)
    }

    fn nth_word(&self, offset: usize) -> &'t str {
        let token = self.peek_nth(offset);
        if token.kind == TokenKind::Word { self.source_text(token.span) } else { "" }
    }

    fn at_keyword(&self, word: &str) -> bool {
        self.peek_word().eq_ignore_ascii_case(word)
    }

    fn is_keyword_at(&self, offset: usize, word: &str) -> bool {
        self.nth_word(offset).eq_ignore_ascii_case(word)
    }

    fn at_any_keyword(&self, keywords: &[&str]) -> bool {
        self.is_any_keyword_at(0, keywords)
    }

    fn is_any_keyword_at(&self, offset: usize, keywords: &[&str]) -> bool {
        let word = self.nth_word(offset);
        keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword))
    }

    /// Consumes and returns whichever of `keywords` is next.
    fn eat_any_keyword(&mut self, keywords: &[&'static str]) -> Option<&'static str> {
        keywords.iter().copied().find(|keyword| self.eat_keyword(keyword))
    }

    /// Steps over a word and an opening parenthesis, which the caller has already seen.
    fn skip_word_and_parenthesis(&mut self) {
        self.pos += 2;
    }

    fn eat_keyword(&mut self, word: &str) -> bool {
        let matched = self.at_keyword(word);
        self.pos += usize::from(matched);
        matched
    }

    /// Consumes all of `keywords` in this order, or nothing.
    fn eat_keywords(&mut self, keywords: &[&str]) -> bool {
        let matched =
            keywords.iter().enumerate().all(|(offset, word)| self.is_keyword_at(offset, word));
        self.pos += if matched { keywords.len() } else { 0 };
        matched
    }

    fn expect_keyword(&mut self, word: &str) -> SqlResult<()> {
        if self.eat_keyword(word) {
            Ok(())
        } else {
            Err(self.unexpected(&word.to_ascii_uppercase()))
        }
    }

    fn at_symbol(&self, symbol: &str) -> bool {
        matches!(self.peek().kind, TokenKind::Symbol(found) if found == symbol)
    }

    fn eat_symbol(&mut self, symbol: &str) -> bool {
        let matched = self.at_symbol(symbol);
        self.pos += usize::from(matched);
        matched
    }

    fn expect_symbol(&mut self, symbol: &str) -> SqlResult<()> {
        if self.eat_symbol(symbol) { Ok(()) } else { Err(self.unexpected(symbol)) }
    }

    fn is_reserved(word: &str) -> bool {
        let lowercase = word.bytes().map(|byte| byte.to_ascii_lowercase());
        RESERVED_KEYWORDS.binary_search_by(|keyword| keyword.bytes().cmp(lowercase.clone())).is_ok()
    }

    /// Whether the next word is one of `RESERVED_KEYWORDS` that PostgreSQL does allow as a name.
    fn at_unreserved_keyword(&self) -> bool {
        !self.dialect.is_sqlite()
            && self.at_any_keyword(&["between", "by", "exists", "set", "values"])
    }

    /// Consumes a quoted name, or a word that is not reserved.
    fn eat_ident(&mut self) -> Option<Ident> {
        let token = self.peek();
        let span = token.span;
        let text = match &token.kind {
            TokenKind::Word if !Self::is_reserved(self.source_text(span)) => {
                self.source_text(span).to_lowercase()
            }
            // In SQLite even quoted identifiers are case-insensitive.
            TokenKind::QuotedIdent(name) if self.dialect.is_sqlite() => name.to_lowercase(),
            TokenKind::QuotedIdent(name) => name.clone(),
            _ => return None,
        };
        self.pos += 1;
        Some(Ident { text, span })
    }

    fn parse_ident(&mut self, description: &str) -> SqlResult<Ident> {
        if self.at_unreserved_keyword() {
            return self.parse_label(description);
        }
        self.eat_ident().ok_or_else(|| self.unexpected(&format!("the name of {description}")))
    }

    fn parse_table_name(&mut self) -> SqlResult<Ident> {
        self.parse_qualified_name("a table")
    }

    /// Accepts an optional `public.` qualifier; there is no other schema.
    fn parse_qualified_name(&mut self, description: &str) -> SqlResult<Ident> {
        self.skip_schema("public");
        let name = self.parse_ident(description)?;
        if self.at_symbol(".") {
            return Err(self.refusal(&format!("schema \"{}\"", name.text)));
        }
        Ok(name)
    }

    /// Parses `(a, b, …)`.
    fn parse_ident_list(&mut self, description: &str) -> SqlResult<Vec<Ident>> {
        self.expect_symbol("(")?;
        let names = self.parse_comma_separated(|parser| parser.parse_ident(description))?;
        self.expect_symbol(")")?;
        Ok(names)
    }

    /// Requires at least one item.
    fn parse_comma_separated<T>(
        &mut self,
        mut parse_item: impl FnMut(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<Vec<T>> {
        let mut items = Vec::new();
        loop {
            items.push(parse_item(self)?);
            if !self.eat_symbol(",") {
                return Ok(items);
            }
        }
    }

    fn expected_message(&self, expected: &str) -> String {
        let token = self.peek();
        if token.kind == TokenKind::Eof {
            return format!("syntax error at end of input: expected {expected}");
        }
        let excerpt: String =
            self.source_text(token.span).chars().take(MAX_EXCERPT_CHARS).collect();
        format!("syntax error at or near \"{excerpt}\": expected {expected}")
    }

    /// A syntax error at the next token, with a hint if it or its predecessor resembles a keyword.
    fn unexpected(&self, expected: &str) -> SqlError {
        let error =
            SqlError::at(SqlState::SyntaxError, self.peek().span, self.expected_message(expected));
        // A misspelt keyword parses as an identifier, so the error surfaces one token later.
        let previous = self.source_text(self.prev_span());
        if self.pos > 0
            && let Some(keyword) = self.intended_keyword(previous)
        {
            return error.hint(format!("did you mean {keyword} instead of {previous}?"));
        }
        match self.intended_keyword(self.peek_word()) {
            Some(keyword) => error.hint(format!("did you mean {keyword}?")),
            None => error,
        }
    }

    /// The reserved keyword, in upper case, of which `word` is probably a misspelling.
    fn intended_keyword(&self, word: &str) -> Option<String> {
        let lowercase = word.to_ascii_lowercase();
        let is_keyword_or_type = Self::is_reserved(word)
            || STATEMENT_KEYWORDS.contains(&lowercase.as_str())
            || lowercase == "index"
            || shardlab_sql_value::Type::from_name(&lowercase, self.dialect).is_some();
        // Very short words resemble too many others, so they are neither corrected nor suggested.
        if is_keyword_or_type || word.len() <= 2 {
            return None;
        }
        let candidates = RESERVED_KEYWORDS.into_iter().filter(|keyword| keyword.len() > 3);
        nearest(word, candidates).map(str::to_ascii_uppercase)
    }

    /// Increments `depth` and checks the limit. The caller decrements it.
    fn enter_nested(&mut self) -> SqlResult<()> {
        self.depth += 1;
        if self.depth > limits::MAX_EXPR_DEPTH { Err(self.depth_error()) } else { Ok(()) }
    }

    fn depth_error(&self) -> SqlError {
        let message =
            format!("expression is nested more than {} levels deep", limits::MAX_EXPR_DEPTH);
        SqlError::at(SqlState::StatementTooComplex, self.peek().span, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reserved_keyword_is_found_in_any_case() {
        for keyword in RESERVED_KEYWORDS {
            assert!(Parser::is_reserved(keyword), "{keyword}");
            assert!(Parser::is_reserved(&keyword.to_ascii_uppercase()), "{keyword}");
            assert!(!Parser::is_reserved(&format!("{keyword}_")), "{keyword}");
        }
    }
}
