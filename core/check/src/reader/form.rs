//! A streaming EDN and JSON parser that tracks line numbers.
//! A *form* is Clojure's term for one parsed value.

use super::HistoryParseError;
use crate::symbol::{ABSENT, Symbol};
use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form<'t> {
    /// `nil` or `null`.
    Nil,
    /// An unquoted token: a number, a boolean, an EDN symbol, or a keyword without its colon.
    Atom(Cow<'t, str>),
    /// A quoted string.
    Text(Cow<'t, str>),
    /// A list or a vector.
    List(Vec<Self>),
    Map(Vec<(Self, Self)>),
}

impl Form<'_> {
    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Self::Atom(text) | Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Interns a scalar's text, or a collection's printed text. `Nil` stands for a missing value.
    pub(super) fn symbol(&self, mut intern: impl FnMut(&str) -> Symbol) -> Symbol {
        match self {
            Self::Nil => ABSENT,
            Self::Atom(text) | Self::Text(text) => intern(text),
            Self::List(_) | Self::Map(_) => {
                let mut text = String::new();
                self.print(&mut text);
                intern(&text)
            }
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&Self> {
        let Self::Map(pairs) = self else { return None };
        pairs.iter().find(|(key, _)| key.text() == Some(name)).map(|(_, value)| value)
    }

    /// Prints the form on one line.
    pub(super) fn print(&self, out: &mut String) {
        let print_list = |out: &mut String, forms: &[Self]| {
            for (index, form) in forms.iter().enumerate() {
                if index > 0 {
                    out.push(' ');
                }
                form.print(out);
            }
        };
        match self {
            Self::Nil => out.push_str("null"),
            Self::Atom(text) | Self::Text(text) => out.push_str(text),
            Self::List(forms) => {
                out.push('[');
                print_list(out, forms);
                out.push(']');
            }
            Self::Map(pairs) => {
                out.push('{');
                for (key, value) in pairs {
                    key.print(out);
                    out.push(' ');
                    value.print(out);
                    out.push(' ');
                }
                out.push('}');
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct FormParser<'t> {
    text: &'t str,
    offset: usize,
    line: u32,
    is_json: bool,
    /// The opening bracket and line of the top-level list that `next` has entered; at most one.
    outer_brackets: Vec<(char, u32)>,
}

const MAX_DEPTH: usize = 32;

impl<'t> FormParser<'t> {
    pub(super) fn new(text: &'t str, is_json: bool) -> Self {
        Self { text, offset: 0, line: 1, is_json, outer_brackets: Vec::new() }
    }

    /// The current line, 1-based.
    pub(super) fn line(&self) -> u32 {
        self.line
    }

    /// The next form and its line. A Jepsen history file may wrap its operations in one top-level
    /// list, whose elements are then returned one by one.
    pub(super) fn next(&mut self) -> Result<Option<(u32, Form<'t>)>, HistoryParseError> {
        loop {
            self.skip_trivia();
            let line = self.line;
            let Some(first) = self.peek() else {
                return match self.outer_brackets.last() {
                    Some((open, open_line)) => {
                        Err(self.error(format!("unclosed `{open}` opened on line {open_line}")))
                    }
                    None => Ok(None),
                };
            };
            match first {
                '[' | '(' if self.outer_brackets.is_empty() => {
                    self.outer_brackets.push((first, line));
                    self.offset += 1;
                }
                ']' | ')' => {
                    let balanced = self
                        .outer_brackets
                        .pop()
                        .is_some_and(|(open, _)| closing_bracket(open) == first);
                    if !balanced {
                        return Err(self.error(format!("unmatched `{first}`")));
                    }
                    self.offset += 1;
                }
                _ => return self.parse_form(/* depth */ 0).map(|form| Some((line, form))),
            }
        }
    }

    /// The next form, treating a list as one value.
    pub(super) fn next_value(&mut self) -> Result<Option<Form<'t>>, HistoryParseError> {
        self.skip_trivia();
        if self.peek().is_none() {
            Ok(None)
        } else {
            self.parse_form(/* depth */ 0).map(Some)
        }
    }

    fn parse_form(&mut self, depth: usize) -> Result<Form<'t>, HistoryParseError> {
        if depth > MAX_DEPTH {
            return Err(self.error(format!("nesting exceeds {MAX_DEPTH} levels")));
        }
        self.skip_trivia();
        let line = self.line;
        match self.peek() {
            None => Err(self.error(String::from("expected a value, found end of input"))),
            Some('"') => self.parse_string(),
            Some(open @ ('[' | '(')) => {
                let forms = self.parse_sequence(open, line, depth)?;
                Ok(Form::List(forms))
            }
            Some('{') => {
                let forms = self.parse_sequence('{', line, depth)?;
                if forms.len() % 2 != 0 {
                    return Err(self.error(String::from("map key has no value")));
                }
                let mut pairs = Vec::new();
                let mut forms = forms.into_iter();
                while let (Some(key), Some(value)) = (forms.next(), forms.next()) {
                    pairs.push((key, value));
                }
                Ok(Form::Map(pairs))
            }
            Some(found @ (']' | ')' | '}')) => {
                Err(self.error(format!("expected a value, found `{found}`")))
            }
            Some(_) => Ok(self.parse_atom()),
        }
    }

    fn parse_sequence(
        &mut self,
        open: char,
        line: u32,
        depth: usize,
    ) -> Result<Vec<Form<'t>>, HistoryParseError> {
        self.offset += 1;
        let mut forms = Vec::new();
        loop {
            self.skip_trivia();
            match self.peek() {
                None => {
                    return Err(self.error(format!("unclosed `{open}` opened on line {line}")));
                }
                Some(found) if found == closing_bracket(open) => {
                    self.offset += 1;
                    return Ok(forms);
                }
                Some(_) => forms.push(self.parse_form(depth + 1)?),
            }
        }
    }

    fn parse_string(&mut self) -> Result<Form<'t>, HistoryParseError> {
        let line = self.line;
        self.offset += 1;
        let mut text = String::new();
        loop {
            let rest = &self.text[self.offset..];
            let Some(stop) = rest.bytes().position(|it| matches!(it, b'"' | b'\\' | b'\n')) else {
                return Err(HistoryParseError {
                    line,
                    message: String::from("unterminated string"),
                });
            };
            self.offset += stop + 1;
            if text.is_empty() && rest.as_bytes()[stop] == b'"' {
                return Ok(Form::Text(rest[..stop].into()));
            }
            text.push_str(&rest[..stop]);
            match rest.as_bytes()[stop] {
                b'"' => return Ok(Form::Text(text.into())),
                b'\n' => {
                    self.line += 1;
                    text.push('\n');
                }
                _ => self.parse_escape(&mut text)?,
            }
        }
    }

    fn parse_escape(&mut self, text: &mut String) -> Result<(), HistoryParseError> {
        let Some(escaped) = self.peek() else {
            return Err(self.error(String::from("unterminated string")));
        };
        self.offset += escaped.len_utf8();
        text.push(match escaped {
            'n' => '\n',
            't' => '\t',
            'r' => '\r',
            'u' => {
                let digits = self.text.get(self.offset..self.offset + 4).unwrap_or_default();
                let Ok(code) = u32::from_str_radix(digits, 16) else {
                    return Err(
                        self.error(String::from("expected four hexadecimal digits after `\\u`"))
                    );
                };
                self.offset += 4;
                // Surrogates become U+FFFD.
                char::from_u32(code).unwrap_or('\u{fffd}')
            }
            other => other,
        });
        Ok(())
    }

    fn parse_atom(&mut self) -> Form<'t> {
        let rest = &self.text[self.offset..];
        let start = self.offset;
        while let Some(ch) = self.peek() {
            let is_delimiter = match ch {
                // Fast path for the most common characters.
                '0'..='9' | 'a'..='z' => false,
                ',' | '[' | ']' | '(' | ')' | '{' | '}' | '"' | ';' => true,
                ':' => self.is_json,
                other => other.is_whitespace(),
            };
            if is_delimiter && self.offset > start {
                break;
            }
            self.offset += ch.len_utf8();
        }
        let colon_len = usize::from(rest.as_bytes().first() == Some(&b':'));
        match &rest[colon_len..self.offset - start] {
            "nil" | "null" => Form::Nil,
            atom => Form::Atom(atom.into()),
        }
    }

    /// Skips whitespace, commas, comments, EDN tags and JSON colons.
    fn skip_trivia(&mut self) {
        while let Some(ch) = self.peek() {
            match ch {
                // Fast path for the most common characters.
                '0'..='9' | '"' | '[' | ']' => return,
                '\n' => self.line += 1,
                ',' => {}
                ':' if self.is_json => {}
                ';' if !self.is_json => {
                    let rest = &self.text[self.offset..];
                    self.offset += rest.find('\n').unwrap_or(rest.len());
                    continue;
                }
                '#' if !self.is_json => {
                    let rest = &self.text[self.offset..];
                    let stop = rest.find(|c: char| c.is_whitespace() || "{[(\"".contains(c));
                    self.offset += stop.unwrap_or(rest.len());
                    continue;
                }
                other if other.is_whitespace() => {}
                _ => return,
            }
            self.offset += ch.len_utf8();
        }
    }

    /// Has an ASCII fast path, because `chars()` is slow in size-optimized builds.
    #[inline(always)]
    fn peek(&self) -> Option<char> {
        match *self.text.as_bytes().get(self.offset)? {
            byte @ ..0x80 => Some(byte as char),
            _ => self.text[self.offset..].chars().next(),
        }
    }

    fn error(&self, message: String) -> HistoryParseError {
        HistoryParseError { line: self.line, message }
    }
}

fn closing_bracket(open: char) -> char {
    match open {
        '[' => ']',
        '(' => ')',
        _ => '}',
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_all(text: &str, is_json: bool) -> Result<Vec<String>, HistoryParseError> {
        let mut forms = FormParser::new(text, is_json);
        let mut printed = Vec::new();
        while let Some((line, form)) = forms.next()? {
            let mut out = format!("{line} ");
            form.print(&mut out);
            printed.push(out);
        }
        Ok(printed)
    }

    #[test]
    fn parses_edn_and_json() {
        let edn = "({:a 1, :b nil} ; comment\n #tag{:c [1 \"x \\\"y\"]}\n)";
        assert_eq!(
            parse_all(edn, /* is_json */ false),
            Ok(["1 {a 1 b null }", "2 {c [1 x \"y] }"].map(String::from).to_vec())
        );
        let json = "[{\"a\":1,\"b\":null},\n{\"c\":[true,\"\\u0041\"]}]";
        assert_eq!(
            parse_all(json, /* is_json */ true),
            Ok(["1 {a 1 b null }", "2 {c [true A] }"].map(String::from).to_vec())
        );
    }

    #[test]
    fn syntax_errors_report_line() {
        for (text, line) in [
            ("[{:a 1}\n{:b", 2),
            ("[{:a 1}\n", 2),
            ("{:a 1}\n)", 2),
            ("{:a}", 1),
            ("{:a \"unterminated\n\n", 1),
            ("[(]", 1),
        ] {
            assert_eq!(
                parse_all(text, /* is_json */ false).map_err(|error| error.line),
                Err(line),
                "{text}"
            );
        }
        let deep = "[".repeat(100_000);
        assert!(parse_all(&deep, /* is_json */ true).is_err());
    }
}
