//! Assigns parts of a match to capture groups, by the rules in section 9.7.3.5 of the PostgreSQL
//! manual: from left to right, each subexpression takes the longest or shortest text that lets the
//! rest match.
//!
//! An automaton tells only where a match can end, not how it is composed. Each node of the
//! pattern's tree therefore has an automaton of its own, and a known match is divided from the root
//! down. For a concatenation, the left part lists its possible ends, and the most preferred one
//! from which the right part matches the remainder wins.
//!
//! For example, when `(a|ab)(b*)` has matched `abb`, the left part can end after `a` or after `ab`.
//! It prefers the longer, and `b*` matches the remaining `b`, so the groups are `ab` and `b`.

use super::automaton::{Automaton, Haystack, Search};
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql_value::SqlResult;

/// The byte range of the whole match, followed by that of each group.
pub(super) type Captures = Vec<Option<Range<usize>>>;

/// Whether a subexpression is greedy, like `a*`, or not, like `a*?`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Preference {
    Longest,
    Shortest,
}

/// The bounds of a repetition.
#[derive(Clone, Copy)]
pub(super) struct Quantifier {
    pub(super) min: usize,
    /// `None` if there is no upper bound.
    pub(super) max: Option<usize>,
    /// `None` for an exact count, which passes on the preference of its atom.
    pub(super) preference: Option<Preference>,
}

/// A subexpression of a pattern. The default matches the empty string.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// Matches the whole subexpression.
    pub(super) automaton: Automaton,
    /// `None` if the subexpression has no choice of length, like a literal.
    pub(super) preference: Option<Preference>,
    /// Whether the parts of the node differ in their preferences.
    is_mixed: bool,
    /// `None` if the node contains no capture group.
    structure: Option<Box<Structure>>,
}

/// How a node that contains capture groups is composed.
#[derive(Debug)]
enum Structure {
    /// The number of a group, and its contents.
    Capture(usize, Node),
    Concat(Node, Node),
    Alternatives(Vec<Node>),
    /// Zero or more repetitions, up to an optional maximum.
    Repeat(Node, Option<usize>),
}

/// One repetition of a node, while a match is divided by backtracking.
struct Repetition {
    start: usize,
    /// The preferred end comes last.
    untried_ends: Vec<usize>,
}

fn conflict(left: Option<Preference>, right: Option<Preference>) -> bool {
    left.is_some() && right.is_some() && left != right
}

impl Node {
    /// A node without groups, from a pattern in the syntax of `regex-automata`.
    pub(super) fn leaf(source: String) -> Self {
        Self { automaton: Automaton::new(source), ..Self::default() }
    }

    pub(super) fn captured(self, group: usize) -> Self {
        Self {
            automaton: self.automaton.clone(),
            preference: self.preference,
            is_mixed: self.is_mixed,
            structure: Some(Structure::Capture(group, self).into()),
        }
    }

    /// Whether `self` followed by `next` counts as one subexpression when a match is divided. The
    /// boundary between them matters if either has a group, or if their preferences differ, since a
    /// merged node would choose its end by the first preference alone.
    pub(super) fn merges_with(&self, next: &Self) -> bool {
        [self, next].iter().all(|node| !node.is_mixed && node.structure.is_none())
            && !conflict(self.preference, next.preference)
    }

    /// A concatenation, which has the preference of its first part that has one.
    pub(super) fn followed_by(self, next: Self) -> Self {
        let has_groups = self.structure.is_some() || next.structure.is_some();
        Self {
            automaton: Automaton::new(self.automaton.source.clone() + &next.automaton.source),
            preference: self.preference.or(next.preference),
            is_mixed: self.is_mixed || next.is_mixed || conflict(self.preference, next.preference),
            structure: has_groups.then(|| Structure::Concat(self, next).into()),
        }
    }

    /// An alternation, which always prefers the longest match.
    pub(super) fn any_of(branches: Vec<Self>) -> Self {
        let sources: Vec<_> =
            branches.iter().map(|branch| branch.automaton.source.as_str()).collect();
        let has_groups = branches.iter().any(|branch| branch.structure.is_some());
        Self {
            automaton: Automaton::new(format!("(?:{})", sources.join("|"))),
            preference: Some(Preference::Longest),
            is_mixed: branches.iter().any(|branch| branch.is_mixed || branch.prefers_shortest()),
            structure: has_groups.then(|| Structure::Alternatives(branches).into()),
        }
    }

    pub(super) fn repeated(self, Quantifier { min, max, preference }: Quantifier) -> Self {
        let is_mixed = self.is_mixed || conflict(preference, self.preference);
        let preference = preference.or(self.preference);
        let repetition = |min: usize, max: Option<usize>| {
            let max = max.map_or_else(String::new, |max| max.to_string());
            let source = format!("(?:{}){{{min},{max}}}", self.automaton.source);
            Self { preference, is_mixed, ..Self::leaf(source) }
        };
        let whole = repetition(min, max);
        // `x{0}` matches only the empty string, and never sets the groups in `x`.
        if max == Some(0) {
            return Self::default();
        }
        if self.structure.is_none() {
            return whole;
        }
        let structure = if min == 0 {
            Structure::Repeat(self, max)
        } else {
            // Only the last repetition sets the groups, so `x{2,5}` is divided like `x{1,4}x`.
            Structure::Concat(repetition(min - 1, max.map(|max| max - 1)), self)
        };
        Self { structure: Some(structure.into()), ..whole }
    }

    pub(super) fn prefers_shortest(&self) -> bool {
        self.preference == Some(Preference::Shortest)
    }

    /// The ends of the matches at the start of `range`, with the preferred one last.
    fn ends(&self, haystack: &Haystack<'_>, range: Range<usize>) -> SqlResult<Vec<usize>> {
        let found = self.automaton.search(haystack, range, Search::Anchored)?;
        let mut ends = found.map_or_default(|matches| matches.ends);
        if self.prefers_shortest() {
            ends.reverse();
        }
        Ok(ends)
    }

    /// Whether the node matches exactly `range`.
    fn matches(&self, haystack: &Haystack<'_>, range: Range<usize>) -> SqlResult<bool> {
        Ok(self.ends(haystack, range.clone())?.contains(&range.end))
    }

    /// Sets the node's groups, given that it matches exactly `range`.
    pub(super) fn capture(
        &self,
        haystack: &Haystack<'_>,
        range: Range<usize>,
        captures: &mut Captures,
    ) -> SqlResult<()> {
        match self.structure.as_deref() {
            None => {}
            Some(Structure::Capture(group, inner)) => {
                captures[*group] = Some(range.clone());
                inner.capture(haystack, range, captures)?;
            }
            Some(Structure::Concat(left, right)) => {
                for middle in left.ends(haystack, range.clone())?.into_iter().rev() {
                    if right.matches(haystack, middle..range.end)? {
                        left.capture(haystack, range.start..middle, captures)?;
                        return right.capture(haystack, middle..range.end, captures);
                    }
                }
            }
            Some(Structure::Alternatives(branches)) => {
                for branch in branches {
                    if branch.matches(haystack, range.clone())? {
                        return branch.capture(haystack, range, captures);
                    }
                }
            }
            Some(Structure::Repeat(inner, max)) => {
                if let Some(start) = inner.last_repetition(haystack, range.clone(), *max)? {
                    inner.capture(haystack, start..range.end, captures)?;
                }
            }
        }
        Ok(())
    }

    /// Divides `range` into at most `max` matches of `self`, and returns the start of the last, or
    /// `None` if there are no repetitions. Each takes its preferred end, and the search backtracks
    /// if the rest cannot be divided. For example, on `abc`, `(ab|a|bc)*` first tries `ab`, finds
    /// no match at `c`, and then succeeds with `a` and `bc`.
    fn last_repetition(
        &self,
        haystack: &Haystack<'_>,
        range: Range<usize>,
        max: Option<usize>,
    ) -> SqlResult<Option<usize>> {
        // A non-greedy node prefers no repetition at all to an empty one.
        if range.is_empty() && self.prefers_shortest() {
            return Ok(None);
        }
        let repetition_at = |start: usize| -> SqlResult<Repetition> {
            Ok(Repetition { start, untried_ends: self.ends(haystack, start..range.end)? })
        };
        let mut stack = vec![repetition_at(range.start)?];
        loop {
            let may_repeat = max.is_none_or(|max| stack.len() < max);
            let Some(Repetition { start, untried_ends }) = stack.last_mut() else {
                return Ok(None);
            };
            match untried_ends.pop() {
                // This repetition leads nowhere, so the previous one must end elsewhere.
                None => {
                    stack.pop();
                }
                Some(end) if end == range.end => return Ok(Some(*start)),
                // An empty repetition would make no progress.
                Some(end) if may_repeat && end > *start => {
                    stack.push(repetition_at(end)?);
                }
                Some(_) => {}
            }
        }
    }
}
