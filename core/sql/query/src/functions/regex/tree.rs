//! Assigns parts of a match to capture groups, by the rules in section 9.7.3.5 of the PostgreSQL
//! manual: from left to right, each subexpression takes the longest or shortest text that lets the
//! rest match.

use super::automaton::{Automaton, Haystack, Search};
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql_value::SqlResult;

/// The byte range of the whole match, followed by that of each group.
pub(super) type Captures = Vec<Option<Range<usize>>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Preference {
    Longest,
    Shortest,
}

#[derive(Clone, Copy)]
pub(super) struct Quantifier {
    pub(super) min: usize,
    pub(super) max: Option<usize>,
    pub(super) preference: Option<Preference>,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) automaton: Automaton,
    pub(super) preference: Option<Preference>,
    /// Whether the parts of the node differ in their preferences.
    is_mixed: bool,
    /// `None` if the node contains no capture group.
    structure: Option<Box<Structure>>,
}

#[derive(Debug)]
enum Structure {
    Capture(usize, Node),
    Concat(Node, Node),
    Alternatives(Vec<Node>),
    /// Zero or more repetitions, up to an optional maximum.
    Repeat(Node, Option<usize>),
}

fn conflict(left: Option<Preference>, right: Option<Preference>) -> bool {
    left.is_some() && right.is_some() && left != right
}

impl Node {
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

    /// Whether `self` followed by `next` counts as one subexpression when a match is divided.
    pub(super) fn merges_with(&self, next: &Self) -> bool {
        [self, next].iter().all(|it| !it.is_mixed && it.structure.is_none())
            && !conflict(self.preference, next.preference)
    }

    pub(super) fn followed_by(self, next: Self) -> Self {
        let has_groups = self.structure.is_some() || next.structure.is_some();
        Self {
            automaton: Automaton::new(self.automaton.source.clone() + &next.automaton.source),
            preference: self.preference.or(next.preference),
            is_mixed: self.is_mixed || next.is_mixed || conflict(self.preference, next.preference),
            structure: has_groups.then(|| Structure::Concat(self, next).into()),
        }
    }

    pub(super) fn any_of(branches: Vec<Self>) -> Self {
        let sources: Vec<_> = branches.iter().map(|it| it.automaton.source.as_str()).collect();
        let has_groups = branches.iter().any(|it| it.structure.is_some());
        Self {
            automaton: Automaton::new(format!("(?:{})", sources.join("|"))),
            preference: Some(Preference::Longest),
            is_mixed: branches.iter().any(|it| it.is_mixed || it.prefers_shortest()),
            structure: has_groups.then(|| Structure::Alternatives(branches).into()),
        }
    }

    pub(super) fn repeated(self, Quantifier { min, max, preference }: Quantifier) -> Self {
        let is_mixed = self.is_mixed || conflict(preference, self.preference);
        let preference = preference.or(self.preference);
        let repetition = |min: usize, max: Option<usize>| {
            let max = max.map_or_else(String::new, |it| it.to_string());
            let source = format!("(?:{}){{{min},{max}}}", self.automaton.source);
            Self { preference, is_mixed, ..Self::leaf(source) }
        };
        let whole = repetition(min, max);
        let structure = match min {
            _ if max == Some(0) => return Self::default(),
            _ if self.structure.is_none() => return whole,
            0 => Structure::Repeat(self, max),
            // Only the last repetition sets the groups.
            _ => Structure::Concat(repetition(min - 1, max.map(|it| it - 1)), self),
        };
        Self { structure: Some(structure.into()), ..whole }
    }

    pub(super) fn prefers_shortest(&self) -> bool {
        self.preference == Some(Preference::Shortest)
    }

    /// The ends of the matches at the start of `range`, with the preferred one last.
    fn ends(&self, haystack: &Haystack<'_>, range: Range<usize>) -> SqlResult<Vec<usize>> {
        let (_, mut ends) = self.automaton.search(haystack, range, Search::Anchored)?;
        if self.prefers_shortest() {
            ends.reverse();
        }
        Ok(ends)
    }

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

    /// Divides `range` into matches of `self` by backtracking, and returns the start of the last.
    fn last_repetition(
        &self,
        haystack: &Haystack<'_>,
        range: Range<usize>,
        max: Option<usize>,
    ) -> SqlResult<Option<usize>> {
        if range.is_empty() && self.prefers_shortest() {
            return Ok(None);
        }
        let mut stack = vec![(range.start, self.ends(haystack, range.clone())?)];
        loop {
            let may_repeat = Some(stack.len()) != max;
            let Some((start, ends)) = stack.last_mut() else { return Ok(None) };
            match ends.pop() {
                None => drop(stack.pop()),
                Some(end) if end == range.end => return Ok(Some(*start)),
                Some(end) if may_repeat && end > *start => {
                    stack.push((end, self.ends(haystack, end..range.end)?));
                }
                Some(_) => {}
            }
        }
    }
}
