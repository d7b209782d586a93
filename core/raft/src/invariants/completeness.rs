//! Checks Leader Completeness: a leader has every entry that is committed in an earlier term.
//!
//! An earlier term is not an earlier time. For example, n1 leads term 1 and is cut off, and n2 is
//! elected in term 2. If n1 then commits an entry because it miscounts its quorum, n2 lacks an
//! entry of an earlier term. The checker therefore compares each election with the commits so far,
//! and each commit with the elections so far.

use super::terms::TermRuns;
use super::{EventOrigin, ObservedNode, RaftChecker, RaftInvariant};
use crate::{Index, Term};
use alloc::format;

/// The first entry of `committed`, above `after` and up to `upto`, that `log` lacks.
fn first_missing(log: &TermRuns, committed: &TermRuns, after: Index, upto: Index) -> Option<Index> {
    let beyond_end = || (log.last() < upto).then(|| log.last().next());
    log.first_conflict(committed, after, upto).or_else(beyond_end)
}

impl RaftChecker {
    /// A new leader must hold all entries committed in terms up to and including its own. Its own
    /// term can already have commits if a voter lost its disk and voted twice in that term. A stale
    /// leader elected by delayed votes may lack entries committed in later terms.
    pub(super) fn check_leader_completeness(&mut self, origin: EventOrigin, term: Term) {
        let node = origin.node;
        // Pruning has dropped the record of how much was committed by the end of this term.
        let oldest = self.first_commits.first();
        if oldest.is_some_and(|commit| commit.index > Index(1) && term < commit.term) {
            self.skipped_checks += 1;
            return;
        }
        self.coverage.leaders_after_commit += u32::from(self.committed.last() > Index(0));
        // `upto` is the last index that was committed before any later term.
        let position = self.first_commits.partition_point(|commit| commit.term <= term);
        let upto = match self.first_commits.get(position) {
            Some(commit) => commit.index.prev(),
            None => self.committed.last(),
        };
        let ObservedNode { log, variants, installed_upto, .. } = &self.nodes[node.index()];
        // An entry with the right index and term, but another payload, is missing too.
        let first_altered =
            || variants.first_conflict(&self.committed_variants, *installed_upto, upto);
        if let Some(index) =
            first_missing(log, &self.committed, Index(0), upto).or_else(first_altered)
        {
            let message = format!(
                "{node} becomes leader in term {} without committed entry {}",
                term.0, index.0
            );
            let conflicting_seq = self.commit_event_seq(index);
            self.report(RaftInvariant::LeaderCompleteness, origin, conflicting_seq, message);
        }
    }

    /// The entries that a leader commits, above `after` and up to `upto`, must have been in the log
    /// of every leader that has already been elected in a later term.
    pub(super) fn check_later_leaders(&mut self, origin: EventOrigin, after: Index, upto: Index) {
        let node = origin.node;
        let committer = &self.nodes[node.index()];
        if !committer.is_leader {
            return;
        }
        let mut later_leaders = self.leaders.iter().filter(|leader| leader.term > committer.term);
        let incomplete = later_leaders.find_map(|leader| {
            let missing_index = first_missing(&leader.log, &committer.log, after, upto)?;
            Some((leader, missing_index))
        });
        let Some((leader, index)) = incomplete else { return };
        let message = format!(
            "{node} commits entry {} in term {}, but {} became leader in term {} without it",
            index.0, committer.term.0, leader.node, leader.term.0
        );
        let conflicting_seq = Some(leader.seq);
        self.report(RaftInvariant::LeaderCompleteness, origin, conflicting_seq, message);
    }
}
