//! Finds the membership that a node's log prescribes, without asking the node.
//!
//! A quorum is that of the latest membership in the leader's log, and a faulty leader may use
//! another one. For example, n1 starts alone, adds n2 and n3, and restarts from a snapshot that
//! omits this change. It then commits alone, and by its own account always has a quorum. The
//! checker therefore remembers the membership entries, and looks for the newest that is in the
//! node's log.
//!
//! A membership can stay in force long after the checker has forgotten that part of the logs. The
//! last one committed there is *settled*, and by Leader Completeness every later leader has it.

use super::RaftChecker;
use super::terms::TermRuns;
use crate::{Entry, EntryData, EntryId, Index, Membership, Payload, Term};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::NodeId;

/// The settled membership change, and every later one that any node has appended.
#[derive(Clone, Debug, Default)]
pub(super) struct LoggedMemberships {
    changes: BTreeMap<(Index, Term), Rc<Membership>>,
    /// A key of `changes`.
    settled: Option<(Index, Term)>,
}

impl LoggedMemberships {
    /// Settles the last committed change up to the index `upto`, and forgets the earlier ones.
    pub(super) fn settle(&mut self, upto: Index, committed: &TermRuns) {
        let mut keys = self.changes.keys().copied();
        let newest =
            keys.rfind(|(index, term)| *index <= upto && committed.term_at(*index) == Some(*term));
        let settled = self.settled.max(newest);
        self.changes.retain(|key, _| Some(*key) >= settled);
        self.settled = settled;
    }

    pub(super) fn record<P: Payload>(&mut self, entry_id: EntryId, entry: &Entry<P>) {
        let key = (entry_id.index, entry_id.term);
        if let EntryData::Members(members) = &entry.data {
            self.changes.insert(key, Rc::clone(members));
        } else {
            // Disks that forget a term let another entry reuse the ID.
            self.changes.remove(&key);
        }
    }
}

impl RaftChecker {
    /// The latest membership change in the log of `node`, including the part that it has compacted.
    /// `None` if there is none among the indexes that the checker still tracks.
    #[must_use]
    pub fn logged_membership(&self, node: NodeId) -> Option<Rc<Membership>> {
        let observed = self.nodes.get(node.index())?;
        let is_in_log = |index: Index, term: Term| match observed.log.term_at(index) {
            Some(logged_term) => logged_term == term,
            None => {
                self.memberships.settled == Some((index, term))
                    && index <= observed.log.last()
                    && term <= observed.term
            }
        };
        let change =
            self.memberships.changes.iter().rfind(|((index, term), _)| is_in_log(*index, *term));
        change.map(|(_, members)| Rc::clone(members))
    }
}
