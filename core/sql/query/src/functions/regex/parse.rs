//! Parses PostgreSQL's advanced regular expressions by recursive descent.
//!
//! ```text
//! alternatives = branch ("|" branch)*
//! branch       = piece*
//! piece        = constraint | atom quantifier?
//! atom         = "(" alternatives ")" | one character or class
//! ```
//!
//! A *constraint*, such as `^`, matches the empty string at certain places. The result is a tree of
//! `Node`s, which exists only to assign capture groups. Neighboring pieces between which no such
//! decision falls are therefore merged. For example, `ab*(c)d` becomes the sequence of `ab*`, the
//! group, and `d`.

use super::automaton::too_complex;
use super::tree::{Node, Preference, Quantifier};
use super::{Flags, Regex};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem::take;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::limits::{MAX_REGEX_BYTES, MAX_REGEX_PARTS};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Maps PostgreSQL's word constraints to the syntax of `regex-automata`.
const WORD_BOUNDARIES: [(&str, &str); 6] = [
    (r"\y", r"\b"),
    (r"\Y", r"\B"),
    (r"\m", r"\b{start}"),
    (r"\M", r"\b{end}"),
    ("[[:<:]]", r"\b{start}"),
    ("[[:>:]]", r"\b{end}"),
];

/// PostgreSQL's limit on the numbers in a bound such as `{2,5}`.
const MAX_REPETITIONS: usize = 255;

/// The state of parsing one pattern. `class` holds the methods for single characters.
pub(super) struct Parser<'p> {
    /// The unread part of the pattern.
    pub(super) rest: &'p str,
    pub(super) flags: Flags,
    /// See the field of the same name in `Regex`.
    pub(super) depends_on_locale: bool,
    group_count: usize,
    part_count: usize,
}

pub(super) fn invalid(reason: &str) -> SqlError {
    SqlError::new(
        SqlState::InvalidRegularExpression,
        format!("invalid regular expression: {reason}"),
    )
}

pub(super) fn parse(pattern: &str, flags: Flags) -> SqlResult<Regex> {
    if pattern.len() > MAX_REGEX_BYTES {
        return Err(too_complex());
    }
    let mut parser =
        Parser { rest: pattern, flags, depends_on_locale: false, group_count: 0, part_count: 0 };
    parser.parse_options()?;
    let root = if parser.flags.is_literal {
        Node::leaf(take(&mut parser.rest).chars().map(|ch| parser.literal(ch)).collect())
    } else {
        parser.parse_alternatives()?
    };
    if !parser.rest.is_empty() {
        return Err(invalid("parentheses () not balanced"));
    }
    Ok(Regex { root, group_count: parser.group_count, depends_on_locale: parser.depends_on_locale })
}

impl Parser<'_> {
    /// Consumes `prefix` if it comes next.
    pub(super) fn eat(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    pub(super) fn next_char(&mut self) -> Option<char> {
        let ch = self.rest.chars().next()?;
        self.rest = &self.rest[ch.len_utf8()..];
        Some(ch)
    }

    /// Parses the prefixes of a pattern: `***=` makes the rest literal, `***:` changes nothing, and
    /// `(?letters)` sets options.
    fn parse_options(&mut self) -> SqlResult<()> {
        if self.flags.is_literal || self.eat("***=") {
            self.flags.is_literal = true;
            return Ok(());
        }
        self.eat("***:");
        if let Some(options) =
            self.rest.strip_prefix("(?").filter(|options| options.starts_with(char::is_alphabetic))
        {
            let error = || invalid("invalid embedded option");
            let (letters, rest) = options.split_once(')').ok_or_else(error)?;
            self.rest = rest;
            for letter in letters.chars() {
                self.flags = self.flags.with(letter)?.ok_or_else(error)?;
            }
        }
        Ok(())
    }

    /// Skips `(?#…)` and, in the expanded syntax, white space and `#` comments.
    fn skip_comments(&mut self) {
        loop {
            if self.flags.is_expanded {
                self.rest = self.rest.trim_ascii_start();
            }
            let terminator = if self.eat("(?#") {
                ')'
            } else if self.flags.is_expanded && self.eat("#") {
                '\n'
            } else {
                return;
            };
            self.rest = self.rest.split_once(terminator).map_or("", |(_, rest)| rest);
        }
    }

    /// Bounds the depth of the tree and of the parser's recursion.
    fn count_part(&mut self) -> SqlResult<()> {
        self.part_count += 1;
        if self.part_count > MAX_REGEX_PARTS { Err(too_complex()) } else { Ok(()) }
    }

    fn parse_alternatives(&mut self) -> SqlResult<Node> {
        let mut branches = vec![self.parse_branch()?];
        while self.eat("|") {
            branches.push(self.parse_branch()?);
        }
        Ok(if branches.len() == 1 { branches.remove(0) } else { Node::any_of(branches) })
    }

    fn parse_branch(&mut self) -> SqlResult<Node> {
        let mut parts: Vec<Node> = Vec::new();
        // The latest run of pieces that count as one subexpression.
        let mut merged = Node::default();
        loop {
            self.skip_comments();
            if self.rest.is_empty() || self.rest.starts_with(['|', ')']) {
                // The tree leans to the right, so that earlier parts choose their text first.
                return Ok(parts.into_iter().rfold(merged, |rest, part| part.followed_by(rest)));
            }
            let piece = self.parse_piece()?;
            if merged.merges_with(&piece) {
                merged = merged.followed_by(piece);
            } else {
                self.count_part()?;
                parts.extend([take(&mut merged), piece]);
            }
        }
    }

    /// Parses a constraint, or an atom with its quantifier.
    fn parse_piece(&mut self) -> SqlResult<Node> {
        let (start, end) = if self.flags.anchors_lines { ("(?m:^)", "(?m:$)") } else { ("^", "$") };
        let anchors = [("^", start), ("$", end), (r"\A", "^"), (r"\Z", "$")];
        for (anchor, source) in anchors {
            if self.eat(anchor) {
                return Ok(Node::leaf(source.into()));
            }
        }
        for (boundary, source) in WORD_BOUNDARIES {
            if self.eat(boundary) {
                self.depends_on_locale = true;
                return Ok(Node::leaf(format!("(?-u:{source})")));
            }
        }
        if self.parse_quantifier()?.is_some() {
            return Err(invalid("quantifier operand invalid"));
        }
        let atom =
            if self.eat("(") { self.parse_group()? } else { Node::leaf(self.parse_class()?) };
        self.skip_comments();
        Ok(match self.parse_quantifier()? {
            Some(quantifier) => atom.repeated(quantifier),
            None => atom,
        })
    }

    /// Parses the rest of a group after `(`. Groups are numbered by their opening parentheses.
    fn parse_group(&mut self) -> SqlResult<Node> {
        if ["?=", "?!", "?<=", "?<!"].iter().any(|prefix| self.eat(prefix)) {
            return Err(unsupported("lookahead or lookbehind in a regular expression"));
        }
        self.count_part()?;
        let is_capturing = !self.eat("?:");
        self.group_count += usize::from(is_capturing);
        // The number is taken first, because nested groups advance the count.
        let group = self.group_count;
        let inner = self.parse_alternatives()?;
        if !self.eat(")") {
            return Err(invalid("parentheses () not balanced"));
        }
        Ok(if is_capturing { inner.captured(group) } else { inner })
    }

    /// Parses `*`, `+`, `?` or `{min,max}`, and the `?` that makes it prefer the shortest match.
    fn parse_quantifier(&mut self) -> SqlResult<Option<Quantifier>> {
        let spaced_bound = || unsupported("white space in a regular expression bound");
        // `bounds` is the text that would stand between the braces.
        let (bounds, rest) = match self.rest.as_bytes() {
            [b'*', ..] => ("0,", &self.rest[1..]),
            [b'+', ..] => ("1,", &self.rest[1..]),
            [b'?', ..] => ("0,1", &self.rest[1..]),
            [b'{', b'0'..=b'9', ..] => {
                self.rest[1..].split_once('}').ok_or_else(|| invalid("braces {} not balanced"))?
            }
            [b'{', next, ..] if self.flags.is_expanded && next.is_ascii_whitespace() => {
                return Err(spaced_bound());
            }
            _ => return Ok(None),
        };
        self.rest = rest;
        if self.flags.is_expanded && bounds.contains(char::is_whitespace) {
            return Err(spaced_bound());
        }
        // `str::parse` would also accept a plus sign.
        if bounds.contains('+') {
            return Err(invalid("invalid repetition count(s)"));
        }
        let parse_count = |digits: &str, min| {
            let count = digits.parse().ok().filter(|count| (min..=MAX_REPETITIONS).contains(count));
            count.ok_or_else(|| invalid("invalid repetition count(s)"))
        };
        let (min, max) = bounds.split_once(',').unwrap_or((bounds, bounds));
        let min: usize = parse_count(min, 0)?;
        let max = if max.is_empty() { None } else { Some(parse_count(max, min)?) };
        let preference = if self.eat("?") { Preference::Shortest } else { Preference::Longest };
        // An exact count such as `{2}` has no preference of its own.
        Ok(Some(Quantifier { min, max, preference: bounds.contains(',').then_some(preference) }))
    }
}
