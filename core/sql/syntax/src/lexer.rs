//! The parser's lexer. It decodes the scanner's tokens, and rejects those that are not valid SQL.

use crate::scanner::{self, Class, Syntax, known_symbol, number_length};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::Type;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, limits, valid_text};

/// The kind of a token. Quoted tokens carry their decoded content, and the text of the others is
/// found through their span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// An unquoted identifier or keyword.
    Word,
    QuotedIdent(String),
    StringLiteral(String),
    Number,
    /// `$1`
    Parameter,
    /// Replaces the constant in the slot of a template with this index and declared type.
    Slot(usize, Option<Type>),
    Symbol(&'static str),
    Eof,
}

/// A token, with its place in the SQL text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) kind: TokenKind,
    pub(crate) span: Span,
}

/// Splits `text` into tokens, without its comments. The last token is always `Eof`.
pub(crate) fn tokenize(text: &str, dialect: Dialect) -> SqlResult<Vec<Token>> {
    if text.len() > limits::MAX_SQL_BYTES {
        let message = format!(
            "SQL text is {} bytes long; the limit is {}",
            text.len(),
            limits::MAX_SQL_BYTES
        );
        return Err(SqlError::new(SqlState::OutOfMemory, message));
    }
    let syntax = Syntax::from(dialect);
    let estimated_bytes_per_token = 3;
    let mut tokens = Vec::with_capacity(text.len() / estimated_bytes_per_token + 1);
    for token in syntax.scan(text) {
        if tokens.len() >= limits::MAX_TOKENS {
            let limit = limits::MAX_TOKENS;
            let message = format!("out of memory: SQL text has more than {limit} tokens");
            return Err(SqlError::new(SqlState::OutOfMemory, message)
                .hint("send fewer or shorter statements at a time, or load the rows with COPY"));
        }
        let mut start = token.start;
        // The grammar reads `x'…'`, `b'…'` and `n'…'` like a type name followed by a string.
        if token.class == Class::Text && token.text.starts_with(['x', 'X', 'b', 'B', 'n', 'N']) {
            tokens.push(Token { kind: TokenKind::Word, span: span(start, start + 1) });
            start += 1;
        }
        tokens.push(Token { kind: classify(token, syntax)?, span: span(start, token.end()) });
    }
    tokens.push(Token { kind: TokenKind::Eof, span: span(text.len(), text.len()) });
    Ok(tokens)
}

/// The source text of each token.
pub fn lexemes(text: &str, dialect: Dialect) -> SqlResult<Vec<&str>> {
    let tokens = tokenize(text, dialect)?.into_iter().filter(|token| token.kind != TokenKind::Eof);
    Ok(tokens.map(|token| &text[token.span.start as usize..token.span.end as usize]).collect())
}

fn span(start: usize, end: usize) -> Span {
    Span { start: start as u32, end: end as u32 }
}

/// Decodes one token of the scanner, or says what is wrong with it.
fn classify(token: scanner::Token<'_>, syntax: Syntax) -> SqlResult<TokenKind> {
    let whole = span(token.start, token.end());
    let decode = || {
        valid_text(token.text.as_bytes())
            .and_then(|_| token.decode(syntax))
            .map_err(|error| error.with_span(whole))
    };
    match token.class {
        Class::Word if token.text.is_ascii() => Ok(TokenKind::Word),
        Class::Word => {
            // A no-break space or a typographic quote is more often a mistake than part of a name.
            let is_stray = |ch: char| !ch.is_ascii() && !ch.is_alphanumeric();
            let stray = token.text.find(is_stray);
            stray.map_or(Ok(TokenKind::Word), |offset| Err(unexpected_char(token, offset)))
        }
        Class::Symbol => known_symbol(token.text, syntax)
            .map(TokenKind::Symbol)
            .ok_or_else(|| unexpected_char(token, 0)),
        Class::Text => decode().map(TokenKind::StringLiteral),
        Class::QuotedName => decode().map(TokenKind::QuotedIdent),
        Class::Parameter => Ok(TokenKind::Parameter),
        Class::Number if number_length(token.text.as_bytes()) == token.text.len() => {
            Ok(TokenKind::Number)
        }
        Class::Number => {
            let message =
                format!("trailing junk after numeric literal at or near \"{}\"", token.text);
            Err(SqlError::at(SqlState::SyntaxError, whole, message)
                .hint("an identifier that starts with a digit must be double-quoted"))
        }
        // The scanner has skipped all complete comments.
        Class::Comment | Class::Unterminated => Err(unterminated(token)),
    }
}

fn unexpected_char(token: scanner::Token<'_>, offset: usize) -> SqlError {
    let ch = token.text[offset..].chars().next().unwrap_or(' ');
    let start = token.start + offset;
    let message = format!("syntax error: unexpected character {ch:?}");
    SqlError::at(SqlState::SyntaxError, span(start, start + ch.len_utf8()), message)
}

/// The error points at the opening delimiter.
fn unterminated(token: scanner::Token<'_>) -> SqlError {
    let start = token.start + token.prefix().len();
    let rest = &token.text[token.prefix().len()..];
    let (description, closing) = match rest.as_bytes() {
        [b'/', ..] => ("/* comment", "*/"),
        [b'$', ..] => {
            let tag_len = rest[1..].find('$').map_or(1, |end| end + 2);
            ("dollar-quoted string", &rest[..tag_len])
        }
        [b'\'', ..] => ("quoted string", "'"),
        [b'[', ..] => ("quoted identifier", "]"),
        _ => ("quoted identifier", &rest[..1]),
    };
    let opening = span(start, start + closing.len());
    SqlError::at(SqlState::SyntaxError, opening, format!("unterminated {description}"))
        .hint(format!("add the closing {closing}"))
}
