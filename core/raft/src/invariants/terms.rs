//! Run-length encoding of a log's terms, which is how the checker remembers each node's log.
//!
//! A leader writes many entries in one term, so a long log has few runs. For example, the terms
//! `1 1 1 3 3` are stored as a run of term 1 from index 1, a run of term 3 from index 4, and the
//! last index, 5. Two logs can then be compared one run at a time.

use crate::{EntryId, Index, Term};
use alloc::vec::Vec;

/// Consecutive entries of one term. A run ends where the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    start: Index,
    term: Term,
}

/// The terms of a log's entries. Those before the first run are unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TermRuns {
    runs: Vec<Run>,
    last: Index,
}

impl TermRuns {
    /// A log of which only the last entry is known.
    pub(super) fn ending_at(entry_id: EntryId) -> Self {
        Self {
            runs: alloc::vec![Run { start: entry_id.index, term: entry_id.term }],
            last: entry_id.index,
        }
    }

    /// A log of which only the length is known.
    pub(super) fn unknown(last: Index) -> Self {
        Self { runs: Vec::new(), last }
    }

    pub(super) fn last(&self) -> Index {
        self.last
    }

    /// `None` if unknown. Index zero has term zero.
    pub(super) fn term_at(&self, index: Index) -> Option<Term> {
        if index == Index(0) {
            return Some(Term(0));
        }
        let run = &self.runs[self.runs_started_by(index).checked_sub(1)?];
        (index <= self.last).then_some(run.term)
    }

    /// The number of runs that start at or before `index`.
    fn runs_started_by(&self, index: Index) -> usize {
        self.runs.partition_point(|run| run.start <= index)
    }

    pub(super) fn push(&mut self, term: Term) {
        self.last = self.last.next();
        if self.runs.last().is_none_or(|run| run.term != term) {
            self.runs.push(Run { start: self.last, term });
        }
    }

    /// Extends the known part backward by the entry that precedes it.
    pub(super) fn push_front(&mut self, entry_id: EntryId) {
        match self.runs.first_mut() {
            Some(run) if run.term == entry_id.term => run.start = entry_id.index,
            _ => self.runs.insert(0, Run { start: entry_id.index, term: entry_id.term }),
        }
    }

    /// Discards the entries after index `after`.
    pub(super) fn truncate(&mut self, after: Index) {
        self.last = self.last.min(after);
        while self.runs.last().is_some_and(|run| run.start > after) {
            self.runs.pop();
        }
    }

    /// Forgets the terms of the entries before index `before`.
    pub(super) fn discard_before(&mut self, before: Index) {
        let discarded = self.runs_started_by(before).saturating_sub(1);
        self.runs.drain(..discarded);
        if let Some(first) = self.runs.first_mut() {
            first.start = first.start.max(before);
        }
        // A log that ends before `before` keeps no run, or a later `push` would break their order.
        self.truncate(self.last);
    }

    /// The first index above `after` and up to `upto` where both terms are known and differ.
    pub(super) fn first_conflict(&self, other: &Self, after: Index, upto: Index) -> Option<Index> {
        let first_known = |terms: &Self| terms.runs.first().map(|run| run.start);
        let mut index = after.next().max(first_known(self)?).max(first_known(other)?);
        let end = upto.min(self.last).min(other.last);
        while index <= end {
            if self.term_at(index) != other.term_at(index) {
                return Some(index);
            }
            // Skip to the next run boundary in either log.
            let next_run_start = |terms: &Self| {
                let next_run = terms.runs.get(terms.runs_started_by(index));
                next_run.map_or(Index(u64::MAX), |run| run.start)
            };
            index = next_run_start(self).min(next_run_start(other));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    fn encode(terms: &[u32]) -> TermRuns {
        let mut runs = TermRuns::default();
        for term in terms {
            runs.push(Term(*term));
        }
        runs
    }

    #[test]
    fn matches_vec_model() {
        let mut rng = Rng::derive(3, 3);
        for _ in 0..2_000 {
            let random_terms = |rng: &mut Rng| -> Vec<u32> {
                let mut term = 1;
                let mut next_term = |rng: &mut Rng| {
                    term += rng.below(2) as u32;
                    term
                };
                (0..rng.below(9)).map(|_| next_term(rng)).collect()
            };
            let (left, right) = (random_terms(&mut rng), random_terms(&mut rng));
            let (after, upto) = (rng.below(9), rng.below(10));
            let differs = |position: &usize| match (left.get(*position), right.get(*position)) {
                (Some(left_term), Some(right_term)) => left_term != right_term,
                _ => false,
            };
            let expected = (after as usize..upto as usize)
                .find(differs)
                .map(|position| Index(position as u64 + 1));
            assert_eq!(
                encode(&left).first_conflict(&encode(&right), Index(after), Index(upto)),
                expected
            );
            let mut truncated = encode(&left);
            truncated.truncate(Index(upto));
            let prefix = &left[..left.len().min(upto as usize)];
            assert_eq!(truncated, encode(prefix));
            for (position, term) in prefix.iter().enumerate() {
                assert_eq!(truncated.term_at(Index(position as u64 + 1)), Some(Term(*term)));
            }
            assert_eq!(truncated.term_at(Index(prefix.len() as u64 + 1)), None);
        }
    }

    #[test]
    fn push_front_and_discard_before() {
        let mut terms = TermRuns::ending_at(EntryId::new(Index(5), Term(3)));
        terms.push_front(EntryId::new(Index(4), Term(3)));
        terms.push_front(EntryId::new(Index(3), Term(1)));
        assert_eq!(terms.term_at(Index(3)), Some(Term(1)));
        assert_eq!((terms.term_at(Index(4)), terms.term_at(Index(2))), (Some(Term(3)), None));
        terms.discard_before(Index(4));
        assert_eq!((terms.term_at(Index(3)), terms.term_at(Index(5))), (None, Some(Term(3))));
        terms.discard_before(Index(9));
        assert_eq!(terms, TermRuns::unknown(Index(5)));
    }
}
