//! Finds the tokens of SQL text. No other code decides where a string, a name or a comment ends.
//!
//! Many programs besides the parser read SQL: the schema importer, the advisor's log readers, the
//! substitution of workload parameters, the residency checker and the editor. If one of them looked
//! for apostrophes by itself, it would take the comment in `select 1 /* bob's */` for the start of
//! a string, and misread everything after it. They therefore all share this scanner.
//!
//! The scanner only measures tokens. It accepts any text, allocates nothing and can resume at any
//! token, so it also suits half-typed statements and streams. The parser's lexer adds the error
//! messages, and the importer's lexer adds the conventions of dump files.
//!
//! ```
//! use shardlab_sql_syntax::scanner::{Class, Syntax, scan};
//!
//! let sql = r"select /* bob's */ E'\x41', $$it's$$";
//! let strings = scan(sql).filter(|token| token.class == Class::Text);
//! let values: Vec<String> = strings.map(|token| token.value(Syntax::Postgres)).collect();
//! assert_eq!(values, ["A", "it's"]);
//! ```
//!
//! Invariant: the tokens, including comments, cover all of the text except white space, in order.

mod decode;
mod escapes;
mod guess;
mod measure;

pub use escapes::unescape;
pub(crate) use measure::{POSTGRES_OPERATORS, known_symbol, number_length};

use alloc::string::String;
use alloc::vec::Vec;
use measure::Measurement;
use shardlab_sql_value::Dialect;

/// The lexical rules of a database. They are chosen once for a whole text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Syntax {
    /// Block comments nest, and only `E'…'` has backslash escapes. Backticks also quote names,
    /// because a scenario embeds its SQL in double quotes.
    #[default]
    Postgres,
    /// All strings have backslash escapes, double quotes enclose strings, and `#` starts a comment.
    MySql,
    /// No string has escapes, and square brackets quote names.
    Sqlite,
}

impl From<Dialect> for Syntax {
    fn from(dialect: Dialect) -> Self {
        if dialect.is_sqlite() { Self::Sqlite } else { Self::Postgres }
    }
}

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A keyword or an unquoted name.
    Word,
    QuotedName,
    /// A string literal, with its prefix, its continuations on later lines and its UESCAPE clause.
    Text,
    /// A number, with any letters that are attached to it.
    Number,
    /// A numbered parameter, such as `$1`.
    Parameter,
    /// An operator, a punctuation mark or an unknown character.
    Symbol,
    Comment,
    /// The rest of the input, after a quote or comment that is not closed.
    Unterminated,
}

/// A slice of the scanned text.
#[derive(Clone, Copy, Debug)]
pub struct Token<'t> {
    pub class: Class,
    /// The source text, including any quotes.
    pub text: &'t str,
    /// The byte offset in the scanned text.
    pub start: usize,
}

impl Syntax {
    /// The tokens of `sql`, without its comments.
    #[must_use]
    pub fn scan(self, sql: &str) -> Scanner<'_> {
        Scanner { sql, position: 0, syntax: self }
    }

    /// Splits a script at its semicolons. Each statement reaches from its first token to its last.
    pub fn statements(self, script: &str) -> impl Iterator<Item = &str> {
        let mut tokens = self.scan(script);
        core::iter::from_fn(move || {
            let first = tokens.find(|token| token.text != ";")?;
            let last = tokens.by_ref().take_while(|token| token.text != ";").last();
            Some(&script[first.start..last.unwrap_or(first).end()])
        })
    }
}

/// The tokens of PostgreSQL text, without its comments.
#[must_use]
pub fn scan(sql: &str) -> Scanner<'_> {
    Syntax::Postgres.scan(sql)
}

/// Whether the first token of a statement is one of `keywords`.
#[must_use]
pub fn starts_with_keyword(sql: &str, keywords: &[&str]) -> bool {
    scan(sql).next().is_some_and(|first| first.is_any(keywords))
}

/// Whether the given keywords or symbols occur in a row, as `["order", "by"]` might.
#[must_use]
pub fn has_phrase(sql: &str, phrase: &[&str]) -> bool {
    let mut tokens = scan(sql);
    loop {
        if tokens.at(phrase) {
            return true;
        }
        if tokens.next().is_none() {
            return false;
        }
    }
}

impl Token<'_> {
    /// The byte offset just after the token.
    #[must_use]
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }

    /// Whether this is the given keyword or symbol. A quoted name is never a keyword.
    #[must_use]
    pub fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    #[must_use]
    pub fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    /// The change in the depth of brackets.
    #[must_use]
    pub fn nesting(&self) -> i32 {
        match self.text.as_bytes() {
            [b'(' | b'['] => 1,
            [b')' | b']'] => -1,
            _ => 0,
        }
    }

    /// The name that the token spells: in lower case, unless it is quoted.
    #[must_use]
    pub fn name(&self) -> Option<String> {
        match self.class {
            Class::Word => Some(self.text.to_lowercase()),
            Class::QuotedName => Some(self.value(Syntax::Postgres)),
            _ => None,
        }
    }

    /// The offset in `source` at which a custom statement delimiter begins within this token.
    ///
    /// MySQL's client looks for its DELIMITER everywhere outside quotes and comments. The delimiter
    /// `$$` therefore ends a statement even in `END$$`, which is otherwise a single word.
    #[must_use]
    pub fn find_delimiter(&self, source: &str, delimiter: &str) -> Option<usize> {
        let candidates = match self.class {
            Class::Comment => return None,
            Class::Text | Class::QuotedName | Class::Unterminated => self.start..self.start + 1,
            _ => self.start..self.end(),
        };
        let source = source.as_bytes();
        candidates.into_iter().find(|offset| source[*offset..].starts_with(delimiter.as_bytes()))
    }
}

/// A position in a text. As an iterator, it yields the following tokens without the comments.
#[derive(Clone, Debug)]
pub struct Scanner<'t> {
    sql: &'t str,
    position: usize,
    syntax: Syntax,
}

impl<'t> Scanner<'t> {
    /// The text after the last token that was read.
    #[must_use]
    pub fn rest(&self) -> &'t str {
        &self.sql[self.position..]
    }

    /// Resumes at a byte offset, which must be a character boundary of the text.
    pub fn seek(&mut self, position: usize) {
        self.position = position;
    }

    /// Reads the next token, which may be a comment.
    pub fn next_with_comments(&mut self) -> Option<Token<'t>> {
        let rest = self.rest().trim_ascii_start();
        if rest.is_empty() {
            return None;
        }
        let unterminated = Measurement { class: Class::Unterminated, length: rest.len() };
        let Measurement { class, length } =
            measure::token(rest, self.syntax).unwrap_or(unterminated);
        let start = self.sql.len() - rest.len();
        self.position = start + length;
        Some(Token { class, text: &rest[..length], start })
    }

    /// The remaining tokens, including the comments.
    pub fn with_comments(mut self) -> impl Iterator<Item = Token<'t>> {
        core::iter::from_fn(move || self.next_with_comments())
    }

    #[must_use]
    pub fn peek(&self) -> Option<Token<'t>> {
        self.clone().next()
    }

    /// Whether the next tokens are the given keywords or symbols.
    #[must_use]
    pub fn at(&self, phrase: &[&str]) -> bool {
        let mut ahead = self.clone();
        phrase.iter().all(|word| ahead.next().is_some_and(|token| token.is(word)))
    }

    /// Consumes the next token if it is the given keyword or symbol.
    pub fn eat(&mut self, word: &str) -> bool {
        self.at(&[word]) && self.next().is_some()
    }

    /// Consumes a parenthesized list and returns the text of its items.
    pub fn list(&mut self) -> Option<Vec<&'t str>> {
        if !self.eat("(") {
            return None;
        }
        let mut items = Vec::new();
        let mut start = self.position;
        let mut depth = 1;
        while depth > 0 {
            let token = self.next()?;
            depth += token.nesting();
            if depth == 0 || depth == 1 && token.text == "," {
                items.push(self.sql[start..token.start].trim());
                start = token.end();
            }
        }
        Some(items)
    }
}

impl<'t> Iterator for Scanner<'t> {
    type Item = Token<'t>;

    fn next(&mut self) -> Option<Token<'t>> {
        loop {
            let token = self.next_with_comments()?;
            if token.class != Class::Comment {
                return Some(token);
            }
        }
    }
}
