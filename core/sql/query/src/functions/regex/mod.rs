//! PostgreSQL's regular expressions, without back references and lookaround.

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
use automaton::{Haystack, Search};
use core::cell::{Cell, RefCell};
use core::ops::Range;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::unsupported;
use tree::{Captures, Node};

const CACHE_CAPACITY: usize = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Flags {
    ignores_case: bool,
    /// `.` and negated bracket expressions do not match a newline.
    stops_at_newline: bool,
    /// `^` and `$` also match at a newline.
    anchors_lines: bool,
    /// White space and `#` comments are ignored.
    is_expanded: bool,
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

    /// `None` if `letter` is not an option.
    fn with(mut self, letter: char) -> SqlResult<Option<Self>> {
        match letter {
            'i' | 'c' => self.ignores_case = letter == 'i',
            'x' | 't' => self.is_expanded = letter == 'x',
            'q' => self.is_literal = true,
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

#[derive(Debug)]
struct Regex {
    root: Node,
    group_count: usize,
    /// The pattern has a class such as `\w`, whose members beyond ASCII the locale defines.
    depends_on_locale: bool,
}

/// The most recently compiled patterns.
#[derive(Clone, Debug, Default)]
pub struct RegexCache(RefCell<Vec<(String, Flags, Rc<Regex>)>>);

impl RegexCache {
    fn compile(&self, pattern: &str, flags: Flags) -> SqlResult<Rc<Regex>> {
        let mut entries = self.0.borrow_mut();
        if let Some((.., regex)) = entries.iter().find(|it| it.0 == pattern && it.1 == flags) {
            return Ok(Rc::clone(regex));
        }
        let regex = Rc::new(parse::parse(pattern, flags)?);
        entries.truncate(CACHE_CAPACITY - 1);
        entries.insert(0, (pattern.into(), flags, Rc::clone(&regex)));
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

    fn next_match(&mut self) -> SqlResult<Option<Range<usize>>> {
        let root = &self.regex.root;
        let search =
            if root.prefers_shortest() { Search::LeftmostShortest } else { Search::Leftmost };
        let (start, ends) =
            root.automaton.search(&self.haystack, self.pos..self.haystack.text.len(), search)?;
        let Some(&end) = ends.last() else { return Ok(None) };
        self.pos = end + usize::from(start == end);
        Ok(Some(start..end))
    }

    /// Counts from 1.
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
        Ok(self.captures(found)?.split_off(self.regex.group_count.min(1)))
    }
}
