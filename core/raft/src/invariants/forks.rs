//! Follows the committed log after a leader has overwritten part of it.
//!
//! The checker remembers the first entry committed at each index, and reports a violation if a node
//! commits another one there. The simulation continues, however, and the group now builds on a
//! different log, the *fork*. Durability checks ask how much of the committed log a disk holds
//! ([`RaftChecker::committed_prefix_end`]), so they must compare the disk with the fork.
//!
//! For example, entry 3 of term 1 is committed, and then all disks lose it. A leader of term 2
//! commits a new entry 3, which is reported, and then entry 4. Compared with the first commits, a
//! disk that ends with the new entry 3 would seem to hold only two committed entries, although it
//! has lost nothing since. Compared with the fork, it holds three.

use super::RaftChecker;
use super::terms::TermRuns;
use crate::{Index, Term};
use shardlab_base::NodeId;

/// The committed log of the newest leader, once it differs from the one first committed.
#[derive(Clone, Debug)]
pub(super) struct Fork {
    /// The term of that leader.
    term: Term,
    committed: TermRuns,
}

impl RaftChecker {
    /// The committed log that the group uses now.
    pub(super) fn current_committed_log(&self) -> &TermRuns {
        self.fork.as_ref().map_or(&self.committed, |fork| &fork.committed)
    }

    /// Starts or advances the fork when `node` commits the entries above `previous` and up to
    /// `upto`. In a run without a conflicting commit, this does nothing.
    pub(super) fn follow_fork(&mut self, node: NodeId, previous: Index, upto: Index) {
        let observed = &self.nodes[node.index()];
        let newest_term = match &self.fork {
            Some(fork) => fork.term,
            None => self.first_commits.last().map_or(Term(0), |commit| commit.term),
        };
        // Only the newest leader decides which log the group uses. A follower repeats what a leader
        // has committed, and a deposed leader's log is about to be overwritten.
        if !observed.is_leader || observed.term < newest_term {
            return;
        }
        let conflict = observed.log.first_conflict(&self.committed, previous, upto);
        // A fork is never left: later entries extend the overwritten log, even though they conflict
        // with nothing, being the first at their indexes.
        if self.fork.is_some() || conflict.is_some() {
            let mut committed = observed.log.clone();
            committed.truncate(upto);
            self.fork = Some(Fork { term: observed.term, committed });
        }
    }
}
