//! A cursor over the tokens of one statement.

use super::lexer::{Kind, Token};
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Path {
    pub(super) schema: Option<String>,
    pub(super) name: String,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Reader<'t> {
    pub(super) tokens: &'t [Token],
}

impl<'t> Reader<'t> {
    pub(super) fn new(tokens: &'t [Token]) -> Self {
        Self { tokens }
    }

    pub(super) fn peek(&self) -> Option<&'t Token> {
        self.tokens.first()
    }

    pub(super) fn next(&mut self) -> Option<&'t Token> {
        let (first, rest) = self.tokens.split_first()?;
        self.tokens = rest;
        Some(first)
    }

    pub(super) fn is(&self, words: &[&str]) -> bool {
        let are = |(token, word): (&Token, &&str)| {
            matches!(token.kind, Kind::Word | Kind::Sign) && token.text == **word
        };
        self.tokens.len() >= words.len() && self.tokens.iter().zip(words).all(are)
    }

    pub(super) fn takes(&mut self, words: &[&str]) -> bool {
        let are = self.is(words);
        if are {
            self.tokens = &self.tokens[words.len()..];
        }
        are
    }

    /// Strips trailing `words`, unless they are an operand of a predicate.
    pub(super) fn ends(&mut self, words: &[&str]) -> bool {
        let (before, last) = self.tokens.split_at(self.tokens.len().saturating_sub(words.len()));
        let wants_more = |it: &Token| match it.kind {
            Kind::Sign => it.text != ")",
            Kind::Word => ["where", "and", "or", "not"].contains(&it.text.as_str()),
            _ => false,
        };
        let are = Self::new(last).is(words) && !before.last().is_some_and(wants_more);
        if are {
            self.tokens = before;
        }
        are
    }

    /// Consumes and returns whichever of `words` comes next.
    pub(super) fn takes_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        words.iter().copied().find(|word| self.takes(&[word]))
    }

    /// Reads `[[database.]schema.]name`, discarding the database.
    pub(super) fn path(&mut self) -> Option<Path> {
        let mut path = Path { schema: None, name: self.name()? };
        while self.takes(&["."]) {
            let name = self.name()?;
            path.schema = Some(core::mem::replace(&mut path.name, name));
        }
        Some(path)
    }

    pub(super) fn name(&mut self) -> Option<String> {
        self.peek().filter(|it| matches!(it.kind, Kind::Word | Kind::Quoted))?;
        self.next().map(|it| it.text.clone())
    }

    /// Consumes a balanced bracket pair and returns its contents.
    pub(super) fn group(&mut self) -> Option<&'t [Token]> {
        let ends = match self.peek()? {
            it if it.kind != Kind::Sign => return None,
            it if it.text == "(" => ("(", ")"),
            it if it.text == "[" => ("[", "]"),
            it if it.text == "{" => ("{", "}"),
            _ => return None,
        };
        let mut depth = 0_u32;
        for (at, token) in self.tokens.iter().enumerate() {
            if token.kind == Kind::Sign && token.text == ends.0 {
                depth += 1;
            } else if token.kind == Kind::Sign && token.text == ends.1 {
                depth -= 1;
                if depth == 0 {
                    let inner = &self.tokens[1..at];
                    self.tokens = &self.tokens[at + 1..];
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
    pub(super) fn until(&mut self, words: &[&str]) -> &'t [Token] {
        let all = self.tokens;
        let mut is_first = true;
        while self.peek().is_some() && (is_first || !words.iter().any(|word| self.is(&[word]))) {
            if self.group().is_none() {
                self.next();
            }
            is_first = false;
        }
        &all[..all.len() - self.tokens.len()]
    }

    /// Advances to any of `words` outside brackets. Returns false at the end of input.
    pub(super) fn seeks(&mut self, words: &[&str]) -> bool {
        while self.peek().is_some() {
            if words.iter().any(|word| self.is(&[word])) {
                return true;
            }
            if self.group().is_none() {
                self.next();
            }
        }
        false
    }

    /// Reads a parenthesized column list; `None` if it contains an expression.
    pub(super) fn names(&mut self) -> Option<Vec<String>> {
        listed(self.group()?).into_iter().map(column).collect()
    }
}

/// The column name of a key element, ignoring sort order and prefix length.
fn column(tokens: &[Token]) -> Option<String> {
    let mut reader = Reader::new(tokens);
    // CockroachDB and MySQL write expressions in parentheses of their own.
    let name = reader.name()?;
    if reader.is(&["("]) {
        let is_length = |it: &[Token]| matches!(it, [one] if one.kind == Kind::Number);
        reader.group().filter(|it| is_length(it))?;
    }
    if reader.is(&["."]) || reader.peek().is_some_and(|it| it.kind != Kind::Word) {
        return None;
    }
    Some(name)
}

/// Splits at commas outside brackets.
pub(super) fn listed(tokens: &[Token]) -> Vec<&[Token]> {
    let mut reader = Reader::new(tokens);
    let mut parts = Vec::new();
    while reader.peek().is_some() {
        if reader.is(&[","]) {
            reader.next();
            continue;
        }
        parts.push(reader.until(&[","]));
    }
    parts
}
