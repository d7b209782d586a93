//! Decides from the outside whether a Raft group is able to commit.
//!
//! A group needs a possible leader that can exchange messages with a quorum of its voters. Counting
//! the running nodes is not enough, because they may be partitioned, may have been removed, or may
//! have lost their disks and with them their votes. For example, if two of three nodes restart with
//! empty disks, all three are running, but the group never commits again.
//!
//! The check does not ask whether a leader exists now, so an election is not an outage.

use crate::quorum::{VoteResult, joint_tally};
use crate::{Node, Payload};
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;

/// Whether one of the `running` replicas of a group reaches a quorum of its own membership.
pub fn has_reachable_quorum<P: Payload>(
    running: &BTreeMap<NodeId, &Node<P>>,
    are_partitioned: impl Fn(NodeId, NodeId) -> bool,
) -> bool {
    let mut candidates = running.iter().filter(|(_, replica)| replica.is_promotable());
    candidates.any(|(candidate, replica)| {
        let members = replica.members();
        let can_vote = |voter: NodeId| {
            let is_listed_replica = running
                .get(&voter)
                .is_some_and(|peer| peer.replica_id() == members.replica_of(voter));
            Some(is_listed_replica && (voter == *candidate || !are_partitioned(*candidate, voter)))
        };
        joint_tally(&members.voters, &members.outgoing, can_vote) == VoteResult::Won
    })
}
