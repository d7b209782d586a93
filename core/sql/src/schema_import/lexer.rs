//! A tolerant lexer for dumps in any dialect. Unknown characters become symbols.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// An unquoted identifier or keyword, in lower case.
    Word,
    QuotedIdent,
    StringLiteral,
    Number,
    Symbol,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub kind: TokenKind,
    /// Without quotes.
    pub text: String,
    /// 1-based.
    pub line: u32,
}

/// A symbol is listed before any shorter one that it starts with, so the first match is longest.
const SYMBOLS: [&str; 30] = [
    "!~~*", "!~~", "!~*", "~~*", "->>", "#>>", "<=>", "!~", "~~", "~*", "->", "=>", "::", "||",
    "<>", "!=", "<=", ">=", "@>", "<@", "&&", "?|", "?&", "#>", "#-", "<<", ">>", "@@", "@?", "^@",
];

struct Lexer<'t> {
    text: &'t str,
    pos: usize,
    line: u32,
    tokens: Vec<Token>,
    /// Whether strings use backslash escapes, as in MySQL.
    backslash_escapes: bool,
    /// The statement terminator, set by MySQL's DELIMITER.
    delimiter: &'t str,
}

/// Normalizes every statement terminator to `;`.
pub fn tokenize(text: &str) -> Vec<Token> {
    let mut lexer = Lexer {
        text,
        pos: 0,
        line: 1,
        tokens: Vec::new(),
        backslash_escapes: false,
        delimiter: ";",
    };
    while lexer.pos < text.len() {
        lexer.next_token();
    }
    lexer.tokens
}

fn number_length(text: &str) -> usize {
    let is_part = |(pos, ch): &(usize, char)| {
        ch.is_ascii_alphanumeric()
            || *ch == '.'
            || matches!(ch, '+' | '-') && text[..*pos].ends_with(['e', 'E'])
    };
    text.char_indices().take_while(is_part).count()
}

impl<'t> Lexer<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.pos..]
    }

    fn skip(&mut self, length: usize) {
        let skipped = &self.rest()[..length];
        self.line += skipped.bytes().filter(|it| *it == b'\n').count() as u32;
        self.pos += length;
    }

    /// Bytes up to and including `terminator`, or to the end of input.
    fn length_through(&self, terminator: &str) -> usize {
        let rest = self.rest();
        rest.find(terminator).map_or(rest.len(), |pos| pos + terminator.len())
    }

    fn push(&mut self, kind: TokenKind, text: impl Into<String>) {
        self.tokens.push(Token { kind, text: text.into(), line: self.line });
    }

    fn at_statement_start(&self) -> bool {
        self.tokens.last().is_none_or(|it| it.kind == TokenKind::Symbol && it.text == ";")
    }

    fn next_token(&mut self) {
        let rest = self.rest();
        let Some(first) = rest.chars().next() else { return };
        let starts_line = matches!(first, '\\' | '#')
            && !rest.starts_with("#>")
            && self.text[..self.pos]
                .trim_end_matches([' ', '\t'])
                .chars()
                .next_back()
                .is_none_or(|it| it == '\n');
        let length = match first {
            _ if first.is_whitespace() || first == '\u{feff}' => first.len_utf8(),
            '-' if rest.starts_with("--") => self.length_through("\n"),
            // psql meta-commands and MySQL comments.
            '\\' | '#' if starts_line || self.backslash_escapes && first == '#' => {
                self.length_through("\n")
            }
            '/' if rest.starts_with("/*!") => {
                // The body of a MySQL version comment is read as SQL.
                let digits = rest[3..].bytes().take_while(u8::is_ascii_digit).count();
                3 + digits
            }
            '/' if rest.starts_with("/*") => self.length_through("*/"),
            // The end of a MySQL version comment.
            '*' if rest.starts_with("*/") => 2,
            _ if rest.starts_with(self.delimiter) => {
                let length = self.delimiter.len();
                self.push(TokenKind::Symbol, ";");
                return self.finish_statement(length);
            }
            // Under a custom delimiter, `;` only separates the statements of a routine body. Drop
            // it, so that the routine remains one statement.
            ';' => 1,
            '\'' => {
                return self.scan_quoted('\'', TokenKind::StringLiteral, self.backslash_escapes);
            }
            // PostgreSQL's `E'...'` strings always use backslash escapes.
            'e' | 'E' if rest[1..].starts_with('\'') => {
                return self.scan_escape_string();
            }
            '"' | '`' => {
                // Backticks indicate MySQL.
                self.backslash_escapes |= first == '`';
                return self.scan_quoted(
                    first,
                    TokenKind::QuotedIdent,
                    /* backslash_escapes */ false,
                );
            }
            '$' if self.scan_dollar_quoted() => return,
            '0'..='9' => {
                let length = number_length(rest);
                self.push(TokenKind::Number, &rest[..length]);
                length
            }
            _ if first == '_'
                || first == '@' && rest[1..].starts_with(char::is_alphabetic)
                || first.is_alphabetic() =>
            {
                let is_token_char =
                    |it: char| it.is_alphanumeric() || matches!(it, '_' | '$' | '@');
                let length = rest.find(|it| !is_token_char(it)).unwrap_or(rest.len());
                let word = rest[..length].to_lowercase();
                if word == "delimiter" && self.at_statement_start() {
                    let line = rest.lines().next().unwrap_or_default();
                    self.delimiter = line[length..].trim();
                    if self.delimiter.is_empty() {
                        self.delimiter = ";";
                    }
                    line.len()
                } else {
                    self.push(TokenKind::Word, word);
                    length
                }
            }
            _ => {
                let symbol = SYMBOLS.into_iter().find(|symbol| rest.starts_with(symbol));
                let symbol = symbol.unwrap_or(&rest[..first.len_utf8()]);
                self.push(TokenKind::Symbol, symbol);
                symbol.len()
            }
        };
        self.skip(length);
    }

    /// Skips the delimiter and, after COPY FROM stdin, the data up to its end marker `\.`.
    fn finish_statement(&mut self, delimiter_length: usize) {
        self.skip(delimiter_length);
        let preceding_tokens = self.tokens.iter().rev().skip(1).map(|it| it.text.as_str());
        if preceding_tokens.take(2).eq(["stdin", "from"]) {
            self.skip(self.length_through("\n\\."));
        }
    }

    /// Scans `E'...'`, whose escapes the engine's lexer decodes.
    fn scan_escape_string(&mut self) {
        let start = self.pos;
        self.pos += 1;
        self.scan_quoted('\'', TokenKind::StringLiteral, /* backslash_escapes */ true);
        if let (Some(token), Ok(text)) = (
            self.tokens.last_mut(),
            crate::parse::type_ddl::decode_string(&self.text[start..self.pos]),
        ) {
            token.text = text;
        }
    }

    fn scan_quoted(&mut self, closing_quote: char, kind: TokenKind, backslash_escapes: bool) {
        let mut content = String::new();
        let mut chars = self.rest().char_indices().skip(1).peekable();
        let mut length = self.rest().len();
        while let Some((pos, ch)) = chars.next() {
            if ch == closing_quote {
                if chars.next_if(|(_, next)| *next == closing_quote).is_none() {
                    length = pos + 1;
                    break;
                }
                content.push(closing_quote);
            } else if ch == '\\' && backslash_escapes {
                content.extend(chars.next().map(|(_, next)| match next {
                    'n' => '\n',
                    't' => '\t',
                    'r' => '\r',
                    '0' => '\0',
                    other => other,
                }));
            } else {
                content.push(ch);
            }
        }
        self.push(kind, content);
        self.skip(length);
    }

    /// Scans `$$…$$` or `$tag$…$tag$`; returns false if neither starts here.
    fn scan_dollar_quoted(&mut self) -> bool {
        let rest = self.rest();
        let Some(end) = rest[1..].find('$') else { return false };
        let tag = &rest[..end + 2];
        if !tag[1..=end].chars().all(|it| it == '_' || it.is_alphanumeric()) {
            return false;
        }
        let Some(length) = rest[tag.len()..].find(tag) else { return false };
        self.push(TokenKind::StringLiteral, rest[tag.len()..tag.len() + length].to_owned());
        self.skip(2 * tag.len() + length);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::tokenize;
    use alloc::vec::Vec;

    fn lexemes(text: &str) -> Vec<alloc::string::String> {
        tokenize(text).into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn tokenizes_postgres_and_mysql_syntax() {
        assert_eq!(lexemes("-- a\nSET x='it''s';"), ["set", "x", "=", "it's", ";"]);
        assert_eq!(lexemes("/*!40101 SET `a``b` = 'x\\'y' */;"), ["set", "a`b", "=", "x'y", ";"]);
        assert_eq!(lexemes("a $f$ b; c $f$; $1"), ["a", " b; c ", ";", "$", "1"]);
        assert_eq!(lexemes("DELIMITER ;;\na; b;;\nDELIMITER ;\nc;"), ["a", "b", ";", "c", ";"]);
        assert_eq!(
            lexemes("COPY t FROM stdin;\n1\tx'\n\\.\nc"),
            ["copy", "t", "from", "stdin", ";", "c"]
        );
        assert_eq!(lexemes("\\restrict x\na !~~ 'b"), ["a", "!~~", "b"]);
        let lines: Vec<u32> = tokenize("a\n'b\n'\nc").iter().map(|it| it.line).collect();
        assert_eq!(lines, [1, 2, 4]);
    }

    #[test]
    fn malformed_input_does_not_panic() {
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
                    tokenize(&alloc::format!("{first}{second}{third}"));
                }
            }
        }
    }
}
