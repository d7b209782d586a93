//! Checks State Machine Safety, which says that no two nodes commit different entries at one index,
//! and that no running node lowers its commit index.
//!
//! The checker keeps the longest prefix that any node has committed. A new commit must agree with
//! that prefix where the two overlap, and the rest of it extends the prefix. For example, if the
//! prefix ends at 5 and n2 advances from 3 to 7, its entries 4 and 5 are compared, and 6 and 7 are
//! added. If the prefix has entry 5 from term 2 and n2's is from term 3, that is a violation.
//!
//! Comparing terms normally suffices, because only one leader writes in a term. If a faulty run
//! reuses a term, entries with equal terms can have different payloads. `variants.rs` tracks those
//! entries, and they are compared too.

use super::entries::MAX_INDEXES;
use super::terms::TermRuns;
use super::{
    EventOrigin, FirstCommit, NO_EARLIER_EVENT, ObservedCommit, ObservedNode, RaftChecker,
    RaftInvariant,
};
use crate::{EntryId, Index, Term};
use alloc::format;

impl RaftChecker {
    pub(super) fn on_committed(&mut self, origin: EventOrigin, upto: Index) {
        let EventOrigin { node, seq, .. } = origin;
        let observed = &mut self.nodes[node.index()];
        let ObservedCommit { index: previous, seq: commit_seq } = observed.commit;
        if upto < previous {
            let message =
                format!("{node} lowers its commit index from {} to {}", previous.0, upto.0);
            self.report(RaftInvariant::Monotonicity, origin, Some(commit_seq), message);
            return;
        }
        observed.commit = ObservedCommit { index: upto, seq };
        let term = observed.term;
        // Counts commits of indexes that were already committed, which can be cross-checked.
        if upto > previous && previous < self.committed.last() {
            let overlap_end = upto.min(self.committed.last());
            let is_forgotten = overlap_end <= self.entries.first_index()
                && self
                    .committed
                    .term_at(overlap_end)
                    .and(observed.log.term_at(overlap_end))
                    .is_none();
            self.skipped_checks += u64::from(is_forgotten);
            self.coverage.repeated_commits += u64::from(!is_forgotten);
        }
        self.check_state_machine_safety(origin, previous, upto);
        self.check_later_leaders(origin, previous, upto);
        self.follow_fork(node, previous, upto);
        self.extend_committed(origin, term, upto);
    }

    /// The entries that a node commits, above `previous` and up to `upto`, must be in its log and
    /// must equal those that any node has committed before.
    fn check_state_machine_safety(&mut self, origin: EventOrigin, previous: Index, upto: Index) {
        let node = origin.node;
        let last = self.nodes[node.index()].log.last();
        if upto > last {
            let message =
                format!("{node} commits index {}, but its log ends at {}", upto.0, last.0);
            self.report(RaftInvariant::StateMachineSafety, origin, NO_EARLIER_EVENT, message);
        }
        let ObservedNode { log, variants, installed_upto, .. } = &self.nodes[node.index()];
        let payload_conflict = variants.first_conflict(
            &self.committed_variants,
            previous.max(*installed_upto),
            upto.min(self.committed.last()),
        );
        if let Some(index) = log.first_conflict(&self.committed, previous, upto) {
            let (own_term, committed_term) = (log.term_at(index), self.committed.term_at(index));
            let message = format!(
                "{node} commits {}@{}, but {}@{} is already committed",
                index.0,
                own_term.unwrap_or_default().0,
                index.0,
                committed_term.unwrap_or_default().0
            );
            let conflicting_seq = self.commit_event_seq(index);
            self.report(RaftInvariant::StateMachineSafety, origin, conflicting_seq, message);
        } else if let Some(index) = payload_conflict {
            let message = format!(
                "{node} commits entry {} with a different payload than is already committed",
                index.0
            );
            let conflicting_seq = self.commit_event_seq(index);
            self.report(RaftInvariant::StateMachineSafety, origin, conflicting_seq, message);
        }
    }

    /// Extends `committed` from the log of a node that has committed up to `upto` during `term`.
    fn extend_committed(&mut self, origin: EventOrigin, term: Term, upto: Index) {
        let previous_commit = self.committed.last();
        let ObservedNode { log, variants, .. } = &self.nodes[origin.node.index()];
        let upto = upto.min(log.last());
        if upto <= previous_commit {
            return;
        }
        self.committed_variants.extend_from(variants, previous_commit, upto);
        self.coverage.commits = self.coverage.commits.saturating_add(upto.0 - previous_commit.0);
        // Bound the loop in case a faulty node reports a huge index.
        let first_tracked = previous_commit.0.max(upto.0.saturating_sub(MAX_INDEXES)) + 1;
        for index in first_tracked..=upto.0 {
            match log.term_at(Index(index)) {
                Some(term) if self.committed.last().0 + 1 == index => self.committed.push(term),
                // Earlier indexes were skipped or their terms are unknown, so restart from here.
                Some(term) => {
                    self.committed = TermRuns::ending_at(EntryId::new(Index(index), term));
                }
                None => {}
            }
        }
        if self.first_commits.last().is_none_or(|commit| commit.term < term) {
            self.first_commits.push(FirstCommit {
                index: previous_commit.next(),
                term,
                seq: origin.seq,
            });
        }
    }

    /// The first commit event of the term in which `index` was committed.
    pub(super) fn commit_event_seq(&self, index: Index) -> Option<u32> {
        let position =
            self.first_commits.partition_point(|commit| commit.index <= index).checked_sub(1)?;
        Some(self.first_commits[position].seq)
    }
}
