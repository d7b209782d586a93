//! A streaming parser for EDN and JSON that tracks line numbers.
//!
//! EDN is the notation in which Clojure, and therefore Jepsen, prints data. JSON is almost a subset
//! of it: EDN treats commas as whitespace, so only the colons need a rule of their own. A history
//! can have millions of events, so the parser returns them one at a time.

use super::HistoryParseError;
use super::form::Form;
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The notation of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notation {
    Edn,
    Json,
}

/// A top-level form and the line on which it begins.
pub(super) struct LocatedForm<'t> {
    pub(super) line: u32,
    pub(super) form: Form<'t>,
}

/// An opening bracket that has not been closed yet.
#[derive(Clone, Copy, Debug)]
struct OpenBracket {
    bracket: char,
    line: u32,
}

/// Reads one form after another from a text.
#[derive(Clone, Debug)]
pub(super) struct FormParser<'t> {
    text: &'t str,
    /// The number of bytes read so far.
    offset: usize,
    line: u32,
    notation: Notation,
    /// The top-level list that `next` has entered.
    outer_list: Option<OpenBracket>,
}

/// Bounds the recursion of the parser and of everything that walks a form.
const MAX_DEPTH: usize = 64;

type ParseResult<T> = Result<T, HistoryParseError>;

impl<'t> FormParser<'t> {
    pub(super) fn new(text: &'t str, notation: Notation) -> Self {
        Self { text, offset: 0, line: 1, notation, outer_list: None }
    }

    /// The current line, 1-based.
    pub(super) fn line(&self) -> u32 {
        self.line
    }

    /// The text that has not been read yet.
    pub(super) fn rest(&self) -> &'t str {
        &self.text[self.offset..]
    }

    /// The next form and its line. A Jepsen history file may wrap its operations in one top-level
    /// list, whose elements are then returned one by one.
    pub(super) fn next(&mut self) -> ParseResult<Option<LocatedForm<'t>>> {
        loop {
            self.skip_ignored(/* depth */ 0)?;
            let line = self.line;
            match (self.peek(), self.outer_list) {
                (None, None) => return Ok(None),
                (None, Some(open)) => return Err(self.unclosed(open.bracket, open.line)),
                (Some(bracket @ ('[' | '(')), None) => {
                    self.outer_list = Some(OpenBracket { bracket, line });
                }
                (Some(close), Some(open)) if close == closing_bracket(open.bracket) => {
                    self.outer_list = None;
                }
                (Some(close @ (']' | ')')), _) => {
                    return Err(self.error(format!("unmatched `{close}`")));
                }
                (Some(_), _) => {
                    let form = self.parse_form(/* depth */ 0)?;
                    return Ok(Some(LocatedForm { line, form }));
                }
            }
            self.offset += 1;
        }
    }

    /// The next form, treating a list as one value.
    pub(super) fn next_value(&mut self) -> ParseResult<Option<Form<'t>>> {
        self.skip_ignored(/* depth */ 0)?;
        self.peek().map(|_| self.parse_form(/* depth */ 0)).transpose()
    }

    fn parse_form(&mut self, depth: usize) -> ParseResult<Form<'t>> {
        if depth > MAX_DEPTH {
            return Err(self.error(format!("nesting exceeds {MAX_DEPTH} levels")));
        }
        self.skip_ignored(depth)?;
        match self.peek() {
            None => Err(self.error(String::from("expected a value, found end of input"))),
            Some('"') => self.parse_string(),
            Some(open @ ('[' | '(')) => self.parse_sequence(open, depth).map(Form::List),
            Some('{') => self.parse_map(depth),
            Some('#') if self.notation == Notation::Edn => self.parse_dispatch(depth),
            Some(found @ (']' | ')' | '}')) => {
                Err(self.error(format!("expected a value, found `{found}`")))
            }
            Some(_) => Ok(classify_token(self.take_token())),
        }
    }

    fn parse_map(&mut self, depth: usize) -> ParseResult<Form<'t>> {
        let mut forms = self.parse_sequence('{', depth)?.into_iter();
        let mut pairs = Vec::with_capacity(forms.len() / 2);
        while let Some(key) = forms.next() {
            let Some(value) = forms.next() else {
                return Err(self.error(String::from("map key has no value")));
            };
            pairs.push((key, value));
        }
        Ok(Form::Map(pairs))
    }

    /// Parses a form that begins with `#`: a set, a special number or a tagged value.
    fn parse_dispatch(&mut self, depth: usize) -> ParseResult<Form<'t>> {
        // `##NaN` and `##Inf` are numbers, and `#'name` is a reference to a variable.
        if self.rest().starts_with("##") || self.rest().starts_with("#'") {
            return Ok(Form::Literal(self.take_token().into()));
        }
        self.offset += 1;
        let tag = match self.peek() {
            Some('{') => return self.parse_sequence('{', depth).map(Form::Set),
            // A regular expression is a string with an empty tag.
            Some('"') | None => "",
            Some(_) => self.take_token(),
        };
        Ok(Form::Tagged(tag, Box::new(self.parse_form(depth + 1)?)))
    }

    /// Parses the forms between the bracket `open`, which is the next character, and its
    /// counterpart.
    fn parse_sequence(&mut self, open: char, depth: usize) -> ParseResult<Vec<Form<'t>>> {
        let open_line = self.line;
        self.offset += 1;
        let mut forms = Vec::new();
        loop {
            self.skip_ignored(depth + 1)?;
            match self.peek() {
                None => return Err(self.unclosed(open, open_line)),
                Some(found) if found == closing_bracket(open) => {
                    self.offset += 1;
                    return Ok(forms);
                }
                Some(_) => forms.push(self.parse_form(depth + 1)?),
            }
        }
    }

    fn parse_string(&mut self) -> ParseResult<Form<'t>> {
        let line = self.line;
        self.offset += 1;
        let mut text = String::new();
        loop {
            let rest = self.rest();
            let is_special = |byte: u8| matches!(byte, b'"' | b'\\' | b'\n');
            let Some(stop) = rest.bytes().position(is_special) else {
                let message = String::from("unterminated string");
                return Err(HistoryParseError { line, message });
            };
            self.offset += stop + 1;
            // Most strings have no escapes and need no copy.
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

    /// Appends the meaning of the escape whose backslash was just read.
    fn parse_escape(&mut self, text: &mut String) -> ParseResult<()> {
        let Some(escaped) = self.peek() else {
            return Err(self.error(String::from("unterminated string")));
        };
        self.offset += escaped.len_utf8();
        self.line += u32::from(escaped == '\n');
        match escaped {
            'n' => text.push('\n'),
            't' => text.push('\t'),
            'r' => text.push('\r'),
            'b' => text.push('\u{8}'),
            'f' => text.push('\u{c}'),
            'u' => text.push(self.parse_unicode_escape()?),
            '"' | '\\' | '/' => text.push(escaped),
            // Regular expressions have escapes of their own, such as `\d`.
            other => text.extend(['\\', other]),
        }
        Ok(())
    }

    /// Decodes the digits after `\u`. They are a UTF-16 code unit, so a character beyond U+FFFF,
    /// such as an emoji, takes two escapes: a *surrogate pair*.
    fn parse_unicode_escape(&mut self) -> ParseResult<char> {
        let first = self.parse_code_unit()?;
        if let Some(character) = char::from_u32(first.into()) {
            return Ok(character);
        }
        let mut pair = None;
        if self.rest().starts_with("\\u") {
            self.offset += 2;
            pair = char::decode_utf16([first, self.parse_code_unit()?]).next().and_then(Result::ok);
        }
        pair.ok_or_else(|| self.error(format!("`\\u{first:04x}` is half of a surrogate pair")))
    }

    fn parse_code_unit(&mut self) -> ParseResult<u16> {
        let digits = self.rest().get(..4).filter(|digits| !digits.starts_with('+'));
        let Some(unit) = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok()) else {
            return Err(self.error(String::from("expected four hexadecimal digits after `\\u`")));
        };
        self.offset += 4;
        Ok(unit)
    }

    /// Reads up to the next delimiter. The first character is always part of the token, and so is
    /// the one after a leading backslash, because `\(` and `\"` are characters in EDN.
    fn take_token(&mut self) -> &'t str {
        let rest = self.rest();
        let unconditional = if rest.starts_with('\\') { 2 } else { 1 };
        let is_delimiter = |character: char| match character {
            // Fast path for the most common characters.
            '0'..='9' | 'a'..='z' => false,
            ',' | '[' | ']' | '(' | ')' | '{' | '}' | '"' | ';' => true,
            ':' => self.notation == Notation::Json,
            other => other.is_whitespace(),
        };
        let mut characters = rest.char_indices().skip(unconditional);
        let delimiter = characters.find(|(_, character)| is_delimiter(*character));
        let length = delimiter.map_or(rest.len(), |(offset, _)| offset);
        self.offset += length;
        &rest[..length]
    }

    /// Skips whitespace, commas, JSON's colons, and EDN's comments and forms discarded with `#_`.
    fn skip_ignored(&mut self, depth: usize) -> ParseResult<()> {
        let is_edn = self.notation == Notation::Edn;
        while let Some(character) = self.peek() {
            match character {
                // Fast path for the most common characters.
                '0'..='9' | '"' | '[' | ']' => break,
                '\n' => self.line += 1,
                ',' => {}
                ':' if !is_edn => {}
                ';' if is_edn => {
                    self.offset += self.rest().find('\n').unwrap_or(self.rest().len());
                    continue;
                }
                '#' if is_edn && self.rest().starts_with("#_") => {
                    self.offset += 2;
                    self.parse_form(depth + 1)?;
                    continue;
                }
                other if other.is_whitespace() => {}
                _ => break,
            }
            self.offset += character.len_utf8();
        }
        Ok(())
    }

    /// Has an ASCII fast path, because `chars()` is slow in size-optimized builds.
    #[inline(always)]
    fn peek(&self) -> Option<char> {
        match *self.text.as_bytes().get(self.offset)? {
            byte @ ..0x80 => Some(byte as char),
            _ => self.rest().chars().next(),
        }
    }

    fn unclosed(&self, open: char, open_line: u32) -> HistoryParseError {
        self.error(format!("unclosed `{open}` opened on line {open_line}"))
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

/// The form for a token without brackets or quotes.
fn classify_token(token: &str) -> Form<'_> {
    let unsigned = token.trim_prefix(['+', '-']);
    match token {
        "nil" | "null" => Form::Nil,
        "true" | "false" => Form::Literal(token.into()),
        _ if unsigned.starts_with(|first: char| first.is_ascii_digit()) => {
            Form::Literal(canonical_number(token))
        }
        _ if token.starts_with('\\') => Form::Literal(token.into()),
        _ => token.strip_prefix(':').map_or(Form::Identifier(token), Form::Keyword),
    }
}

/// Spells equal numbers alike, following Clojure's `=`: `+1` and the big integer `1N` equal `1`,
/// and `1e0` equals `1.0`, but an integer never equals a floating-point number.
fn canonical_number(token: &str) -> Cow<'_, str> {
    let number = token.trim_prefix('+');
    if number.contains(['.', 'e', 'E'])
        && let Ok(float) = number.parse::<f64>()
        && float.is_finite()
    {
        // Negative zero equals zero, but would print with its sign.
        return if float == 0.0 { "0.0".into() } else { format!("{float:?}").into() };
    }
    match number.trim_suffix('N') {
        "-0" => "0".into(),
        other => other.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The line and canonical text of each form.
    fn parse_all(text: &str, notation: Notation) -> ParseResult<Vec<String>> {
        let mut forms = FormParser::new(text, notation);
        let mut printed = Vec::new();
        while let Some(LocatedForm { line, form }) = forms.next()? {
            printed.push(format!("{line} {}", form.canonical_text()));
        }
        Ok(printed)
    }

    fn canonical(edn: &str) -> String {
        let form = FormParser::new(edn, Notation::Edn).next_value();
        form.expect("valid EDN").expect("one form").canonical_text().into_owned()
    }

    #[test]
    fn parses_edn_and_json() {
        let edn = "({:a 1, :b nil} ; comment\n #tag{:c [1 #_ 2 \"x \\\"y\" \\] ##NaN #{3}]}\n)";
        assert_eq!(
            parse_all(edn, Notation::Edn).expect("valid EDN"),
            ["1 {:a 1 :b null}", r#"2 #tag {:c [1 "x \"y" \] ##NaN #{3}]}"#]
        );
        let json = "[{\"a\":1,\"b\":null},\n{\"c\":[true,\"\\u0041\"]}]";
        assert_eq!(
            parse_all(json, Notation::Json).expect("valid JSON"),
            ["1 {a 1 b null}", "2 {c [true A]}"]
        );
    }

    #[test]
    fn canonical_text_is_equal_exactly_for_equal_values() {
        // Each row lists the spellings of one value.
        let values: &[&[&str]] = &[
            &["0", "-0"],
            &["0.0", "-0.0"],
            &["1", "+1", "1N"],
            &["1.0", "1.00", "1e0"],
            &["\"1\""],
            &[":1"],
            &["9007199254740993"],
            &["9007199254740992"],
            &["true"],
            &["\"true\""],
            &["nil"],
            &[":nil"],
            &["\"null\""],
            &["a"],
            &[":a"],
            &["\"a\"", r#""\u0061""#],
            &["\":a\""],
            &["\"'a\""],
            &["\\a"],
            &[r#""\"1\"""#],
            &[r#""\b""#, r#""\u0008""#],
            &["\"b\""],
            &["\"😀\"", r#""\ud83d\ude00""#],
            &[r#""\ud83d\ude21""#],
            &["[1 2]", "(1, 2)"],
            &["[2 1]"],
            &["\"[1 2]\""],
            &["[\"a b\"]"],
            &["[\"a\" \"b\"]"],
            &["[]"],
            &["[\"\"]"],
            &["#{1 2}", "#{2 1}"],
            &["{1 2}"],
            &["{:a 1 :b 2}", "{:b 2 :a 1}"],
            &["#uuid \"a\""],
            &["#inst \"a\""],
        ];
        let mut seen = alloc::collections::BTreeSet::new();
        for spellings in values {
            let text = canonical(spellings[0]);
            assert!(spellings.iter().all(|other| canonical(other) == text), "{spellings:?}");
            assert!(seen.insert(text), "{spellings:?} prints like another value");
        }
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
            ("\n\"\\ud83d\"", 2),
            ("\"\\ude00\\ud83d\"", 1),
            ("#", 1),
            ("\"a\\\nb\" )", 2),
        ] {
            let result = parse_all(text, Notation::Edn);
            assert_eq!(result.map_err(|error| error.line), Err(line), "{text}");
        }
        for opening in ["[", "#_", "#tag ", "#{"] {
            assert!(parse_all(&opening.repeat(100_000), Notation::Edn).is_err(), "{opening}");
        }
    }
}
