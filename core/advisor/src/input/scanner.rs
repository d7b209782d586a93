//! Finds token boundaries in PostgreSQL's and MySQL's SQL. Unlike the engine's lexer, the scanner
//! accepts any text, does not allocate and can resume in a stream.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Syntax {
    #[default]
    Postgres,
    MySql,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Word,
    QuotedName,
    Text,
    Number,
    Parameter,
    Symbol,
    Comment,
    /// The rest of the input, after a quote or comment that is not closed.
    Unterminated,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'t> {
    pub(super) class: Class,
    pub(super) text: &'t str,
    pub(super) start: usize,
}

impl Syntax {
    /// Backticks outside strings and comments indicate MySQL.
    pub(super) fn guess(sql: &str) -> Self {
        let is_mysql = sql.contains('`') && scan(sql).any(|it| it.text.starts_with('`'));
        if is_mysql { Self::MySql } else { Self::Postgres }
    }

    /// The tokens without the comments.
    pub(super) fn scan(self, sql: &str) -> Scanner<'_> {
        Scanner { sql, position: 0, syntax: self }
    }
}

pub(super) fn scan(sql: &str) -> Scanner<'_> {
    Syntax::Postgres.scan(sql)
}

/// Expands the backslash escapes that MySQL, `E'…'` and COPY share.
pub(super) fn unescape(text: &str, quote: Option<char>) -> String {
    let (mut output, mut chars) = (String::new(), text.chars());
    while let Some(ch) = chars.next() {
        if ch != '\\' && Some(ch) != quote {
            output.push(ch);
            continue;
        }
        output.extend(chars.next().map(|it| match it {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            other => other,
        }));
    }
    output
}

impl Token<'_> {
    pub(super) fn end(&self) -> usize {
        self.start + self.text.len()
    }

    pub(super) fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub(super) fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|it| self.is(it))
    }

    /// The change in the depth of brackets.
    pub(super) fn nesting(&self) -> i32 {
        match self.text.as_bytes() {
            [b'(' | b'['] => 1,
            [b')' | b']'] => -1,
            _ => 0,
        }
    }

    pub(super) fn name(&self) -> Option<String> {
        match self.class {
            Class::Word => Some(self.text.to_lowercase()),
            Class::QuotedName => Some(self.value(Syntax::Postgres)),
            _ => None,
        }
    }

    /// The text without quotes and escapes.
    pub(super) fn value(&self, syntax: Syntax) -> String {
        let text = self.text;
        let is_quoted = matches!(self.class, Class::Text | Class::QuotedName);
        let Some(open) = text.find(['\'', '"', '`', '$']).filter(|_| is_quoted) else {
            return text.into();
        };
        if let Some(tag) = dollar_tag(text) {
            return text[tag.len()..text.len() - tag.len()].into();
        }
        let (mark, body) = (&text[open..=open], &text[open + 1..text.len() - 1]);
        match &text[..open] {
            "x" | "X" => format!("\\x{body}"),
            prefix if syntax == Syntax::MySql || matches!(prefix, "e" | "E") => {
                unescape(body, mark.chars().next())
            }
            _ => body.replace(&mark.repeat(2), mark),
        }
    }
}

#[derive(Clone)]
pub(super) struct Scanner<'t> {
    sql: &'t str,
    position: usize,
    syntax: Syntax,
}

impl<'t> Scanner<'t> {
    pub(super) fn rest(&self) -> &'t str {
        &self.sql[self.position..]
    }

    pub(super) fn peek(&self) -> Option<Token<'t>> {
        self.clone().next()
    }

    pub(super) fn eat(&mut self, word: &str) -> bool {
        self.peek().is_some_and(|it| it.is(word)) && self.next().is_some()
    }

    /// Consumes a parenthesized list and returns the text of its items.
    pub(super) fn list(&mut self) -> Option<Vec<&'t str>> {
        self.eat("(").then_some(())?;
        let (mut items, mut start, mut depth) = (Vec::new(), self.position, 1);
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
            let rest = self.rest().trim_ascii_start();
            if rest.is_empty() {
                return None;
            }
            let (class, length) =
                measure(rest, self.syntax).unwrap_or((Class::Unterminated, rest.len()));
            let start = self.sql.len() - rest.len();
            self.position = start + length;
            if class != Class::Comment {
                return Some(Token { class, text: &rest[..length], start });
            }
        }
    }
}

/// The class and length of the first token; `None` if it is unterminated.
fn measure(text: &str, syntax: Syntax) -> Option<(Class, usize)> {
    let (bytes, is_mysql) = (text.as_bytes(), syntax == Syntax::MySql);
    let line = || text.find('\n').unwrap_or(text.len());
    Some(match bytes {
        [b'-', b'-', ..] => (Class::Comment, line()),
        [b'#', ..] if is_mysql => (Class::Comment, line()),
        [b'/', b'*', ..] => (Class::Comment, comment_length(bytes, !is_mysql)?),
        [b'\'', ..] => (Class::Text, quoted_length(bytes, is_mysql)?),
        [b'"', ..] if is_mysql => (Class::Text, quoted_length(bytes, true)?),
        [b'"' | b'`', ..] => (Class::QuotedName, quoted_length(bytes, false)?),
        [prefix, b'\'', ..] if b"eEnNxXbB".contains(prefix) => {
            (Class::Text, 1 + quoted_length(&bytes[1..], is_mysql || b"eE".contains(prefix))?)
        }
        [b'$', b'0'..=b'9', ..] => (Class::Parameter, 1 + word_length(&bytes[1..])),
        [b'$', ..] => match dollar_tag(text).filter(|_| !is_mysql) {
            Some(tag) => (Class::Text, text[tag.len()..].find(tag)? + 2 * tag.len()),
            None => (Class::Symbol, 1),
        },
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (Class::Number, number_length(bytes)),
        [b':', b':', ..] => (Class::Symbol, 2),
        _ => match word_length(bytes) {
            0 => (Class::Symbol, 1),
            length => (Class::Word, length),
        },
    })
}

fn word_length(bytes: &[u8]) -> usize {
    let is_part =
        |it: &u8| matches!(it, b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'$' | 0x80..);
    bytes.iter().position(|it| !is_part(it)).unwrap_or(bytes.len())
}

fn number_length(bytes: &[u8]) -> usize {
    let continues = |pair: &&[u8]| {
        pair[1].is_ascii_alphanumeric()
            || matches!(pair, [_, b'.' | b'_'] | [b'e' | b'E', b'+' | b'-'])
    };
    1 + bytes.windows(2).take_while(continues).count()
}

fn dollar_tag(text: &str) -> Option<&str> {
    let end = text.strip_prefix('$')?.find(|it: char| !it.is_alphanumeric() && it != '_')?;
    text.get(..end + 2).filter(|it| it.ends_with('$'))
}

fn quoted_length(bytes: &[u8], has_escapes: bool) -> Option<usize> {
    let mut position = 1;
    loop {
        position += match *bytes.get(position)? {
            b'\\' if has_escapes => 2,
            byte if byte != bytes[0] => 1,
            byte if bytes.get(position + 1) == Some(&byte) => 2,
            _ => return Some(position + 1),
        };
    }
}

fn comment_length(bytes: &[u8], can_nest: bool) -> Option<usize> {
    let (mut position, mut depth) = (2, 1);
    while depth > 0 {
        (position, depth) = match bytes.get(position..position + 2)? {
            b"/*" if can_nest => (position + 2, depth + 1),
            b"*/" => (position + 2, depth - 1),
            _ => (position + 1, depth),
        };
    }
    Some(position)
}
