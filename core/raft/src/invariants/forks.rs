//! Follows the committed log after a leader has overwritten part of it.
//!
//! The invariants compare every commit with the first one at its index. A group that has violated
//! them carries on, though, and to tell which disks hold its writes one needs the log that it uses
//! now. For example, suppose that all disks forget entry 3 of term 1, and a leader of term 2
//! commits new entries 3 and 4. A disk with these two entries holds write 4, although it disagrees
//! with the first history.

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
    pub(super) fn current_history(&self) -> &TermRuns {
        self.fork.as_ref().map_or(&self.committed, |fork| &fork.committed)
    }

    /// Notes that `node` has committed the entries above `after` and up to `upto`.
    pub(super) fn follow_fork(&mut self, node: NodeId, after: Index, upto: Index) {
        let observed = &self.nodes[node.index()];
        let newest_term = match &self.fork {
            Some(fork) => fork.term,
            None => self.first_commits.last().map_or(Term(0), |commit| commit.term),
        };
        if !observed.is_leader || observed.term < newest_term {
            return;
        }
        let conflict = observed.log.first_conflict(&self.committed, after, upto);
        if self.fork.is_some() || conflict.is_some() {
            let mut committed = observed.log.clone();
            committed.truncate(upto);
            self.fork = Some(Fork { term: observed.term, committed });
        }
    }
}
