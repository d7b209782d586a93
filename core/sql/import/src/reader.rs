//! A cursor over the tokens of one statement.

use crate::lexer::{Token, TokenKind};
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QualifiedName {
    pub schema: Option<String>,
    pub name: String,
}

#[derive(Clone, Copy, Debug)]
pub struct TokenReader<'t> {
    pub tokens: &'t [Token],
}

impl<'t> TokenReader<'t> {
    pub fn new(tokens: &'t [Token]) -> Self {
        Self { tokens }
    }

    pub fn peek(&self) -> Option<&'t Token> {
        self.tokens.first()
    }

    pub(crate) fn next(&mut self) -> Option<&'t Token> {
        let (first, rest) = self.tokens.split_first()?;
        self.tokens = rest;
        Some(first)
    }

    /// Whether the next tokens are the keywords or symbols `words`, in this order.
    pub fn at(&self, words: &[&str]) -> bool {
        let matched = |(token, word): (&Token, &&str)| {
            matches!(token.kind, TokenKind::Word | TokenKind::Symbol) && token.text == **word
        };
        self.tokens.len() >= words.len() && self.tokens.iter().zip(words).all(matched)
    }

    pub fn eat(&mut self, words: &[&str]) -> bool {
        let matched = self.at(words);
        if matched {
            self.tokens = &self.tokens[words.len()..];
        }
        matched
    }

    /// Strips `words` from the end, as for `CREATE INDEX ... GLOBAL`. They stay if an
    /// operand is expected there: in `... WHERE global`, the word is a column.
    pub fn eat_suffix(&mut self, words: &[&str]) -> bool {
        let (before, last) = self.tokens.split_at(self.tokens.len().saturating_sub(words.len()));
        let expects_operand = |it: &Token| match it.kind {
            TokenKind::Symbol => it.text != ")",
            TokenKind::Word => ["where", "and", "or", "not"].contains(&it.text.as_str()),
            _ => false,
        };
        let matched = Self::new(last).at(words) && !before.last().is_some_and(expects_operand);
        if matched {
            self.tokens = before;
        }
        matched
    }

    /// Consumes and returns whichever of `words` comes next.
    pub fn eat_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        words.iter().copied().find(|word| self.eat(&[word]))
    }

    /// Reads `[[database.]schema.]name`, discarding the database.
    pub fn qualified_name(&mut self) -> Option<QualifiedName> {
        let mut path = QualifiedName { schema: None, name: self.name()? };
        while self.eat(&["."]) {
            let name = self.name()?;
            path.schema = Some(core::mem::replace(&mut path.name, name));
        }
        Some(path)
    }

    pub fn name(&mut self) -> Option<String> {
        self.peek().filter(|it| matches!(it.kind, TokenKind::Word | TokenKind::QuotedIdent))?;
        self.next().map(|it| it.text.clone())
    }

    /// Consumes a balanced bracket pair and returns its contents.
    pub fn bracketed(&mut self) -> Option<&'t [Token]> {
        let (open, close) = match self.peek()? {
            token if token.kind != TokenKind::Symbol => return None,
            token if token.text == "(" => ("(", ")"),
            token if token.text == "[" => ("[", "]"),
            token if token.text == "{" => ("{", "}"),
            _ => return None,
        };
        let mut depth = 0_u32;
        for (i, token) in self.tokens.iter().enumerate() {
            if token.kind == TokenKind::Symbol && token.text == open {
                depth += 1;
            } else if token.kind == TokenKind::Symbol && token.text == close {
                depth -= 1;
                if depth == 0 {
                    let inner = &self.tokens[1..i];
                    self.tokens = &self.tokens[i + 1..];
                    return Some(inner);
                }
            }
        }
        // Unclosed bracket: take the rest.
        let inner = &self.tokens[1..];
        self.tokens = &[];
        Some(inner)
    }

    /// Consumes at least one token, stopping before any of `words` outside brackets.
    pub fn take_until(&mut self, words: &[&str]) -> &'t [Token] {
        let start = self.tokens;
        let mut is_first = true;
        while self.peek().is_some() && (is_first || !words.iter().any(|word| self.at(&[word]))) {
            if self.bracketed().is_none() {
                self.next();
            }
            is_first = false;
        }
        &start[..start.len() - self.tokens.len()]
    }

    /// Advances to any of `words` outside brackets. Returns false at the end of input.
    pub fn skip_to(&mut self, words: &[&str]) -> bool {
        while self.peek().is_some() {
            if words.iter().any(|word| self.at(&[word])) {
                return true;
            }
            if self.bracketed().is_none() {
                self.next();
            }
        }
        false
    }

    /// Reads a parenthesized column list; `None` if it contains an expression.
    pub fn column_list(&mut self) -> Option<Vec<String>> {
        split_commas(self.bracketed()?).into_iter().map(key_column).collect()
    }
}

/// The column name of an index key element, ignoring sort order and prefix length (`name(10)`).
fn key_column(tokens: &[Token]) -> Option<String> {
    let mut reader = TokenReader::new(tokens);
    // CockroachDB and MySQL parenthesize expression keys, which therefore yield `None` here.
    let name = reader.name()?;
    if reader.at(&["("]) {
        let is_prefix_length =
            |it: &[Token]| matches!(it, [token] if token.kind == TokenKind::Number);
        reader.bracketed().filter(|it| is_prefix_length(it))?;
    }
    // Only words such as `DESC` may follow. Anything else makes the element an expression.
    if reader.at(&["."]) || reader.peek().is_some_and(|it| it.kind != TokenKind::Word) {
        return None;
    }
    Some(name)
}

/// Splits at commas outside brackets.
pub fn split_commas(tokens: &[Token]) -> Vec<&[Token]> {
    let mut reader = TokenReader::new(tokens);
    let mut parts = Vec::new();
    while reader.peek().is_some() {
        if reader.at(&[","]) {
            reader.next();
            continue;
        }
        parts.push(reader.take_until(&[","]));
    }
    parts
}
