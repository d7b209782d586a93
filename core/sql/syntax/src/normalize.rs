//! Statement normalization, as in `pg_stat_statements`.

use crate::lexer::{Token, TokenKind, tokenize};
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::{Dialect, SqlResult};

/// Replaces numbers and strings with `$n`, numbered after the existing parameters. Drops comments
/// and a final semicolon, and collapses white space. Positions in ORDER BY and GROUP BY and the
/// modifiers of types are kept. The text need not be a supported statement.
pub fn normalize(text: &str, dialect: Dialect) -> SqlResult<String> {
    let mut tokens = tokenize(text, dialect)?;
    while tokens.pop_if(|it| matches!(it.kind, TokenKind::Eof | TokenKind::Symbol(";"))).is_some() {
    }
    let lexeme = |token: &Token| &text[token.span.start as usize..token.span.end as usize];
    let numbers = tokens.iter().filter_map(|it| lexeme(it).strip_prefix('$')?.parse::<u16>().ok());
    let mut last_number = u32::from(numbers.max().unwrap_or(0));
    let (mut output, mut context) = (String::new(), LiteralContext::default());
    let (mut tokens, mut end) = (tokens.iter().peekable(), u32::MAX);
    while let Some(mut token) = tokens.next() {
        if token.span.start > end {
            output.push(' ');
        }
        if lexeme(token) == "-" && !context.follows_operand() {
            token = tokens.next_if(|it| it.kind == TokenKind::Number).unwrap_or(token);
        }
        let is_number = token.kind == TokenKind::Number && !context.keeps_number();
        if is_number || matches!(token.kind, TokenKind::StringLiteral(_)) {
            last_number += 1;
            output += &format!("${last_number}");
        } else {
            output += lexeme(token);
        }
        context.advance(lexeme(token));
        end = token.span.end;
    }
    Ok(output)
}

/// Tracks enough of the syntax to tell values from the numbers that are part of a statement.
#[derive(Default)]
pub struct LiteralContext {
    /// The previous lexeme, in lower case.
    previous: String,
    depth: i32,
    /// The parenthesis depth of the open list of sort keys, group keys or type modifiers.
    list_depth: Option<i32>,
}

impl LiteralContext {
    #[must_use]
    pub fn previous(&self) -> &str {
        &self.previous
    }

    /// Whether a number here is a position or a type modifier.
    #[must_use]
    pub fn keeps_number(&self) -> bool {
        self.list_depth == Some(self.depth) && matches!(&*self.previous, "by" | "," | "(")
    }

    /// Whether a `-` or `?` here is a binary operator.
    #[must_use]
    pub fn follows_operand(&self) -> bool {
        let is_operand =
            self.previous.contains(|it: char| it.is_alphanumeric() || "_$'\"`)]".contains(it));
        self.previous == "end" || is_operand && !crate::Parser::is_reserved(&self.previous)
    }

    pub fn advance(&mut self, lexeme: &str) {
        self.depth += i32::from(lexeme == "(") - i32::from(lexeme == ")");
        let opens_list = match &*self.previous {
            "order" | "group" => lexeme.eq_ignore_ascii_case("by"),
            "numeric" | "decimal" | "char" | "character" | "varchar" | "varying" | "time"
            | "timestamp" | "timestamptz" => lexeme == "(",
            _ => false,
        };
        self.previous.clear();
        self.previous += lexeme;
        self.previous.make_ascii_lowercase();
        self.list_depth = match &*self.previous {
            _ if opens_list => Some(self.depth),
            "select" | "limit" | "returning" | ";" => None,
            _ => self.list_depth.filter(|depth| *depth <= self.depth),
        };
    }
}
