//! SQL lexer.

use super::escapes::{expand_backslashes, expand_unicode};
use crate::SqlState;
use crate::dialect::Dialect;
use crate::error::{Span, SqlError, SqlResult};
use crate::limits;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// An unquoted identifier or keyword.
    Word,
    QuotedIdent(String),
    StringLiteral(String),
    Number,
    /// `$1`
    Parameter,
    Symbol(&'static str),
    Eof,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: TokenKind,
    pub(super) span: Span,
}

/// Each symbol precedes its prefixes, so the first match is the longest.
const SYMBOLS: [&str; 32] = [
    "<=>", "::", "||", "<>", "!=", "<=", ">=", "<<", ">>", "==", "->", "(", ")", ",", ";", ".",
    "+", "-", "*", "/", "%", "=", "<", ">", "&", "|", "~", "[", "]", ":", "^", "!",
];

/// PostgreSQL's further operators, which take priority over `SYMBOLS` and are ordered likewise.
pub(super) const POSTGRES_OPERATORS: &[&str] = &[
    "!~~*", "~<=~", "~>=~", "!~~", "!~*", "~~*", "~<~", "~>~", "->>", "#>>", "||/", "<->", "-|-",
    "<<=", ">>=", "@@@", "!~", "~~", "~*", "~=", "->", "#>", "#-", "@>", "<@", "@?", "@@", "&&",
    "&<", "&>", "?|", "?&", "^@", "|/", "=>", "#", "@", "?", "~",
];

/// The last token is always `Eof`.
pub(super) fn tokenize(text: &str, dialect: Dialect) -> SqlResult<Vec<Token>> {
    if text.len() > limits::MAX_SQL_BYTES {
        let message = format!(
            "SQL text is {} bytes long; the limit is {}",
            text.len(),
            limits::MAX_SQL_BYTES
        );
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
    }
    let mut lexer = Lexer { text, pos: 0, dialect };
    let estimated_bytes_per_token = 4;
    let mut tokens = Vec::with_capacity(text.len() / estimated_bytes_per_token + 1);
    loop {
        lexer.skip_trivia()?;
        let start = lexer.pos;
        let kind = lexer.next_token()?;
        let is_end = kind == TokenKind::Eof;
        tokens.push(Token { kind, span: lexer.span_from(start) });
        if is_end {
            return Ok(tokens);
        }
    }
}

/// The source text of each token.
pub fn lexemes(text: &str, dialect: Dialect) -> SqlResult<Vec<&str>> {
    let tokens = tokenize(text, dialect)?.into_iter().filter(|it| it.kind != TokenKind::Eof);
    Ok(tokens.map(|it| &text[it.span.start as usize..it.span.end as usize]).collect())
}

struct Lexer<'t> {
    text: &'t str,
    pos: usize,
    dialect: Dialect,
}

impl Lexer<'_> {
    fn span_from(&self, start: usize) -> Span {
        Span { start: start as u32, end: self.pos as u32 }
    }

    fn peek(&self, ahead: usize) -> u8 {
        self.text.as_bytes().get(self.pos + ahead).copied().unwrap_or(0)
    }

    fn skip_trivia(&mut self) -> SqlResult<()> {
        loop {
            let start = self.pos;
            match (self.peek(0), self.peek(1)) {
                (b' ' | b'\t' | b'\n' | b'\r' | b'\x0c', _) => self.pos += 1,
                (b'-', b'-') => {
                    self.pos =
                        self.text[start..].find('\n').map_or(self.text.len(), |it| start + it);
                }
                (b'/', b'*') => {
                    let mut depth = 0_u32;
                    loop {
                        match (self.peek(0), self.peek(1)) {
                            // Block comments nest, except in SQLite.
                            (b'/', b'*') if depth == 0 || !self.dialect.is_sqlite() => {
                                depth += 1;
                                self.pos += 2;
                            }
                            (b'*', b'/') => {
                                depth -= 1;
                                self.pos += 2;
                                if depth == 0 {
                                    break;
                                }
                            }
                            _ if self.pos >= self.text.len() => {
                                self.pos = start + 2;
                                let span = self.span_from(start);
                                return Err(SqlError::at(
                                    SqlState::SyntaxError,
                                    span,
                                    "unterminated /* comment",
                                )
                                .hint("add the closing */"));
                            }
                            _ => self.pos += 1,
                        }
                    }
                }
                _ => return Ok(()),
            }
        }
    }

    fn next_token(&mut self) -> SqlResult<TokenKind> {
        let start = self.pos;
        let first = self.peek(0);
        match first {
            _ if start >= self.text.len() => Ok(TokenKind::Eof),
            b'\'' => self.scan_string(/* escapes */ false).map(TokenKind::StringLiteral),
            b'"' => self.scan_quoted('"', /* escapes */ false).map(TokenKind::QuotedIdent),
            // Backticks allow quoted identifiers in SQL that is itself embedded in double quotes.
            b'`' => self.scan_quoted('`', /* escapes */ false).map(TokenKind::QuotedIdent),
            b'[' if self.dialect.is_sqlite() => {
                self.scan_quoted(']', /* escapes */ false).map(TokenKind::QuotedIdent)
            }
            b'e' | b'E' if self.peek(1) == b'\'' && !self.dialect.is_sqlite() => {
                self.pos += 1;
                let text = expand_backslashes(&self.scan_string(/* escapes */ true)?);
                text.map(TokenKind::StringLiteral).map_err(|it| it.with_span(self.span_from(start)))
            }
            b'u' | b'U'
                if self.peek(1) == b'&'
                    && matches!(self.peek(2), b'\'' | b'"')
                    && !self.dialect.is_sqlite() =>
            {
                self.scan_unicode()
            }
            b'$' if self.peek(1).is_ascii_digit() => {
                self.pos += 1;
                self.skip_digits();
                Ok(TokenKind::Parameter)
            }
            b'?' if self.dialect.is_sqlite() => {
                self.pos += 1;
                Ok(TokenKind::Symbol("?"))
            }
            b'$' => self.scan_dollar_quoted().map(TokenKind::StringLiteral),
            b'0'..=b'9' => self.scan_number(),
            b'.' if self.peek(1).is_ascii_digit() => self.scan_number(),
            _ if first == b'_' || first.is_ascii_alphabetic() || !first.is_ascii() => {
                let is_word_char = |ch: char| ch.is_alphanumeric() || matches!(ch, '_' | '$');
                let rest = &self.text[start..];
                self.pos += rest.find(|ch| !is_word_char(ch)).unwrap_or(rest.len());
                if self.pos == start { self.unexpected_char() } else { Ok(TokenKind::Word) }
            }
            _ => match self.peek_symbol() {
                Some(symbol) => {
                    self.pos += symbol.len();
                    Ok(TokenKind::Symbol(symbol))
                }
                None => self.unexpected_char(),
            },
        }
    }

    fn peek_symbol(&self) -> Option<&'static str> {
        let (rest, first) = (&self.text[self.pos..], self.peek(0));
        let is_punctuation = matches!(first, b'(' | b')' | b',');
        let operators =
            if is_punctuation || self.dialect.is_sqlite() { &[] } else { POSTGRES_OPERATORS };
        operators.iter().chain(&SYMBOLS).copied().find(|symbol| {
            // `||/*` ends in a comment, and `?||` starts with a parameter.
            let splits = |token| rest[symbol.len() - 1..].starts_with(token);
            rest.starts_with(symbol) && !splits("/*") && !splits("||")
        })
    }

    fn unexpected_char<T>(&mut self) -> SqlResult<T> {
        let start = self.pos;
        let ch = self.text[start..].chars().next().unwrap_or(' ');
        self.pos += ch.len_utf8();
        Err(SqlError::at(
            SqlState::SyntaxError,
            self.span_from(start),
            format!("syntax error: unexpected character {ch:?}"),
        ))
    }

    /// In PostgreSQL, a string continues in another that follows after a line break.
    fn scan_string(&mut self, escapes: bool) -> SqlResult<String> {
        let mut content = self.scan_quoted('\'', escapes)?;
        loop {
            let end = self.pos;
            self.skip_trivia()?;
            let gap = &self.text[end..self.pos];
            if self.peek(0) != b'\''
                || !gap.contains('\n')
                || gap.contains("/*")
                || self.dialect.is_sqlite()
            {
                self.pos = end;
                return Ok(content);
            }
            content += &self.scan_quoted('\'', escapes)?;
        }
    }

    /// Scans `U&'…'` or `U&"…"`, with an optional UESCAPE clause.
    fn scan_unicode(&mut self) -> SqlResult<TokenKind> {
        let (start, is_string, escapes) = (self.pos, self.peek(2) == b'\'', false);
        self.pos += 2;
        let content =
            if is_string { self.scan_string(escapes)? } else { self.scan_quoted('"', escapes)? };
        let end = self.pos;
        self.skip_trivia()?;
        let next_word = self.text.get(self.pos..self.pos + "uescape".len());
        let escape = if let Some(word) = next_word.filter(|it| it.eq_ignore_ascii_case("uescape")) {
            self.pos += word.len();
            self.skip_trivia()?;
            if self.peek(0) == b'\'' { self.scan_string(escapes)? } else { String::new() }
        } else {
            self.pos = end;
            "\\".into()
        };
        let text =
            expand_unicode(&content, &escape).map_err(|it| it.with_span(self.span_from(start)))?;
        Ok(if is_string { TokenKind::StringLiteral(text) } else { TokenKind::QuotedIdent(text) })
    }

    /// A doubled quote stands for itself. With `escapes`, a backslash and the next character are kept.
    fn scan_quoted(&mut self, closing_quote: char, escapes: bool) -> SqlResult<String> {
        let start = self.pos;
        let mut content = String::new();
        let mut chars = self.text[start + 1..].char_indices().peekable();
        while let Some((pos, ch)) = chars.next() {
            if ch == closing_quote {
                if chars.next_if(|(_, next)| *next == closing_quote).is_none() {
                    self.pos = start + 1 + pos + ch.len_utf8();
                    return Ok(content);
                }
                content.push(closing_quote);
            } else if ch == '\\' && escapes {
                content.push(ch);
                content.extend(chars.next().map(|(_, escaped)| escaped));
            } else {
                content.push(ch);
            }
        }
        self.pos = start + 1;
        let description = if closing_quote == '\'' { "string" } else { "identifier" };
        Err(SqlError::at(
            SqlState::SyntaxError,
            self.span_from(start),
            format!("unterminated quoted {description}"),
        )
        .hint(format!("add the closing {closing_quote}")))
    }

    /// Scans `$$…$$` or `$tag$…$tag$`.
    fn scan_dollar_quoted(&mut self) -> SqlResult<String> {
        let (start, rest) = (self.pos, &self.text[self.pos..]);
        let tag = rest[1..].find('$').map(|end| &rest[..end + 2]);
        let is_tag =
            |tag: &&str| tag[1..tag.len() - 1].chars().all(|it| it == '_' || it.is_alphanumeric());
        let Some(tag) = tag.filter(is_tag) else { return self.unexpected_char() };
        let Some(end) = rest[tag.len()..].find(tag) else {
            self.pos += tag.len();
            return Err(SqlError::at(
                SqlState::SyntaxError,
                self.span_from(start),
                "unterminated dollar-quoted string",
            )
            .hint(format!("add the closing {tag}")));
        };
        self.pos += 2 * tag.len() + end;
        Ok(rest[tag.len()..tag.len() + end].into())
    }

    fn scan_number(&mut self) -> SqlResult<TokenKind> {
        let start = self.pos;
        if self.peek(0) == b'0' && matches!(self.peek(1), b'x' | b'X') {
            self.pos += 2;
            while self.peek(0).is_ascii_hexdigit() {
                self.pos += 1;
            }
        } else {
            self.skip_digits();
            if self.peek(0) == b'.' {
                self.pos += 1;
                self.skip_digits();
            }
            let exponent_sign_len = usize::from(matches!(self.peek(1), b'+' | b'-'));
            if matches!(self.peek(0), b'e' | b'E')
                && self.peek(1 + exponent_sign_len).is_ascii_digit()
            {
                self.pos += 1 + exponent_sign_len;
                self.skip_digits();
            }
        }
        if self.peek(0) == b'_' || self.peek(0).is_ascii_alphabetic() {
            while self.peek(0) == b'_' || self.peek(0).is_ascii_alphanumeric() {
                self.pos += 1;
            }
            let content = &self.text[start..self.pos];
            return Err(SqlError::at(
                SqlState::SyntaxError,
                self.span_from(start),
                format!("trailing junk after numeric literal at or near \"{content}\""),
            )
            .hint("an identifier that starts with a digit must be double-quoted"));
        }
        Ok(TokenKind::Number)
    }

    fn skip_digits(&mut self) {
        while self.peek(0).is_ascii_digit() {
            self.pos += 1;
        }
    }
}
