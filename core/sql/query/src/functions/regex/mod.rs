//! PostgreSQL's regular expressions, without back references and lookaround.
//!
//! PostgreSQL chooses among possible matches by length, whereas Perl and Rust's libraries take the
//! first alternative that succeeds. We therefore use `regex-automata` only to compile automata, and
//! match in three steps:
//!
//! 1. `parse` and `class` translate the pattern into a tree, each node of which has an automaton.
//! 2. `automaton` runs the root's automaton to find the leftmost match, and its longest or shortest
//!    end.
//! 3. If a function needs the capture groups, `tree` divides that match among the nodes.
//!
//! For example, `(a|ab)(b*)` matches all of `abb`. The first group then takes `ab`, the longest
//! text that lets the rest match, where Perl would give it `a`.

mod automaton;
mod builtins;
mod class;
mod parse;
mod similar;
mod tree;

pub(super) use builtins::BUILTINS;

use super::invalid_parameter;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use automaton::{Haystack, Matches, Search};
use core::cell::{Cell, RefCell};
use core::ops::Range;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::unsupported;
use tree::{Captures, Node};

const CACHE_CAPACITY: usize = 16;

/// The options of a pattern, from a flags argument or from a prefix such as `(?i)`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Flags {
    ignores_case: bool,
    /// `.` and negated bracket expressions do not match a newline.
    stops_at_newline: bool,
    /// `^` and `$` also match at a newline.
    anchors_lines: bool,
    /// White space and `#` comments are ignored.
    is_expanded: bool,
    /// The pattern is plain text, in which no character is special.
    is_literal: bool,
}

impl Flags {
    fn parse(letters: &str) -> SqlResult<Self> {
        letters.chars().try_fold(Self::default(), |flags, letter| {
            let error =
                || invalid_parameter(format!("invalid regular expression option: \"{letter}\""));
            flags.with(letter)?.ok_or_else(error)
        })
    }

    /// Applies one option letter, or returns `None` if `letter` is not an option.
    fn with(mut self, letter: char) -> SqlResult<Option<Self>> {
        match letter {
            'i' | 'c' => self.ignores_case = letter == 'i',
            'x' | 't' => self.is_expanded = letter == 'x',
            'q' => self.is_literal = true,
            // Newlines are special everywhere (`m`, `n`), nowhere (`s`), only for `.` and brackets
            // (`p`), or only for anchors (`w`).
            'm' | 'n' | 'p' | 's' | 'w' => {
                self.stops_at_newline = !matches!(letter, 's' | 'w');
                self.anchors_lines = !matches!(letter, 's' | 'p');
            }
            'b' | 'e' => {
                return Err(unsupported(format_args!("regular expression option \"{letter}\"")));
            }
            _ => return Ok(None),
        }
        Ok(Some(self))
    }
}

/// A compiled pattern.
#[derive(Debug)]
struct Regex {
    root: Node,
    group_count: usize,
    /// The pattern has a class such as `\w`, whose members beyond ASCII the locale defines.
    depends_on_locale: bool,
}

#[derive(Clone, Debug)]
struct CacheEntry {
    pattern: String,
    flags: Flags,
    regex: Rc<Regex>,
}

/// The most recently compiled patterns, newest first. It spares compiling a pattern for each row.
#[derive(Clone, Debug, Default)]
pub struct RegexCache(RefCell<Vec<CacheEntry>>);

impl RegexCache {
    fn compile(&self, pattern: &str, flags: Flags) -> SqlResult<Rc<Regex>> {
        let mut entries = self.0.borrow_mut();
        if let Some(entry) =
            entries.iter().find(|entry| entry.pattern == pattern && entry.flags == flags)
        {
            return Ok(Rc::clone(&entry.regex));
        }
        let regex = Rc::new(parse::parse(pattern, flags)?);
        entries.truncate(CACHE_CAPACITY - 1);
        entries.insert(0, CacheEntry { pattern: pattern.into(), flags, regex: Rc::clone(&regex) });
        Ok(regex)
    }
}

/// Finds successive matches that do not overlap.
struct Matcher<'t> {
    regex: Rc<Regex>,
    haystack: Haystack<'t>,
    /// The byte offset of the next search, which may be inside a character or past the end.
    pos: usize,
}

impl<'t> Matcher<'t> {
    fn new(regex: Rc<Regex>, text: &'t str) -> SqlResult<Self> {
        if regex.depends_on_locale && !text.is_ascii() {
            return Err(unsupported(
                "matching \\w, \\y or [:alpha:] and the like on non-ASCII text",
            )
            .hint("list the characters instead, as in [a-zA-Z0-9_]"));
        }
        Ok(Self { regex, haystack: Haystack { text, steps: Cell::new(0) }, pos: 0 })
    }

    /// Starts at a character position, counted from 1.
    fn starting_at(self, position: usize) -> Self {
        let text = self.haystack.text;
        let mut offsets = text.char_indices().map(|(pos, _)| pos).chain([text.len()]);
        Self { pos: offsets.nth(position - 1).unwrap_or(text.len() + 1), ..self }
    }

    /// The byte range of the next match.
    fn next_match(&mut self) -> SqlResult<Option<Range<usize>>> {
        let root = &self.regex.root;
        let search =
            if root.prefers_shortest() { Search::LeftmostShortest } else { Search::Leftmost };
        let rest = self.pos..self.haystack.text.len();
        let found = root.automaton.search(&self.haystack, rest, search)?;
        let Some(Matches { start, ends }) = found else { return Ok(None) };
        let Some(&end) = ends.last() else { return Ok(None) };
        // After an empty match, the search moves on by one byte so that it cannot repeat forever.
        self.pos = end + usize::from(start == end);
        Ok(Some(start..end))
    }

    /// Skips to the match number `count`. Both 0 and 1 mean the next one.
    fn nth_match(&mut self, count: usize) -> SqlResult<Option<Range<usize>>> {
        for _ in 1..count {
            if self.next_match()?.is_none() {
                return Ok(None);
            }
        }
        self.next_match()
    }

    fn captures(&self, found: Range<usize>) -> SqlResult<Captures> {
        let mut captures = vec![None; self.regex.group_count + 1];
        captures[0] = Some(found.clone());
        self.regex.root.capture(&self.haystack, found, &mut captures)?;
        Ok(captures)
    }

    /// The groups of a match, or the whole match if the pattern has none.
    fn groups(&self, found: Range<usize>) -> SqlResult<Captures> {
        let mut captures = self.captures(found)?;
        if self.regex.group_count > 0 {
            captures.remove(0);
        }
        Ok(captures)
    }
}
