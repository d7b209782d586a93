//! Normalizes statements as `pg_stat_statements` does, so that those that differ only in their
//! values can be counted together. For example, `where id = -7 order by 1` becomes
//! `where id = $1 order by 1`.
//!
//! The text is rewritten token by token, without being parsed. [`LiteralContext`] supplies the
//! little syntax that this needs: whether a `-` is a sign, and whether a number is a value at all.

use crate::lexer::{Token, TokenKind, tokenize};
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::{Dialect, SqlResult};

/// Replaces numbers and strings with `$n`, numbered after the existing parameters. Drops comments
/// and a final semicolon, and collapses white space. Positions in ORDER BY and GROUP BY and the
/// modifiers of types are kept. The text need not be a supported statement.
pub fn normalize(text: &str, dialect: Dialect) -> SqlResult<String> {
    let mut tokens = tokenize(text, dialect)?;
    let is_terminator =
        |token: &mut Token| matches!(token.kind, TokenKind::Eof | TokenKind::Symbol(";"));
    while tokens.pop_if(is_terminator).is_some() {}
    let lexeme = |token: &Token| &text[token.span.start as usize..token.span.end as usize];
    let parameter_number = |token: &Token| lexeme(token).strip_prefix('$')?.parse::<u16>().ok();
    let mut last_number = u32::from(tokens.iter().filter_map(parameter_number).max().unwrap_or(0));
    let mut output = String::new();
    let mut context = LiteralContext::default();
    let mut tokens = tokens.iter().peekable();
    let mut previous_end = None;
    while let Some(mut token) = tokens.next() {
        // Any white space or comment between two tokens becomes one space.
        if previous_end.is_some_and(|end| token.span.start > end) {
            output.push(' ');
        }
        // A sign is replaced together with its number.
        if lexeme(token) == "-" && !context.follows_operand() {
            token = tokens.next_if(|next| next.kind == TokenKind::Number).unwrap_or(token);
        }
        let is_number = token.kind == TokenKind::Number && !context.keeps_number();
        if is_number || matches!(token.kind, TokenKind::StringLiteral(_)) {
            last_number += 1;
            output += &format!("${last_number}");
        } else {
            output += lexeme(token);
        }
        context.advance(lexeme(token));
        previous_end = Some(token.span.end);
    }
    Ok(output)
}

/// Tracks enough of the syntax to tell values from the numbers that are part of a statement.
#[derive(Default)]
pub struct LiteralContext {
    /// The previous lexeme, in lower case.
    previous: String,
    /// The lexeme before `previous`, in lower case.
    before_previous: String,
    /// The number of open parentheses.
    depth: i32,
    /// The parenthesis depth of the open list of sort keys, group keys or type modifiers.
    list_depth: Option<i32>,
}

impl LiteralContext {
    #[must_use]
    pub fn previous(&self) -> &str {
        &self.previous
    }

    /// Whether a number here is a column position or a type modifier, as in `ORDER BY 1` or
    /// `varchar(10)`, and so is not a value.
    #[must_use]
    pub fn keeps_number(&self) -> bool {
        self.list_depth == Some(self.depth) && matches!(&*self.previous, "by" | "," | "(")
    }

    /// Whether a `-` or `?` here is a binary operator.
    #[must_use]
    pub fn follows_operand(&self) -> bool {
        // Names, numbers, strings, parameters and closing brackets all contain such a character.
        let ends_value =
            self.previous.contains(|ch: char| ch.is_alphanumeric() || "_$'\"`)]".contains(ch));
        let is_keyword_before_operand = match (&*self.before_previous, &*self.previous) {
            // Any word after a dot is a name, and NULL and the END of CASE complete a value.
            (".", _) | (_, "null" | "end") => false,
            // These words are keywords only in such phrases, and may otherwise name columns.
            ("time", "zone") | ("fetch", "first" | "next") => true,
            (pattern, "escape") => pattern.starts_with(['$', '\'', ')']),
            (_, word) => crate::Parser::is_reserved(word),
        };
        ends_value && !is_keyword_before_operand
    }

    /// Moves past the token with the text `lexeme`.
    pub fn advance(&mut self, lexeme: &str) {
        self.depth += i32::from(lexeme == "(") - i32::from(lexeme == ")");
        let opens_list = match &*self.previous {
            "order" | "group" => lexeme.eq_ignore_ascii_case("by"),
            "on" => self.before_previous == "distinct" && lexeme == "(",
            "numeric" | "decimal" | "char" | "character" | "varchar" | "varying" | "time"
            | "timestamp" | "timestamptz" => lexeme == "(",
            _ => false,
        };
        core::mem::swap(&mut self.before_previous, &mut self.previous);
        self.previous.clear();
        self.previous += lexeme;
        self.previous.make_ascii_lowercase();
        // A list ends with its parentheses, or at a keyword that starts another clause.
        self.list_depth = match &*self.previous {
            _ if opens_list => Some(self.depth),
            "select" | "limit" | "returning" | ";" => None,
            _ => self.list_depth.filter(|depth| *depth <= self.depth),
        };
    }
}
