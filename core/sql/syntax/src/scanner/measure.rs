//! Measures the token at the start of a text. The rules follow PostgreSQL's `scan.l`.
//!
//! The first few bytes decide the class of the token, and a function for that class finds its end.
//! For example, `E'a\'b' || c` starts with a string that has escapes, which is 7 bytes long.
//!
//! Each function returns a length in bytes, or `None` if a quote or comment is never closed. Every
//! delimiter is ASCII and all other characters count as letters, so no length splits a character.

use super::{Class, Syntax};

/// Each symbol precedes its prefixes, so the first match is the longest.
const SYMBOLS: &[&str] = &[
    "(", ")", ",", ";", ".", "<=>", "::", "||", "<>", "!=", "<=", ">=", "<<", ">>", "==", "->",
    "=", "+", "-", "*", "/", "%", "<", ">", "&", "|", "~", "[", "]", ":", "^", "!", "?",
];

/// PostgreSQL's further operators, which take priority over `SYMBOLS` and are ordered likewise.
pub(crate) const POSTGRES_OPERATORS: &[&str] = &[
    "!~~*", "~<=~", "~>=~", "!~~", "!~*", "~~*", "~<~", "~>~", "->>", "#>>", "||/", "<->", "-|-",
    "<<=", ">>=", "@@@", "!~", "~~", "~*", "~=", "->", "#>", "#-", "@>", "<@", "@?", "@@", "&&",
    "&<", "&>", "?|", "?&", "^@", "|/", "=>", "#", "@", "?", "~",
];

/// The class of a token and its length in bytes.
pub(super) struct Measurement {
    pub(super) class: Class,
    pub(super) length: usize,
}

/// Measures the first token of `text`, which must not be empty or start with white space.
pub(super) fn token(text: &str, syntax: Syntax) -> Option<Measurement> {
    use Syntax::{MySql, Postgres, Sqlite};
    let bytes = text.as_bytes();
    let (class, length) = match (bytes, syntax) {
        ([b'-', b'-', ..], _) | ([b'#', ..], MySql) => (Class::Comment, line(bytes, syntax)),
        ([b'/', b'*', ..], _) => (Class::Comment, block_comment(bytes, syntax)?),
        ([b'\'', ..], _) | ([b'"', ..], MySql) => {
            (Class::Text, string(bytes, /* prefix_length */ 0, syntax)?)
        }
        ([b'"' | b'`', ..], _) | ([b'[', ..], Sqlite) => {
            (Class::QuotedName, quoted(bytes, /* has_escapes */ false)?)
        }
        ([b'n' | b'N' | b'x' | b'X' | b'b' | b'B', b'\'', ..], _)
        | ([b'e' | b'E', b'\'', ..], Postgres | MySql) => {
            (Class::Text, string(bytes, /* prefix_length */ 1, syntax)?)
        }
        ([b'u' | b'U', b'&', b'\'', ..], Postgres) => {
            (Class::Text, with_uescape(text, string(bytes, /* prefix_length */ 2, syntax)?))
        }
        ([b'u' | b'U', b'&', b'"', ..], Postgres) => {
            let length = 2 + quoted(&bytes[2..], /* has_escapes */ false)?;
            (Class::QuotedName, with_uescape(text, length))
        }
        ([b'$', b'0'..=b'9', ..], _) => (Class::Parameter, 1 + digits(&bytes[1..])),
        ([b'$', ..], _) => match dollar_tag(text) {
            Some(tag) if syntax != MySql => {
                (Class::Text, text[tag.len()..].find(tag)? + 2 * tag.len())
            }
            _ => (Class::Symbol, 1),
        },
        ([b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..], _) => {
            // Letters directly after a number join its token, so that the lexer can report them.
            let length = number_length(bytes);
            let is_junk = |byte: u8| byte == b'_' || byte.is_ascii_alphanumeric();
            (Class::Number, length + span(&bytes[length..], is_junk))
        }
        _ => match span(bytes, |byte| is_letter_or_digit(byte) || byte == b'$') {
            0 => (Class::Symbol, symbol(bytes, syntax)),
            length => (Class::Word, length),
        },
    };
    Some(Measurement { class, length })
}

/// The length of the longest prefix whose bytes all satisfy `accepts`.
fn span(bytes: &[u8], accepts: impl Fn(u8) -> bool) -> usize {
    let mut length = 0;
    while length < bytes.len() && accepts(bytes[length]) {
        length += 1;
    }
    length
}

fn is_letter_or_digit(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | 0x80..)
}

fn digits(bytes: &[u8]) -> usize {
    span(bytes, |byte| byte.is_ascii_digit())
}

/// The length of the valid part of a number.
pub(crate) fn number_length(bytes: &[u8]) -> usize {
    if let [b'0', b'x' | b'X', rest @ ..] = bytes {
        return 2 + span(rest, |byte| byte.is_ascii_hexdigit());
    }
    let mut length = digits(bytes);
    if let [b'.', fraction @ ..] = &bytes[length..] {
        length += 1 + digits(fraction);
    }
    match &bytes[length..] {
        [b'e' | b'E', b'+' | b'-', b'0'..=b'9', rest @ ..] => length + 3 + digits(rest),
        [b'e' | b'E', b'0'..=b'9', rest @ ..] => length + 2 + digits(rest),
        _ => length,
    }
}

fn symbols(syntax: Syntax) -> impl Iterator<Item = &'static str> {
    let operators = if syntax == Syntax::Sqlite { &[] } else { POSTGRES_OPERATORS };
    operators.iter().chain(SYMBOLS).copied()
}

/// The length of the longest operator or punctuation mark, or 1 for an unknown character.
fn symbol(bytes: &[u8], syntax: Syntax) -> usize {
    // Most symbols stand alone, and need no search. These are the second characters of the others.
    let may_continue = matches!(bytes.get(1), Some(next) if b"<=>:|~-/@?&*".contains(next));
    if !may_continue {
        return 1;
    }
    // A symbol gives way if its last character begins something else: a comment in `||/*` and
    // `#--`, or the concatenation after a parameter in `?||`.
    let last_char_is_taken = |symbol: &str| {
        matches!(bytes[symbol.len() - 1..], [b'/', b'*', ..] | [b'-', b'-', ..] | [b'|', b'|', ..])
    };
    let is_match =
        |symbol: &&str| bytes.starts_with(symbol.as_bytes()) && !last_char_is_taken(symbol);
    symbols(syntax).find(is_match).map_or(1, str::len)
}

/// The operator or punctuation mark that `text` spells, if the syntax has it.
pub(crate) fn known_symbol(text: &str, syntax: Syntax) -> Option<&'static str> {
    // These four are most of the symbols in a statement, and need no search.
    match text.as_bytes() {
        b"(" => return Some("("),
        b")" => return Some(")"),
        b"," => return Some(","),
        b"=" => return Some("="),
        _ => {}
    }
    // Comparing the first byte rules out most symbols without a call to compare the rest.
    let first = text.as_bytes().first();
    let common = SYMBOLS
        .iter()
        .copied()
        .find(|symbol| symbol.as_bytes().first() == first && *symbol == text);
    common.or_else(|| symbols(syntax).find(|symbol| *symbol == text))
}

/// The length up to the end of the line. In PostgreSQL, a carriage return also ends a comment.
fn line(bytes: &[u8], syntax: Syntax) -> usize {
    span(bytes, |byte| byte != b'\n' && (byte != b'\r' || syntax != Syntax::Postgres))
}

/// The length of a `/* … */` comment. Such comments nest only in PostgreSQL.
fn block_comment(bytes: &[u8], syntax: Syntax) -> Option<usize> {
    let mut position = 2;
    let mut depth = 1_usize;
    while depth > 0 {
        match bytes.get(position..position + 2)? {
            b"/*" if syntax == Syntax::Postgres => {
                depth += 1;
                position += 2;
            }
            b"*/" => {
                depth -= 1;
                position += 2;
            }
            _ => position += 1,
        }
    }
    Some(position)
}

/// The length from an opening quote through its closing quote. A doubled quote stands for itself.
pub(super) fn quoted(bytes: &[u8], has_escapes: bool) -> Option<usize> {
    let closing = if bytes[0] == b'[' { b']' } else { bytes[0] };
    let mut position = 1;
    loop {
        position += match *bytes.get(position)? {
            b'\\' if has_escapes => 2,
            byte if byte != closing => 1,
            _ if bytes.get(position + 1) == Some(&closing) => 2,
            _ => return Some(position + 1),
        };
    }
}

/// The length of a string whose opening quote follows a prefix, such as the `E` of `E'…'`.
fn string(bytes: &[u8], prefix_length: usize, syntax: Syntax) -> Option<usize> {
    let has_escapes = syntax == Syntax::MySql || matches!(bytes[0], b'e' | b'E');
    let mut length = prefix_length;
    loop {
        length += quoted(&bytes[length..], has_escapes)?;
        if syntax != Syntax::Postgres {
            return Some(length);
        }
        let Some(gap) = continuation(&bytes[length..]) else { return Some(length) };
        length += gap;
    }
}

/// The distance to the next part of a string. In the SQL standard, a string continues in another
/// that follows after a line break. Only white space and line comments may separate the two.
pub(super) fn continuation(bytes: &[u8]) -> Option<usize> {
    let mut position = 0;
    let mut has_line_break = false;
    loop {
        position += match &bytes[position..] {
            [b'\'', ..] if has_line_break => return Some(position),
            [b'\n' | b'\r', ..] => {
                has_line_break = true;
                1
            }
            [b' ' | b'\t' | b'\x0c', ..] => 1,
            comment @ [b'-', b'-', ..] => line(comment, Syntax::Postgres),
            _ => return None,
        };
    }
}

/// Extends a `U&` literal of the given length over a clause such as `UESCAPE '!'`, if one follows.
fn with_uescape(text: &str, length: usize) -> usize {
    const KEYWORD: &str = "uescape";
    let Some((word, rest)) = skip_trivia(&text[length..]).split_at_checked(KEYWORD.len()) else {
        return length;
    };
    if !word.eq_ignore_ascii_case(KEYWORD) {
        return length;
    }
    let literal = skip_trivia(rest);
    if !literal.starts_with('\'') {
        return length;
    }
    let literal_start = text.len() - literal.len();
    match quoted(literal.as_bytes(), /* has_escapes */ false) {
        Some(literal_length) => literal_start + literal_length,
        None => length,
    }
}

/// Skips PostgreSQL's white space and complete comments.
fn skip_trivia(mut text: &str) -> &str {
    loop {
        text = text.trim_ascii_start();
        let length = match text.as_bytes() {
            comment @ [b'-', b'-', ..] => Some(line(comment, Syntax::Postgres)),
            comment @ [b'/', b'*', ..] => block_comment(comment, Syntax::Postgres),
            _ => None,
        };
        let Some(length) = length else { return text };
        text = &text[length..];
    }
}

/// The `$$` or `$tag$` with which a dollar-quoted string starts.
pub(super) fn dollar_tag(text: &str) -> Option<&str> {
    let length = span(text.strip_prefix('$')?.as_bytes(), is_letter_or_digit);
    text.get(..length + 2).filter(|tag| tag.ends_with('$'))
}
