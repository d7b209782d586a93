//! Run-length encoding of a log's terms.

use crate::{EntryId, Index, Term};
use alloc::vec::Vec;

/// Each run is its first index and its term. Terms before the first run are unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TermRuns {
    runs: Vec<(Index, Term)>,
    last: Index,
}

impl TermRuns {
    /// A log of which only the last entry is known.
    pub(super) fn ending_at(entry_id: EntryId) -> Self {
        Self { runs: alloc::vec![(entry_id.index, entry_id.term)], last: entry_id.index }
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
        let run = self.runs.partition_point(|(from, _)| *from <= index).checked_sub(1)?;
        (index <= self.last).then(|| self.runs[run].1)
    }

    pub(super) fn push(&mut self, term: Term) {
        self.last = self.last.next();
        if self.runs.last().is_none_or(|(_, run_term)| *run_term != term) {
            self.runs.push((self.last, term));
        }
    }

    pub(super) fn push_front(&mut self, entry_id: EntryId) {
        match self.runs.first_mut() {
            Some((from, term)) if *term == entry_id.term => *from = entry_id.index,
            _ => self.runs.insert(0, (entry_id.index, entry_id.term)),
        }
    }

    pub(super) fn truncate(&mut self, after: Index) {
        self.last = self.last.min(after);
        while self.runs.last().is_some_and(|(from, _)| *from > after) {
            self.runs.pop();
        }
    }

    pub(super) fn discard_before(&mut self, before: Index) {
        let discarded = self.runs.partition_point(|(from, _)| *from <= before).saturating_sub(1);
        self.runs.drain(..discarded);
        if let Some((from, _)) = self.runs.first_mut() {
            *from = (*from).max(before);
        }
    }

    /// The first index above `after` and up to `upto` where both terms are known and differ.
    pub(super) fn first_conflict(&self, other: &Self, after: Index, upto: Index) -> Option<Index> {
        let first_known = |terms: &Self| terms.runs.first().map(|(from, _)| *from);
        let mut index = after.next().max(first_known(self)?).max(first_known(other)?);
        let end = upto.min(self.last).min(other.last);
        while index <= end {
            if self.term_at(index) != other.term_at(index) {
                return Some(index);
            }
            // Skip to the next run boundary in either log.
            let next_run_start = |terms: &Self| {
                let run = terms.runs.partition_point(|(from, _)| *from <= index);
                terms.runs.get(run).map_or(Index(u64::MAX), |(from, _)| *from)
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
            let expected = (after..upto)
                .map(|position| position as usize)
                .find(|position| matches!((left.get(*position), right.get(*position)), (Some(a), Some(b)) if a != b))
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
    }
}
