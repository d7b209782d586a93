//! Translates the atoms that match one character into the syntax of `regex-automata`.
//!
//! Those atoms are `.`, a literal character, an escape such as `\d`, and a bracket expression. The
//! two syntaxes escape different characters, so each literal becomes a range of code points. If
//! case is ignored, the other cases are listed too: `a` then becomes `[\x{61}-\x{61}A]`.

use super::automaton::too_complex;
use super::parse::{Parser, invalid};
use crate::functions::{to_lower, to_upper};
use alloc::format;
use alloc::string::String;
use core::ops::RangeInclusive;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::unsupported;

/// Unicode white space, without the no-break spaces.
const SPACES: &str = r"\t-\r \u1680\u2000-\u2006\u2008-\u200a\u2028\u2029\u205f\u3000";
/// The widest range whose case variants are enumerated.
const MAX_FOLDED_RANGE: u32 = 0x6000;

const OCTAL: u32 = 8;
const HEXADECIMAL: u32 = 16;

/// One item of a bracket expression, or an atom outside brackets.
enum Member {
    Char(char),
    /// A set of characters, already translated.
    Class(String),
}

fn escaped(ch: char) -> String {
    format!("\\x{{{:x}}}", u32::from(ch))
}

impl Parser<'_> {
    /// Parses any atom that matches one character.
    pub(super) fn parse_class(&mut self) -> SqlResult<String> {
        if self.eat(".") {
            return Ok(if self.flags.stops_at_newline { "." } else { "(?s:.)" }.into());
        }
        if self.eat("[") {
            return self.parse_brackets();
        }
        Ok(match self.parse_member()? {
            Member::Char(ch) => self.literal(ch),
            Member::Class(source) => source,
        })
    }

    pub(super) fn literal(&self, ch: char) -> String {
        self.range(ch, ch)
    }

    /// Translates `first-last`, adding the case variants outside the range if case is ignored.
    fn range(&self, first: char, last: char) -> String {
        let mut variants = String::new();
        if self.flags.ignores_case {
            let both_cases = (first..=last).flat_map(|ch| [to_lower(ch), to_upper(ch)]);
            variants.extend(both_cases.filter(|ch| !(first..=last).contains(ch)));
        }
        format!("[{}-{}{variants}]", escaped(first), escaped(last))
    }

    /// Parses the rest of a bracket expression after `[`.
    fn parse_brackets(&mut self) -> SqlResult<String> {
        let negation = if !self.eat("^") {
            ""
        } else if self.flags.stops_at_newline {
            r"^\n"
        } else {
            "^"
        };
        // The first member is read without looking for the end, because a `]` there is literal.
        let mut members = self.parse_range()?;
        while !self.eat("]") {
            if self.at_range_dash() {
                return Err(invalid("invalid character range"));
            }
            members += &self.parse_range()?;
        }
        Ok(format!("[{negation}{members}]"))
    }

    /// Whether a dash follows that forms a range. One before the closing bracket is literal.
    fn at_range_dash(&self) -> bool {
        self.rest.starts_with('-') && !self.rest.starts_with("-]")
    }

    /// Parses a range such as `a-z`, or else a single member.
    fn parse_range(&mut self) -> SqlResult<String> {
        let first = match self.parse_member()? {
            Member::Class(source) => return Ok(source),
            Member::Char(ch) if self.at_range_dash() && self.eat("-") => ch,
            Member::Char(ch) => return Ok(self.literal(ch)),
        };
        let last = match self.parse_member()? {
            Member::Char(last) if first <= last => last,
            _ => return Err(invalid("invalid character range")),
        };
        if self.flags.ignores_case && u32::from(last) - u32::from(first) > MAX_FOLDED_RANGE {
            return Err(too_complex());
        }
        Ok(self.range(first, last))
    }

    fn parse_member(&mut self) -> SqlResult<Member> {
        let unbalanced = || invalid("brackets [] not balanced");
        if self.eat("[.") || self.eat("[=") {
            return Err(unsupported("a collating element in a regular expression"));
        }
        if self.eat("[:") {
            let (name, rest) = self.rest.split_once(":]").ok_or_else(unbalanced)?;
            self.rest = rest;
            return self.named_class(name, /* is_negated */ false);
        }
        match self.next_char().ok_or_else(unbalanced)? {
            '\\' => self.parse_escape(),
            ch => Ok(Member::Char(ch)),
        }
    }

    /// Translates a POSIX class such as `[:alpha:]`.
    fn named_class(&mut self, name: &str, is_negated: bool) -> SqlResult<Member> {
        let members = match name {
            "space" => SPACES.into(),
            "digit" | "xdigit" | "ascii" | "blank" => format!("[:{name}:]"),
            "lower" | "upper" if self.flags.ignores_case => {
                return self.named_class("alpha", is_negated);
            }
            "alnum" | "alpha" | "cntrl" | "graph" | "lower" | "print" | "punct" | "upper"
            | "word" => {
                self.depends_on_locale = true;
                format!("[:{name}:]")
            }
            _ => return Err(invalid("invalid character class")),
        };
        Ok(Member::Class(format!("[{}{members}]", if is_negated { "^" } else { "" })))
    }

    /// Parses the rest of an escape after the backslash.
    fn parse_escape(&mut self) -> SqlResult<Member> {
        let error = || invalid("invalid escape \\ sequence");
        let letter = self.next_char().ok_or_else(error)?;
        Ok(Member::Char(match letter {
            'd' | 'D' => return self.named_class("digit", letter == 'D'),
            's' | 'S' => return self.named_class("space", letter == 'S'),
            'w' | 'W' => return self.named_class("word", letter == 'W'),
            '1'..='9' => return Err(unsupported("a back reference in a regular expression")),
            'a' => '\x07',
            'b' => '\x08',
            'B' => '\\',
            'e' => '\x1b',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            // A control character, such as `\cA`.
            'c' => char::from(self.next_char().ok_or_else(error)? as u8 & 0x1f),
            '0' => self.parse_code(OCTAL, 1..=2).unwrap_or('\0'),
            'x' => self.parse_code(HEXADECIMAL, 1..=255).ok_or_else(error)?,
            'u' => self.parse_code(HEXADECIMAL, 4..=4).ok_or_else(error)?,
            'U' => self.parse_code(HEXADECIMAL, 8..=8).ok_or_else(error)?,
            _ if letter.is_ascii_alphabetic() => return Err(error()),
            _ => letter,
        }))
    }

    /// Parses a code point that is written with an allowed number of digits.
    fn parse_code(&mut self, radix: u32, digit_count: RangeInclusive<usize>) -> Option<char> {
        let (min_digits, max_digits) = digit_count.into_inner();
        let length = self.rest.chars().take(max_digits).take_while(|ch| ch.is_digit(radix)).count();
        let (digits, rest) = self.rest.split_at(length);
        self.rest = rest;
        if length < min_digits {
            return None;
        }
        char::from_u32(u32::from_str_radix(digits, radix).ok()?)
    }
}
