//! Converts the scanner's tokens into the importer's own, which are owned, decoded and tagged with
//! their line. Unlike the parser's lexer, this one accepts unknown characters, as symbols.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::scanner::{self, Class, Syntax, scan};
use shardlab_sql_value::SqlResult;

/// The class of a token. Comments never become tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// An unquoted identifier or keyword, in lower case.
    Word,
    QuotedIdent,
    StringLiteral,
    Number,
    Symbol,
}

/// A token of the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub kind: TokenKind,
    /// The text without quotes or escapes.
    pub text: String,
    /// The line of the input, counted from 1.
    pub line: u32,
}

impl Token {
    /// Whether this is any one of the unquoted `words`.
    pub(crate) fn is_word(&self, words: &[&str]) -> bool {
        self.kind == TokenKind::Word && words.contains(&self.text.as_str())
    }
}

/// Reads a fragment in PostgreSQL's syntax, such as the table name in a string argument.
/// Malformed literals are left out. A whole file is read by `dump::split` instead.
#[must_use]
pub fn tokenize(fragment: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    for token in scan(fragment) {
        // A fragment has no line to warn about, and a failed `push` has appended nothing.
        push(&mut tokens, token, Syntax::Postgres, /* line */ 1).ok();
    }
    tokens
}

/// Converts a token of the scanner and appends it. Fails on a malformed escape.
pub(crate) fn push(
    tokens: &mut Vec<Token>,
    token: scanner::Token<'_>,
    syntax: Syntax,
    line: u32,
) -> SqlResult<()> {
    let text = token.decode(syntax)?;
    let kind = match token.class {
        Class::Word => TokenKind::Word,
        Class::QuotedName => TokenKind::QuotedIdent,
        // Under ANSI_QUOTES, MySQL writes names in double quotes. A dump need not say so.
        Class::Text if token.text.starts_with('"') => {
            let expects_string =
                tokens.last().is_some_and(|last| last.is_word(&["default", "comment"]));
            if expects_string { TokenKind::StringLiteral } else { TokenKind::QuotedIdent }
        }
        Class::Text => TokenKind::StringLiteral,
        Class::Number => TokenKind::Number,
        Class::Symbol | Class::Parameter => TokenKind::Symbol,
        Class::Comment | Class::Unterminated => return Ok(()),
    };
    // The prefix of `b'1'` or `x'ff'` acts as the name of a type. `N'…'` is an ordinary string.
    if kind == TokenKind::StringLiteral && matches!(token.prefix(), "b" | "B" | "x" | "X") {
        tokens.push(Token { kind: TokenKind::Word, text: token.prefix().to_lowercase(), line });
    }
    let text = if kind == TokenKind::Word { text.to_lowercase() } else { text };
    tokens.push(Token { kind, text, line });
    Ok(())
}
