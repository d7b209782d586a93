//! Finds the membership that a node's log prescribes, without asking the node.
//!
//! A quorum is that of the latest membership in the leader's log, and a faulty leader may use
//! another one. For example, n1 starts alone, adds n2 and n3, and restarts from a snapshot that
//! omits this change. It then commits alone, and by its own account always has a quorum. The
//! checker therefore remembers every membership entry, and looks for the newest that is in the
//! node's log.

use super::RaftChecker;
use crate::{Entry, EntryData, EntryId, Index, Membership, Payload, Term};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::NodeId;

/// Every membership change that any node has appended, by its index and term.
#[derive(Clone, Debug, Default)]
pub(super) struct LoggedMemberships(BTreeMap<(Index, Term), Rc<Membership>>);

impl LoggedMemberships {
    pub(super) fn record<P: Payload>(&mut self, entry_id: EntryId, entry: &Entry<P>) {
        let key = (entry_id.index, entry_id.term);
        if let EntryData::Members(members) = &entry.data {
            self.0.insert(key, Rc::clone(members));
        } else {
            // Disks that forget a term let another entry reuse the ID.
            self.0.remove(&key);
        }
    }
}

impl RaftChecker {
    /// The latest membership change in the log of `node`, including the part that it has compacted.
    /// `None` if there is none among the indexes that the checker still tracks.
    #[must_use]
    pub fn logged_membership(&self, node: NodeId) -> Option<Rc<Membership>> {
        let log = &self.nodes.get(node.index())?.log;
        let mut newest_first = self.memberships.0.iter().rev();
        let change = newest_first.find(|((index, term), _)| log.term_at(*index) == Some(*term));
        change.map(|(_, members)| Rc::clone(members))
    }
}
