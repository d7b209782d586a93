//! The scenario lexer.

use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// A word, a name, a number with its unit.
    Word,
    /// A quoted string.
    Text,
    /// `,` `:` `|` `->` or a comparison.
    Mark,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'t> {
    pub kind: TokenKind,
    /// Source text, including quotes.
    pub raw: &'t str,
    /// Byte offset in the source.
    pub start: u32,
}

impl<'t> Token<'t> {
    /// Exclusive end offset.
    #[must_use]
    pub fn end(&self) -> u32 {
        self.start + self.raw.len() as u32
    }

    #[must_use]
    pub fn said(&self) -> &'t str {
        match self.kind {
            TokenKind::Text => {
                let inner = self.raw.strip_prefix('"').unwrap_or(self.raw);
                inner.strip_suffix('"').unwrap_or(inner)
            }
            TokenKind::Word | TokenKind::Mark => self.raw,
        }
    }
}

/// A logical line: one statement with its indented continuation lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line<'t> {
    /// One-based number of the first physical line.
    pub number: u32,
    /// Byte offset in the source.
    pub start: u32,
    /// Empty for blank and comment-only lines.
    pub tokens: Vec<Token<'t>>,
    /// Verbatim text after one of `RAW_KEYWORDS`.
    pub rest: String,
    /// End offset of `rest`; 0 for other keywords.
    pub rest_end: u32,
    /// Its comment, without `#`.
    pub comment: Option<String>,
}

/// Tokens that need no surrounding whitespace.
const MARKS: [&str; 9] = ["->", "<=", ">=", "!=", ",", "|", "=", "<", ">"];

fn mark(text: &str) -> Option<&'static str> {
    // Fast rejection on the first byte.
    let begins = |first: &u8| matches!(first, b'-' | b'<'..=b'>' | b'!' | b',' | b'|');
    text.as_bytes().first().filter(|first| begins(first))?;
    MARKS.into_iter().find(|mark| text.starts_with(mark))
}

/// Keywords that take the rest of the line verbatim, including `#`.
pub const RAW_WORDS: [&str; 2] = ["title", "summary"];

/// Tokenizes a scenario into logical lines.
#[must_use]
pub fn lines(text: &str) -> Vec<Line<'_>> {
    let mut lines: Vec<Line<'_>> = Vec::new();
    let mut start = 0;
    for (number, whole) in text.split('\n').enumerate() {
        let at = start as u32;
        start += whole.len() + 1;
        let goes_on = whole.starts_with([' ', '\t']) && !whole.trim().is_empty();
        let mut scanned = scan(whole, at);
        scanned.number = number as u32 + 1;
        match lines.last_mut() {
            Some(above) if goes_on && !above.tokens.is_empty() => {
                if RAW_WORDS.contains(&above.tokens[0].raw) {
                    if !above.rest.is_empty() {
                        above.rest.push(' ');
                    }
                    above.rest.push_str(whole.trim());
                    above.rest_end = at + whole.trim_end().len() as u32;
                    continue;
                }
                above.tokens.append(&mut scanned.tokens);
                match (&mut above.comment, scanned.comment) {
                    (Some(one), Some(two)) => {
                        one.push(' ');
                        one.push_str(&two);
                    }
                    (one @ None, two) => *one = two,
                    (Some(_), None) => {}
                }
            }
            _ => lines.push(scanned),
        }
    }
    lines
}

fn scan(whole: &str, at: u32) -> Line<'_> {
    let mut line = Line { start: at, ..Line::default() };
    let mut place = 0;
    while let Some(next) = whole[place..].chars().next() {
        // Skip a leading byte order mark.
        if next.is_whitespace() || next == '\u{feff}' && at == 0 && place == 0 {
            place += next.len_utf8();
            continue;
        }
        let left = &whole[place..];
        if next == '#' {
            line.comment = Some(String::from(left[1..].trim()));
            break;
        }
        let start = at + place as u32;
        let (kind, raw) = if next == '"' {
            let len = left[1..].find('"').map_or(left.len(), |end| end + 2);
            (TokenKind::Text, left[..len].trim_end())
        } else if let Some(mark) = mark(left) {
            (TokenKind::Mark, &left[..mark.len()])
        } else if next == ':' {
            (TokenKind::Mark, &left[..1])
        } else {
            (TokenKind::Word, &left[..word_len(left)])
        };
        if line.tokens.is_empty() && RAW_WORDS.contains(&raw) && kind == TokenKind::Word {
            line.rest = String::from(left[raw.len()..].trim());
            line.rest_end = at + whole.trim_end().len() as u32;
            line.tokens.push(Token { kind, raw, start });
            return line;
        }
        line.tokens.push(Token { kind, raw, start });
        place += raw.len().max(1);
    }
    line
}

/// Quotes a string; `None` if it contains a quote or newline, as the language has no escapes.
#[must_use]
pub fn quoted(words: &str) -> Option<String> {
    (!words.contains(['"', '\n'])).then(|| alloc::format!("\"{words}\""))
}

#[must_use]
pub fn spelled(words: &str) -> Option<String> {
    let is_plain = |letter: char| letter.is_alphanumeric() || "._:/-".contains(letter);
    let is_word = words.chars().all(is_plain)
        && matches!(&lines(words)[..], [line] if matches!(line.tokens[..], [it] if it.kind == TokenKind::Word && it.raw == words));
    if is_word { Some(String::from(words)) } else { quoted(words) }
}

/// Whether a colon followed by `rest` is a separate token.
fn ends_word(rest: &str) -> bool {
    rest.chars().next().is_none_or(|next| next.is_whitespace() || next == '"')
        || mark(rest).is_some()
}

/// Length of the leading word, up to whitespace, a quote, punctuation or a trailing colon.
fn word_len(text: &str) -> usize {
    let mut len = 0;
    for (at, letter) in text.char_indices() {
        let rest = &text[at..];
        let ends = at > 0
            && (letter.is_whitespace()
                || letter == '"'
                || mark(rest).is_some()
                || letter == ':' && ends_word(&rest[1..]));
        if ends {
            return at;
        }
        len = at + letter.len_utf8();
    }
    len
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_spelled_is_read_as_one_token_that_says_the_same() {
        for words in ["x", "user:1", "a:", "a->b", "1..2", "a b", "#", "", "a,b", "שלום"] {
            let text = alloc::format!("put {} x", spelled(words).expect("it can be said"));
            let lines = lines(&text);
            let [_, token, _] = lines[0].tokens[..] else { panic!("{text}") };
            assert_eq!(token.said(), words);
        }
        assert_eq!(spelled("").as_deref(), Some("\"\""));
        assert_eq!((spelled("user:1").as_deref(), spelled("a\"b")), (Some("user:1"), None));
    }

    #[test]
    fn words_marks_and_texts_come_apart() {
        let lines = lines("at 1s c1: cut n1->n2|n3,x \"a b\" # why\n  more\n\n# only");
        let raw: Vec<&str> = lines[0].tokens.iter().map(|token| token.raw).collect();
        let wanted = [
            "at", "1s", "c1", ":", "cut", "n1", "->", "n2", "|", "n3", ",", "x", "\"a b\"", "more",
        ];
        assert_eq!(raw, wanted);
        assert_eq!(lines[0].comment.as_deref(), Some("why"));
        assert_eq!(lines[2].comment.as_deref(), Some("only"));
        assert_eq!((lines[2].number, lines.len()), (4, 3));
    }

    #[test]
    fn a_text_may_begin_with_a_mark_of_its_bytes() {
        for text in ["\u{feff}title  One\nseed 7", "\u{feff}# none\n\u{feff}seed 7"] {
            let lines = lines(text);
            let seed = lines.last().map(|line| line.tokens[0]);
            assert!(lines[0].rest == "One" || lines[0].comment.is_some());
            // Elsewhere a BOM is an ordinary character.
            let raw = if text.contains("One") { "seed" } else { "\u{feff}seed" };
            assert_eq!(seed.map(|token| token.raw), Some(raw));
        }
    }

    #[test]
    fn a_key_may_hold_a_colon_and_a_title_anything() {
        let lines = lines("put seat:1 ann\ntitle  Figure 8: \"old\" # terms");
        assert_eq!(lines[0].tokens[1].raw, "seat:1");
        assert_eq!(lines[1].rest, "Figure 8: \"old\" # terms");
    }
}
