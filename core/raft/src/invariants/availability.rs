//! Decides from the outside whether a Raft group is able to commit.
//!
//! A group needs a possible leader that can exchange messages with a quorum of its voters. Counting
//! the running nodes is not enough, because they may be partitioned, may have been removed, or may
//! have lost their disks. A node that loses its disk takes a new *replica id*, and does not count
//! until the membership lists that id. For example, if two of three nodes restart with empty disks,
//! all three are running, but the group never commits again.
//!
//! The possible leader also needs the votes of that quorum, which go only to an up-to-date log. A
//! group is stuck if the only node that reaches a quorum has missed entries that the others hold.
//!
//! [`has_leader_with_quorum`] asks whether the group can commit now, and [`has_reachable_quorum`]
//! whether it can after an election. During a normal failover, only the second holds.

use crate::quorum::{VoteResult, joint_tally};
use crate::{Node, Payload, Role};
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;

/// Whether one of the `running` replicas of a group leads it and reaches a majority of its voters.
pub fn has_leader_with_quorum<P: Payload>(
    running: &BTreeMap<NodeId, &Node<P>>,
    are_disconnected: impl Fn(NodeId, NodeId) -> bool,
) -> bool {
    let mut leaders = running.iter().filter(|(_, replica)| replica.role() == Role::Leader);
    leaders.any(|(leader, replica)| {
        let members = replica.members();
        let can_acknowledge = |voter: NodeId| {
            // A voter in a later term rejects this leader, which has yet to learn of that term.
            let would_follow = running.get(&voter).is_some_and(|peer| {
                peer.replica_id() == members.replica_of(voter) && peer.term() <= replica.term()
            });
            Some(would_follow && (voter == *leader || !are_disconnected(*leader, voter)))
        };
        joint_tally(&members.voters, &members.outgoing, can_acknowledge) == VoteResult::Won
    })
}

/// Whether one of the `running` replicas of a group could be elected by its own membership.
pub fn has_reachable_quorum<P: Payload>(
    running: &BTreeMap<NodeId, &Node<P>>,
    are_disconnected: impl Fn(NodeId, NodeId) -> bool,
) -> bool {
    // Only a voter of its own membership may campaign.
    let mut candidates = running.iter().filter(|(_, replica)| replica.is_promotable());
    candidates.any(|(candidate, replica)| {
        let members = replica.members();
        let reaches = |node: NodeId| node == *candidate || !are_disconnected(*candidate, node);
        // A candidate that still hears from a leader is about to receive that leader's log, so it
        // is credited with the more up-to-date of the two.
        let reachable_leaders =
            running.iter().filter(|(node, peer)| peer.role() == Role::Leader && reaches(**node));
        let leaders_last_entries = reachable_leaders.map(|(_, leader)| leader.log().last());
        let last_entry = leaders_last_entries.fold(replica.log().last(), Ord::max);
        let can_vote = |voter: NodeId| {
            let would_vote = running.get(&voter).is_some_and(|peer| {
                peer.replica_id() == members.replica_of(voter) && peer.log().last() <= last_entry
            });
            Some(would_vote && reaches(voter))
        };
        joint_tally(&members.voters, &members.outgoing, can_vote) == VoteResult::Won
    })
}
