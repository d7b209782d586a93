//! A tolerant lexer for dumps in any dialect. Unknown characters become symbols.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// An unquoted identifier or keyword, in lower case.
    Word,
    Quoted,
    Text,
    Number,
    Sign,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: Kind,
    /// Without quotes.
    pub(super) text: String,
    /// 1-based.
    pub(super) line: u32,
}

/// Each symbol precedes its prefixes, so the first match is the longest.
const SIGNS: [&str; 18] = [
    "!~~*", "!~~", "!~*", "~~*", "->>", "#>>", "<=>", "!~", "~~", "~*", "->", "=>", "::", "||",
    "<>", "!=", "<=", ">=",
];

struct Lexer<'t> {
    text: &'t str,
    at: usize,
    line: u32,
    tokens: Vec<Token>,
    /// Whether strings use backslash escapes, as in MySQL.
    escapes: bool,
    /// The statement terminator, set by MySQL's DELIMITER.
    end: &'t str,
}

/// Normalizes every statement terminator to `;`.
pub(super) fn tokens(text: &str) -> Vec<Token> {
    let escapes = text.contains('`');
    let mut lexer = Lexer { text, at: 0, line: 1, tokens: Vec::new(), escapes, end: ";" };
    while lexer.at < text.len() {
        lexer.next();
    }
    lexer.tokens
}

impl<'t> Lexer<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn skip(&mut self, length: usize) {
        let passed = &self.rest()[..length];
        self.line += passed.bytes().filter(|it| *it == b'\n').count() as u32;
        self.at += length;
    }

    /// Bytes up to and including `terminator`, or to the end of input.
    fn upto(&self, mark: &str) -> usize {
        let rest = self.rest();
        rest.find(mark).map_or(rest.len(), |at| at + mark.len())
    }

    fn push(&mut self, kind: Kind, text: impl Into<String>) {
        self.tokens.push(Token { kind, text: text.into(), line: self.line });
    }

    fn begins(&self) -> bool {
        self.tokens.last().is_none_or(|it| it.kind == Kind::Sign && it.text == ";")
    }

    fn next(&mut self) {
        let rest = self.rest();
        let Some(first) = rest.chars().next() else { return };
        let starts_line = self.text[..self.at].ends_with('\n') || self.at == 0;
        let length = match first {
            _ if first.is_whitespace() || first == '\u{feff}' => first.len_utf8(),
            '-' if rest.starts_with("--") => self.upto("\n"),
            // psql meta-commands and MySQL comments.
            '\\' | '#' if starts_line => self.upto("\n"),
            '/' if rest.starts_with("/*!") => {
                // The body of a MySQL version comment is read as SQL.
                let digits = rest[3..].bytes().take_while(u8::is_ascii_digit).count();
                3 + digits
            }
            '/' if rest.starts_with("/*") => self.upto("*/"),
            '*' if rest.starts_with("*/") => 2,
            _ if rest.starts_with(self.end) => {
                let length = self.end.len();
                self.push(Kind::Sign, ";");
                return self.ended(length);
            }
            // Inside a routine body, under a custom delimiter.
            ';' => 1,
            '\'' => return self.quoted('\'', Kind::Text, self.escapes),
            'e' | 'E' if rest[1..].starts_with('\'') => {
                self.at += 1;
                return self.quoted('\'', Kind::Text, true);
            }
            '"' | '`' => return self.quoted(first, Kind::Quoted, false),
            '$' if self.dollars() => return,
            '0'..='9' => {
                let is_part = |it: char| it.is_ascii_alphanumeric() || it == '.';
                let length = rest.find(|it| !is_part(it)).unwrap_or(rest.len());
                self.push(Kind::Number, &rest[..length]);
                length
            }
            _ if first == '_' || first == '@' || first.is_alphabetic() => {
                let is_part = |it: char| it.is_alphanumeric() || matches!(it, '_' | '$' | '@');
                let length = rest.find(|it| !is_part(it)).unwrap_or(rest.len());
                let word = rest[..length].to_lowercase();
                if word == "delimiter" && self.begins() {
                    let line = rest.lines().next().unwrap_or_default();
                    self.end = line[length..].trim();
                    if self.end.is_empty() {
                        self.end = ";";
                    }
                    line.len()
                } else {
                    self.push(Kind::Word, word);
                    length
                }
            }
            _ => {
                let sign = SIGNS.into_iter().find(|sign| rest.starts_with(sign));
                let sign = sign.unwrap_or(&rest[..first.len_utf8()]);
                self.push(Kind::Sign, sign);
                sign.len()
            }
        };
        self.skip(length);
    }

    /// Skips the delimiter and any data that follows COPY FROM stdin.
    fn ended(&mut self, length: usize) {
        self.skip(length);
        let before = self.tokens.iter().rev().skip(1).map(|it| it.text.as_str());
        if before.take(2).eq(["stdin", "from"]) {
            self.skip(self.upto("\n\\."));
        }
    }

    fn quoted(&mut self, end: char, kind: Kind, escapes: bool) {
        let mut said = String::new();
        let mut letters = self.rest().char_indices().skip(1).peekable();
        let mut length = self.rest().len();
        while let Some((at, letter)) = letters.next() {
            if letter == end {
                if letters.next_if(|(_, next)| *next == end).is_none() {
                    length = at + 1;
                    break;
                }
                said.push(end);
            } else if letter == '\\' && escapes {
                said.extend(letters.next().map(|(_, next)| match next {
                    'n' => '\n',
                    't' => '\t',
                    'r' => '\r',
                    other => other,
                }));
            } else {
                said.push(letter);
            }
        }
        self.push(kind, said);
        self.skip(length);
    }

    /// Scans `$$…$$` or `$tag$…$tag$`; returns false if neither starts here.
    fn dollars(&mut self) -> bool {
        let rest = self.rest();
        let Some(end) = rest[1..].find('$') else { return false };
        let tag = &rest[..end + 2];
        if !tag[1..=end].chars().all(|it| it == '_' || it.is_alphanumeric()) {
            return false;
        }
        let Some(length) = rest[tag.len()..].find(tag) else { return false };
        self.push(Kind::Text, rest[tag.len()..tag.len() + length].to_owned());
        self.skip(2 * tag.len() + length);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::tokens;
    use alloc::vec::Vec;

    fn said(text: &str) -> Vec<alloc::string::String> {
        tokens(text).into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn texts_of_all_makers_are_read() {
        assert_eq!(said("-- a\nSET x='it''s';"), ["set", "x", "=", "it's", ";"]);
        assert_eq!(said("/*!40101 SET `a``b` = 'x\\'y' */;"), ["set", "a`b", "=", "x'y", ";"]);
        assert_eq!(said("a $f$ b; c $f$; $1"), ["a", " b; c ", ";", "$", "1"]);
        assert_eq!(said("DELIMITER ;;\na; b;;\nDELIMITER ;\nc;"), ["a", "b", ";", "c", ";"]);
        assert_eq!(
            said("COPY t FROM stdin;\n1\tx'\n\\.\nc"),
            ["copy", "t", "from", "stdin", ";", "c"]
        );
        assert_eq!(said("\\restrict x\na !~~ 'b"), ["a", "!~~", "b"]);
        let lines: Vec<u32> = tokens("a\n'b\n'\nc").iter().map(|it| it.line).collect();
        assert_eq!(lines, [1, 2, 4]);
    }

    #[test]
    fn no_text_brings_it_down() {
        let parts = [
            "'",
            "\"",
            "`",
            "$",
            "$$",
            "/*",
            "*/",
            "/*!",
            "é",
            "\\",
            "\n",
            ";",
            "e'",
            "1",
            "delimiter ",
        ];
        for first in parts {
            for second in parts {
                for third in parts {
                    tokens(&alloc::format!("{first}{second}{third}"));
                }
            }
        }
    }
}
