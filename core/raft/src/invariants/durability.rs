//! Checks that an entry is on the disks of a quorum at the moment when a leader commits it.
//!
//! A node that acknowledges an entry before writing it does no visible harm until several nodes
//! crash at the wrong moment, which few runs achieve. Looking at the disks finds the error without
//! any crash. For example, if n1 commits `5@2` while only one of three disks holds it, that is a
//! violation, even if the other writes complete a millisecond later.
//!
//! Raft is not to blame for a disk that loses writes which it reported durable. Such a disk is
//! *exempt*, which means that it counts as holding the entry.

use super::{EventOrigin, NO_EARLIER_EVENT, RaftChecker, RaftInvariant};
use crate::{EntryId, Membership, quorum};
use alloc::format;
use shardlab_base::{NodeId, Time};

impl RaftChecker {
    /// Checks that an entry committed by a leader is durable on a quorum. `has_entry` tells whether
    /// a voter's disk holds the entry, under the replica id that `members` lists for that voter. A
    /// disk that lied, or that lost the entry after persisting it, counts as holding it.
    pub fn check_durability(
        &mut self,
        at: Time,
        seq: u32,
        node: NodeId,
        entry_id: EntryId,
        members: &Membership,
        has_entry: impl Fn(NodeId) -> bool,
    ) {
        let is_exempt = |voter: NodeId| {
            let observed = self.nodes.get(voter.index());
            observed.is_some_and(|observed| observed.disk_lied || observed.lost_up_to >= entry_id)
        };
        // Reuse the election tally as a quorum test: a voter "votes yes" if it holds the entry.
        let is_quorum = |holds_entry: &dyn Fn(NodeId) -> bool| {
            let vote = |voter: NodeId| Some(holds_entry(voter));
            quorum::joint_tally(&members.voters, &members.outgoing, vote) == quorum::VoteResult::Won
        };
        let passes = is_quorum(&|voter: NodeId| has_entry(voter) || is_exempt(voter));
        // A check that passes only through exempt disks does not count as coverage.
        let relies_on_exemption = passes && !is_quorum(&has_entry);
        self.coverage.durability_checks += u64::from(!relies_on_exemption);
        self.exempt_commits += u64::from(relies_on_exemption);
        if !passes {
            let copies = members.voters.iter().filter(|voter| has_entry(**voter)).count();
            let message = format!(
                "{node} commits {entry_id}, which is durable on only {copies} of {} voters",
                members.voters.len()
            );
            let origin = EventOrigin { at, seq, node };
            self.report(RaftInvariant::Durability, origin, NO_EARLIER_EVENT, message);
        }
    }
}
