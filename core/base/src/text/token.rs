//! The lexer for scenarios, the line-oriented text files that describe a simulation.
//!
//! Each physical line is split into words, quoted strings and punctuation, and an indented line is
//! then joined to the statement above it. For example, `c1: put seat:1 "a b" # why` has the tokens
//! `c1`, `:`, `put`, `seat:1` and `"a b"`, and the comment `why`. Lexing never fails: an unclosed
//! string runs to the end of its line.
//!
//! A *block* is a string of several lines, which holds source code in another language. It opens
//! with [`BLOCK_QUOTE`] at the end of a line, and closes at the next line that begins with the same
//! quotes. The statement continues after them.
//!
//! A statement may begin with a [`Marker`], which assigns it to one of the two runs of a what-if.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Serialize, Serializer};

/// A piece of the scenario text, as byte offsets. It is serialized as `[start, end]`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    pub start: u32,
    /// Exclusive.
    pub end: u32,
}

impl Serialize for Span {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        [self.start, self.end].serialize(serializer)
    }
}

/// The lexical class of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// A keyword, a name, or a number with its unit.
    Word,
    /// A quoted string or a block.
    Quoted,
    /// `,` `:` `|` `->` or a comparison.
    Punct,
}

/// A token that borrows its text from the scenario.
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
    pub fn span(&self) -> Span {
        Span { start: self.start, end: self.end() }
    }

    /// The text without its quotes, if it has any.
    #[must_use]
    pub fn unquoted(&self) -> &'t str {
        if let Some(lines) = self.block() {
            return lines;
        }
        match self.kind {
            TokenKind::Quoted => {
                let inner = self.raw.trim_prefix('"');
                inner.trim_suffix('"')
            }
            TokenKind::Word | TokenKind::Punct => self.raw,
        }
    }

    /// The source offset of the text that [`unquoted`](Self::unquoted) returns.
    #[must_use]
    pub fn unquoted_start(&self) -> u32 {
        match self.block() {
            Some(lines) => self.end() - (lines.len() + BLOCK_QUOTE.len()) as u32,
            None => self.start + u32::from(self.kind == TokenKind::Quoted),
        }
    }

    /// Whether this is a string that lacks its closing quote, and so ends with its line.
    #[must_use]
    pub fn is_unclosed(&self) -> bool {
        self.kind == TokenKind::Quoted && !self.raw[1..].ends_with('"')
    }

    /// The source text, with the closing quote added to an unclosed string. Use this to build new
    /// text from tokens, because an unclosed string would swallow whatever is written after it.
    #[must_use]
    pub fn closed(&self) -> Cow<'t, str> {
        if self.is_unclosed() { alloc::format!("{}\"", self.raw).into() } else { self.raw.into() }
    }

    /// The lines of a block, each with its line break; `None` for any other token.
    #[must_use]
    pub fn block(&self) -> Option<&'t str> {
        let inner = self.raw.strip_circumfix(BLOCK_QUOTE, BLOCK_QUOTE)?;
        inner.split_once('\n').map(|(_, lines)| lines)
    }
}

/// Opens and closes a block.
pub const BLOCK_QUOTE: &str = "\"\"\"";
/// The end of a block's last line, followed by its closing quotes.
const BLOCK_END: &str = "\n\"\"\"";

/// The text that is being tokenized.
#[derive(Clone, Copy)]
struct Source<'t> {
    text: &'t str,
    /// The offset of the last `BLOCK_END`. Without it, each of many unclosed blocks would search
    /// the rest of the text in vain.
    last_block_end: Option<usize>,
}

impl<'t> Source<'t> {
    /// The end of the physical line that contains `offset`, before its line break.
    fn line_end(self, offset: usize) -> usize {
        self.text[offset..].find('\n').map_or(self.text.len(), |length| offset + length)
    }

    /// The block that opens at `start`, on a physical line that ends at `line_end`.
    fn block_at(self, start: usize, line_end: usize) -> Option<Token<'t>> {
        let after_quotes = self.text[start..line_end].strip_prefix(BLOCK_QUOTE)?;
        if !after_quotes.trim_start().is_empty() || self.last_block_end? < line_end {
            return None;
        }
        let end = line_end + self.text[line_end..].find(BLOCK_END)? + BLOCK_END.len();
        Some(Token { kind: TokenKind::Quoted, raw: &self.text[start..end], start: start as u32 })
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
    /// Verbatim text after one of `VERBATIM_KEYWORDS`.
    pub verbatim_text: String,
    /// Source offset at which `verbatim_text` ends; 0 without one of `VERBATIM_KEYWORDS`.
    pub verbatim_end: u32,
    /// The trailing comment, without `#`.
    pub comment: Option<String>,
    /// The marker is not among the tokens. A statement of the earlier run has no tokens at all, so
    /// that code which ignores markers reads the scenario of the changed run.
    pub marker: Option<Marker<'t>>,
}

/// One of the two runs of a what-if.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Before,
    WhatIf,
}

impl Side {
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Before => "before",
            Self::WhatIf => "what-if",
        }
    }
}

/// The first word of a statement that only one run has, as in `what-if raft 5 nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker<'t> {
    pub side: Side,
    /// The source of the marker and the statement.
    pub source: &'t str,
    /// The part of `source` that follows the marker.
    pub statement: &'t str,
}

impl<'t> Line<'t> {
    /// Adds the tokens and the comment of the physical line that begins at `offset`. Returns the
    /// end of the last line read, which is a later one if a block began on this one.
    fn scan(&mut self, source: Source<'t>, mut offset: usize) -> usize {
        let mut line_end = source.line_end(offset);
        while let Some(next) = source.text[offset..line_end].chars().next() {
            let rest = &source.text[offset..line_end];
            // The formatter would move a mark that precedes the first token to the start of the text.
            let is_byte_order_mark =
                next == '\u{feff}' && self.number == 1 && self.tokens.is_empty();
            if next.is_whitespace() || is_byte_order_mark {
                offset += next.len_utf8();
                continue;
            }
            if next == '#' {
                self.append_comment(rest[1..].trim());
                break;
            }
            let block = source.block_at(offset, line_end);
            let token = block.unwrap_or_else(|| leading_token(rest, offset as u32));
            self.tokens.push(token);
            offset += token.raw.len();
            if block.is_some() {
                line_end = source.line_end(offset);
            } else if self.is_verbatim() {
                let verbatim = source.text[offset..line_end].trim_end();
                self.verbatim_text = String::from(verbatim.trim_start());
                self.verbatim_end = (offset + verbatim.len()) as u32;
                break;
            }
        }
        line_end
    }

    /// Removes a leading marker from the tokens. `text` must end with this statement.
    fn take_marker(&mut self, text: &'t str) {
        let [first, second, ..] = self.tokens[..] else { return };
        let side =
            [Side::Before, Side::WhatIf].into_iter().find(|side| side.keyword() == first.raw);
        // In `before: get x`, the word is the name of a client.
        let Some(side) = side.filter(|_| second.kind == TokenKind::Word) else { return };
        let [source, statement] =
            [first, second].map(|token| text[token.start as usize..].trim_end());
        self.marker = Some(Marker { side, source, statement });
        self.tokens.drain(..if side == Side::Before { self.tokens.len() } else { 1 });
    }

    /// Whether the statement is one of `VERBATIM_KEYWORDS`, followed by text instead of tokens.
    fn is_verbatim(&self) -> bool {
        matches!(self.tokens[..], [keyword] if VERBATIM_KEYWORDS.contains(&keyword.raw))
    }

    /// Appends the indented line that begins at `line_start`. Returns the same as `scan`.
    fn append_continuation(&mut self, source: Source<'t>, line_start: usize) -> usize {
        if !self.is_verbatim() {
            return self.scan(source, line_start);
        }
        let line_end = source.line_end(line_start);
        let source_line = source.text[line_start..line_end].trim_end();
        if !self.verbatim_text.is_empty() {
            self.verbatim_text.push(' ');
        }
        self.verbatim_text.push_str(source_line.trim_start());
        self.verbatim_end = (line_start + source_line.len()) as u32;
        line_end
    }

    /// Joins the comments of a statement's physical lines with spaces. An empty one adds no space,
    /// because formatting the result a second time would remove that space again.
    fn append_comment(&mut self, text: &str) {
        let comment = self.comment.get_or_insert_default();
        if !comment.is_empty() && !text.is_empty() {
            comment.push(' ');
        }
        comment.push_str(text);
    }
}

/// Tokens that need no surrounding whitespace.
const PUNCTUATION: [&str; 9] = ["->", "<=", ">=", "!=", ",", "|", "=", "<", ">"];

fn leading_punct(text: &str) -> Option<&'static str> {
    // Most text is letters and digits, which this test rejects without a search.
    if !text.as_bytes().first().is_some_and(u8::is_ascii_punctuation) {
        return None;
    }
    PUNCTUATION.into_iter().find(|punct| text.starts_with(punct))
}

/// Keywords that take the rest of the line verbatim, including `#`.
pub const VERBATIM_KEYWORDS: [&str; 2] = ["title", "summary"];

/// Tokenizes a scenario into logical lines.
#[must_use]
pub fn tokenize(text: &str) -> Vec<Line<'_>> {
    let mut lines: Vec<Line<'_>> = Vec::new();
    let source = Source { text, last_block_end: text.rfind(BLOCK_END) };
    let (mut start, mut number) = (0, 1);
    while start <= text.len() {
        let source_line = &text[start..source.line_end(start)];
        let is_indented = source_line.starts_with([' ', '\t']) && !source_line.trim().is_empty();
        let end = match lines.last_mut() {
            Some(previous) if is_indented && !previous.tokens.is_empty() => {
                previous.append_continuation(source, start)
            }
            _ => {
                let mut line = Line { number, start: start as u32, ..Line::default() };
                let end = line.scan(source, start);
                lines.push(line);
                end
            }
        };
        let block_line_count = text[start + source_line.len()..end].matches('\n').count();
        number += 1 + block_line_count as u32;
        start = end + 1;
    }
    let mut end = text.len();
    for line in lines.iter_mut().rev() {
        line.take_marker(&text[..end]);
        end = line.start as usize;
    }
    lines
}

/// Writes `lines` as a block; `None` if one of them would close it.
#[must_use]
pub fn block(lines: &str) -> Option<String> {
    let closes_block = lines.starts_with(BLOCK_QUOTE) || lines.contains(BLOCK_END);
    let final_break = if lines.is_empty() || lines.ends_with('\n') { "" } else { "\n" };
    (!closes_block).then(|| alloc::format!("{BLOCK_QUOTE}\n{lines}{final_break}{BLOCK_QUOTE}"))
}

/// The token at the start of `text`, which must not be empty. `start` is its offset in the source.
fn leading_token(text: &str, start: u32) -> Token<'_> {
    let (kind, raw) = if let Some(after_quote) = text.strip_prefix('"') {
        // The length includes both quotes.
        let len = after_quote.find('"').map_or(text.len(), |end| end + 2);
        (TokenKind::Quoted, text[..len].trim_end())
    } else if let Some(punct) = leading_punct(text) {
        (TokenKind::Punct, &text[..punct.len()])
    } else if text.starts_with(':') {
        (TokenKind::Punct, &text[..1])
    } else {
        (TokenKind::Word, &text[..word_len(text)])
    };
    Token { kind, raw, start }
}

/// Quotes a string; `None` if it contains a quote or newline, as the language has no escapes.
#[must_use]
pub fn quoted(value: &str) -> Option<String> {
    (!value.contains(['"', '\n'])).then(|| alloc::format!("\"{value}\""))
}

/// Writes `value` so that it is read back as one token; `None` if [`quoted`] cannot.
#[must_use]
pub fn quote_if_needed(value: &str) -> Option<String> {
    let is_plain = |ch: char| ch.is_alphanumeric() || "._:/-".contains(ch);
    let is_word = value.chars().all(is_plain) && is_single_word(value);
    if is_word { Some(String::from(value)) } else { quoted(value) }
}

/// Whether the lexer reads all of `text` as one word. It would split `a:`, for example.
fn is_single_word(text: &str) -> bool {
    let lines = tokenize(text);
    let [line] = lines.as_slice() else { return false };
    matches!(line.tokens[..], [token] if token.kind == TokenKind::Word && token.raw == text)
}

/// Whether a colon followed by `rest` is a separate token.
fn colon_ends_word(rest: &str) -> bool {
    rest.chars().next().is_none_or(|next| next.is_whitespace() || next == '"')
        || leading_punct(rest).is_some()
}

/// Length of the leading word, up to whitespace, a quote, punctuation or a trailing colon.
fn word_len(text: &str) -> usize {
    // The first character belongs to the word in any case.
    for (offset, ch) in text.char_indices().skip(1) {
        let rest = &text[offset..];
        let ends_word = match ch {
            '"' => true,
            ':' => colon_ends_word(&rest[1..]),
            _ => ch.is_whitespace() || leading_punct(rest).is_some(),
        };
        if ends_word {
            return offset;
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_one_token() {
        let code = "a = \"#\";\n\nend 1s\n  \"\"\"\n";
        let quoted = block(code).unwrap();
        let text = alloc::format!("program {quoted}, raft\n  2 clients {quoted} # why\nend 2s");
        let [program, end] = &tokenize(&text)[..] else { panic!("{text}") };
        let tokens: Vec<&str> = program.tokens.iter().map(Token::unquoted).collect();
        assert_eq!(tokens, ["program", code, ",", "raft", "2", "clients", code]);
        assert_eq!((program.comment.as_deref(), end.number), (Some("why"), 13));
        assert_eq!(tokenize(&block("").unwrap())[0].tokens[0].block(), Some(""));
    }

    #[test]
    fn a_block_must_be_closed_and_cannot_be_escaped() {
        let lines = tokenize("program \"\"\"\nend 2s");
        assert!(lines.len() == 2 && lines[0].tokens.iter().all(|token| token.block().is_none()));
        assert_eq!((block("a\n\"\"\"\nend 1s"), block("\"\"\"")), (None, None));
    }

    #[test]
    fn unquoted_text_is_found_in_the_source() {
        let text = "run word \"closed\" \"\"\"  \néé\n\"\"\" \"unclosed";
        let tokens = &tokenize(text)[0].tokens;
        assert_eq!(tokens.len(), 5);
        for token in tokens {
            assert!(text[token.unquoted_start() as usize..].starts_with(token.unquoted()));
        }
    }

    #[test]
    fn quoting_round_trips() {
        for value in ["x", "user:1", "a:", "a->b", "1..2", "a b", "#", "", "a,b", "שלום"] {
            let text = alloc::format!(
                "put {} x",
                quote_if_needed(value).expect("the value should be quotable")
            );
            let lines = tokenize(&text);
            let [_, token, _] = lines[0].tokens[..] else { panic!("{text}") };
            assert_eq!(token.unquoted(), value);
        }
        assert_eq!(quote_if_needed("").as_deref(), Some("\"\""));
        assert_eq!(
            (quote_if_needed("user:1").as_deref(), quote_if_needed("a\"b")),
            (Some("user:1"), None)
        );
    }

    #[test]
    fn tokenizes_words_punctuation_and_strings() {
        let lines = tokenize("at 1s c1: partition n1->n2|n3,x \"a b\" # why\n  more\n\n# only");
        let raw: Vec<&str> = lines[0].tokens.iter().map(|token| token.raw).collect();
        let expected = [
            "at",
            "1s",
            "c1",
            ":",
            "partition",
            "n1",
            "->",
            "n2",
            "|",
            "n3",
            ",",
            "x",
            "\"a b\"",
            "more",
        ];
        assert_eq!(raw, expected);
        assert_eq!(lines[0].comment.as_deref(), Some("why"));
        assert_eq!(lines[2].comment.as_deref(), Some("only"));
        assert_eq!((lines[2].number, lines.len()), (4, 3));
    }

    #[test]
    fn skips_leading_bom() {
        assert_eq!(tokenize("\u{feff}title  One")[0].verbatim_text, "One");
        assert_eq!(tokenize("\u{feff}# none")[0].comment.as_deref(), Some("none"));
    }

    #[test]
    fn later_bom_is_an_ordinary_character() {
        assert_eq!(tokenize("# none\n\u{feff}seed 7")[1].tokens[0].raw, "\u{feff}seed");
    }

    #[test]
    fn verbatim_keyword_is_a_plain_word_on_a_continuation_line() {
        let lines = tokenize("table posts: id 8B,\n  title 40B, body 4kB");
        let raw: Vec<&str> = lines[0].tokens.iter().map(|token| token.raw).collect();
        assert_eq!(raw.join(" "), "table posts : id 8B , title 40B , body 4kB");
    }

    #[test]
    fn words_may_contain_colons_and_titles_are_verbatim() {
        let lines = tokenize("put seat:1 ann\ntitle  Figure 8: \"old\" # terms");
        assert_eq!(lines[0].tokens[1].raw, "seat:1");
        assert_eq!(lines[1].verbatim_text, "Figure 8: \"old\" # terms");
    }
}
