//! Forgets the distant past, so that the checker can follow a run of any length.
//!
//! At regular intervals the checker sets a *mark* at the highest commit index, and forgets what
//! precedes the previous mark. For example, if entry 900 was committed by 90 s, the digests of
//! earlier entries and states are dropped at 180 s. The bound does not depend on the nodes' own
//! compaction, and a node that never returns cannot hold it back.
//!
//! Terms, elections and votes take little space, so the latest `MIN_TERMS` are kept however old
//! they are. The log of a node that has missed fewer terms is still compared when it returns.
//!
//! Invariant: a check that needs something forgotten reports no violation and counts as no
//! coverage. It is counted in [`RaftChecker::skipped_checks`], which the verdict mentions.

use super::{ObservedNode, RaftChecker};
use crate::Index;
use shardlab_base::cadence::{Cadence, Ticker};
use shardlab_base::{Duration, Time};

/// The time between two marks. It exceeds `DEFAULT_MAX_LOG_AGE`, because a restarted node applies
/// its whole log again, and the checker should still know those entries.
pub(super) const PRUNING_INTERVAL: Duration = Duration::seconds(90);
/// The number of terms, elections and votes per node that are kept regardless of their age.
pub(super) const MIN_TERMS: usize = 32;

/// The state of the run at the latest pruning.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mark {
    ticker: Ticker,
    seq: u32,
    commit_index: Index,
}

/// The number of leading `records` that are old and not among the last `MIN_TERMS`.
fn expired_count<T>(records: &[T], is_old: impl FnMut(&T) -> bool) -> usize {
    records.partition_point(is_old).min(records.len().saturating_sub(MIN_TERMS))
}

impl ObservedNode {
    pub(super) fn forget_votes(&mut self, count: usize) {
        let newest = self.votes.drain(..count).map(|vote| vote.term).max();
        self.forgotten_vote_term = self.forgotten_vote_term.max(newest);
    }
}

impl RaftChecker {
    /// The number of checks that concerned an entry or a term that was too old to be remembered.
    #[must_use]
    pub fn skipped_checks(&self) -> u64 {
        self.skipped_checks
    }

    pub(super) fn prune_if_due(&mut self, at: Time, seq: u32) {
        if !self.mark.ticker.tick(at, Cadence::every(PRUNING_INTERVAL)) {
            return;
        }
        let previous = self.mark;
        self.mark = Mark { seq, commit_index: self.committed.last(), ..previous };
        self.entries.discard_before(previous.commit_index);
        self.state_digests.discard_before(previous.commit_index);
        self.prune_logs();
        self.forget_leaders(expired_count(&self.leaders, |leader| leader.seq < previous.seq));
        for node in &mut self.nodes {
            node.forget_votes(expired_count(&node.votes, |vote| vote.seq < previous.seq));
        }
    }

    pub(super) fn forget_leaders(&mut self, count: usize) {
        let newest = self.leaders.drain(..count).map(|leader| leader.term).max();
        self.forgotten_leader_term = self.forgotten_leader_term.max(newest);
    }

    /// Forgets the memberships and the old terms of the indexes that have left the entry history.
    pub(super) fn prune_logs(&mut self) {
        let first_retained = self.entries.first_index();
        self.memberships.settle(first_retained, &self.committed);
        // `first_commits` has one record per term. The last of the old ones is kept, because its
        // term may extend into the retained indexes.
        let expired = expired_count(&self.first_commits, |commit| commit.index <= first_retained)
            .saturating_sub(1);
        if expired == 0 {
            return;
        }
        self.first_commits.drain(..expired);
        let first_known = self.first_commits[0].index;
        self.committed.discard_before(first_known);
        for node in &mut self.nodes {
            node.log.discard_before(first_known);
        }
    }
}
