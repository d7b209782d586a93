//! Parsing primitives over the tokens of one scenario statement.
//!
//! The runtime and the labs parse their statements by recursive descent with a [`Reader`]. Each
//! method consumes one kind of value. If it finds something else, it records a diagnostic that
//! points at the token and returns [`ErrorReported`], so a grammar needs only `?` to handle errors.
//!
//! For example, `latency 5ms` is parsed by `reader.accept("latency")` and
//! `reader.duration("a latency")?`. Given `latency soon`, the second call reports "expected a
//! latency such as `150ms`, found `soon`".

use super::Diagnostic;
use super::keyword::KeywordDoc;
use super::quantity::{Quantity, QuantityRange, Unit, is_unit, parse_quantity, unknown_unit_hint};
use super::spelling::nearest;
use super::token::{Line, Span, Token, TokenKind};
use crate::{DelayDistribution, Duration};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;

/// A diagnostic has been recorded and the statement is skipped.
#[derive(Clone, Copy, Debug)]
pub struct ErrorReported;

/// Spelling suggestions stop after this many diagnostics.
const MAX_DIAGNOSTICS_WITH_SUGGESTIONS: usize = 50;
/// Maximum number of alternatives listed for an unknown keyword.
const MAX_LISTED_KEYWORDS: usize = 12;

/// The result of parsing. The details of an error are in the reader's list of diagnostics.
pub type ParseResult<T> = Result<T, ErrorReported>;

/// A cursor over the tokens of a statement.
///
/// Every `expected` argument is a noun phrase for error messages, such as "a shard count".
#[derive(Debug)]
pub struct Reader<'l, 't> {
    line: &'l Line<'t>,
    position: usize,
    /// Token positions of the most recent list read by `names`. See `misspelled_keyword`.
    last_names: Range<usize>,
    diagnostics: &'l mut Vec<Diagnostic>,
}

impl<'l, 't> Reader<'l, 't> {
    pub fn new(line: &'l Line<'t>, diagnostics: &'l mut Vec<Diagnostic>) -> Self {
        Self { line, position: 0, last_names: 0..0, diagnostics }
    }

    #[must_use]
    pub fn line(&self) -> &'l Line<'t> {
        self.line
    }

    /// How many tokens have been read.
    #[must_use]
    pub fn position(&self) -> usize {
        self.position
    }

    #[must_use]
    pub fn peek(&self) -> Option<Token<'t>> {
        self.line.tokens.get(self.position).copied()
    }

    #[must_use]
    pub fn peek_second(&self) -> Option<Token<'t>> {
        self.line.tokens.get(self.position + 1).copied()
    }

    /// The last token read.
    fn previous(&self) -> Option<Token<'t>> {
        self.line.tokens.get(self.position.checked_sub(1)?).copied()
    }

    /// The raw text of the next token; empty at the end.
    #[must_use]
    pub fn peek_text(&self) -> &'t str {
        self.peek().map_or("", |token| token.raw)
    }

    pub fn next_token(&mut self) -> Option<Token<'t>> {
        let token = self.peek()?;
        self.position += 1;
        Some(token)
    }

    /// Consumes the next token if it is unquoted and equals `raw`.
    pub fn accept(&mut self, raw: &str) -> bool {
        let found =
            self.peek().is_some_and(|token| token.raw == raw && token.kind != TokenKind::Quoted);
        self.position += usize::from(found);
        found
    }

    /// Byte range of the last token read, or of the statement if none was.
    #[must_use]
    pub fn span(&self) -> Span {
        match self.previous() {
            Some(token) => token.span(),
            None => self.statement_span(),
        }
    }

    /// Byte range of the whole statement, without its comment.
    #[must_use]
    pub fn statement_span(&self) -> Span {
        let start = self.line.tokens.first().map_or(self.line.start, |token| token.start);
        let end = self.line.tokens.last().map_or(start, Token::end);
        // `verbatim_end` covers the untokenized text of a `title` or `summary` statement.
        Span { start, end: end.max(self.line.verbatim_end) }
    }

    /// Reports an error. `suggestion` is text that could replace the span.
    pub fn error_at(&mut self, span: Span, message: String, suggestion: Option<&str>) {
        let Span { start, end } = span;
        self.diagnostics.push(Diagnostic {
            line: self.line.number,
            start,
            end,
            message,
            suggestion: suggestion.map(ToString::to_string),
            is_warning: false,
        });
    }

    /// Reports a warning at the last token read.
    pub fn warn(&mut self, message: String) {
        let Span { start, end } = self.span();
        self.diagnostics.push(Diagnostic {
            line: self.line.number,
            start,
            end,
            message,
            suggestion: None,
            is_warning: true,
        });
    }

    /// Reports an error at the last token read.
    pub fn fail<T>(&mut self, message: String) -> ParseResult<T> {
        let span = self.span();
        self.error_at(span, message, /* suggestion */ None);
        Err(ErrorReported)
    }

    /// Rejects the last token read with "expected X, found Y".
    pub fn expected<T>(&mut self, expected: &str) -> ParseResult<T> {
        match self.line().tokens[..self.position] {
            // A separate unit, as in `150 %`, makes sense only together with its number.
            [.., number, unit] if is_number(number) && is_unit(unit.raw) => {
                self.fail(format!("expected {expected}, found `{} {}`", number.raw, unit.raw))
            }
            [.., token] => self.fail(format!("expected {expected}, found `{}`", token.raw)),
            [] => self.fail_at_end_of_line(expected),
        }
    }

    /// Rejects the next token, or the end of the line, with "expected X, found Y".
    pub fn expected_next<T>(&mut self, expected: &str) -> ParseResult<T> {
        match self.next_token() {
            Some(_) => self.expected(expected),
            None => self.fail_at_end_of_line(expected),
        }
    }

    /// Reports an unknown keyword and suggests the closest one. `kind` is a noun such as "event".
    pub fn fail_unknown_keyword<T>(
        &mut self,
        kind: &str,
        token: Token<'_>,
        keywords: &[KeywordDoc],
    ) -> ParseResult<T> {
        let suggestion = self.suggest(token.raw, keywords);
        let message = match suggestion {
            Some(word) => {
                format!("unknown {kind} `{}`; did you mean `{word}`?", token.raw)
            }
            None => {
                let examples: Vec<&str> =
                    keywords.iter().map(|doc| doc.keyword).take(MAX_LISTED_KEYWORDS).collect();
                format!("unknown {kind} `{}`; expected one of: {}", token.raw, examples.join(", "))
            }
        };
        self.error_at(token.span(), message, suggestion);
        Err(ErrorReported)
    }

    /// The keyword that `word` most likely misspells.
    pub fn suggest(&self, word: &str, keywords: &[KeywordDoc]) -> Option<&'static str> {
        self.suggest_among(word, keywords.iter().map(|doc| doc.keyword))
    }

    /// Gives up after many diagnostics, to bound the time spent on text that is not a scenario.
    fn suggest_among<'w>(
        &self,
        word: &str,
        candidates: impl Iterator<Item = &'w str>,
    ) -> Option<&'w str> {
        if self.diagnostics.len() >= MAX_DIAGNOSTICS_WITH_SUGGESTIONS {
            return None;
        }
        nearest(word, candidates)
    }

    /// Rejects the last token, listing the alternatives and suggesting the closest.
    pub fn fail_not_one_of<T>(&mut self, word: &str, keywords: &[&str]) -> ParseResult<T> {
        let suggestion = self.suggest_among(word, keywords.iter().copied());
        let mut message = format!("expected one of `{}`, found `{word}`", keywords.join("`, `"));
        if let Some(suggestion) = suggestion {
            message += &format!("; did you mean `{suggestion}`?");
        }
        let span = self.span();
        self.error_at(span, message, suggestion);
        Err(ErrorReported)
    }

    /// Reads one of `keywords`.
    pub fn one_of(&mut self, keywords: &[&str]) -> ParseResult<&'t str> {
        if let Some(token) = self.peek().filter(|token| keywords.contains(&token.raw)) {
            self.position += 1;
            return Ok(token.raw);
        }
        match self.misspelled_keyword(keywords).or_else(|| self.next_token()) {
            Some(token) => self.fail_not_one_of(token.raw, keywords),
            None => self.fail_at_end_of_line(&format!("one of `{}`", keywords.join("`, `"))),
        }
    }

    /// The last token read, if it was probably meant to be one of `keywords`.
    ///
    /// In `n1 latncy 5ms`, `names` has already consumed the misspelled keyword as a node name, and
    /// the error should point at it rather than at `5ms`.
    fn misspelled_keyword(&self, keywords: &[&str]) -> Option<Token<'t>> {
        let previous = self.previous().filter(|token| token.kind == TokenKind::Word)?;
        let precedes_value_or_end = self.peek().is_none_or(is_value);
        let looks_like_node_name =
            previous.raw.ends_with(|character: char| character.is_ascii_digit());
        if !precedes_value_or_end || looks_like_node_name {
            return None;
        }
        let is_last_of_several_names =
            self.last_names.end == self.position && self.last_names.len() > 1;
        let is_suspect =
            is_last_of_several_names || nearest(previous.raw, keywords.iter().copied()).is_some();
        is_suspect.then_some(previous)
    }

    /// Reads an unquoted word.
    pub fn word(&mut self, expected: &str) -> ParseResult<&'t str> {
        match self.next_token() {
            Some(token) if token.kind == TokenKind::Word => Ok(token.raw),
            Some(_) => self.expected(expected),
            None => self.fail_at_end_of_line(expected),
        }
    }

    /// Reads a word or a quoted string.
    pub fn text(&mut self, expected: &str) -> ParseResult<&'t str> {
        match self.next_token() {
            Some(token) if token.kind != TokenKind::Punct => Ok(token.unquoted()),
            Some(_) => self.expected(expected),
            None => self.fail_at_end_of_line(expected),
        }
    }

    fn fail_at_end_of_line<T>(&mut self, expected: &str) -> ParseResult<T> {
        let end = self.statement_span().end;
        let start = self.line.tokens.last().map_or(self.line.start, |token| token.start);
        self.error_at(
            Span { start, end },
            format!("expected {expected}, found end of line"),
            /* suggestion */ None,
        );
        Err(ErrorReported)
    }

    /// Reads a quantity; the unit may be a separate token.
    pub fn quantity(&mut self, expected: &str) -> ParseResult<Quantity> {
        let word = self.word(expected)?;
        let unit_token =
            self.peek().filter(|token| token.kind == TokenKind::Word && is_unit(token.raw));
        let parsed = match unit_token {
            Some(unit) if word.ends_with(|character: char| character.is_ascii_digit()) => {
                self.position += 1;
                parse_quantity(&format!("{word}{}", unit.raw))
            }
            _ => parse_quantity(word),
        };
        match parsed {
            Some(quantity) => Ok(quantity),
            None => {
                // Detect swapped tokens, such as `nodes 5` for `5 nodes`.
                let following_count = self.peek().filter(|token| {
                    token.raw.parse::<u64>().is_ok() && word.chars().all(char::is_alphabetic)
                });
                let hint = if let Some(count) = following_count {
                    format!("; did you mean `{} {word}`?", count.raw)
                } else if let Some(units) = unknown_unit_hint(word) {
                    format!("; {units}")
                } else {
                    String::new()
                };
                self.fail(format!("expected {expected}, found `{word}`{hint}"))
            }
        }
    }

    /// Reads a non-negative quantity in millionths of its base unit, such as microseconds for time.
    pub fn quantity_millionths(&mut self, expected: &str, unit: Unit) -> ParseResult<u64> {
        let quantity = self.quantity(expected)?;
        if quantity.unit == unit
            && let Ok(millionths) = u64::try_from(quantity.millionths)
        {
            return Ok(millionths);
        }
        self.expected(expected)
    }

    pub fn duration(&mut self, expected: &str) -> ParseResult<Duration> {
        self.quantity_millionths(&format!("{expected} such as `150ms`"), Unit::Time).map(Duration)
    }

    /// Reads a duration of at least 1ms. A timer that repeats more often would stall the
    /// simulation.
    pub fn interval(&mut self, description: &str) -> ParseResult<Duration> {
        match self.duration(description)? {
            interval if interval < Duration::millis(1) => {
                self.expected(&format!("{description} of at least 1ms"))
            }
            interval => Ok(interval),
        }
    }

    /// Reads a fraction of at most 100%, in millionths.
    pub fn fraction(&mut self, expected: &str) -> ParseResult<u32> {
        match self.quantity_millionths(&format!("{expected} such as `5%`"), Unit::Fraction)? {
            fraction @ 0..=1_000_000 => Ok(fraction as u32),
            _ => self.expected(&format!("{expected} from 0% to 100%")),
        }
    }

    /// Reads an integer in `low..=high`.
    pub fn count(&mut self, expected: &str, low: u64, high: u64) -> ParseResult<u64> {
        let millionths = self.quantity_millionths(expected, Unit::Unitless)?;
        let count = millionths / 1_000_000;
        if !millionths.is_multiple_of(1_000_000) || !(low..=high).contains(&count) {
            return self.expected(&format!("{expected} from {low} to {high}"));
        }
        Ok(count)
    }

    /// Reads a size of at most `high` bytes.
    pub fn bytes(&mut self, expected: &str, high: u64) -> ParseResult<u64> {
        let quantity = self.quantity(expected)?;
        let is_size = matches!(quantity.unit, Unit::Bytes | Unit::Unitless);
        match u64::try_from(quantity.millionths).map(|millionths| millionths / 1_000_000) {
            Ok(bytes) if is_size && bytes <= high => Ok(bytes),
            _ => self.expected(&format!("{expected} such as `1kB` (at most {high} bytes)")),
        }
    }

    /// Reads a nonzero rate in bytes per second.
    pub fn byte_rate(&mut self, expected: &str) -> ParseResult<u64> {
        let description = format!("{expected} such as `20MB/s`");
        match self.quantity_millionths(&description, Unit::ByteRate)? / 1_000_000 {
            0 => self.expected(&format!("{expected} of at least `1B/s`")),
            rate => Ok(rate),
        }
    }

    /// Reads a delay distribution: `5ms`, `1ms..3ms`, `normal 10ms 2ms`, `longtail 10ms p99 80ms`.
    /// The optional keyword `uniform` may precede the first two forms.
    pub fn distribution(&mut self, expected: &str) -> ParseResult<DelayDistribution> {
        match self.peek_text() {
            "normal" => {
                self.position += 1;
                let mean = self.duration("a mean")?;
                let std_dev = self.duration("a standard deviation")?;
                Ok(DelayDistribution::Normal { mean, std_dev })
            }
            "longtail" => {
                self.position += 1;
                let median = self.duration("a median")?;
                self.accept("p99");
                let p99 = self.duration("a 99th percentile")?;
                if p99 < median {
                    return self.expected("a 99th percentile of at least the median");
                }
                Ok(DelayDistribution::LogNormal { median, p99 })
            }
            "uniform" => {
                self.position += 1;
                if matches!(self.peek_text(), "normal" | "longtail" | "uniform") {
                    return self.expected_next("a range such as `1ms..3ms`");
                }
                self.distribution(expected)
            }
            text if text.contains("..") => {
                let word = self.word(expected)?;
                match parse_range(word) {
                    Some(QuantityRange { low, high })
                        if low.unit == Unit::Time && low.millionths >= 0 =>
                    {
                        Ok(DelayDistribution::Uniform {
                            low: Duration(low.millionths as u64),
                            high: Duration(high.millionths as u64),
                        })
                    }
                    _ => self.expected(&format!("{expected} such as `1ms..3ms`")),
                }
            }
            _ => Ok(DelayDistribution::Constant(self.duration(expected)?)),
        }
    }

    /// Reads a non-empty list of names, up to a number, a non-word token or an option keyword.
    pub fn names(&mut self, expected: &str) -> ParseResult<Vec<String>> {
        self.names_until(expected, &[])
    }

    /// Like [`Self::names`], but also stops at `options`, which remain valid names elsewhere.
    pub fn names_until(&mut self, expected: &str, options: &[&str]) -> ParseResult<Vec<String>> {
        let mut names = Vec::new();
        while let Some(token) = self.peek() {
            if token.kind != TokenKind::Word || is_number(token) {
                break;
            }
            // `slow` may name a group of nodes; it is a keyword only in `slow 10x` or `slow none`.
            let is_slow_keyword = token.raw == "slow" && self.peek_second().is_some_and(is_value);
            let is_option = NAME_TERMINATORS.contains(&token.raw)
                || options.contains(&token.raw)
                || is_slow_keyword;
            // The list cannot be empty, so its first word is a name even if it spells an option.
            if is_option && !names.is_empty() {
                break;
            }
            self.position += 1;
            names.push(String::from(token.raw));
        }
        self.last_names = self.position - names.len()..self.position;
        if names.is_empty() { self.expected_next(expected) } else { Ok(names) }
    }

    /// Reports an error if tokens remain.
    pub fn finish(&mut self) {
        if let Some(token) = self.peek() {
            let word = token.raw.trim_matches('"');
            let message = format!("expected end of line, found `{word}`");
            self.error_at(token.span(), message, /* suggestion */ None);
        }
    }
}

/// Whether `token` is a quantity such as `5ms`, or a factor such as `10x`.
fn is_number(token: Token<'_>) -> bool {
    parse_quantity(token.raw.trim_end_matches('x')).is_some()
}

/// Whether `token` can be the value of an option.
fn is_value(token: Token<'_>) -> bool {
    token.raw == "none" || is_number(token)
}

/// Options of network, clock, disk and node statements. Each ends a preceding list of node names.
const NAME_TERMINATORS: [&str; 24] = [
    "none",
    "learner",
    "learners",
    "latency",
    "bandwidth",
    "loss",
    "duplicate",
    "reorder",
    "drift",
    "skew",
    "write",
    "sync",
    "lie", // `lie` and `honest` say whether fsync acknowledges data that is not yet durable.
    "honest",
    "depth",
    "grouped", // Legacy alias of `group-commit`.
    "single",
    "size",
    "full",
    "fails",
    "message",
    "entry",
    "card", // Legacy alias of `nic`.
    "weight",
];

/// Parses `low..high` into its two bounds. A unitless lower bound inherits the unit of the upper
/// bound, as in `1..3ms`. Returns `None` if the dimensions differ or the bounds are out of order.
#[must_use]
pub fn parse_range(word: &str) -> Option<QuantityRange> {
    let (low, high) = word.split_once("..")?;
    let high_quantity = parse_quantity(high)?;
    let mut low_quantity = parse_quantity(low)?;
    if low_quantity.unit == Unit::Unitless && high_quantity.unit != Unit::Unitless {
        let unit = high.trim_start_matches(|character: char| {
            character.is_ascii_digit() || ".-_".contains(character)
        });
        low_quantity = parse_quantity(&format!("{low}{unit}"))?;
    }
    let is_valid = low_quantity.unit == high_quantity.unit
        && low_quantity.millionths <= high_quantity.millionths;
    is_valid.then_some(QuantityRange { low: low_quantity, high: high_quantity })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tokenize;

    #[test]
    fn longtail_rejects_a_99th_percentile_below_the_median() {
        let is_accepted = |text: &str| {
            Reader::new(&tokenize(text)[0], &mut Vec::new()).distribution("a latency").is_ok()
        };
        assert!(is_accepted("longtail 10ms p99 10ms"));
        assert!(!is_accepted("longtail 10ms p99 1ms"));
    }

    #[test]
    fn uniform_rejects_the_name_of_a_distribution() {
        let is_accepted = |text: &str| {
            Reader::new(&tokenize(text)[0], &mut Vec::new()).distribution("a latency").is_ok()
        };
        assert!(is_accepted("uniform 1ms..3ms"));
        assert!(!is_accepted("uniform normal 10ms 2ms"));
        assert!(!is_accepted("uniform uniform 1ms..3ms"));
    }

    #[test]
    fn a_negative_size_is_rejected_and_quoted_with_its_separate_unit() {
        let mut diagnostics = Vec::new();
        let size = Reader::new(&tokenize("-0.5 B")[0], &mut diagnostics).bytes("a size", 100);
        assert!(size.is_err());
        assert!(diagnostics[0].message.ends_with("found `-0.5 B`"));
    }
}
