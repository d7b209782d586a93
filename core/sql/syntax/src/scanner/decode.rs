//! Computes the value that a string literal or a quoted name spells.
//!
//! The scanner has only measured the token, so its quotes are known to be balanced. Decoding
//! removes them, joins the parts of a string that continues on later lines, and expands the escapes
//! that its prefix and the syntax allow. For example, `'it''s'` and `E'it\'s'` both give `it's`.

use super::escapes::{expand_backslashes, expand_mysql, expand_unicode};
use super::measure::{continuation, dollar_tag, quoted};
use super::{Class, Syntax, Token, scan};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, valid_text};

/// Iterates over the quoted parts of a literal, without their quotes. Only a string that continues
/// on later lines has more than one.
struct Parts<'t> {
    /// The text from the next opening quote, or after the last part.
    rest: &'t str,
    /// Whether a backslash can escape a quote.
    has_escapes: bool,
    is_finished: bool,
}

impl<'t> Iterator for Parts<'t> {
    type Item = &'t str;

    fn next(&mut self) -> Option<&'t str> {
        if self.is_finished {
            return None;
        }
        let (part, rest) = self.rest.split_at(quoted(self.rest.as_bytes(), self.has_escapes)?);
        let gap = continuation(rest.as_bytes());
        self.is_finished = gap.is_none();
        self.rest = &rest[gap.unwrap_or(0)..];
        Some(&part[1..part.len() - 1])
    }
}

impl Parts<'_> {
    /// Concatenates the parts, and replaces each doubled quote with a single one.
    fn join(&mut self, quote: char) -> String {
        let mut joined = String::new();
        for mut part in self {
            while let Some((before, after)) = part.split_once(quote) {
                joined += before;
                joined.push(quote);
                part = after.trim_prefix(quote);
            }
            joined += part;
        }
        joined
    }
}

impl<'t> Token<'t> {
    /// The letters before the opening quote of a literal, such as `E`, `x` or `U&`.
    #[must_use]
    pub fn prefix(&self) -> &'t str {
        let is_prefix = |ch: char| ch.is_ascii_alphabetic() || ch == '&';
        &self.text[..self.text.len() - self.text.trim_start_matches(is_prefix).len()]
    }

    /// The content of a string or quoted name that was scanned with `syntax`, or else the token's
    /// text. Fails on an escape that denotes no character.
    pub fn decode(&self, syntax: Syntax) -> SqlResult<String> {
        if !matches!(self.class, Class::Text | Class::QuotedName) {
            return Ok(self.text.into());
        }
        if let Some(tag) = dollar_tag(self.text) {
            return Ok(self.text[tag.len()..self.text.len() - tag.len()].into());
        }
        let prefix = self.prefix();
        let rest = &self.text[prefix.len()..];
        let quote = if rest.starts_with('[') { ']' } else { char::from(rest.as_bytes()[0]) };
        let is_mysql_string = syntax == Syntax::MySql && self.class == Class::Text;
        let is_escape_string = matches!(prefix, "e" | "E");
        let has_escapes = is_mysql_string || is_escape_string;
        let mut parts = Parts { rest, has_escapes, is_finished: false };
        if is_escape_string {
            // An escape ends with its part, but the bytes of one character may span several.
            let mut bytes = Vec::new();
            parts.try_for_each(|part| expand_backslashes(part, &mut bytes))?;
            valid_text(&bytes).map(String::from)
        } else if is_mysql_string {
            Ok(parts.map(|part| expand_mysql(part, quote)).collect())
        } else if prefix.ends_with('&') {
            let content = parts.join(quote);
            // The prefix is `U&`. Only `UESCAPE 'c'` can follow the last part, and the second token
            // of that clause gives the escape character.
            let escape = scan(parts.rest).nth(1).map(|literal| literal.value(syntax));
            expand_unicode(&content, escape.as_deref().unwrap_or("\\"))
        } else {
            Ok(parts.join(quote))
        }
    }

    /// Like [`Self::decode`], for readers that cannot refuse their input. A malformed literal
    /// stands for its source text, and `x'01'` for the bytes `\x01`.
    #[must_use]
    pub fn value(&self, syntax: Syntax) -> String {
        match self.decode(syntax) {
            Ok(digits) if self.class == Class::Text && matches!(self.prefix(), "x" | "X") => {
                format!("\\x{digits}")
            }
            // No text value can contain NUL, which MySQL writes in binary strings.
            Ok(text) if text.contains('\0') => text.replace('\0', "\u{fffd}"),
            Ok(text) => text,
            Err(_) => self.text.into(),
        }
    }
}
