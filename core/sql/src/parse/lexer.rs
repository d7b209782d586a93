//! SQL lexer.

use crate::dialect::Dialect;
use crate::limit;
use crate::problem::{Outcome, Problem, Span};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// An unquoted identifier or keyword.
    Word,
    Quoted(String),
    Text(String),
    Number,
    Sign(&'static str),
    End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: Kind,
    pub(super) span: Span,
}

/// Each symbol precedes its prefixes, so the first match is the longest.
const SIGNS: [&str; 32] = [
    "<=>", "::", "||", "<>", "!=", "<=", ">=", "<<", ">>", "==", "->", "(", ")", ",", ";", ".",
    "+", "-", "*", "/", "%", "=", "<", ">", "&", "|", "~", "[", "]", ":", "^", "!",
];

/// The last token is always `Eof`.
pub(super) fn tokens(text: &str, dialect: Dialect) -> Outcome<Vec<Token>> {
    if text.len() > limit::TEXT {
        let message = format!("a text of {} bytes is longer than {}", text.len(), limit::TEXT);
        return Err(Problem::new(message));
    }
    let mut lexer = Lexer { text, at: 0, dialect };
    let mut tokens = Vec::with_capacity(text.len() / 4 + 1);
    loop {
        lexer.skip_blanks()?;
        let from = lexer.at;
        let kind = lexer.next()?;
        let is_end = kind == Kind::End;
        tokens.push(Token { kind, span: lexer.since(from) });
        if is_end {
            return Ok(tokens);
        }
    }
}

struct Lexer<'t> {
    text: &'t str,
    at: usize,
    dialect: Dialect,
}

impl Lexer<'_> {
    fn since(&self, from: usize) -> Span {
        Span { from: from as u32, to: self.at as u32 }
    }

    fn peek(&self, ahead: usize) -> u8 {
        self.text.as_bytes().get(self.at + ahead).copied().unwrap_or(0)
    }

    fn skip_blanks(&mut self) -> Outcome<()> {
        loop {
            let from = self.at;
            match (self.peek(0), self.peek(1)) {
                (b' ' | b'\t' | b'\n' | b'\r' | 12, _) => self.at += 1,
                (b'-', b'-') => {
                    self.at = self.text[from..].find('\n').map_or(self.text.len(), |it| from + it);
                }
                (b'/', b'*') => {
                    let mut depth = 0_u32;
                    loop {
                        match (self.peek(0), self.peek(1)) {
                            (b'/', b'*') if depth == 0 || !self.dialect.is_sqlite() => {
                                depth += 1;
                                self.at += 2;
                            }
                            (b'*', b'/') => {
                                depth -= 1;
                                self.at += 2;
                                if depth == 0 {
                                    break;
                                }
                            }
                            _ if self.at >= self.text.len() => {
                                self.at = from + 2;
                                let span = self.since(from);
                                return Err(Problem::at(span, "this comment has no end")
                                    .hint("it ends with */"));
                            }
                            _ => self.at += 1,
                        }
                    }
                }
                _ => return Ok(()),
            }
        }
    }

    fn next(&mut self) -> Outcome<Kind> {
        let from = self.at;
        let first = self.peek(0);
        match first {
            _ if from >= self.text.len() => Ok(Kind::End),
            b'\'' => self.quoted('\'', false).map(Kind::Text),
            b'"' => self.quoted('"', false).map(Kind::Quoted),
            // Backticks allow quoted identifiers in SQL that is itself embedded in double quotes.
            b'`' => self.quoted('`', false).map(Kind::Quoted),
            b'[' if self.dialect.is_sqlite() => self.quoted(']', false).map(Kind::Quoted),
            b'e' | b'E' if self.peek(1) == b'\'' && !self.dialect.is_sqlite() => {
                self.at += 1;
                self.quoted('\'', true).map(Kind::Text)
            }
            b'$' => self.dollars().map(Kind::Text),
            b'0'..=b'9' => self.number(),
            b'.' if self.peek(1).is_ascii_digit() => self.number(),
            _ if first == b'_' || first.is_ascii_alphabetic() || first >= 128 => {
                let part = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '$');
                let rest = &self.text[from..];
                self.at += rest.find(|letter| !part(letter)).unwrap_or(rest.len());
                if self.at == from { self.unknown() } else { Ok(Kind::Word) }
            }
            _ => match SIGNS.iter().find(|sign| self.text[from..].starts_with(**sign)) {
                Some(sign) => {
                    self.at += sign.len();
                    Ok(Kind::Sign(sign))
                }
                None => self.unknown(),
            },
        }
    }

    fn unknown(&mut self) -> Outcome<Kind> {
        let from = self.at;
        let letter = self.text[from..].chars().next().unwrap_or(' ');
        self.at += letter.len_utf8();
        Err(Problem::at(self.since(from), format!("{letter:?} means nothing here")))
    }

    /// A doubled quote stands for itself. `escapes` enables backslash escapes.
    fn quoted(&mut self, end: char, escapes: bool) -> Outcome<String> {
        let from = self.at;
        let mut said = String::new();
        let mut letters = self.text[from + 1..].char_indices().peekable();
        while let Some((at, letter)) = letters.next() {
            if letter == end {
                if letters.next_if(|(_, next)| *next == end).is_none() {
                    self.at = from + 1 + at + letter.len_utf8();
                    return Ok(said);
                }
                said.push(end);
            } else if letter == '\\' && escapes {
                said.push(match letters.next() {
                    Some((_, 'n')) => '\n',
                    Some((_, 't')) => '\t',
                    Some((_, 'r')) => '\r',
                    Some((_, 'x')) => {
                        let mut code = 0;
                        for _ in 0..2 {
                            let digit = letters.peek().and_then(|(_, next)| next.to_digit(16));
                            let Some(digit) = digit else { break };
                            code = 16 * code + digit;
                            letters.next();
                        }
                        char::from_u32(code).unwrap_or_default()
                    }
                    Some((_, other)) => other,
                    None => break,
                });
            } else {
                said.push(letter);
            }
        }
        self.at = from + 1;
        let what = if end == '\'' { "text" } else { "name" };
        Err(Problem::at(self.since(from), format!("this {what} has no end"))
            .hint(format!("it ends with {end}")))
    }

    /// Scans `$$…$$` or `$tag$…$tag$`.
    fn dollars(&mut self) -> Outcome<String> {
        let (from, rest) = (self.at, &self.text[self.at..]);
        let tag = rest[1..].find('$').map(|end| &rest[..end + 2]);
        let is_tag =
            |tag: &&str| tag[1..tag.len() - 1].chars().all(|it| it == '_' || it.is_alphanumeric());
        let Some(tag) = tag.filter(is_tag) else {
            self.at += 1;
            return Err(Problem::at(
                self.since(from),
                "parameters such as $1 cannot be given here",
            ));
        };
        let Some(end) = rest[tag.len()..].find(tag) else {
            self.at += tag.len();
            return Err(Problem::at(self.since(from), "this text has no end")
                .hint(format!("it ends with {tag}")));
        };
        self.at += 2 * tag.len() + end;
        Ok(rest[tag.len()..tag.len() + end].into())
    }

    fn number(&mut self) -> Outcome<Kind> {
        let from = self.at;
        if self.peek(0) == b'0' && matches!(self.peek(1), b'x' | b'X') {
            self.at += 2;
            while self.peek(0).is_ascii_hexdigit() {
                self.at += 1;
            }
        } else {
            self.digits();
            if self.peek(0) == b'.' {
                self.at += 1;
                self.digits();
            }
            let sign = usize::from(matches!(self.peek(1), b'+' | b'-'));
            if matches!(self.peek(0), b'e' | b'E') && self.peek(1 + sign).is_ascii_digit() {
                self.at += 1 + sign;
                self.digits();
            }
        }
        if self.peek(0) == b'_' || self.peek(0).is_ascii_alphabetic() {
            while self.peek(0) == b'_' || self.peek(0).is_ascii_alphanumeric() {
                self.at += 1;
            }
            let said = &self.text[from..self.at];
            return Err(Problem::at(self.since(from), format!("{said} is no number"))
                .hint("a name that begins with a digit stands in double quotes"));
        }
        Ok(Kind::Number)
    }

    fn digits(&mut self) {
        while self.peek(0).is_ascii_digit() {
            self.at += 1;
        }
    }
}
