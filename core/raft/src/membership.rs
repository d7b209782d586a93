//! The membership of a group, and the rules for changing it (dissertation, chapter 4). See the
//! [crate's terms](crate#terms).
//!
//! Nodes adopt a new membership at different moments, so the old and the new one must not have
//! disjoint majorities. That holds if they differ by one voter, which `simple_change` allows. A
//! larger change goes through joint consensus: `enter_joint` keeps the old voters as `outgoing`, so
//! that each decision needs a majority of both sets, and `leave_joint` later drops them.
//!
//! For example, a direct change from `{a, b, c}` to `{c, d, e}` would let `a` and `b` elect one
//! leader while `d` and `e` elect another. In the joint membership, neither pair is a quorum.
//!
//! These functions only compute the next membership. `reconfigure.rs` decides when to append it.

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;

/// Identifies a node's persistent state. A node that loses data keeps its `NodeId` but takes a new
/// replica id, so that it is not credited with the old one's votes and acknowledgements.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ReplicaId(pub u32);

impl ReplicaId {
    /// The id of a node that has never lost data.
    pub const FIRST: Self = Self(0);
}

/// A member that rejoined under a new replica id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReadmittedReplica {
    pub node: NodeId,
    pub replica: ReplicaId,
    /// A former voter, to be promoted once it has caught up.
    pub pending_promotion: bool,
}

/// The membership to adopt once all new voters have caught up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TargetMembership {
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
}

/// A Raft configuration. All lists are sorted and free of duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Membership {
    /// During joint consensus, the new (incoming) voters.
    pub voters: Vec<NodeId>,
    /// The old voters during joint consensus; otherwise empty.
    pub outgoing: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    /// Outgoing voters that become learners on leaving joint consensus.
    pub learners_next: Vec<NodeId>,
    /// The leader ends joint consensus on its own as soon as this membership commits.
    pub auto_leave: bool,
    /// The nodes whose replica id is not `ReplicaId::FIRST`.
    pub readmitted: Vec<ReadmittedReplica>,
    /// Stored in the log so that the next leader can complete the change.
    pub target: Option<TargetMembership>,
}

/// A change to one node's place in the group. The node need not be a member yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    MakeVoter(NodeId),
    MakeLearner(NodeId),
    Remove(NodeId),
    /// Assigns a new replica id. A voter is demoted to learner until it has caught up. This
    /// must be the only change of a `simple_change`; any other use fails.
    Readmit(NodeId, ReplicaId),
}

// Implements `Hash` with a fixed tag per variant, which keeps trace hashes stable.
tagged!(MembershipChange {
    0 MakeVoter(payload),
    1 MakeLearner(payload),
    2 Remove(payload),
    3 Readmit(node, replica),
});

/// Why a change cannot be applied to a membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum MembershipError {
    AlreadyJoint = 0,
    NotJoint = 1,
    NoVoters = 2,
    RequiresJoint = 3,
    CombinedReadmission = 4,
}

impl MembershipError {
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::AlreadyJoint => "a joint membership change is already in progress",
            Self::NotJoint => "no joint membership change is in progress",
            Self::NoVoters => "the change would leave no voters",
            Self::RequiresJoint => "changing more than one voter requires joint consensus",
            Self::CombinedReadmission => "a readmission must be a simple change of its own",
        }
    }
}

fn insert_sorted(list: &mut Vec<NodeId>, node: NodeId) {
    if let Err(position) = list.binary_search(&node) {
        list.insert(position, node);
    }
}

fn remove_node(list: &mut Vec<NodeId>, node: NodeId) {
    list.retain(|other| *other != node);
}

impl Membership {
    #[must_use]
    pub fn from_voters(voters: impl IntoIterator<Item = NodeId>) -> Self {
        let mut members = Self::default();
        for voter in voters {
            insert_sorted(&mut members.voters, voter);
        }
        members
    }

    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Includes outgoing voters.
    #[must_use]
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.outgoing.contains(&node)
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.is_voter(node) || self.learners.contains(&node) || self.learners_next.contains(&node)
    }

    /// All voters and learners, sorted and deduplicated.
    pub fn all_nodes(&self) -> impl Iterator<Item = NodeId> {
        let mut all: Vec<NodeId> = Vec::new();
        for list in [&self.voters, &self.outgoing, &self.learners, &self.learners_next] {
            for node in list {
                insert_sorted(&mut all, *node);
            }
        }
        all.into_iter()
    }

    fn apply_changes(&mut self, changes: &[MembershipChange]) -> Result<(), MembershipError> {
        for change in changes {
            match *change {
                MembershipChange::MakeVoter(node) => {
                    remove_node(&mut self.learners, node);
                    remove_node(&mut self.learners_next, node);
                    insert_sorted(&mut self.voters, node);
                    self.clear_pending_promotion(node);
                }
                MembershipChange::MakeLearner(node) if self.learners.contains(&node) => {
                    self.clear_pending_promotion(node);
                }
                MembershipChange::MakeLearner(node) => {
                    self.clear_pending_promotion(node);
                    remove_node(&mut self.voters, node);
                    // A demoted voter stays in the outgoing quorum until joint consensus ends.
                    let is_outgoing = self.outgoing.contains(&node);
                    let learners =
                        if is_outgoing { &mut self.learners_next } else { &mut self.learners };
                    insert_sorted(learners, node);
                }
                MembershipChange::Remove(node) => {
                    remove_node(&mut self.voters, node);
                    remove_node(&mut self.learners, node);
                    remove_node(&mut self.learners_next, node);
                    // Keep the replica id: the node may still be an outgoing voter, or rejoin
                    // later.
                    self.clear_pending_promotion(node);
                }
                // The node could remain a voter, for example an outgoing one. Quorums would then
                // count its new replica, which lacks what the old one acknowledged.
                MembershipChange::Readmit(..) if self.is_joint() || changes.len() > 1 => {
                    return Err(MembershipError::CombinedReadmission);
                }
                MembershipChange::Readmit(node, replica) => {
                    let was_voter = self.awaits_promotion(node) || self.voters.contains(&node);
                    remove_node(&mut self.voters, node);
                    insert_sorted(&mut self.learners, node);
                    self.set_replica(ReadmittedReplica {
                        node,
                        replica,
                        pending_promotion: was_voter,
                    });
                }
            }
        }
        if self.voters.is_empty() { Err(MembershipError::NoVoters) } else { Ok(()) }
    }

    /// Records the target and adds its new voters as learners, so that they catch up first. If an
    /// unavailable node became a voter at once, the group might lose its quorum, and could then not
    /// even commit that node's removal.
    ///
    /// # Errors
    ///
    /// Fails if the membership is joint or `voters` is empty.
    pub fn with_target(
        &self,
        voters: &[NodeId],
        learners: &[NodeId],
    ) -> Result<Self, MembershipError> {
        if self.is_joint() {
            return Err(MembershipError::AlreadyJoint);
        }
        if voters.is_empty() {
            return Err(MembershipError::NoVoters);
        }
        let mut target = TargetMembership::default();
        for voter in voters {
            insert_sorted(&mut target.voters, *voter);
        }
        for learner in learners {
            insert_sorted(&mut target.learners, *learner);
        }
        let mut next = self.clone();
        for node in target.voters.iter().filter(|node| !self.voters.contains(node)) {
            insert_sorted(&mut next.learners, *node);
        }
        next.target = Some(target);
        Ok(next)
    }

    /// Whether `target` will make the node a voter. Unrelated to `pending_promotion`.
    #[must_use]
    pub fn is_pending_voter(&self, node: NodeId) -> bool {
        let target = self.target.as_ref();
        !self.voters.contains(&node) && target.is_some_and(|target| target.voters.contains(&node))
    }

    /// Replaces the replica id of a voter that is only in the incoming half of a joint membership;
    /// otherwise `None`. Unlike `Readmit`, this does not demote it. Its forgotten votes and entries
    /// are harmless, because every decision also needs a majority of the outgoing voters. Those
    /// majorities intersect, and none of them includes this node.
    #[must_use]
    pub fn with_incoming_replica(&self, node: NodeId, replica: ReplicaId) -> Option<Self> {
        let incoming_only = self.voters.contains(&node) && !self.outgoing.contains(&node);
        if !self.is_joint() || !incoming_only {
            return None;
        }
        let mut next = self.clone();
        next.set_replica(ReadmittedReplica { node, replica, pending_promotion: false });
        Some(next)
    }

    /// Lists a node under a new replica id, in place of any earlier one.
    fn set_replica(&mut self, readmitted: ReadmittedReplica) {
        self.readmitted.retain(|old| old.node != readmitted.node);
        self.readmitted.push(readmitted);
        self.readmitted.sort();
    }

    /// Whether `node` is a readmitted voter that is still catching up as a learner.
    fn awaits_promotion(&self, node: NodeId) -> bool {
        self.readmitted.iter().any(|member| member.node == node && member.pending_promotion)
    }

    /// An explicit change overrides automatic promotion.
    fn clear_pending_promotion(&mut self, node: NodeId) {
        for readmitted in self.readmitted.iter_mut().filter(|readmitted| readmitted.node == node) {
            readmitted.pending_promotion = false;
        }
    }

    /// The replica id under which `node` counts toward quorums.
    #[must_use]
    pub fn replica_of(&self, node: NodeId) -> ReplicaId {
        let readmitted = self.readmitted.iter().find(|readmitted| readmitted.node == node);
        readmitted.map_or(ReplicaId::FIRST, |readmitted| readmitted.replica)
    }

    /// Applies a change that adds or removes at most one voter.
    ///
    /// # Errors
    ///
    /// Fails if the membership is joint, several voters change, or none would remain.
    pub fn simple_change(&self, changes: &[MembershipChange]) -> Result<Self, MembershipError> {
        if self.is_joint() {
            return Err(MembershipError::AlreadyJoint);
        }
        let mut next = self.clone();
        next.apply_changes(changes)?;
        let removed = self.voters.iter().filter(|voter| !next.voters.contains(voter)).count();
        let added = next.voters.iter().filter(|voter| !self.voters.contains(voter)).count();
        if removed + added > 1 { Err(MembershipError::RequiresJoint) } else { Ok(next) }
    }

    /// Applies a change of any size through joint consensus.
    ///
    /// # Errors
    ///
    /// Fails if the membership is already joint or either half would be empty.
    pub fn enter_joint(
        &self,
        changes: &[MembershipChange],
        auto_leave: bool,
    ) -> Result<Self, MembershipError> {
        if self.is_joint() {
            return Err(MembershipError::AlreadyJoint);
        }
        if self.voters.is_empty() {
            return Err(MembershipError::NoVoters);
        }
        let mut next = self.clone();
        next.outgoing.clone_from(&self.voters);
        next.apply_changes(changes)?;
        next.auto_leave = auto_leave;
        Ok(next)
    }

    /// Drops the outgoing voters.
    ///
    /// # Errors
    ///
    /// Fails if the membership is not joint.
    pub fn leave_joint(&self) -> Result<Self, MembershipError> {
        if !self.is_joint() {
            return Err(MembershipError::NotJoint);
        }
        let mut next = self.clone();
        for node in core::mem::take(&mut next.learners_next) {
            insert_sorted(&mut next.learners, node);
        }
        next.outgoing.clear();
        next.auto_leave = false;
        Ok(next)
    }

    /// The changes that turn this membership into one with the given voters and learners.
    #[must_use]
    pub fn changes_to(&self, voters: &[NodeId], learners: &[NodeId]) -> Vec<MembershipChange> {
        let mut changes = Vec::new();
        for node in self.voters.iter().chain(&self.learners) {
            if !voters.contains(node) && !learners.contains(node) {
                changes.push(MembershipChange::Remove(*node));
            }
        }
        let mut target: Vec<NodeId> = voters.to_vec();
        target.sort();
        for node in target {
            if !self.voters.contains(&node) {
                changes.push(MembershipChange::MakeVoter(node));
            }
        }
        for node in learners {
            // A readmitted learner needs an explicit change to cancel its promotion.
            let needs_change = !self.learners.contains(node) || self.awaits_promotion(*node);
            if needs_change && !voters.contains(node) {
                changes.push(MembershipChange::MakeLearner(*node));
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    /// A probability of one half, in parts per million.
    const HALF_PPM: u32 = 500_000;

    fn random_changes(rng: &mut Rng) -> Vec<MembershipChange> {
        let random_change = |rng: &mut Rng| {
            let node = NodeId(rng.below(6) as u32);
            match rng.below(3) {
                0 => MembershipChange::MakeVoter(node),
                1 => MembershipChange::MakeLearner(node),
                _ => MembershipChange::Remove(node),
            }
        };
        (0..=rng.below(4)).map(|_| random_change(rng)).collect()
    }

    #[test]
    fn joint_change_equals_simple_changes() {
        let mut rng = Rng::derive(/* seed */ 5, /* stream */ 6);
        let (mut compared, mut rejected) = (0, 0);
        for _ in 0..3_000 {
            let start = Membership::from_voters((0..=rng.below(4) as u32).map(NodeId));
            let changes = random_changes(&mut rng);
            let mut simple = Ok(start.clone());
            for change in &changes {
                simple = simple.and_then(|members| members.simple_change(&[*change]));
            }
            let joint = start
                .enter_joint(&changes, /* auto_leave */ false)
                .and_then(|members| members.leave_joint());
            // Simple steps may pass through a membership without voters, which is refused.
            if let (Ok(simple), Ok(joint)) = (simple, joint) {
                assert_eq!(simple.voters, joint.voters, "{start:?} {changes:?}");
                assert_eq!(simple.learners, joint.learners, "{start:?} {changes:?}");
                compared += 1;
            } else {
                rejected += 1;
            }
        }
        assert!(compared > 500 && rejected > 100, "{compared} compared, {rejected} rejected");
    }

    #[test]
    fn voters_and_learners_are_disjoint() {
        let mut rng = Rng::derive(7, 8);
        for _ in 0..3_000 {
            let mut members = Membership::from_voters([NodeId(0), NodeId(1), NodeId(2)]);
            for _ in 0..6 {
                let changes = random_changes(&mut rng);
                let next = match rng.below(3) {
                    0 => members.simple_change(&changes),
                    1 => {
                        members.enter_joint(&changes, /* auto_leave */ rng.bernoulli(HALF_PPM))
                    }
                    _ => members.leave_joint(),
                };
                let Ok(next) = next else { continue };
                members = next;
                assert!(!members.voters.is_empty());
                for learner in &members.learners {
                    assert!(!members.is_voter(*learner), "{members:?}");
                }
                for next in &members.learners_next {
                    assert!(members.outgoing.contains(next), "{members:?}");
                    assert!(!members.voters.contains(next), "{members:?}");
                }
                assert!(members.is_joint() || members.learners_next.is_empty());
            }
        }
    }

    #[test]
    fn readmitted_node_cannot_remain_a_voter() {
        let members = Membership::from_voters((0..3).map(NodeId));
        let readmit = MembershipChange::Readmit(NodeId(2), ReplicaId(7));
        let promote = MembershipChange::MakeVoter(NodeId(2));
        let refused = Err(MembershipError::CombinedReadmission);
        assert_eq!(members.enter_joint(&[readmit], /* auto_leave */ true), refused);
        assert_eq!(members.simple_change(&[readmit, promote]), refused);
        assert!(members.simple_change(&[readmit]).is_ok_and(|next| !next.is_voter(NodeId(2))));
    }

    #[test]
    fn changes_to_reaches_target() {
        let mut rng = Rng::derive(9, 10);
        for _ in 0..2_000 {
            let random_nodes = |rng: &mut Rng| -> Vec<NodeId> {
                (0..6).filter(|_| rng.bernoulli(HALF_PPM)).map(NodeId).collect()
            };
            let start = Membership::from_voters(random_nodes(&mut rng));
            let voters = random_nodes(&mut rng);
            let mut learners = random_nodes(&mut rng);
            learners.retain(|node| !voters.contains(node));
            if start.voters.is_empty() || voters.is_empty() {
                continue;
            }
            let changes = start.changes_to(&voters, &learners);
            let joint = start
                .enter_joint(&changes, /* auto_leave */ true)
                .and_then(|joint| joint.leave_joint());
            let joint = joint.expect("both memberships should have voters");
            assert_eq!((joint.voters, joint.learners), (voters, learners));
        }
    }
}
