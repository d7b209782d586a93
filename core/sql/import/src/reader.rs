//! A cursor over the tokens of one statement.
//!
//! The importer cannot know the whole grammar of every database. Instead of parsing, it looks for
//! the clauses that it knows and steps over the rest. No method here reports an error.

use crate::lexer::{Token, TokenKind};
use alloc::string::String;
use alloc::vec::Vec;

/// The name of an object as the input writes it, such as `public.users`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QualifiedName {
    pub schema: Option<String>,
    pub name: String,
}

impl QualifiedName {
    /// Whether both names denote the same object, given that the default schema is `public`.
    pub(crate) fn is_same_object(&self, other: &Self) -> bool {
        self.name == other.name && self.schema_or_default() == other.schema_or_default()
    }

    fn schema_or_default(&self) -> &str {
        self.schema.as_deref().unwrap_or("public")
    }
}

/// A position in a list of tokens. The reader is `Copy`, so a copy can look ahead.
///
/// `at` and `eat` match a sequence of words, whereas `eat_any`, `skip_to` and `take_until` match
/// any one of theirs. A call whose result is ignored skips optional syntax.
#[derive(Clone, Copy, Debug)]
pub struct TokenReader<'t> {
    /// The tokens that have not been consumed yet.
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

    /// The tokens that have been consumed since `self.tokens` was `start`.
    pub(crate) fn consumed_since(&self, start: &'t [Token]) -> &'t [Token] {
        &start[..start.len() - self.tokens.len()]
    }

    /// Whether the next tokens are the keywords or symbols `words`, in this order.
    pub fn at(&self, words: &[&str]) -> bool {
        let matched = |(token, word): (&Token, &&str)| {
            matches!(token.kind, TokenKind::Word | TokenKind::Symbol) && token.text == **word
        };
        self.tokens.len() >= words.len() && self.tokens.iter().zip(words).all(matched)
    }

    /// Consumes `words` if they are next, in this order.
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
        let expects_operand = |token: &Token| match token.kind {
            TokenKind::Symbol => token.text != ")",
            TokenKind::Word => ["where", "and", "or", "not"].contains(&token.text.as_str()),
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

    /// Consumes a word or a quoted name.
    pub fn name(&mut self) -> Option<String> {
        if !matches!(self.peek()?.kind, TokenKind::Word | TokenKind::QuotedIdent) {
            return None;
        }
        self.next().map(|token| token.text.clone())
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
        for (index, token) in self.tokens.iter().enumerate() {
            if token.kind == TokenKind::Symbol && token.text == open {
                depth += 1;
            } else if token.kind == TokenKind::Symbol && token.text == close {
                depth -= 1;
                if depth == 0 {
                    let inner = &self.tokens[1..index];
                    self.tokens = &self.tokens[index + 1..];
                    return Some(inner);
                }
            }
        }
        // A bracket that is never closed takes the rest.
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
        self.consumed_since(start)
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
            matches!(reader.bracketed()?, [token] if token.kind == TokenKind::Number);
        if !is_prefix_length {
            return None;
        }
    }
    // Only words such as `DESC` may follow. Anything else makes the element an expression.
    if reader.at(&["."]) || reader.peek().is_some_and(|token| token.kind != TokenKind::Word) {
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
